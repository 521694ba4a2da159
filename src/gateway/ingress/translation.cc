#include "ingress/translation.h"

#include <algorithm>

#include "mk/api/patch.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/base/utf8.h"
#include "mk/gateway/annotations.h"
#include "mk/net/client.h"
#include "steps/step.h"
#include "table/host_name.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kStepsMax = 64;
constexpr std::size_t kFindingsMax = 16, kListMax = 1024,
                      kMessageMax = 1536;  // of one kind and object; bytes
constexpr int kAliasesMax = 4;             // Services of type ExternalName that lead to each other
constexpr std::string_view kCrdProvider = "@kubernetescrd";
constexpr const char* kShareIt = "list it in the setting shared-objects";

std::string trust_cure(std::string_view ns) {
  return "list " + std::string(ns) + " in the setting trusted-namespaces";
}

// Traefik writes each run of other characters than letters and digits as one dash.
std::string traefik_id(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const bool is_kept = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (is_kept || !out.ends_with('-')) out += is_kept ? c : '-';
  }
  return out;
}

void add_tls_options(net::HostTls& all, const net::HostTls& more) {
  all.asks_for_certificate |= more.asks_for_certificate;
  all.policy.requires_tls13 |= more.policy.requires_tls13;
  if (all.policy.tls12_ciphers.empty()) all.policy.tls12_ciphers = more.policy.tls12_ciphers;
}

}  // namespace

std::shared_ptr<const net::ServerProof> unverified_tls(const std::string& server_name) {
  return std::make_shared<const net::ServerProof>(net::ServerProof{true, "", server_name, {}, "", ""});
}

const std::vector<api::Object>& Environment::objects(const std::string& kind) const {
  static const std::vector<api::Object> kNone;
  const auto found = traefik.find(kind);
  return found == traefik.end() ? kNone : found->second;
}

void Environment::add_chart_objects() {
  for (const api::Object& option : settings.tls_options) {
    std::vector<api::Object>& all = traefik["TLSOption"];
    bool exists = false;
    for (api::Object& each : all) {
      // Only one default counts, whatever its namespace.
      if (each.name() != option.name() || (each.ns() != option.ns() && each.name() != "default")) continue;
      exists = true;
      auto merged =
          api::apply_merge_patch(each.json(), api::JsonObject{{"spec", api::object(option.json(), "spec")}});
      each = merged.ok() ? api::Object(std::move(*merged)) : option;
    }
    if (!exists) all.push_back(option);
  }
}

RouteOwners::RouteOwners(const std::vector<api::Object>& ingresses, const Environment& environment) {
  for (const api::Object& each : ingresses) objects_["ingress/" + each.key().str()] = each;
  for (const char* kind : kTraefikRouteKinds)
    for (const api::Object& each : environment.objects(kind))
      objects_[to_lower(kind) + "/" + each.key().str()] = each;
}

api::Object RouteOwners::find(const Route& route) const {
  auto found = objects_.find(route.name);
  if (found == objects_.end()) found = objects_.find(route.name.substr(0, route.name.rfind('/')));
  return found == objects_.end() ? api::Object() : found->second;
}

Result<StepDescription> StepPool::get(StepSpec step) {
  constexpr std::size_t kParsedFactor = 4;
  const std::string text = api::to_json(encode_step(step));
  if (!budget_.read(text.size())) return invalid("the object is too large");
  const std::string digest = pki::sha256(text);
  if (const auto known = by_digest_.find(digest); known != by_digest_.end()) return known->second;
  if (!budget_.keep(kParsedFactor * text.size())) return invalid("the object is too large");
  const auto compiled = compile_step(step);
  Result<StepDescription> out = std::make_shared<const StepSpec>(std::move(step));
  if (!compiled.ok()) out = compiled.error();
  if (!budget_.is_exceeded()) by_digest_.emplace(digest, out);
  return out;
}

Result<StepDescription> StepPool::get(const std::string& name,
                                      const std::function<Result<StepSpec>()>& make) {
  if (const auto known = by_name_.find(name); known != by_name_.end()) return known->second;
  auto made = make();
  Result<StepDescription> out = made.ok() ? get(std::move(*made)) : made.error();
  if (budget_.keep(name.size())) by_name_.emplace(name, out);
  return out;
}

Result<void> Policy::add_shared(const Result<StepDescription>& step) {
  if (route.steps.size() >= kStepsMax) return invalid("a route can have at most 64 middlewares");
  if (!step.ok()) return step.error();
  route.steps.push_back(*step);
  return ok();
}

void Policy::guard(const std::string& source, StepSpec step) {
  guard_shared(source, steps.get(std::move(step)));
}

void Policy::guard_shared(const std::string& source, const Result<StepDescription>& step) {
  route.guarded = true;
  if (const auto added = add_shared(step); !added.ok()) refuse(source, added.error().message());
}

void Policy::wish(const std::string& source, StepSpec step) {
  if (const auto added = add(std::move(step)); !added.ok()) ignore(source, added.error().message());
}

Translation::Translation(const World& world_, const Environment& environment_, Table& table_,
                         std::size_t namespaces)
    : budget(world_, namespaces),
      closures(table_, namespaces),
      world(budget.world()),
      environment(environment_),
      settings(environment_.settings),
      table(table_) {
  for (const auto& [kind, objects] : environment.traefik)
    for (const api::Object& each : objects) by_id_[{kind, traefik_id(each.key().str())}].push_back(each);
}

bool Translation::run(const api::Object& object, const std::function<void()>& translate) {
  const std::size_t routes = table.routes.size(), ranked = table.ranked.size(),
                    tunnels = table.tunnels.size(), findings = report.findings.size();
  auto failure = budget.run(object, translate);
  if (!failure) return true;
  table.routes.resize(routes);
  table.ranked.resize(ranked);
  table.tunnels.resize(tunnels);
  report.findings.resize(findings);  // they may be consequences of the failure
  report.findings.push_back(std::move(*failure));
  return false;
}

api::Object Translation::find(const std::string& kind, const api::Key& key) const {
  const auto found = by_id_.find({kind, traefik_id(key.str())});
  if (found == by_id_.end()) return {};
  const auto same = std::ranges::find(found->second, key, &api::Object::key);
  return same == found->second.end() ? api::Object() : *same;
}

Result<api::Object> Translation::resolve_id(const std::string& kind, std::string_view id,
                                            std::string_view ns) const {
  const std::string named = "the " + kind + " " + std::string(id);
  if (!id.ends_with(kCrdProvider)) return invalid(named + " is not of the form NAMESPACE-NAME@kubernetescrd");
  const auto found = by_id_.find({kind, traefik_id(id.substr(0, id.size() - kCrdProvider.size()))});
  if (found == by_id_.end()) return invalid(named + " does not exist");
  std::vector<api::Object> objects = found->second;
  // The namespace "a" must neither replace nor disable the object "c" of the namespace "a-b".
  const auto is_out_of_reach = [&](const api::Object& each) {
    return each.ns() != ns && !settings.is_shared(each.key());
  };
  if (settings.enforces_isolation && !may_cross(ns) && !std::ranges::all_of(objects, is_out_of_reach))
    std::erase_if(objects, is_out_of_reach);
  if (objects.size() > 1) return invalid(named + " stands for several objects");
  return objects.front();
}

Result<api::Object> Translation::find_by_id(const std::string& kind, std::string_view id,
                                            const api::Object& about) {
  const std::string_view ns = about ? about.ns() : "";
  MK_ASSIGN(api::Object out, resolve_id(kind, id, ns));
  if (out.ns() != ns && !may_cross(ns) && !settings.is_shared(out.key()))
    MK_TRY(confine(about, "the " + kind + " " + out.key().str() + " is in another namespace", kShareIt));
  return out;
}

bool Translation::may_cross(std::string_view ns) const {
  return settings.crosses_namespaces || settings.is_trusted(ns);
}

Result<void> Translation::confine(const api::Object& about, const std::string& what,
                                  const std::string& cure) {
  if (settings.enforces_isolation)
    return invalid(what + "; to permit this, " + (cure.empty() ? trust_cure(about.ns()) : cure));
  tolerate(about, "T" + what.substr(1), cure);
  return ok();
}

void Translation::tolerate(const api::Object& about, const std::string& what, const std::string& cure) {
  note(about, Diagnostic::Kind::kTolerated,
       what + ". This is permitted only while the setting namespace-isolation is warn. To keep it, " +
           (cure.empty() ? trust_cure(about.ns()) : cure) + "; then set namespace-isolation to enforce");
}

Result<api::Object> Translation::find_by_reference(const std::string& kind, const api::Json& reference,
                                                   const std::string& ns) const {
  const std::string name = string_at(reference, "name"), given = string_at(reference, "namespace");
  const api::Key key(given.empty() ? ns : given, name);
  const bool is_id = name.find('@') != std::string::npos;
  const api::Object plain = is_id ? api::Object() : find(kind, key);
  if (!is_id && !plain) return invalid("the " + kind + " " + key.str() + " does not exist");
  MK_ASSIGN(api::Object out, is_id ? resolve_id(kind, name, ns) : Result<api::Object>(plain));
  if (out.ns() != ns && !may_cross(ns) && !settings.is_shared(out.key()))
    return invalid("the " + kind + " " + out.key().str() + " is in another namespace; to permit this, " +
                   kShareIt);
  return out;
}

api::Object Translation::find_default(const std::string& kind) const {
  api::Object out;
  if (const auto all = environment.traefik.find(kind); all != environment.traefik.end())
    for (const api::Object& each : all->second)
      if (each.name() == "default" && (!out || is_older(each, out))) out = each;
  return out;
}

Result<api::Object> Translation::secret(const api::Key& key) const {
  if (key.name.empty()) return invalid("no Secret is named");
  if (api::Object found = world.secret(key)) return found;
  return invalid("the Secret " + key.str() + " does not exist");
}

Backend Translation::backend(const api::Object& about, const api::Key& service, const PortReference& port) {
  Backend out = follow(about, service, port, 0);
  out.broken = false;  // such a route answers 503
  return out;
}

Backend Translation::follow(const api::Object& about, const api::Key& key, const PortReference& wanted,
                            int aliases) {
  const api::Object service = world.service(key);
  const auto port = find_port(service, wanted);
  const bool is_external = corev1::Service(service).spec().type() == corev1::ServiceType::kExternalName;
  const std::string named = "The Service " + (key.ns == about.ns() ? key.name : key.str());
  Backend out = find_backend(key, wanted, world);
  if (!service) {
    note(about, Diagnostic::Kind::kBroken, named + " does not exist");
    out.unresolved = "this service does not exist";
  } else if (!port && !(is_external && wanted.number > 0)) {
    note(about, Diagnostic::Kind::kBroken, named + " has no port " + wanted.str());
    out.unresolved =
        "this service has no port " + (wanted.name.empty() ? std::to_string(wanted.number) : wanted.name);
  } else if (is_external && (!settings.follows_external_names || aliases >= kAliasesMax)) {
    note(about, Diagnostic::Kind::kBroken,
         named + " is an ExternalName, and " +
             (aliases >= kAliasesMax ? "causes a loop" : "the setting external-names is off"));
  } else if (is_external) {
    const auto number = port ? port.target_port().integer().value_or(port.port()) : wanted.number;
    const auto target = backend_at({about, key.ns, aliases + 1},
                                   std::string(corev1::Service(service).spec().external_name()), number);
    if (!target.ok())
      note(about, Diagnostic::Kind::kBroken, named + " is an ExternalName, and " + target.error().message());
    out.source = target.ok() ? target->source : EndpointSource();
    out.endpoints = target.ok() ? target->endpoints : Endpoints();
  }
  return out;
}

// The gateway connects from the node, so it passes the host's firewall and the pods' NetworkPolicies.
Result<void> Translation::check_address(const Referral& from, const IpAddress& address, std::int64_t port) {
  if (may_cross(from.ns)) return ok();
  const std::string named = "the address " + address.str();
  if (net::is_in_ranges(address.str(), environment.cluster_ranges)) {
    const std::string what = named + " belongs to a pod or a Service";
    if (from.aliases > 0) return invalid(what + "; to permit this, " + trust_cure(from.ns));
    return confine(from.about, what, trust_cure(from.ns));
  }
  // An authentication server often has an Ingress of its own.
  const bool is_gateway = from.aliases == 0 && (port == kHttpPort || port == kHttpsPort ||
                                                port == settings.http_port || port == settings.https_port);
  if (is_gateway || !environment.node_addresses.contains(address)) return ok();
  return confine(from.about, named + " belongs to a node", trust_cure(from.ns));
}

// The node's own loopback and link-local addresses are never backends: they are private to the machine.
Result<Backend> Translation::backend_at(const Referral& from, const std::string& host, std::int64_t port) {
  const std::string name = to_lower(host);
  const auto labels = split(name, '.');
  const bool is_address = IpAddress::parse(name).has_value();
  const api::Key service(labels.size() > 1 ? std::string(labels[1]) : from.ns, std::string(labels[0]));
  if (!is_address && (labels.size() > 2 ? labels[2] == "svc" : static_cast<bool>(world.service(service)))) {
    if (service.ns != from.ns && !may_cross(from.ns)) {
      const std::string what = "the Service " + service.str() + " is in another namespace";
      if (from.aliases > 0) return invalid(what + "; to permit this, " + trust_cure(from.ns));
      if (!settings.is_shared(service)) MK_TRY(confine(from.about, what, kShareIt));
    }
    return follow(from.about, service, PortReference(port), from.aliases);
  }
  Backend out;
  if (!is_address && (!environment.resolve || !budget.watch("host " + name))) return out;
  std::vector<std::string> endpoints;
  Result<void> permitted = ok();
  for (const std::string& each : is_address ? std::vector{name} : environment.resolve(name)) {
    const auto address = IpAddress::parse(each);
    if (!address || !address->names_one_machine() || address->str().starts_with("::ffff:")) continue;
    if (auto checked = check_address(from, *address, port); checked.ok()) {
      endpoints.push_back(endpoint_text(each, port));
    } else {
      permitted = std::move(checked);
    }
  }
  out.endpoints = std::move(endpoints);
  if (!out.endpoints.empty()) return out;
  MK_TRY(permitted);
  note(from.about, Diagnostic::Kind::kBroken,
       "The host " + name + " has no address, or only a loopback or link-local one");
  return out;
}

void Translation::add_forward_auth(const api::Object& about, const std::string& source,
                                   const std::string& url, spec::ForwardAuth step,
                                   std::shared_ptr<const net::ServerProof> proof, Policy& policy) {
  const UrlParts parts(url);
  const std::string scheme(parts.scheme), authority(parts.authority), rest(parts.target);
  if (scheme != "http" && scheme != "https")
    return policy.refuse(source, "the address is not an http or https URL");
  const bool is_loopback =
      step.is_nginx && (authority == "$host" || authority == "$http_host" || authority == "$best_http_host");
  Backend server;
  if (is_loopback) {  // the server has a route of its own on the request's host
    server.own_port = scheme == "https" ? kHttpsPort : kHttpPort;
    if (scheme == "https")
      server.proof = unverified_tls(policy.route.host.starts_with('*') ? "" : policy.route.host);
  } else {
    const auto parsed = net::parse_url(scheme + "://" + authority + "/");
    if (!parsed.ok() || authority.find_first_of("$@") != std::string::npos)
      return policy.refuse(source, "the URL's host is malformed, or has a variable or a password");
    auto found = backend_at({about, std::string(about.ns()), 0}, parsed->host, parsed->port);
    if (!found.ok()) return policy.refuse(source, found.error().message());
    server = std::move(*found);
    server.protocol = net::Protocol::kHttp1;
    net::ServerProof expected = proof ? *proof : net::ServerProof();
    expected.host = parsed->host;
    server.proof =
        scheme == "https" ? std::make_shared<const net::ServerProof>(std::move(expected)) : nullptr;
  }
  step.server = policy.route.auth_servers.size();
  step.scheme = scheme;
  step.authority = authority;
  step.target = rest.starts_with('/') ? rest : "/" + rest;
  step.is_loopback = is_loopback;
  policy.route.auth_servers.push_back(std::move(server));
  policy.guard(source, std::move(step));
}

bool Translation::add_certificate(std::string_view ns, const api::Key& secret,
                                  const std::vector<std::string>& hosts) {
  if (certified_.contains({secret, hosts})) return true;
  auto found = secret.name.empty() ? std::nullopt : find_certificate(secret, world);
  if (!found) return false;
  found->ns = ns;
  if (!hosts.empty()) {
    const std::set<std::string_view> named(hosts.begin(), hosts.end());
    const bool names_more =
        std::ranges::any_of(found->hosts, [&named](const std::string& own) { return !named.contains(own); });
    if (names_more && !certificates_.contains(secret) && budget.keep(*found)) {
      certificates_.insert(secret);
      by_own_names.emplace_back(*found).for_http = false;
    }
    found->hosts = hosts;
  }
  if (!budget.keep(*found)) return false;
  certified_.emplace(secret, hosts);
  table.certificates.push_back(std::move(*found));
  return true;
}

Route Translation::conclude(const api::Object& about, Policy policy, const std::vector<std::string>& hosts) {
  const auto listed = [](const std::set<std::string>& items) {
    const std::string all = join({items.begin(), items.end()}, ", ");
    return all.size() <= kListMax ? all : std::string(utf8_head(all, kListMax)) + "...";
  };
  const bool is_ingress = !about.kind().starts_with("IngressRoute");
  const bool is_http = is_ingress || about.kind() == "IngressRoute";
  if (!policy.refused.empty()) {
    policy.route.forbidden = true;
    policy.route.steps.clear();
    policy.route.auth_servers.clear();
    note(about, Diagnostic::Kind::kRefused,
         std::string(is_ingress ? "This Ingress" : "A route") + " is not served" + (is_http ? " (403)" : "") +
             ", because mk's gateway cannot enforce " + listed(policy.refused) +
             (is_ingress ? ". Correct it, use another Ingress controller, or serve the Ingress without this "
                           "protection: list each name in the annotation " +
                               std::string(kIgnoreAnnotations) + ", separated by commas"
                         : ""));
  } else if (!policy.ignored.empty()) {
    note(about, Diagnostic::Kind::kIgnored,
         "mk's gateway ignores " + listed(policy.ignored) +
             (is_ingress ? ". To end the warning about an annotation, list its name in the annotation " +
                               std::string(kIgnoreAnnotations)
                         : ""));
  }
  const net::TlsPolicy& wanted = policy.tls.policy;
  if (policy.tls.asks_for_certificate || wanted.requires_tls13 || !wanted.tls12_ciphers.empty()) {
    for (const std::string& host : hosts.empty() ? std::vector<std::string>{""} : hosts) {
      if (!owners.may_serve(about.ns(), host)) continue;
      add_tls_options(table.edge.hosts[host], policy.tls);  // the routes of a host share its handshakes
      add_tls_options(tls_options_[host][std::string(about.ns())], policy.tls);
    }
  }
  policy.route.tenant = about.ns();
  budget.keep(policy.route);
  return std::move(policy.route);
}

// A host without options of its own gets those of a wildcard or of the routes without a host.
void Translation::keep_foreign_tls_options_off() {
  if (settings.reservation() != Enforcement::kEnforce || tls_options_.empty()) return;
  for (const auto& [alias, host] : table.aliases)
    if (const auto found = tls_options_.find(host); found != tls_options_.end())
      tls_options_[alias].insert(found->second.begin(), found->second.end());
  for (const auto& [key, tenants] : owners.by_host()) {
    const std::string host = key.starts_with('.') ? "*" + key : key;
    std::optional<net::HostTls> own;
    bool has_foreign = false;
    for (const std::string& name : handshake_names(host)) {
      const auto found = tls_options_.find(name);
      if (own || found == tls_options_.end()) continue;
      for (const auto& [ns, options] : found->second) {
        const bool is_own = owners.may_serve(ns, key);
        if (is_own) add_tls_options(own ? *own : own.emplace(), options);
        has_foreign |= !is_own;
      }
    }
    if (has_foreign) table.edge.hosts.try_emplace(host, own.value_or(net::HostTls()));
  }
}

void Translation::note(const api::Object& about, Diagnostic::Kind kind, std::string message,
                       const char* reason) {
  message = to_valid_utf8(utf8_head(message, kMessageMax));
  auto& noted = noted_[{std::string(about.kind()) + " " + about.key().str(), kind}];
  if (noted.size() < kFindingsMax && noted.insert(message).second)
    report.findings.push_back({about, kind, std::move(message), reason});
}

}  // namespace mk::gateway
