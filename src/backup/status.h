#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "destination/manifest.h"
#include "destination/record.h"
#include "mk/api/cron.h"
#include "mk/base/problems.h"
#include "mk/instance/options.h"
#include "mk/volumes/operation.h"
#include "restoring/namespace_store.h"

namespace mk::backup {

// The outcome of this server's jobs in one destination.
struct DestinationStatus {
  std::string address = {};
  std::optional<Manifest> newest = {};  // a summary
  std::string backup_error = {}, prune_error = {}, check_error = {};
  std::string checked = {};  // when the last check ended
  std::int64_t checks = 0;   // their number, which selects the part that the next one reads

  static void fields(auto&& field) {
    constexpr auto kAlways = api::record::Form::kAlways;
    field("destination", &DestinationStatus::address);
    field("backupError", &DestinationStatus::backup_error, kAlways);
    field("pruneError", &DestinationStatus::prune_error, kAlways);
    field("checkError", &DestinationStatus::check_error, kAlways);
    field("checked", &DestinationStatus::checked, kAlways);
    field("checks", &DestinationStatus::checks, kAlways);
  }
};

// What a server knows of its backups, and reports. It lasts through a restart.
class Status {
 public:
  explicit Status(const instance::Options& options);

  std::vector<DestinationStatus> destinations;  // in the order of the setting

  // These are not saved.
  std::vector<DestinationRecord> records;  // of those destinations, as the API has them
  std::string marks_error;                 // of the writes to volumes that follow a restore of the cluster
  std::vector<Entry> images;               // whose restore waits, with their errors
  std::vector<volumes::Operation> operations;  // that have not ended
  std::vector<StoredPlan> plans;
  std::set<std::string> unreached;  // the nodes to which their last attempt could not connect

  void save() const;
  // The time at which `count` scheduled backups will have been missed; nullopt: there is no schedule.
  std::optional<api::Seconds> due(const DestinationStatus& destination, int count,
                                  api::Seconds started) const;
  bool has_new_damage(const DestinationStatus& destination) const;
  using Problems = std::map<std::string, Finding>;
  Problems problems(api::Seconds started, api::Seconds now) const;
  // Tells the log and `mk doctor`.
  void report(api::Seconds started, api::Seconds now);
  api::Json summary() const;  // {"items"}: each destination, with the time of its newest backup
  std::string metrics() const;

 private:
  void add_problems(const DestinationStatus& destination, api::Seconds started, api::Seconds now,
                    Problems& out) const;
  const Manifest* newest() const;

  const instance::Options& options_;
  const ProblemReporter reporter_;
  std::set<std::string> reported_;
};

}  // namespace mk::backup
