#include "restoring/object_rules.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/api/suspended_work.h"
#include "mk/base/strings.h"

namespace mk::backup {
namespace {

bool is_among(std::string_view text, std::initializer_list<std::string_view> all) {
  return std::ranges::find(all, text) != all.end();
}

// Whether a client has set the field, and not the API server.
bool has_author(const api::Object& saved, const std::string& field) {
  return std::ranges::any_of(api::list(saved.json(), "metadata.managedFields"),
                             [&field](const api::Json& each) {
                               return api::str(each, "subresource").empty() &&
                                      api::to_json(each).find("\"f:" + field + "\"") != std::string::npos;
                             });
}

// The keys may contain dots.
void erase_keys(api::Json& object, std::string_view map, std::initializer_list<std::string_view> keys) {
  api::JsonObject rest = api::object(object, map);
  std::size_t erased = 0;
  for (const std::string_view key : keys) erased += rest.erase(key);
  if (erased > 0) api::set(object, map, std::move(rest));
}

void renew_job(api::Json& out) {
  if (api::flag(out, "spec.manualSelector")) return;
  api::erase(out, "spec.selector");
  for (const std::string_view labels : {"metadata.labels", "spec.template.metadata.labels"})
    erase_keys(out, labels, {"controller-uid", "batch.kubernetes.io/controller-uid"});
}

void renew_subjects(api::Json& out, std::string_view from, const std::string& to) {
  api::JsonArray subjects = api::list(out, "subjects");
  for (api::Json& subject : subjects) {
    const std::string kind(api::str(subject, "kind")), name(api::str(subject, "name"));
    const std::string account = "system:serviceaccount:" + std::string(from) + ":";
    if (kind == "ServiceAccount" && api::str(subject, "namespace") == from)
      api::set(subject, "namespace", api::text(to));
    if (kind == "User" && name.starts_with(account))
      api::set(subject, "name", api::text("system:serviceaccount:" + to + ":" + name.substr(account.size())));
    if (kind == "Group" && name == "system:serviceaccounts:" + std::string(from))
      api::set(subject, "name", api::text("system:serviceaccounts:" + to));
  }
  if (!subjects.empty()) api::set(out, "subjects", std::move(subjects));
}

// A Job that had not ended in the backup may have ended since.
bool needs_suspension(std::string_view resource, const api::Object& saved) {
  return resource == "jobs.batch" && !api::flag(saved.json(), "spec.suspend");
}

bool has_job_ended(const api::Json& job) {
  return std::ranges::any_of(api::list(job, "status.conditions"), [](const api::Json& each) {
    return is_among(api::str(each, "type"), {"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"}) &&
           api::str(each, "status") == "True";
  });
}

}  // namespace

ObjectStage stage_of_resource(std::string_view resource) {
  using enum ObjectStage;
  if (is_among(resource,
               {"events", "events.events.k8s.io", "leases.coordination.k8s.io",
                "csistoragecapacities.storage.k8s.io", "podcertificaterequests.certificates.k8s.io"}))
    return kNever;
  if (is_among(resource, {"serviceaccounts", "secrets", "configmaps", "roles.rbac.authorization.k8s.io"}))
    return kConfiguration;
  if (resource == "persistentvolumeclaims") return kClaims;
  if (is_among(resource, {"limitranges", "networkpolicies.networking.k8s.io"})) return kRestrictions;
  if (resource == "resourcequotas") return kQuotas;
  if (is_among(resource, {"pods", "replicationcontrollers", "jobs.batch", "cronjobs.batch"}) ||
      resource.ends_with(".apps"))
    return kWorkloads;
  const bool is_builtin = std::ranges::any_of(
      api::builtin_resources(),
      [resource](const api::ResourceInfo& each) { return each.gvr.qualified() == resource; });
  return is_builtin ? kServices : kCustom;
}

std::vector<std::string> in_restoring_order(const std::set<std::string>& resources) {
  std::vector<std::string> out(resources.begin(), resources.end());
  std::erase_if(out, [](const std::string& each) { return stage_of_resource(each) == ObjectStage::kNever; });
  // The Secret of a token is deleted unless its ServiceAccount exists.
  std::ranges::stable_sort(out, {}, [](const std::string& each) {
    return std::pair(stage_of_resource(each), each != "serviceaccounts");
  });
  return out;
}

ObjectEffect effect_of(std::string_view resource, const api::Object& saved) {
  if (stage_of_resource(resource) == ObjectStage::kWorkloads) return ObjectEffect::kRuns;
  const bool is_passive =
      is_among(resource, {"configmaps", "secrets", "serviceaccounts", "persistentvolumeclaims", "limitranges",
                          "resourcequotas", "podtemplates", "poddisruptionbudgets.policy"}) ||
      (resource == "services" && !is_published_service(saved));
  return is_passive ? ObjectEffect::kNone : ObjectEffect::kOpens;
}

bool is_published_service(const api::Object& service) {
  return is_among(api::str(service.json(), "spec.type"), {"NodePort", "LoadBalancer"}) ||
         !api::list(service.json(), "spec.externalIPs").empty();
}

std::string why_not_starting(std::string_view resource, const api::Object& workload) {
  if (needs_suspension(resource, workload))
    return "it is suspended, because it may have done its work; `mk doctor` shows how to resume it";
  if (api::flag(workload.json(), "spec.paused"))
    return "it is paused, and has no pods until `kubectl rollout resume`";
  if (api::flag(workload.json(), "spec.suspend")) return "it is suspended, as it was";
  const api::Json* replicas = api::object(workload.json(), "spec").if_contains("replicas");
  return replicas != nullptr && *replicas == 0 ? "it has no replicas, as before" : "";
}

bool has_controller(const api::Object& object) {
  return api::controller_of(object.json()) != nullptr;
}

bool is_named_by(std::string_view word, std::string_view resource, const api::Object& saved) {
  const std::size_t slash = word.find('/');
  if (slash == std::string_view::npos || word.substr(slash + 1) != saved.name()) return false;
  const std::size_t dot = std::min(resource.find('.'), resource.size());
  std::vector<std::string> spellings{std::string(resource.substr(0, dot)), to_lower(saved.kind())};
  if (const auto* builtin = api::find_builtin(api::parse_gvk(saved.api_version(), saved.kind())))
    spellings.insert(spellings.end(), builtin->short_names.begin(), builtin->short_names.end());
  const std::string kind = to_lower(word.substr(0, slash));
  return std::ranges::any_of(spellings, [&](const std::string& each) {
    return kind == each || kind == each + std::string(resource.substr(dot));
  });
}

std::string why_left_out(std::string_view resource, const api::Object& saved, std::string_view ns) {
  const api::Json& json = saved.json();
  const api::Json* controller = api::controller_of(json);
  const std::string_view owner = controller == nullptr ? "" : api::str(*controller, "kind");
  if (saved.deleting()) return "it was being deleted";
  if ((resource == "pods" && !owner.empty()) || (resource == "jobs.batch" && owner == "CronJob") ||
      (resource == "replicasets.apps" && owner == "Deployment") ||
      (resource == "controllerrevisions.apps" && is_among(owner, {"StatefulSet", "DaemonSet"})) ||
      (resource == "endpointslices.discovery.k8s.io" && is_among(owner, {"Service", "Endpoints"})) ||
      (is_among(resource, {"persistentvolumeclaims", "resourceclaims.resource.k8s.io"}) && owner == "Pod"))
    return "its " + std::string(owner) + " creates what it needs";
  if ((resource == "endpoints" && saved.find_label("endpoints.kubernetes.io/managed-by")) ||
      (resource == "configmaps" && saved.name() == "kube-root-ca.crt"))
    return "mk creates it";
  if (resource == "pods" && saved.find_annotation("kubernetes.io/config.mirror"))
    return "its node creates it";
  if ((resource == "pods" && api::has_ended(saved)) || (resource == "jobs.batch" && has_job_ended(json)))
    return "it had ended";
  if (resource == "pods" && is_among(api::str(json, "spec.restartPolicy"), {"Never", "OnFailure"}))
    return "it runs only once, and may have done its work";
  if (resource == "helmcharts.helm.cattle.io" && ns != saved.ns() &&
      api::object(json, "spec").contains("targetNamespace"))
    return "its targetNamespace has the release of the original";
  return "";
}

bool is_ranked_by_age(std::string_view resource, const api::Object& saved) {
  if (resource == "services")
    return api::corev1::Service(saved).spec().type() == api::corev1::ServiceType::kLoadBalancer;
  return resource == "ingresses.networking.k8s.io" || resource.ends_with(".gateway.networking.k8s.io") ||
         resource.find(".traefik.") != std::string_view::npos;
}

api::Json renewed_object(std::string_view resource, const api::Object& saved, const std::string& ns) {
  api::Json out = saved.json();
  api::erase(out, "status");
  erase_keys(out, "metadata",
             {"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
              "deletionGracePeriodSeconds", "selfLink", "ownerReferences", "managedFields"});
  api::set(out, "metadata.namespace", api::text(ns));
  if (resource == "jobs.batch") renew_job(out);
  if (needs_suspension(resource, saved)) {
    api::JsonObject annotations = api::object(out, "metadata.annotations");
    annotations[api::kSuspendedByRestore] = "true";
    api::set(out, "metadata.annotations", std::move(annotations));
    api::set(out, "spec.suspend", true);
  }
  if (resource == "rolebindings.rbac.authorization.k8s.io") renew_subjects(out, saved.ns(), ns);
  if (resource == "pods") {
    erase_keys(out, "spec", {"priority", "ephemeralContainers"});
    if (!has_author(saved, "nodeName")) api::erase(out, "spec.nodeName");
  }
  if (resource == "secrets" && api::str(out, "type") == "kubernetes.io/service-account-token") {
    erase_keys(out, "metadata.annotations", {"kubernetes.io/service-account.uid"});
    erase_keys(out, "data", {"token", "ca.crt", "namespace"});
  }
  if (resource == "persistentvolumeclaims" && saved.find_annotation("pv.kubernetes.io/bind-completed")) {
    api::erase(out, "spec.volumeName");
    erase_keys(out, "metadata.annotations",
               {"pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller",
                "volume.kubernetes.io/selected-node", "volume.kubernetes.io/storage-provisioner",
                "volume.beta.kubernetes.io/storage-provisioner"});
  }
  return out;
}

}  // namespace mk::backup
