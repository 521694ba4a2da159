#include "pods/pod_manager.h"

#include <dirent.h>

#include <algorithm>
#include <set>

#include "context/events.h"
#include "cpus/cpu_assignments.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/base/fault.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/problems.h"
#include "mk/base/retried_work.h"
#include "mk/base/sys.h"
#include "mk/podnetwork/added_plugins.h"
#include "pods/admission.h"
#include "pods/app_armor.h"
#include "pods/exit_record.h"
#include "pods/log_links.h"
#include "pods/preemption.h"
#include "pods/resize.h"
#include "view/static_pod.h"

namespace mk::kubelet {

namespace {

constexpr Log kLog("kubelet");

client::ListOptions of_node(const std::string& name) {
  client::ListOptions out;
  out.field_selector = "spec.nodeName=" + name;
  return out;
}

std::vector<std::string> directories(const std::string& path) {
  std::vector<std::string> out;
  DIR* dir = sys::opendir(path);
  if (dir == nullptr) return out;
  while (const dirent* entry = ::readdir(dir))
    if (entry->d_name[0] != '.') out.emplace_back(entry->d_name);
  ::closedir(dir);
  return out;
}

bool is_installer(const api::Object& pod) {
  return !podnetwork::mounted_cni_directories(pod).empty();
}

void adopt_cpus(CpuAssignments& assignments, const PodSnapshot& pod) {
  for (const ContainerStatus& container : pod.containers) {
    const auto cpus = container.annotations.find(kExclusiveCpusAnnotation);
    if (ended(container) || cpus == container.annotations.end()) continue;
    assignments.adopt(container.pod_uid, container.name, parse_cpu_set(cpus->second).value_or(CpuSet()));
  }
}

}  // namespace

// Records, cgroups and processes of a pod that is gone: again until nothing is left.
rt::Task<> remove_wholly(Context& context, PodSnapshot pod) {
  std::set<std::string> sandboxes(pod.older.begin(), pod.older.end());
  sandboxes.insert(pod.sandbox.id);
  RetriedWork work("kubelet", "PodCleanupFailed", "cannot remove a sandbox");

  while (true) {
    for (auto id = sandboxes.begin(); id != sandboxes.end();) {
      auto removed = co_await context.runtime.containers->remove_sandbox(*id);
      work.record(removed, "sandbox " + *id);
      id = removed.ok() ? sandboxes.erase(id) : std::next(id);
    }
    if (sandboxes.empty()) co_return;
    co_await context.clock.sleep_for(std::chrono::seconds(2));
  }
}

PodManager::PodManager(PodContext& context)
    : context_(context),
      pods_(context.client, context.clock, context.random, api::resources::kPods, "",
            of_node(context.options.node_name)),
      tasks_(context.loop.executor()) {}

rt::Task<> PodManager::start(std::function<const api::Object&()> node, std::vector<api::Object> statics) {
  node_ = std::move(node);
  if (const std::string& ignored = context_.runtime.selinux_ignored; !ignored.empty()) {
    report_unsupported_setting(ignored);
    context_.events.node("Warning", "SELinuxIgnored", ignored);
  }
  if (const std::string& problem = context_.runtime.default_runtime_problem; !problem.empty()) {
    const std::string message = "new pods without a RuntimeClass cannot start on this node: " + problem;
    kLog.error(message);
    context_.events.node("Warning", "DefaultRuntimeMissing", message);
  }
  pods_.on_change([this](const api::Object& before, const api::Object& after) {
    if (context_.options.see_pod) context_.options.see_pod(before, after);
    if (started_) on_pod(before, after);
  });
  pods_.start(tasks_);
  co_await pods_.wait_synced();
  std::map<std::string, bool> running;
  for (const auto& snapshot : co_await context_.runtime.containers->snapshot()) {
    running[snapshot.sandbox.pod_uid] = true;
    leftovers_.insert(snapshot.sandbox.pod_uid);
    if (context_.cpus != nullptr) adopt_cpus(*context_.cpus, snapshot);
  }
  auto links = [folder = context_.options.log_links, logs = context_.options.log_dir] {
    if (!folder.empty()) remove_dead_log_links(folder, logs);
  };
  co_await context_.pool.run(std::move(links));
  auto list = [pods = context_.options.data_dir + "/pods"] { return directories(pods); };
  for (auto& uid : co_await context_.pool.run(std::move(list))) leftovers_.insert(std::move(uid));
  // Nothing is waited for from here on: what changes after this list comes to on_pod().
  started_ = true;
  std::vector<api::Object> pods = pods_.all();
  std::erase_if(pods, [](const api::Object& pod) { return is_mirror(pod); });
  pods.insert(pods.begin(), statics.begin(), statics.end());
  // What runs already is admitted before what is new, the older pods first.
  std::stable_sort(pods.begin(), pods.end(), [&](const api::Object& a, const api::Object& b) {
    const bool ra = running.count(std::string(a.uid())) != 0, rb = running.count(std::string(b.uid())) != 0;
    if (ra != rb) return ra;
    return corev1::Pod(a).metadata().creation_timestamp() < corev1::Pod(b).metadata().creation_timestamp();
  });
  for (const auto& pod : pods) add(pod);
  announce_installers();
  tasks_.spawn("pod clean-up", clean_up());
  tasks_.spawn("logs of deleted pods", keep_removing_logs());
}

void PodManager::on_mirror(const api::Object& before, const api::Object& after) {
  for (PodWorker* worker : static_workers())
    if (worker->pod().key() == (after ? after : before).key()) worker->set_mirror(after);
  if (static_changed) static_changed();
}

void PodManager::add_static(const api::Object& pod) {
  add(pod);
  if (is_installer(pod)) announce_installers();
}

void PodManager::announce_installers() {
  podnetwork::PluginInstallers installers{{}, context_.options.offline()};
  for (const auto& [uid, worker] : workers_)
    if (!api::has_ended(worker->pod()))
      installers.directories.merge(podnetwork::mounted_cni_directories(worker->pod()));
  const bool has_any = !installers.directories.empty();
  context_.runtime.network->set_installers(std::move(installers));
  if (has_any) wake_all();
}

std::vector<PodWorker*> PodManager::static_workers() {
  std::vector<PodWorker*> out;
  for (const auto& [uid, worker] : workers_)
    if (is_static(worker->pod())) out.push_back(worker.get());
  return out;
}

std::vector<api::Object> PodManager::mirrors() const {
  std::vector<api::Object> out = pods_.all();
  std::erase_if(out, [](const api::Object& pod) { return !is_mirror(pod); });
  return out;
}

void PodManager::on_pod(const api::Object& before, const api::Object& after) {
  if (is_mirror(after ? after : before)) {
    on_mirror(before, after);
    if (before && !is_mirror(before)) on_pod(before, api::Object());
    return;
  }
  // A re-list may show another pod in the place of one that went meanwhile.
  if (before && (!after || after.uid() != before.uid())) {
    const auto old = workers_.find(std::string(before.uid()));
    if (old != workers_.end())
      old->second->removed();
    else
      remove_logs_of(std::string(before.uid()));
  }
  if (!after) {
    // A mirror may have waited for the name.
    if (static_changed && before) static_changed();
    return;
  }
  const auto known = workers_.find(std::string(after.uid()));
  if (known != workers_.end())
    known->second->update(after);
  else
    add(after);
  if ((!before || before.uid() != after.uid() || api::has_ended(before) != api::has_ended(after)) &&
      is_installer(after))
    announce_installers();
}

namespace {
bool holds_some(const PodWorker& worker) {
  return worker.holds_resources() && !api::has_ended(worker.pod());
}
}  // namespace

// Pods that hold some of the node, with what they were granted.
std::vector<api::Object> PodManager::held_besides(const std::string& uid) const {
  std::vector<api::Object> out;
  for (const auto& [other, worker] : workers_)
    if (other != uid && holds_some(*worker)) out.push_back(worker->granted_pod());
  return out;
}

// Room that became free goes to who comes first, not to who looks first.
bool PodManager::resizes_another_first(const std::string& uid) const {
  const corev1::Pod pod = workers_.at(uid)->pod();
  for (const auto& [other, worker] : workers_) {
    if (other == uid || !worker->resize_deferred() || worker->terminating() || !holds_some(*worker)) continue;
    const corev1::Pod waiting = worker->pod();
    if (!resized_before(waiting, pod)) continue;
    if (check_resize(waiting, held_besides(other), context_.allocatable)) continue;
    worker->wake();
    return true;
  }
  return false;
}

std::vector<std::string> PodManager::ended_pods() const {
  std::vector<std::string> out;
  for (const auto& [uid, worker] : workers_)
    if (!holds_some(*worker)) out.push_back(uid);
  return out;
}

// A critical pod that lacks room gets it from others.
std::optional<ReasonMessage> PodManager::admit_new(corev1::Pod pod, const std::string& uid) {
  if (auto refused = refuse ? refuse(pod) : std::nullopt) return refused;
  if (auto refused = refuse_app_armor(pod, host_has_app_armor())) return refused;
  const auto others = held_besides(uid);
  auto refused = admit(pod, others, context_.allocatable, node_());
  if (!refused) return refused;
  const auto victims = victims_for(pod, others, context_.allocatable, node_());
  for (const auto index : victims) {
    constexpr const char* kWhy = "Preempted in order to admit critical pod";
    const corev1::Pod victim = others[index];
    context_.events.pod(victim, "Warning", "Preempting", kWhy);
    if (PodWorker* worker = by_uid(std::string(victim.metadata().uid())))
      worker->evict("Preempting", kWhy, grace_period(victim));
  }
  return victims.empty() ? refused : std::nullopt;
}

void PodManager::add(const api::Object& pod) {
  const std::string uid(pod.uid());
  if (uid.empty() || workers_.count(uid) != 0) return;
  // A pod that has ended needs a worker only for what an earlier kubelet has left, or to finish its deletion.
  const bool has_leftovers = leftovers_.erase(uid) != 0;
  const bool awaits_removal = corev1::Pod(pod).metadata().deletion_grace_period_seconds().value_or(0) > 0;
  if (!has_leftovers && !awaits_removal && !is_static(pod) && is_final(corev1::Pod(pod).status())) {
    if (pod.deleting()) remove_logs_of(uid);
    return;
  }
  api::Object mirror;
  if (is_static(pod)) mirror = pods_.get(pod.key());
  if (mirror && !is_mirror(mirror)) mirror = api::Object();
  auto worker = std::make_shared<PodWorker>(context_, mirror ? with_past(pod, mirror) : pod);
  worker->others = [this, uid] { return held_besides(uid); };
  worker->another_first = [this, uid] { return resizes_another_first(uid); };
  worker->ended_pods = [this] { return ended_pods(); };
  if (is_static(pod)) worker->set_mirror(mirror);
  if (!api::has_ended(pod) && !pod.deleting() && corev1::Pod(pod).status().container_statuses().empty()) {
    auto admission =
        contain("kubelet", "admission of Pod " + pod_key(pod), [&] { return admit_new(pod, uid); });
    const auto refused = admission.ok()
                             ? std::move(admission).value()
                             : ReasonMessage{"UnexpectedAdmissionError", admission.error().message()};
    if (refused) {
      context_.events.pod(pod, "Warning", refused->reason, refused->message);
      worker->reject(refused->reason, refused->message);
    }
  }
  workers_[uid] = worker;
  tasks_.spawn("pod " + pod_key(pod), work(worker, uid));
}

rt::Task<> PodManager::work(std::shared_ptr<PodWorker> worker, std::string uid) {
  co_await worker->run();
  const bool was_static = is_static(worker->pod());
  workers_.erase(uid);
  // The pod may have changed while its worker ended.
  if (const api::Object pod = pods_.get(worker->pod().key()); !worker->keeps_logs()) {
    if (!worker->snapshot()) remove_logs_of(uid);  // the worker knows no links of an earlier one
  } else if (!pod || pod.uid() != uid) {
    remove_logs_of(uid);
  } else {
    add(pod);
  }
  if (is_installer(worker->pod())) announce_installers();
  gone_.notify_all();
  if (was_static && static_changed) static_changed();
}

// What runs without a pod in the API: deleted while this kubelet was down, or before it was wholly cleaned
// up.
rt::Task<> PodManager::remove_orphan(PodSnapshot orphan) {
  const std::string uid = orphan.sandbox.pod_uid;
  kLog.info("stopping a pod that the API no longer has", "pod",
            orphan.sandbox.pod_ns + "/" + orphan.sandbox.pod_name, "uid", uid);
  auto& runtime = *context_.runtime.containers;
  for (const auto& container : orphan.containers)
    if (!ended(container)) (void)co_await runtime.stop_container(container.id, std::chrono::seconds(10));
  co_await remove_wholly(context_, orphan);
  if (context_.cpus != nullptr) context_.cpus->release(uid);
  context_.cgroups_changed();
  co_await remove_files(uid);
}

rt::Task<> PodManager::remove_files(std::string uid) {
  RetriedWork work("kubelet", "PodCleanupFailed", "cannot remove a pod's files");

  while (true) {
    auto result = co_await remove_pod_dir(context_, uid);
    if (result.ok()) break;
    work.record(result, "pod " + uid);
    co_await context_.clock.sleep_for(std::chrono::seconds(5));  // a CSI driver may not be there yet
  }
  remove_logs_of(std::move(uid));
}

void PodManager::remove_logs_of(std::string uid) {
  unwanted_logs_.insert(std::move(uid));
  logs_unwanted_.notify_all();
}

// Each round reads the names of all logs, so the pause gathers the pods of a large deletion.
rt::Task<> PodManager::keep_removing_logs() {
  while (true) {
    while (unwanted_logs_.empty()) co_await logs_unwanted_.wait();
    // A static pod may have come back with the same uid.
    std::erase_if(unwanted_logs_, [this](const std::string& uid) { return workers_.contains(uid); });
    auto work = [dir = context_.options.log_dir, links = context_.options.log_links,
                 uids = std::exchange(unwanted_logs_, {})] { remove_logs(dir, links, uids); };
    co_await context_.pool.run(std::move(work));
    co_await context_.clock.sleep_for(std::chrono::seconds(1));
  }
}

// What an earlier life of the kubelet has left of pods that are gone: in the runtime, and on the disk.
rt::Task<> PodManager::clean_up() {
  // The saved list may lack the newest pods, so only a server's list proves that a pod is gone.
  while (context_.options.offline()) co_await context_.clock.sleep_for(std::chrono::seconds(1));
  announce_installers();
  for (const auto& snapshot : co_await context_.runtime.containers->snapshot())
    if (workers_.count(snapshot.sandbox.pod_uid) == 0)
      tasks_.spawn("orphan " + snapshot.sandbox.pod_uid, remove_orphan(snapshot));
  auto list = [pods = context_.options.data_dir + "/pods", logs = context_.options.log_dir] {
    std::set<std::string> uids;
    for (auto& uid : directories(pods)) uids.insert(std::move(uid));
    for (const auto& name : directories(logs))
      if (auto uid = uid_of_logs(name); !uid.empty()) uids.insert(std::move(uid));
    return uids;
  };
  auto found = co_await context_.pool.run(std::move(list));
  for (const api::Object& pod : pods_.all()) found.erase(std::string(pod.uid()));
  for (const auto& uid : found) {
    if (workers_.count(uid) != 0) continue;
    if (co_await context_.runtime.containers->pod(uid)) continue;
    tasks_.spawn("files of pod " + uid, remove_files(uid));
  }
}

rt::Task<> PodManager::stop() {
  const auto workers = workers_;  // those that end meanwhile leave the table
  for (const auto& [uid, worker] : workers) co_await worker->stop();
  co_await tasks_.stop();
  workers_.clear();
}

rt::Task<> PodManager::drain() {
  for (auto& [uid, worker] : workers_) worker->removed();
  while (!workers_.empty()) co_await gone_.wait();
}

void PodManager::runtime_changed(const std::string& uid) {
  const auto found = workers_.find(uid);
  if (found != workers_.end()) found->second->wake();
}

void PodManager::wake_all() {
  for (auto& [uid, worker] : workers_) worker->wake();
}

const PodWorker* PodManager::find(const std::string& ns, const std::string& name) const {
  const PodWorker* out = nullptr;
  for (const auto& [uid, worker] : workers_)
    if (worker->pod().ns() == ns && worker->pod().name() == name &&
        (out == nullptr || !worker->terminating()))
      out = worker.get();
  return out;
}

api::Object PodManager::find_ended(const std::string& ns, const std::string& name) const {
  const api::Object pod = pods_.get(api::Key(ns, name));
  return pod && has_no_worker(pod) ? pod : api::Object();
}

std::vector<api::Object> PodManager::all_ended() const {
  std::vector<api::Object> out = pods_.all();
  std::erase_if(out, [this](const api::Object& pod) { return !has_no_worker(pod); });
  return out;
}

bool PodManager::has_no_worker(const api::Object& pod) const {
  return api::has_ended(pod) && !is_mirror(pod) && !workers_.contains(std::string(pod.uid()));
}

const PodWorker* PodManager::find_by_uid(const std::string& uid) const {
  const auto found = workers_.find(uid);
  return found == workers_.end() ? nullptr : found->second.get();
}

std::vector<PodWorker*> PodManager::all_workers() const {
  std::vector<PodWorker*> out;
  for (const auto& [uid, worker] : workers_) out.push_back(worker.get());
  return out;
}

PodWorker* PodManager::by_uid(const std::string& uid) const {
  const auto found = workers_.find(uid);
  return found == workers_.end() ? nullptr : found->second.get();
}

rt::Task<std::map<std::string, std::vector<VolumeReport>>> PodManager::volume_usage() {
  constexpr auto kFresh = std::chrono::minutes(1);
  std::map<std::string, std::vector<VolumeReport>> out;
  const auto workers = workers_;  // those that end meanwhile leave the table
  for (const auto& [uid, worker] : workers) {
    if (!worker->holds_resources()) continue;
    const auto known = volumes_.find(uid);
    if (known != volumes_.end() && context_.clock.mono() - known->second.first < kFresh) {
      out[uid] = known->second.second;
      continue;
    }
    out[uid] = co_await worker->volume_usage();
    volumes_[uid] = {context_.clock.mono(), out[uid]};
  }
  std::erase_if(volumes_, [&](const auto& entry) { return out.count(entry.first) == 0; });
  co_return out;
}

std::vector<const PodWorker*> PodManager::workers() const {
  std::vector<const PodWorker*> out;
  for (const auto& [uid, worker] : workers_) out.push_back(worker.get());
  return out;
}

}  // namespace mk::kubelet
