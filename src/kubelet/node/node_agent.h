#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "context/context.h"
#include "machine/node_facts.h"
#include "mk/base/problems.h"
#include "mk/base/retried_work.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "node/network_monitor.h"

namespace mk::kubelet {

// This node in the API: registration, status and its heartbeats, the lease, and the pod network, which begins
// when the control plane has given the node its pod CIDR.
class NodeAgent {
 public:
  // `news_for_pods`: the pod network is there, or a volume was attached. Pods that wait may go on.
  NodeAgent(Context& context, std::function<void()> news_for_pods);
  ~NodeAgent();
  NodeAgent(const NodeAgent&) = delete;
  NodeAgent& operator=(const NodeAgent&) = delete;

  // Reads the machine and registers. Retries while the API cannot be reached; an error is one of the
  // options'.
  rt::Task<Result<void>> register_node();
  void start_trial(rt::Group& group);  // of a container; may come before the registration
  void start(rt::Group& group);
  void want_status();  // soon, not at the next look
  bool ready() const { return written_ready_; }
  const api::Object& node() const { return node_; }

  std::function<std::map<std::string, DeviceCount>()> offered_devices;  // by resource, for the status
  std::function<std::set<std::string>()> volumes_in_use;
  std::function<bool()> has_former_addresses;  // of pods that must be recreated in the present range

 private:
  void report_missing_taints() const;
  rt::Task<Result<void>> register_once(api::Object wanted);
  rt::Task<> run_trial();
  rt::Task<> run_disk_check();
  std::string not_ready() const;  // why; "": it is
  void trust_last_status();
  rt::Task<> run_status();
  rt::Task<Result<void>> write_status();
  rt::Task<> run_lease();
  rt::Task<Result<void>> renew_lease();
  rt::Task<> run_network();
  rt::Task<Result<void>> set_up_network();
  rt::Task<Result<void>> publish_network();
  rt::Task<> mend_network(RepairScope scope);

  Context& context_;
  std::function<void()> news_for_pods_;
  NodeFacts facts_;
  client::Informer nodes_;
  NetworkMonitor network_monitor_;
  ProblemReporter taint_problems_;
  api::Object node_;         // our own, newest
  std::string lease_owner_;  // the Node's uid when the whole Lease was last written
  rt::Event changed_, status_wanted_;
  rt::MonoTime written_at_, undecided_until_;
  std::optional<rt::MonoTime> register_at_;  // set while the Node is deleted
  std::uint64_t disturbances_ = 0;           // of the pod network, at its last repair
  std::vector<IpRange> configured_;          // of the pod network
  Encryption encryption_ = Encryption::kOff;
  std::string network_failure_, trial_failure_;
  int disk_error_ = 0;   // the errno with which the data directory refuses writes
  bool proven_ = false;  // a container has run
  std::vector<PeerNode> peers_;
  bool peers_set_ = false, written_ready_ = false, written_ = false, status_due_ = true,
       network_dirty_ = true;
  RetriedWork network_repair_{"kubelet", "PodNetworkFailed", "cannot repair the pod network"};
};

}  // namespace mk::kubelet
