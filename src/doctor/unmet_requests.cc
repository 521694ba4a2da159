#include <fmt/format.h>

#include <algorithm>

#include "mk/api/second_networks.h"
#include "mk/compat/add_ons.h"
#include "route_backends.h"
#include "rules.h"

// What objects ask for, and neither mk nor an installed controller does.
namespace mk::doctor {
namespace {

constexpr const char* kAnnotatedCollections[] = {"pods",        "services",     "ingresses", "claims",
                                                 "deployments", "statefulsets", "daemonsets"};
constexpr const char* kOtherRoutes[] = {
    "grpcroutes.gateway.networking.k8s.io", "tlsroutes.gateway.networking.k8s.io",
    "tcproutes.gateway.networking.k8s.io", "udproutes.gateway.networking.k8s.io"};

// The objects that have had the time to be handled.
auto settled(const Cluster& cluster, const char* collection) {
  return std::views::filter(cluster.all(collection), [&cluster](const Object& each) {
    return !each.deleting() && age_of(cluster, each) > kPatience;
  });
}

// Objects of one namespace with the same text make one finding.
class Notes {
 public:
  explicit Notes(const Cluster& cluster) : cluster_(cluster) {}

  void add(const Object& object, const FindingReason& reason, const std::string& what) {
    auto found = groups_.find({object.ns(), what});
    if (found != groups_.end()) {
      found->second.second.push_back(cluster_.subject_of(object));
    } else if (allowance_.covers(object)) {
      allowance_.spend(object);
      groups_.try_emplace({object.ns(), what},
                          finding_about(cluster_, object, reason, {what, describe(object)}),
                          Report::Subjects());
    }
  }

  void move_to(Report& report) {
    for (auto& [key, group] : groups_) report.add(std::move(group.first), {}, group.second);
  }

 private:
  const Cluster& cluster_;
  ExplanationAllowance allowance_;
  std::map<std::pair<std::string_view, std::string>, std::pair<Finding, Report::Subjects>> groups_;
};

// Multus records the interfaces that it has created. It may be installed, but not on this pod's node.
bool lacks_second_network(corev1::Pod pod) {
  return pod.status().phase().text() == "Running" && api::asks_for_second_network(pod) &&
         !pod.metadata().annotations().contains("k8s.v1.cni.cncf.io/network-status");
}

void examine_annotations(const Cluster& cluster, Notes& notes) {
  compat::InstalledAddOns installed;
  for (const Object& pod : cluster.all("pods")) installed.add_pod(pod);
  for (const char* collection : kAnnotatedCollections)
    for (const Object& object : settled(cluster, collection))
      for (const std::string& what : installed.unmet_requests(object))
        notes.add(object, "AnnotationIgnored", what);
  for (const Object& pod : settled(cluster, "pods"))
    if (lacks_second_network(pod))
      notes.add(
          pod, "SecondNetworkMissing",
          fmt::format("it runs without the networks in {}, because Multus did not connect it on node {}",
                      api::kNetworksAnnotation, corev1::Pod(pod).spec().node_name()));
}

// The spec of a pod does not change, so what its node has said of it holds as long as the pod exists.
void examine_pod_events(const Cluster& cluster, Notes& notes) {
  std::set<std::pair<std::string_view, std::string_view>> seen;
  for (const corev1::Event event : cluster.all("warnings")) {
    const auto about = event.involved_object();
    const Object& pod = cluster.find_uid(about.uid());
    if (pod && pod.kind() == "Pod" && event.reason().ends_with("Ignored") &&
        event.source().component() == "kubelet" && may_speak_for(event, pod.ns()) &&
        seen.emplace(pod.uid(), event.message()).second)
      notes.add(pod, "FieldIgnored", "its node says " + quoted_text(event.message()));
  }
}

bool runs_traefik(const Cluster& cluster) {
  return std::ranges::any_of(cluster.all("pods"), [](const Object& pod) {
    return std::ranges::any_of(corev1::Pod(pod).spec().containers(), [](corev1::Container each) {
      const std::string_view name = each.image().substr(each.image().rfind('/') + 1);
      return name.substr(0, name.find_first_of(":@")).ends_with("traefik");
    });
  });
}

void examine_route_classes(const Cluster& cluster, Notes& notes) {
  if (runs_traefik(cluster)) return;
  for (const char* collection : kTraefikRoutes)
    for (const Object& route : settled(cluster, collection)) {
      const std::string_view name =
          api::str(route.json(), "spec.ingressClassName", route.annotation("kubernetes.io/ingress.class"));
      if (name.empty() || name == "mk" || name == "traefik" || !cluster.has("ingressclasses") ||
          cluster.find("ingressclasses", "", name))
        continue;
      notes.add(
          route, "NotServed",
          fmt::format("its class is {}, and the cluster has no such IngressClass and no pod of Traefik; "
                      "mk's gateway serves the classes mk and traefik",
                      quoted_text(name)));
    }
}

void examine_gateways(const Cluster& cluster, Notes& notes) {
  constexpr const char* kClasses = "gatewayclasses.gateway.networking.k8s.io";
  for (const Object& gateway : settled(cluster, "gateways.gateway.networking.k8s.io")) {
    const std::string_view name = api::str(gateway.json(), "spec.gatewayClassName");
    if (!cluster.has(kClasses)) break;
    const Object& its_class = cluster.find(kClasses, "", name);
    const api::Json* accepted = its_class ? api::find_condition(its_class.json(), "Accepted") : nullptr;
    if (!its_class)
      notes.add(gateway, "NotServed",
                fmt::format("the GatewayClass {} does not exist{}", excerpt(name),
                            what_exists_instead(cluster, kClasses, "", name)));
    else if (age_of(cluster, its_class) > kPatience &&
             (accepted == nullptr || api::str(*accepted, "status") == "Unknown"))
      notes.add(gateway, "NotServed",
                fmt::format("the controller {} has not accepted the GatewayClass {}",
                            excerpt(api::str(its_class.json(), "spec.controllerName")), excerpt(name)));
  }
  for (const char* collection : kOtherRoutes)
    for (const Object& route : settled(cluster, collection))
      if (api::list(route.json(), "status.parents").empty())
        notes.add(route, "NotServed", "no Gateway has accepted the route");
}

void examine_owners(const Cluster& cluster, Notes& notes) {
  constexpr const char* kCharts = "helmcharts.helm.cattle.io";
  for (const Object& config : settled(cluster, "helmchartconfigs.helm.cattle.io"))
    if (config.key().str() != "kube-system/traefik" && cluster.has(kCharts) &&
        !cluster.find(kCharts, config.ns(), config.name()))
      notes.add(config, "FieldIgnored",
                "it has no effect, because its namespace has no HelmChart of its name");
  for (const Object& job : settled(cluster, "jobs")) {
    const std::string_view manager = api::str(job.json(), "spec.managedBy");
    if (!manager.empty() && manager != "kubernetes.io/job-controller" &&
        api::object(job.json(), "status").empty())
      notes.add(job, "FieldIgnored",
                "mk leaves it to the controller " + excerpt(manager) + ", which has written no status");
  }
}

}  // namespace

void examine_unmet_requests(const Cluster& cluster, const Events& /*warnings*/, Report& report) {
  Notes notes(cluster);
  // A reader who does not see all pods cannot tell which add-ons are installed.
  if (cluster.has("pods") && !cluster.is_narrowed) {
    examine_annotations(cluster, notes);
    examine_route_classes(cluster, notes);
  }
  examine_pod_events(cluster, notes);
  examine_gateways(cluster, notes);
  examine_owners(cluster, notes);
  notes.move_to(report);
}

}  // namespace mk::doctor
