#pragma once

#include <string_view>

#include "mk/api/object.h"

// What keeps every stored object readable by mk and by its clients.
namespace mk::api {

// Whether parse_json() accepts `text`, without building its tree. The error names the cause.
Result<void> check_json(std::string_view text, int depth_max = 1000);

// Replaces invalid UTF-8 in all string values with U+FFFD, as a round trip through to_json() would.
void repair_utf8(Json& value);

// The API serves a stored object that does not parse as a placeholder, which has only the object's identity
// and this annotation with the cause. No write can store the annotation.
inline constexpr std::string_view kUnreadableAnnotation = "mk.io/unreadable";
bool is_unreadable(const Object& object);

}  // namespace mk::api
