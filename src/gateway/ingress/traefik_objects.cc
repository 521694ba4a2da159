// Middlewares, TLSOptions and ServersTransports.
#include <algorithm>

#include "ingress/dialects.h"
#include "ingress/traefik_fields.h"
#include "ingress/traefik_steps.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"
#include "mk/pki/web_clients.h"
#include "steps/step.h"

namespace mk::gateway {
namespace {

constexpr int kChainDepthMax = 8, kChainedMax = 256;

constexpr std::string_view kAddressFields = "l:sourceRange o:ipStrategy n:rejectStatusCode";
constexpr FieldList kMiddlewareTypes[] = {
    {"addPrefix", "s:prefix"},
    {"basicAuth", "s:secret s:realm b:removeHeader s:headerField", true},
    {"buffering", "n:maxRequestBodyBytes n:memRequestBodyBytes n:memResponseBodyBytes"},
    {"chain", "a:middlewares", true},
    {"compress", "l:excludedContentTypes l:includedContentTypes n:minResponseBodyBytes l:encodings"},
    {"errors", "a:status o:statusRewrites o:service s:query"},
    {"forwardAuth",
     "s:address b:trustForwardHeader l:authResponseHeaders s:authResponseHeadersRegex l:authRequestHeaders "
     "o:tls "
     "l:addAuthCookiesToResponse s:headerField b:preserveLocationHeader b:preserveRequestMethod "
     "s:authSigninURL "
     "n:maxResponseBodySize n:maxBodySize",
     true},
    {"headers",
     "o:customRequestHeaders o:customResponseHeaders b:accessControlAllowCredentials "
     "l:accessControlAllowHeaders "
     "l:accessControlAllowMethods l:accessControlAllowOriginList l:accessControlAllowOriginListRegex "
     "l:accessControlExposeHeaders n:accessControlMaxAge b:addVaryHeader l:allowedHosts l:hostsProxyHeaders "
     "o:sslProxyHeaders n:stsSeconds b:stsIncludeSubdomains b:stsPreload b:forceSTSHeader b:frameDeny "
     "s:customFrameOptionsValue b:contentTypeNosniff b:browserXssFilter s:customBrowserXSSValue "
     "s:contentSecurityPolicy s:contentSecurityPolicyReportOnly s:referrerPolicy s:permissionsPolicy "
     "b:isDevelopment"},
    {"inFlightReq", "n:amount o:sourceCriterion", true},
    {"ipAllowList", kAddressFields, true},
    {"ipWhiteList", kAddressFields, true},
    {"passTLSClientCert", "b:pem"},
    {"rateLimit", "n:average d:period n:burst o:sourceCriterion", true, "redis"},
    {"redirectRegex", "s:regex s:replacement b:permanent"},
    {"redirectScheme", "s:scheme d:port b:permanent"},
    {"replacePath", "s:path"},
    {"replacePathRegex", "s:regex s:replacement"},
    {"retry", "n:attempts"},
    {"stripPrefix", "l:prefixes b:forceSlash"},
    {"stripPrefixRegex", "l:regex"}};
constexpr std::string_view kHarmlessMiddlewares[] = {"circuitBreaker", "contentType", "grpcWeb"};

constexpr FieldList kMiddlewareReference{"a reference", "s:name s:namespace", true};

std::string ca_in(const api::Object& secret) {
  const std::string first = api::secret_value(secret, "tls.ca");
  return (first.empty() ? api::secret_value(secret, "ca.crt") : first) + "\n";
}

// Reads one of Traefik's objects, whose Secrets are in its namespace.
struct TraefikObject {
  const api::Object& object;
  std::string source;
  Translation& translation;
  Policy& policy;

  // A missing Secret refuses the route.
  api::Object secret(std::string_view name) const {
    const auto found = translation.secret({std::string(object.ns()), std::string(name)});
    if (!found.ok()) policy.refuse(source, found.error().message());
    return found.ok() ? *found : api::Object();
  }

  Result<std::string> users(const api::Json& fields) const {
    MK_ASSIGN(const api::Object found,
              translation.secret({std::string(object.ns()), string_at(fields, "secret")}));
    if (found.text_at("type") == "kubernetes.io/basic-auth")
      return api::secret_value(found, "username") + ":" +
             pki::sha1_password_hash(api::secret_value(found, "password"));
    const api::JsonObject& data = api::object(found.json(), "data");
    if (data.size() != 1) return invalid("the Secret must have exactly one key");
    return api::secret_value(found, data.begin()->key());
  }

  void basic_auth(const api::Json& fields) const {
    const auto make = [&]() -> Result<StepSpec> {
      spec::BasicAuth step = read_basic_auth(fields);
      MK_ASSIGN(step.users, users(fields));
      return StepSpec(std::move(step));
    };
    policy.guard_shared(source, policy.steps.get("Middleware " + object.key().str(), make));
  }

  // A route works without its error pages, so nothing here refuses it.
  void error_pages(const api::Json& fields) const {
    Policy of_service(policy.steps);
    const api::Json service = api::object(fields, "service");
    add_route_service(object, service, true, translation, of_service);
    policy.ignored.merge(of_service.ignored);
    if (!of_service.refused.empty()) return policy.ignore(source, *of_service.refused.begin());
    if (of_service.route.backends.empty()) return policy.ignore(source, "it names no Service");
    spec::ErrorPages step = read_error_pages(fields);
    step.server = policy.route.auth_servers.size();
    policy.route.auth_servers.push_back(std::move(of_service.route.backends.front()));
    policy.wish(source, std::move(step));
  }

  std::shared_ptr<const net::ServerProof> auth_tls(const api::Json& fields) const {
    net::ServerProof out;
    out.anybody = api::flag(fields, "tls.insecureSkipVerify");
    if (const auto name = api::str(fields, "tls.caSecret"); !name.empty()) out.ca_pem = ca_in(secret(name));
    if (const auto name = api::str(fields, "tls.certSecret"); !name.empty()) use_own_certificate(name, out);
    return std::make_shared<const net::ServerProof>(std::move(out));
  }

  void use_own_certificate(std::string_view name, net::ServerProof& out) const {
    const api::Object found = secret(name);
    out.own_certificate_pem = api::secret_value(found, "tls.crt");
    out.own_key_pem = api::secret_value(found, "tls.key");
  }
};

void add_chained(const std::string& from, const Result<api::Object>& found, Translation& translation,
                 Policy& policy, int depth, int& count) {
  if (!found.ok()) return policy.refuse(from, found.error().message());
  if (!translation.budget.read(found->bytes().size())) return;
  const TraefikObject middleware{*found, "the Middleware " + found->key().str() + " of " + from, translation,
                                 policy};
  const std::string& source = middleware.source;
  if (depth > kChainDepthMax || ++count > kChainedMax)
    return policy.refuse(from, "the chain is a loop, or too long");
  const api::JsonObject& spec = api::object(found->json(), "spec");
  if (spec.size() != 1) return policy.refuse(source, "its spec must have exactly one field");
  const std::string name(spec.begin()->key());
  const auto* type = std::ranges::find(kMiddlewareTypes, name, &FieldList::name);
  if (std::ranges::count(kHarmlessMiddlewares, name) > 0) {
    refuse_misplaced_protections(source, spec.begin()->value(), policy);
    return policy.ignore(source, name + " is not supported");
  }
  if (type == std::end(kMiddlewareTypes)) return policy.refuse(source, name + " is not supported");
  const api::Json fields = known_fields(source, spec.begin()->value(), *type, policy);
  if (name == "chain") {
    for (const api::Json& each : api::list(fields, "middlewares"))
      add_chained(from, find_middleware(source, each, std::string(found->ns()), translation, policy),
                  translation, policy, depth + 1, count);
  } else if (name == "forwardAuth") {
    translation.add_forward_auth(*found, source, string_at(fields, "address"), read_forward_auth(fields),
                                 middleware.auth_tls(fields), policy);
  } else if (name == "errors") {
    middleware.error_pages(fields);
  } else if (name == "passTLSClientCert") {
    if (api::flag(fields, "pem"))
      policy.wish(source, spec::ClientCertificate{.headers = spec::ClientCertificate::Headers::kTraefik});
  } else if (name == "basicAuth") {
    middleware.basic_auth(fields);
  } else if (auto step = read_middleware(name, fields); !step.ok()) {
    policy.refuse(source, step.error().message());
  } else if (type->protects && !is_limit_step(*step)) {
    policy.guard(source, std::move(*step));
  } else if (const auto added = policy.add(std::move(*step)); !added.ok()) {
    policy.refuse(source, added.error().message());  // Traefik does not serve such a router either
  }
}

void apply_tls_option(const TraefikObject& option) {
  Policy& policy = option.policy;
  if (!option.translation.budget.read(option.object.bytes().size())) return;
  const api::Json spec = known_fields(
      option.source, option.object.part("spec"),
      {"spec", "s:minVersion l:cipherSuites o:clientAuth", true,
       "sniStrict curvePreferences maxVersion alpnProtocols preferServerCipherSuites disableSessionTickets"},
      policy);
  Result<void> read = policy.tls.policy.read_min_version(api::str(spec, "minVersion"));
  if (read.ok()) read = policy.tls.policy.read_cipher_suites(join(api::strings(spec, "cipherSuites"), ","));
  if (!read.ok()) policy.refuse(option.source, read.error().message());
  const api::Json client = known_fields(option.source, api::object(spec, "clientAuth"),
                                        {"clientAuth", "l:secretNames s:clientAuthType", true}, policy);
  const auto names = api::strings(client, "secretNames");
  const std::string_view mode =
      api::str(client, "clientAuthType", names.empty() ? "NoClientCert" : "RequireAndVerifyClientCert");
  if (mode == "NoClientCert") return;
  const bool verifies = mode != "RequestClientCert" && mode != "RequireAnyClientCert";
  const bool is_required = mode != "RequestClientCert" && mode != "VerifyClientCertIfGiven";
  std::string ca;
  for (const std::string& name : names) ca += ca_in(option.secret(name));
  policy.tls.asks_for_certificate = true;
  policy.guard(option.source,
               spec::ClientCertificate{.ca = ca, .is_required = is_required, .must_verify = verifies});
}

void apply_transport(const TraefikObject& transport, Backend& backend) {
  if (!transport.translation.budget.read(transport.object.bytes().size())) return;
  const api::Json spec =
      known_fields(transport.source, transport.object.part("spec"),
                   {"spec",
                    "s:serverName b:insecureSkipVerify l:rootCAsSecrets a:rootCAs l:certificatesSecrets "
                    "o:forwardingTimeouts s:peerCertURI b:disableHTTP2",
                    true, "maxIdleConnsPerHost spiffe minVersion maxVersion cipherSuites"},
                   transport.policy);
  const api::Json timeouts =
      known_fields(transport.source, api::object(spec, "forwardingTimeouts"),
                   {"forwardingTimeouts", "d:responseHeaderTimeout"}, transport.policy);
  if (const api::Json* written = api::find(timeouts, "responseHeaderTimeout")) {
    const auto timeout = parse_milliseconds(*written);
    if (!timeout.ok()) transport.policy.ignore(transport.source, timeout.error().message());
    backend.timeout_ms = timeout.ok() ? *timeout : 0;
  }
  if (!backend.proof) return;
  if (api::find(transport.object.json(), "spec.spiffe") != nullptr)
    transport.policy.refuse(transport.source, "spiffe is not supported");
  net::ServerProof proof;
  proof.anybody = api::flag(spec, "insecureSkipVerify");
  proof.host = api::str(spec, "serverName", backend.proof->host);
  if (const auto uri = api::str(spec, "peerCertURI"); !uri.empty()) proof.names.emplace_back(uri);
  for (const std::string& name : api::strings(spec, "rootCAsSecrets"))
    proof.ca_pem += ca_in(transport.secret(name));
  for (const api::Json& each : api::list(spec, "rootCAs")) {
    const std::string name = string_at(each, "configMap");
    const api::Object map =
        name.empty() ? api::Object()
                     : transport.translation.world.config_map({std::string(transport.object.ns()), name});
    const api::Json* ca = map ? api::object(map.json(), "data").if_contains("ca.crt") : nullptr;
    proof.ca_pem += ca != nullptr && ca->is_string() ? std::string(ca->get_string()) + "\n"
                                                     : ca_in(transport.secret(api::str(each, "secret")));
  }
  for (const std::string& name : api::strings(spec, "certificatesSecrets"))
    transport.use_own_certificate(name, proof);
  if (!proof.anybody && proof.ca_pem.empty() && proof.host.empty() && proof.names.empty())
    transport.policy.refuse(transport.source, "it needs serverName, rootCAs or insecureSkipVerify");
  backend.proof = std::make_shared<const net::ServerProof>(std::move(proof));
}

void add_entry_middlewares(const std::vector<std::string>& ids, Translation& translation, Policy& policy) {
  for (const std::string& id : ids)
    add_middleware("the setting middlewares", translation.find_by_id("Middleware", id, {}), translation,
                   policy);
}

void add_port_section(bool is_for_https, const std::vector<std::string>& ids, Translation& translation,
                      Policy& policy) {
  std::vector<StepDescription>& steps = policy.route.steps;
  const auto first = std::ssize(steps);
  add_entry_middlewares(ids, translation, policy);
  const auto count = std::ssize(steps) - first;
  if (count == 0) return;
  if (const auto added = policy.add(spec::PortSection{is_for_https, count}); !added.ok())
    return policy.refuse("the middlewares of an entry point", added.error().message());
  std::rotate(steps.begin() + first, steps.end() - 1, steps.end());
}

}  // namespace

Result<api::Object> find_middleware(const std::string& source, const api::Json& reference,
                                    const std::string& ns, const Translation& translation, Policy& policy) {
  return translation.find_by_reference("Middleware",
                                       known_fields(source, reference, kMiddlewareReference, policy), ns);
}

void add_middleware(const std::string& source, const Result<api::Object>& middleware,
                    Translation& translation, Policy& policy) {
  int count = 0;
  add_chained(source, middleware, translation, policy, 0, count);
}

void add_tls_option(const std::string& source, const Result<api::Object>& tls_option,
                    Translation& translation, Policy& policy) {
  if (!tls_option.ok()) {
    policy.refuse(source, tls_option.error().message());
  } else if (const api::Object option = *tls_option ? *tls_option : translation.find_default("TLSOption")) {
    apply_tls_option({option, "the TLSOption " + option.key().str(), translation, policy});
  }
}

void begin_policy(const std::string& source, const Result<api::Object>& tls_option, Translation& translation,
                  Policy& policy) {
  add_tls_option(source, tls_option, translation, policy);
  if (translation.settings.lacks_chart_values)
    policy.refuse("the HelmChartConfig kube-system/traefik", "some of its values cannot be read");
  const Settings& settings = translation.settings;
  add_entry_middlewares(settings.middlewares, translation, policy);
  add_port_section(false, settings.http_middlewares, translation, policy);
  add_port_section(true, settings.https_middlewares, translation, policy);
}

bool is_https_port(corev1::ServicePort port) {
  return port.port() == kHttpsPort || port.name().starts_with("https");
}

Result<Affinity> cookie_affinity(const api::Json& cookie, const std::string& default_name) {
  Affinity out;
  out.cookie = api::str(cookie, "name").empty() ? default_name : api::str(cookie, "name");
  const std::string path(api::str(cookie, "path", "/")), domain = string_at(cookie, "domain"),
                                                         site = to_lower(api::str(cookie, "sameSite"));
  if (!is_token(out.cookie) || !is_header_value(path + domain) ||
      (path + domain).find(';') != std::string::npos)
    return invalid("the cookie's name, path or domain is malformed");
  out.attributes = "; Path=" + path + (domain.empty() ? "" : "; Domain=" + domain);
  if (const auto age = api::num(cookie, "maxAge"); age > 0)
    out.attributes += "; Max-Age=" + std::to_string(age);
  if (api::flag(cookie, "httpOnly")) out.attributes += "; HttpOnly";
  if (api::flag(cookie, "secure")) out.attributes += "; Secure";
  for (const char* mode : {"None", "Lax", "Strict"})
    if (site == to_lower(mode)) out.attributes += std::string("; SameSite=") + mode;
  return out;
}

void apply_service_options(const api::Json& options, const api::Object& service,
                           const Result<api::Object>& transport, Translation& translation, Policy& policy,
                           Backend& backend) {
  const std::string source = "the Service " + service.key().str(),
                    external(service.text_at("spec.externalName"));
  const std::string_view scheme = api::str(options, "scheme");
  if (scheme == "https" || (scheme.empty() && backend.proof)) {
    backend.proof = unverified_tls(IpAddress::parse(external) ? "" : external);
  } else if (scheme == "http" || scheme == "h2c") {
    backend.proof = nullptr;
    backend.protocol = scheme == "h2c" ? net::Protocol::kHttp2 : net::Protocol::kHttp1;
  } else if (!scheme.empty()) {
    policy.refuse(source, "its scheme is not http, https or h2c");
  }
  if (!api::flag(options, "passHostHeader", true))
    backend.host =
        external.empty() ? std::string(service.name()) + "." + std::string(service.ns()) + ".svc" : external;
  if (service.text_at("spec.sessionAffinity") == "ClientIP") backend.affinity.hash_by = "$remote_addr";
  if (const api::Json* cookie = api::find(options, "sticky.cookie")) {
    const auto affinity = cookie_affinity(*cookie, "_" + pki::sha256_hex(source).substr(0, 5));
    if (!affinity.ok()) policy.ignore(source, affinity.error().message());
    if (affinity.ok()) backend.affinity = *affinity;
  }
  if (!transport.ok()) return policy.refuse(source, transport.error().message());
  if (*transport)
    apply_transport({*transport, "the ServersTransport " + transport->key().str(), translation, policy},
                    backend);
}

}  // namespace mk::gateway
