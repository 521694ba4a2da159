#include "node/node_object.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/node_annotations.h"
#include "mk/api/nodes.h"
#include "mk/api/quantity.h"
#include "mk/api/validation.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"
#include "mk/client/attachment.h"

namespace mk::kubelet {

namespace {

constexpr std::size_t kImagesMax = 50;
constexpr std::string_view kLimitsIgnored = "LimitsIgnored";

Result<void> add_labels(JsonObject& labels, const KubeletOptions& options) {
  for (const auto& label : options.node_labels) {
    const auto mark = label.find('=');
    const std::string key = label.substr(0, mark),
                      value = mark == std::string::npos ? "" : label.substr(mark + 1);
    api::Mistakes wrong = api::check_qualified_name(key);
    for (auto& mistake : api::check_label_value(value)) wrong.push_back(std::move(mistake));
    if (!wrong.empty())
      return Error(Reason::kInvalid, fmt::format("node label \"{}\" is malformed (want key=value): {}", label,
                                                 join(wrong, "; ")));
    labels[key] = text(value);
  }
  return ok();
}

Result<JsonArray> make_taints(const KubeletOptions& options) {
  JsonArray out;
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
    JsonObject entry{{"key", text(pair.substr(0, mark))}, {"effect", text(effect)}};
    if (mark != std::string::npos) entry["value"] = text(pair.substr(mark + 1));
    out.push_back(std::move(entry));
  }
  return out;
}

std::string cpu_text(std::int64_t milli) {
  return milli % 1000 == 0 ? std::to_string(milli / 1000) : std::to_string(milli) + "m";
}

JsonObject resource_list(const NodeFacts& facts, const NodeCapacity& capacity) {
  JsonObject out{{"cpu", text(cpu_text(capacity.cpu_milli))},
                 {"memory", text(fmt::format("{}Ki", capacity.memory / 1024))},
                 {"ephemeral-storage", text(fmt::format("{}Ki", capacity.ephemeral_storage / 1024))},
                 {"pods", text(std::to_string(capacity.pods))}};
  for (const auto& [size, bytes] : facts.huge_pages)
    out["hugepages-" + size] = text(api::Quantity::parse(fmt::format("{}Ki", bytes / 1024))->str());
  return out;
}

// Extended resources of device plugins or of an administrator's patch stay.
JsonObject with_foreign(JsonObject own, const JsonObject& current) {
  for (const auto& entry : current)
    if (own.if_contains(entry.key()) == nullptr) own[entry.key()] = entry.value();
  return own;
}

Json condition(const Json& current, std::string_view type, bool value, std::string_view reason,
               std::string_view message, rt::WallTime now) {
  const std::string_view status = value ? "True" : "False";
  const std::string stamp = rt::format_time(now);
  JsonObject out{{"type", text(type)},
                 {"status", text(status)},
                 {"reason", text(reason)},
                 {"message", text(message)},
                 {"lastHeartbeatTime", text(stamp)}};
  out["lastTransitionTime"] = text(stamp);
  for (const Json& old : api::list(current, "status.conditions"))
    if (api::str(old, "type") == type && api::str(old, "status") == status)
      out["lastTransitionTime"] = text(api::str(old, "lastTransitionTime", stamp));
  return out;
}

JsonArray make_conditions(const NodeStatusInputs& in, const Json& current) {
  JsonArray out;
  const auto& pressure = in.pressure;
  out.push_back(pressure.memory ? condition(current, "MemoryPressure", true, "KubeletHasInsufficientMemory",
                                            "kubelet has insufficient memory available", in.now)
                                : condition(current, "MemoryPressure", false, "KubeletHasSufficientMemory",
                                            "kubelet has sufficient memory available", in.now));
  out.push_back(pressure.disk ? condition(current, "DiskPressure", true, "KubeletHasDiskPressure",
                                          "kubelet has disk pressure", in.now)
                              : condition(current, "DiskPressure", false, "KubeletHasNoDiskPressure",
                                          "kubelet has no disk pressure", in.now));
  out.push_back(pressure.pids ? condition(current, "PIDPressure", true, "KubeletHasInsufficientPID",
                                          "kubelet has insufficient PID available", in.now)
                              : condition(current, "PIDPressure", false, "KubeletHasSufficientPID",
                                          "kubelet has sufficient PID available", in.now));
  out.push_back(
      in.not_ready.empty()
          ? condition(current, "Ready", true, "KubeletReady", "kubelet is posting ready status", in.now)
          : condition(current, "Ready", false, "KubeletNotReady", in.not_ready, in.now));
  const auto& others = api::list(current, "status.conditions");
  const bool had_ignored = std::any_of(
      others.begin(), others.end(), [](const Json& old) { return api::str(old, "type") == kLimitsIgnored; });
  if (!in.ignored_limits.empty())
    out.push_back(
        condition(current, kLimitsIgnored, true, "MissingCgroupControllers", in.ignored_limits, in.now));
  else if (had_ignored)
    out.push_back(condition(current, kLimitsIgnored, false, "AllLimitsKept",
                            "pod resource limits are enforced", in.now));
  for (const Json& old : others)
    if (!is_own_condition(api::str(old, "type"))) out.push_back(old);
  return out;
}

JsonArray make_images(std::vector<ImageInfo> images) {
  std::sort(images.begin(), images.end(), [](const ImageInfo& a, const ImageInfo& b) {
    return a.size != b.size ? a.size > b.size : a.id < b.id;
  });
  if (images.size() > kImagesMax) images.resize(kImagesMax);
  JsonArray out;
  for (const auto& image : images) {
    JsonArray names = api::texts(image.digests);
    for (const auto& name : image.names) names.push_back(text(name));
    if (names.empty()) names.push_back(text(image.id));
    out.push_back(JsonObject{{"names", std::move(names)}, {"sizeBytes", image.size}});
  }
  return out;
}

// Flannel has a tunnel for each family. mk has one for both, which leads to that of the cluster's first
// family.
std::string_view flannel_annotation(const api::Object& node) {
  const auto pods = api::pod_ranges(node.json());
  const bool v6 = !pods.empty() && pods.front().family() == IpFamily::kV6;
  return v6 ? kFlannelV6Annotation : kFlannelAnnotation;
}

// "" where flannel does not run, or not with this backend.
std::string flannel_data(const api::Object& node, std::string_view backend, const char* field) {
  const auto data = api::parse_json(node.annotation(flannel_annotation(node)), 4);
  return data.ok() && node.annotation(kFlannelType) == backend ? std::string(api::str(*data, field)) : "";
}

}  // namespace

Result<Json> make_node(const KubeletOptions& options, const NodeFacts& facts) {
  const std::string hostname = options.hostname.empty() ? options.node_name : options.hostname;
  JsonObject labels{{"kubernetes.io/hostname", text(hostname)},
                    {"kubernetes.io/os", "linux"},
                    {"kubernetes.io/arch", text(facts.architecture)},
                    {"beta.kubernetes.io/os", "linux"},
                    {"beta.kubernetes.io/arch", text(facts.architecture)}};
  MK_TRY(add_labels(labels, options));
  MK_ASSIGN(JsonArray taints, make_taints(options));
  JsonObject metadata{{"name", text(options.node_name)}, {"labels", std::move(labels)}};
  JsonObject annotations{{client::kManagedAttachDetach, "true"}};
  if (!options.local_path_folder.empty())
    annotations[api::volume::kLocalPathFolder] = text(options.local_path_folder);
  if (!options.unapplied_protections.empty())
    annotations[api::kUnappliedProtections] = text(options.unapplied_protections);
  metadata["annotations"] = std::move(annotations);
  JsonObject spec;
  if (!taints.empty()) spec["taints"] = std::move(taints);
  return Json(JsonObject{
      {"apiVersion", "v1"}, {"kind", "Node"}, {"metadata", std::move(metadata)}, {"spec", std::move(spec)}});
}

Json make_node_status(const KubeletOptions& options, const NodeStatusInputs& in, const Json& current) {
  const std::string hostname = options.hostname.empty() ? options.node_name : options.hostname;
  JsonObject info{{"machineID", text(in.facts.machine_id)},
                  {"systemUUID", text(in.facts.system_uuid)},
                  {"bootID", text(in.facts.boot_id)},
                  {"kernelVersion", text(in.facts.kernel_version)},
                  {"osImage", text(in.facts.os_image)},
                  {"containerRuntimeVersion", text("mk://" + options.version)},
                  {"kubeletVersion", text(options.version)},
                  {"kubeProxyVersion", ""},
                  {"operatingSystem", "linux"},
                  {"architecture", text(in.facts.architecture)}};
  JsonObject out;
  out["capacity"] =
      with_foreign(resource_list(in.facts, in.facts.capacity), api::object(current, "status.capacity"));
  out["allocatable"] =
      with_foreign(resource_list(in.facts, in.facts.allocatable), api::object(current, "status.capacity"));
  for (const auto& [resource, count] : in.devices) {
    out["capacity"].as_object()[resource] = text(std::to_string(count.capacity));
    out["allocatable"].as_object()[resource] = text(std::to_string(count.allocatable));
  }
  out["conditions"] = make_conditions(in, current);
  JsonArray addresses;
  for (const auto& address : options.node_ips)
    addresses.push_back(JsonObject{{"type", "InternalIP"}, {"address", text(address)}});
  addresses.push_back(JsonObject{{"type", "Hostname"}, {"address", text(hostname)}});
  for (const auto& [type, address] : options.more_addresses)
    addresses.push_back(JsonObject{{"type", text(type)}, {"address", text(address)}});
  JsonArray distinct;
  for (auto& address : addresses)
    if (std::find(distinct.begin(), distinct.end(), address) == distinct.end())
      distinct.push_back(std::move(address));
  out["addresses"] = std::move(distinct);
  out["daemonEndpoints"] = JsonObject{{"kubeletEndpoint", JsonObject{{"Port", options.port}}}};
  out["nodeInfo"] = std::move(info);
  // An empty list is not stored, so it is only written to clear the field.
  if (auto images = make_images(in.images); !images.empty() || !api::list(current, "status.images").empty())
    out["images"] = std::move(images);
  if (!in.volumes_in_use.empty() || !api::list(current, "status.volumesInUse").empty())
    out["volumesInUse"] = api::texts(in.volumes_in_use);
  out["features"] = JsonObject{{"supplementalGroupsPolicy", true}};
  const JsonObject features{{"recursiveReadOnlyMounts", true}, {"userNamespaces", true}};
  out["runtimeHandlers"] = JsonArray{JsonObject{{"name", ""}, {"features", features}}};
  out["declaredFeatures"] =
      JsonArray{"InPlacePodLevelResourcesVerticalScaling", "InPlacePodVerticalScalingInitContainers",
                "RestartAllContainersOnContainerExits"};
  return out;
}

bool is_own_condition(std::string_view type) {
  return type == "Ready" || type == "MemoryPressure" || type == "DiskPressure" || type == "PIDPressure" ||
         type == kLimitsIgnored;
}

bool node_status_changed(const Json& before, const Json& after) {
  const auto without_heartbeats = [](Json status) {
    if (!status.is_object()) return status;
    if (Json* conditions = status.get_object().if_contains("conditions");
        conditions != nullptr && conditions->is_array())
      for (Json& entry : conditions->get_array())
        if (entry.is_object()) entry.get_object().erase("lastHeartbeatTime");
    return status;
  };
  const Json old = without_heartbeats(before), fresh = without_heartbeats(after);
  for (const auto& field : fresh.get_object()) {
    const Json* had = old.is_object() ? old.get_object().if_contains(field.key()) : nullptr;
    if (had == nullptr || *had != field.value()) return true;
  }
  return false;
}

std::vector<ImagePeer> nodes_with_image(const std::vector<api::Object>& nodes, const KubeletOptions& own,
                                        const std::vector<std::string>& names) {
  std::vector<ImagePeer> servers, agents;
  for (const auto& node : nodes) {
    const Json& json = node.json();
    const auto& images = api::list(json, "status.images");
    const bool has = std::any_of(images.begin(), images.end(), [&names](const Json& image) {
      const auto listed = api::strings(image, "names");
      return std::find_first_of(listed.begin(), listed.end(), names.begin(), names.end()) != listed.end();
    });
    const auto address = api::node_address(json, "InternalIP");
    if (!has || node.name() == own.node_name || address.empty()) continue;
    // NodeRestriction keeps a node from giving itself this label.
    const bool is_server = !node.label("node-role.kubernetes.io/control-plane").empty();
    ImagePeer& peer = (is_server ? servers : agents).emplace_back();
    peer.address =
        endpoint_text(address, api::num(json, "status.daemonEndpoints.kubeletEndpoint.Port", 10250));
    peer.tls.ca_pem = own.identity.client_ca_pem;
    peer.tls.cert_pem = own.client_certificate.certificate_pem;
    peer.tls.key_pem = own.client_certificate.key_pem;
    peer.resolves_tags = is_server || !own.on_server;
  }
  servers.insert(servers.end(), agents.begin(), agents.end());
  return servers;
}

JsonObject network_annotations(const api::Object& current, std::string_view pod_network,
                               const PodNetwork& network) {
  const auto or_null = [](std::string_view value) { return value.empty() ? Json() : text(value); };
  JsonObject out{{kVtepMacAnnotation, text(network.vtep_mac())},
                 {kBackendAnnotation, or_null(pod_network)},
                 {kPublicKeyAnnotation, or_null(network.public_key())}};
  const std::string_view flannel = flannel_annotation(current);
  if (current.annotation(flannel).empty()) return out;
  const bool encrypts = pod_network == kWireGuard;
  out[kFlannelType] = encrypts ? "wireguard" : "vxlan";
  out[flannel] = text(api::to_json(encrypts ? JsonObject{{"PublicKey", text(network.public_key())}}
                                            : JsonObject{{"VNI", 1}, {"VtepMAC", text(network.vtep_mac())}}));
  return out;
}

Encryption encryption_among(const std::vector<PeerNode>& peers, std::string_view pod_network) {
  if (pod_network == kWireGuard) return Encryption::kRequired;
  const bool wanted =
      std::any_of(peers.begin(), peers.end(), [](const PeerNode& peer) { return peer.encrypted; });
  return wanted ? Encryption::kOffered : Encryption::kOff;
}

std::vector<PeerNode> make_peers(const std::vector<api::Object>& nodes, const std::string& own_name) {
  std::vector<PeerNode> out;
  for (const auto& node : nodes) {
    if (node.name() == own_name) continue;
    PeerNode peer;
    peer.name = std::string(node.name());
    peer.pods = api::pod_ranges(node.json());
    peer.vtep_mac = std::string(node.annotation(kVtepMacAnnotation));
    peer.direct = node.annotation(kBackendAnnotation) == kHostGateway;
    peer.public_key = std::string(node.annotation(kPublicKeyAnnotation));
    peer.encrypted = node.annotation(kBackendAnnotation) == kWireGuard;
    if (peer.vtep_mac.empty()) {
      peer.vtep_mac = flannel_data(node, "vxlan", "VtepMAC");
      peer.public_key = flannel_data(node, "wireguard", "PublicKey");
      peer.encrypted = !peer.public_key.empty();
    }
    for (const auto& text : api::node_addresses(node, "InternalIP"))
      if (const auto address = IpAddress::parse(text)) peer.nodes.push_back(*address);
    for (const auto& text : api::node_addresses(node, "ExternalIP"))
      if (const auto address = IpAddress::parse(text)) peer.external.push_back(*address);
    const bool known = !peer.vtep_mac.empty() || !peer.public_key.empty();
    if (!peer.pods.empty() && known && !peer.nodes.empty()) out.push_back(std::move(peer));
  }
  std::sort(out.begin(), out.end(), [](const PeerNode& a, const PeerNode& b) { return a.name < b.name; });
  return out;
}

}  // namespace mk::kubelet
