#include "node/node_object.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/node_annotations.h"
#include "mk/api/node_ready.h"
#include "mk/api/nodes.h"
#include "mk/api/quantity.h"
#include "mk/api/validation.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/base/user_namespace.h"
#include "mk/client/attachment.h"
#include "mk/podnetwork/tunnel_address.h"

namespace mk::kubelet {

namespace {

constexpr std::size_t kImagesMax = 50;

using api::kLimitsIgnored;
using corev1::NodeConditionType;

Result<void> add_labels(api::Editor<api::Map<std::string_view>> labels, const KubeletOptions& options) {
  for (const auto& label : options.node_labels) {
    const auto mark = label.find('=');
    const std::string key = label.substr(0, mark),
                      value = mark == std::string::npos ? "" : label.substr(mark + 1);
    api::Mistakes wrong = api::check_qualified_name(key);
    for (auto& mistake : api::check_label_value(value)) wrong.push_back(std::move(mistake));
    if (!wrong.empty())
      return Error(Reason::kInvalid, fmt::format("node label \"{}\" is malformed (want key=value): {}", label,
                                                 join(wrong, "; ")));
    labels[key].set(value);
  }
  return ok();
}

Result<void> add_taints(api::Editor<api::List<corev1::Taint>> out, const KubeletOptions& options) {
  for (const auto& taint : options.node_taints) {
    const auto colon = taint.rfind(':');
    const std::string effect = colon == std::string::npos ? "" : taint.substr(colon + 1);
    const std::string pair = taint.substr(0, colon);
    const auto mark = pair.find('=');
    if (effect != "NoSchedule" && effect != "PreferNoSchedule" && effect != "NoExecute")
      return Error(
          Reason::kInvalid,
          fmt::format(
              "node taint \"{}\" is malformed: want key=value:NoSchedule, :PreferNoSchedule or :NoExecute",
              taint));
    const auto entry = out.append();
    entry.key().set(pair.substr(0, mark));
    entry.effect().set_text(effect);
    if (mark != std::string::npos) entry.value().set(pair.substr(mark + 1));
  }
  return ok();
}

api::Quantity in_kibibytes(std::int64_t bytes) {
  return api::Quantity::parse(fmt::format("{}Ki", bytes / 1024)).value();
}

// Extended resources of device plugins or of an administrator's patch stay.
void set_resource_list(api::Editor<ResourceList> out, ResourceList current, const NodeFacts& facts,
                       const NodeCapacity& capacity) {
  out.set(current);
  out["cpu"].set(api::Quantity::milli(capacity.cpu_milli));
  out["memory"].set(in_kibibytes(capacity.memory));
  out["ephemeral-storage"].set(in_kibibytes(capacity.ephemeral_storage));
  out["pods"].set(api::Quantity::of(capacity.pods));
  for (const auto& [size, bytes] : facts.huge_pages) out["hugepages-" + size].set(in_kibibytes(bytes));
}

std::optional<bool> has_problem(const NetworkVerdict& verdict) {
  using enum NetworkVerdict::Status;
  return verdict.status == kPassed || verdict.status == kFailed ? std::optional(verdict.status == kFailed)
                                                                : std::nullopt;
}

void set_node_conditions(api::Editor<api::List<corev1::NodeCondition>> out, const NodeStatusInputs& in,
                         api::List<corev1::NodeCondition> current) {
  using enum NodeConditionType;
  const std::string now = rt::format_time(in.now);
  const auto find_old = [current](std::string_view type) {
    return current.find_if([type](corev1::NodeCondition old) { return old.type().text() == type; });
  };
  const auto add = [&](std::string_view type, std::optional<bool> value, std::string_view reason,
                       std::string_view message) {
    using corev1::ConditionStatus;
    const auto status = !value   ? ConditionStatus::kUnknown
                        : *value ? ConditionStatus::kTrue
                                 : ConditionStatus::kFalse;
    const auto old = find_old(type);
    const auto condition = out.append();
    condition.type().set_text(type);
    condition.status().set(status);
    condition.reason().set(reason);
    condition.message().set(message);
    condition.last_heartbeat_time().set(now);
    condition.last_transition_time().set(
        non_empty_or(old.status() == status ? old.last_transition_time() : "", now));
  };
  if (in.pressure.memory)
    add(name_of(kMemoryPressure), true, "KubeletHasInsufficientMemory",
        "kubelet has insufficient memory available");
  else
    add(name_of(kMemoryPressure), false, "KubeletHasSufficientMemory",
        "kubelet has sufficient memory available");
  if (in.pressure.disk)
    add(name_of(kDiskPressure), true, "KubeletHasDiskPressure", "kubelet has disk pressure");
  else
    add(name_of(kDiskPressure), false, "KubeletHasNoDiskPressure", "kubelet has no disk pressure");
  if (in.pressure.pids)
    add(name_of(kPidPressure), true, "KubeletHasInsufficientPID", "kubelet has insufficient PID available");
  else
    add(name_of(kPidPressure), false, "KubeletHasSufficientPID", "kubelet has sufficient PID available");
  if (in.not_ready.empty())
    add(name_of(kReady), true, "KubeletReady", "kubelet is posting ready status");
  else
    add(name_of(kReady), false, "KubeletNotReady", in.not_ready);
  if (!in.ignored_limits.empty())
    add(kLimitsIgnored, true, "MissingCgroupControllers", in.ignored_limits);
  else if (find_old(kLimitsIgnored))
    add(kLimitsIgnored, false, "AllLimitsKept", "pod resource limits are enforced");
  if (in.network)
    add(api::kPodNetworkProblem, has_problem(*in.network), in.network->reason, in.network->message);
  else if (const auto old = find_old(api::kPodNetworkProblem))
    out.append().set(old);
  for (const auto old : current)
    if (!is_own_condition(old.type())) out.append().set(old);
}

void add_images(api::Editor<api::List<corev1::ContainerImage>> out, std::vector<ImageInfo> images) {
  std::sort(images.begin(), images.end(), [](const ImageInfo& a, const ImageInfo& b) {
    return a.size != b.size ? a.size > b.size : a.id < b.id;
  });
  if (images.size() > kImagesMax) images.resize(kImagesMax);
  for (const auto& image : images) {
    const auto entry = out.append();
    set_texts(entry.names(), image.digests);
    for (const auto& name : image.names) entry.names().append().set(name);
    if (image.digests.empty() && image.names.empty()) entry.names().append().set(image.id);
    entry.size_bytes().set(image.size);
  }
}

std::string_view hostname_of(const KubeletOptions& options) {
  return non_empty_or(options.hostname, options.node_name);
}

void add_addresses(api::Editor<api::List<corev1::NodeAddress>> out, const KubeletOptions& options) {
  std::set<std::pair<std::string_view, std::string_view>> added;
  const auto add = [&](std::string_view type, std::string_view address) {
    if (!added.emplace(type, address).second) return;
    const auto entry = out.append();
    entry.type().set_text(type);
    entry.address().set(address);
  };
  for (const auto& address : options.node_ips) add(name_of(corev1::NodeAddressType::kInternalIp), address);
  add(name_of(corev1::NodeAddressType::kHostname), hostname_of(options));
  for (const auto& [type, address] : options.more_addresses) add(type, address);
}

void set_node_info(api::Editor<corev1::NodeSystemInfo> out, const KubeletOptions& options,
                   const NodeFacts& facts) {
  out.machine_id().set(facts.machine_id);
  out.system_uuid().set(facts.system_uuid);
  out.boot_id().set(facts.boot_id);
  out.kernel_version().set(facts.kernel_version);
  out.os_image().set(facts.os_image);
  out.container_runtime_version().set("mk://" + options.version);
  out.kubelet_version().set(options.version);
  out.kube_proxy_version().set("");
  out.operating_system().set("linux");
  out.architecture().set(facts.architecture);
}

Owned<corev1::NodeStatus> without_heartbeats(corev1::NodeStatus status) {
  api::Draft out(status);
  out.conditions().for_each(
      [](corev1::NodeCondition, auto condition) { condition.last_heartbeat_time().erase(); });
  return out;
}

// Flannel has a tunnel for each family. mk has one for both, which leads to that of the cluster's first
// family.
std::string_view flannel_annotation(const api::Object& node) {
  const auto pods = api::pod_ranges(node);
  const bool v6 = !pods.empty() && pods.front().family() == IpFamily::kV6;
  return v6 ? kFlannelV6Annotation : kFlannelAnnotation;
}

// "" where flannel does not run, or not with this backend.
std::string flannel_data(const api::Object& node, std::string_view backend, const char* field) {
  const auto data = Owned<api::Map<std::string_view>>::parse(node.annotation(flannel_annotation(node)), 4);
  return node.annotation(kFlannelType) == backend ? std::string(data.view()[field]) : "";
}

}  // namespace

Result<api::Object> make_node(const KubeletOptions& options, const NodeFacts& facts) {
  api::Draft<corev1::Node> out;
  out.set_kind();
  out.metadata().name().set(options.node_name);
  const auto labels = out.metadata().labels(), annotations = out.metadata().annotations();
  labels["kubernetes.io/hostname"].set(hostname_of(options));
  labels["kubernetes.io/os"].set("linux");
  labels["kubernetes.io/arch"].set(facts.architecture);
  labels["beta.kubernetes.io/os"].set("linux");
  labels["beta.kubernetes.io/arch"].set(facts.architecture);
  MK_TRY(add_labels(labels, options));
  annotations[client::kManagedAttachDetach].set("true");
  if (!options.local_path_folder.empty())
    annotations[api::volume::kLocalPathFolder].set(options.local_path_folder);
  if (!options.unapplied_protections.empty())
    annotations[api::kUnappliedProtections].set(options.unapplied_protections);
  out.spec().create();
  MK_TRY(add_taints(out.spec().taints(), options));
  return out.finish();
}

Owned<corev1::NodeStatus> make_node_status(const KubeletOptions& options, const NodeStatusInputs& in,
                                           corev1::Node current) {
  const auto old = current.status();
  api::Draft<corev1::NodeStatus> out;
  set_resource_list(out.capacity(), old.capacity(), in.facts, in.facts.capacity);
  set_resource_list(out.allocatable(), old.capacity(), in.facts, in.facts.allocatable);
  for (const auto& [resource, count] : in.devices) {
    out.capacity()[resource].set(api::Quantity::of(count.capacity));
    out.allocatable()[resource].set(api::Quantity::of(count.allocatable));
  }
  set_node_conditions(out.conditions(), in, old.conditions());
  add_addresses(out.addresses(), options);
  out.daemon_endpoints().kubelet_endpoint().port().set(options.port);
  set_node_info(out.node_info(), options, in.facts);
  // An empty list is not stored, so it is only written to clear the field.
  if (!old.images().empty()) out.images().clear();
  add_images(out.images(), in.images);
  if (!in.volumes_in_use.empty() || !old.volumes_in_use().empty())
    set_texts(out.volumes_in_use(), in.volumes_in_use);
  out.features().supplemental_groups_policy().set(true);
  const auto handler = out.runtime_handlers().append();
  handler.name().set("");
  handler.features().recursive_read_only_mounts().set(true);
  handler.features().user_namespaces().set(!is_rootless());
  for (const char* feature :
       {"InPlacePodLevelResourcesVerticalScaling", "InPlacePodVerticalScalingInitContainers",
        "RestartAllContainersOnContainerExits"})
    out.declared_features().append().set(feature);
  return out;
}

api::Object with_first_status(const KubeletOptions& options, const NodeStatusInputs& inputs,
                              corev1::Node node) {
  const auto status = make_node_status(options, inputs, node);
  api::Draft out(node);
  out.status().set(status.view());
  return out.finish();
}

bool is_own_condition(api::Enum<NodeConditionType> type) {
  using enum NodeConditionType;
  return type == kReady || type == kMemoryPressure || type == kDiskPressure || type == kPidPressure ||
         type.text() == kLimitsIgnored || type.text() == api::kPodNetworkProblem;
}

bool node_status_changed(corev1::NodeStatus before, corev1::NodeStatus after) {
  const auto old = without_heartbeats(before), fresh = without_heartbeats(after);
  const api::Map<api::Value> had(old.view().as_value());
  for (const auto& [field, value] : api::Map<api::Value>(fresh.view().as_value()))
    if (had[field] != value) return true;
  return false;
}

std::vector<ImagePeer> nodes_with_image(const std::vector<api::Object>& nodes, const KubeletOptions& own,
                                        const std::vector<std::string>& names) {
  std::vector<ImagePeer> servers, agents;
  for (const auto& node : nodes) {
    const auto status = corev1::Node(node).status();
    const auto image = status.images().find_if([&names](corev1::ContainerImage each) {
      return std::ranges::any_of(names,
                                 [each](const std::string& name) { return each.names().contains(name); });
    });
    const auto address = status.addresses()
                             .find_if([](corev1::NodeAddress each) {
                               return each.type() == corev1::NodeAddressType::kInternalIp;
                             })
                             .address();
    if (!image || node.name() == own.node_name || address.empty()) continue;
    // NodeRestriction keeps a node from giving itself this label.
    const bool is_server = !node.label("node-role.kubernetes.io/control-plane").empty();
    ImagePeer& peer = (is_server ? servers : agents).emplace_back();
    const auto port = status.daemon_endpoints().kubelet_endpoint().port();
    peer.address = endpoint_text(address, port != 0 ? port : 10250);
    peer.tls.ca_pem = own.identity.client_ca_pem;
    peer.tls.cert_pem = own.client_certificate.certificate_pem;
    peer.tls.key_pem = own.client_certificate.key_pem;
    peer.resolves_tags = is_server || !own.on_server;
  }
  servers.insert(servers.end(), agents.begin(), agents.end());
  return servers;
}

void set_network_annotations(api::Editor<api::Map<std::string_view>> out, const api::Object& current,
                             std::string_view pod_network, const PodNetwork& network) {
  const auto set_or_remove = [out](std::string_view key, std::string_view value) {
    value.empty() ? out[key].set_null() : out[key].set(value);
  };
  out[kVtepMacAnnotation].set(network.vtep_mac());
  set_or_remove(kBackendAnnotation, pod_network);
  set_or_remove(kPublicKeyAnnotation, network.public_key());
  const std::string_view flannel = flannel_annotation(current);
  if (current.annotation(flannel).empty()) return;
  const bool encrypts = pod_network == kWireGuard;
  out[kFlannelType].set(encrypts ? "wireguard" : "vxlan");
  out[flannel].set(api::to_json(encrypts ? JsonObject{{"PublicKey", text(network.public_key())}}
                                         : JsonObject{{"VNI", 1}, {"VtepMAC", text(network.vtep_mac())}}));
}

Encryption encryption_among(const std::vector<PeerNode>& peers, std::string_view pod_network) {
  if (pod_network == kWireGuard) return Encryption::kRequired;
  const bool wanted =
      std::any_of(peers.begin(), peers.end(), [](const PeerNode& peer) { return peer.encrypted; });
  return wanted ? Encryption::kOffered : Encryption::kOff;
}

namespace {

// Only a server relays, because a relay reads the traffic. All nodes must choose the same one.
std::string_view relay_among(const std::vector<api::Object>& nodes) {
  std::optional<std::tuple<bool, bool, std::string_view>> best;
  for (const api::Object& node : nodes) {
    const corev1::Node view(node);
    if (node.annotation(kExternalIpAnnotation) != "true" || node.annotation(kPublicKeyAnnotation).empty() ||
        !view.metadata().labels().contains("node-role.kubernetes.io/control-plane"))
      continue;
    const std::tuple rank(!api::is_ready_node(node), api::node_addresses(node, "ExternalIP").empty(),
                          std::string_view(node.name()));
    if (!best || rank < *best) best = rank;
  }
  return best ? std::get<2>(*best) : "";
}

std::vector<IpAddress> machine_addresses(const api::Object& node, std::string_view type) {
  std::vector<IpAddress> out;
  for (const auto& text : api::node_addresses(node, type))
    if (const auto address = IpAddress::parse(text); address && address->names_one_machine())
      out.push_back(*address);
  return out;
}

// Nodes with one external address are behind one NAT, where their internal addresses work.
bool prefers_external(const api::Object& node, const std::vector<std::string>& own_external) {
  const bool is_flannel = node.annotation(kVtepMacAnnotation).empty();
  const bool asks = is_flannel ? !node.annotation("flannel.alpha.coreos.com/public-ip-overwrite").empty()
                               : node.annotation(kExternalIpAnnotation) == "true";
  const auto external = api::node_addresses(node, "ExternalIP");
  return asks && std::ranges::find_first_of(external, own_external) == external.end();
}

}  // namespace

std::vector<PeerNode> make_peers(const std::vector<api::Object>& nodes, const std::string& own_name,
                                 bool has_plugins) {
  std::vector<PeerNode> out;
  const std::string_view relay = relay_among(nodes);
  std::vector<std::string> own_external;
  for (const auto& node : nodes)
    if (node.name() == own_name) own_external = api::node_addresses(node, "ExternalIP");
  for (const auto& node : nodes) {
    if (node.name() == own_name) continue;
    PeerNode peer;
    peer.name = std::string(node.name());
    peer.pods = api::pod_ranges(node);
    peer.vtep_mac = std::string(node.annotation(kVtepMacAnnotation));
    peer.direct = node.annotation(kBackendAnnotation) == kHostGateway;
    peer.public_key = std::string(node.annotation(kPublicKeyAnnotation));
    peer.encrypted = node.annotation(kBackendAnnotation) == kWireGuard;
    if (peer.vtep_mac.empty()) {
      peer.vtep_mac = flannel_data(node, "vxlan", "VtepMAC");
      peer.public_key = flannel_data(node, "wireguard", "PublicKey");
      peer.encrypted = !peer.public_key.empty();
    }
    peer.nodes = machine_addresses(node, "InternalIP");
    peer.external = machine_addresses(node, "ExternalIP");
    peer.prefers_external = prefers_external(node, own_external);
    peer.is_relay = node.name() == relay;
    const bool known = has_plugins || !peer.vtep_mac.empty() || !peer.public_key.empty();
    peer.vtep_mac = parse_vtep_mac(peer.vtep_mac);
    if (!peer.pods.empty() && known && !peer.nodes.empty()) out.push_back(std::move(peer));
  }
  std::sort(out.begin(), out.end(), [](const PeerNode& a, const PeerNode& b) { return a.name < b.name; });
  settle_shared_macs(out);
  return out;
}

}  // namespace mk::kubelet
