#include "selection.h"

#include <algorithm>

#include "changes.h"
#include "mk/api/resource.h"
#include "mk/base/strings.h"
#include "mk/controller/adopted_chart.h"

namespace mk::migration {
namespace {

constexpr std::string_view kOwnerKind = "objectset.rio.cattle.io/owner-gvk",
                           kOwnerName = "objectset.rio.cattle.io/owner-name",
                           kOwnerNamespace = "objectset.rio.cattle.io/owner-namespace",
                           kRelease = "meta.helm.sh/release-name",
                           kReleaseNamespace = "meta.helm.sh/release-namespace",
                           kBalancedService = "svccontroller.k3s.cattle.io/svcname",
                           kBalancedNamespace = "svccontroller.k3s.cattle.io/svcnamespace",
                           kServedName = "listener.cattle.io/cn-";

// Files of k3s' folder "manifests" and what they install. "rolebindings" stays, as workers that still run k3s
// need it, and so does "runtimes": its RuntimeClasses are names.
constexpr std::pair<std::string_view, const char*> kAddons[] = {
    {"coredns", "CoreDNS"},
    {"local-storage", "local-path-provisioner"},
    {"traefik", "Traefik"},
    {"traefik-crd", "Traefik"},
    {"gateway-api-crd", "the Gateway API"},
    {"metrics-server", "metrics-server"},
    {"ccm", "the cloud controller"},
    {"aggregated-metrics-reader", "metrics-server"},
    {"auth-delegator", "metrics-server"},
    {"auth-reader", "metrics-server"},
    {"metrics-apiservice", "metrics-server"},
    {"metrics-server-deployment", "metrics-server"},
    {"metrics-server-service", "metrics-server"},
    {"resource-reader", "metrics-server"}};

constexpr const char* kUnnamed = "-";  // left out, and not worth a word

std::string component_of_addon(const std::string& name) {
  for (const auto& [addon, component] : kAddons)
    if (addon == name) return component;
  return "";
}

// The user can define such objects in the values of Traefik's chart, and routes refer to them.
bool is_from_chart_values(const K3sObject& object) {
  if (object.annotation("helm.sh/resource-policy") == "keep") return false;  // it is kept and named anyway
  if (object.resource.group == "traefik.io")
    return object.name() != "traefik-dashboard" && object.name() != "traefik-healthcheck";
  const bool is_custom =
      api::find_builtin(object.resource) == nullptr && object.resource.group != "gateway.networking.k8s.io";
  return is_custom || object.is("secrets") || object.is("configmaps") ||
         object.is("ingresses.networking.k8s.io");
}

std::string chart_of(const K3sObject& object) {
  if (object.annotation(kOwnerKind).ends_with("Kind=HelmChart"))
    return object.annotation(kOwnerNamespace) + "/" + object.annotation(kOwnerName);
  if (object.is("secrets") && object.text("type") == "helm.sh/release.v1")
    return object.ns() + "/" + object.label("name");
  const std::string release = object.annotation(kRelease);
  return release.empty() || is_from_chart_values(object)
             ? ""
             : object.annotation(kReleaseNamespace) + "/" + release;
}

// What k3s' and Kubernetes' programs keep for themselves, and mk's write anew.
bool is_scratch(const K3sObject& object) {
  const std::string name = object.name();
  const bool system = object.ns() == "kube-system";
  // Which address is whose stands in the Services.
  if (object.is("ipaddresses.networking.k8s.io")) return object.text("spec.parentRef.resource") == "services";
  if (object.is("leases.coordination.k8s.io"))
    return object.ns() == "kube-node-lease" ||
           (system && (name.starts_with("k3s") || name.starts_with("apiserver-") ||
                       name == "kube-scheduler" || name == "kube-controller-manager"));
  if (object.is("events") || object.is("events.events.k8s.io") || object.is("addons.k3s.cattle.io") ||
      object.is("etcdsnapshotfiles.k3s.cattle.io"))
    return true;
  if (object.is("apiservices.apiregistration.k8s.io"))
    return !object.label("kube-aggregator.kubernetes.io/automanaged").empty();
  if (object.is("pods")) return !object.annotation("kubernetes.io/config.mirror").empty();
  if (object.is("secrets")) return system && name == "k3s-serving";
  if (object.is("configmaps"))
    return system && (name == "extension-apiserver-authentication" || name.starts_with("k3s-etcd-snapshot"));
  return false;
}

std::string id_of(const K3sObject& object) {
  return object.resource.qualified() + "/" + object.ns() + "/" + object.name();
}

bool is_definition(const K3sObject& object) {
  return object.is("customresourcedefinitions.apiextensions.k8s.io");
}

// Without its claim a volume is reclaimed. Definitions are left to the rule that keeps those in use.
bool holds_data(const K3sObject& object) {
  return object.is("persistentvolumeclaims") || object.is("persistentvolumes") ||
         (object.annotation("helm.sh/resource-policy") == "keep" && !is_definition(object));
}

}  // namespace

std::string Selection::packaged_as(const K3sObject& object) const {
  if (!object.annotation(kOwnerKind).ends_with("Kind=Addon")) return "";
  const std::string addon = object.annotation(kOwnerName);
  if (keep_traefik_ && (addon.starts_with("traefik") || addon == "gateway-api-crd")) return "";
  // mk reads the same settings.
  const bool is_setting = object.is("storageclasses.storage.k8s.io") ||
                          object.name() == "local-path-config" ||
                          object.is("helmchartconfigs.helm.cattle.io");
  return is_setting ? "" : component_of_addon(addon);
}

void Selection::note(const K3sObject& object) {
  const std::string full_name = object.ns() + "/" + object.name();
  if (const std::string service = object.label(kBalancedService);
      !service.empty() && object.is("daemonsets.apps"))
    balanced_.insert(object.label(kBalancedNamespace) + "/" + service);
  if (object.is("helmcharts.helm.cattle.io") && !packaged_as(object).empty())
    packaged_charts_.insert(full_name);
  if (object.is("jobs.batch") && api::num(object.json, "status.succeeded") > 0)
    succeeded_jobs_.insert(full_name);
  if (object.is("helmchartconfigs.helm.cattle.io"))
    config_generations_[full_name] = api::num(object.json, "metadata.generation");
  if (full_name != "kube-system/k3s-serving") return;
  for (const auto& [key, value] : api::object(object.json, "metadata.annotations"))
    if (std::string_view(key).starts_with(kServedName) && value.is_string())
      served_names_.emplace(std::string_view(value.get_string()));
}

void Selection::see(const K3sObject& object) {
  note(object);
  Seen seen;
  seen.id = id_of(object);
  seen.uid = object.text("metadata.uid");
  seen.component = is_scratch(object) ? kUnnamed : packaged_as(object);
  if (seen.component.empty() && !object.label(kBalancedService).empty()) seen.component = "klipper-lb";
  seen.chart = chart_of(object);
  seen.holds_data = holds_data(object) && !is_scratch(object);
  for (const auto& owner : api::list(object.json, "metadata.ownerReferences"))
    seen.owners.emplace_back(api::str(owner, "uid"));
  if (is_definition(object)) {
    seen.defines = object.name();
    if (seen.defines.ends_with(".k3s.cattle.io") || seen.defines.ends_with(".helm.cattle.io"))
      seen.component = kUnnamed;
  }
  seen.kind = object.resource.qualified();
  if (seen.kind == "services") seen.service = object.ns() + "/" + object.name();
  seen_.push_back(std::move(seen));
}

void Selection::settle() {
  std::map<std::string, std::string> component_of;  // by uid
  for (auto& each : seen_) {
    if (each.component.empty() && packaged_charts_.contains(each.chart)) each.component = "Traefik";
    if (!each.component.empty() && !each.holds_data) component_of[each.uid] = each.component;
  }
  // What belongs to them goes with them: the pods of a Deployment, by its ReplicaSets.
  for (bool more = true; more;) {
    more = false;
    for (auto& each : seen_) {
      const auto is_gone = [&](const std::string& owner) { return component_of.contains(owner); };
      if (!each.component.empty() || each.owners.empty() ||
          !std::all_of(each.owners.begin(), each.owners.end(), is_gone))
        continue;
      each.component = component_of[each.owners.front()];
      if (!each.holds_data) component_of[each.uid] = each.component;
      more = true;
    }
  }
  std::set<std::string> in_use;
  for (const auto& each : seen_)
    if (each.component.empty() || each.holds_data) in_use.insert(each.kind);
  for (const auto& each : seen_) {
    if (each.component.empty() || in_use.contains(each.defines)) continue;
    if (each.holds_data) {
      kept_[each.id] = each.component;
      continue;
    }
    gone_[each.id] = each.component;
    gone_uids_.insert(each.uid);
    if (!each.service.empty()) gone_["endpoints/" + each.service] = each.component;
    if (each.component != kUnnamed) components_.insert(each.component);
  }
  seen_.clear();
}

// The garbage collector would delete an object whose owners were left out.
void Selection::keep_without_component(K3sObject& object, const std::string& component) {
  api::JsonArray owners;
  for (const auto& owner : api::list(object.json, "metadata.ownerReferences"))
    if (!gone_uids_.contains(std::string(api::str(owner, "uid")))) owners.push_back(owner);
  api::erase(object.json, "metadata.ownerReferences");
  if (!owners.empty()) api::set(object.json, "metadata.ownerReferences", std::move(owners));
  kept_names_.push_back(std::string(object.text("kind")) + " " + api::Key(object.ns(), object.name()).str() +
                        (component == kUnnamed ? "" : " of " + component));
}

void Selection::adopt_release(K3sObject& chart) {
  if (!succeeded_jobs_.contains(chart.ns() + "/helm-install-" + chart.name())) return;
  auto annotations = api::object(chart.json, "metadata.annotations");
  annotations[controller::kAdoptedChart] = api::text(controller::adoption_request(
      api::num(chart.json, "metadata.generation"), config_generations_[chart.full_name()]));
  api::set(chart.json, "metadata.annotations", std::move(annotations));
}

// k3s stores this default, so it cannot be told from the owner's choice.
void Selection::drop_reinstall(K3sObject& object) {
  if (object.text("spec.failurePolicy") != "reinstall") return;
  api::erase(object.json, "spec.failurePolicy");
  notes_.push_back(object.title() +
                   ": its failurePolicy reinstall is removed, because a failed upgrade would delete the "
                   "chart's claims");
}

std::string Selection::component_of(const K3sObject& object) const {
  const std::string& component = gone_.at(id_of(object));
  return component == kUnnamed ? "" : component;
}

bool Selection::take(K3sObject& object) {
  if (gone_.contains(id_of(object))) return false;
  if (const auto kept = kept_.find(id_of(object)); kept != kept_.end())
    keep_without_component(object, kept->second);
  if (object.is("helmcharts.helm.cattle.io")) adopt_release(object);
  if (object.resource.group == "helm.cattle.io") drop_reinstall(object);
  change_for_mk(object, balanced_.contains(object.ns() + "/" + object.name()));
  return true;
}

std::vector<std::string> Selection::idle() const {
  std::vector<std::string> out = notes_;
  for (const auto& name : kept_names_)
    out.push_back(name + ": it is kept with its data; delete it when you no longer need it");
  return out;
}

}  // namespace mk::migration
