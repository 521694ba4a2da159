#include "patch/server_side_upgrade.h"

#include <algorithm>
#include <set>
#include <string>

#include "patch/three_way.h"

namespace mk::kubectl {

using api::Json;
using api::JsonArray;

namespace {

bool owns_last_applied(const Json& entry, std::string_view operation) {
  const Json* node = api::str(entry, "operation") == operation ? &entry : nullptr;
  for (const std::string_view step : {"fieldsV1", "f:metadata", "f:annotations"})
    node = node == nullptr ? nullptr : api::member(*node, step);
  return node != nullptr && api::member(*node, "f:" + std::string(kLastApplied)) != nullptr;
}

// In a set of fields, an empty object and the key "." both mean that the field itself is a member.
void add_fields(api::JsonObject& into, const api::JsonObject& more) {
  for (const auto& [key, below] : more) {
    Json& own = into[key];
    if (!own.is_object() || !below.is_object()) {
      own = below;
    } else if (own.get_object().empty() != below.get_object().empty()) {
      if (own.get_object().empty()) own = below;
      own.get_object()["."] = api::JsonObject();
    } else {
      add_fields(own.get_object(), below.get_object());
    }
  }
}

}  // namespace

bool has_unowned_last_applied(const Json& object) {
  return api::object(object, "metadata.annotations").contains(kLastApplied) &&
         std::ranges::none_of(api::list(object, "metadata.managedFields"),
                              [](const Json& entry) { return owns_last_applied(entry, "Apply"); });
}

std::optional<JsonArray> upgraded_managed_fields(const Json& object, std::string_view manager) {
  const JsonArray& entries = api::list(object, "metadata.managedFields");
  std::set<std::string_view> client_side;
  for (const Json& entry : entries)
    if (owns_last_applied(entry, "Update")) client_side.insert(api::str(entry, "manager"));
  JsonArray moved, out;
  for (const Json& entry : entries) {
    const bool moves = client_side.contains(api::str(entry, "manager")) &&
                       api::str(entry, "operation") == "Update" && api::str(entry, "subresource").empty();
    (moves ? moved : out).push_back(entry);
  }
  if (moved.empty()) return std::nullopt;
  auto* heir = std::ranges::find_if(out, [manager](const Json& entry) {
    return api::str(entry, "manager") == manager && api::str(entry, "operation") == "Apply" &&
           api::str(entry, "subresource").empty();
  });
  if (heir == out.end()) {
    heir = &out.emplace_back(moved.front());
    api::set(*heir, "manager", api::text(manager));
    api::set(*heir, "operation", "Apply");
  }
  api::JsonObject fields = api::object(*heir, "fieldsV1");
  for (const Json& entry : moved)
    if (api::str(entry, "apiVersion") == api::str(*heir, "apiVersion"))
      add_fields(fields, api::object(entry, "fieldsV1"));
  api::set(*heir, "fieldsV1", std::move(fields));
  return out;
}

}  // namespace mk::kubectl
