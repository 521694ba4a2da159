#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "destination/catalog.h"
#include "mk/api/places.h"
#include "mk/api/resource.h"
#include "mk/backup/service.h"
#include "mk/base/ids.h"
#include "mk/restic/node_job.h"

namespace mk::backup {

// What a job is doing, for whoever waits for it.
struct Activity {
  std::string text;
  std::int64_t done = 0, total = 0;  // bytes
};

// The machine that has a node's name. Unlike the Node's uid, its id outlasts `kubectl delete node`.
struct Machine {
  api::Object node;  // may be empty
  std::string id;    // derived from its node password
  bool is_server = false;

  bool has_saved(const Entry& entry) const;
};

// What the steps of one job share. Its end stops their threads.
struct Run {
  const Server& server;
  Activity& activity;
  const restic::ControlScope control = {};
  const std::string id = random_token(8);        // the tag `run` of its snapshots
  mutable std::string predecessor = {};          // the node whose machine the administrator has replaced
  mutable std::set<std::string> silent = {};     // destinations that have not answered
  mutable std::set<std::string> unreached = {};  // nodes
  // By operation, the seconds that it has waited for pods. Those in `waiting` let other jobs go first.
  mutable std::map<std::string, int> waited = {}, waiting = {};

  template <class Work>
  auto blocking(Work work) const {
    return server.process.pool.run(std::move(work));
  }
  void show(std::string text) const { activity = {std::move(text)}; }
  std::string now() const;
  rt::Task<Result<Catalog>> open_catalog(std::string address) const;
  rt::Task<Result<std::vector<api::Object>>> list(api::Gvr resource, std::string ns = "") const;
  rt::Task<Result<api::places::Site::Lists>> list_site() const;
  // An empty object if there is none.
  rt::Task<Result<api::Object>> find(api::Gvr resource, api::Key key) const;
  rt::Task<Result<api::Object>> find_node(std::string_view name) const {
    return find(api::resources::kNodes, api::Key("", std::string(name)));
  }
  // These write as the administrator, with the default options.
  auto create(api::Gvr resource, std::string ns, api::Object object) const {
    return server.admin.create(std::move(resource), std::move(ns), std::move(object), {});
  }
  auto update(api::Gvr resource, api::Object object) const {
    return server.admin.update(std::move(resource), std::move(object), "", {});
  }
  auto merge(api::Gvr resource, api::Key key, api::Json patch) const {
    return server.admin.patch(std::move(resource), std::move(key), "", client::PatchType::kMerge,
                              std::move(patch), {});
  }
  rt::Task<Result<Machine>> machine(std::string node) const;
  // Sets annotations of this very volume. An empty value removes one.
  rt::Task<Result<api::Object>> annotate(api::Object volume,
                                         std::map<std::string_view, std::string> values) const;
  // Has a node do the job for these entries, and returns an outcome for each, in their order. It adds the
  // items and this server's settings to the job. A volume that is withheld from the node gets an error.
  rt::Task<std::vector<restic::Outcome>> on_node(std::string node, restic::NodeJob job,
                                                 std::vector<Entry> entries, Destination destination) const;
  // The same for kExamine. The items have different volumes.
  rt::Task<Result<std::vector<restic::Outcome>>> examine(std::string node,
                                                         std::vector<restic::JobItem> items) const;
};

Result<void> check_backups_on(const instance::Options& options);

}  // namespace mk::backup
