#include <algorithm>

#include "patch/managed_fields.h"

// A Scale shows the owners of one field of its parent, and a write to it changes only that field's owners.
namespace mk::api {
namespace {

FieldSet only_field(std::string_view dotted) {
  FieldSet out;
  out.insert(field_path(dotted));
  return out;
}

bool owns_field(Json& entry, const FieldSet& field) {
  return !fields_intersect(ManagedFields::fields(entry), field).empty();
}

Json entry_for_field(Json entry, const FieldSet& field, std::string_view api_version) {
  ManagedFields::fields(entry).clear();
  fields_unite(ManagedFields::fields(entry), field);
  set(entry, "apiVersion", text(api_version));
  return entry;
}

bool same_manager(const Json& left, const Json& right) {
  return std::ranges::all_of(std::initializer_list<std::string_view>{"manager", "operation", "subresource"},
                             [&](std::string_view key) { return str(left, key) == str(right, key); });
}

}  // namespace

JsonArray owners_of_scale(const Json& parent, std::string_view replicas) {
  const FieldSet in_parent = only_field(replicas), in_scale = only_field("spec.replicas");
  ManagedFields managed(list(parent, "metadata.managedFields"));
  JsonArray out;
  for (auto& entry : managed.entries()) {
    if (owns_field(entry, in_parent)) out.push_back(entry_for_field(entry, in_scale, "autoscaling/v1"));
  }
  return out;
}

void adopt_owners_of_scale(Json& parent, std::string_view replicas, const Json& scale) {
  const FieldSet in_parent = only_field(replicas), in_scale = only_field("spec.replicas");
  ManagedFields managed(list(parent, "metadata.managedFields"));
  ManagedFields owners(list(scale, "metadata.managedFields"));
  auto& remaining = owners.entries();
  for (auto& entry : managed.entries()) {
    if (!owns_field(entry, in_parent)) continue;
    const auto* same = std::find_if(remaining.begin(), remaining.end(), [&](Json& owner) {
      return same_manager(owner, entry) && owns_field(owner, in_scale);
    });
    if (same == remaining.end()) {
      fields_subtract(ManagedFields::fields(entry), in_parent);
    } else {
      remaining.erase(same);
    }
  }
  for (auto& owner : remaining) {
    if (!owns_field(owner, in_scale)) continue;
    erase(owner, "time");  // as in Kubernetes
    managed.entries().push_back(entry_for_field(owner, in_parent, str(parent, "apiVersion")));
  }
  managed.drop_empty();
  std::move(managed).store(parent);
}

}  // namespace mk::api
