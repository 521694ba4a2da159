#include <fmt/format.h>

#include <algorithm>

#include "advice.h"
#include "mk/api/any_object.h"
#include "mk/api/load_balancers.h"
#include "mk/api/local_names.h"
#include "mk/api/overlay_ports.h"
#include "mk/api/selector.h"
#include "mk/api/views/autoscalingv2.h"
#include "mk/api/views/discoveryv1.h"
#include "mk/base/strings.h"
#include "policies.h"
#include "rules.h"

namespace mk::doctor {
namespace {

// One pod of each Service ("ns/name") that has a ready endpoint; an absent one if the endpoint is no pod.
std::map<std::string, Object> ready_backends(const Cluster& cluster) {
  std::map<std::string, Object> out;
  for (const Object& slice : cluster.all("slices"))
    for (const auto endpoint : api::discoveryv1::EndpointSlice(slice).endpoints())
      if (endpoint.conditions().ready().value_or(true))
        out[fmt::format("{}/{}", slice.ns(), slice.label("kubernetes.io/service-name"))] =
            cluster.find("pods", slice.ns(), endpoint.target_ref().name());
  return out;
}

// The labels that the user has written, without the hashes that controllers add.
api::Map<std::string_view> chosen_labels(const Cluster& cluster, const Object& pod) {
  const auto from_template = template_of(workload_of(cluster, pod));
  return from_template ? from_template.metadata().labels() : api::metadata_of(pod).labels();
}

Explanation explain_selector(const Cluster& cluster, const Object& service) {
  const auto selector = corev1::Service(service).spec().selector();
  Explanation out{"no endpoints: no pod has the labels " + excerpt(labels_text(selector)),
                  inspect(kubectl_in(service.ns(), "get pods --show-labels"))};
  std::map<std::string, api::Map<std::string_view>> present;
  Names texts, elsewhere, namesakes;
  for (const Object& pod : cluster.all("pods")) {
    const auto labels = chosen_labels(cluster, pod);
    if (api::has_ended(pod) || labels.empty()) continue;
    if (pod.ns() == service.ns())
      present[*texts.insert(labels_text(labels)).first] = labels;
    else if (has_labels(labels, selector))
      elsewhere.emplace(pod.ns());
    if (workload_of(cluster, pod).key() == service.key()) namesakes.insert(labels_text(labels));
  }
  if (texts.empty() && !elsewhere.empty())
    return {out.what + " in this namespace; such pods run in namespace " + listing(elsewhere),
            inspect(AdviceStep::on_cluster("mk kubectl get pods -A -l {}", {labels_text(selector)}))};
  if (texts.empty())
    return {out.what + "; this namespace has no pods with labels",
            inspect(kubectl_in(service.ns(), "get all"))};
  out.what += "; the pods have " + listing(texts);
  const std::string meant(namesakes.size() == 1 ? *namesakes.begin()
                                                : intended_name(labels_text(selector), texts));
  if (!meant.empty())
    out.advice = replace_value(
                     cluster, service,
                     {{"/spec/selector"}, api::to_json_object(selector), api::to_json_object(present[meant])},
                     conditional("if clients may reach those pods: selects them"))
                     .value_or(out.advice);
  return out;
}

// The ports of a Service, against those of one of its ready pods.
class PortCheck {
 public:
  PortCheck(const Cluster& cluster, const Object& service, const Object& pod)
      : cluster_(cluster), service_(service), pod_(pod), ports_(corev1::Service(service).spec().ports()) {
    for (const auto containers :
         {corev1::Pod(pod).spec().init_containers(), corev1::Pod(pod).spec().containers()})
      for (const auto container : containers)
        for (const auto port : container.ports()) {
          declared_.insert(port.container_port());
          if (!port.name().empty()) named_[std::string(port.name())] = port.container_port();
        }
    for (const auto port : ports_) targets_.insert(number_of(port.target_port()));
  }

  // Charts often publish ports that their settings leave unused. So beside a port that works, another one is
  // a mistake only if the pod does not declare it and has a listener that the Service leaves out.
  std::optional<Explanation> wrong_target() const {
    const auto listeners = listeners_of(cluster_, pod_);
    if (!listeners) return std::nullopt;
    std::set<std::int64_t> unused = listeners->reachable;
    const auto is_tcp = [](corev1::ServicePort port) { return port.protocol() == corev1::Protocol::kTcp; };
    const bool works_in_part =
        std::erase_if(unused, [this](auto port) { return targets_.contains(port); }) > 0 ||
        !std::ranges::all_of(ports_, is_tcp);
    for (const auto port : ports_) {
      const std::int64_t target = number_of(port.target_port());
      if (!is_tcp(port) || listeners->reachable.contains(target)) continue;
      if (works_in_part && (target == 0 || declared_.contains(target) || unused.empty())) continue;
      if (listeners->udp.contains(target))
        return Explanation{
            fmt::format("its port {} has the protocol TCP, but pod {} listens on port {} only for UDP",
                        port.port(), pod_.name(), target),
            inspect(kubectl("edit", service_), "a port of a Service is for TCP unless it has protocol: UDP")};
      if (listeners->loopback.contains(target))
        return Explanation{
            fmt::format("pod {} listens on port {} only at 127.0.0.1; its program must listen at 0.0.0.0",
                        pod_.name(), target),
            describe(pod_)};
      if (declared_.contains(target))
        return Explanation{
            fmt::format("pod {} declares the targetPort {}, but does not listen on it yet; it listens on {}",
                        pod_.name(), target, ports_text(listeners->reachable)),
            inspect(kubectl("logs --all-containers", pod_))};
      Explanation out{fmt::format("its targetPort is {}, but pod {} listens on {}", target, pod_.name(),
                                  ports_text(listeners->reachable)),
                      describe(pod_)};
      if (target == 0)
        out.what = fmt::format("its targetPort is {}, but pod {} has no port of that name, and listens on {}",
                               port.target_port().string(), pod_.name(), ports_text(listeners->reachable));
      const api::Json from =
          port.target_port().integer() ? api::Json(target) : api::text(port.target_port().string());
      // The patch publishes the port, which must not be that of a cache or a proxy beside the application.
      if (unused.size() == 1 && has_one_program(corev1::Pod(pod_)))
        out.advice = replace_value(cluster_, service_, {{"/targetPort"}, from, *unused.begin()},
                                   conditional("if clients may reach that port: sends them there"))
                         .value_or(out.advice);
      return out;
    }
    return std::nullopt;
  }

  std::optional<Explanation> blocked_by_policy(IngressPolicies& policies) const {
    const auto named_ports = policyrules::read_named_ports(pod_);
    const Names isolating = names_of(policies.blocking(pod_, [&](const policyrules::Rule& rule) {
      return std::ranges::any_of(ports_, [&](corev1::ServicePort port) {
        return rule.opens(policyrules::protocol_number(port.protocol()),
                          static_cast<int>(number_of(port.target_port())), named_ports);
      });
    }));
    if (isolating.empty()) return std::nullopt;
    return Explanation{
        fmt::format("the NetworkPolicy {} isolates its pods, and no rule admits traffic to their {}",
                    listing(isolating), ports_text(targets_)),
        inspect(kubectl_in(pod_.ns(), "describe networkpolicy"))};
  }

 private:
  // 0 for a name that the pod does not have.
  std::int64_t number_of(api::IntOrString port) const {
    const auto found = named_.find(std::string(port.string()));
    return port.integer().value_or(found == named_.end() ? 0 : found->second);
  }

  const Cluster& cluster_;
  const Object &service_, &pod_;
  const api::List<corev1::ServicePort> ports_;
  std::set<std::int64_t> declared_, targets_;
  std::map<std::string, std::int64_t> named_;
};

void examine_ports(const Cluster& cluster, const Object& service, const Object& pod,
                   IngressPolicies& policies, Report& report) {
  const auto ready =
      api::condition_of(corev1::Pod(pod).status().conditions(), corev1::PodConditionType::kReady);
  // Clients of a headless Service choose the port themselves.
  if (!is_ready(pod) || age_of(cluster, ready.last_transition_time()) <= kPatience ||
      corev1::Service(service).spec().cluster_ip() == "None" || is_oversized(service) || is_oversized(pod))
    return;
  const PortCheck check(cluster, service, pod);
  if (auto why = check.wrong_target())
    report.add(finding_about(cluster, service, "TargetPortClosed", std::move(*why)),
               {{cluster.subject_of(pod)}});
  else if (auto policy = check.blocked_by_policy(policies);
           policy && !report.mentions(cluster.subject_of(service)))
    report.add(finding_about(cluster, service, "BlockedByPolicy", std::move(*policy)));
}

// Operators of databases create a Service for the replicas, also if there is only the primary.
bool selects_absent_replicas(const Cluster& cluster, const Object& service) {
  constexpr std::string_view kReplicaRoles[] = {"replica", "secondary", "slave", "standby"};
  const auto selector = corev1::Service(service).spec().selector();
  return std::ranges::any_of(cluster.in_namespace("pods", service.ns()), [&](const Object& pod) {
    const auto labels = api::metadata_of(pod).labels();
    return is_ready(pod) && selector.size() > 1 && std::ranges::all_of(selector, [&](const auto& each) {
             return labels.contains(each.first) && (labels[each.first] == each.second ||
                                                    (contains(to_lower(each.first), "role") &&
                                                     std::ranges::count(kReplicaRoles, each.second) > 0));
           });
  });
}

// An autoscaler or an operator would undo a change of the replicas.
bool is_scaled_by_other(const Cluster& cluster, const Object& workload) {
  return api::controller_of(api::metadata_of(workload)) ||
         std::ranges::any_of(cluster.in_namespace("autoscalers", workload.ns()), [&](const Object& each) {
           const auto target = api::autoscalingv2::HorizontalPodAutoscaler(each).spec().scale_target_ref();
           return target.kind() == workload.kind() && target.name() == workload.name();
         });
}

// Pods that are still starting are no finding.
void examine_missing_endpoints(const Cluster& cluster, const Object& service, IngressPolicies& policies,
                               Report& report) {
  Suspects suspects;
  for (const Object* pod : selected_pods(cluster, service)) {
    // A ready pod is no endpoint if it lacks the named port.
    if (is_ready(*pod) && !pod->deleting()) return examine_ports(cluster, service, *pod, policies, report);
    suspects.push_back({cluster.subject_of(*pod)});
  }
  std::vector<const Object*> stopped;
  for (const char* collection : kWorkloadCollections)
    for (const Object& each : cluster.in_namespace(collection, service.ns())) {
      if (&workload_of(cluster, each) != &each ||
          !has_labels(template_of(each).metadata().labels(), corev1::Service(service).spec().selector()))
        continue;
      const bool scales = each.kind() == "Deployment" || each.kind() == "StatefulSet";
      if (scales && replicas_of(each).wanted == 0)
        stopped.push_back(&each);
      else
        suspects.push_back({cluster.subject_of(each)});
    }
  report.add_consequence(
      {cluster.subject_of(service), "NoEndpoints", "no endpoints: none of its pods is ready"}, suspects);
  if (!suspects.empty() || age_of(cluster, service) <= kPatience) return;
  if (!stopped.empty() && is_scaled_by_other(cluster, *stopped.front())) return;
  std::optional<Explanation> intended;
  if (!stopped.empty())
    intended = {"no endpoints: " + cluster.subject_of(*stopped.front()) + " has 0 replicas",
                decide(kubectl("scale --current-replicas 0 --replicas 1", *stopped.front()),
                       "unless it was stopped on purpose: starts one pod")};
  else if (selects_absent_replicas(cluster, service))
    intended = {"no endpoints: it selects replicas, and the application has only pods of other roles",
                inspect(kubectl_in(service.ns(), "get pods --show-labels"))};
  Finding finding = finding_about(cluster, service, "NoEndpoints",
                                  intended ? *intended : explain_selector(cluster, service));
  if (intended) finding.severity = Severity::kNote;
  report.add(std::move(finding));
}

// mk and operators fill their own Services only when they have something to serve.
void examine_without_selector(const Cluster& cluster, const Object& service, Report& report) {
  const auto is_its_slice = [&service](const Object& slice) {
    return slice.label("kubernetes.io/service-name") == service.name();
  };
  if (service.ns() == "kube-system" || !api::metadata_of(service).owner_references().empty() ||
      corev1::Service(service).spec().cluster_ip() == "None" || age_of(cluster, service) <= kPatience ||
      std::ranges::any_of(cluster.in_namespace("slices", service.ns()), is_its_slice))
    return;
  report.add(finding_about(cluster, service, "NoEndpoints",
                           {"no endpoints: it has neither a selector nor an EndpointSlice",
                            inspect(kubectl_in(service.ns(), "get pods --show-labels"))}));
}

// The controller's event has the cause, and its table shows whether that still holds.
void examine_local_names(const Cluster& cluster, const Events& warnings, const Object& service,
                         Report& report) {
  if (!api::asks_for_local_names(service) || age_of(cluster, service) <= kMoment) return;
  const api::Json& map = cluster.parsed_detail("/api/v1/namespaces/kube-system/configmaps/mk-node-hosts");
  const auto holders = api::parse_local_names(entry(map, "data", api::kLocalNamesKey));
  const bool is_balancer = corev1::Service(service).spec().type() == corev1::ServiceType::kLoadBalancer;
  for (const std::string& host : api::asked_local_names(service)) {
    const auto holder = holders.find(host);
    if (is_balancer && (!map.is_object() || (holder != holders.end() && holder->second == service.key())))
      continue;
    const auto event = warnings.newest(service, "LocalNameNotAnnounced", " " + host + " ");
    std::string what = "its name " + excerpt(host) + " is not announced";
    if (!is_balancer)
      what += ", because the Service is not of type LoadBalancer";
    else if (event)
      what += ", because " + excerpt(between(event.message(), ", because ", "\n"));
    return report.add_alone(
        finding_about(cluster, service, "LocalNameNotAnnounced", {what, describe(service)}));
  }
}

void examine_frontends(const Cluster& cluster, const Events& warnings, const Object& object, Report& report) {
  const corev1::Service service(object);
  for (const auto port : service.spec().ports())
    if (!service.spec().external_ips().empty() && port.protocol() == corev1::Protocol::kUdp &&
        std::ranges::count(api::kWireGuardPorts, port.port()) > 0)
      report.add(finding_about(
          cluster, object, "FrontendReserved",
          {fmt::format(
               "its externalIPs do not answer on UDP port {}, which is reserved for WireGuard between nodes",
               port.port()),
           inspect(kubectl("edit", object), "choose another port")}));
  for (const auto condition : service.status().conditions())
    if (condition.type() == "NodeAddresses" && condition.reason() == api::kRequestedAddressMissing)
      report.add(finding_about(
          cluster, object, "RequestedAddressMissing",
          {"no node has the address that it requests, so it answers at " + excerpt(condition.message()),
           inspect(kubectl("edit", object),
                   "request an address of a node, or give the servers --load-balancer-pool")}));
  const std::int64_t age = age_of(cluster, object);
  if (service.spec().type() != corev1::ServiceType::kLoadBalancer ||
      !service.status().load_balancer().ingress().empty() || age <= kPatience)
    return;
  std::string what = "it has had no external address" + for_how_long(age);
  if (const auto event = warnings.newest(object))
    what += ": " + quoted_text(event.message());
  else if (!service.spec().load_balancer_class().empty())
    what += fmt::format(": mk leaves it to a controller of its loadBalancerClass {}",
                        service.spec().load_balancer_class());
  report.add(finding_about(cluster, object, "NoExternalAddress",
                           {std::move(what), inspect("mk kubectl get services -A")}));
}

// Owners publish CoreDNS by its labels, or by the type of its Service.
bool examine_published_dns(const Cluster& cluster, const Object& service, Report& report) {
  const auto spec = corev1::Service(service).spec();
  const bool is_published =
      spec.type() == corev1::ServiceType::kLoadBalancer || spec.type() == corev1::ServiceType::kNodePort;
  const bool asks_for_dns =
      service.name() == "kube-dns" ? is_published : spec.selector()["k8s-app"] == "kube-dns";
  if (service.ns() != "kube-system" || !asks_for_dns || !cluster.has("pods") ||
      (!spec.selector().empty() && !selected_pods(cluster, service).empty()))
    return false;
  report.add(finding_about(
      cluster, service, "NoEndpoints",
      {"no endpoints: mk has no DNS pods, because the cluster's DNS is built into every node and answers "
       "only at the cluster IP of kube-dns",
       inspect("mk config", "add the clients to routed-networks, and give them a route to that address")}));
  return true;
}

}  // namespace

std::vector<const Object*> selected_pods(const Cluster& cluster, const Object& service) {
  std::vector<const Object*> out;
  for (const Object& pod : cluster.in_namespace("pods", service.ns()))
    if (!api::has_ended(pod) &&
        has_labels(api::metadata_of(pod).labels(), corev1::Service(service).spec().selector()))
      out.push_back(&pod);
  return out;
}

void examine_services(const Cluster& cluster, const Events& warnings, Report& report) {
  if (!cluster.has("slices")) return;
  const auto backends = ready_backends(cluster);
  IngressPolicies policies(cluster);
  ExplanationAllowance allowance;
  for (const Object& service : cluster.all("services")) {
    examine_frontends(cluster, warnings, service, report);
    examine_local_names(cluster, warnings, service, report);
    const auto spec = corev1::Service(service).spec();
    if (spec.type() == corev1::ServiceType::kExternalName) continue;
    if (examine_published_dns(cluster, service, report)) continue;
    if (spec.selector().empty()) {
      examine_without_selector(cluster, service, report);
    } else if (const auto backend = backends.find(service.key().str()); backend != backends.end()) {
      examine_ports(cluster, service, backend->second, policies, report);
    } else if (cluster.has("pods") && allowance.covers(service)) {
      allowance.spend(service);
      examine_missing_endpoints(cluster, service, policies, report);
    } else if (age_of(cluster, service) > kPatience) {
      report.add(
          finding_about(cluster, service, "NoEndpoints",
                        {"no endpoints: no ready pod has the labels " + excerpt(labels_text(spec.selector())),
                         inspect(kubectl_in(service.ns(), "get pods --show-labels"))}));
    }
  }
}

}  // namespace mk::doctor
