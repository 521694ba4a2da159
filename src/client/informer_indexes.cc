#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/base/fault.h"
#include "mk/client/informer.h"

namespace mk::client {
namespace {

constexpr char kLabelIndex[] = "labels";

std::string label_index_value(std::string_view ns, std::string_view key, std::string_view value) {
  std::string out;
  out.reserve(ns.size() + key.size() + value.size() + 2);
  out.append(ns).append(" ").append(key).append("=").append(value);
  return out;
}

std::vector<std::string> label_index_values(const api::Object& object) {
  std::vector<std::string> out;
  const std::string_view ns = object.ns();
  for (const auto& [key, value] : api::metadata_of(object).labels())
    out.push_back(label_index_value(ns, key, value));
  return out;
}

}  // namespace

bool Informer::ByKey::operator()(const Entry* left, const Entry* right) const {
  return left->first < right->first;
}

void Informer::add_index(std::string name, IndexFunction function) {
  indexes_[std::move(name)].function = std::move(function);
}

void Informer::index_labels() {
  add_index(kLabelIndex, label_index_values);
}

// An empty `object` leaves all indexes. Most changes leave the object in the buckets that hold it.
void Informer::reindex(Entry& entry, const api::Object& object) {
  std::vector<NamedBucket*>& before = entry.second.buckets;
  std::vector<NamedBucket*> now;
  now.reserve(before.size());
  if (object && !indexes_.empty()) {
    const std::string unit = unit_name(object);
    for (auto& named : indexes_) {
      Index& index = named.second;
      auto values = contain("informer", unit, [&] { return index.function(object); });
      if (!values.ok()) continue;
      for (auto& value : *values) {
        now.push_back(&*index.buckets.try_emplace(std::move(value)).first);
        now.back()->second.index = &index;
      }
    }
  }
  std::sort(now.begin(), now.end());
  now.erase(std::unique(now.begin(), now.end()), now.end());
  for (NamedBucket* joined : now)
    if (!std::binary_search(before.begin(), before.end(), joined)) joined->second.entries.insert(&entry);
  for (NamedBucket* left : before) {
    if (std::binary_search(now.begin(), now.end(), left)) continue;
    left->second.entries.erase(&entry);
    auto& buckets = left->second.index->buckets;
    if (left->second.entries.empty()) buckets.erase(buckets.find(left->first));
  }
  before = std::move(now);
}

const Informer::Bucket& Informer::bucket(const std::string& index, const std::string& value) const {
  static const Bucket kEmpty;
  const auto& buckets = indexes_.at(index).buckets;
  const auto found = buckets.find(value);
  return found == buckets.end() ? kEmpty : found->second;
}

api::Objects Informer::by_index(const std::string& index, const std::string& value) const {
  const auto& entries = bucket(index, value).entries;
  api::Objects out;
  out.reserve(entries.size());
  for (const Entry* entry : entries) out.push_back(entry->second.object);
  return out;
}

std::size_t Informer::count(const std::string& index, const std::string& value) const {
  return bucket(index, value).entries.size();
}

std::vector<std::string> Informer::index_values(const std::string& index) const {
  const auto& buckets = indexes_.at(index).buckets;
  std::vector<std::string> out;
  out.reserve(buckets.size());
  for (const auto& named : buckets) out.push_back(named.first);
  std::sort(out.begin(), out.end());
  return out;
}

api::Objects Informer::matching(const std::string& ns, const api::LabelSelector& selector) const {
  std::set<const Bucket*> rarest;
  std::size_t fewest = SIZE_MAX;
  for (const auto& requirement : selector.requirements()) {
    if (requirement.op != api::LabelSelector::Op::kIn) continue;
    std::set<const Bucket*> buckets;
    std::size_t size = 0;
    for (const auto& value : requirement.values) {
      const Bucket& found = bucket(kLabelIndex, label_index_value(ns, requirement.key, value));
      if (buckets.insert(&found).second) size += found.entries.size();
    }
    if (size >= fewest) continue;
    fewest = size;
    rarest = std::move(buckets);
  }
  api::Objects out;
  if (fewest == SIZE_MAX) {
    for (const auto& object : in_namespace(ns))
      if (selector.matches(object)) out.push_back(object);
    return out;
  }
  std::vector<const Entry*> candidates;
  for (const Bucket* one : rarest)
    candidates.insert(candidates.end(), one->entries.begin(), one->entries.end());
  if (rarest.size() > 1) std::sort(candidates.begin(), candidates.end(), ByKey());
  for (const Entry* entry : candidates)
    if (selector.matches(entry->second.object.open())) out.push_back(entry->second.object);
  return out;
}

}  // namespace mk::client
