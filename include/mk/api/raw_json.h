#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "mk/api/json.h"

// Single fields of a serialized object, read without parsing it: the text is walked up to the field, at about
// a byte a nanosecond, and nothing is allocated. For JSON that is known to parse; anything else yields
// "missing", never a read outside the text. Of repeated keys the first counts.
namespace mk::api {

// The text of the value at a dotted path of object keys ("metadata.labels"); "" where there is none.
MK_BY_PATH std::string_view raw_find(std::string_view json, std::string_view path);
// Of one key, which may have dots (labels, annotations).
MK_BY_PATH std::string_view raw_member(std::string_view json, std::string_view key);

// raw_find() for several paths in one pass. Each is a key of the root and a key below it, which may be empty.
struct RawPath {
  std::string_view first, second;
};
MK_BY_PATH void raw_find_all(std::string_view json, std::span<const RawPath> paths,
                             std::span<std::string_view> values);
// The first element of an array that `wanted` accepts; "" where there is none.
std::string_view raw_element(std::string_view array, const std::function<bool(std::string_view)>& wanted);
// Visits the members of an object. A key is given as it is written, without its quotes.
void raw_members(std::string_view json,
                 const std::function<void(std::string_view key, std::string_view value)>& visit);

// A string's characters; "" for what is no string. nullopt when it has escapes: only the parser can tell
// then.
std::optional<std::string_view> raw_string(std::string_view value);

}  // namespace mk::api
