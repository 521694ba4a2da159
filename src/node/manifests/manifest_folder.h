#pragma once

#include <optional>
#include <string>
#include <vector>

#include "manifests/reconciler.h"
#include "manifests/standing.h"
#include "mk/base/retried_work.h"
#include "mk/rt/backoff.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"

namespace mk::node {

// The files of a directory that belong to its set. Blocking.
Result<SetFiles> read_set_files(const std::string& folder);

// Reconciles the manifests in a folder of a server as one set: at the start, and when a file or a value of
// the site changes.
class ManifestFolder {
 public:
  // `admin` may do everything. References must outlive the object.
  ManifestFolder(rt::Clock& clock, rt::BlockingPool& pool, client::Client& admin, Reconciler::Origin origin,
                 std::string values_file)
      : clock_(clock),
        pool_(pool),
        admin_(admin),
        folder_(origin.folder),
        values_file_(std::move(values_file)),
        reconciler_(admin, std::move(origin)) {}

  rt::Task<> run();                                 // until it is cancelled
  rt::Task<std::optional<SetStanding>> standing();  // nullopt: the folder has no file

 private:
  rt::Task<FileErrors> reconcile();
  void report(FileErrors errors);

  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  client::Client& admin_;
  const std::string folder_, values_file_;
  Reconciler reconciler_;
  std::optional<SetStanding> standing_;
  std::vector<std::string> workloads_;
  FileErrors errors_;
  RetriedWork applying_{"node", "ManifestFailed", "cannot apply a manifest"};
};

}  // namespace mk::node
