#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "mk/base/retried_work.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "pods/actions.h"
#include "pods/image_puller.h"
#include "pods/log_links.h"
#include "pods/pod_context.h"
#include "pods/pod_measures.h"
#include "pods/tracked_container.h"
#include "probes/action.h"
#include "probes/prober.h"
#include "status/pod_status.h"
#include "status/status_writer.h"
#include "volumes/pod_volumes.h"

namespace mk::kubelet {

enum class PodProgress;

// Ends what the runtime has of a pod - containers, sandboxes, cgroups, addresses - and tries until it is
// gone.
rt::Task<> remove_wholly(Context& context, PodSnapshot pod);

// The life of a pod on this node. A worker only moves forward, and goes from any earlier stage to kStopping
// when the pod is deleted, evicted, rejected or past its deadline. Each stage has one function, which
// returns the next stage, or its own to wait.
enum class PodStage {
  kAdopting,    // the worker has not yet looked at what an earlier kubelet left
  kAllocating,  // exclusive CPUs and devices
  kMounting,    // volumes
  kRunning,     // the sandbox and the containers, with their restarts
  kStopping,    // hooks, signals and the sandbox; ends when no container runs
  kUnmounting,  // the final status, then the volumes
  kEnded,       // the containers and the sandbox, and for a deleted pod also the object and the logs
  kRemoved,     // at most the logs and the exit record remain, which PodManager removes with the pod
};

// One pod on this node, from its arrival until it has ended. Level-triggered: whatever woke it (the
// API, the runtime, a probe, a timer), it looks at everything again and moves towards what the spec asks for.
// Only this task touches the pod's containers.
class PodWorker {
 public:
  PodWorker(PodContext& context, api::Object pod);

  void update(api::Object pod);  // what the watch delivered
  void removed();                // the API no longer has the pod: stop it and clean up
  void set_mirror(api::Object mirror) { writer_.set_mirror(std::move(mirror)); }  // of a static pod
  void reject(std::string reason, std::string message);  // the node cannot take it: phase Failed
  void wake();                                           // look again
  // Ends the pod for the good of the node ("Evicted", "Preempting"): phase Failed, a disruption.
  void evict(std::string reason, std::string message, std::chrono::seconds grace);
  rt::Task<> run();
  rt::Task<> stop();  // ends the worker's own tasks; containers go on

  bool done() const { return stage_ == PodStage::kRemoved; }
  bool has_volumes() const { return stage_ == PodStage::kRunning; }  // all are set up
  bool stopped() const { return stage_ > PodStage::kStopping; }      // its containers have ended
  bool unmounted() const { return stage_ >= PodStage::kEnded; }      // its volumes are removed too
  Owned<corev1::PodStatus> current_status() const {
    return make_status(spec());
  }                                                // which the API may not have yet
  bool keeps_logs() const { return keeps_logs_; }  // the worker is done, but has not removed them
  bool terminating() const { return must_stop(); }
  const api::Object& pod() const { return writer_.pod(); }
  // Counts against the node's resources: it runs, or may still.
  bool holds_resources() const { return !stopped() && !failure_; }
  const std::optional<PodSnapshot>& snapshot() const { return snapshot_; }
  bool has_former_address() const;              // of a pod range that the node no longer has
  std::set<std::string> images_in_use() const;  // ids: of containers, volumes, and what the spec names
  const Prober& prober() const { return prober_; }
  // The pod, which must use that PersistentVolume, has mounted it or may have.
  bool holds_volume(std::string_view name) const {
    return !unmounted() && (stage_ == PodStage::kAdopting || snapshot_ || volumes_.has_persistent(name));
  }
  std::string place_of(const std::string& volume) const { return volumes_.place(volume); }
  const PodPaths& paths() const { return volumes_.paths(); }
  rt::Task<std::vector<VolumeReport>> volume_usage() const { return volumes_.usage(pod()); }
  // The pod with the resources that the node has granted it, which a pending resize would change.
  api::Object granted_pod() const;
  // The other pods of the node, as granted; set by who has them.
  std::function<std::vector<api::Object>()> others;
  // Does a pod that waits for a resize too, and comes before this one, have room for it now?
  std::function<bool()> another_first;
  bool resize_deferred() const { return resize_pending_ && resize_pending_->reason == "Deferred"; }
  // Pods (their uids) that hold nothing of the node any more, though they are not gone yet.
  std::function<std::vector<std::string>()> ended_pods;

 private:
  // What an action did to the pod's sandbox and containers.
  enum class Effect {
    kNone,     // a timer or an event wakes the worker when it can go on
    kChanged,  // the snapshot is outdated, so the worker reads it and plans again
  };
  // How a step ended that the next one depends on.
  enum class Outcome {
    kDone,
    kRetryLater,   // the step has set the timer
    kInterrupted,  // the pod must stop, and the work was cancelled
    kRejected,     // the pod has failed
  };

  corev1::Pod spec() const { return pod(); }  // until the next co_await, which may replace the pod
  bool must_stop() const { return removed_ || failure_ || pod().deleting(); }
  bool ending() const { return must_stop() || stage_ >= PodStage::kStopping; }
  std::vector<std::string> pod_ips() const;
  void wake_at(rt::WallTime when);
  bool must_wait_until(rt::WallTime retry);  // if so, the worker wakes then
  ContainerRun& run_of(const ContainerStatus& status) { return containers_[status.name].runs[status.id]; }
  Owned<corev1::PodStatus> make_status(corev1::Pod pod) const;

  rt::Task<> wait_for_work();
  rt::Task<> sync();
  rt::Task<> report_fault(std::string message);
  rt::Task<PodStage> run_stage();
  rt::Task<PodStage> adopt();
  void enter(PodStage next);
  rt::Task<> refresh();
  void complete(PodSnapshot& snapshot);
  rt::Task<> read_termination_messages(const PodSnapshot& snapshot);
  rt::Task<> link_logs(LogLinks wanted);
  void reset_backoffs(corev1::Pod before);
  std::optional<rt::WallTime> active_deadline() const;
  void check_deadline();

  // pods/pod_history.cc
  rt::Task<> record_failures(const PodSnapshot& snapshot);
  void record_eviction(const std::string& message) const;

  // pods/pod_mounts.cc
  rt::Task<PodStage> mount_volumes();
  rt::Task<Outcome> pull_volume_images();
  rt::Task<> run_volume_updates();

  // pods/pod_containers.cc
  rt::Task<PodStage> run_containers();
  rt::Task<Effect> perform(PodActions actions);
  rt::Task<Effect> create_sandbox();
  rt::Task<Result<SandboxStatus>> admit_to_network(SandboxStatus sandbox);
  rt::Task<> retry_after_push(std::string name, std::string image, rt::WallTime retry);
  rt::Task<Effect> start(StartAction action);
  rt::Task<Effect> create_and_start(StartAction action, ImageInfo image);
  rt::Task<Effect> finish_start(std::string name, std::uint32_t attempt, std::string id);
  rt::Task<std::string> pid_target(std::string name);
  void record_failed_start(const std::string& name, std::uint32_t attempt, std::string message);
  rt::Task<> run_post_start(std::string name, std::string id);
  rt::Task<> remove_old_containers(std::string name);
  void wait_because(const std::string& name, std::string reason, std::string message, rt::WallTime retry);

  // pods/pod_devices.cc
  rt::Task<PodStage> allocate();
  Outcome assign_cpus();
  void release_ended_pods();
  rt::Task<Outcome> allocate_devices(PodProgress progress);
  rt::Task<Outcome> await_devices(std::string name);
  rt::Task<Result<std::string>> create_with_devices(ContainerConfig config);
  void observe_devices(ActionInputs& inputs);
  void release_resources();
  rt::Task<Outcome> prepare_claims();
  rt::Task<Outcome> take_back_claims();
  void add_devices(StatusInputs& inputs) const;

  // pods/pod_resize.cc
  rt::Task<Effect> sync_resize();  // kChanged: a container was stopped to start anew
  void decide_resize();
  bool takes_more() const;
  std::optional<ReasonMessage> refuse_cpu_resize() const;
  rt::Task<std::string> check_memory_decrease(Allocation before);  // the error, or ""
  rt::Task<Effect> apply_resize();
  rt::Task<Effect> resize_one(const ContainerStatus& status, corev1::Container container,
                              const Resources& target, bool restart);
  Resources actual_resources(const ContainerStatus& status) const;
  Resources actual_whole() const;
  bool whole_unresized() const;
  std::vector<std::pair<ContainerStatus, std::string>> unresized() const;
  void add_resize(corev1::Pod pod, StatusInputs& inputs) const;

  // pods/pod_stop.cc
  rt::Task<Outcome> interruptible(rt::Task<> work);
  rt::Task<> until_must_stop();
  void begin_grace_period();
  rt::Task<PodStage> stop_containers();
  rt::Task<> stop_all();
  rt::Task<> stop_one(std::string id, std::string name, std::string message);
  rt::Task<> announce_stop(std::string id, std::string name, std::string message);
  rt::Task<> signal_until_stopped(std::string id);
  rt::Task<> run_pre_stop(std::string id, std::string name);
  rt::Task<> run_hook(ActionTarget target, corev1::LifecycleHandler hook, ActionResult& out);
  rt::Task<> until_stop_deadline();
  rt::Task<PodStage> unmount_volumes();
  rt::Task<> remove_old_sandboxes();
  rt::Task<PodStage> remove_containers();
  rt::Task<PodStage> remove_deleted();
  void set_stop_deadline(rt::Duration grace);

  PodContext& context_;
  PodMeasures measures_;
  RetriedWork cleanup_{"kubelet", "PodCleanupFailed", "cannot clean up after a pod"};
  rt::Group tasks_, volume_tasks_;
  StatusWriter writer_;
  PodVolumes volumes_;
  Prober prober_;
  ImagePuller puller_;
  Backoff restarts_{context_.restart_delay_max};
  std::optional<PodSnapshot> snapshot_;
  std::map<std::string, TrackedContainer> containers_;        // by name; an entry stays as long as the worker
  std::map<std::string, ImageNames> images_;                  // by image id
  rt::WallTime sandbox_retry_, resize_retry_;                 // neither is tried again before then
  std::map<std::string, rt::WallTime> image_volume_retries_;  // by volume
  std::optional<ReasonMessage> failure_;
  Owned<corev1::PodStatus> final_status_;  // once the containers may be gone
  std::optional<std::chrono::seconds> evicted_grace_;
  Allocation granted_;                      // by container name
  std::optional<Resources> pod_resources_;  // of the pod as a whole, as this kubelet set them
  std::optional<ReasonMessage> resize_pending_;
  std::string resize_error_;
  std::string fault_;  // the internal error of the last sync, or ""
  std::vector<std::string> last_ips_;
  std::string sandbox_problem_;  // why the last sandbox could not be created
  std::string device_problem_;   // why allocate_devices() has asked for a retry
  std::string mount_problem_;
  int mount_failures_ = 0;  // since the volumes were last as they should be
  LogLinks log_links_;      // as they were last made
  rt::Event changed_, volumes_changed_, deadline_changed_;
  std::optional<rt::WallTime> wake_at_;
  rt::MonoTime stop_deadline_;
  std::optional<rt::MonoTime> deleted_at_;
  PodStage stage_ = PodStage::kAdopting;
  bool removed_ = false;  // see removed()
  bool keeps_logs_ = false;
  bool watched_end_;                           // the watch has delivered the pod with a final status
  bool dirty_ = true, volumes_dirty_ = false;  // wake-ups that their tasks have not seen yet
};

}  // namespace mk::kubelet
