#include <algorithm>

#include "ingress/dialects.h"
#include "ingress/nginx_snippets.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"
#include "steps/step.h"
#include "table/normalize.h"

namespace mk::gateway {
namespace {

// They tune the authentication, so their names look protective, but nothing is open without them.
constexpr const char* kAuthTuning[] = {
    "auth-cache-key",          "auth-cache-duration",    "auth-keepalive",
    "auth-keepalive-requests", "auth-keepalive-timeout", "auth-keepalive-share-vars",
    "auth-always-set-cookie",  "auth-request-redirect",  "auth-tls-error-page"};

std::optional<std::int64_t> parse_nginx_size(std::string text) {
  const auto unit = std::string_view("kmg").find(to_lower(text).back());
  if (unit != std::string_view::npos) text.pop_back();
  const auto number = parse_int(text);
  const int shift = unit == std::string_view::npos ? 0 : 10 * static_cast<int>(unit + 1);
  if (!number || *number < 0 || *number > (INT64_MAX >> shift)) return std::nullopt;
  return *number << shift;
}

// The steps are added in the order of nginx's phases.
class NginxAnnotations {
 public:
  NginxAnnotations(const IngressPath& path, Annotations& annotations, Translation& translation,
                   Policy& policy)
      : path_(path), annotations_(annotations), translation_(translation), policy_(policy) {}

  // Traefik ignores all of these annotations, and its Ingresses often carry some from a chart or a tutorial.
  // So for its class only the protections apply.
  void apply() {
    const bool applies_all = path_.class_name != "traefik";
    if (applies_all) redirect_to_https();
    client_certificate();
    PathSnippets snippets(path_, annotations_, translation_, policy_);
    snippets.add_before_authentication();
    if (applies_all) redirects();
    addresses();
    limits(applies_all);
    if (applies_all) response_headers();
    authentication();
    snippets.add_after_authentication();
    if (!applies_all) return;
    rewrite();
    upstream(policy_.route.backends.front());
    session(policy_.route.backends.front());
  }

  std::optional<ClientCertificateCheck> own_client_certificates() {
    const auto reference = take("auth-tls-secret");
    if (!reference) return std::nullopt;
    const std::string mode = take("auth-tls-verify-client").value_or("on");
    const bool passes = flag("auth-tls-pass-certificate-to-upstream", false);
    const std::int64_t depth = number("auth-tls-verify-depth", 1);
    if (mode == "off") return std::nullopt;
    const bool is_required = !mode.starts_with("optional");
    const auto make = [&]() -> Result<StepSpec> {
      MK_ASSIGN(const api::Object found, secret(*reference));
      if (!api::secret_value(found, "ca.crl").empty()) return invalid("revocation lists are not supported");
      using Headers = spec::ClientCertificate::Headers;
      return StepSpec(spec::ClientCertificate{.ca = api::secret_value(found, "ca.crt"),
                                              .is_required = is_required,
                                              .must_verify = mode != "optional_no_ca",
                                              .depth = depth,
                                              .headers = passes ? Headers::kNginxWithPem : Headers::kNginx});
    };
    const std::string ingress = path_.ingress.key().str();
    return ClientCertificateCheck{policy_.steps.get("auth-tls-secret " + ingress, make), is_required,
                                  full("auth-tls-secret") + " of the Ingress " + ingress};
  }

  std::shared_ptr<const net::ServerProof> own_upstream_tls() {
    net::ServerProof out;
    out.anybody = !flag("proxy-ssl-verify", false);
    out.host = take("proxy-ssl-name").value_or("");
    take("proxy-ssl-server-name");  // the name is always sent
    if (const auto reference = take("proxy-ssl-secret")) {
      const auto found = secret(*reference);
      if (!found.ok()) policy_.refuse(full("proxy-ssl-secret"), found.error().message());
      const api::Object content = found.ok() ? *found : api::Object();
      out.ca_pem = api::secret_value(content, "ca.crt");
      out.own_certificate_pem = api::secret_value(content, "tls.crt");
      out.own_key_pem = api::secret_value(content, "tls.key");
    }
    if (!out.anybody && out.ca_pem.empty() && out.host.empty())
      policy_.refuse(full("proxy-ssl-verify"), "it needs proxy-ssl-secret or proxy-ssl-name");
    return std::make_shared<const net::ServerProof>(std::move(out));
  }

 private:
  static std::string full(const char* name) { return kNginxPrefix + std::string(name); }
  std::optional<std::string> take(const char* name) { return annotations_.take(full(name)); }
  bool flag(const char* name, bool otherwise) {
    const auto text = take(name);
    const auto value = text ? parse_boolean(*text) : otherwise;
    if (!value) policy_.ignore(full(name), "the value is neither true nor false");
    return value.value_or(otherwise);
  }
  std::int64_t number(const char* name, std::int64_t otherwise) {
    const auto text = take(name);
    const std::int64_t value = text ? parse_int(*text).value_or(-1) : otherwise;
    const bool is_valid = !text || (value >= 0 && value <= INT32_MAX);
    if (!is_valid) policy_.ignore(full(name), "the value is not a number");
    return is_valid ? value : otherwise;
  }
  spec::Texts list(const char* name, const char* otherwise) {
    return split_list(take(name).value_or(otherwise));
  }

  // "NAME" or "NAMESPACE/NAME", in the namespace of the Ingress.
  Result<api::Key> key_of(const std::string& reference) const {
    const auto slash = reference.find('/');
    const std::string ns(path_.ingress.ns());
    if (slash != std::string::npos && reference.substr(0, slash) != ns) {
      if (translation_.may_cross(ns))
        return api::Key(reference.substr(0, slash), reference.substr(slash + 1));
      return invalid(reference + " is in another namespace, and the setting cross-namespace is off");
    }
    return api::Key(ns, reference.substr(slash + 1));
  }
  Result<api::Object> secret(const std::string& reference) const {
    MK_ASSIGN(const api::Key key, key_of(reference));
    return translation_.secret(key);
  }

  bool has_tls() const {
    if (path_.host_settings.with_tls.contains(path_.tenant)) return true;
    for (const auto tls : networkingv1::Ingress(path_.ingress).spec().tls()) {
      const auto hosts = tls.hosts();
      const auto fits = [this](std::string_view host) { return fits_host(host, path_.host); };
      if (hosts.empty() || std::ranges::any_of(hosts, fits)) return true;
    }
    return false;
  }

  // cert-manager can add such a path to an Ingress that asks for HTTPS or a login.
  bool is_acme_challenge() const {
    return path_.path.starts_with(kChallengePath) &&
           path_.path.find_first_of("|()[]{}*?+^$\\%") == std::string::npos;
  }

  void redirect_to_https() {
    const bool is_forced = flag("force-ssl-redirect", false);
    const bool is_wanted = (flag("ssl-redirect", path_.class_name == "nginx") && has_tls()) || is_forced;
    if (is_wanted && !is_acme_challenge())
      policy_.wish(full("ssl-redirect"), spec::RedirectScheme{.scheme = "https", .status = 308});
  }

  void redirects() {
    const auto add = [this](const char* name, const std::string& location, std::int64_t status,
                            const char* only) {
      policy_.wish(full(name), spec::Redirect{location, status, only});
    };
    const auto code = [this](const char* name, std::int64_t usual) {
      const std::int64_t given = number(name, usual);
      return given >= 300 && given <= 308 ? given : usual;
    };
    if (const auto root = take("app-root")) add("app-root", app_root_location(*root), 302, "/");
    const auto temporal = code("temporal-redirect-code", 302),
               permanent = code("permanent-redirect-code", 301);
    if (const auto url = take("temporal-redirect")) add("temporal-redirect", *url, temporal, "");
    if (const auto url = take("permanent-redirect")) add("permanent-redirect", *url, permanent, "");
  }

  // An Ingress keeps its own check. That of its host applies too, unless the own one is at least as strict.
  void client_certificate() {
    const auto own = own_client_certificates();
    // The CA of another tenant must not replace the one that this tenant has chosen for the host.
    const auto& by_tenant = path_.host_settings.client_certificates_of;
    const auto of_host = by_tenant.contains(path_.tenant) ? std::optional(by_tenant.at(path_.tenant))
                                                          : path_.host_settings.client_certificates;
    const auto apply = [this](const ClientCertificateCheck& check, const std::string& source) {
      policy_.tls.asks_for_certificate = true;
      policy_.guard_shared(source, check.step);
    };
    if (of_host && (!own || (of_host->is_required && !own->is_required))) apply(*of_host, of_host->source);
    if (own) apply(*own, full("auth-tls-secret"));
  }

  void addresses() {
    if (annotations_.peek(full("satisfy")) == "all") take("satisfy");
    for (const char* name : {"denylist-source-range", "allowlist-source-range", "whitelist-source-range"})
      if (const auto ranges = take(name))
        policy_.guard(full(name), spec::AddressList{.ranges = split_list(*ranges),
                                                    .denies = *name == 'd',
                                                    .address = {.is_client = true}});
  }

  void limits(bool with_body) {
    const spec::SourceCriterion source{.address = {.is_client = true}};
    const std::int64_t multiplier = std::max<std::int64_t>(number("limit-burst-multiplier", 5), 1);
    for (const auto& [name, seconds] : {std::pair("limit-rpm", 60), std::pair("limit-rps", 1)})
      if (const auto rate = number(name, 0); rate > 0)
        policy_.wish(full(name), spec::RateLimit{.average = rate,
                                                 .period_ms = std::int64_t{seconds} * 1000,
                                                 .burst = rate * multiplier,
                                                 .source = source});
    if (const auto amount = number("limit-connections", 0); amount > 0)
      policy_.wish(full("limit-connections"), spec::InFlightLimit{amount, source});
    const auto text = with_body ? take("proxy-body-size") : std::nullopt;
    const auto size = text ? parse_nginx_size(*text) : 0;
    if (!size) return policy_.ignore(full("proxy-body-size"), "the value is not a size such as 8m");
    if (*size > 0) policy_.wish(full("proxy-body-size"), spec::BodyLimit{*size});
  }

  void response_headers() {
    if (const auto reference = take("custom-headers")) {
      const auto key = key_of(*reference);
      const api::Object found = key.ok() ? translation_.world.config_map(*key) : api::Object();
      if (found) {
        spec::Headers step;
        for (const auto& [name, value] : corev1::ConfigMap(found).data())
          step.response.push_back({std::string(name), std::string(value)});
        policy_.wish(full("custom-headers"), std::move(step));
      } else {
        policy_.ignore(full("custom-headers"),
                       key.ok() ? "the ConfigMap does not exist" : key.error().message());
      }
    }
    if (!flag("enable-cors", false)) return;
    spec::Cors cors;
    for (const std::string& each : list("cors-allow-origin", "*")) {
      if (each.find("://*.") == std::string::npos) {
        cors.origins.push_back(each);
      } else {
        cors.origin_patterns.push_back("^\\Q" + replace_all(each, "*", "\\E[A-Za-z0-9-]+\\Q") + "\\E$");
      }
    }
    // nginx sends "*" with the credentials header, which browsers refuse. Echoing the origin would be weaker.
    cors.credentials = flag("cors-allow-credentials", true) && std::ranges::count(cors.origins, "*") == 0;
    cors.methods = list("cors-allow-methods", "GET,PUT,POST,DELETE,PATCH,OPTIONS");
    cors.headers = list("cors-allow-headers",
                        "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,"
                        "Cache-Control,Content-Type,Range,Authorization");
    cors.exposed = list("cors-expose-headers", "");
    cors.max_age = number("cors-max-age", 1728000);
    policy_.wish(full("enable-cors"), spec::Headers{.cors = std::move(cors)});
  }

  void authentication() {
    if (is_acme_challenge()) {
      Policy exempt(policy_.steps);  // the annotations are only taken
      NginxAnnotations unused(path_, annotations_, translation_, exempt);
      unused.basic_auth();
      unused.external_auth();
      return;
    }
    const bool has_password = annotations_.peek(full("auth-type")) == "basic";
    const auto from_server =
        split_list(to_lower(annotations_.peek(full("auth-response-headers")).value_or("")));
    const bool is_replaced =
        annotations_.peek(full("auth-url")) && std::ranges::count(from_server, "authorization") > 0;
    basic_auth();
    external_auth();
    // The authentication server sees the password, and the backend does not.
    if (has_password && !is_replaced)
      policy_.guard(full("auth-type"), spec::Headers{.request = {{"Authorization", ""}}});
  }

  void basic_auth() {
    const std::string realm = take("auth-realm").value_or("");
    if (annotations_.peek(full("auth-type")) != "basic") return;
    take("auth-type");
    const bool is_map = take("auth-secret-type") == "auth-map";
    const std::string reference = take("auth-secret").value_or("");
    const auto make = [&]() -> Result<StepSpec> {
      MK_ASSIGN(const api::Object found, secret(reference));
      std::string users = is_map ? "" : api::secret_value(found, "auth");
      for (const auto& [user, encoded] : corev1::Secret(found).data())
        if (is_map) users += std::string(user) + ":" + base64_decode(encoded).value_or("") + "\n";
      return StepSpec(spec::BasicAuth{.users = std::move(users), .realm = realm});
    };
    policy_.guard_shared(full("auth-type") + " with " + full("auth-secret"),
                         policy_.steps.get("auth-secret " + path_.ingress.key().str(), make));
  }

  void external_auth() {
    const auto url = take("auth-url");
    const std::string snippet = take("auth-snippet").value_or("");
    if (!url && !snippet.empty()) policy_.ignore(full("auth-snippet"), "it has no effect without auth-url");
    if (!url) return;
    std::string sign_in = take("auth-signin").value_or("");
    const std::string parameter = take("auth-signin-redirect-param").value_or("rd") + "=";
    if (!sign_in.empty() && sign_in.find("?" + parameter) == std::string::npos &&
        sign_in.find("&" + parameter) == std::string::npos)
      sign_in += (sign_in.find('?') == std::string::npos ? "?" : "&") + parameter +
                 "$scheme://$http_host$escaped_request_uri";
    translation_.add_forward_auth(path_.ingress,
                                  full("auth-url") + (snippet.empty() ? "" : " with auth-snippet"), *url,
                                  {.is_nginx = true,
                                   .method = take("auth-method").value_or("GET"),
                                   .sign_in = sign_in,
                                   .snippet = snippet,
                                   .response_headers = list("auth-response-headers", ""),
                                   .trusts_forwarded = true,
                                   .keeps_location = true},
                                  nullptr, policy_);
    for (const char* name : kAuthTuning)
      if (take(name)) policy_.ignored.insert(full(name));
  }

  void rewrite() {
    take("use-regex");  // it applies to the whole host
    const auto target = take("rewrite-target");
    if (target && *target != path_.path)
      policy_.wish(full("rewrite-target"), spec::Rewrite{path_.path, *target});
    for (const auto& [name, header] :
         {std::pair("x-forwarded-prefix", "X-Forwarded-Prefix"), std::pair("upstream-vhost", "Host")}) {
      const auto value = take(name);
      if (value && value->find('$') != std::string::npos) {
        policy_.ignore(full(name), "variables are not supported");
      } else if (value) {
        policy_.wish(full(name), spec::Headers{.request = {{header, *value}}});
      }
    }
  }

  void upstream(Backend& backend) {
    const std::string protocol = to_lower(take("backend-protocol").value_or(""));
    if (protocol == "grpc" || protocol == "grpcs") backend.protocol = net::Protocol::kHttp2;
    if (protocol == "https" || protocol == "grpcs") {
      backend.proof = upstream_tls();
    } else if (protocol == "http" || protocol == "grpc") {
      backend.proof = nullptr;
    } else if (!protocol.empty()) {
      policy_.ignore(full("backend-protocol"), "only HTTP, HTTPS, GRPC and GRPCS are supported");
    }
    if (const auto text = take("proxy-read-timeout")) {
      const auto timeout = parse_milliseconds(api::text(*text));
      if (!timeout.ok()) policy_.ignore(full("proxy-read-timeout"), timeout.error().message());
      backend.timeout_ms = timeout.ok() ? *timeout : 0;
    }
    std::int64_t attempts = number("proxy-next-upstream-tries", 0);
    if (annotations_.peek(full("proxy-next-upstream")) == "off" && take("proxy-next-upstream")) attempts = 1;
    if (attempts > 0) policy_.wish(full("proxy-next-upstream-tries"), spec::Retry{attempts});
  }

  // In nginx, a location without proxy-ssl-secret inherits that of its server block.
  std::shared_ptr<const net::ServerProof> upstream_tls() {
    const auto& sources = path_.host_settings.upstream_tls;
    const auto source = sources.find(path_.ingress.ns());
    const bool has_own = annotations_.peek(full("proxy-ssl-secret")).has_value();
    if (has_own || source == sources.end()) return own_upstream_tls();
    if (!translation_.budget.read(source->second.bytes().size())) return nullptr;
    Annotations inherited(source->second);
    net::ServerProof out = *NginxAnnotations(path_, inherited, translation_, policy_).own_upstream_tls();
    if (flag("proxy-ssl-verify", false)) out.anybody = false;
    out.host = take("proxy-ssl-name").value_or(out.host);
    take("proxy-ssl-server-name");
    return std::make_shared<const net::ServerProof>(std::move(out));
  }

  // Two applications of one host must not share a cookie. A browser knows no expressions.
  std::string cookie_path() const {
    std::string out = path_.path;
    if (const auto end = out.find_first_of("|()[]{}*?+^$\\;"); end != std::string::npos)
      out.resize(out.rfind('/', end) + 1);
    if (out.ends_with('/')) out.pop_back();
    return out.empty() ? "/" : normalize_escapes(out);
  }

  void session(Backend& backend) {
    if (const auto key = take("upstream-hash-by")) {
      const auto checked = expand_variables(*key, nullptr);
      if (!checked.ok()) policy_.ignore(full("upstream-hash-by"), checked.error().message());
      if (checked.ok()) backend.affinity.hash_by = *key;
    }
    if (annotations_.peek(full("affinity")) != "cookie") return;
    take("affinity");
    take("affinity-mode");  // a session always stays while its pod is ready
    const auto affinity =
        cookie_affinity({{"name", api::text(take("session-cookie-name").value_or(""))},
                         {"path", api::text(take("session-cookie-path").value_or(cookie_path()))},
                         {"domain", api::text(take("session-cookie-domain").value_or(""))},
                         {"sameSite", api::text(take("session-cookie-samesite").value_or(""))},
                         {"maxAge", number("session-cookie-max-age", number("session-cookie-expires", 0))},
                         {"secure", flag("session-cookie-secure", false)},
                         {"httpOnly", true}},
                        "INGRESSCOOKIE");
    if (!affinity.ok()) return policy_.ignore(full("affinity"), affinity.error().message());
    backend.affinity = *affinity;
  }

  const IngressPath& path_;
  Annotations& annotations_;
  Translation& translation_;
  Policy& policy_;
};

}  // namespace

std::string app_root_location(const std::string& root) {
  return "$scheme://$http_host" + std::string(root.starts_with('/') ? "" : "/") + root;
}

std::optional<ClientCertificateCheck> read_client_certificates(const api::Object& ingress,
                                                               Annotations& annotations,
                                                               Translation& translation, Policy& policy) {
  const HostSettings no_host;
  const IngressPath path{ingress, "", "", "", {}, no_host};
  return NginxAnnotations(path, annotations, translation, policy).own_client_certificates();
}

void apply_nginx_annotations(const IngressPath& path, Annotations& annotations, Translation& translation,
                             Policy& policy) {
  NginxAnnotations(path, annotations, translation, policy).apply();
}

}  // namespace mk::gateway
