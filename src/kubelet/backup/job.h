#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "backup/pod_hooks.h"
#include "backup/rest_relay.h"
#include "backup/scratch.h"
#include "context/context.h"
#include "pods/pod_manager.h"

namespace mk::kubelet {

// What the steps of one job share.
struct VolumeJob {
  Context& context;
  const PodManager& pods;
  const restic::NodeJob request;
  restic::JobChannel& channel;
  const RestRelay& relay;
  PodHooks& hooks;
  const BackupScratch scratch{context.options.data_dir};
  const restic::ControlScope control = {};
  std::string current = {};  // the volume whose progress is reported
  std::vector<std::shared_ptr<void>> holds = {};
  std::map<dev_t, std::int64_t> planned_bytes = {};  // of the items that were examined
  std::int64_t promised_bytes = 0;                   // of the request's room
  rt::MonoTime deadline = rt::MonoTime::max();

  void apply_limits();
  // After the deadline, this fails and stops the job's steps.
  Result<void> check_time() const;
  rt::Task<Result<void>> report(restic::Outcome outcome) const;
  rt::Task<Result<restic::Restic>> open(restic::JobItem item);
  // The PersistentVolume as the API has it now. A server's word is not enough to choose a path on this node.
  rt::Task<Result<api::Object>> volume(std::string name) const;
  // This node has its data. A mirrored volume that is not in use belongs to both of its nodes.
  bool is_own(const api::Object& volume) const;
  // Keeps a mirrored volume mounted until the job ends. Any other must answer, because a step that hangs
  // stops all later jobs.
  rt::Task<Result<void>> hold(api::Object volume);
  // The pods that have mounted the volume.
  std::vector<api::Object> users(const api::Object& volume) const;
  // Where one of them has it; "" if none has.
  std::string mount_of(const api::Object& volume) const;

  // Runs blocking work that returns a Result. The steps of a cancelled job end before those of the next one
  // begin.
  template <class Work>
  auto step(Work work) const {
    return context.pool.run([work = std::move(work), control = control.get()]() -> decltype(work()) {
      const std::lock_guard lock(mutex());
      if (control->stop) return Error(Reason::kServiceUnavailable, "the job was stopped");
      return work();
    });
  }
  static std::mutex& mutex();
};

// Sends an Outcome for every item. An error means that the job cannot continue.
rt::Task<Result<void>> save_volumes(VolumeJob& job, std::vector<restic::JobItem> items);

// Equal for two stores with the same imported images.
std::string images_fingerprint(const ImageStore& images);

// Each handles one item.
rt::Task<Result<void>> save_images(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome);
rt::Task<Result<void>> restore_images(VolumeJob& job, restic::JobItem item);
rt::Task<Result<void>> restore_volume(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome);
rt::Task<Result<void>> examine_item(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome);
rt::Task<Result<void>> sample_volume(VolumeJob& job, restic::JobItem item, restic::Outcome& outcome);
rt::Task<Result<void>> discard_volume(VolumeJob& job, restic::JobItem item);

// The advice for a volume whose disk cannot hold both its present and its restored data.
inline constexpr char kWayWithoutRoom[] =
    ". If both versions cannot fit, run `mk backup check`, stop the claim's pods, move or delete the files "
    "in {}, and repeat the restore with the backup's --number";

}  // namespace mk::kubelet
