#pragma once

#include <map>
#include <set>
#include <string>
#include <unordered_map>

#include "cacher/filter.h"

namespace mk::apiserver {

// The current objects of one resource, in the order of namespace and name. The first list that selects by the
// value of a label or of a field builds an index for it, which takes 48 bytes for each object and about 150
// for each distinct value.
class ObjectTable {
 public:
  struct Entry {
    api::Packed object;
    std::size_t size = 0;  // as stored and uncompressed; known without opening the object
  };
  using Entries = std::map<api::Key, Entry>;

  ObjectTable() = default;
  ObjectTable(const ObjectTable&) = delete;  // indexes point into the table
  ObjectTable& operator=(const ObjectTable&) = delete;

  const Entries& entries() const { return entries_; }
  // Returns the entry that was replaced. An empty `object` removes it.
  Entry put(const api::Key& key, const api::Object& object, std::size_t size);
  std::size_t size_in(const std::string& ns) const;  // "": in all namespaces

  struct Page {
    api::Objects items;
    api::Key last;  // of the last item, if the page is full
    bool more = false;
    std::size_t visited = 0;  // objects that were looked at
  };
  // Versions to be listed instead of the current ones. An empty version did not exist.
  using Earlier = std::map<api::Key, api::Packed>;
  // Returns the first `limit` (0: all) matching objects behind `after`.
  Page page(const Filter& filter, std::size_t limit, const api::Key& after, const Earlier& earlier) const;
  // Drops the indexes that no list has used since the last call.
  void drop_unused_indexes();

 private:
  using Row = const Entries::value_type*;
  struct ByKey {
    using is_transparent = void;
    bool operator()(Row left, Row right) const { return left->first < right->first; }
    bool operator()(const api::Key& left, Row right) const { return left < right->first; }
    bool operator()(Row left, const api::Key& right) const { return left->first < right; }
  };
  using Rows = std::set<Row, ByKey>;
  struct Index {
    std::unordered_map<std::string, Rows> by_value;
    bool used = false;
  };

  // These return nullptr if no index applies.
  const Rows* candidates(const Filter& filter) const;
  const Rows* indexed(const std::string& name, const std::string& value) const;

  Entries entries_;
  std::map<std::string, std::size_t> in_namespace_;
  mutable std::map<std::string, Index> indexes_;  // by a label, or by a dot and a field's path
};

}  // namespace mk::apiserver
