#include "pods/pod_worker.h"

#include <algorithm>

#include "context/events.h"
#include "mk/kubelet/saved_pod.h"
#include "mk/rt/contain.h"
#include "pods/exit_record.h"
#include "pods/resize.h"
#include "pods/termination_message.h"

namespace mk::kubelet {

constexpr const char* kFaultReason = "InternalError";

PodWorker::PodWorker(PodContext& context, api::Object pod)
    : context_(context),
      measures_(context.clock, context.options.metrics),
      tasks_(context.loop.executor()),
      volume_tasks_(context.loop.executor()),
      writer_(context, pod, [this](corev1::Pod current) { return make_status(current); }),
      volumes_(context, pod,
               [this] {
                 volumes_dirty_ = true;
                 volumes_changed_.notify_all();
                 wake();
               }),
      prober_(context,
              [this] {
                if (must_stop()) writer_.request();  // the worker itself is busy with the end of the pod
                wake();
              }),
      puller_(context),
      granted_(granted_resources(pod)),
      watched_end_(is_final(corev1::Pod(pod).status())) {}

void PodWorker::update(api::Object pod) {
  const api::Object before = this->pod();
  watched_end_ = is_final(corev1::Pod(pod).status());
  if (!writer_.observe(std::move(pod))) return;
  reset_backoffs(before);
  volumes_dirty_ = true;  // labels and annotations may be in files
  volumes_changed_.notify_all();
  if (this->pod().deleting() && stop_deadline_ != rt::MonoTime()) set_stop_deadline(grace_period(spec()));
  wake();
}

// A new image or new resources may be the repair, so the container does not wait for earlier failures.
void PodWorker::reset_backoffs(corev1::Pod before) {
  if (before.spec().as_value() == spec().spec().as_value()) return;
  for (const auto& container : all_containers(spec())) {
    const auto old = find_container_spec(before, container.name());
    if (!old || (old.image() == container.spec.image() &&
                 old.resources().as_value() == container.spec.resources().as_value()))
      continue;
    restarts_.forget(std::string(container.name()));
    containers_[std::string(container.name())].retry = {};
  }
}

void PodWorker::removed() {
  removed_ = true;
  writer_.pod_gone();
  if (stop_deadline_ != rt::MonoTime() && pod().deleting()) set_stop_deadline(std::chrono::seconds(1));
  wake();
}

void PodWorker::reject(std::string reason, std::string message) {
  failure_ = ReasonMessage{std::move(reason), std::move(message)};
  wake();
}

void PodWorker::evict(std::string reason, std::string message, std::chrono::seconds grace) {
  if (!evicted_grace_) record_eviction(message);
  evicted_grace_ = grace;
  reject(std::move(reason), std::move(message));
}

void PodWorker::wake() {
  dirty_ = true;
  changed_.notify_all();
}

void PodWorker::wake_at(rt::WallTime when) {
  if (!wake_at_ || when < *wake_at_) wake_at_ = when;
}

bool PodWorker::must_wait_until(rt::WallTime retry) {
  if (retry_is_due(retry, context_.clock.now())) return false;
  wake_at(retry);
  return true;
}

std::vector<std::string> PodWorker::pod_ips() const {
  if (host_network(spec())) return context_.options.node_ips;
  if (snapshot_) return snapshot_->sandbox.ips;
  return {};
}

rt::Task<> PodWorker::run() {
  volume_tasks_.spawn("volumes of " + pod_key(spec()), run_volume_updates());
  while (!done()) {
    dirty_ = false;
    wake_at_.reset();
    const rt::MonoTime began = context_.clock.mono();
    const auto synced = co_await rt::contain("kubelet", "Pod " + pod_key(spec()), sync());
    if (!synced.ok()) {
      co_await report_fault(synced.error().message());
      continue;
    }
    fault_.clear();  // sync() has requested a status, which is computed later
    measures_.synced(began, ending());
    if (!done()) co_await wait_for_work();
  }
  co_await stop();
}

// The containers stay as they are, and the next sync follows after a pause.
rt::Task<> PodWorker::report_fault(std::string message) {
  fault_ = std::move(message);
  context_.events.pod(spec(), "Warning", kFaultReason, fault_);
  co_await writer_.write_reason(kFaultReason, fault_);
  co_await context_.clock.sleep_for(std::chrono::seconds(10));
}

rt::Task<> PodWorker::stop() {
  co_await prober_.stop();
  co_await volume_tasks_.stop();
  co_await tasks_.stop();
}

// The time of day may step during the wait, so the wait is an interval, and a bounded one.
rt::Task<> PodWorker::wait_for_work() {
  if (!wake_at_) {
    while (!dirty_) co_await changed_.wait();
    co_return;
  }
  const rt::MonoTime until =
      context_.clock.mono() + std::min(*wake_at_ - context_.clock.now(), kLongestRetry);
  while (!dirty_ && context_.clock.mono() < until)
    co_await rt::race(changed_.wait(), context_.clock.sleep_until(until));
}

rt::Task<> PodWorker::sync() {
  co_await refresh();
  check_deadline();
  while (!done()) {
    const PodStage before = stage_;
    // A terminal phase may be from an earlier life of the kubelet.
    const bool interrupted = before > PodStage::kAdopting && before < PodStage::kStopping &&
                             (must_stop() || api::has_ended(spec()));
    const PodStage next = interrupted ? PodStage::kStopping : co_await run_stage();
    if (next != before)
      enter(next);
    else if (before >= PodStage::kStopping || !must_stop())
      break;
  }
  writer_.request();
}

rt::Task<PodStage> PodWorker::run_stage() {
  switch (stage_) {
    case PodStage::kAdopting:
      co_return co_await adopt();
    case PodStage::kAllocating:
      if (waits_for_server(pod()) && !(snapshot_ && snapshot_->sandbox.ready)) break;
      co_return co_await allocate();
    case PodStage::kMounting:
      co_return co_await mount_volumes();
    case PodStage::kRunning:
      co_return co_await run_containers();
    case PodStage::kStopping:
      co_return co_await stop_containers();
    case PodStage::kUnmounting:
      co_return co_await unmount_volumes();
    case PodStage::kEnded:
      co_await writer_.flush();
      if (removed_ || pod().deleting()) co_return co_await remove_deleted();
      co_return co_await remove_containers();
    case PodStage::kRemoved:
      break;
  }
  co_return stage_;
}

rt::Task<PodStage> PodWorker::adopt() {
  if (const auto status = spec().status(); writer_.writes_mirror()) {
    // A static pod keeps its containers, which tell how it has ended.
  } else if (is_final(status)) {
    final_status_ = Owned(status);
  } else {
    auto load = [logs = paths().logs] { return load_exit_record(logs); };
    final_status_ = co_await context_.pool.run(std::move(load));
  }
  // A status before the first look at the runtime would report running containers as lost.
  tasks_.spawn("status writer of " + pod_key(spec()), writer_.run());
  co_return final_status_.view() ? PodStage::kStopping : PodStage::kAllocating;
}

void PodWorker::enter(PodStage next) {
  MK_ASSERT(next > stage_);
  stage_ = next;
  if (next == PodStage::kRunning) volumes_changed_.notify_all();
  if (next == PodStage::kStopping) begin_grace_period();
  if (next == PodStage::kUnmounting) release_resources();
  writer_.request();
}

std::optional<rt::WallTime> PodWorker::active_deadline() const {
  const auto seconds = spec().spec().active_deadline_seconds();
  if (failure_ || stopped() || !seconds) return std::nullopt;
  const auto started = rt::parse_time(spec().status().start_time());
  if (!started) return std::nullopt;
  return *started + bounded_seconds(*seconds);
}

void PodWorker::check_deadline() {
  const auto deadline = active_deadline();
  if (!deadline || api::has_ended(spec())) return;
  if (*deadline > context_.clock.now()) return wake_at(*deadline);
  reject("DeadlineExceeded", "Pod was active on the node longer than the specified deadline");
  context_.events.pod(spec(), "Normal", "DeadlineExceeded", failure_->message);
}

// Corrects what the runtime says of containers by what only the worker knows.
void PodWorker::complete(PodSnapshot& snapshot) {
  for (ContainerStatus& status : snapshot.containers) {
    if (status.state != ContainerState::kRunning) continue;
    ContainerRun& run = run_of(status);
    run.start_sent = true;
    // A container is neither probed nor reported as running before its postStart hook has ended.
    if (status.awaits_post_start && !ending()) status.state = ContainerState::kCreated;
    if (status.annotations.contains(kImageNameAnnotation)) continue;
    const auto container = find_container_spec(spec(), status.name);
    if (!container) continue;
    if (!run.adopted_image) run.adopted_image = container.image();
    status.annotations[kImageNameAnnotation] = *run.adopted_image;
  }
  for (const auto& [name, container] : containers_)
    if (container.failed_start) snapshot.containers.push_back(*container.failed_start);
}

rt::Task<> PodWorker::refresh() {
  auto found = co_await context_.runtime.containers->pod(volumes_.paths().uid);
  if (found) {
    if (stage_ == PodStage::kAdopting) measures_.adopt(*found);
    co_await link_logs(log_links_of(*found));
    complete(*found);
    // First: the status writer may tell of an end as soon as that is in the snapshot, and tells it whole.
    co_await read_termination_messages(*found);
    co_await record_failures(*found);
  }
  snapshot_ = std::move(found);
  if (!snapshot_) co_return;
  if (!snapshot_->sandbox.ips.empty()) last_ips_ = snapshot_->sandbox.ips;
  const ContainersByName statuses(&*snapshot_);
  for (const auto& container : all_containers(spec())) {
    const auto* status = statuses.latest(container.name());
    if (status == nullptr || images_.count(status->image_id) != 0) continue;
    auto image = context_.runtime.images->find(std::string(container.spec.image()));
    // The node stores a pushed image without its tag.
    if (auto by_id = context_.runtime.images->find(status->image_id); by_id && by_id->is_pushed)
      if (const auto reference = parse_reference(container.spec.image()); reference.ok()) {
        by_id->names = {reference->str()};
        image = std::move(by_id);
      }
    if (image && image->id == status->image_id)
      images_[image->id] = {image->names.empty() ? std::string() : image->names.front(),
                            image->digests.empty() ? image->id : image->digests.front()};
  }
  measures_.look(spec(), *snapshot_);
  prober_.update(pod(), *snapshot_, ending());
}

rt::Task<> PodWorker::link_logs(LogLinks wanted) {
  if (context_.options.log_links.empty() || wanted == log_links_) co_return;
  auto work = [folder = context_.options.log_links, before = log_links_, wanted] {
    change_log_links(folder, before, wanted);
  };
  co_await context_.pool.run(std::move(work));
  log_links_ = std::move(wanted);
}

rt::Task<> PodWorker::read_termination_messages(const PodSnapshot& snapshot) {
  std::vector<TerminationSource> wanted;
  const ContainersByName statuses(&snapshot);
  for (const auto& container : all_containers(spec())) {
    for (const auto* each : statuses.named(container.name())) {
      const ContainerStatus& status = *each;
      if (!ended(status) || run_of(status).termination_message) continue;
      const bool from_log = container.spec.termination_message_policy() ==
                                corev1::TerminationMessagePolicy::kFallbackToLogsOnError &&
                            status.exit_code != 0;
      wanted.push_back({status.id, volumes_.paths().termination(status.name, status.attempt),
                        from_log ? status.log_path : ""});
    }
  }
  if (wanted.empty()) co_return;
  auto work = [wanted] { return read_messages(wanted); };
  for (auto& [id, message] : co_await context_.pool.run(std::move(work)))
    for (auto& [name, container] : containers_)
      if (const auto run = container.runs.find(id); run != container.runs.end())
        run->second.termination_message = message;
}

std::set<std::string> PodWorker::images_in_use() const {
  std::set<std::string> out = volumes_.images_in_use();
  if (snapshot_)
    for (const auto& status : snapshot_->containers) out.insert(status.image_id);
  if (stopped()) return out;
  out.merge(images_named_by(spec(), *context_.runtime.images));
  return out;
}

Owned<corev1::PodStatus> PodWorker::make_status(corev1::Pod pod) const {
  if (final_status_.view()) return is_final(pod.status()) ? Owned(pod.status()) : final_status_;
  StatusInputs inputs;
  inputs.snapshot = snapshot_ ? &*snapshot_ : nullptr;
  for (const auto& [name, container] : containers_) {
    if (container.waiting) inputs.waiting[name] = *container.waiting;
    if (container.failed_start) inputs.start_errors.insert(container.failed_start->id);
    for (const auto& [id, run] : container.runs)
      if (run.termination_message) inputs.termination_messages[id] = *run.termination_message;
  }
  inputs.sandbox_problem = sandbox_problem_;
  inputs.ready = prober_.ready();
  inputs.started = prober_.started();
  inputs.images = images_;
  inputs.node_ips = context_.options.node_ips;
  inputs.pod_ips = last_ips_;
  if (last_ips_.empty())
    for (const auto known : pod.status().pod_ips()) inputs.pod_ips.emplace_back(known.ip());
  inputs.failure = failure_;
  inputs.evicted = evicted_grace_.has_value();
  inputs.stopped = stopped();
  add_resize(pod, inputs);
  add_devices(inputs);
  inputs.now = context_.clock.now();
  auto status = make_pod_status(pod, inputs);
  if (fault_.empty() || failure_) return status;
  api::Draft faulty(status.view());
  faulty.reason().set(kFaultReason);
  faulty.message().set(fault_);
  return faulty;
}

}  // namespace mk::kubelet
