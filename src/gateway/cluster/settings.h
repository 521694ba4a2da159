#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster/chart_values.h"
#include "cluster/dns_challenge.h"
#include "cluster/entry_points.h"
#include "mk/gateway/review.h"
#include "table/table.h"

namespace mk::gateway {

inline constexpr const char* kSystemNamespace = "kube-system";
inline constexpr const char* kSettingsName = "mk-gateway";              // a ConfigMap in that namespace
inline constexpr const char* kCertificateFailed = "CertificateFailed";  // the reason of events

struct AcmeSettings {
  std::string email;
  std::string server = "https://acme-v02.api.letsencrypt.org/directory";
  std::string ca_pem;  // "": the machine's CAs
  std::string challenge = "http-01";
  bool needs_resolver = false;     // only routes that name a certificate resolver get a certificate
  std::string entry_resolver;      // the one that Traefik's entry point names
  bool entry_has_domains = false;  // that resolver then orders only those
  DnsChallenge dns;

  bool is_on() const { return !email.empty() || dns.is_on(); }
  bool is_automatic() const { return is_on() && !needs_resolver; }
  bool operator==(const AcmeSettings&) const = default;
};

enum class Enforcement { kOff, kWarn, kEnforce };

struct Settings {
  Options options;
  int http_port = kHttpPort, https_port = kHttpsPort;  // of the sockets
  std::vector<EntryPoint> entry_points;
  bool gives_own_addresses = false;  // to the Gateways that request no address too
  api::Key default_certificate;
  std::vector<std::string> middlewares;                          // for every Ingress and IngressRoute
  std::vector<std::string> http_middlewares, https_middlewares;  // the same, for one port
  api::Object chart_config;
  std::vector<ClientLimit> chart_limits;  // they admit the cluster too
  std::set<int> closed_ports;             // to every client
  std::vector<api::Object> tls_options;   // that the chart would create
  bool lacks_chart_values = false;        // they may name middlewares, so those routes are closed
  bool serves_nginx = false, follows_external_names = true, crosses_namespaces = false;
  AcmeSettings acme;
  api::Object dns_source;          // the ConfigMap or the HelmChartConfig that names the DNS provider
  bool enforces_isolation = true;  // false: what earlier releases permitted between namespaces is reported
  std::optional<bool> reserves_hosts;
  bool profile_reserves_hosts = false;
  std::set<std::string, std::less<>> trusted_namespaces, shared_objects;

  bool is_trusted(std::string_view ns) const;  // "" stands for the operator
  bool is_shared(const api::Key& key) const;
  Enforcement reservation() const;  // of a host for its first namespace
  Enforcement ranking() const;      // of the routes and certificates of different namespaces
};

// Reads k3s' HelmChartConfig for Traefik, and then the ConfigMap, whose keys take precedence. Either object
// may be empty.
Settings read_settings(const api::Object& config_map, const api::Object& chart_config,
                       const SecretLookup& find_secret, std::vector<Diagnostic>& findings,
                       Settings defaults = {});

}  // namespace mk::gateway
