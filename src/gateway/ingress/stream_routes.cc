#include "ingress/stream_routes.h"

#include <algorithm>

#include "ingress/acme_names.h"
#include "ingress/dialects.h"
#include "ingress/traefik_fields.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr FieldList kStreamSpecFields{"spec", "l:entryPoints a:routes o:tls s:ingressClassName", true};
constexpr FieldList kStreamTlsFields{
    "tls", "s:secretName b:passthrough o:options s:certResolver a:domains o:store", true};
constexpr FieldList kTcpRouteFields{"a route", "s:match n:priority a:middlewares a:services s:syntax", true,
                                    "kind"};
constexpr FieldList kUdpRouteFields{"a route", "a:services", true, "kind"};
constexpr FieldList kTcpServiceFields{"a service",
                                      "s:name s:namespace d:port n:weight o:proxyProtocol b:nativeLB", true,
                                      "kind terminationDelay nodePortLB"};
constexpr FieldList kUdpServiceFields{"a service", "s:name s:namespace d:port n:weight b:nativeLB", true,
                                      "kind nodePortLB"};
constexpr std::int64_t kStreamWeightMax = 1'000'000;

struct SniRule {
  std::vector<std::string> hosts;  // "" for `*`
  bool is_supported = true;        // it has only HostSNI() and ||
};

SniRule read_sni_rule(std::string_view text) {
  SniRule out;
  out.is_supported = text.find_first_of("&!") == std::string_view::npos;
  const std::string terms = replace_all(replace_all(to_lower(text), "||", "|"), "&&", "|");
  for (std::string_view term : split(terms, '|')) {
    term.remove_prefix(std::min(term.find_first_not_of("( \t\r\n"), term.size()));
    const auto end = term.find(')');
    if (!term.starts_with("hostsni(") || end == std::string_view::npos ||
        term.find_first_not_of(") \t\r\n", end) != std::string_view::npos) {
      out.is_supported = false;
      continue;
    }
    for (const std::string_view each : split(term.substr(8, end - 8), ',')) {
      const std::string_view quoted = trim(each);
      const bool is_string =
          quoted.size() > 2 && (quoted[0] == '`' || quoted[0] == '"') && quoted.back() == quoted[0];
      std::string_view host = is_string ? quoted.substr(1, quoted.size() - 2) : "";
      if (host.ends_with('.')) host.remove_suffix(1);
      const std::string_view rest = host.substr(host.starts_with("*.") ? 2 : 0);
      const bool is_name =
          !rest.empty() && rest[0] != '.' &&
          rest.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string_view::npos;
      if (host == "*" || is_name) out.hosts.emplace_back(host == "*" ? "" : host);
      out.is_supported &= host == "*" || is_name;
    }
  }
  return out;
}

class StreamRouteReader {
 public:
  StreamRouteReader(const api::Object& owner, Translation& translation, std::vector<StreamRoute>& out)
      : owner_(owner),
        ns_(owner.ns()),
        is_udp_(owner.kind() == "IngressRouteUDP"),
        spec_(api::object(owner.json(), "spec")),
        has_tls_(!is_udp_ && api::find(spec_, "tls") != nullptr),
        decrypts_(has_tls_ && !api::flag(spec_, "tls.passthrough")),
        translation_(translation),
        out_(out) {}

  void read() {
    const std::vector<int> ports = entry_ports();
    if (ports.empty()) return;
    const std::string secret = string_at(spec_, "tls.secretName");
    if (decrypts_ && !secret.empty() && !translation_.add_certificate(ns_, {ns_, secret}, {}))
      translation_.note(owner_, Diagnostic::Kind::kBroken,
                        "The TLS Secret " + secret + " does not exist, or has no valid certificate and key");
    Policy common(translation_.steps);
    known_fields("the " + std::string(owner_.kind()), spec_, kStreamSpecFields, common);
    if (has_tls_) read_tls(common);
    std::size_t index = 0;
    for (const api::Json& each : api::list(spec_, "routes"))
      if (translation_.budget.read(owner_.bytes().size())) read_route(each, index++, ports, common);
  }

 private:
  void refuse(const std::string& message) const {
    translation_.note(owner_, Diagnostic::Kind::kRefused, message, kNotServed);
  }

  // On port 80, or without TLS on port 443, a route would take the requests of all Ingresses.
  std::vector<int> entry_ports() const {
    std::map<std::string, int> usable;
    if (has_tls_) usable["websecure"] = kHttpsPort;
    for (const EntryPoint& each : translation_.settings.entry_points)
      if (is_udp_ == (space_of(each.port) == kUdpEntryPoints)) usable[each.name] = each.port;
    std::set<int> out;
    const api::Json* given = api::find(spec_, "entryPoints");
    if (given == nullptr || *given == api::JsonArray()) {
      for (const auto& [name, port] : usable) out.insert(port);
    }
    const auto names = api::strings(spec_, "entryPoints");
    const std::string protocol = is_udp_ ? "UDP" : "TCP";
    for (const std::string& name : names) {
      if (const auto found = usable.find(to_lower(name)); found != usable.end()) {
        out.insert(found->second);
      } else if (!is_udp_ && (name == "web" || name == "websecure")) {
        refuse("This object is not served at the entry point " + name + ", which takes only HTTP" +
               (name == "web" ? "" : " and TCP routes with tls"));
      } else {
        refuse("The gateway has no " + protocol + " entry point " + name +
               ". Add it to the setting entry-points");
      }
    }
    if (out.empty() && names.empty())
      refuse("This object names no " + protocol + " entry point of the setting entry-points");
    return {out.begin(), out.end()};
  }

  void read_tls(Policy& policy) const {
    const api::Json tls =
        known_fields("the IngressRouteTCP", api::object(spec_, "tls"), kStreamTlsFields, policy);
    if (!decrypts_) return;
    const api::Json* option = api::find(tls, "options");
    const bool is_default = option == nullptr || api::str(*option, "name") == "default";
    add_tls_option("tls.options",
                   is_default ? api::Object() : translation_.find_by_reference("TLSOption", *option, ns_),
                   translation_, policy);
    if (!policy.tls.asks_for_certificate) return;
    policy.tls.asks_for_certificate = false;
    policy.refuse("its TLSOption", "client certificates are not supported for TCP routes");
  }

  void add_address_list(const api::Json& reference, Policy& policy) const {
    const auto found = translation_.find_by_reference(
        "MiddlewareTCP",
        known_fields("the route", reference, {"a reference", "s:name s:namespace", true}, policy), ns_);
    if (!found.ok()) return policy.refuse("its middleware", found.error().message());
    if (!translation_.budget.read(found->bytes().size())) return;
    const std::string source = "the MiddlewareTCP " + found->key().str();
    const api::Json spec =
        known_fields(source, found->part("spec"), {"spec", "o:ipAllowList o:ipWhiteList", true}, policy);
    if (spec.get_object().size() != 1) return policy.refuse(source, "it must have exactly one address list");
    const api::Json list = known_fields(source, spec.get_object().begin()->value(),
                                        {"an address list", "l:sourceRange", true}, policy);
    auto ranges = parse_ranges(api::strings(list, "sourceRange"));
    if (!ranges.ok() || ranges->empty())
      return policy.refuse(source,
                           ranges.ok() ? "the list of source ranges is empty" : ranges.error().message());
    policy.route.allowed_clients.push_back(std::move(*ranges));
  }

  // A Service may have the same number for both protocols.
  PortReference port_of(const api::Key& key, const api::Json& fields) const {
    PortReference out(parse_int(api::str(fields, "port")).value_or(api::num(fields, "port")));
    if (out.number == 0) out.name = api::str(fields, "port");
    const api::Object service = translation_.world.service(key);
    for (const auto each : corev1::Service(service).spec().ports())
      if (each.port() == out.number && (each.protocol() == corev1::Protocol::kUdp) == is_udp_)
        out.name = each.name();
    return out;
  }

  void add_service(const api::Json& written, Policy& policy) const {
    const api::Json fields =
        known_fields("a service", written, is_udp_ ? kUdpServiceFields : kTcpServiceFields, policy);
    const std::string ns = string_at(fields, "namespace");
    const api::Key key(ns.empty() ? ns_ : ns, string_at(fields, "name"));
    const std::string source = "the Service " + key.str();
    if (key.ns != ns_ && !translation_.may_cross(ns_))
      return policy.refuse(source, "it is in another namespace; see the setting trusted-namespaces");
    Backend& backend =
        policy.route.backends.emplace_back(translation_.backend(owner_, key, port_of(key, fields)));
    backend.proof = nullptr;
    backend.weight = std::clamp<std::int64_t>(api::num(fields, "weight", 1), 0, kStreamWeightMax);
    if (api::find(fields, "proxyProtocol") == nullptr) return;
    const auto version = api::num(fields, "proxyProtocol.version");
    if (version < 0 || version > 2) policy.refuse(source, "the version of the PROXY protocol must be 1 or 2");
    backend.proxy_protocol = version == 1 ? 1 : 2;
  }

  // A route that cannot be enforced stays as a forbidden one, so that no wider route takes its connections.
  void read_route(const api::Json& written, std::size_t index, const std::vector<int>& ports, Policy policy) {
    const api::Json fields =
        known_fields("the route", written, is_udp_ ? kUdpRouteFields : kTcpRouteFields, policy);
    const std::string_view match = api::str(fields, "match");
    SniRule rule = is_udp_ ? SniRule{{""}} : read_sni_rule(match);
    if (!rule.is_supported) policy.refuse("its rule", "only HostSNI() and || are supported");
    if (!has_tls_ && std::erase_if(rule.hosts, [](const std::string& host) { return !host.empty(); }) > 0)
      policy.refuse("its rule", "a host name needs tls");
    for (const api::Json& each : api::list(fields, "middlewares")) add_address_list(each, policy);
    for (const api::Json& each : api::list(fields, "services"))
      if (translation_.budget.keep(sizeof(Backend))) add_service(each, policy);
    if (api::list(fields, "services").empty()) policy.refuse("the route", "it has no service");
    policy.route.name = to_lower(owner_.kind()) + "/" + owner_.key().str() + "/" + std::to_string(index);
    policy.route.decrypted = decrypts_;
    policy.route.priority = api::num(fields, "priority");
    if (policy.route.priority == 0) policy.route.priority = static_cast<std::int64_t>(match.size());
    const bool is_automatic =
        api::str(spec_, "tls.secretName").empty() && translation_.settings.acme.is_automatic();
    if (decrypts_ && (is_automatic || !api::str(spec_, "tls.certResolver").empty()))
      want_acme(translation_, owner_, rule.hosts, spec_);
    Route route = translation_.conclude(owner_, std::move(policy), rule.hosts);
    for (const int port : ports) {
      for (const std::string& host : std::set(rule.hosts.begin(), rule.hosts.end())) {
        route.ports = {port};
        route.host = host;
        if (!translation_.budget.keep(route)) return;
        out_.push_back({owner_, route, has_tls_});
      }
    }
  }

  const api::Object& owner_;
  const std::string ns_;
  const bool is_udp_;
  const api::Json spec_;
  const bool has_tls_, decrypts_;
  Translation& translation_;
  std::vector<StreamRoute>& out_;
};

}  // namespace

std::vector<std::string> names_of_stream_route(const api::Object& route) {
  std::vector<std::string> out;
  if (api::find(route.json(), "spec.tls") == nullptr) return out;
  for (const api::Json& each : api::list(route.json(), "spec.routes"))
    for (std::string& host : read_sni_rule(api::str(each, "match")).hosts) out.push_back(std::move(host));
  return out;
}

std::vector<StreamRoute> read_stream_routes(Translation& translation) {
  std::vector<StreamRoute> out;
  std::set<std::string, std::less<>>
      closed;  // namespaces whose other routes might lead past a lost address list
  for (const char* kind : {"IngressRouteTCP", "IngressRouteUDP"}) {
    std::vector<api::Object> owners = translation.environment.objects(kind);
    sort_by_age(owners);
    for (const api::Object& owner : owners) {
      const std::size_t before = out.size();
      if (translation.run(owner, [&] { StreamRouteReader(owner, translation, out).read(); })) continue;
      out.resize(before);
      for (const api::Json& each : api::list(owner.json(), "spec.routes"))
        if (api::find(each, "middlewares") != nullptr) closed.emplace(owner.ns());
    }
  }
  for (StreamRoute& each : out) each.route.forbidden |= closed.contains(each.owner.ns());
  return out;
}

}  // namespace mk::gateway
