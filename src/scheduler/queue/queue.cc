#include "queue/queue.h"

#include <algorithm>

#include "mk/rt/backoff.h"

namespace mk::scheduler {
namespace {
constexpr rt::Duration kBackoffFirst = std::chrono::seconds(1);
constexpr rt::Duration kBackoffMost = std::chrono::seconds(10);
// However unlikely, an event may have been misjudged: nobody waits longer than this for another try.
constexpr rt::Duration kUnschedulableMost = std::chrono::minutes(5);

// Changes of a waiting pod that may make it fit: everything but its status.
bool may_fit_now(const api::Object& before, const api::Object& after) {
  return !same_spec(before, after) ||
         corev1::Pod(before).metadata().labels() != corev1::Pod(after).metadata().labels();
}

constexpr std::string_view kAdd = "UnscheduledPodAdd", kUpdate = "UnscheduledPodUpdate",
                           kFailure = "ScheduleAttemptFailure";

std::string_view name_of(const ClusterEvent& event) {
  using Kind = ClusterEvent::Kind;
  switch (event.kind) {
    case Kind::kNodeAdded:
      return "NodeAdd";
    case Kind::kNodeChanged:
      return "NodeUpdate";
    case Kind::kNodeRemoved:
      return "NodeDelete";
    case Kind::kPodAdded:
      return "AssignedPodAdd";
    case Kind::kPodChanged:
      return "AssignedPodUpdate";
    case Kind::kPodRemoved:
      return "AssignedPodDelete";
    case Kind::kPodUnassignedChanged:
      return kUpdate;
    case Kind::kVolumesChanged:
      return "PersistentVolumeClaimUpdate";
    case Kind::kDevicesChanged:
      return "ResourceClaimUpdate";
    case Kind::kOther:
      break;
  }
  return "Unknown";
}
}  // namespace

void SchedulingQueue::add(const PodPtr& pod) {
  const auto [found, is_new] = waiting_.try_emplace(pod->uid);
  Entry& entry = found->second;
  if (is_new) {
    set_pod(entry, pod);
    entry.arrival = ++arrivals_;
    if (pod->gated) {
      entry.state = State::kGated;
      tell("gated", kAdd);
    } else {
      activate(entry, kAdd);
    }
    return;
  }
  const bool news = may_fit_now(entry.pod->object.open(), pod->object.open());
  if (entry.state == State::kActive) {
    leave(entry);  // its place goes by priority
    set_pod(entry, pod);
    activate(entry, kUpdate);
    return;
  }
  set_pod(entry, pod);
  if (entry.state == State::kGated) {
    if (!pod->gated) activate(entry, kUpdate);
  } else if (entry.state == State::kInFlight) {
    entry.changed_meanwhile = entry.changed_meanwhile || news;
  } else if (news) {
    retry(entry, kUpdate);
  }
}

void SchedulingQueue::remove(const std::string& uid) {
  const auto found = waiting_.find(uid);
  if (found == waiting_.end()) return;
  leave(found->second);
  waiting_.erase(found);
}

rt::Task<PodPtr> SchedulingQueue::pop() {
  while (active_.empty()) co_await ready_.wait();
  Entry& entry = *active_.begin()->second;
  leave(entry);
  in_flight_.emplace(entry.arrival, &entry);
  entry.changed_meanwhile = false;
  entry.events_before = events_;
  ++entry.attempts;
  co_return entry.pod;
}

void SchedulingQueue::put_back(const PodPtr& pod, std::set<std::string> plugins) {
  const auto found = waiting_.find(pod->uid);
  if (found == waiting_.end()) return;  // deleted meanwhile
  Entry& entry = found->second;
  entry.since = clock_.mono();
  if (plugins.empty() || entry.changed_meanwhile || entry.events_before != events_) {
    retry(entry, kFailure);
    return;
  }
  leave(entry);
  entry.refused = refused_.try_emplace(std::move(plugins)).first;
  entry.refused->second.emplace(entry.arrival, &entry);
  wait_until(entry, State::kUnschedulable, entry.since + kUnschedulableMost);
  tell("unschedulable", kFailure);
}

void SchedulingQueue::done(const std::string& uid) {
  remove(uid);
}

void SchedulingQueue::happened(const ClusterEvent& event) {
  ++events_;
  Entries helped;
  for (const auto& [plugins, entries] : refused_) {
    if (helps_(plugins, event)) helped.insert(entries.begin(), entries.end());
  }
  for (const auto& [arrival, entry] : helped) {
    // With nothing better to do there is no reason to let a pod wait that may fit now (KEP-5142).
    if (active_.empty()) {
      activate(*entry, name_of(event));
    } else {
      retry(*entry, name_of(event));
    }
  }
}

rt::Task<> SchedulingQueue::wait_due(rt::Duration most) {
  rt::MonoTime due = clock_.mono() + most;
  if (!due_.empty()) due = std::min(due, due_.begin()->first.first);
  co_await clock_.wait_until(backoff_grew_, due);
}

void SchedulingQueue::tick() {
  const auto now = clock_.mono();
  while (!due_.empty() && due_.begin()->first.first <= now) {
    Entry& entry = *due_.begin()->second;
    activate(entry, entry.state == State::kBackoff ? "BackoffComplete" : "UnschedulableTimeout");
  }
}

rt::Duration SchedulingQueue::backoff_of(const Entry& entry) const {
  return rt::Backoff(kBackoffFirst, kBackoffMost).after(entry.attempts);
}

void SchedulingQueue::set_pod(Entry& entry, const PodPtr& pod) {
  entry.pod = pod;
  entry.priority = pod->priority;
}

void SchedulingQueue::leave(Entry& entry) {
  if (entry.state == State::kActive) active_.erase(order_of(entry));
  if (entry.state == State::kInFlight) in_flight_.erase(entry.arrival);
  if (entry.state == State::kBackoff || entry.state == State::kUnschedulable)
    due_.erase({entry.due, entry.arrival});
  if (entry.state == State::kUnschedulable) {
    entry.refused->second.erase(entry.arrival);
    if (entry.refused->second.empty()) refused_.erase(entry.refused);
  }
  entry.state = State::kInFlight;
}

void SchedulingQueue::wait_until(Entry& entry, State state, rt::MonoTime due) {
  entry.state = state;
  entry.due = due;
  due_.emplace(std::pair(due, entry.arrival), &entry);
}

void SchedulingQueue::activate(Entry& entry, std::string_view event) {
  leave(entry);
  entry.state = State::kActive;
  active_.emplace(order_of(entry), &entry);
  tell("active", event);
  ready_.notify_one();
}

void SchedulingQueue::retry(Entry& entry, std::string_view event) {
  const rt::MonoTime due = entry.since + backoff_of(entry);
  if (due <= clock_.mono()) {
    activate(entry, event);
    return;
  }
  leave(entry);
  wait_until(entry, State::kBackoff, due);
  tell("backoff", event);
  backoff_grew_.notify_all();
}

SchedulingQueue::Counts SchedulingQueue::counts() const {
  Counts out;
  out.active = active_.size();
  for (const auto& [plugins, entries] : refused_) out.unschedulable += entries.size();
  out.backoff = due_.size() - out.unschedulable;
  out.gated = waiting_.size() - active_.size() - in_flight_.size() - due_.size();
  return out;
}

}  // namespace mk::scheduler
