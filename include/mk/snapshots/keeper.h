#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "mk/api/cron.h"
#include "mk/apiserver/operations.h"
#include "mk/base/disk_space.h"
#include "mk/client/client.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "mk/snapshots/places.h"
#include "mk/snapshots/snapshot_file.h"
#include "mk/snapshots/snapshots.h"
#include "mk/snapshots/uploader.h"

namespace mk::snapshots {

// If two scheduled times have passed since the newest local snapshot, this returns the time of that snapshot,
// or an empty text if there is none. One time may pass while the machine is off.
std::optional<std::string> overdue_since(const instance::Options& options, std::int64_t now);

// Saves snapshots of a running server: by schedule, and when its API is asked to. One at a time.
class SnapshotKeeper {
 public:
  SnapshotKeeper(instance::Process& process, const instance::Options& options,
                 const instance::ServerFiles& files, quorum::ReplicatedStore& store);

  Result<void> start();  // kInvalid: a setting makes no sense
  // From now on the result of each verification is published for `mk doctor`, and the bucket is checked.
  void report_to(client::Client& admin);
  rt::Task<> stop();
  std::string metrics() const { return uploader_.metrics(); }

  // POST /mk/v1/snapshots with a save_request().
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call);

  // Waits while another is saved. The snapshot is not uploaded. A copy
  // that fails verification is not kept, and no older snapshot is pruned.
  rt::Task<Result<Snapshot>> save(std::string kind, instance::Options options, StateForm form);

 private:
  rt::Task<> withdraw_report();
  struct Job {
    Places places;
    SnapshotFacts facts;
    std::string kind;
    SnapshotProtection protection;
    std::size_t keep = 0;  // of this kind; 0: all
  };
  rt::Task<> follow_schedule(api::CronSchedule schedule);
  rt::Task<> catch_up();
  rt::Task<> save_scheduled();
  rt::Task<Result<store::SnapshotFile>> copy_state(std::string path);
  rt::Task<Result<void>> verify(Places places, std::string copy);
  static Result<std::shared_ptr<DiskGrant>> make_room(const Places& places, const std::string& store);
  static Result<Snapshot> finish(Job job, const std::string& copy, std::int64_t now);

  instance::Process& process_;
  const instance::Options& options_;
  const instance::ServerFiles& files_;
  quorum::ReplicatedStore& store_;
  client::Client* admin_ = nullptr;
  bool saving_ = false;
  rt::Event free_;
  SnapshotUploader uploader_{process_, options_};
  rt::Group group_;
};

}  // namespace mk::snapshots
