#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>

#include "budget/memory_budget.h"
#include "mk/api/object.h"

namespace mk::apiserver {

// The protobuf messages that lists have made of objects. Each is kept under the version of its object, so a
// later list encodes only what has changed. An entry does not keep its object alive.
class EncodedItems {
 public:
  enum class Part : std::uint8_t { kWhole, kMetadata };

  explicit EncodedItems(MemoryBudget& budget) : budget_(budget) {}

  // Returns empty bytes if nothing is kept.
  SharedBytes find(const api::Object& object, Part part);
  // Does nothing beyond the budget's share, or while the server is short of memory.
  void keep(const api::Object& object, Part part, SharedBytes encoded);
  // Frees the entries that no list has used since the last call, and those whose version is gone. A server
  // that is short of memory frees all.
  void drop_unused();

 private:
  struct Entry {
    std::weak_ptr<const void> version;  // it prevents the reuse of the key's address
    SharedBytes encoded;
    bool used = true;
  };
  using Entries = std::unordered_map<const void*, Entry>;

  Entries& entries_of(Part part) { return part == Part::kWhole ? whole_ : metadata_; }

  MemoryBudget& budget_;
  Entries whole_, metadata_;
  std::size_t bytes_ = 0;
};

}  // namespace mk::apiserver
