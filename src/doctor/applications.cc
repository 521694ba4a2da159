#include "applications.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "data_places.h"
#include "facts.h"
#include "mk/api/local_names.h"
#include "mk/api/views/appsv1.h"
#include "mk/api/views/networkingv1.h"
#include "mk/base/strings.h"

namespace mk::doctor {
namespace {

// The first addresses of one Service or application, in the order in which they were found.
struct Addresses {
  static constexpr std::size_t kMax = 32;
  std::vector<std::string> texts;
  std::vector<corev1::ServicePort> node_ports;  // of a Service; their host depends on the application

  bool is_full() const { return texts.size() == kMax; }
  void add(const std::string& text) {
    if (!text.empty() && !is_full() && std::ranges::count(texts, text) == 0) texts.push_back(text);
  }
};
using AddressesByService = std::map<std::string_view, Addresses>;

bool is_plain(std::string_view text, std::string_view punctuation) {
  return !text.empty() && text.size() < 256 && std::ranges::all_of(text, [punctuation](unsigned char c) {
    return std::isalnum(c) != 0 || punctuation.find(static_cast<char>(c)) != std::string_view::npos;
  });
}

// Only a plain host and path become an address, so no object can choose the scheme or add credentials.
std::string host_text(std::string_view host) {
  if (is_plain(host, ".-")) return std::string(host);
  return is_plain(host, ":") ? fmt::format("[{}]", host) : "";
}

std::string web_address(bool is_secure, std::string_view host, std::int64_t port, std::string_view path) {
  if (host_text(host).empty()) return "";
  return fmt::format("http{}://{}{}{}", is_secure ? "s" : "", host_text(host),
                     port == 0 || port == (is_secure ? 443 : 80) ? "" : fmt::format(":{}", port),
                     path.size() > 1 && path.starts_with('/') && is_plain(path, "_./~-") ? path : "");
}

template <class Status>
std::string_view balancer_host(Status status) {
  const auto first = status.load_balancer().ingress().front();
  return first.ip().empty() ? first.hostname() : first.ip();
}

void add_ingress_addresses(api::networkingv1::Ingress ingress, AddressesByService& out) {
  const std::string_view balancer = balancer_host(ingress.status());
  std::set<std::string_view> secure;
  bool are_all_secure = false;
  for (const auto tls : ingress.spec().tls()) {
    are_all_secure |= tls.hosts().empty();
    for (const std::string_view host : tls.hosts()) secure.insert(host);
  }
  for (const auto rule : ingress.spec().rules())
    for (const auto path : rule.http().paths())
      out[path.backend().service().name()].add(web_address(are_all_secure || secure.contains(rule.host()),
                                                           rule.host().empty() ? balancer : rule.host(), 0,
                                                           path.path()));
  out[ingress.spec().default_backend().service().name()].add(web_address(false, balancer, 0, ""));
}

// The Gateway API has no views.
void add_route_addresses(const Cluster& cluster, const Object& route, AddressesByService& out) {
  const api::JsonArray& parents = api::list(route.json(), "spec.parentRefs");
  if (parents.empty()) return;
  const Object& gateway =
      cluster.find("gateways.gateway.networking.k8s.io", api::str(parents[0], "namespace", route.ns()),
                   api::str(parents[0], "name"));
  if (!gateway) return;
  const api::JsonArray& listeners = api::list(gateway.json(), "spec.listeners");
  const auto listener = std::ranges::find_if(listeners, [&parents](const api::Json& each) {
    const std::string_view name = api::str(each, "name");
    return api::str(each, "protocol").starts_with("HTTP") &&
           api::str(parents[0], "sectionName", name) == name;
  });
  if (listener == listeners.end()) return;
  const api::JsonArray& own = api::list(gateway.json(), "status.addresses");
  std::vector<std::string> hosts = api::strings(route.json(), "spec.hostnames");
  if (hosts.empty())
    hosts.emplace_back(api::str(*listener, "hostname", own.empty() ? "" : api::str(own[0], "value")));
  for (const api::Json& rule : api::list(route.json(), "spec.rules")) {
    const api::JsonArray& matches = api::list(rule, "matches");
    for (const api::Json& backend : api::list(rule, "backendRefs"))
      for (const std::string& host : hosts)
        if (api::str(backend, "namespace", route.ns()) == route.ns())
          out[api::str(backend, "name")].add(
              web_address(api::str(*listener, "protocol") == "HTTPS", host, api::num(*listener, "port"),
                          matches.empty() ? "" : api::str(matches[0], "path.value")));
  }
}

// `inner` is the port of the Service or the container, and `use` its name; both suggest the scheme.
std::string port_address(std::string_view host, std::int64_t port, std::int64_t inner, std::string_view use,
                         api::Enum<corev1::Protocol> protocol) {
  constexpr std::int64_t kWebPorts[] = {80, 443, 3000, 8000, 8080, 8123, 8443};
  const bool is_tcp = protocol.value_or(corev1::Protocol::kTcp) == corev1::Protocol::kTcp;
  const std::string suffix = is_tcp ? "" : "/" + std::string(protocol.text());
  if (host_text(host).empty()) return fmt::format("node port {}{}", port, suffix);
  if (!is_tcp ||
      (std::ranges::count(kWebPorts, inner) == 0 && !use.starts_with("http") && !use.starts_with("web")))
    return fmt::format("{}:{}{}", host_text(host), port, suffix);
  return web_address(inner % 1000 == 443 || use.starts_with("https") || use == "websecure", host, port, "");
}

std::string service_address(std::string_view host, std::int64_t number, corev1::ServicePort port) {
  return port_address(host, number, port.port(),
                      port.app_protocol().empty() ? port.name() : port.app_protocol(), port.protocol());
}

void add_service_addresses(const Object& object, Addresses& out) {
  const corev1::Service service(object);
  const std::string_view names = object.annotation(api::kLocalNameAnnotation);
  std::string_view host = balancer_host(service.status());
  if (!host.empty() && !names.empty()) host = trim(names.substr(0, names.find(',')));
  for (const auto port : service.spec().ports())
    if (!host_text(host).empty())
      out.add(service_address(host, port.port(), port));
    else if (port.node_port() != 0 && out.node_ports.size() < Addresses::kMax)
      out.node_ports.push_back(port);
}

// A pod on the host's network that declares no port has only its node's address.
void add_host_addresses(corev1::Pod pod, Addresses& out) {
  const std::string_view node = pod.status().host_ip();
  bool has_port = false;
  for (const auto container : pod.spec().containers())
    for (const auto port : container.ports()) {
      if (port.host_port() == 0) continue;
      const bool is_everywhere =
          port.host_ip().empty() || port.host_ip() == "0.0.0.0" || port.host_ip() == "::";
      out.add(port_address(is_everywhere ? node : port.host_ip(), port.host_port(), port.container_port(),
                           port.name(), port.protocol()));
      has_port = true;
    }
  if (pod.spec().host_network() && !has_port) out.add(host_text(node));
}

// The Services of a namespace that have an address, by the first label of their selectors.
class PublishedServices {
 public:
  PublishedServices(const Cluster& cluster, std::string_view ns) {
    for (const Object& each : cluster.in_namespace("ingresses", ns))
      add_ingress_addresses(api::networkingv1::Ingress(each), addresses_);
    for (const Object& each : cluster.in_namespace("httproutes", ns))
      add_route_addresses(cluster, each, addresses_);
    for (const Object& each : cluster.in_namespace("services", ns)) {
      add_service_addresses(each, addresses_[each.name()]);
      const auto selector = corev1::Service(each).spec().selector();
      const Addresses& found = addresses_[each.name()];
      if (!selector.empty() && found.texts.size() + found.node_ports.size() > 0 && !is_oversized(each))
        by_label_.emplace(*selector.begin(), &each);
    }
  }

  // `node` is the address of a node that runs the application, where a node port answers under any policy.
  Addresses addresses_of(api::Map<std::string_view> pod_labels, std::string_view node) const {
    std::set<Label> labels;
    for (const Label label : pod_labels) labels.insert(label);
    Addresses out;
    for (const Label& label : labels)
      for (auto [at, end] = by_label_.equal_range(label); at != end && !out.is_full(); ++at)
        if (std::ranges::all_of(corev1::Service(*at->second).spec().selector(),
                                [&labels](const Label& term) { return labels.contains(term); })) {
          const Addresses& found = addresses_.at(at->second->name());
          for (const std::string& text : found.texts) out.add(text);
          for (const auto port : found.node_ports) out.add(service_address(node, port.node_port(), port));
        }
    return out;
  }

 private:
  using Label = std::pair<std::string_view, std::string_view>;
  AddressesByService addresses_;
  std::multimap<Label, const Object*> by_label_;
};

struct Restarts {
  std::int64_t count = 0;
  std::string_view last;
};

// Those of the present pods, by the uid of their workload.
std::map<std::string_view, Restarts> restarts_by_workload(const Cluster& cluster) {
  std::map<std::string_view, Restarts> out;
  for (const Object& pod : cluster.all("pods"))
    for (const auto statuses : {corev1::Pod(pod).status().init_container_statuses(),
                                corev1::Pod(pod).status().container_statuses()})
      for (const auto status : statuses) {
        if (status.restart_count() <= 0) continue;
        Restarts& restarts = out[workload_of(cluster, pod).uid()];
        restarts.count += status.restart_count();
        restarts.last = std::max({restarts.last, status.last_state().terminated().finished_at(),
                                  status.state().running().started_at()});
      }
  return out;
}

}  // namespace

api::JsonArray applications_of(const Cluster& cluster) {
  std::map<std::string_view, PublishedServices> by_namespace;
  std::map<std::tuple<bool, std::string_view, std::string_view, std::string_view>, api::Json> sorted;
  const auto data = data_of_workloads(cluster);
  auto restarts = restarts_by_workload(cluster);
  std::map<std::string_view, std::vector<corev1::Pod>> serving;  // the ready pods, by their workload's uid
  for (const Object& pod : cluster.all("pods"))
    if (is_ready(corev1::Pod(pod)) && !pod.deleting())
      serving[workload_of(cluster, pod).uid()].emplace_back(pod);
  const auto add = [&](const Object& workload, auto spec, std::int64_t ready, std::int64_t wanted,
                       bool is_updating = false) {
    const std::string_view ns = workload.ns();
    if (ns == "kube-system") return;
    const PublishedServices& services = by_namespace.try_emplace(ns, cluster, ns).first->second;
    const char* state = wanted == 0       ? "Stopped"
                        : ready >= wanted ? (is_updating ? "Updating" : "Ready")
                        : ready > 0       ? "Partly unavailable"
                                          : "Unavailable";
    std::vector<std::string_view> images;
    const std::vector<corev1::Pod>& pods = serving[workload.uid()];
    const corev1::Pod first = pods.empty() ? corev1::Pod() : pods.front();
    Addresses addresses =
        services.addresses_of(spec.template_().metadata().labels(), first.status().host_ip());
    for (const corev1::Pod pod : pods) add_host_addresses(pod, addresses);
    // The template may name an image that has never started.
    const corev1::PodSpec running = first.spec();
    for (const auto container : spec.template_().spec().containers()) {
      const auto same =
          running.containers().find_if([container](auto each) { return each.name() == container.name(); });
      images.push_back((same ? same : container).image());
    }
    api::Json& application = sorted[{ready >= wanted && !is_updating, ns, workload.name(), workload.kind()}];
    application = api::JsonObject{{"kind", api::text(workload.kind())},
                                  {"namespace", api::text(ns)},
                                  {"name", api::text(workload.name())},
                                  {"state", state},
                                  {"ready", ready},
                                  {"wanted", wanted},
                                  {"images", api::texts(images)},
                                  {"restarts", restarts[workload.uid()].count},
                                  {"lastRestart", api::text(restarts[workload.uid()].last)},
                                  {"addresses", api::texts(addresses.texts)}};
    if (const auto found = data.find(cluster.subject_of(workload)); found != data.end())
      api::set(application, "data", found->second);
  };
  for (const Object& each : cluster.all("deployments")) {
    const api::appsv1::Deployment view(each);
    // The old pods serve while a new one is not ready.
    const auto status = view.status();
    add(each, view.spec(), status.ready_replicas(), view.spec().replicas().value_or(1),
        status.replicas() > std::max(status.ready_replicas(), status.updated_replicas()));
  }
  for (const Object& each : cluster.all("statefulsets")) {
    const api::appsv1::StatefulSet view(each);
    add(each, view.spec(), view.status().ready_replicas(), view.spec().replicas().value_or(1));
  }
  for (const Object& each : cluster.all("daemonsets")) {
    const api::appsv1::DaemonSet view(each);
    add(each, view.spec(), view.status().number_ready(), view.status().desired_number_scheduled());
  }
  api::JsonArray out;
  for (auto& [order, application] : sorted) out.push_back(std::move(application));
  return out;
}

}  // namespace mk::doctor
