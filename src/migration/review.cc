#include "review.h"

#include "mk/compat/k3s_inputs.h"
#include "mk/compat/longhorn.h"
#include "mk/controller/adopted_chart.h"
#include "mk/dns/review.h"
#include "mk/gateway/dns_provider.h"
#include "mk/gateway/review.h"

namespace mk::migration {

void ObjectReview::see_settings(const K3sObject& object) {
  const std::string title = object.title();
  if (title == "ConfigMap kube-system/coredns-custom") {
    remarks_.notes.push_back(title + ": mk's DNS server reads it");
    for (const auto& problem : dns::review(api::Object(object.json))) {
      const bool only_observes =
          problem.find(": log: ") != std::string::npos || problem.find(": prometheus: ") != std::string::npos;
      (only_observes ? remarks_.notes : remarks_.losses).push_back(title + ": " + problem);
    }
  } else if (title == "HelmChartConfig kube-system/traefik") {
    about_traefik_.notes.push_back(title + ": mk's gateway reads its values");
  } else if (object.is("deployments.apps")) {
    if (const api::Object deployment(object.json); compat::lacks_longhorn_kubelet_directory(deployment))
      remarks_.notes.push_back(title + ": " + std::string(compat::kLonghornKubeletProblem) +
                               ". The driver that is installed keeps working");
  } else if (object.is("helmcharts.helm.cattle.io")) {
    remarks_.notes.push_back(title + (object.annotation(controller::kAdoptedChart).empty()
                                          ? ": it has no Job that succeeded, so mk runs Helm for it"
                                          : ": mk adopts the release without running Helm"));
  }
  // An object of a component comes along only if the owner has installed that component.
  if (api::find(object.json, "metadata.annotations") != nullptr)
    for (const compat::K3sUse& each : compat::k3s_uses_without_effect(api::Object(object.json)))
      if (each.input->component.empty()) remarks_.notes.push_back(title + ": " + each.message());
}

void ObjectReview::see_converted(const K3sObject& object) {
  see_settings(object);
  if (gateway::is_reviewed(object.resource.qualified()) && object.text("type") != "helm.sh/release.v1")
    for_gateway_.emplace_back(object.json);
  if (object.is("ingressclasses.networking.k8s.io")) ingress_classes_.insert(object.name());
  if (object.resource.group == "traefik.containo.us")
    about_traefik_.losses.push_back(object.title() +
                                    ": mk's gateway reads the group traefik.io, not traefik.containo.us");
  if (object.is("persistentvolumes"))
    volume_of_claim_[std::string(object.text("spec.claimRef.namespace"))
                         .append("/")
                         .append(object.text("spec.claimRef.name"))] =
        api::str(object.json, "spec.local.path", object.text("spec.hostPath.path"));
  if (object.resource.group != "gateway.networking.k8s.io") return;
  if (const std::string name(object.text("spec.gatewayClassName")); !name.empty())
    children_.emplace("GatewayClass " + name, object.title());
  if (object.text("spec.controllerName") == "traefik.io/gateway-controller")
    dropped_parents_.push_back(object.title());
  for (const auto& parent : api::list(object.json, "spec.parentRefs"))
    children_.emplace(std::string(api::str(parent, "kind", "Gateway")) + " " +
                          std::string(api::str(parent, "namespace", object.text("metadata.namespace"))) +
                          "/" + std::string(api::str(parent, "name")),
                      object.title());
}

void ObjectReview::see_part_of_traefik(const K3sObject& object) {
  replaces_traefik_ = true;
  if (object.resource.group == "gateway.networking.k8s.io") dropped_parents_.push_back(object.title());
  if (object.is("ingressclasses.networking.k8s.io") &&
      object.annotation("ingressclass.kubernetes.io/is-default-class") == "true")
    traefik_default_since_ = object.text("metadata.creationTimestamp");
  if (!object.is("pods")) return;
  for (const auto& volume : api::list(object.json, "spec.volumes")) {
    if (const std::string claim(api::str(volume, "persistentVolumeClaim.claimName")); !claim.empty())
      traefik_claims_.push_back(object.ns() + "/" + claim);
    if (api::find(volume, "emptyDir") != nullptr)
      traefik_empty_dirs_.push_back("/var/lib/kubelet/pods/" + std::string(object.text("metadata.uid")) +
                                    "/volumes/kubernetes.io~empty-dir/" +
                                    std::string(api::str(volume, "name")));
  }
}

// Among several default classes the newest one counts, so the class keeps the age of Traefik's.
std::optional<K3sObject> ObjectReview::inherited_class() const {
  if (!traefik_default_since_ || ingress_classes_.empty()) return std::nullopt;
  K3sObject out{{"networking.k8s.io", "v1", "ingressclasses"},
                gateway::default_class_for(for_gateway_).json()};
  if (ingress_classes_.contains(out.name())) return std::nullopt;
  api::set(out.json, "metadata.creationTimestamp", api::text(*traefik_default_since_));
  return out;
}

bool ObjectReview::used_acme() const {
  return replaces_traefik_ && gateway::names_certificate_resolver(for_gateway_);
}

std::vector<std::string> ObjectReview::traefik_volumes() const {
  if (!replaces_traefik_) return {};
  std::vector<std::string> out = traefik_empty_dirs_;
  for (const auto& claim : traefik_claims_)
    if (const auto found = volume_of_claim_.find(claim);
        found != volume_of_claim_.end() && !found->second.empty())
      out.push_back(found->second);
  return out;
}

void ObjectReview::report_gateway(Remarks& out) const {
  const auto before = out.losses.size();
  out.notes.insert(out.notes.end(), about_traefik_.notes.begin(), about_traefik_.notes.end());
  out.losses.insert(out.losses.end(), about_traefik_.losses.begin(), about_traefik_.losses.end());
  for (const auto& finding : gateway::review(for_gateway_))
    (finding.kind == gateway::Diagnostic::Kind::kRefused ? out.losses : out.notes)
        .push_back(std::string(finding.about.kind()) + " " + finding.about.key().str() + ": " +
                   finding.message);
  // The imported certificates would hide until their renewal that no further one can be ordered.
  if (const auto trial = gateway::try_dns_provider(for_gateway_)) {
    using Verdict = gateway::ProviderTrial::Verdict;
    const bool is_loss = trial->verdict == Verdict::kNoProvider || trial->verdict == Verdict::kFailed;
    (is_loss ? out.losses : out.notes).push_back("Certificates by DNS-01: " + trial->message);
  }
  if (inherited_class()) out.notes.emplace_back("IngressClass mk: it is the default class, as traefik was");
  // Traefik serves an Ingress without a class, whichever class is the default.
  if (!traefik_default_since_ && !ingress_classes_.empty())
    for (const auto& each : for_gateway_)
      if (gateway::lacks_class(each))
        out.losses.push_back("Ingress " + each.key().str() +
                             ": it has no class, and mk is not the default class; set its ingressClassName "
                             "to traefik");
  for (const auto& parent : dropped_parents_) {
    out.notes.push_back(parent + ": it ends with Traefik; mk's GatewayClass is named mk");
    for (auto [child, end] = children_.equal_range(parent); child != end; ++child)
      out.losses.push_back(child->second + ": it is not served without " + parent);
  }
  if (out.losses.size() > before)
    out.notes.emplace_back("--keep-traefik keeps Traefik running as a HelmChart, instead of mk's gateway");
}

void ObjectReview::report(Remarks& out) const {
  out.notes.insert(out.notes.end(), remarks_.notes.begin(), remarks_.notes.end());
  out.losses.insert(out.losses.end(), remarks_.losses.begin(), remarks_.losses.end());
  if (replaces_traefik_) report_gateway(out);
}

}  // namespace mk::migration
