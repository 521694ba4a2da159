#include "mk/doctor/cluster.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::doctor {
namespace {

const api::Object& object_at(const std::map<std::string, api::Object, std::less<>>& index,
                             std::string_view key) {
  static const api::Object kAbsent;
  const auto found = index.find(key);
  return found == index.end() ? kAbsent : found->second;
}

std::string subject_text(std::string_view label, std::string_view ns, std::string_view name) {
  return fmt::format("{} {}{}{}", label, ns, ns.empty() ? "" : "/", name);
}

}  // namespace

std::span<const Collection> collections() {
  using enum Collection::Reading;
  static const Collection kAll[] = {
      {"servers", "", "", "", "/mk/v1/servers"},  // the first two need no quorum
      {"health", "", "", "", kHealthPath},
      {"nodes", "node", "v1", "Node", "nodes"},
      {"heartbeats", "", "", "", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"},
      {"pods", "pod", "v1", "Pod", "pods"},
      {"deployments", "deployment", "apps/v1", "Deployment", "deployments"},
      {"replicasets", "replicaset", "apps/v1", "ReplicaSet", "replicasets"},
      {"statefulsets", "statefulset", "apps/v1", "StatefulSet", "statefulsets"},
      {"daemonsets", "daemonset", "apps/v1", "DaemonSet", "daemonsets"},
      {"replicationcontrollers", "replicationcontroller", "v1", "ReplicationController",
       "replicationcontrollers"},
      {"jobs", "job", "batch/v1", "Job", "jobs"},
      {"cronjobs", "cronjob", "batch/v1", "CronJob", "cronjobs"},
      {"claims", "volume claim", "v1", "PersistentVolumeClaim", "persistentvolumeclaims"},
      {"volumes", "volume", "v1", "PersistentVolume", "persistentvolumes"},
      {"classes", "storageclass", "storage.k8s.io/v1", "StorageClass", "storageclasses"},
      {"services", "service", "v1", "Service", "services"},
      {"slices", "endpointslice", "discovery.k8s.io/v1", "EndpointSlice", "endpointslices"},
      {"ingresses", "ingress", "networking.k8s.io/v1", "Ingress", "ingresses"},
      {"networkpolicies", "networkpolicy", "networking.k8s.io/v1", "NetworkPolicy", "networkpolicies"},
      {"autoscalers", "autoscaler", "autoscaling/v2", "HorizontalPodAutoscaler", "horizontalpodautoscalers"},
      {"budgets", "poddisruptionbudget", "policy/v1", "PodDisruptionBudget", "poddisruptionbudgets"},
      {"namespaces", "namespace", "v1", "Namespace", "namespaces"},
      {"apiservices", "apiservice", "apiregistration.k8s.io/v1", "APIService", "apiservices"},
      {"requests", "certificate request", "certificates.k8s.io/v1", "CertificateSigningRequest",
       "certificatesigningrequests"},
      {"httproutes", "httproute", "gateway.networking.k8s.io/v1", "HTTPRoute", "httproutes"},
      {"mutatingwebhooks", "mutatingwebhookconfiguration", "admissionregistration.k8s.io/v1",
       "MutatingWebhookConfiguration", "mutatingwebhookconfigurations"},
      {"validatingwebhooks", "validatingwebhookconfiguration", "admissionregistration.k8s.io/v1",
       "ValidatingWebhookConfiguration", "validatingwebhookconfigurations"},
      {"certificates", "", "v1", "Secret", "secrets", kAlways, "type=kubernetes.io/tls"},
      {"damage", "", "", "", "/api/v1/namespaces/kube-system/configmaps", kAlways,
       "metadata.name=damaged-servers"},
      {"corefiles", "", "v1", "ConfigMap", "configmaps", kOnDemand, "metadata.name=coredns"},
      {"warnings", "", "v1", "Event", "events", kAlways, "type=Warning"},
      {"kills", "", "v1", "Event", "events", kOnDemand, "reason=Killing"},
      {"operations", "", "storage.mk.io/v1", "VolumeOperation", "volumeoperations", kOnDemand},
      {"configmaps", "configmap", "v1", "ConfigMap", "configmaps", kNamesOnDemand},
      {"secrets", "secret", "v1", "Secret", "secrets", kNamesOnDemand},
      {"serviceaccounts", "serviceaccount", "v1", "ServiceAccount", "serviceaccounts", kNamesOnDemand},
      {"ingressclasses", "ingressclass", "networking.k8s.io/v1", "IngressClass", "ingressclasses", kOnDemand},
      {"priorityclasses", "priorityclass", "scheduling.k8s.io/v1", "PriorityClass", "priorityclasses",
       kNamesOnDemand},
      {"runtimeclasses", "runtimeclass", "node.k8s.io/v1", "RuntimeClass", "runtimeclasses", kNamesOnDemand},
  };
  return kAll;
}

std::string Collection::path(std::string_view ns) const {
  std::string out = resource;
  if (!api_version.empty())
    out = fmt::format("/{}/{}/{}{}", api_version == "v1" ? "api" : "apis", api_version,
                      ns.empty() ? "" : "namespaces/" + url_encode(ns) + "/", resource);
  return field_selector.empty() ? out : out + "?fieldSelector=" + url_encode(field_selector);
}

void Cluster::add(const Collection& collection, api::JsonArray items) {
  auto& objects = lists_.try_emplace(collection.name, Listed{collection, {}}).first->second.objects;
  if (!collection.label.empty()) names_by_kind_[collection.api_version + collection.kind] = collection.name;
  for (api::Json& item : items) {
    if (!item.is_object()) continue;
    if (!collection.kind.empty()) {
      api::set(item, "apiVersion", api::text(collection.api_version));
      api::set(item, "kind", api::text(collection.kind));
      // Those of a ConfigMap or a Secret tell when it has changed.
      if (collection.name != "configmaps" && collection.name != "secrets")
        api::erase(item, "metadata.managedFields");
    }
    const api::Object& object = objects.emplace_back(SharedBytes(api::to_json(std::exchange(item, nullptr))));
    if (collection.label.empty()) continue;
    by_subject_[subject_text(collection.label, object.ns(), object.name())] = object;
    if (!object.uid().empty()) by_uid_[std::string(object.uid())] = object;
  }
  std::ranges::stable_sort(objects, {}, &api::Object::ns);
}

void Cluster::add(std::string_view name, api::JsonArray items) {
  const auto found = std::ranges::find(collections(), name, &Collection::name);
  MK_ASSERT(found != collections().end());
  add(*found, std::move(items));
}

bool Cluster::has(std::string_view collection) const {
  if (lists_.contains(collection)) return true;
  wanted_.emplace(collection);
  return false;
}

std::span<const api::Object> Cluster::all(std::string_view collection) const {
  if (!has(collection)) return {};
  return lists_.find(collection)->second.objects;
}

std::span<const api::Object> Cluster::in_namespace(std::string_view collection, std::string_view ns) const {
  const auto [first, last] = std::ranges::equal_range(all(collection), ns, {}, &api::Object::ns);
  return {first, last};
}

const api::Object& Cluster::find(std::string_view collection, std::string_view ns,
                                 std::string_view name) const {
  return find_subject(
      has(collection) ? subject_text(lists_.find(collection)->second.collection.label, ns, name) : "");
}

const api::Object& Cluster::find_subject(std::string_view subject) const {
  return object_at(by_subject_, subject);
}

const api::Object& Cluster::find_uid(std::string_view uid) const {
  return object_at(by_uid_, uid);
}

std::vector<const Collection*> Cluster::listed() const {
  std::vector<const Collection*> out;
  for (const auto& [name, list] : lists_)
    if (!list.collection.label.empty()) out.push_back(&list.collection);
  return out;
}

const Collection& Cluster::collection_of(const api::Object& object) const {
  return lists_.at(names_by_kind_.at(std::string(object.api_version()).append(object.kind()))).collection;
}

std::string Cluster::subject_of(const api::Object& object) const {
  return subject_text(collection_of(object).label, object.ns(), object.name());
}

Finding::Reference Cluster::reference_to(const api::Object& object) const {
  const Collection& from = collection_of(object);
  return {from.api_version, from.kind, from.resource, std::string(object.ns()), std::string(object.name())};
}

std::string_view Cluster::detail(const std::string& path) const {
  if (const auto found = details.find(path); found != details.end()) return found->second;
  wanted_.insert(path);
  return "";
}

const api::Json& Cluster::parsed_detail(const std::string& path) const {
  static const api::Json kNull;
  const std::string_view text = detail(path);
  if (text.empty()) return kNull;
  const auto [place, is_new] = parsed_details_.try_emplace(path);
  if (is_new) place->second = api::parse_json(text, charged_data()).value_or(nullptr);
  return place->second;
}

}  // namespace mk::doctor
