#pragma once

#include <optional>

#include "cache/cache.h"
#include "decision/measures.h"
#include "decision/schedule_one.h"
#include "devices/book.h"
#include "mk/api/resource.h"
#include "mk/client/event_recorder.h"
#include "mk/client/informer.h"
#include "mk/client/namespace_shares.h"
#include "mk/rt/group.h"
#include "mk/scheduler/scheduler.h"
#include "preemption/preemption.h"
#include "queue/queue.h"
#include "volumes/book.h"

namespace mk::scheduler {

// Feeds cache and queue from the watches, takes one pod at a time, decides without awaiting anything, and
// binds in the background while the next pod is decided.
class SchedulerImpl : public Scheduler {
 public:
  SchedulerImpl(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                MetricSet* metrics);

  rt::Task<> start() override;
  rt::Task<> stop() override;

 private:
  void wire();
  void node_changed(const api::Object& before, const api::Object& after);
  void charge_terms(const api::Object& before, const api::Object& after);
  void pod_changed(const api::Object& before, const api::Object& after);
  void pod_gone(const api::Object& pod);
  void pod_placed(const api::Object& after);
  void pod_waits(const api::Object& before, const PodPtr& pod);
  void wake(ClusterEvent::Kind kind);
  std::string nomination_of(const std::string& uid) const;
  // Reserves `node` for the pod; "" reserves none. Giving up a node wakes the pods that wait for space.
  void nominate(const PodPtr& pod, const std::string& node);
  rt::Task<> outrank(PodPtr pod, std::string node);

  rt::Task<> schedule_loop();
  void attempt(const PodPtr& pod);
  rt::Task<> finish(PodPtr pod, rt::Task<> step);  // the part of an attempt that waits, as a unit of work
  rt::Task<> abandon(PodPtr pod, std::string message);
  rt::Task<> tick_loop();
  void count_pending();
  Status reserve(const PodInfo& pod, const std::string& node);
  void unreserve(const std::string& uid);
  void forget_assumed(const std::string& uid);
  void cancel_pre_bind(const std::string& uid, std::string why);
  rt::Task<> refused(PodPtr pod, std::string message);
  rt::Task<> bind(PodPtr pod, std::string node);
  rt::Task<Result<void>> pre_bind(PodPtr pod);
  rt::Task<> failed(PodPtr pod, Diagnosis diagnosis, Preemption preemption);
  rt::Task<Result<void>> evict(PodPtr pod, Preemption preemption);
  rt::Task<Result<void>> note_unschedulable(PodPtr pod, std::string reason, std::string message,
                                            std::optional<std::string> nominated);  // nullopt: as it is

  rt::Clock& clock_;
  client::Client& client_;
  VolumeBook book_;
  DeviceBook devices_;
  Plugins plugins_;
  TraitsPool traits_;
  client::NamespaceShares term_shares_{"pods", "pod affinity terms and spread constraints", 30'000};
  Cache cache_;
  SchedulingQueue queue_;
  ScheduleOne schedule_one_;
  Nominated nominated_;                             // ahead of the pods' statuses, which are written later
  std::map<std::string, std::string> nominations_;  // the nodes of `nominated_` by uid
  int binding_requests_ = 0;
  rt::Event binding_answered_;
  struct PreBinding {
    std::string node, cancelled_because;
  };
  std::map<std::string, PreBinding> pre_binding_;  // by uid: pods that wait for their volumes or devices
  client::Informer pods_, nodes_, services_, namespaces_, budgets_;
  Measures measures_;
  rt::Group group_;  // after what its tasks use
  client::EventRecorder recorder_;
};

// Would the change of a node matter to pods that wait? Pure.
ClusterEvent node_event(const api::Object& before, const api::Object& after);

}  // namespace mk::scheduler
