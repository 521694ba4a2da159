#include "ingress/ingresses.h"

#include <algorithm>

#include "ingress/acme_names.h"
#include "ingress/canaries.h"
#include "ingress/certificates.h"
#include "ingress/client_limits.h"
#include "ingress/dialects.h"
#include "ingress/ingress_hosts.h"
#include "ingress/isolation.h"
#include "ingress/stream_conflicts.h"
#include "ingress/unserved.h"

#include "mk/api/editors/networkingv1.h"
#include "mk/base/strings.h"
#include "table/traefik_rule.h"

namespace mk::gateway {

using api::Object;

namespace {

// Other controllers may read a path as a regular expression. Every match of it begins with this text.
std::string literal_prefix(const std::string& path) {
  if (path.find('|') < path.find('(')) return "/";
  std::size_t end = std::min(path.find_first_of("([{*?+$^\\"), path.size());
  const bool is_expression = end < path.size();
  if (is_expression && end > 0 && std::string_view("*?{").find(path[end]) != std::string_view::npos) --end;
  return path.substr(0, is_expression ? std::min(end, path.find('.')) : end);
}

using PortAndPod = std::pair<int, std::string_view>;

// Calls `visit` with each port of the route and each of its pods, until it returns true.
template <class Visit>
bool any_pod(const Route& route, const Visit& visit) {
  for (const int port : route.ports)
    for (const Backend& backend : route.backends)
      for (const std::string& pod : backend.endpoints.all())
        if (visit(PortAndPod(port, pod))) return true;
  return false;
}

// A route that precedes a forbidden one by its age alone must not open the same pods at the same path.
void forbid_duplicates(std::vector<Route>& routes) {
  std::map<std::tuple<std::string_view, Route::Path, std::string_view>, std::vector<Route*>> groups;
  for (Route& route : routes) {
    const std::string_view path = route.path;
    groups[{route.host, std::min(route.type, Route::Path::kPrefix),
            path.substr(0, path.find_last_not_of('/') + 1)}]
        .push_back(&route);
  }
  for (const auto& [place, group] : groups) {
    const auto forbidden = std::ranges::count_if(group, [](const Route* each) { return each->forbidden; });
    if (forbidden == 0 || forbidden == std::ssize(group)) continue;
    std::set<PortAndPod> closed;
    for (const Route* route : group)
      if (route->forbidden)
        any_pod(*route, [&closed](const PortAndPod& pod) {
          closed.insert(pod);
          return false;
        });
    for (Route* route : group) {
      route->forbidden |= any_pod(*route, [&closed](const PortAndPod& pod) { return closed.contains(pod); });
      for (Backend& backend : route->backends) backend.decides_access = true;
    }
  }
}

// Forbids the paths of an Ingress that could not be translated. A forbidden prefix does not rank like an
// expression or a route with a priority, so those close their hosts.
void close_ingress(const Object& ingress, Closures& closures) {
  const Annotations annotations(ingress);
  bool is_complete = !annotations.peek(kTraefikPrefix + std::string("router.priority")) &&
                     !annotations.peek(kTraefikPrefix + std::string("router.pathmatcher"));
  std::vector<Route> routes;
  const auto rules = networkingv1::Ingress(ingress).spec().rules();
  for (const auto rule : rules) {
    for (const auto path : rule.http().paths()) {
      if (!is_complete) break;
      Route& route = routes.emplace_back();
      route.host = to_lower(rule.host());
      if (!path.path().empty()) route.path = path.path();
      if (path.path_type() == networkingv1::PathType::kExact) route.type = Route::Path::kExact;
      is_complete = routes.size() <= Closures::kRoutesMax && literal_prefix(route.path) == route.path;
    }
  }
  if (is_complete && closures.close_routes(ingress, std::move(routes))) return;
  for (const auto rule : rules) closures.close_host(ingress, to_lower(rule.host()));
}

class IngressTranslator {
 public:
  IngressTranslator(IngressHosts& hosts, Translation& translation)
      : translation_(translation), hosts_(hosts) {}

  void add(const Object& ingress) {
    const std::size_t defaults_before = defaults.size(), canaries_before = canaries.size();
    if (!hosts_.has_failed(ingress) && translation_.run(ingress, [&] { translate(ingress); })) return;
    defaults.resize(defaults_before);
    canaries.resize(canaries_before);
    Annotations annotations(ingress);
    if (parse_boolean(nginx_option(ingress, annotations, "canary")) != true)
      close_ingress(ingress, translation_.closures);
  }

  // A tunnel takes all paths of its host, so it must not lead to a Service that another route restricts.
  void close_tunnels_past_restrictions() {
    Table& table = translation_.table;
    std::set<std::pair<std::string, api::Key>> restricted;
    for (const auto* list : {&table.routes, &table.ranked}) {
      for (const Route& route : *list) {
        if (!route.guarded && !route.forbidden) continue;
        for (const std::string& host : route.rule ? route.rule->hosts() : std::vector{route.host})
          if (passed_hosts_.contains(host))
            for (const Backend& backend : route.backends) restricted.emplace(host, backend.source.first);
      }
    }
    std::set<std::pair<std::string, std::string>> closed;  // names and hosts
    std::erase_if(table.tunnels, [&](const Route& tunnel) {
      if (!passed_through_.contains(tunnel.name) ||
          !restricted.contains({tunnel.host, tunnel.backends.front().source.first}))
        return false;
      translation_.note(passed_through_.at(tunnel.name), Diagnostic::Kind::kRefused,
                        "This Ingress is not served (403), because ssl-passthrough would lead past another "
                        "route of the host " +
                            tunnel.host + " that restricts access to the same Service");
      closed.emplace(tunnel.name, tunnel.host);
      return true;
    });
    for (Route& route : table.routes) {
      if (!closed.contains({route.name, route.host})) continue;
      route.forbidden = true;
      route.ports = {kHttpPort, kHttpsPort};
    }
  }

  std::vector<Route> defaults;
  std::vector<Canary> canaries;

 private:
  void translate(const Object& ingress) {
    add_certificates(ingress);
    Annotations all(ingress);
    nginx_option(ingress, all, "server-alias");  // IngressHosts has applied it
    const std::size_t read_per_path = all.bytes() + networkingv1::Ingress(ingress).spec().tls().json().size();
    for (const auto rule : networkingv1::Ingress(ingress).spec().rules())
      for (const auto path : rule.http().paths())
        if (translation_.budget.read(read_per_path)) add_path(ingress, to_lower(rule.host()), path, all);
    add_default_backend(ingress, all, read_per_path);
  }

  // In ingress-nginx, that of an Ingress with rules answers only for the hosts of these rules.
  void add_default_backend(const Object& ingress, const Annotations& all, std::size_t read_per_host) {
    const auto spec = networkingv1::Ingress(ingress).spec();
    if (!spec.default_backend()) return;
    std::set<std::string> hosts;
    if (api::ingress_class_of(ingress) == "nginx")
      for (const auto rule : spec.rules()) hosts.insert(to_lower(rule.host()));
    if (hosts.empty()) hosts.insert("");
    for (const std::string& host : hosts) {
      if (!translation_.budget.read(read_per_host)) return;
      Annotations annotations = all;
      const HostSettings none;
      Policy policy = policy_for({ingress, api::ingress_class_of(ingress), host, "/", spec.default_backend(),
                                  host.empty() ? none : hosts_.settings(host), hosts_.tenant_of(ingress)},
                                 annotations);
      defaults.push_back(conclude(ingress, annotations, std::move(policy), {host}));
    }
  }

  Policy policy_for(const IngressPath& path, Annotations& annotations) {
    Policy policy(translation_.steps);
    if (!path.host_settings.refused.empty()) policy.refused.insert(path.host_settings.refused);
    policy.route.name = "ingress/" + path.ingress.key().str();
    policy.route.host = path.host;
    policy.route.path = path.path;
    const auto target = path.backend.service();
    const api::Key service(std::string(path.ingress.ns()), std::string(target.name()));
    policy.route.backends.push_back(
        translation_.backend(path.ingress, service, PortReference(target.port())));
    apply_traefik_annotations(path, annotations, translation_, policy);
    apply_nginx_annotations(path, annotations, translation_, policy);
    return policy;
  }

  Route conclude(const Object& ingress, const Annotations& annotations, Policy policy,
                 const std::vector<std::string>& hosts) {
    const ForeignAnnotations rest = annotations.rest();
    policy.refused.insert(rest.protective.begin(), rest.protective.end());
    policy.ignored.insert(rest.other.begin(), rest.other.end());
    if (rest.https_only) {
      policy.route.ports = {kHttpsPort};
    } else if (rest.http_only && policy.route.ports.size() > 1) {
      policy.route.ports = {kHttpPort};
    }
    return translation_.conclude(ingress, std::move(policy), hosts);
  }

  // With use-regex or rewrite-target in any Ingress of a host, nginx reads all of its prefixes as
  // expressions. A restricted route must take at least the paths that it takes in its own controller.
  void choose_path_type(const Object& ingress, api::Enum<networkingv1::PathType> path_type, Policy& policy) {
    Route& route = policy.route;
    if (path_type == networkingv1::PathType::kExact) {
      route.type = Route::Path::kExact;
    } else if (hosts_.has_patterns(ingress, route.host)) {
      route.type = Route::Path::kPatternPrefix;
      route.compile_path();
      if (route.pattern) return;
      policy.refuse("the path " + route.path,
                    "it is not a regular expression of RE2, which has no lookahead");
      route.type = Route::Path::kPattern;
      route.path = "(?i)\\Q" + literal_prefix(route.path) + "\\E.*";
      route.compile_path();
    } else if (route.guarded &&
               (path_type != networkingv1::PathType::kPrefix || api::ingress_class_of(ingress) == "traefik" ||
                !ingress.annotation(kTraefikPrefix + std::string("router.middlewares")).empty())) {
      route.type = Route::Path::kTextPrefix;
    }
  }

  // Traefik's priority and path matcher make a ranked route.
  static void rank(Annotations& annotations, Policy& policy) {
    const auto priority = annotations.take(kTraefikPrefix + std::string("router.priority"));
    const auto matcher = annotations.take(kTraefikPrefix + std::string("router.pathmatcher"));
    if (!priority && !matcher) return;
    Route& route = policy.route;
    const std::string name = route.type == Route::Path::kExact ? "Path" : matcher.value_or("PathPrefix");
    const std::string text =
        (route.host.empty() ? "" : "Host(`" + route.host + "`) && ") + name + "(`" + route.path + "`)";
    auto rule = TraefikRule::parse(text);
    if (!rule.ok() || !is_token(name) || route.path.find('`') != std::string::npos ||
        (priority && !parse_int(*priority)))
      return policy.refuse(kTraefikPrefix + std::string(matcher ? "router.pathmatcher" : "router.priority"),
                           "its value or the path is malformed");
    route.rule_text = text;
    route.rule = std::make_shared<const TraefikRule>(std::move(*rule));
    route.priority = parse_int(priority.value_or("0")).value_or(0);
    if (route.priority == 0) route.priority = static_cast<std::int64_t>(text.size());
  }

  void add_path(const Object& ingress, const std::string& host, networkingv1::HTTPIngressPath path,
                Annotations annotations) {
    const auto backend = path.backend();
    if (!backend) return;
    const std::string written = path.path().empty() ? "/" : std::string(path.path());
    Policy policy = policy_for({ingress, api::ingress_class_of(ingress), host, written, backend,
                                hosts_.settings(host), hosts_.tenant_of(ingress)},
                               annotations);
    choose_path_type(ingress, path.path_type(), policy);
    rank(annotations, policy);
    const bool is_canary = parse_boolean(nginx_option(ingress, annotations, "canary")) == true;
    if (is_canary) annotations.take_all(kNginxPrefix + std::string("canary-"));
    const bool is_tunnel = !host.empty() && !is_canary && takes_passthrough(ingress, annotations, policy);
    const bool redirects_www =
        parse_boolean(nginx_option(ingress, annotations, "from-to-www-redirect")) == true;
    Route route = conclude(ingress, annotations, std::move(policy), {host});
    if (route.forbidden && (route.type == Route::Path::kPrefix || route.type == Route::Path::kTextPrefix)) {
      route.type = Route::Path::kPrefix;
      route.path = literal_prefix(route.path);
    }
    if (!is_tunnel && !translation_.settings.acme.entry_resolver.empty() && !uses_cert_manager(ingress) &&
        ingress.annotation(kTraefikPrefix + std::string("router.tls.certresolver")).empty())
      want_acme_of_entry_point(translation_, ingress, route, {host});
    if (is_canary) return canaries.push_back({ingress, std::move(route)});
    if (route.rule) return translation_.table.ranked.push_back(std::move(route));
    if (redirects_www) add_www_redirect(route);
    if (is_tunnel && !route.forbidden) pass_through(ingress, route);
    translation_.table.routes.push_back(std::move(route));
  }

  // The gateway cannot see the requests of a connection that it passes through.
  bool takes_passthrough(const Object& ingress, Annotations& annotations, Policy& policy) const {
    if (policy.route.guarded || parse_boolean(annotations.peek(kPassthrough).value_or("")) != true)
      return false;
    annotations.take(kPassthrough);
    if (!translation_.owners.is_first(ingress.ns(), policy.route.host))
      policy.refuse(kPassthrough, "another namespace used the host first");
    return true;
  }

  void pass_through(const Object& ingress, Route& route) {
    passed_through_.try_emplace(route.name, ingress);
    passed_hosts_.insert(route.host);
    Route& tunnel = translation_.table.tunnels.emplace_back(route);
    tunnel.ports = {kHttpsPort};
    tunnel.steps.clear();
    route.ports = {kHttpPort};
    route.steps = {redirect_step("https://$host$request_uri")};
    translation_.budget.keep(tunnel);
  }

  static StepDescription redirect_step(const std::string& location) {
    return std::make_shared<const StepSpec>(spec::Redirect{.location = location, .status = 308});
  }

  void add_www_redirect(const Route& to) {
    const std::string other = www_partner(to.host);
    if (other.empty() || !translation_.owners.may_serve(to.tenant, other) || !hosts_.reserve(other)) return;
    Route& route = translation_.table.routes.emplace_back();
    route.name = to.name;
    route.tenant = to.tenant;
    route.host = other;
    route.steps = {redirect_step("$scheme://" + to.host + "$request_uri")};
    translation_.budget.keep(route);
  }

  static bool uses_cert_manager(const Object& ingress) {
    return std::ranges::any_of(networkingv1::Ingress(ingress).metadata().annotations(), [](const auto& each) {
      return each.first.starts_with("cert-manager.io/") || each.first == "kubernetes.io/tls-acme";
    });
  }

  void add_certificates(const Object& ingress) {
    const bool uses_acme = translation_.settings.acme.is_automatic() && !uses_cert_manager(ingress);
    for (const auto tls : networkingv1::Ingress(ingress).spec().tls()) {
      const api::Key secret(std::string(ingress.ns()), std::string(tls.secret_name()));
      std::vector<std::string> hosts = api::to_strings(tls.hosts());
      for (std::string& host : hosts) host = to_lower(host);
      if (translation_.add_certificate(ingress.ns(), secret, hosts) || translation_.budget.is_exceeded())
        continue;
      const bool exists = !secret.name.empty() && translation_.world.secret(secret);
      if (uses_acme && !exists) {
        want_acme(translation_, ingress, hosts,
                  ingress.annotation(kTraefikPrefix + std::string("router.tls.certresolver")), {});
      } else if (!secret.name.empty()) {
        translation_.note(ingress, Diagnostic::Kind::kBroken,
                          "The TLS Secret " + secret.name +
                              (exists ? " has no valid certificate and key" : " does not exist"));
      }
    }
  }

  static constexpr const char* kPassthrough = "nginx.ingress.kubernetes.io/ssl-passthrough";
  Translation& translation_;
  IngressHosts& hosts_;
  std::map<std::string, Object> passed_through_;  // by the name of their routes
  std::set<std::string> passed_hosts_;
};

// Moves the default backends of single hosts behind the routes, unless a route takes all paths of that host.
void add_host_defaults(std::vector<Route>& defaults, std::vector<Route>& routes) {
  std::set<std::pair<std::string, std::string>> covered;  // tenants and hosts
  for (const Route& route : routes)
    if (route.path == "/" && route.type != Route::Path::kExact) covered.emplace(route.tenant, route.host);
  const auto of_hosts =
      std::ranges::stable_partition(defaults, [](const Route& each) { return each.host.empty(); });
  for (Route& route : of_hosts)
    if (covered.emplace(route.tenant, route.host).second) routes.push_back(std::move(route));
  defaults.erase(of_hosts.begin(), of_hosts.end());
}

// A port that a Gateway has stays with it.
void apply_settings(const Settings& settings, Table& out) {
  out.bindings = {{{kHttpPort, false}, "web", settings.http_port},
                  {{kHttpsPort, true}, "websecure", settings.https_port}};
  if (settings.reservation() == Enforcement::kEnforce) {
    out.port_owners = {kSystemNamespace};
    out.port_owners.insert(out.port_owners.end(), settings.trusted_namespaces.begin(),
                           settings.trusted_namespaces.end());
  }
  out.options = settings.options;
  if (std::ranges::count(out.doors, out.options.metrics_port, &Door::port) > 0) out.options.metrics_port = 0;
  if (out.options.metrics_port != 0) out.doors.push_back({out.options.metrics_port, false});
}

}  // namespace

Object ingress_class(bool is_default, bool enforces_isolation) {
  api::Draft<networkingv1::IngressClass> out;
  out.set_kind();
  out.metadata().name().set(api::kOwnClass);
  if (is_default) out.metadata().annotations()[api::kIsDefaultIngressClass].set("true");
  if (enforces_isolation) out.metadata().annotations()[kIsolationAnnotation].set("enforce");
  out.spec().controller().set(api::kIngressController);
  return out.finish();
}

bool is_our_traefik_object(const Object& object, const api::Objects& classes) {
  if (object.deleting()) return false;
  if (!object.kind().starts_with("IngressRoute"))
    return object.name() != "default" || !object.kind().starts_with("TLS") ||
           !api::has_traefik_class(classes);
  return api::is_gateway_traefik_route(object, classes);
}

Report add_ingresses(std::vector<Object> ingresses, const World& world, Table& out,
                     const Environment& environment) {
  sort_by_age(ingresses);
  Translation translation(
      world, environment, out,
      count_namespaces({&ingresses, &environment.objects("IngressRoute"),
                        &environment.objects("IngressRouteTCP"), &environment.objects("IngressRouteUDP")}));
  const RouteOwners owners(ingresses, environment);
  apply_settings(environment.settings, out);
  claim_hosts(ingresses, translation);
  IngressHosts hosts(ingresses, translation);
  IngressTranslator translator(hosts, translation);
  for (const Object& ingress : ingresses) translator.add(ingress);
  add_canaries(translator.canaries, translation);
  add_ingress_routes(translation);
  add_host_defaults(translator.defaults, out.routes);
  translator.close_tunnels_past_restrictions();
  forbid_duplicates(out.routes);
  sort_routes(out.routes);
  report_shadowed_paths(owners, translation);
  std::ranges::stable_sort(out.ranked, std::greater<>(), &Route::priority);
  // The default backends take what no other route does.
  forbid_duplicates(translator.defaults);
  out.routes.insert(out.routes.end(), translator.defaults.begin(), translator.defaults.end());
  translation.closures.apply();
  add_stream_routes(read_stream_routes(translation), translation);
  sort_routes(out.tunnels);
  limit_clients(translation);
  report_forbidden_routes(owners, translation);
  hosts.share_tls_options();
  translation.keep_foreign_tls_options_off();
  add_shared_certificates(translation);
  isolate_tenants(owners, translation);
  return std::move(translation.report);
}

}  // namespace mk::gateway
