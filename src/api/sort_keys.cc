#include "mk/api/sort_keys.h"

#include <algorithm>

namespace mk::api {

Json sort_keys(const Json& value) {
  if (const auto* array = value.if_array()) {
    JsonArray out;
    for (const auto& item : *array) out.push_back(sort_keys(item));
    return Json(std::move(out));
  }
  const auto* object = value.if_object();
  if (object == nullptr) return value;
  std::vector<std::string_view> keys;
  for (const auto& field : *object) keys.emplace_back(field.key().data(), field.key().size());
  std::sort(keys.begin(), keys.end());
  JsonObject out;
  for (const auto key : keys) out.emplace(key, sort_keys(*object->if_contains(key)));
  return Json(std::move(out));
}

}  // namespace mk::api
