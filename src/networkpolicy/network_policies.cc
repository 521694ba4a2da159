#include "mk/networkpolicy/network_policies.h"

#include <algorithm>

#include "filter.h"
#include "mk/api/node_annotations.h"
#include "mk/api/nodes.h"
#include "mk/api/pods.h"
#include "mk/base/fault.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/client/event_recorder.h"
#include "mk/client/informer.h"
#include "mk/client/namespace_shares.h"
#include "mk/netlink/firewall.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::networkpolicy {
namespace {

constexpr Log kLog("networkpolicy");

constexpr const char* kTable = "mk-network-policies";
constexpr auto kRetry = std::chrono::seconds(10);
constexpr auto kCheckEvery = std::chrono::seconds(10);  // whether somebody removed the rules

std::optional<IpAddress> address_of(IpFamily family, const std::vector<std::string>& addresses) {
  for (const auto& text : addresses)
    if (const auto address = IpAddress::parse(text); address && address->family() == family) return address;
  return std::nullopt;
}

// Pods of the node's own network have no address of their own, and no policy reaches them.
Pod read_pod(IpFamily family, api::corev1::Pod pod, const std::string& node) {
  const auto spec = pod.spec();
  Pod out;
  // A mirror pod has the uid of its static pod in this annotation.
  const std::string_view mirrored = pod.metadata().annotations()[api::kMirrorAnnotation];
  out.uid = mirrored.empty() ? pod.metadata().uid() : mirrored;
  out.labels = api::to_json_object(pod.metadata().labels());
  out.node = spec.node_name();
  out.local = out.node == node;
  out.ports = policyrules::read_named_ports(pod);
  if (spec.host_network() || api::has_ended(pod)) return out;
  std::vector<std::string> addresses{std::string(pod.status().pod_ip())};
  for (const auto each : pod.status().pod_ips()) addresses.emplace_back(each.ip());
  out.address = address_of(family, addresses);
  return out;
}

// Of both families, whatever pods have today.
Result<void> remove_tables() {
  for (const auto family : {IpFamily::kV4, IpFamily::kV6})
    MK_TRY(netlink::remove_filter_table(family, kTable));
  return ok();
}

class NetworkPoliciesImpl final : public NetworkPolicies {
 public:
  NetworkPoliciesImpl(rt::Loop& loop, rt::Clock& clock, rt::Random& random, rt::BlockingPool& pool,
                      client::Client& client, std::string node_name, const std::vector<IpFamily>& families,
                      const LocalServers& local, ListSandboxes sandboxes);

  rt::Task<> start() override;
  rt::Task<> stop() override { return group_.stop(); }
  rt::Task<Result<void>> admit(api::Object pod, std::vector<std::string> addresses) override;
  void see_gateways(const api::GatewayView& view) override {
    for (Filter& filter : filters_) filter.put_gateways(view, node_name_);
    touch();
  }

 private:
  void touch();
  void see_policy(const api::Object& before, const api::Object& after);
  std::vector<api::Key> put_policy(const api::Object& object);
  void see_pod(const api::Object& before, const api::Object& after);
  void see_namespace(const api::Object& before, const api::Object& after);
  rt::Task<Result<void>> apply();
  rt::Task<bool> is_refused();
  rt::Task<bool> is_deleted(api::Object pod);
  rt::Task<> read_cluster();
  rt::Task<> read_sandboxes();
  rt::Task<> run();
  bool has_tables() const;
  rt::Task<> watch_rules();

  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  client::Client& client_;
  std::string node_name_;
  ListSandboxes list_sandboxes_;
  client::Informer policies_;
  client::Informer pods_, namespaces_, nodes_;  // started with the first policy
  bool reading_ = false;                        // these three are
  client::NamespaceShares shares_{"networkpolicies", "the rules for NetworkPolicies",
                                  policyrules::kPolicyShare};
  std::vector<Filter> filters_;  // of each family
  bool has_table_ = true;        // maybe
  bool everything_ = true;       // what the kernel holds is not known
  // Changes are numbered: the newest, the newest that was tried, and that is in force.
  std::uint64_t seen_ = 1, tried_ = 0, written_ = 0;
  std::string failure_;
  rt::Event changed_, applied_;
  rt::Group group_;
  std::optional<client::EventRecorder> events_;  // made for the first event
};

NetworkPoliciesImpl::NetworkPoliciesImpl(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                         rt::BlockingPool& pool, client::Client& client,
                                         std::string node_name, const std::vector<IpFamily>& families,
                                         const LocalServers& local, ListSandboxes sandboxes)
    : clock_(clock),
      pool_(pool),
      client_(client),
      node_name_(std::move(node_name)),
      list_sandboxes_(std::move(sandboxes)),
      policies_(client, clock, random, api::Gvr{"networking.k8s.io", "v1", "networkpolicies"}, "", {}),
      pods_(client, clock, random, api::Gvr{"", "v1", "pods"}, "", {}),
      namespaces_(client, clock, random, api::Gvr{"", "v1", "namespaces"}, "", {}),
      nodes_(client, clock, random, api::Gvr{"", "v1", "nodes"}, "", {}),
      group_(loop.executor()) {
  for (const auto family : families) filters_.emplace_back(family, local);
  policies_.on_change(
      [this](const api::Object& before, const api::Object& after) { see_policy(before, after); });
  pods_.on_change([this](const api::Object& before, const api::Object& after) { see_pod(before, after); });
  namespaces_.on_change(
      [this](const api::Object& before, const api::Object& after) { see_namespace(before, after); });
  nodes_.on_change([this](const api::Object& before, const api::Object& after) {
    const auto ranges = api::pod_ranges(after);
    if (ranges == api::pod_ranges(before)) return;
    for (Filter& filter : filters_) filter.put_node(std::string((after ? after : before).name()), ranges);
    touch();
  });
}

rt::Task<> NetworkPoliciesImpl::start() {
  policies_.start(group_);
  group_.spawn("network policies", run());
  group_.spawn("network policies check", watch_rules());
  co_return;
}

void NetworkPoliciesImpl::touch() {
  ++seen_;
  changed_.notify_all();
}

void NetworkPoliciesImpl::see_policy(const api::Object& before, const api::Object& after) {
  if (!after)
    for (Filter& filter : filters_) filter.remove_policy(before.key());
  for (const api::Key& other : after ? put_policy(after) : shares_.erase(before.key()))
    put_policy(policies_.get(other));
  touch();
}

// Returns the other policies that have begun or ceased to fit into the namespace's share.
std::vector<api::Key> NetworkPoliciesImpl::put_policy(const api::Object& object) {
  const api::Key key = object.key();
  std::optional<std::vector<api::Key>> others;
  const auto put = contain("networkpolicy", "NetworkPolicy " + key.str(), [&]() -> Result<void> {
    MK_ASSIGN(const Policy policy, policyrules::read_policy(object));
    others = shares_.put(object, policy.cost);
    if (!shares_.fits(key)) return Error(Reason::kInvalid, shares_.refusal());
    for (Filter& filter : filters_) filter.put_policy(key, policy);
    return ok();
  });
  if (!put.ok()) {
    for (Filter& filter : filters_) filter.put_policy(key, policyrules::read_closed_policy(object));
    if (!events_) events_.emplace(client_, clock_, group_, "network-policies", node_name_);
    events_->warning(object, put.error().is(Reason::kInvalid) ? "LimitExceeded" : "InternalError",
                     "This NetworkPolicy isolates its pods but allows nothing: " + put.error().message());
  }
  return others ? std::move(*others) : shares_.erase(key);
}

void NetworkPoliciesImpl::see_pod(const api::Object& before, const api::Object& after) {
  for (Filter& filter : filters_) {
    if (!after) {
      filter.remove_pod(before.key());
      continue;
    }
    Pod pod = read_pod(filter.family(), after, node_name_);
    if (const Pod* known = filter.pod(after.key());
        known != nullptr && known->uid == pod.uid && known->has_sandbox && !api::has_ended(after)) {
      pod.address = known->address;
      pod.has_sandbox = true;
    }
    filter.put_pod(after.key(), std::move(pod));
  }
  touch();
}

void NetworkPoliciesImpl::see_namespace(const api::Object& before, const api::Object& after) {
  for (Filter& filter : filters_)
    after ? filter.put_namespace(std::string(after.name()),
                                 api::to_json_object(api::corev1::Namespace(after).metadata().labels()))
          : filter.remove_namespace(std::string(before.name()));
  touch();
}

// A server of an earlier version has no role for this, and enforces no policies either.
rt::Task<bool> NetworkPoliciesImpl::is_refused() {
  client::ListOptions one;
  one.limit = 1;
  const auto asked = co_await client_.list(policies_.resource(), "", std::move(one));
  co_return !asked.ok() && asked.error().is(Reason::kForbidden);
}

// The informer lacks a pod that is deleted, but also one that is very new.
rt::Task<bool> NetworkPoliciesImpl::is_deleted(api::Object pod) {
  const api::Object known = pods_.get(pod.key());
  if (pod.resource_version().empty() || (known && known.uid() == pod.uid())) co_return false;
  client::ListOptions named;  // A node may list all pods, but get only those that are still bound to it.
  named.field_selector = "metadata.name=" + pod.key().name;
  const auto stored = co_await client_.list(pods_.resource(), pod.key().ns, std::move(named));
  co_return stored.ok() && (stored->items.empty() || stored->items.front().uid() != pod.uid());
}

rt::Task<Result<void>> NetworkPoliciesImpl::admit(api::Object pod, std::vector<std::string> addresses) {
  if (!policies_.synced() && co_await is_refused()) co_return ok();
  // A static pod has to run without the API too. Unlike the annotation, a resource version is not the user's.
  const bool is_static =
      !pod.annotation("kubernetes.io/config.source").empty() && pod.resource_version().empty();
  if (!policies_.synced() && is_static) co_return ok();
  co_await policies_.wait_synced();
  if (policies_.size() == 0) {
    everything_ = true;  // The next rules then start from the sandboxes.
    co_return ok();
  }
  for (Filter& filter : filters_) {
    Pod read = read_pod(filter.family(), pod, node_name_);
    read.address = address_of(filter.family(), addresses);
    read.local = read.has_sandbox = true;
    filter.put_pod(pod.key(), std::move(read));
  }
  touch();
  const std::uint64_t mine = seen_;
  while (tried_ < mine) co_await applied_.wait();
  if (co_await is_deleted(pod)) {
    see_pod(pod, pods_.get(pod.key()));  // No later event would remove its rules.
    co_return Error(Reason::kNotFound, "the pod has been deleted");
  }
  const bool isolated = std::any_of(filters_.begin(), filters_.end(),
                                    [&pod](const Filter& filter) { return filter.isolates(pod.key()); });
  if (written_ >= mine || !isolated) co_return ok();
  co_return Error(Reason::kServiceUnavailable,
                  "the NetworkPolicies that select this pod cannot be enforced: " + failure_);
}

rt::Task<> NetworkPoliciesImpl::read_cluster() {
  if (!std::exchange(reading_, true)) {
    nodes_.start(group_);  // not awaited: Nodes only decide between pods that name the same address
    pods_.start(group_);
    namespaces_.start(group_);
  }
  co_await pods_.wait_synced();
  co_await namespaces_.wait_synced();
}

// A pod's status may lack its address, or have that of an earlier sandbox.
rt::Task<> NetworkPoliciesImpl::read_sandboxes() {
  if (!list_sandboxes_) co_return;
  for (const Sandbox& sandbox : co_await list_sandboxes_())
    for (Filter& filter : filters_) {
      const Pod* known = filter.pod(sandbox.pod);
      if (known == nullptr || known->uid != sandbox.uid) continue;
      Pod pod = *known;
      pod.address = address_of(filter.family(), sandbox.addresses);
      pod.has_sandbox = true;
      filter.remove_pod(sandbox.pod);  // The newest claim to an address wins.
      filter.put_pod(sandbox.pod, std::move(pod));
    }
}

// Brings the kernel up to date.
rt::Task<Result<void>> NetworkPoliciesImpl::apply() {
  if (policies_.size() == 0) {
    if (!has_table_) co_return ok();
    MK_CO_TRY(co_await pool_.run(remove_tables));
    has_table_ = false;
    everything_ = true;
    co_return ok();
  }
  co_await read_cluster();
  if (everything_) co_await read_sandboxes();
  has_table_ = true;
  const bool everything = std::exchange(everything_, false);
  for (Filter& filter : filters_) {
    netlink::FilterChanges changes(filter.family(), kTable);
    everything ? filter.write_everything(changes) : filter.write_changes(changes);
    if (changes.size() == 0) continue;
    MK_CO_TRY(co_await pool_.run([changes = std::move(changes)] { return changes.commit(); }));
  }
  co_return ok();
}

rt::Task<> NetworkPoliciesImpl::run() {
  RetriedWork work("networkpolicy", "NetworkPoliciesNotEnforced",
                   "cannot enforce NetworkPolicies on this node");
  co_await policies_.wait_synced();
  for (;;) {
    while (written_ == seen_) co_await changed_.wait();
    const std::uint64_t now = seen_;
    const auto done = co_await apply();
    work.record(done);
    failure_ = done.ok() ? "" : done.error().message();
    tried_ = now;
    if (done.ok()) written_ = now;
    everything_ |= !done.ok();
    applied_.notify_all();
    if (!done.ok()) co_await clock_.sleep_for(kRetry);
  }
}

bool NetworkPoliciesImpl::has_tables() const {
  return std::all_of(filters_.begin(), filters_.end(),
                     [](const Filter& filter) { return netlink::has_filter_table(filter.family(), kTable); });
}

rt::Task<> NetworkPoliciesImpl::watch_rules() {
  std::string seen;
  for (;;) {
    co_await clock_.sleep_for(kCheckEvery);
    if (!has_table_ || written_ != seen_) continue;
    const std::string stamp = netlink::firewall_stamp();
    if (std::exchange(seen, stamp) == stamp || has_tables()) continue;
    kLog.warn("the rules of NetworkPolicies were removed by another program, writing them again");
    everything_ = true;
    touch();
  }
}

}  // namespace

std::unique_ptr<NetworkPolicies> make_network_policies(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                                       rt::BlockingPool& pool, client::Client& client,
                                                       std::string node_name,
                                                       const std::vector<IpFamily>& families,
                                                       const LocalServers& local, ListSandboxes sandboxes) {
  return std::make_unique<NetworkPoliciesImpl>(loop, clock, random, pool, client, std::move(node_name),
                                               families, local, std::move(sandboxes));
}

rt::Task<Result<void>> remove_rules(rt::BlockingPool& pool) {
  co_return co_await pool.run(remove_tables);
}

}  // namespace mk::networkpolicy
