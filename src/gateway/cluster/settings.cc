#include "cluster/settings.h"

#include <map>

#include "cluster/unapplied_values.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"
#include "mk/net/client.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr const char* kNoDnsOrders = "mk's gateway orders no certificate by DNS-01, because ";

// Traefik's arguments and the chart's values become the same paths.
void flatten_values(const std::string& path, const api::Json& value, ChartValues& out) {
  if (const auto* fields = value.if_object()) {
    if (fields->empty() && path.ends_with("challenge")) out.emplace(path, "true");
    for (const auto& each : *fields) {
      const std::string name = path.empty() && each.key() == "ports" ? "entrypoints" : to_lower(each.key());
      flatten_values(path.empty() ? name : path + "." + name, each.value(), out);
    }
  } else if (const auto* items = value.if_array()) {
    for (const api::Json& each : *items) flatten_values(path, each, out);
  } else if (value.is_string() && path.ends_with("arguments") && value.get_string().starts_with("--")) {
    const std::string_view argument = std::string_view(value.get_string()).substr(2);
    const auto equals = argument.find('=');
    out.emplace(to_lower(argument.substr(0, equals)),
                equals == std::string_view::npos ? "true" : argument.substr(equals + 1));
  } else if (!value.is_null()) {
    out.emplace(path, value.is_string() ? std::string(value.get_string()) : api::to_json(value));
  }
}

// The first row whose expression matches a whole path gives the setting; `value` replaces the chart's.
struct ChartValue {
  const char *path, *setting, *value = nullptr;
};
constexpr ChartValue kChartValues[] = {
    {R"(entrypoints\.web\.forwardedheaders\.trustedips)", "http-proxies"},
    {R"(entrypoints\.web\.forwardedheaders\.insecure)", "http-proxies", "0.0.0.0/0,::/0"},
    {R"(entrypoints\.websecure\.forwardedheaders\.trustedips)", "https-proxies"},
    {R"(entrypoints\.websecure\.forwardedheaders\.insecure)", "https-proxies", "0.0.0.0/0,::/0"},
    {R"(entrypoints\.web\.proxyprotocol\.trustedips)", "http-proxy-protocol"},
    {R"(entrypoints\.web\.proxyprotocol\.insecure)", "http-proxy-protocol", "0.0.0.0/0,::/0"},
    {R"(entrypoints\.websecure\.proxyprotocol\.trustedips)", "https-proxy-protocol"},
    {R"(entrypoints\.websecure\.proxyprotocol\.insecure)", "https-proxy-protocol", "0.0.0.0/0,::/0"},
    {R"(entrypoints\.web\.(http\.)?middlewares)", "http-middlewares"},
    {R"(entrypoints\.websecure\.(http\.)?middlewares)", "https-middlewares"},
    {R"(logs\.access\.enabled|accesslog(\.enabled)?)", "access-log"},
    {R"(providers\.kubernetescrd\.allowcrossnamespace)", "cross-namespace"},
    {R"(providers\.kubernetes(crd|ingress)\.allowexternalnameservices)", "external-names"},
    {R"(tlsstore\.default\.defaultcertificate\.secretname)", "default-certificate"},
    {R"(cert(ificates)?resolvers\.[^.]+\.(acme\.)?email)", "acme-email"},
    {R"(cert(ificates)?resolvers\.[^.]+\.(acme\.)?caserver)", "acme-server"},
    {R"(cert(ificates)?resolvers\.[^.]+\.(acme\.)?tlschallenge)", "acme-challenge", "tls-alpn-01"},
    {R"(cert(ificates)?resolvers\.[^.]+\.(acme\.)?(storage|httpchallenge.*|dnschallenge))", ""},
    {R"(cert.*\.dnschallenge\.provider)", "acme-dns-provider"},
    {R"(cert.*\.dnschallenge\.resolvers(\[\d+\])?)", "acme-dns-resolvers"},
    {R"(cert.*\.dnschallenge\.(delaybeforecheck|propagation\.delaybeforechecks))", "acme-dns-delay"},
    {R"(cert.*\.dnschallenge\.(disablepropagationcheck|propagation\.disable(ans)?checks))", "acme-dns-check",
     "false"},
    {R"((entrypoints\.websecure\.(http\.)?tls\.domains(\[\d+\])?|tlsstore\.default\.defaultgeneratedcert\.domain)\.(main|sans(\[\d+\])?))",
     "acme-dns-domains"},
    {R"(tlsstore\.default\.defaultgeneratedcert\.resolver)", ""},
    {R"(entrypoints\.websecure\.(http\.)?tls\.certresolver)", ""}};

Result<void> apply_setting(const std::string& name, const std::string& value, Settings& out) {
  const std::map<std::string_view, bool*> flags{{"redirect-to-https", &out.options.redirects_to_https},
                                                {"access-log", &out.options.logs_requests},
                                                {"nginx-class", &out.serves_nginx},
                                                {"own-addresses", &out.gives_own_addresses},
                                                {"external-names", &out.follows_external_names},
                                                {"cross-namespace", &out.crosses_namespaces}};
  const std::map<std::string_view, std::vector<IpRange>*> ranges{
      {"trusted-proxies", &out.options.trusted_proxies}, {"metrics-clients", &out.options.metrics_clients}};
  if (flags.contains(name)) {
    if (!parse_boolean(value)) return invalid("the value must be true or false");
    *flags.at(name) = *parse_boolean(value);
  } else if (ranges.contains(name)) {
    MK_ASSIGN(*ranges.at(name), parse_ranges(split_list(value)));
    if (name == "trusted-proxies") out.options.http_proxies = out.options.https_proxies = {};
  } else if (name == "proxy-protocol") {
    MK_ASSIGN(const auto proxies, parse_ranges(split_list(value)));
    out.options.proxy_protocol = {{kHttpPort, proxies}, {kHttpsPort, proxies}};
  } else if (name == "namespace-isolation") {
    out.enforces_isolation = value != "warn";
    if (value != "warn" && value != "enforce")
      return invalid("the value must be enforce or warn; enforce applies");
  } else if (name == "reserve-hosts") {
    out.reserves_hosts = parse_boolean(value).value_or(true);
    if (!parse_boolean(value)) return invalid("the value must be true or false; true applies");
  } else if (name == "trusted-namespaces" || name == "shared-objects") {
    const auto names = split_list(value);
    (name == "shared-objects" ? out.shared_objects : out.trusted_namespaces) = {names.begin(), names.end()};
  } else if (name == "http-port" || name == "https-port") {
    MK_ASSIGN(const int port, parse_gateway_port(value));
    (name == "http-port" ? out.http_port : out.https_port) = port;
  } else if (name == "entry-points") {
    MK_ASSIGN(out.entry_points, parse_entry_points(value));
  } else if (name == "metrics-port") {
    const auto port = parse_int(value).value_or(0);
    if (port < 1024 || port > 65535) return invalid("the value must be a port from 1024 on");
    out.options.metrics_port = static_cast<int>(port);
  } else if (name == "default-certificate") {
    const auto slash = value.find('/');
    out.default_certificate = {slash == std::string::npos ? kSystemNamespace : value.substr(0, slash),
                               value.substr(slash + 1)};
  } else if (name == "middlewares") {
    out.middlewares = split_list(value);
    out.http_middlewares.clear();
    out.https_middlewares.clear();
  } else if (name == "acme-email") {
    if (!value.empty() && value.find('@') == std::string::npos)
      return invalid("the value must be an e-mail address");
    out.acme.email = value;
    out.acme.needs_resolver = false;
  } else if (name == "acme-server") {
    out.acme.server = value;  // also a wrong one, so that no request goes to the default server
    if (!value.starts_with("https://") || !net::parse_url(value).ok())
      return invalid("the value must be an https URL");
  } else if (name == "acme-ca") {
    out.acme.ca_pem = value;
  } else if (name == "acme-challenge") {
    if (value != "http-01" && value != "tls-alpn-01")
      return invalid("the value must be http-01 or tls-alpn-01");
    out.acme.challenge = value;
  } else {
    return invalid("there is no such setting");
  }
  return ok();
}

// A mistake in a setting of DNS-01 stops its orders, because they would count against the rate limits.
void apply_dns_setting(const api::Object& source, const std::string& name, const std::string& value,
                       const SecretLookup& find_secret, Settings& out, std::vector<Diagnostic>& findings) {
  if (name == "acme-dns-provider") out.dns_source = source;
  const auto applied = apply_dns_setting(name, value, find_secret, out.acme.dns);
  if (applied.ok()) return;
  out.acme.dns.is_usable = false;
  findings.push_back({source, Diagnostic::Kind::kRefused,
                      kNoDnsOrders + ("the setting " + name) + " is unusable: " + applied.error().message(),
                      kCertificateFailed});
}

void read_chart_resolver(const api::Object& config, const api::Json& tree, const SecretLookup& find_secret,
                         ChartValues& values, DnsChallenge& out, std::vector<Diagnostic>& findings) {
  if (std::string choice = choose_dns_resolver(values, out); !choice.empty())
    findings.push_back({config, Diagnostic::Kind::kRefused, std::move(choice), "SettingIgnored"});
  std::erase_if(values, [](const auto& each) {
    return each.first.starts_with("env.") || each.first.starts_with("envfrom.");
  });
  const auto unused = read_chart_variables(tree, find_secret, out);
  out.is_usable = unused.ok();
  if (!unused.ok())
    findings.push_back(
        {config, Diagnostic::Kind::kRefused, kNoDnsOrders + unused.error().message(), kCertificateFailed});
  else if (!unused->empty())
    findings.push_back({config, Diagnostic::Kind::kIgnored,
                        "mk's gateway does not give lego these variables: " + join(*unused, ", ")});
}

// The chart makes a TLSOption of each entry of tlsOptions.
void take_tls_options(const api::Json& tree, ChartValues& values, Settings& out) {
  for (const auto& each : api::object(tree, "tlsOptions")) {
    if (!each.value().is_object()) continue;
    api::JsonObject spec = each.value().get_object();
    spec.erase("labels");
    const std::string name(each.key());
    api::Json option = api::JsonObject{{"kind", "TLSOption"}, {"spec", std::move(spec)}};
    api::set(option, "metadata.namespace", kSystemNamespace);
    api::set(option, "metadata.name", api::text(name));
    out.tls_options.emplace_back(std::move(option));
    const std::string prefix = "tlsoptions." + to_lower(name) + ".";
    std::erase_if(values, [&prefix](const auto& value) { return value.first.starts_with(prefix); });
  }
}

// These have no key in the ConfigMap, whose settings are for both ports.
void take_port_settings(const api::Object& config, std::map<std::string, std::string>& settings,
                        Settings& out, std::vector<Diagnostic>& findings) {
  const auto take = [&settings](const char* name) {
    const auto found = settings.extract(name);
    return found ? split_list(found.mapped()) : std::vector<std::string>();
  };
  const auto take_ranges = [&](const char* name) {
    const auto ranges = parse_ranges(take(name));
    if (ranges.ok()) return *ranges;
    findings.push_back({config, Diagnostic::Kind::kIgnored,
                        "mk's gateway ignores a list of trustedIPs: " + ranges.error().message()});
    return std::vector<IpRange>();
  };
  out.http_middlewares = take("http-middlewares");
  out.https_middlewares = take("https-middlewares");
  out.options.http_proxies = take_ranges("http-proxies");
  out.options.https_proxies = take_ranges("https-proxies");
  out.options.proxy_protocol = {{kHttpPort, take_ranges("http-proxy-protocol")},
                                {kHttpsPort, take_ranges("https-proxy-protocol")}};
}

void restrict_ports(const ChartPorts& ports, const UnappliedValues& unapplied, Settings& out) {
  std::vector<EntryPoint> all = out.entry_points;
  all.insert(all.end(), {{"web", kHttpPort}, {"websecure", kHttpsPort}});
  for (const EntryPoint& each : all) {
    const auto limit = ports.limited.find(each.name);
    if (unapplied.closes_all || unapplied.closed.contains(each.name) || ports.disabled.contains(each.name)) {
      out.closed_ports.insert(each.port);
    } else if (unapplied.closes_service) {
      out.chart_limits.push_back({each.port, {}});
    } else if (limit != ports.limited.end()) {
      out.chart_limits.push_back({each.port, limit->second});
    }
  }
}

std::string closure_text(const UnappliedValues& unapplied) {
  if (unapplied.closes_all) return "refuses all clients";
  if (unapplied.closed.empty()) return "refuses clients outside the cluster";
  return "refuses all clients of " +
         join(std::vector(unapplied.closed.begin(), unapplied.closed.end()), " and ") +
         (unapplied.closes_service ? ", and all clients outside the cluster" : "");
}

void report_unapplied(const api::Object& config, const ChartPorts& ports, const UnappliedValues& unapplied,
                      std::vector<Diagnostic>& findings) {
  if (!unapplied.closing.empty())
    findings.push_back(
        {config, Diagnostic::Kind::kRefused,
         "mk's gateway " + closure_text(unapplied) +
             ", because it cannot apply these values of Traefik's chart, which may restrict access: " +
             list_paths(unapplied.closing) +
             ". To serve without them, remove them from this object, or from its manifest"});
  const std::string lead = "mk's gateway does not apply these values of Traefik's chart: ";
  if (!unapplied.lost.empty())
    findings.push_back({config, Diagnostic::Kind::kRefused, lead + list_paths(unapplied.lost)});
  std::vector<std::string> notes;
  if (!ports.unexposed.empty())
    notes.push_back("mk's gateway refuses clients outside the cluster, as these values say: " +
                    list_paths({ports.unexposed.begin(), ports.unexposed.end()}));
  if (!unapplied.harmless.empty()) notes.push_back(lead + list_paths(unapplied.harmless));
  if (join(unapplied.harmless, ",").find("dashboard") != std::string::npos)
    notes.emplace_back("It has no dashboard; `mk console` shows the routes");
  if (!notes.empty()) findings.push_back({config, Diagnostic::Kind::kIgnored, join(notes, ". ")});
}

void read_chart_config(const api::Object& config, const SecretLookup& find_secret, bool reads_dns,
                       Settings& out, std::vector<Diagnostic>& findings) {
  const MergedValues merged = merge_chart_values(config, find_secret);
  out.lacks_chart_values = !merged.unreadable.empty();
  if (out.lacks_chart_values)
    findings.push_back({config, Diagnostic::Kind::kRefused,
                        "Ingresses and IngressRoutes answer 403, because mk's gateway cannot read " +
                            join(merged.unreadable, "; ")});
  ChartValues values;
  flatten_values("", merged.values, values);
  out.chart_config = config;
  take_tls_options(merged.values, values, out);
  ChartPorts ports = take_chart_ports(values);
  std::map<std::string, std::string>& settings = ports.settings;
  if (ports.redirect_port) {
    out.options.redirects_to_https = true;
    out.options.redirect_port = *ports.redirect_port;
    out.options.redirects_permanently = ports.redirects_permanently;
  }
  const bool uses_dns = reads_dns && std::ranges::any_of(values, [](const auto& each) {
                          return each.first.ends_with(".dnschallenge.provider");
                        });
  if (uses_dns) read_chart_resolver(config, merged.values, find_secret, values, out.acme.dns, findings);
  ChartValues unused;
  std::vector<std::shared_ptr<const re2::RE2>> patterns;
  for (const ChartValue& row : kChartValues)
    patterns.push_back(make_pattern("^(?:" + std::string(row.path) + ")$"));
  bool has_dns_challenge = false, resolves_all = false;
  for (const auto& [path, value] : values) {
    has_dns_challenge |= path.find(".dnschallenge") != std::string::npos;
    resolves_all |= path.ends_with("tls.certresolver");
    if (path.starts_with("entrypoints.websecure.") && path.ends_with("tls.certresolver"))
      out.acme.entry_resolver = value;
    out.acme.entry_has_domains |= uses_dns && path.starts_with("entrypoints.websecure.") &&
                                  path.find("tls.domains") != std::string::npos;
    const auto found =
        std::ranges::find_if(patterns, [&](const auto& each) { return matches_part(*each, path); });
    if (found == patterns.end() ||
        (!uses_dns &&
         std::string_view(kChartValues[found - patterns.begin()].setting).starts_with("acme-dns-"))) {
      unused.emplace(path, value);
      continue;
    }
    const ChartValue& row = kChartValues[found - patterns.begin()];
    if (*row.setting == '\0' || (row.value != nullptr && value == "false")) continue;
    std::string& setting = settings[row.setting];
    const bool is_list =
        path.ends_with("ips") || path.ends_with("insecure") || path.ends_with("middlewares") ||
        path.find("dnschallenge.resolvers") != std::string::npos || path.find(".domain") != std::string::npos;
    setting = (is_list && !setting.empty() ? setting + "," : "") + (row.value == nullptr ? value : row.value);
  }
  take_port_settings(config, settings, out, findings);
  if (has_dns_challenge && !uses_dns) settings.erase("acme-email");
  for (const auto& [name, value] : settings)
    if (name.starts_with("acme-dns-"))
      apply_dns_setting(config, name, value, find_secret, out, findings);
    else if (const auto applied = apply_setting(name, value, out); applied.ok())
      continue;
    else if (name == "http-port" || name == "https-port")
      ports.unusable[name + " " + value].insert(name == "http-port" ? "web" : "websecure");
    else
      findings.push_back({config, Diagnostic::Kind::kIgnored,
                          "mk's gateway ignores the value for " + name + ": " + applied.error().message()});
  out.acme.needs_resolver = !resolves_all;
  UnappliedValues unapplied = judge_unapplied_values(unused);
  for (const auto& [path, closed] : ports.unusable) {
    unapplied.closing.push_back(path);
    unapplied.closed.insert(closed.begin(), closed.end());
  }
  restrict_ports(ports, unapplied, out);
  report_unapplied(config, ports, unapplied, findings);
}

}  // namespace

bool Settings::is_trusted(std::string_view ns) const {
  return ns.empty() || ns == kSystemNamespace || trusted_namespaces.contains(ns);
}

bool Settings::is_shared(const api::Key& key) const {
  return shared_objects.contains(key.ns) || shared_objects.contains(key.str());
}

Enforcement Settings::reservation() const {
  if (!reserves_hosts.value_or(profile_reserves_hosts)) return Enforcement::kOff;
  return reserves_hosts.has_value() || enforces_isolation ? Enforcement::kEnforce : Enforcement::kWarn;
}

Enforcement Settings::ranking() const {
  if (crosses_namespaces || reservation() == Enforcement::kEnforce) return reservation();
  return enforces_isolation ? Enforcement::kEnforce : Enforcement::kWarn;
}

Settings read_settings(const api::Object& config_map, const api::Object& chart_config,
                       const SecretLookup& find_secret, std::vector<Diagnostic>& findings,
                       Settings defaults) {
  Settings out = std::move(defaults);
  out.options.metrics_clients = ip_ranges("127.0.0.0/8,::1/128");
  // A ConfigMap that configures ACME also chooses the challenge.
  const auto data = api::corev1::ConfigMap(config_map).data();
  const bool reads_dns = !data.contains("acme-email") && !data.contains("acme-dns-provider");
  if (chart_config) read_chart_config(chart_config, find_secret, reads_dns, out, findings);
  if (!config_map) return out;
  if (data.contains("acme-dns-provider")) {
    if (!out.acme.email.empty() || out.acme.server != AcmeSettings().server)
      findings.push_back(
          {chart_config, Diagnostic::Kind::kIgnored,
           "mk's gateway does not use the chart's certificate resolvers, because the ConfigMap "
           "kube-system/mk-gateway has acme-dns-provider"});
    out.acme = {};
  }
  for (const auto& [key, value] : data) {
    const std::string name(key);
    if (name.starts_with("acme-dns-")) {
      apply_dns_setting(config_map, name, std::string(trim(value)), find_secret, out, findings);
      if (!out.acme.dns.is_on() && !data.contains("acme-dns-provider"))
        findings.push_back(
            {config_map, Diagnostic::Kind::kIgnored, "The setting " + name + " needs acme-dns-provider"});
      continue;
    }
    const auto applied = apply_setting(name, std::string(trim(value)), out);
    if (!applied.ok())
      findings.push_back({config_map, Diagnostic::Kind::kIgnored,
                          "mk's gateway cannot use the setting " + name + ": " + applied.error().message()});
  }
  out.acme.dns.limits_tenants = data.contains("acme-dns-provider") && data.contains("acme-dns-domains");
  if (!out.acme.dns.is_on()) out.acme.dns = {};
  return out;
}

}  // namespace mk::gateway
