#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "pods/pod_context.h"
#include "pods/pod_worker.h"

namespace mk::kubelet {

// The pods of this node: one worker for each uid, made when the pod arrives and dropped when it has
// ended. The logs of an ended pod stay until its deletion.
class PodManager {
 public:
  explicit PodManager(PodContext& context);

  // Watches the node's pods, adopts what runs and cleans up what no longer has a pod. `node` gives the Node
  // as the API has it; `statics` are pods that the API does not have.
  rt::Task<> start(std::function<const api::Object&()> node, std::vector<api::Object> statics = {});
  rt::Task<> stop();
  rt::Task<> drain();  // stops every pod and waits

  void runtime_changed(const std::string& uid);
  void wake_all();
  // Static pods: what the API has of them are mirrors, which get no worker but their pod's status.
  void add_static(const api::Object& pod);
  std::vector<PodWorker*> static_workers();
  std::vector<api::Object> mirrors() const;
  // Why the node takes no such pod now, whatever room it has; asked for each new pod.
  std::function<std::optional<ReasonMessage>(corev1::Pod pod)> refuse;
  std::function<void()> static_changed;  // a mirror changed, or a static pod has ended
  // The worker of "ns/name", nullptr when there is none.
  const PodWorker* find(const std::string& ns, const std::string& name) const;
  const PodWorker* find_by_uid(const std::string& uid) const;
  std::vector<const PodWorker*> workers() const;
  // The pods that have ended and have no worker any more. find_ended() is empty for every other pod.
  api::Object find_ended(const std::string& ns, const std::string& name) const;
  std::vector<api::Object> all_ended() const;
  std::vector<PodWorker*> all_workers() const;
  PodWorker* by_uid(const std::string& uid) const;
  // What is in their volumes, by uid; looked at once a minute.
  rt::Task<std::map<std::string, std::vector<VolumeReport>>> volume_usage();

 private:
  void on_pod(const api::Object& before, const api::Object& after);
  void on_mirror(const api::Object& before, const api::Object& after);
  void add(const api::Object& pod);
  void announce_installers();
  std::optional<ReasonMessage> admit_new(corev1::Pod pod, const std::string& uid);
  std::vector<api::Object> held_besides(const std::string& uid) const;
  bool resizes_another_first(const std::string& uid) const;
  std::vector<std::string> ended_pods() const;
  rt::Task<> work(std::shared_ptr<PodWorker> worker, std::string uid);
  rt::Task<> remove_orphan(PodSnapshot orphan);
  rt::Task<> remove_files(std::string uid);
  void remove_logs_of(std::string uid);
  rt::Task<> keep_removing_logs();
  bool has_no_worker(const api::Object& pod) const;
  rt::Task<> clean_up();

  PodContext& context_;
  client::Informer pods_;
  std::function<const api::Object&()> node_;
  std::map<std::string, std::shared_ptr<PodWorker>> workers_;                          // by uid
  std::map<std::string, std::pair<rt::MonoTime, std::vector<VolumeReport>>> volumes_;  // by uid, as seen last
  std::set<std::string> leftovers_;      // uids of which an earlier kubelet has left more than logs
  std::set<std::string> unwanted_logs_;  // uids
  rt::Group tasks_;
  rt::Event gone_, logs_unwanted_;
  bool started_ = false;
};

}  // namespace mk::kubelet
