#include "patch/prune.h"

#include <algorithm>

namespace mk::api {
namespace {

// A manager owns a named field of a struct if it owns anything below that field, so a probe is removed
// together with its defaults. It owns a list element or a map key only if its set says so.
void add_named_fields(const Type* type, FieldSet& set) {
  if (type == nullptr) return;
  for (auto& [element, child] : set.children) {
    if (element.starts_with("f:")) {
      const auto name = std::string_view(element).substr(2);
      child.member = child.member || type->field(name) != nullptr;
      add_named_fields(child_type(type, name), child);
    } else if (type->kind == Type::Kind::kArray) {
      add_named_fields(type->element, child);
    }
  }
}

FieldSet with_named_fields(const Type& type, FieldSet set) {
  add_named_fields(&type, set);
  return set;
}

FieldSet present_fields(const Type& type, const Json& object) {
  return with_named_fields(type, field_set_of(type, object));
}

void remove_members(const Type* type, Json& value, const FieldSet& set) {
  // Returns whether the part is a member; otherwise it removes the members below the part.
  const auto goes = [&set](const std::string& element, const Type* part_type, Json& part) {
    const FieldSet* below = set.child(element);
    if (below != nullptr && !below->member) remove_members(part_type, part, *below);
    return below != nullptr && below->member;
  };
  const auto shape = shape_of(type, value);
  if (shape == Shape::kFields) {
    JsonObject kept;
    for (auto& field : value.get_object()) {
      if (!goes("f:" + std::string(field.key()), child_type(type, field.key()), field.value()))
        kept.emplace(field.key(), std::move(field.value()));
    }
    value = std::move(kept);
  } else if (shape == Shape::kElements) {
    JsonArray kept;
    for (auto& element : value.get_array()) {
      if (!goes(element_name(*type, element), type->element, element)) kept.push_back(std::move(element));
    }
    value = std::move(kept);
  }
}

Json without_members(const Type& type, Json object, const FieldSet& set) {
  remove_members(&type, object, set);
  return object;
}

// What the managers of each version own, with `first` in front: a conversion webhook may need the fields that
// are restored in that version.
std::vector<std::pair<std::string, FieldSet>> owned_by_version(ManagedFields& managed,
                                                               const std::string& first,
                                                               const ApplyOptions& options) {
  std::vector<std::pair<std::string, FieldSet>> out(1);
  out[0].first = first;
  for (auto& entry : managed.entries()) {
    const auto version = options.versions != nullptr ? str(entry, "apiVersion") : first;
    auto at = std::find_if(out.begin(), out.end(), [&](const auto& each) { return each.first == version; });
    if (at == out.end()) at = out.emplace(out.end(), version, FieldSet());
    at->second.unite(field_set_from(ManagedFields::fields(entry)));
  }
  return out;
}

}  // namespace

const Type* type_in_version(const Type& type, std::string_view api_version, const ApplyOptions& options) {
  const bool same = options.versions == nullptr || api_version == options.api_version;
  return same ? &type : options.versions->type_of(api_version);
}

Result<Json> object_in_version(const Json& object, std::string_view api_version,
                               const ApplyOptions& options) {
  if (options.versions == nullptr || str(object, "apiVersion") == api_version) return object;
  return options.versions->convert(object, api_version);
}

Result<Json> prune_unapplied(const Type& type, const Json& merged, const FieldSet& last,
                             const std::string& last_version, ManagedFields& managed, const FieldSet& kept,
                             const ApplyOptions& options) {
  const Type* last_type = type_in_version(type, last_version, options);
  if (last_type == nullptr) return merged;
  const FieldSet applied_before = with_named_fields(*last_type, last);
  MK_ASSIGN(const Json whole, object_in_version(merged, last_version, options));

  // Everything that was applied before is removed; then each version restores what its managers own.
  Json pruned = without_members(*last_type, whole, applied_before);
  for (auto& [version, owned] : owned_by_version(managed, last_version, options)) {
    const Type* its_type = type_in_version(type, version, options);
    if (its_type == nullptr) continue;
    MK_ASSIGN(Json all, object_in_version(merged, version, options));
    MK_ASSIGN(pruned, object_in_version(pruned, version, options));
    owned.unite(kept);
    owned.unite(field_set_of(*its_type, pruned));
    const FieldSet unowned = present_fields(*its_type, all).minus(with_named_fields(*its_type, owned));
    pruned = without_members(*its_type, std::move(all), unowned);
  }

  // Fields without a field manager, such as defaults, stay unless they were applied before or lie below
  // such a field.
  MK_ASSIGN(pruned, object_in_version(pruned, last_version, options));
  const FieldSet lost = present_fields(*last_type, whole).minus(present_fields(*last_type, pruned));
  const FieldSet removed = lost.minus(lost.minus(applied_before));
  if (removed.empty()) return merged;
  return object_in_version(without_members(*last_type, whole, removed), options.api_version, options);
}

}  // namespace mk::api
