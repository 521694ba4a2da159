#include "node/node_agent.h"

#include <fmt/core.h>

#include <algorithm>
#include <system_error>

#include "context/events.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/coordinationv1.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/node_annotations.h"
#include "mk/api/node_ready.h"
#include "mk/api/nodes.h"
#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/host/write_probe.h"
#include "mk/rt/backoff.h"
#include "node/node_object.h"
#include "status/pod_status.h"

namespace mk::kubelet {

namespace {

constexpr Log kLog("kubelet");
constexpr auto kLook = std::chrono::seconds(10);       // at what other programs may have changed
constexpr auto kRulesCheck = std::chrono::seconds(1);  // at the rules that keep other machines out
// An unchanged status is rarely written, because every node receives it.
constexpr int kHeartbeatsPerStatus = 360;
constexpr auto kUndecidedMax = std::chrono::seconds(10);
// The leader removes the server of a deleted Node within 10 s, and the pods of one are deleted after 40 s.
constexpr auto kRegisterAgainAfter = std::chrono::seconds(15);
constexpr int kHeartbeatsPerLease = 4;
constexpr const char* kLeaseNamespace = "kube-node-lease";

Json node_status_patch(corev1::NodeStatus current, corev1::NodeStatus wanted) {
  const auto replace = Owned<corev1::NodeAddress>::parse(R"({"$patch":"replace"})");
  api::Draft<corev1::Node> out;
  const auto status = out.status();
  status.set(wanted);
  // Only our own conditions: those of others are kept by the merge.
  status.conditions().for_each([](corev1::NodeCondition condition, auto editor) {
    if (!is_own_condition(condition.type())) editor.erase();
  });
  for (const auto& [resource, amount] : current.allocatable())
    if (!wanted.allocatable().contains(resource))
      status.allocatable()[resource].set_null();  // it has no capacity any more
  // A merge knows addresses by their type, of which there may be several.
  status.addresses().append().set(replace.view());
  return out.patch();
}

}  // namespace

NodeAgent::NodeAgent(Context& context, std::function<void()> news_for_pods)
    : context_(context),
      news_for_pods_(std::move(news_for_pods)),
      nodes_(context.client, context.clock, context.random, api::resources::kNodes, "",
             client::ListOptions()),
      network_monitor_(context, nodes_, [this] { want_status(); }) {
  nodes_.on_change([this](const api::Object& before, const api::Object& after) {
    if (after && after.name() == context_.options.node_name) {
      if (before &&
          corev1::Node(before).status().volumes_attached() != corev1::Node(after).status().volumes_attached())
        news_for_pods_();
      if (api::pod_ranges(after) != api::pod_ranges(node_)) want_status();
      node_ = after;
      register_at_.reset();
      report_missing_taints();
      if (context_.options.see_node) context_.options.see_node(after);
    }
    // A Node that was drained first is meant to go, and its machine may be switched off only later.
    if (!after && before.name() == context_.options.node_name && !corev1::Node(before).spec().unschedulable())
      register_at_ = context_.clock.mono() + kRegisterAgainAfter;
    network_monitor_.see_node(before, after);
    network_dirty_ = true;
    changed_.notify_all();
  });
  if (context.options.share_images)
    context.runtime.images->peers = [this](const std::vector<std::string>& names) {
      return nodes_with_image(nodes_.all(), context_.options, names);
    };
}

NodeAgent::~NodeAgent() {
  context_.runtime.images->peers = nullptr;
}

rt::Task<Result<void>> NodeAgent::register_node() {
  auto read = [dir = context_.options.data_dir, pods = context_.options.max_pods,
               reserved = context_.reserved] { return read_node_facts(dir, pods, reserved); };
  facts_ = co_await context_.pool.run(std::move(read));
  context_.allocatable = facts_.allocatable;
  MK_CO_ASSIGN(const api::Object wanted, make_node(context_.options, facts_));
  rt::Backoff backoff(std::chrono::milliseconds(200), std::chrono::seconds(7));
  RetriedWork work("kubelet", "NodeRegistrationFailed", "cannot register the node");

  while (true) {
    auto result = co_await register_once(wanted);
    if (result.ok()) break;
    if (result.error().is(Reason::kInvalid) || result.error().is(Reason::kBadRequest)) co_return result;
    work.record(result);
    co_await context_.clock.sleep_for(backoff.next());
  }
  context_.events.node("Normal", "Starting", "Starting kubelet.");
  co_return ok();
}

rt::Task<Result<void>> NodeAgent::register_once(api::Object wanted) {
  const api::Key key("", context_.options.node_name);
  auto existing = co_await context_.client.get(api::resources::kNodes, key);
  client::WriteOptions options;
  if (existing.ok() && context_.options.offline()) {
    node_ = *existing;
    co_return ok();
  }
  if (existing.ok()) {
    // Taken over: our labels and annotations are set again, taints are an administrator's matter once the
    // node exists.
    const auto own = corev1::Node(wanted).metadata();
    api::Draft<corev1::Node> change;
    change.metadata().labels().set(own.labels());
    change.metadata().annotations().set(own.annotations());
    if (!own.annotations().contains(api::kUnappliedProtections))
      change.metadata()
          .annotations()[api::kUnappliedProtections]
          .set_null();  // removes one from an earlier start
    auto patched = co_await context_.client.patch(api::resources::kNodes, key, "", client::PatchType::kMerge,
                                                  change.patch(), options);
    if (!patched.ok()) co_return std::move(patched).error();
    node_ = *patched;
    co_return ok();
  }
  if (!existing.error().is(Reason::kNotFound)) co_return std::move(existing).error();
  NodeStatusInputs inputs;
  inputs.facts = facts_;
  inputs.not_ready = not_ready();
  if (volumes_in_use) inputs.volumes_in_use = volumes_in_use();
  inputs.now = context_.clock.now();
  api::Object object = with_first_status(context_.options, inputs, wanted);
  if (const std::string former = context_.runtime.network->former_networks(); !former.empty())
    object = api::edited(corev1::Node(object), [&former](auto& draft) {
      draft.metadata().annotations()[api::kFormerPodNetworks].set(former);
    });
  auto created = co_await context_.client.create(api::resources::kNodes, "", std::move(object), options);
  if (!created.ok()) co_return std::move(created).error();
  node_ = *created;
  co_return ok();
}

// As in Kubernetes, only an administrator changes the taints of a Node that exists.
void NodeAgent::report_missing_taints() const {
  for (const std::string& wanted : context_.options.node_taints) {
    const auto is_it = [&](corev1::Taint each) {
      return wanted == fmt::format("{}={}:{}", each.key(), each.value(), each.effect().text()) ||
             (each.value().empty() && wanted == fmt::format("{}:{}", each.key(), each.effect().text()));
    };
    if (corev1::Node(node_).spec().taints().find_if(is_it))
      taint_problems_.resolve(wanted);
    else
      taint_problems_.report(
          wanted,
          {"", "SettingUnsupported",
           fmt::format(
               "the Node lacks the taint {0}, because node-taint applies only when a node registers. Run "
               "`kubectl taint --overwrite node {1} {0}`, or remove it from the setting",
               shell_word(wanted), context_.options.node_name)});
  }
}

void NodeAgent::start_trial(rt::Group& group) {
  if (context_.runtime.trial) group.spawn("trial container", run_trial());
}

void NodeAgent::start(rt::Group& group) {
  nodes_.start(group);
  group.spawn("node lease", run_lease());
  group.spawn("node status", run_status());
  group.spawn("disk check", run_disk_check());
  context_.runtime.network->start(group, [this] {
    want_status();
    news_for_pods_();
  });
  group.spawn("pod network", run_network());
  group.spawn("network check", network_monitor_.run());
}

void NodeAgent::want_status() {
  status_due_ = true;
  status_wanted_.notify_all();
}

// Until one container has run: a machine that is mended needs no restart of mk.
rt::Task<> NodeAgent::run_trial() {
  NodeTrial& trial = *context_.runtime.trial;
  if (const auto ignored = trial.ignored_limits(); !ignored.empty()) {
    kLog.warn(ignored);
    context_.events.node("Warning", "LimitsIgnored", ignored);
  }
  while (true) {
    auto result = co_await trial.run();
    const std::string failure = result.ok() ? "" : result.error().message();
    if (!failure.empty() && failure != trial_failure_) {
      kLog.error("the node stays not ready", "why", failure);
      context_.events.node("Warning", "TrialContainerFailed", failure);
    }
    trial_failure_ = failure;
    proven_ = failure.empty();
    want_status();
    co_await trial.clean_up();
    if (proven_) co_return;
    co_await context_.clock.sleep_for(kLook);
  }
}

// The check writes only after a failure, so that the disk of an idle node can rest.
rt::Task<> NodeAgent::run_disk_check() {
  while (true) {
    co_await context_.clock.sleep_for(kLook);
    const bool is_suspect =
        disk_error_ != 0 || std::ranges::count(open_problems(), "NodeStateNotSaved", &Finding::reason) > 0;
    auto probe = [dir = context_.options.data_dir, is_suspect] {
      const int found = is_suspect ? host::probe_write(dir) : host::probe_write_access(dir);
      return host::is_disk_failure(found) ? found : 0;
    };
    const int error = co_await context_.pool.run(std::move(probe));
    if (std::exchange(disk_error_, error) == error) continue;
    if (error != 0) kLog.error("the node is not ready", "why", not_ready());
    want_status();
  }
}

std::string NodeAgent::not_ready() const {
  if (disk_error_ != 0)
    return fmt::format("the data directory {} cannot be written: {}", context_.options.data_dir,
                       std::generic_category().message(disk_error_));
  if (!trial_failure_.empty()) return trial_failure_;
  const bool undecided = context_.clock.mono() < undecided_until_;
  if (!context_.runtime.network->ready() && !(undecided && network_failure_.empty()))
    return "container runtime network not ready: " +
           (network_failure_.empty() ? context_.runtime.network->missing() : network_failure_);
  if (context_.runtime.network->ready() && configured_.empty()) return "the node has no pod CIDR yet";
  if (has_former_addresses && has_former_addresses())
    return "pods with addresses of a former pod CIDR are being recreated";
  return context_.runtime.trial && !proven_ && !undecided ? "the trial container has not ended yet" : "";
}

// A node that was ready before mk was restarted is not said to be unready until that is known: its pods would
// lose their Services for a moment.
void NodeAgent::trust_last_status() {
  if (api::is_ready_node(node_)) undecided_until_ = context_.clock.mono() + kUndecidedMax;
}

rt::Task<> NodeAgent::run_status() {
  RetriedWork work("kubelet", "HeartbeatFailed", "cannot write the node's status");

  trust_last_status();
  while (true) {
    // Cleared before the write: a wish that arrives while it runs is for the next one.
    status_due_ = false;
    auto result = co_await write_status();
    work.record(result);
    if (status_due_) continue;
    const bool retry = !result.ok() || (has_former_addresses && has_former_addresses());
    co_await rt::race(
        status_wanted_.wait(),
        context_.clock.sleep_for(retry ? rt::Duration(std::chrono::seconds(2)) : context_.status_every));
  }
}

rt::Task<Result<void>> NodeAgent::write_status() {
  if (context_.options.offline()) co_return ok();
  NodeStatusInputs inputs;
  inputs.facts = facts_;
  inputs.pressure = context_.pressure;
  inputs.not_ready = not_ready();
  if (context_.runtime.trial) inputs.ignored_limits = context_.runtime.trial->ignored_limits();
  inputs.network = network_monitor_.verdict();
  inputs.images = context_.runtime.images->list();
  if (offered_devices) inputs.devices = offered_devices();
  if (volumes_in_use) inputs.volumes_in_use = volumes_in_use();
  inputs.now = context_.clock.now();
  const auto wanted = make_node_status(context_.options, inputs, node_);
  const auto current = corev1::Node(node_).status();
  const bool heartbeat = !written_ || (register_at_ && context_.clock.mono() >= *register_at_) ||
                         context_.clock.mono() - written_at_ >=
                             std::chrono::seconds(kHeartbeatsPerStatus * context_.options.heartbeat_seconds);
  if (!heartbeat && current && !node_status_changed(current, wanted.view())) co_return ok();
  Json change = node_status_patch(current, wanted.view());
  const api::Key key("", context_.options.node_name);
  client::WriteOptions options;
  auto patched = co_await context_.client.patch(
      api::resources::kNodes, key, "status", client::PatchType::kStrategicMerge, std::move(change), options);
  if (!patched.ok()) {
    if (!patched.error().is(Reason::kNotFound)) co_return std::move(patched).error();
    // Somebody deleted the node while its kubelet lives: register again.
    MK_CO_ASSIGN(api::Object again, make_node(context_.options, facts_));
    configured_.clear();
    written_ = false;
    co_return co_await register_once(std::move(again));
  }
  node_ = *patched;
  const bool ready = inputs.not_ready.empty();
  if (ready && !written_ready_)
    context_.events.node("Normal", "NodeReady",
                         fmt::format("Node {} status is now: NodeReady", context_.options.node_name));
  written_ready_ = ready;
  written_ = true;
  written_at_ = context_.clock.mono();
  co_return ok();
}

rt::Task<> NodeAgent::run_lease() {
  RetriedWork work("kubelet", "HeartbeatFailed", "cannot renew the node's lease");

  while (true) {
    auto result = co_await renew_lease();
    work.record(result);
    co_await context_.clock.sleep_for(
        std::chrono::seconds(result.ok() ? context_.options.heartbeat_seconds : 2));
  }
}

rt::Task<Result<void>> NodeAgent::renew_lease() {
  const std::string name = context_.options.node_name;
  client::WriteOptions options;
  const api::Key key(kLeaseNamespace, name);
  const std::string now = rt::format_micro_time(context_.clock.now());
  if (!lease_owner_.empty() && lease_owner_ == node_.uid()) {
    api::Draft<api::coordinationv1::Lease> change;
    change.spec().renew_time().set(now);
    auto patched = co_await context_.client.patch(api::resources::kLeases, key, "", client::PatchType::kMerge,
                                                  change.patch(), options);
    if (patched.ok()) co_return ok();
    lease_owner_.clear();
    co_return std::move(patched).error();
  }
  auto existing = co_await context_.client.get(api::resources::kLeases, key);
  const bool exists = existing.ok();
  if (!exists && !existing.error().is(Reason::kNotFound)) co_return std::move(existing).error();
  const std::string uid(node_.uid());
  api::Draft lease(exists ? api::coordinationv1::Lease(*existing) : api::coordinationv1::Lease());
  lease.set_kind();
  lease.metadata().name().set(name);
  lease.metadata().ns().set(kLeaseNamespace);
  lease.metadata().owner_references().erase();
  set_owner(lease.metadata().owner_references().append(), "Node", name, uid);
  lease.spec().holder_identity().set(name);
  lease.spec().lease_duration_seconds().set(kHeartbeatsPerLease * context_.options.heartbeat_seconds);
  lease.spec().renew_time().set(now);
  const api::Object object = lease.finish();
  auto written =
      exists ? co_await context_.client.update(api::resources::kLeases, object, "", options)
             : co_await context_.client.create(api::resources::kLeases, kLeaseNamespace, object, options);
  if (!written.ok()) co_return std::move(written).error();
  lease_owner_ = uid;
  co_return ok();
}

// The repairs go on while the set-up fails and while Nodes keep changing.
rt::Task<> NodeAgent::run_network() {
  RetriedWork work("kubelet", "PodNetworkFailed", "cannot set up the pod network");

  co_await nodes_.wait_synced();
  rt::MonoTime next_look = context_.clock.mono() + kLook,
               next_rules_check = context_.clock.mono() + kRulesCheck;
  while (true) {
    if (std::exchange(network_dirty_, false)) {
      auto result = co_await set_up_network();
      const std::string failure = result.ok() ? "" : result.error().message();
      work.record(result);
      if (std::exchange(network_failure_, failure) != failure) want_status();
      if (!result.ok()) {
        network_dirty_ = true;
        co_await context_.clock.sleep_for(std::chrono::seconds(2));
      }
    }
    if (!network_dirty_) co_await context_.clock.wait_until(changed_, next_rules_check);
    if (context_.clock.mono() < next_rules_check) continue;
    const bool is_due = context_.clock.mono() >= next_look;
    co_await mend_network(is_due ? RepairScope::kAll : RepairScope::kChangedRules);
    next_rules_check = context_.clock.mono() + kRulesCheck;
    if (is_due) next_look = context_.clock.mono() + kLook;
  }
}

rt::Task<> NodeAgent::mend_network(RepairScope scope) {
  PodNetwork& network = *context_.runtime.network;
  const auto mended = co_await network.mend(scope);
  if (scope == RepairScope::kChangedRules) co_return;  // the next whole repair repeats what has failed
  network_repair_.record(mended);
  // Other components have had the time to restore their rules too.
  if (std::exchange(disturbances_, network.disturbances()) != network.disturbances())
    network_monitor_.want_check();
}

rt::Task<Result<void>> NodeAgent::set_up_network() {
  auto& network = *context_.runtime.network;
  const auto pods = api::pod_ranges(node_);
  if (pods.empty()) co_return ok();
  const std::string& wanted = context_.options.pod_network;
  std::vector<api::Object> nodes = nodes_.all();
  const auto invalid = api::invalid_pod_ranges(nodes, context_.options.cluster_cidr);
  std::erase_if(nodes,
                [&invalid](const api::Object& node) { return invalid.contains(std::string(node.name())); });
  auto peers = make_peers(nodes, context_.options.node_name, wanted == podnetwork::kNetworkPlugins);
  const Encryption encryption = encryption_among(peers, wanted);
  if (pods != configured_ || encryption != encryption_) {
    PodNetworkConfig config;
    config.pods = pods;
    config.cluster = context_.options.cluster_cidr;
    config.services = context_.options.service_cidr;
    config.direct = wanted == kHostGateway;
    config.encryption = encryption;
    config.reserved_ips = context_.options.saved_pod_ips;
    for (const auto& text : context_.options.node_ips)
      if (const auto address = IpAddress::parse(text)) config.nodes.push_back(*address);
    config.relays = context_.options.uses_external_ips && context_.options.on_server;
    config.has_foreign_proxy = context_.options.has_foreign_proxy;
    config.routed_networks = context_.options.routed_networks;
    config.peers = peers;
    auto configured = co_await network.configure(std::move(config));
    if (!configured.ok()) co_return configured;
    configured_ = pods;
    encryption_ = encryption;
    peers_set_ = false;
    network_monitor_.want_check();
    want_status();
    news_for_pods_();
  }
  // A node that reaches no server still needs the routes to the nodes that it knows.
  if (!peers_set_ || peers != peers_) {
    MK_CO_TRY(co_await network.set_peers(peers));
    peers_ = std::move(peers);
    peers_set_ = true;
  }
  co_return co_await publish_network();
}

rt::Task<Result<void>> NodeAgent::publish_network() {
  const PodNetwork& network = *context_.runtime.network;
  const std::string& wanted = context_.options.pod_network;
  const std::string mac = network.vtep_mac();
  const std::string_view external = context_.options.uses_external_ips ? "true" : "";
  const bool known = node_.annotation(kVtepMacAnnotation) == mac &&
                     node_.annotation(kExternalIpAnnotation) == external &&
                     node_.annotation(kBackendAnnotation) == wanted &&
                     node_.annotation(kPublicKeyAnnotation) == network.public_key();
  if (!mac.empty() && !known) {
    api::Draft<corev1::Node> change;
    set_network_annotations(change.metadata().annotations(), node_, wanted, network);
    const auto annotation = change.metadata().annotations()[kExternalIpAnnotation];
    external.empty() ? annotation.set_null() : annotation.set(external);
    client::WriteOptions options;
    const api::Key key("", context_.options.node_name);
    auto patched = co_await context_.client.patch(api::resources::kNodes, key, "", client::PatchType::kMerge,
                                                  change.patch(), options);
    if (!patched.ok()) co_return std::move(patched).error();
    node_ = *patched;
  }
  co_return ok();
}

}  // namespace mk::kubelet
