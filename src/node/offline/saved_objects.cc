#include "offline/saved_objects.h"

#include "mk/api/resource.h"
#include "mk/api/volume_matching.h"
#include "mk/base/log.h"
#include "mk/kubelet/saved_pod.h"
#include "offline/start_rule.h"

namespace mk::node::offline {
namespace {

constexpr Log kLog("node");
constexpr std::size_t kHeldRecordsMax = 200;

// A record whose key starts with this lives as long as a pod of the node refers to that name.
std::string reference(std::string_view ns, std::string_view name) {
  return "@" + std::string(ns) + "/" + std::string(name) + "\n";
}

std::string reference_in(const std::string& key) {
  return key.substr(0, key.find('\n') + 1);
}

// Cluster DNS reads these two.
std::set<std::string> references_of_node() {
  return {reference("kube-system", "coredns-custom"), reference("kube-system", "mk-node-hosts")};
}

std::string retired_key(std::string_view pod_uid) {
  return reference("", pod_uid) + "retired";
}

std::string_view resource_of(std::string_view key) {
  if (key.starts_with('@')) key.remove_prefix(key.find('\n') + 1);
  return key.substr(0, key.find(' '));
}

bool is_secret(std::string_view key) {
  return resource_of(key) == "secrets" || resource_of(key) == "token";
}

// Every field of a pod's spec that names a ConfigMap or a Secret is called "name" or "secretName".
void add_references(const api::Json& value, std::string_view ns, std::set<std::string>& out) {
  if (const auto* items = value.if_array())
    for (const api::Json& item : *items) add_references(item, ns, out);
  if (const auto* fields = value.if_object()) {
    for (const char* field : {"name", "secretName"}) out.insert(reference(ns, api::str(value, field)));
    for (const auto& field : *fields) add_references(field.value(), ns, out);
  }
}

api::Json only(const api::Json& json, std::initializer_list<const char*> paths) {
  api::Json out = api::JsonObject();
  for (const char* path : paths)
    if (const api::Json* value = api::find(json, path)) api::set(out, path, *value);
  return out;
}

void keep_in_items(api::Json& json, const char* list, std::initializer_list<const char*> paths) {
  api::JsonArray items;
  for (const api::Json& item : api::list(json, list)) items.push_back(only(item, paths));
  api::set(json, list, std::move(items));
}

}  // namespace

std::string list_key(const api::Gvr& resource, const std::string& ns, const std::string& labels,
                     const std::string& fields) {
  constexpr std::string_view kByName = "metadata.name=";
  const bool of_pod = !ns.empty() && fields.starts_with(kByName);
  return (of_pod ? reference(ns, fields.substr(kByName.size())) : "") + resource.qualified() + " " + ns +
         "?" + labels + "?" + fields + "\n";
}

std::string own_pods_key(const std::string& node_name) {
  return list_key(api::resources::kPods, "", "", "spec.nodeName=" + node_name);
}

std::string get_key(const api::Gvr& resource, const api::Key& key) {
  if (resource.resource == "customresourcedefinitions") return resource.qualified() + " get " + key.name;
  for (const char* saved :
       {"configmaps", "secrets", "persistentvolumeclaims", "persistentvolumes", "runtimeclasses"})
    if (resource.resource == saved) return reference(key.ns, key.name) + resource.qualified() + " get";
  return "";
}

std::string token_key(const api::Object& request) {
  return reference("", request.text_at("spec.boundObjectRef.uid")) + "token " +
         api::to_json(only(request.json(), {"spec.audiences", "spec.expirationSeconds"}));
}

Journal& SavedObjects::journal() {
  if (!std::exchange(loaded_, true))
    if (const auto loaded = journal_.load(); !loaded.ok())
      kLog.warn("the node ignores its saved state and needs a server to start", "error",
                loaded.error().message());
  return journal_;
}

// The result omits what changes without consequence for a node. "" stands for a withheld Secret or token.
std::string SavedObjects::encode(const std::string& key, const api::Object& object) const {
  if (is_secret(key) && !secrets_ && !object.json().as_object().empty()) return "";
  api::Json json = object.json();
  const auto resource = resource_of(key);
  if (resource == "nodes") {
    api::erase(json, "status.images");
    keep_in_items(json, "status.conditions", {"type", "status"});
  } else if (resource == "pods" && !key.starts_with(own_pods_key(node_name_))) {  // peers of NetworkPolicies
    json = only(json, {"metadata.name", "metadata.namespace", "metadata.uid", "metadata.labels",
                       "spec.nodeName", "spec.hostNetwork", "spec.containers", "spec.initContainers",
                       "status.phase", "status.podIP", "status.podIPs"});
    for (const char* list : {"spec.containers", "spec.initContainers"})
      keep_in_items(json, list, {"ports", "restartPolicy"});
  } else if (key.starts_with("configmaps ??")) {  // the gateway lists all of them for the CAs of backends
    json = only(json, {"metadata.name", "metadata.namespace", "metadata.uid"});
    if (const auto* ca = api::object(object.json(), "data").if_contains("ca.crt"))
      api::set(json, "data", api::JsonObject{{"ca.crt", *ca}});
  }
  api::erase(json, "metadata.managedFields");
  // Every version from a server is newer, and a conditional write of a saved object is a conflict.
  api::set(json, "metadata.resourceVersion", "1");
  return api::to_json(json);
}

Result<void> SavedObjects::keep_secrets(bool keep) {
  secrets_ = keep;
  if (keep) return ok();
  for (const auto& key : journal().keys("")) {
    if (!is_secret(key)) continue;
    const api::Object saved = get(key);
    if (!saved || (resource_of(key) == "secrets" && saved.name().empty())) continue;
    journal().put(key, "");
    journal().request_compaction();
  }
  return journal().commit();
}

Result<void> SavedObjects::save(const Batch& batch) {
  const std::string own_pods = own_pods_key(node_name_);
  bool pods_left = batch.lists.contains(own_pods);
  for (const auto& list : batch.lists) {
    for (const auto& key : journal().keys(list)) journal().put(key, std::nullopt);
    journal().put(list, "");
  }
  for (const auto& [key, object] : batch.objects) {
    if (!object) {
      journal().put(key, std::nullopt);
      pods_left |= key.starts_with(own_pods);
    } else if (resource_of(key) == "token" && get(key)) {
      renewed_tokens_[key] = encode(key, object.open());
    } else {
      journal().put(key, encode(key, object.open()));
    }
  }
  if (pods_left) erase_unreferenced();
  const auto held = keys_to_hold();
  if (journal().staged_count() > held.size())
    for (auto& [key, token] : std::exchange(renewed_tokens_, {}))
      if (journal().get(key)) journal().put(key, std::move(token));
  return journal().commit(held);
}

void SavedObjects::add_references_of(const api::Object& pod, std::set<std::string>& out) {
  add_references(pod.part("spec"), pod.ns(), out);
  out.insert({reference("", pod.uid()), reference("", pod.text_at("spec.runtimeClassName"))});
  for (const auto source : api::corev1::Pod(pod).spec().volumes()) {
    const api::Key claim(std::string(pod.ns()), api::volume::claim_of_volume(pod.name(), source));
    out.insert(reference(claim.ns, claim.name));
    if (const api::Object volume = volume_of(claim)) out.insert(reference("", volume.name()));
  }
}

// Only new keys are held, so the file never keeps an outdated value.
std::set<std::string> SavedObjects::keys_to_hold() {
  const std::string own_pods = own_pods_key(node_name_);
  const auto new_keys = journal().new_keys();
  std::set<std::string> held, references;
  for (const auto& key : new_keys) {
    const api::Object pod = key.starts_with(own_pods) ? get(key) : api::Object();
    if (!pod || !runs_once(pod)) continue;
    held.insert(key);
    add_references_of(pod, references);
  }
  if (held.empty()) return held;
  std::set<std::string> needed = references_of_node();
  for (const auto& key : journal().keys(own_pods))
    if (const api::Object pod = held.contains(key) ? api::Object() : get(key)) add_references_of(pod, needed);
  for (const auto& key : new_keys)
    if (references.contains(reference_in(key)) && !needed.contains(reference_in(key))) held.insert(key);
  if (held.size() > kHeldRecordsMax) held.clear();
  return held;
}

void SavedObjects::erase_unreferenced() {
  std::set<std::string> used = references_of_node();
  for (const auto& key : journal().keys(own_pods_key(node_name_)))
    if (const api::Object pod = get(key)) add_references_of(pod, used);
  for (const auto& key : journal().keys("@"))
    if (!used.contains(reference_in(key))) journal().put(key, std::nullopt);
}

Result<void> SavedObjects::retire(const std::string& pod_uid) {
  journal().put(retired_key(pod_uid), "");
  const auto committed = journal().commit();
  return journal().on_disk() ? committed : ok();
}

api::Object SavedObjects::get(const std::string& key) {
  std::string text = journal().get(key).value_or("");
  return text.empty() ? api::Object() : api::Object(SharedBytes(std::move(text)));
}

api::Object SavedObjects::node() {
  return get(list_key(api::resources::kNodes, "", "", "") + node_name_);
}

api::Object SavedObjects::volume_of(const api::Key& claim) {
  const api::Object saved = get(get_key(api::volume::kClaims, claim));
  const api::Object volume =
      get(get_key(api::volume::kVolumes, api::Key("", std::string(saved.text_at("spec.volumeName")))));
  return volume.name().empty() ? api::Object() : volume;
}

api::Object SavedObjects::with_verdict(const api::Object& pod, const api::Object& node) {
  const auto volume = [&](const std::string& claim) {
    return volume_of(api::Key(std::string(pod.ns()), claim));
  };
  const std::string why =
      journal().get(retired_key(pod.uid())) ? "it has ended" : reason_to_wait(pod, node, volume);
  if (!why.empty()) kLog.info("a pod does not start without a server", "pod", pod.key().str(), "why", why);
  return pod.with([&why](api::Json& json) {
    api::set(json, kubelet::kSavedPodField,
             api::text(why.empty() ? kubelet::kSavedPodStarts : kubelet::kSavedPodWaits));
  });
}

std::optional<std::vector<api::Object>> SavedObjects::list(const std::string& key) {
  if (!journal().get(key)) return std::nullopt;
  const bool own_pods = key == own_pods_key(node_name_);
  const api::Object own_node = own_pods ? node() : api::Object();
  std::vector<api::Object> out;
  for (const auto& item : journal().keys(key)) {
    if (item == key) continue;
    const api::Object object = get(item);
    if (!object) return std::nullopt;
    out.push_back(own_pods ? with_verdict(object, own_node) : object);
  }
  return out;
}

std::optional<std::vector<std::string>> SavedObjects::pod_ips() {
  const auto keys = journal().keys(own_pods_key(node_name_));
  if (keys.empty() || !node()) return std::nullopt;
  std::vector<std::string> out;
  for (const auto& key : keys)
    if (const api::Object pod = get(key)) out.emplace_back(pod.text_at("status.podIP"));
  return out;
}

}  // namespace mk::node::offline
