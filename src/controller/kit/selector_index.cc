#include "kit/selector_index.h"

#include "kit/objects.h"

namespace mk::controller {
namespace {

struct RequiredLabels {
  explicit RequiredLabels(const api::LabelSelector& selector) {
    for (const auto& requirement : selector.requirements()) {
      if (requirement.op != api::LabelSelector::Op::kIn || requirement.values.size() != 1) continue;
      keys.push_back(requirement.key);
      values.push_back(requirement.values.front());
    }
  }
  std::vector<std::string> keys, values;
};

bool selects_anything(const Result<api::LabelSelector>& selector) {
  return selector.ok() && (selector->everything() || !selector->requirements().empty());
}

}  // namespace

SelectorIndex::SelectorIndex(client::Informer& informer, SelectorOf selector_of)
    : selector_of_(std::move(selector_of)) {
  informer.on_change([this](const api::Object& before, const api::Object& after) {
    if (as_workload(before).spec().selector().json() == as_workload(after).spec().selector().json()) return;
    erase(before);
    insert(after);
  });
}

Result<api::LabelSelector> SelectorIndex::label_selector_of(const api::Object& object) {
  return api::LabelSelector::from_view(as_workload(object).spec().selector());
}

Result<api::LabelSelector> SelectorIndex::map_selector_of(const api::Object& object) {
  const auto labels = api::view_of<corev1::Service>(object).spec().selector();
  return labels.empty() ? api::LabelSelector::nothing()
                        : api::LabelSelector::from_map(api::to_json_object(labels));
}

void SelectorIndex::insert(const api::Object& object) {
  const auto selector = selector_of_(object);
  if (!selects_anything(selector)) return;
  const RequiredLabels required(*selector);
  groups_[std::string(object.ns())][required.keys][required.values][std::string(object.name())] = *selector;
}

void SelectorIndex::erase(const api::Object& object) {
  const auto selector = selector_of_(object);
  if (!selects_anything(selector)) return;
  const RequiredLabels required(*selector);
  const api::Key key = object.key();
  auto& of_namespace = groups_[key.ns];
  Group& group = of_namespace[required.keys];
  auto& named = group[required.values];
  named.erase(key.name);
  if (named.empty()) group.erase(required.values);
  if (group.empty()) of_namespace.erase(required.keys);
  if (of_namespace.empty()) groups_.erase(key.ns);
}

void SelectorIndex::add_selecting(const api::Object& object, std::vector<api::Key>& keys) const {
  const auto of_namespace = object ? groups_.find(object.ns()) : groups_.end();
  if (of_namespace == groups_.end()) return;
  Texts values;
  for (const auto& [label_keys, group] : of_namespace->second) {
    values.clear();
    for (const auto& key : label_keys) values.emplace_back(object.label(key));
    const auto found = group.find(values);
    if (found == group.end()) continue;
    for (const auto& [name, selector] : found->second)
      if (selector.matches(object)) keys.emplace_back(of_namespace->first, name);
  }
}

}  // namespace mk::controller
