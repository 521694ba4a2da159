#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "offline/journal.h"

namespace mk::node::offline {

// Keys of the journal. A list has an empty record under its key, and each item one under that key followed
// by the item's namespace and name.
std::string list_key(const api::Gvr& resource, const std::string& ns, const std::string& labels,
                     const std::string& fields);
std::string own_pods_key(const std::string& node_name);
std::string get_key(const api::Gvr& resource, const api::Key& key);  // "": such an answer is not saved
std::string token_key(const api::Object& request);

// What the servers have said since the last commit.
struct Batch {
  std::set<std::string> lists;                 // these were listed again, so their older items are gone
  std::map<std::string, api::Packed> objects;  // no object: it was deleted
};

// The API objects in a node's journal. Every call blocks.
class SavedObjects {
 public:
  SavedObjects(const std::string& dir, std::string node_name)
      : journal_(dir), node_name_(std::move(node_name)) {}

  // Until this is called, saved Secrets and tokens stay and no new ones are saved.
  Result<void> keep_secrets(bool keep);
  // The records of pods that never start without a server stay in memory until save_all().
  Result<void> save(const Batch& batch);
  // With those records, the next mk adopts such pods that still run, also without a server.
  Result<void> save_all() { return journal().commit(); }
  // On success no later start without a server runs that pod.
  Result<void> retire(const std::string& pod_uid);

  api::Object get(const std::string& key);
  std::optional<std::vector<api::Object>> list(const std::string& key);  // all items, or nothing
  api::Object node();
  // The addresses of the saved pods; nothing unless the Node and the list of its pods are saved.
  std::optional<std::vector<std::string>> pod_ips();

 private:
  Journal& journal();
  std::string encode(const std::string& key, const api::Object& object) const;
  api::Object volume_of(const api::Key& claim);
  api::Object with_verdict(const api::Object& pod, const api::Object& node);
  void add_references_of(const api::Object& pod, std::set<std::string>& out);
  std::set<std::string> keys_to_hold();
  void erase_unreferenced();

  Journal journal_;
  const std::string node_name_;
  bool loaded_ = false, secrets_ = false;
  std::map<std::string, std::string> renewed_tokens_;  // written with the next other change
};

}  // namespace mk::node::offline
