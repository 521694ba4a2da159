#include "framework/types.h"

#include <algorithm>

#include "mk/api/conditions.h"
#include "mk/api/quantity.h"
#include "mk/api/raw_json.h"
#include "mk/api/volume_matching.h"
#include "mk/base/saturating.h"

namespace mk::scheduler {
namespace {
// What a container without requests is taken to need when nodes are ranked.
constexpr std::int64_t kAssumedMilliCpu = 100;
constexpr std::int64_t kAssumedMemory = 200LL << 20;

bool is_saturated(const Resources& sum) {
  return std::max({sum.milli_cpu, sum.memory, sum.ephemeral}) == INT64_MAX ||
         std::ranges::any_of(sum.extended, [](const auto& each) { return each.second == INT64_MAX; });
}
}  // namespace

void Resources::add(const Resources& other, int sign) {
  milli_cpu = saturating_add(milli_cpu, sign * other.milli_cpu);
  memory = saturating_add(memory, sign * other.memory);
  ephemeral = saturating_add(ephemeral, sign * other.ephemeral);
  pods = saturating_add(pods, sign * other.pods);
  for (const auto& [name, amount] : other.extended)
    extended[name] = saturating_add(extended[name], sign * amount);
}

void Resources::raise_to(const Resources& other) {
  milli_cpu = std::max(milli_cpu, other.milli_cpu);
  memory = std::max(memory, other.memory);
  ephemeral = std::max(ephemeral, other.ephemeral);
  for (const auto& [name, amount] : other.extended) extended[name] = std::max(extended[name], amount);
}

namespace {
std::optional<api::Quantity> quantity_of(const api::Json& value) {
  std::string text;
  if (value.is_string())
    text = value.get_string();
  else if (value.is_int64())
    text = std::to_string(value.get_int64());
  else
    return std::nullopt;
  auto parsed = api::Quantity::parse(text);
  return parsed.ok() ? std::optional(*parsed) : std::nullopt;
}
}  // namespace

Resources parse_resources(const api::JsonObject& list) {
  Resources made;
  for (const auto& field : list) {
    const auto amount = quantity_of(field.value());
    if (!amount) continue;
    const std::string_view name = field.key();
    if (name == "cpu")
      made.milli_cpu = amount->milli_value();
    else if (name == "memory")
      made.memory = amount->value();
    else if (name == "ephemeral-storage")
      made.ephemeral = amount->value();
    else if (name == "pods")
      made.pods = amount->value();
    else
      made.extended[std::string(name)] = amount->value();
  }
  return made;
}

namespace {

// `status` belongs to the same container or pod as `requests`. A resize that the node cannot grant reserves
// nothing.
Resources effective_requests(const api::Json& pod, const api::JsonObject& requests, const api::Json* status) {
  if (status == nullptr || api::find(*status, "resources") == nullptr) return parse_resources(requests);
  auto made = parse_resources(api::object(*status, "resources.requests"));
  made.raise_to(parse_resources(api::object(*status, "allocatedResources")));
  const auto* pending = api::find_condition(pod, "PodResizePending");
  if (pending == nullptr || api::str(*pending, "reason") != "Infeasible")
    made.raise_to(parse_resources(requests));
  return made;
}

Resources container_requests(const api::Json& pod, const api::Json& container, const api::JsonArray& statuses,
                             bool assume) {
  const api::Json* status = nullptr;
  for (const auto& each : statuses)
    if (api::str(each, "name") == api::str(container, "name")) status = &each;
  const auto& asked = api::object(container, "resources.requests");
  auto made = effective_requests(pod, asked, status);
  if (!assume) return made;
  if (!asked.contains("cpu") && made.milli_cpu == 0) made.milli_cpu = kAssumedMilliCpu;
  if (!asked.contains("memory") && made.memory == 0) made.memory = kAssumedMemory;
  return made;
}

Resources requests_of(const api::Json& pod, bool assume) {
  Resources total;
  for (const auto& container : api::list(pod, "spec.containers"))
    total.add(container_requests(pod, container, api::list(pod, "status.containerStatuses"), assume));
  Resources sidecars, init_peak;
  const api::JsonArray none;
  for (const auto& container : api::list(pod, "spec.initContainers")) {
    const bool is_sidecar = api::str(container, "restartPolicy") == "Always";
    auto asked = container_requests(
        pod, container, is_sidecar ? api::list(pod, "status.initContainerStatuses") : none, assume);
    if (is_sidecar) {
      sidecars.add(asked);
      total.add(asked);
      init_peak.raise_to(sidecars);
    } else {
      asked.add(sidecars);  // what already runs beside it
      init_peak.raise_to(asked);
    }
  }
  total.raise_to(init_peak);
  const auto& pod_level = api::object(pod, "spec.resources.requests");
  if (!pod_level.empty()) {
    const auto asked = effective_requests(pod, pod_level, api::find(pod, "status"));
    if (pod_level.contains("cpu")) total.milli_cpu = asked.milli_cpu;
    if (pod_level.contains("memory")) total.memory = asked.memory;
    for (const auto& [name, amount] : asked.extended)
      if (pod_level.contains(name)) total.extended[name] = amount;
  }
  total.add(parse_resources(api::object(pod, "spec.overhead")));
  total.pods = 1;
  return total;
}

}  // namespace

Resources pod_requests(const api::Json& pod) {
  return requests_of(pod, false);
}

bool tolerates(const std::vector<Toleration>& tolerations, const Taint& taint) {
  return std::any_of(tolerations.begin(), tolerations.end(), [&taint](const Toleration& toleration) {
    if (!toleration.effect.empty() && toleration.effect != taint.effect) return false;
    if (!toleration.key.empty() && toleration.key != taint.key) return false;
    return toleration.op == "Exists" || (!toleration.key.empty() && toleration.value == taint.value);
  });
}

bool HostPort::clashes(const HostPort& other) const {
  if (port != other.port || protocol != other.protocol) return false;
  const auto any = [](const std::string& address) {
    return address.empty() || address == "0.0.0.0" || address == "::";
  };
  return any(ip) || any(other.ip) || ip == other.ip;
}

namespace {

void parse_containers(PodTraits& info, const api::Json& pod) {
  const bool host_network = api::flag(pod, "spec.hostNetwork");
  const auto take = [&](const api::Json& container) {
    for (const auto& port : api::list(container, "ports")) {
      HostPort wanted;
      wanted.port = api::num(port, "hostPort", host_network ? api::num(port, "containerPort") : 0);
      wanted.ip = api::str(port, "hostIP");
      wanted.protocol = api::str(port, "protocol", "TCP");
      if (wanted.port > 0) info.ports.push_back(std::move(wanted));
    }
  };
  const auto add_image = [&](std::string_view name) {
    const bool has_version = name.find(':', name.rfind('/') + 1) != std::string_view::npos;
    info.images.push_back(std::string(name) + (has_version ? "" : ":latest"));
  };
  const auto add_container = [&](const api::Json& container, bool keeps_running) {
    if (keeps_running) take(container);
    add_image(api::str(container, "image"));
    for (const auto& rule : api::list(container, "restartPolicyRules"))
      if (api::str(rule, "action") == "RestartAllContainers") info.restarts_all_containers = true;
  };
  for (const auto& container : api::list(pod, "spec.containers")) add_container(container, true);
  for (const auto& container : api::list(pod, "spec.initContainers"))
    add_container(container, api::str(container, "restartPolicy") == "Always");
  info.containers = info.images.size();
  for (const auto& volume : api::list(pod, "spec.volumes"))
    if (const auto image = api::str(volume, "image.reference"); !image.empty()) add_image(image);
}

void parse_tolerations(PodTraits& info, const api::Json& pod) {
  for (const auto& entry : api::list(pod, "spec.tolerations")) {
    Toleration toleration;
    toleration.key = api::str(entry, "key");
    toleration.op = api::str(entry, "operator", "Equal");
    toleration.value = api::str(entry, "value");
    toleration.effect = api::str(entry, "effect");
    info.tolerations.push_back(std::move(toleration));
  }
}

// `traits` has the fields that come from the metadata and the containers.
std::string traits_id(const PodTraits& traits, const api::Json& pod) {
  std::string id;
  const auto add_number = [&id](auto number) { id.append(std::to_string(number)).push_back(' '); };
  const auto add_text = [&](std::string_view text) {
    add_number(text.size());
    id += text;
  };
  add_text(traits.controller_uid);
  add_text(traits.ns);
  for (const char* path : {"metadata.labels", "spec.tolerations", "spec.nodeSelector", "spec.affinity",
                           "spec.topologySpreadConstraints"}) {
    const auto* value = api::find(pod, path);
    add_text(value ? api::to_json(*value) : "");
  }
  for (const auto amount : {traits.requests.milli_cpu, traits.requests.memory, traits.requests.ephemeral,
                            traits.scored.milli_cpu, traits.scored.memory})
    add_number(amount);
  for (const auto size : {traits.requests.extended.size(), traits.ports.size(), traits.containers})
    add_number(size);
  for (const auto& [name, amount] : traits.requests.extended) {
    add_text(name);
    add_number(amount);
  }
  for (const auto& port : traits.ports) {
    add_text(port.ip + port.protocol);
    add_number(port.port);
  }
  for (const auto& image : traits.images) add_text(image);
  if (traits.restarts_all_containers) id += '!';
  return id;
}

std::shared_ptr<const PodTraits> read_traits(const api::Json& pod, TraitsPool* pool) {
  auto traits = std::make_shared<PodTraits>();
  traits->ns = api::str(pod, "metadata.namespace");
  if (const auto* owner = api::controller_of(pod)) {
    const auto kind = api::str(*owner, "kind");
    if (kind == "ReplicaSet" || kind == "ReplicationController" || kind == "StatefulSet")
      traits->controller_uid = api::str(*owner, "uid");
  }
  traits->requests = pod_requests(pod);
  traits->scored = requests_of(pod, true);
  parse_containers(*traits, pod);
  if (pool != nullptr) {
    auto& slot = pool->slot(traits_id(*traits, pod));
    if (auto known = slot.lock()) return known;
    slot = traits;
  }
  traits->labels = api::object(pod, "metadata.labels");
  parse_tolerations(*traits, pod);
  parse_affinity(*traits, pod);
  parse_spread(*traits, pod);
  return traits;
}

}  // namespace

std::weak_ptr<const PodTraits>& TraitsPool::slot(std::string id) {
  if (slots_.size() > purge_at_) {
    std::erase_if(slots_, [](const auto& each) { return each.second.expired(); });
    purge_at_ = 2 * slots_.size() + 16;
  }
  return slots_[std::move(id)];
}

void PodInfo::set_object(const api::Object& pod) const {
  object = pod;
  started = rt::parse_time(pod.text_at("status.startTime")).value_or(rt::WallTime::max());
}

PodPtr make_pod_info(const api::Object& pod, TraitsPool* pool) {
  auto info = std::make_shared<PodInfo>();
  const auto& json = pod.json();
  info->set_object(pod);
  info->fingerprint = fingerprint_of(pod);
  info->key = pod.key();
  info->uid = pod.uid();
  info->node = api::str(json, "spec.nodeName");
  info->nominated_node = api::str(json, "status.nominatedNodeName");
  info->traits = read_traits(json, pool);
  info->priority = api::num(json, "spec.priority");
  info->terminating = pod.deleting();
  info->never_preempts = api::str(json, "spec.preemptionPolicy") == "Never";
  info->gated = !api::list(json, "spec.schedulingGates").empty();
  for (const auto& volume : api::list(json, "spec.volumes")) {
    auto claim = api::volume::claim_of_volume(info->key.name, volume);
    if (!claim.empty())
      info->claims.push_back(PodVolume{std::move(claim), api::find(volume, "ephemeral") != nullptr});
  }
  if (auto devices = api::dra::claims_of(pod); devices.ok())
    info->devices = std::move(*devices);
  else
    info->gated = true;  // until the pod's status names the claims that are being made for it
  return info;
}

bool same_spec(const api::Object& before, const api::Object& after) {
  return api::raw_find(before.bytes(), "spec") == api::raw_find(after.bytes(), "spec");
}

void NodeInfo::set_node(const api::Object& node) {
  const auto& json = node.json();
  name = node.name();
  known = true;
  labels = api::object(json, "metadata.labels");
  unschedulable = api::flag(json, "spec.unschedulable");
  allocatable = parse_resources(api::object(json, "status.allocatable"));
  const auto& features = api::list(json, "status.declaredFeatures");
  can_restart_all_containers = std::find(features.begin(), features.end(),
                                         api::Json("RestartAllContainersOnContainerExits")) != features.end();
  taints.clear();
  for (const auto& entry : api::list(json, "spec.taints")) {
    taints.push_back(Taint{std::string(api::str(entry, "key")), std::string(api::str(entry, "value")),
                           std::string(api::str(entry, "effect"))});
  }
}

void NodeInfo::clear_node() {
  known = false;
  labels.clear();
  taints.clear();
  allocatable = Resources();
}

void NodeInfo::add_pod(const PodPtr& pod) {
  pods.push_back(pod);
  requested.add(pod->traits->requests);
  scored.add(pod->traits->scored);
  ports.insert(ports.end(), pod->traits->ports.begin(), pod->traits->ports.end());
}

bool NodeInfo::remove_pod(const std::string& uid) {
  const auto found =
      std::find_if(pods.begin(), pods.end(), [&uid](const PodPtr& pod) { return pod->uid == uid; });
  if (found == pods.end()) return false;
  const auto pod = *found;
  pods.erase(found);
  if (is_saturated(requested) || is_saturated(scored)) {  // a subtraction would not give the rest
    requested = scored = Resources();
    for (const auto& left : pods) {
      requested.add(left->traits->requests);
      scored.add(left->traits->scored);
    }
  } else {
    requested.add(pod->traits->requests, -1);
    scored.add(pod->traits->scored, -1);
  }
  if (pod->traits->ports.empty()) return true;
  ports.clear();
  for (const auto& left : pods)
    ports.insert(ports.end(), left->traits->ports.begin(), left->traits->ports.end());
  return true;
}

std::string NodeInfo::label(const std::string& key) const {
  const auto* value = labels.if_contains(key);
  return value && value->is_string() ? std::string(value->get_string()) : std::string();
}

}  // namespace mk::scheduler
