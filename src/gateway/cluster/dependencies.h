#pragma once

#include <map>
#include <set>

#include "cluster/world.h"

namespace mk::gateway {

// Remembers which objects the present table was made of, and so tells what a change requires: nothing, new
// endpoints for some backends, or a new table. Pure.
class Dependencies {
 public:
  enum class Kind { kService, kSecret, kConfigMap, kNamespace };

  // The maker of a table notes each object that it looks up, also a missing one, and then the table.
  void note(Kind kind, const api::Key& key) { read_.emplace(kind, key); }
  void note(Table& table);

  bool needs_table(Kind kind, const api::Object& before, const api::Object& after) const;
  bool endpoints_decide_access(const api::Key& service) const { return deciding_.contains(service); }

  void slice_changed(const api::Key& service);
  bool has_updates() const { return !changed_.empty(); }
  std::vector<Backend> take_updates(const World& world);  // only their sources and endpoints are set

 private:
  std::set<std::pair<Kind, api::Key>> read_;
  std::map<api::Key, std::set<std::string>> ports_;  // the names of those in use, by Service
  std::set<api::Key> deciding_, changed_;
};

}  // namespace mk::gateway
