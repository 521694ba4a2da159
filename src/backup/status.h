#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "manifest.h"
#include "mk/api/cron.h"
#include "mk/base/problems.h"
#include "mk/instance/options.h"
#include "mk/volumes/operation.h"

namespace mk::backup {

// What a server knows of its backups, and reports. It lasts through a restart.
class Status {
 public:
  explicit Status(const instance::Options& options);

  std::optional<Manifest> newest;  // a summary
  std::string backup_error, prune_error, check_error;
  std::string other_writer;  // a server of another cluster that has added a backup since this one's last
  std::string checked;       // when the last check ended
  std::int64_t checks = 0;   // their number, which selects the part that the next one reads

  // These are not saved.
  std::string marks_error;    // of the writes to volumes that follow a restore of the cluster
  std::vector<Entry> images;  // whose restore waits, with their errors
  std::vector<volumes::Operation> operations;  // that have not ended

  void save() const;
  // The time at which `count` scheduled backups will have been missed; nullopt: there is no schedule.
  std::optional<api::Seconds> due(int count, api::Seconds started) const;
  // Tells the log and `mk doctor`.
  void report(api::Seconds started, api::Seconds now);
  std::string metrics() const;

 private:
  std::map<std::string, LastingProblem> problems(api::Seconds started, api::Seconds now) const;

  const instance::Options& options_;
  const ProblemReporter reporter_;
  std::set<std::string> reported_;
};

}  // namespace mk::backup
