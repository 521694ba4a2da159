#include "scheduler_impl.h"

#include <fmt/format.h>

#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/node_annotations.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/contain.h"

namespace mk::scheduler {
namespace {
constexpr Log kLog("scheduler");
constexpr char kName[] = "default-scheduler";
// Decisions are faster than writes. The limit bounds the memory of the requests that wait.
constexpr int kBindingRequestsMax = 256;

bool ours(corev1::Pod pod) {
  const auto name = pod.spec().scheduler_name();
  return name.empty() || name == kName;
}
bool placed(corev1::Pod pod) {
  return !pod.spec().node_name().empty();
}

api::Object make_binding(const PodInfo& pod, const std::string& node) {
  api::Draft<corev1::Binding> binding;
  binding.set_kind();
  binding.metadata().name().set(pod.key.name);
  binding.metadata().ns().set(pod.key.ns);
  binding.metadata().uid().set(pod.uid);
  binding.target().api_version().set(corev1::Node::kApiVersion);
  binding.target().kind().set(corev1::Node::kKind);
  binding.target().name().set(node);
  return binding.finish();
}

bool any_plugin_helps(const Plugins& plugins, const std::set<std::string>& names, const ClusterEvent& event) {
  for (const auto& plugin : plugins) {
    if (names.count(plugin->name()) != 0 && plugin->may_help(event)) return true;
  }
  return false;
}
}  // namespace

ClusterEvent node_event(const api::Object& before, const api::Object& after) {
  ClusterEvent event;
  if (!before) {
    event.kind = ClusterEvent::Kind::kNodeAdded;
    return event;
  }
  const corev1::Node old_node(before), new_node(after);
  event.labels = old_node.metadata().labels() != new_node.metadata().labels();
  event.taints = old_node.spec().taints() != new_node.spec().taints() ||
                 old_node.spec().unschedulable() != new_node.spec().unschedulable();
  event.allocatable = old_node.status().allocatable() != new_node.status().allocatable();
  event.features = old_node.status().declared_features() != new_node.status().declared_features();
  // A heartbeat changes none of these and wakes nobody.
  const bool news = event.labels || event.taints || event.allocatable || event.features;
  event.kind = news ? ClusterEvent::Kind::kNodeChanged : ClusterEvent::Kind::kOther;
  return event;
}

SchedulerImpl::SchedulerImpl(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                             MetricSet* metrics)
    : clock_(clock),
      client_(client),
      book_(client, clock, random),
      devices_(client, clock, random),
      plugins_(default_plugins(&book_, &devices_)),
      cache_(clock),
      queue_(clock, [this](const std::set<std::string>& names,
                           const ClusterEvent& event) { return any_plugin_helps(plugins_, names, event); }),
      schedule_one_(plugins_, cache_, random, measures_),
      pods_(client, clock, random, api::resources::kPods, "", client::ListOptions()),
      nodes_(client, clock, random, api::resources::kNodes, "", client::ListOptions()),
      services_(client, clock, random, api::resources::kServices, "", client::ListOptions()),
      namespaces_(client, clock, random, api::resources::kNamespaces, "", client::ListOptions()),
      budgets_(client, clock, random, {"policy", "v1", "poddisruptionbudgets"}, "", client::ListOptions()),
      measures_(clock, metrics),
      group_(loop.executor()),
      recorder_(client, clock, group_, kName, "") {
  wire();
}

void SchedulerImpl::wire() {
  queue_.entered = [this](std::string_view queue, std::string_view event) {
    measures_.entered(queue, event);
  };
  namespaces_.on_change([this](const api::Object& before, const api::Object& after) {
    cache_.set_namespace(std::string((after ? after : before).name()),
                         api::to_json_object(corev1::Namespace(after).metadata().labels()));
  });
  services_.on_change([this](const api::Object& before, const api::Object& after) {
    cache_.set_service((after ? after : before).key(),
                       api::to_json_object(corev1::Service(after).spec().selector()));
  });
  book_.on_change([this] { wake(ClusterEvent::Kind::kVolumesChanged); });
  devices_.on_change([this] { wake(ClusterEvent::Kind::kDevicesChanged); });
  nodes_.on_change(
      [this](const api::Object& before, const api::Object& after) { node_changed(before, after); });
  pods_.on_change(
      [this](const api::Object& before, const api::Object& after) { pod_changed(before, after); });
}

rt::Task<> SchedulerImpl::start() {
  for (auto* informer : {&nodes_, &namespaces_, &services_, &budgets_}) informer->start(group_);
  book_.start(group_);
  devices_.start(group_);
  for (auto* informer : {&nodes_, &namespaces_, &services_, &budgets_}) co_await informer->wait_synced();
  co_await book_.wait_synced();
  co_await devices_.wait_synced();
  pods_.start(group_);
  co_await pods_.wait_synced();
  group_.spawn("schedule", schedule_loop());
  group_.spawn("scheduler ticks", tick_loop());
}

rt::Task<> SchedulerImpl::stop() {
  co_await group_.stop();
}

void SchedulerImpl::node_changed(const api::Object& before, const api::Object& after) {
  if (!after) {
    cache_.remove_node(std::string(before.name()));
    for (const auto& [uid, binding] : pre_binding_)
      if (binding.node == before.name()) cancel_pre_bind(uid, "node " + binding.node + " was deleted");
    wake(ClusterEvent::Kind::kNodeRemoved);
    return;
  }
  cache_.set_node(after);
  const auto event = node_event(before, after);
  if (event.kind != ClusterEvent::Kind::kOther) queue_.happened(event);
}

void SchedulerImpl::wake(ClusterEvent::Kind kind) {
  ClusterEvent event;
  event.kind = kind;
  queue_.happened(event);
}

std::string SchedulerImpl::nomination_of(const std::string& uid) const {
  const auto found = nominations_.find(uid);
  return found == nominations_.end() ? "" : found->second;
}

void SchedulerImpl::nominate(const PodPtr& pod, const std::string& node) {
  const std::string before = nomination_of(pod->uid);
  if (!before.empty()) {
    std::erase_if(nominated_[before], [&pod](const PodPtr& other) { return other->uid == pod->uid; });
    if (nominated_[before].empty()) nominated_.erase(before);
    nominations_.erase(pod->uid);
  }
  if (!node.empty()) {
    nominated_[node].push_back(pod);
    nominations_[pod->uid] = node;
  }
  if (!before.empty() && before != node && before != pod->node) wake(ClusterEvent::Kind::kPodRemoved);
}

// Pods of lower priority that wait for the same node may not fit any more: they look again.
rt::Task<> SchedulerImpl::outrank(PodPtr pod, std::string node) {
  const auto waiting = nominated_.find(node);
  if (waiting == nominated_.end()) co_return;
  std::vector<PodPtr> lesser;
  for (const auto& other : waiting->second) {
    if (other->priority < pod->priority) lesser.push_back(other);
  }
  for (const auto& other : lesser) {
    nominate(other, "");
    api::Draft<corev1::Pod> patch;
    patch.metadata().uid().set(other->uid);
    patch.status().nominated_node_name().set_null();
    auto cleared =
        co_await client_.patch(api::resources::kPods, other->key, "status",
                               client::PatchType::kStrategicMerge, patch.patch(), client::WriteOptions());
    if (!cleared.ok() && !cleared.error().is(Reason::kNotFound))
      kLog.warn("cannot clear the nominated node of a pod", "pod", other->key.str(), "error",
                cleared.error().message());
  }
}

void SchedulerImpl::pod_gone(const api::Object& pod) {
  const std::string uid(pod.uid());
  queue_.remove(uid);
  unreserve(uid);
  measures_.forget(uid);
  const bool held_resources = placed(pod) || cache_.assumed(uid);
  cache_.remove_pod(uid);
  auto info = std::make_shared<PodInfo>();
  info->uid = uid;
  nominate(info, "");
  if (held_resources) wake(ClusterEvent::Kind::kPodRemoved);
}

void SchedulerImpl::pod_placed(const api::Object& after) {
  const std::string uid(after.uid());
  const PodPtr known = cache_.pod(uid);
  const bool was_placed = known && !cache_.assumed(uid);
  queue_.done(uid);
  if (known && known->node == corev1::Pod(after).spec().node_name() &&
      known->fingerprint == fingerprint_of(after)) {
    known->set_object(after);
    cache_.confirm(uid);
    if (!was_placed) wake(ClusterEvent::Kind::kPodAdded);
    return;
  }
  const PodPtr pod = make_pod_info(after, &traits_);
  nominate(pod, "");
  cache_.set_pod(pod);
  if (known && known->node != pod->node) wake(ClusterEvent::Kind::kPodRemoved);  // another client bound it
  ClusterEvent event;
  event.kind = was_placed ? ClusterEvent::Kind::kPodChanged : ClusterEvent::Kind::kPodAdded;
  if (was_placed) {
    // A resize frees resources when the pod's status shows it, not when its spec changes.
    const bool same = known->traits->requests == pod->traits->requests &&
                      known->terminating == pod->terminating && known->traits->labels == pod->traits->labels;
    if (same) return;
  }
  queue_.happened(event);
}

void SchedulerImpl::pod_waits(const api::Object& before, const PodPtr& pod) {
  queue_.add(pod);  // also while it is assumed, since its binding may fail
  if (cache_.assumed(pod->uid)) return;
  const bool is_known = before && before.uid() == pod->uid;
  const bool is_same = is_known && corev1::Pod(before).status().nominated_node_name() == pod->nominated_node;
  nominate(pod, is_same ? nomination_of(pod->uid) : pod->nominated_node);
}

// The terms of a placed pod cost time whenever a pod of any namespace is scheduled. A pod that begins to fit
// needs no wake-up, because it is retried after each refusal.
void SchedulerImpl::charge_terms(const api::Object& before, const api::Object& after) {
  if (!after || api::has_ended(after)) {
    term_shares_.erase((after ? after : before).key());
  } else if (before.uid() != after.uid() &&
             !api::metadata_of(after).annotations().contains(api::kMirrorAnnotation)) {
    const auto spec = corev1::Pod(after).spec();
    const auto terms_of = [](auto affinity) {
      return affinity.required_during_scheduling_ignored_during_execution().size() +
             affinity.preferred_during_scheduling_ignored_during_execution().size();
    };
    term_shares_.put(after, spec.topology_spread_constraints().size() +
                                terms_of(spec.affinity().pod_affinity()) +
                                terms_of(spec.affinity().pod_anti_affinity()));
  }
}

void SchedulerImpl::pod_changed(const api::Object& before, const api::Object& after) {
  charge_terms(before, after);
  // A pod of the same name under another uid: the old one is gone.
  if (before && (!after || before.uid() != after.uid()) && !api::has_ended(before)) pod_gone(before);
  if (!after) return;
  if (api::has_ended(after) || (!placed(after) && after.deleting())) {
    if (before && !api::has_ended(before) && before.uid() == after.uid()) pod_gone(after);
  } else if (placed(after)) {
    pod_placed(after);
  } else if (ours(after)) {
    pod_waits(before, make_pod_info(after, &traits_));
  }
}

void SchedulerImpl::count_pending() {
  const auto counts = queue_.counts();
  measures_.pending("active", counts.active);
  measures_.pending("backoff", counts.backoff);
  measures_.pending("unschedulable", counts.unschedulable);
  measures_.pending("gated", counts.gated);
}

rt::Task<> SchedulerImpl::tick_loop() {
  while (true) {
    co_await queue_.wait_due(std::chrono::seconds(2));
    queue_.tick();
    count_pending();
    for (const auto& pod : cache_.expire())
      kLog.warn("the binding of a pod was never confirmed", "pod", pod->key.str());
  }
}

rt::Task<> SchedulerImpl::schedule_loop() {
  while (true) {
    while (binding_requests_ >= kBindingRequestsMax) co_await binding_answered_.wait();
    auto pod = co_await queue_.pop();
    if (std::string node = nomination_of(pod->uid); node != pod->nominated_node) {
      auto current = std::make_shared<PodInfo>(*pod);
      current->nominated_node = std::move(node);
      pod = std::move(current);
    }
    if (auto attempted = contain("scheduler", "Pod " + pod->key.str(), [&] { attempt(pod); });
        !attempted.ok())
      group_.spawn("refused", abandon(pod, attempted.error().message()));
    co_await rt::yield();
  }
}

void SchedulerImpl::attempt(const PodPtr& pod) {
  measures_.begin(pod->uid);
  if (!term_shares_.fits(pod->key)) return group_.spawn("refused", refused(pod, term_shares_.refusal()));
  auto decision = schedule_one_.decide(pod, nominated_);
  measures_.decided(pod->uid);
  if (!decision.node.empty()) {
    const auto start = measures_.now();
    const auto reserved = reserve(*pod, decision.node);
    measures_.extension_point("Reserve", start, reserved.ok());
    if (!reserved.ok()) {
      group_.spawn("refused", refused(pod, "running Reserve plugins: " + join(reserved.reasons(), ", ")));
      return;
    }
    auto assumed = std::make_shared<PodInfo>(*pod);
    assumed->node = decision.node;
    cache_.assume(assumed);
    nominate(assumed, "");  // or it would be counted twice
    group_.spawn("bind", finish(pod, bind(pod, decision.node)));
  } else {
    measures_.end(pod->uid, "unschedulable");
    const auto undoes = [&](const auto& plugin) {
      return decision.diagnosis.plugins.contains(plugin->name()) && plugin->has_work_to_undo(*pod);
    };
    Preemption preemption;
    if (std::none_of(plugins_.begin(), plugins_.end(), undoes))
      preemption = plan_preemption(
          plugins_, cache_, pod, decision.diagnosis, nominated_,
          read_budgets(cache_.has_pod_below(pod->priority) ? budgets_.all() : api::Objects()));
    if (!preemption.victims.empty()) measures_.preempted(preemption.victims.size());
    // The node is reserved before the next decision, so that no other pod takes it.
    if (!preemption.node.empty() || preemption.in_vain) nominate(pod, preemption.node);
    group_.spawn("unschedulable",
                 finish(pod, failed(pod, std::move(decision.diagnosis), std::move(preemption))));
  }
}

rt::Task<> SchedulerImpl::finish(PodPtr pod, rt::Task<> step) {
  const auto finished = co_await rt::contain("scheduler", "Pod " + pod->key.str(), std::move(step));
  if (!finished.ok()) co_await abandon(pod, finished.error().message());
}

// Releases whatever an attempt has reserved before its internal error.
rt::Task<> SchedulerImpl::abandon(PodPtr pod, std::string message) {
  pre_binding_.erase(pod->uid);
  forget_assumed(pod->uid);
  return refused(std::move(pod), std::move(message));
}

Status SchedulerImpl::reserve(const PodInfo& pod, const std::string& node) {
  const auto* info = cache_.node(node);
  for (const auto& plugin : plugins_) {
    auto status = plugin->reserve(pod, *info);
    if (status.ok()) continue;
    unreserve(pod.uid);
    return status;
  }
  return Status::success();
}

void SchedulerImpl::unreserve(const std::string& uid) {
  for (const auto& plugin : plugins_) plugin->unreserve(uid);
}

void SchedulerImpl::forget_assumed(const std::string& uid) {
  unreserve(uid);
  if (!cache_.assumed(uid)) return;
  cache_.forget(uid);
  wake(ClusterEvent::Kind::kPodRemoved);
}

// The pod returns to the queue when its PreBind plugins have noticed that their reservations are gone.
void SchedulerImpl::cancel_pre_bind(const std::string& uid, std::string why) {
  pre_binding_.at(uid).cancelled_because = std::move(why);
  forget_assumed(uid);
}

// What went wrong after a node was found may go right soon.
rt::Task<> SchedulerImpl::refused(PodPtr pod, std::string message) {
  if (!queue_.contains(pod->uid)) co_return;  // deleted, or bound after all
  measures_.end(pod->uid, "error");
  kLog.warn("not scheduled", "pod", pod->key.str(), "error", message);
  recorder_.warning(pod->object.open(), "FailedScheduling", message);
  nominate(pod, "");
  // The status is written first, so that it cannot overtake the next attempt's binding.
  std::optional<std::string> no_node(std::in_place);
  (void)co_await note_unschedulable(pod, "SchedulerError", std::move(message), std::move(no_node));
  queue_.put_back(pod, {});
}

rt::Task<Result<void>> SchedulerImpl::pre_bind(PodPtr pod) {
  for (const auto& plugin : plugins_) {
    if (!plugin->has_pre_bind(*pod)) continue;
    auto done = co_await plugin->pre_bind(pod);
    if (!done.ok())
      co_return std::move(done).error().wrap(fmt::format("running PreBind plugin \"{}\"", plugin->name()));
  }
  co_return ok();
}

rt::Task<> SchedulerImpl::bind(PodPtr pod, std::string node) {
  auto start = measures_.now();
  pre_binding_[pod->uid].node = node;
  auto ready = co_await pre_bind(pod);
  if (const auto binding = pre_binding_.extract(pod->uid); !binding.mapped().cancelled_because.empty())
    ready = Error(Reason::kConflict, binding.mapped().cancelled_because);
  measures_.extension_point("PreBind", start, ready.ok());
  if (!ready.ok()) {
    forget_assumed(pod->uid);
    for (const auto& plugin : plugins_) co_await plugin->binding_failed(pod);
    co_await refused(pod, std::string(ready.error().message()));
    co_return;
  }
  api::Object object = make_binding(*pod, node);
  start = measures_.now();
  ++binding_requests_;
  auto done =
      co_await client_.create_subresource(api::resources::kPods, pod->key, "binding", std::move(object));
  --binding_requests_;
  binding_answered_.notify_one();
  measures_.extension_point("Bind", start, done.ok());
  unreserve(pod->uid);
  if (done.ok()) {
    measures_.end(pod->uid, "scheduled");
    cache_.confirm_later(pod->uid);
    queue_.done(pod->uid);
    recorder_.normal(pod->object.open(), "Scheduled",
                     fmt::format("Successfully assigned {} to {}", pod->key.str(), node));
    co_return;
  }
  forget_assumed(pod->uid);
  if (done.error().is(Reason::kNotFound)) {
    queue_.put_back(pod, {});  // until the watch confirms that the pod is gone
    co_return;
  }
  co_await refused(pod, "running Bind plugin: " + std::string(done.error().message()));
}

rt::Task<> SchedulerImpl::failed(PodPtr pod, Diagnosis diagnosis, Preemption preemption) {
  auto message = diagnosis.message();
  if (diagnosis.nodes > 0 && !preemption.message.empty()) message += " preemption: " + preemption.message;
  // No node at all: the first one helps.
  auto plugins = diagnosis.plugins;
  if (plugins.empty()) plugins.insert("NodeName");
  recorder_.warning(pod->object.open(), "FailedScheduling", message);
  // A preemptor stays out of the queue until its victims have been told to leave. Otherwise the first
  // victim's change would wake it, and it could choose further victims on another node.
  if (!preemption.node.empty()) {
    co_await outrank(pod, preemption.node);
    if (const auto evicted = co_await evict(pod, preemption); !evicted.ok()) {
      kLog.warn("preemption failed", "pod", pod->key.str(), "error", evicted.error().message());
      plugins.clear();  // no event will come, so the pod is tried again after a backoff
    }
  }
  queue_.put_back(pod, std::move(plugins));
  for (const auto& plugin : plugins_)
    if (diagnosis.plugins.contains(plugin->name())) co_await plugin->fits_nowhere(pod);
  std::optional<std::string> nominated;
  if (preemption.in_vain || !preemption.node.empty()) nominated = preemption.node;
  auto noted = co_await note_unschedulable(pod, "Unschedulable", message, std::move(nominated));
  if (!noted.ok() && !noted.error().is(Reason::kNotFound)) {
    kLog.warn("cannot write to a pod's status why it is not scheduled", "pod", pod->key.str(), "error",
              noted.error().message());
  }
}

namespace {
void add_condition(api::Editor<corev1::Pod> patch, corev1::Pod pod, corev1::PodConditionType type,
                   corev1::ConditionStatus status, std::string_view reason, std::string_view message,
                   std::string_view since) {
  patch.metadata().uid().set(pod.metadata().uid());
  const auto condition = patch.status().conditions().append();
  condition.type().set(type);
  condition.status().set(status);
  condition.reason().set(reason);
  condition.message().set(message);
  condition.last_transition_time().set(since);
  if (const auto generation = pod.metadata().generation(); generation != 0)
    condition.observed_generation().set(generation);
}

}  // namespace

// The patch is written only when it says something new: a waiting pod costs no writes.
rt::Task<Result<void>> SchedulerImpl::note_unschedulable(PodPtr pod, std::string reason, std::string message,
                                                         std::optional<std::string> nominated) {
  const auto current = pods_.get(pod->key);
  if (!current || current.uid() != pod->uid || placed(current) || cache_.assumed(pod->uid)) co_return ok();
  const corev1::Pod view(current);
  const auto present = api::condition_of(view.status().conditions(), corev1::PodConditionType::kPodScheduled);
  const bool was_false = present.status() == corev1::ConditionStatus::kFalse;
  const bool same = was_false && present.reason() == reason && present.message() == message &&
                    present.observed_generation() == view.metadata().generation();
  const bool same_node = !nominated || view.status().nominated_node_name() == *nominated;
  if (same && same_node) co_return ok();
  const auto since = was_false ? std::string(present.last_transition_time()) : rt::format_time(clock_.now());
  api::Draft<corev1::Pod> patch;
  add_condition(patch, view, corev1::PodConditionType::kPodScheduled, corev1::ConditionStatus::kFalse, reason,
                message, since);
  if (nominated && nominated->empty()) patch.status().nominated_node_name().set_null();
  if (nominated && !nominated->empty()) patch.status().nominated_node_name().set(*nominated);
  auto done =
      co_await client_.patch(api::resources::kPods, pod->key, "status", client::PatchType::kStrategicMerge,
                             patch.patch(), client::WriteOptions());
  if (!done.ok()) co_return std::move(done).error();
  co_return ok();
}

// Victims learn why (condition DisruptionTarget) before they are asked to leave.
rt::Task<Result<void>> SchedulerImpl::evict(PodPtr pod, Preemption preemption) {
  for (const auto& victim : preemption.victims) {
    if (victim->terminating) continue;
    const std::string event = fmt::format("Preempted by pod {} on node {}", pod->uid, preemption.node);
    if (pre_binding_.contains(victim->uid)) {  // it has not started, so it need not be deleted
      cancel_pre_bind(victim->uid, "preempted before it was bound");
      recorder_.normal(victim->object.open(), "Preempted", event);
      continue;
    }
    const api::Object object = victim->object.open();
    api::Draft<corev1::Pod> patch;
    add_condition(patch, object, corev1::PodConditionType::kDisruptionTarget, corev1::ConditionStatus::kTrue,
                  "PreemptionByScheduler",
                  fmt::format("{}: preempting to accommodate a higher priority pod", kName),
                  rt::format_time(clock_.now()));
    auto marked =
        co_await client_.patch(api::resources::kPods, victim->key, "status",
                               client::PatchType::kStrategicMerge, patch.patch(), client::WriteOptions());
    if (!marked.ok() && marked.error().is(Reason::kNotFound)) continue;
    if (!marked.ok()) co_return std::move(marked).error().wrap("victim " + victim->key.str());
    client::DeleteOptions options;
    options.uid = victim->uid;
    auto gone = co_await client_.remove(api::resources::kPods, victim->key, std::move(options));
    if (!gone.ok() && !gone.error().is(Reason::kNotFound))
      co_return std::move(gone).error().wrap("victim " + victim->key.str());
    recorder_.normal(victim->object.open(), "Preempted", event);
  }
  co_return ok();
}

std::unique_ptr<Scheduler> make_scheduler(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                          client::Client& client, MetricSet* metrics) {
  return std::make_unique<SchedulerImpl>(loop, clock, random, client, metrics);
}

}  // namespace mk::scheduler
