#include "patch/merge_applied.h"

#include <fmt/format.h>

#include <deque>
#include <unordered_map>
#include <unordered_set>

#include "mk/base/strings.h"
#include "patch/field_set.h"

namespace mk::api {
namespace {

std::vector<std::string> element_names(const Type& type, const JsonArray& elements) {
  std::vector<std::string> out;
  out.reserve(elements.size());
  for (const auto& element : elements) out.push_back(element_name(type, element));
  return out;
}

// The applied elements come in the applied order. A live element that the configuration does not mention
// stays behind the shared element that preceded it.
Json merge_applied_elements(const Type& type, const JsonArray& live, const JsonArray& applied) {
  const auto live_names = element_names(type, live), applied_names = element_names(type, applied);
  const std::unordered_set<std::string_view> mentioned(applied_names.begin(), applied_names.end());
  std::unordered_map<std::string_view, const Json*> existing;  // nullptr: the name is there twice
  for (std::size_t i = 0; i < live.size(); ++i) {
    if (const auto [at, first] = existing.emplace(live_names[i], &live[i]); !first) at->second = nullptr;
  }
  std::deque<std::string_view> shared;
  for (const auto& name : applied_names) {
    if (existing.contains(name)) shared.emplace_back(name);
  }

  JsonArray out;
  std::size_t at = 0;
  const auto copy_unmentioned = [&] {
    for (; at < live.size() && (shared.empty() || live_names[at] != shared.front()); ++at) {
      if (!mentioned.contains(live_names[at])) {
        out.push_back(live[at]);
      } else if (shared.empty()) {
        ++at;
        return;
      }
    }
  };
  for (std::size_t i = 0; i < applied.size(); ++i) {
    copy_unmentioned();
    const auto match = existing.find(applied_names[i]);
    const bool merges = match != existing.end() && match->second != nullptr;
    out.push_back(merges ? merge_applied(type.element, *match->second, applied[i]) : applied[i]);
    if (match == existing.end()) continue;
    shared.pop_front();
    if (at < live.size()) ++at;
  }
  for (; at < live.size(); ++at) {
    if (!mentioned.contains(live_names[at])) out.push_back(live[at]);
  }
  return out;
}

Error bad_list(const std::string& path, const std::string& problem) {
  return {Reason::kUnknown, path + ": " + problem};
}

Result<void> check_lists_below(const Type* type, const Json& value, const std::string& path) {
  const auto shape = shape_of(type, value);
  if (shape == Shape::kFields) {
    for (const auto& field : value.get_object()) {
      const std::string_view key = field.key();
      MK_TRY(check_lists_below(child_type(type, key), field.value(), fmt::format("{}.{}", path, key)));
    }
  } else if (shape == Shape::kElements) {
    std::unordered_set<std::string> seen;
    for (const auto& element : value.get_array()) {
      const auto name = element.is_null() ? "" : element_name(*type, element);
      if (name.empty()) {
        return bad_list(path, fmt::format("element {}: associative list has an element that is null or omits "
                                          "key field {}",
                                          to_json(element), join(type->list_map_keys, ", ")));
      }
      if (!seen.insert(name).second) return bad_list(path, "duplicate entries for key " + name.substr(2));
      MK_TRY(check_lists_below(type->element, element, fmt::format("{}[{}]", path, name.substr(2))));
    }
  }
  return ok();
}

}  // namespace

Result<void> check_applied_lists(const Type& type, const Json& applied) {
  return check_lists_below(&type, applied, "");
}

Json merge_applied(const Type* type, const Json& live, const Json& applied) {
  // A null mentions no part of a struct, map or keyed list, so their parts stay.
  if (applied.is_null() && type != nullptr && type->kind != Type::Kind::kAny)
    return shape_of(type, live) == Shape::kLeaf || has_no_parts(live) ? applied : live;
  const auto shape = shape_of(type, applied);
  if (shape == Shape::kLeaf || shape_of(type, live) != shape) return applied;
  if (shape == Shape::kElements) return merge_applied_elements(*type, live.get_array(), applied.get_array());
  JsonObject out = live.get_object();
  for (const auto& field : applied.get_object()) {
    if (auto* current = out.if_contains(field.key())) {
      *current = merge_applied(child_type(type, field.key()), *current, field.value());
    } else {
      out.emplace(field.key(), field.value());
    }
  }
  return out;
}

}  // namespace mk::api
