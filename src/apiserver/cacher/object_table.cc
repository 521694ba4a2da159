#include "cacher/object_table.h"

#include <algorithm>

namespace mk::apiserver {
namespace {

constexpr std::size_t kIndexFrom = 256;  // objects; fewer are scanned
constexpr std::size_t kIndexesMax = 6;   // besides that of kNodeField, which every agent uses
constexpr char kFieldMark = '.';         // no label begins with it
constexpr char kNodeField[] = ".spec.nodeName";

// An empty value is not indexed.
std::string index_value(const api::Object& object, const std::string& name) {
  if (!object) return {};
  return name.starts_with(kFieldMark) ? selected_value(object, name.substr(1))
                                      : std::string(object.label(name));
}

}  // namespace

ObjectTable::Entry ObjectTable::put(const api::Key& key, const api::Object& object, std::size_t size) {
  const auto [at, fresh] = entries_.try_emplace(key);
  if (fresh) ++in_namespace_[key.ns];
  Entry replaced = std::exchange(at->second, Entry{object, size});
  const api::Object before = replaced.object.open();
  for (auto& [name, index] : indexes_) {
    const std::string was = index_value(before, name), is = index_value(object, name);
    if (was == is) continue;
    if (!is.empty()) index.by_value[is].insert(&*at);
    if (was.empty()) continue;
    const auto rows = index.by_value.find(was);
    rows->second.erase(&*at);
    if (rows->second.empty()) index.by_value.erase(rows);
  }
  if (!object) {
    if (--in_namespace_[key.ns] == 0) in_namespace_.erase(key.ns);
    entries_.erase(at);
  }
  return replaced;
}

std::size_t ObjectTable::size_in(const std::string& ns) const {
  if (ns.empty()) return entries_.size();
  const auto count = in_namespace_.find(ns);
  return count == in_namespace_.end() ? 0 : count->second;
}

void ObjectTable::drop_unused_indexes() {
  for (auto at = indexes_.begin(); at != indexes_.end();)
    at = std::exchange(at->second.used, false) ? std::next(at) : indexes_.erase(at);
}

const ObjectTable::Rows* ObjectTable::indexed(const std::string& name, const std::string& value) const {
  if (value.empty()) return nullptr;
  const bool is_full = indexes_.size() - indexes_.count(kNodeField) >= kIndexesMax;
  if (is_full && name != kNodeField && !indexes_.contains(name)) return nullptr;
  const auto [at, fresh] = indexes_.try_emplace(name);
  Index& index = at->second;
  for (auto row = entries_.begin(); fresh && row != entries_.end(); ++row) {
    const std::string own = index_value(row->second.object.open(), name);
    if (own.empty()) continue;
    Rows& rows = index.by_value[own];
    rows.insert(rows.end(), &*row);
  }
  index.used = true;
  static const Rows kNoRows;
  const auto found = index.by_value.find(value);
  return found == index.by_value.end() ? &kNoRows : &found->second;
}

const ObjectTable::Rows* ObjectTable::candidates(const Filter& filter) const {
  if (!filter.looks_inside() || !filter.name.empty() || size_in(filter.ns) < kIndexFrom) return nullptr;
  std::vector<std::pair<std::string, std::string>> terms;  // the name of an index, and the wanted value
  for (const auto& term : filter.labels.requirements())
    if (term.op == api::LabelSelector::Op::kIn && term.values.size() == 1)
      terms.emplace_back(term.key, term.values.front());
  for (const api::FieldTerm& term : filter.fields) {
    if (!term.equal || term.value.empty()) continue;
    const std::string name = kFieldMark + term.path;
    if (name == kNodeField) return indexed(name, term.value);
    terms.emplace_back(name, term.value);
  }
  const Rows* fewest = nullptr;
  for (const auto& [name, value] : terms) {
    const Rows* rows = indexed(name, value);
    if (rows != nullptr && (fewest == nullptr || rows->size() < fewest->size())) fewest = rows;
    if (fewest != nullptr && fewest->size() < kIndexFrom) break;
  }
  return fewest;
}

ObjectTable::Page ObjectTable::page(const Filter& filter, std::size_t limit, const api::Key& after,
                                    const Earlier& earlier) const {
  Page out;
  // Returns whether the page goes on.
  const auto take = [&](const api::Key& key, const api::Packed& object) {
    if (!filter.ns.empty() && key.ns != filter.ns) return false;
    ++out.visited;
    if (!object || !filter.admits(key) || (filter.looks_inside() && !filter.selects(object.open())))
      return true;
    out.more = limit != 0 && out.items.size() == limit;
    if (out.more) return false;
    out.items.push_back(object);
    if (out.items.size() == limit) out.last = key;
    return true;
  };
  // Cluster-scoped objects have no namespace, so this finds them too. Others are looked for in every
  // namespace.
  if (!filter.name.empty() && after.name.empty() && earlier.empty()) {
    const auto found = entries_.find(api::Key(filter.ns, filter.name));
    if (found != entries_.end()) take(found->first, found->second.object);
    if (found != entries_.end() || !filter.ns.empty()) return out;
  }
  const api::Key from = std::max(after, api::Key(filter.ns, ""));
  const Rows* rows = candidates(filter);
  auto entry = entries_.upper_bound(from);
  auto candidate = rows != nullptr ? rows->upper_bound(from) : Rows::const_iterator();
  const auto next = [&]() -> Row {
    if (rows != nullptr) return candidate == rows->end() ? nullptr : *candidate++;
    return entry == entries_.end() ? nullptr : &*entry++;
  };
  auto old = earlier.upper_bound(from);
  for (Row row = next(); row != nullptr || old != earlier.end();) {
    if (row != nullptr && (old == earlier.end() || row->first < old->first)) {
      if (!take(row->first, row->second.object)) break;
      row = next();
    } else {
      if (!take(old->first, old->second)) break;
      if (row != nullptr && row->first == old->first) row = next();
      ++old;
    }
  }
  return out;
}

}  // namespace mk::apiserver
