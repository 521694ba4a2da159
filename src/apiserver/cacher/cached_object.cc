#include "cacher/cached_object.h"

#include <boost/json/serializer.hpp>
#include <cstring>

#include "cacher/autoscaler_versions.h"
#include "cacher/event_versions.h"
#include "mk/api/raw_json.h"
#include "mk/base/assert.h"
#include "mk/store/packing.h"

namespace mk::apiserver {
namespace {

using api::Json;
using api::JsonObject;

constexpr std::string_view kField = "\"resourceVersion\":\"";

// Straight to where it belongs: a value's text is not made apart and copied.
template <class Value>
void append_json(std::string& out, Value value) {
  static thread_local boost::json::serializer serializer;
  char buffer[BOOST_JSON_STACK_BUFFER_SIZE];
  serializer.reset(value);
  while (!serializer.done()) {
    const auto piece = serializer.read(buffer, sizeof buffer);
    out.append(piece.data(), piece.size());
  }
}

void append_member(std::string& out, boost::json::string_view key, const Json& value) {
  if (out.back() != '{') out.push_back(',');
  append_json(out, key);
  out.push_back(':');
  append_json(out, &value);
}

// Writes metadata and returns where a first field would go.
std::uint32_t append_metadata(std::string& out, const JsonObject& metadata) {
  if (out.back() != '{') out.push_back(',');
  out.append("\"metadata\":{");
  const auto hole = static_cast<std::uint32_t>(out.size());
  for (const auto& [key, value] : metadata) {
    if (key != "resourceVersion") append_member(out, key, value);
  }
  out.push_back('}');
  return hole;
}

SharedBytes with_revision(std::string_view stored, store::Revision revision) {
  std::uint32_t hole = 0;
  MK_ASSERT(stored.size() > sizeof hole);
  std::memcpy(&hole, stored.data(), sizeof hole);
  MK_ASSERT(hole > sizeof hole && hole < stored.size());
  const std::string number = std::to_string(revision);
  std::string out;
  out.reserve(stored.size() + kField.size() + number.size() + 2);
  out.append(stored.substr(sizeof hole, hole - sizeof hole)).append(kField).append(number).append("\"");
  if (stored[hole] != '}') out.push_back(',');
  out.append(stored.substr(hole));
  return SharedBytes(std::move(out));
}

}  // namespace

SharedBytes encode_stored(const Json& object) {
  if (is_shown_event(object)) return encode_stored(event_for_store(object));
  if (is_old_autoscaler(object)) return encode_stored(autoscaler_for_store(object));
  std::string out(sizeof(std::uint32_t), '\0');
  out.push_back('{');
  std::uint32_t hole = 0;
  for (const auto& [key, value] : object.as_object()) {
    if (key == "metadata") {
      hole = append_metadata(out, value.as_object());
    } else {
      append_member(out, key, value);
    }
  }
  out.push_back('}');
  MK_ASSERT(hole != 0);
  std::memcpy(out.data(), &hole, sizeof hole);
  return SharedBytes(std::move(out));
}

api::Object decode_stored(std::string_view stored, store::Revision revision) {
  return api::Object(with_revision(stored, revision));
}

api::Object keep_stored(SharedBytes stored, store::Revision revision) {
  if (!store::is_packed(stored)) return decode_stored(stored, revision);
  const auto open = [](const SharedBytes& kept, std::int64_t number) {
    const auto plain = store::unpack(kept);
    MK_ASSERT(plain.ok());
    return with_revision(plain->view(), number);
  };
  const std::size_t size = store::unpacked_size(stored);
  return api::Object(std::move(stored), revision, open, size);
}

api::Object at_revision(const api::Object& object, store::Revision revision) {
  const SharedBytes bytes = object.bytes();
  const std::string_view text = bytes.view(), old = api::raw_find(text, "metadata.resourceVersion");
  MK_ASSERT(old.size() > 2);
  const auto begin = static_cast<std::size_t>(old.data() - text.data()) + 1;  // behind the quote
  std::string out(text.substr(0, begin));
  out.append(std::to_string(revision)).append(text.substr(begin + old.size() - 2));
  return api::Object(SharedBytes(std::move(out)));
}

store::Revision revision_of(const Object& object) {
  return parse_int(object.resource_version()).value_or(0);
}

}  // namespace mk::apiserver
