#include "cacher/encoded_items.h"

#include <utility>

namespace mk::apiserver {
namespace {

std::size_t entry_bytes(const SharedBytes& encoded) {
  constexpr std::size_t kAround = 300;  // the map's node, the string, and what the weak pointer retains
  return encoded.size() + kAround;
}

}  // namespace

SharedBytes EncodedItems::find(const api::Object& object, Part part) {
  Entries& entries = entries_of(part);
  const auto found = entries.find(object.identity().get());
  if (found == entries.end()) return {};
  found->second.used = true;
  return found->second.encoded;
}

void EncodedItems::keep(const api::Object& object, Part part, SharedBytes encoded) {
  const std::size_t bytes = entry_bytes(encoded);
  if (!budget_.can_spare(bytes_ + bytes)) return;
  const std::shared_ptr<const void> version = object.identity();
  if (entries_of(part).try_emplace(version.get(), Entry{version, std::move(encoded)}).second) bytes_ += bytes;
}

void EncodedItems::drop_unused() {
  const bool has_room = budget_.can_spare(bytes_);
  for (Entries* entries : {&whole_, &metadata_}) {
    for (auto at = entries->begin(); at != entries->end();) {
      const bool stays = has_room && std::exchange(at->second.used, false) && !at->second.version.expired();
      if (!stays) bytes_ -= entry_bytes(at->second.encoded);
      at = stays ? std::next(at) : entries->erase(at);
    }
    entries->rehash(0);
  }
}

}  // namespace mk::apiserver
