#include "throwaway/simulated_nodes.h"

#include <algorithm>
#include <bitset>

#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/base/log.h"

namespace mk::node {
namespace {

namespace corev1 = api::corev1;
using api::JsonObject;

constexpr auto kLeaseInterval = std::chrono::seconds(10);
constexpr int kLeaseSeconds = 40, kNodePrefix = 24, kAddressesOfNode = 256;

bool is_outdated(const Error& error) {
  return error.is(Reason::kNotFound) || error.is(Reason::kConflict);
}

}  // namespace

SimulatedNodes::SimulatedNodes(client::Client& admin, rt::Clock& clock, rt::Random& random)
    : admin_(admin),
      clock_(clock),
      pods_(admin, clock, random, api::resources::kPods, "", client::ListOptions()),
      volumes_(admin, clock, random, api::volume::kVolumes, "", client::ListOptions()) {
  pods_.on_change([this](const api::Object& before, const api::Object& after) { see_pod(before, after); });
  volumes_.on_change([this](const api::Object&, const api::Object& after) {
    if (!after || !after.deleting()) return;
    due_.insert(after.key());
    news_.notify_all();
  });
}

rt::Task<Result<void>> SimulatedNodes::start(rt::Group& group, IpRange cluster_cidr, int count) {
  for (int number = 1; number <= count; ++number) {
    IpRange range = cluster_cidr;
    range.address = cluster_cidr.at(static_cast<std::uint64_t>(number) * kAddressesOfNode);
    range.prefix = kNodePrefix;
    const SimulatedNode node{"simulated-" + std::to_string(number), "127.1.0." + std::to_string(number),
                             range.str()};
    members_[node.name] = {node, range, {}};
    api::Object object(simulated_node(node, rt::format_time(clock_.now())));
    MK_CO_TRY(co_await admin_.create(api::resources::kNodes, "", std::move(object), client::WriteOptions()));
  }
  if (count > 0) {
    pods_.start(group);
    volumes_.start(group);
    group.spawn("renew the leases of simulated nodes", renew_leases());
    group.spawn("simulate kubelets", run());
  }
  while (!co_await is_usable()) co_await clock_.sleep_for(std::chrono::milliseconds(2));
  co_return ok();
}

// The controllers create the default service account, and remove the taint of a new node.
rt::Task<bool> SimulatedNodes::is_usable() {
  const auto account = co_await admin_.get(api::resources::kServiceAccounts, api::Key("default", "default"));
  if (!account.ok()) co_return false;
  const auto nodes = co_await admin_.list(api::resources::kNodes, "", client::ListOptions());
  co_return nodes.ok() && std::ranges::all_of(nodes->items, [](const api::Object& node) {
    return corev1::Node(node).spec().taints().empty();
  });
}

rt::Task<> SimulatedNodes::renew_leases() {
  client::WriteOptions options;
  options.field_manager = "simulated-kubelet";
  options.force = true;
  for (;;) {
    for (const auto& member : members_) {
      const std::string& name = member.first;
      const std::string now = rt::format_micro_time(clock_.now());
      api::Json lease = JsonObject{{"apiVersion", "coordination.k8s.io/v1"},
                                   {"kind", "Lease"},
                                   {"metadata", JsonObject{{"name", api::text(name)}}},
                                   {"spec", JsonObject{{"holderIdentity", api::text(name)},
                                                       {"leaseDurationSeconds", kLeaseSeconds},
                                                       {"renewTime", api::text(now)}}}};
      const auto renewed = co_await admin_.patch(api::resources::kLeases, api::Key("kube-node-lease", name),
                                                 "", client::PatchType::kApply, std::move(lease), options);
      if (!renewed.ok())
        Log("node").warn("cannot renew a lease", "node", name, "error", renewed.error().message());
    }
    co_await clock_.sleep_for(kLeaseInterval);
  }
}

void SimulatedNodes::see_pod(const api::Object& before, const api::Object& after) {
  const api::Object& pod = after ? after : before;
  const auto member = members_.find(corev1::Pod(pod).spec().node_name());
  if (member == members_.end()) return;
  if (before && (!after || after.uid() != before.uid() || api::has_ended(corev1::Pod(after))))
    member->second.hosts.erase(std::string(before.uid()));
  due_.insert(pod.key());
  news_.notify_all();
}

// Returns "" if the node has no free address.
std::string SimulatedNodes::address_for(Member& member, const api::Object& pod) {
  const std::string uid(pod.uid());
  if (!member.hosts.contains(uid)) {
    std::bitset<kAddressesOfNode> used;
    for (const auto& each : member.hosts) used.set(static_cast<std::size_t>(each.second));
    int host = 2;
    while (host < kAddressesOfNode - 1 && used.test(static_cast<std::size_t>(host))) ++host;
    if (host == kAddressesOfNode - 1) return "";
    member.hosts[uid] = host;
  }
  return member.pod_range.at(static_cast<std::uint64_t>(member.hosts[uid])).str();
}

rt::Task<Result<void>> SimulatedNodes::update_pod(api::Object pod) {
  const auto member = members_.find(corev1::Pod(pod).spec().node_name());
  if (member == members_.end()) co_return ok();
  if (api::has_ended(corev1::Pod(pod))) {
    if (!pod.deleting() || corev1::Pod(pod).metadata().deletion_grace_period_seconds() == 0) co_return ok();
    client::DeleteOptions at_once;
    at_once.uid = pod.uid();
    at_once.grace_period_seconds = 0;
    MK_CO_TRY(co_await admin_.remove(api::resources::kPods, pod.key(), std::move(at_once)));
    co_return ok();
  }
  const std::string address = address_for(member->second, pod);
  if (address.empty() && !pod.deleting())
    co_return Error(Reason::kServiceUnavailable, "its node has no free pod address");
  api::Json patch =
      next_simulated_status(corev1::Pod(pod), member->second.node, address, rt::format_time(clock_.now()));
  if (patch.is_null()) co_return ok();
  MK_CO_TRY(co_await admin_.patch(api::resources::kPods, pod.key(), "status",
                                  client::PatchType::kStrategicMerge, std::move(patch),
                                  client::WriteOptions()));
  co_return ok();
}

// A kubelet removes this finalizer after it has deleted the directory of a local-path volume.
rt::Task<Result<void>> SimulatedNodes::release_volume(api::Object volume) {
  if (!corev1::PersistentVolume(volume).metadata().finalizers().contains(api::volume::kLocalPathFinalizer))
    co_return ok();
  api::Json patch =
      JsonObject{{"metadata", JsonObject{{"$deleteFromPrimitiveList/finalizers",
                                          api::JsonArray{api::text(api::volume::kLocalPathFinalizer)}}}}};
  MK_CO_TRY(co_await admin_.patch(api::volume::kVolumes, volume.key(), "", client::PatchType::kStrategicMerge,
                                  std::move(patch), client::WriteOptions()));
  co_return ok();
}

rt::Task<> SimulatedNodes::run() {
  for (;;) {
    while (due_.empty()) co_await news_.wait();
    std::set<api::Key> failed;
    for (const api::Key& key : std::exchange(due_, {})) {
      const api::Object object = (key.ns.empty() ? volumes_ : pods_).get(key);
      if (!object) continue;
      auto step = key.ns.empty() ? release_volume(object) : update_pod(object);
      const auto done = co_await std::move(step);
      if (done.ok() || is_outdated(done.error())) continue;  // the informer brings the newer version
      Log("node").warn("a simulated node cannot update an object", "object", key.str(), "error",
                       done.error().message());
      failed.insert(key);
    }
    if (!failed.empty() && due_.empty())
      co_await rt::race(news_.wait(), clock_.sleep_for(std::chrono::seconds(1)));
    due_.merge(failed);
  }
}

}  // namespace mk::node
