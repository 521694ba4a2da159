#include "ingress/traefik_steps.h"

#include "mk/base/strings.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

std::string scalar_text(const api::Json& value) {
  if (value.is_null()) return "";
  return value.is_string() ? std::string(value.get_string()) : api::to_json(value);
}

std::vector<spec::NamedText> named_texts(const api::Json& fields, std::string_view name) {
  std::vector<spec::NamedText> out;
  for (const auto& each : api::object(fields, name))
    out.push_back({std::string(each.key()), scalar_text(each.value())});
  return out;
}

spec::AddressStrategy read_ip_strategy(const api::Json& owner) {
  return {.depth = api::num(owner, "ipStrategy.depth"),
          .excluded = api::strings(owner, "ipStrategy.excludedIPs"),
          .ipv6_subnet = api::num(owner, "ipStrategy.ipv6Subnet", 128)};
}

spec::SourceCriterion read_source_criterion(const api::Json& fields, bool is_host_by_default) {
  const api::Json given = api::object(fields, "sourceCriterion");
  return {
      string_at(given, "requestHeaderName"),
      api::flag(given, "requestHost") || (is_host_by_default && api::find(given, "ipStrategy") == nullptr),
      read_ip_strategy(given)};
}

// The headers that make a browser stricter, except HSTS.
void add_browser_headers(const api::Json& fields, std::vector<spec::NamedText>& out) {
  struct Option {
    const char *header, *text_field, *flag_field = nullptr, *flag_value = "";
  };
  static constexpr Option kOptions[] = {
      {"X-Frame-Options", "customFrameOptionsValue", "frameDeny", "DENY"},
      {"X-Content-Type-Options", nullptr, "contentTypeNosniff", "nosniff"},
      {"X-Xss-Protection", "customBrowserXSSValue", "browserXssFilter", "1; mode=block"},
      {"Content-Security-Policy", "contentSecurityPolicy"},
      {"Content-Security-Policy-Report-Only", "contentSecurityPolicyReportOnly"},
      {"Referrer-Policy", "referrerPolicy"},
      {"Permissions-Policy", "permissionsPolicy"}};
  for (const Option& each : kOptions) {
    std::string value = each.text_field == nullptr ? "" : string_at(fields, each.text_field);
    if (value.empty() && each.flag_field != nullptr && api::flag(fields, each.flag_field))
      value = each.flag_value;
    if (!value.empty()) out.push_back({each.header, replace_all(value, "\n", " ")});
  }
}

spec::Headers read_headers(const api::Json& fields) {
  spec::Headers out{.request = named_texts(fields, "customRequestHeaders"),
                    .response = named_texts(fields, "customResponseHeaders"),
                    .cors = {.origins = api::strings(fields, "accessControlAllowOriginList"),
                             .origin_patterns = api::strings(fields, "accessControlAllowOriginListRegex"),
                             .methods = api::strings(fields, "accessControlAllowMethods"),
                             .headers = api::strings(fields, "accessControlAllowHeaders"),
                             .exposed = api::strings(fields, "accessControlExposeHeaders"),
                             .credentials = api::flag(fields, "accessControlAllowCredentials"),
                             .varies = api::flag(fields, "addVaryHeader"),
                             .max_age = api::num(fields, "accessControlMaxAge", -1)},
                    .https_signs = named_texts(fields, "sslProxyHeaders")};
  add_browser_headers(fields, out.response);
  if (api::flag(fields, "isDevelopment")) return out;
  out.allowed_hosts = api::strings(fields, "allowedHosts");
  if (const auto seconds = api::num(fields, "stsSeconds"); seconds > 0)
    out.hsts = "max-age=" + std::to_string(seconds) +
               (api::flag(fields, "stsIncludeSubdomains") ? "; includeSubDomains" : "") +
               (api::flag(fields, "stsPreload") ? "; preload" : "");
  out.forces_hsts = api::flag(fields, "forceSTSHeader");
  return out;
}

Result<StepSpec> read_rate_limit(const api::Json& fields) {
  spec::RateLimit out{.average = api::num(fields, "average"),
                      .burst = api::num(fields, "burst"),
                      .source = read_source_criterion(fields, false)};
  if (const api::Json* period = api::find(fields, "period"); period != nullptr && out.average > 0) {
    MK_ASSIGN(out.period_ms, parse_milliseconds(*period));
  }
  return StepSpec(std::move(out));
}

}  // namespace

Result<StepSpec> read_middleware(std::string_view type, const api::Json& fields) {
  const auto text = [&fields](const char* name) { return string_at(fields, name); };
  const auto texts = [&fields](const char* name) { return api::strings(fields, name); };
  const auto step = [](StepSpec made) { return Result<StepSpec>(std::move(made)); };
  if (type == "addPrefix") return step(spec::AddPrefix{text("prefix")});
  if (type == "buffering") return step(spec::BodyLimit{api::num(fields, "maxRequestBodyBytes")});
  if (type == "compress")
    return step(spec::Compress{.size_min = api::num(fields, "minResponseBodyBytes"),
                               .included = texts("includedContentTypes"),
                               .excluded = texts("excludedContentTypes"),
                               .encodings = texts("encodings")});
  if (type == "headers") return step(read_headers(fields));
  if (type == "inFlightReq")
    return step(spec::InFlightLimit{api::num(fields, "amount"), read_source_criterion(fields, true)});
  if (type == "ipAllowList" || type == "ipWhiteList")
    return step(spec::AddressList{.ranges = texts("sourceRange"),
                                  .address = read_ip_strategy(fields),
                                  .status = api::num(fields, "rejectStatusCode", 403)});
  if (type == "rateLimit") return read_rate_limit(fields);
  if (type == "redirectRegex")
    return step(spec::RedirectRegex{text("regex"), text("replacement"), api::flag(fields, "permanent")});
  if (type == "redirectScheme")
    return step(spec::RedirectScheme{.scheme = text("scheme"),
                                     .port = parse_int(text("port")).value_or(api::num(fields, "port")),
                                     .is_permanent = api::flag(fields, "permanent")});
  if (type == "replacePath") return step(spec::ReplacePath{.is_whole = true, .replacement = text("path")});
  if (type == "replacePathRegex")
    return step(spec::ReplacePath{.regex = text("regex"), .replacement = text("replacement")});
  if (type == "retry") return step(spec::Retry{api::num(fields, "attempts")});
  if (type == "stripPrefix") return step(spec::StripPrefix{.prefixes = texts("prefixes")});
  if (type == "stripPrefixRegex") return step(spec::StripPrefix{.patterns = texts("regex")});
  return invalid(std::string(type) + " is not supported");
}

spec::BasicAuth read_basic_auth(const api::Json& fields) {
  return {.realm = std::string(api::str(fields, "realm", "traefik")),
          .user_header = string_at(fields, "headerField"),
          .removes_header = api::flag(fields, "removeHeader")};
}

spec::ErrorPages read_error_pages(const api::Json& fields) {
  spec::ErrorPages out{.query = string_at(fields, "query"),
                       .rewrites = named_texts(fields, "statusRewrites")};
  for (const api::Json& each : api::list(fields, "status")) out.statuses.push_back(scalar_text(each));
  return out;
}

spec::ForwardAuth read_forward_auth(const api::Json& fields) {
  return {.method = api::flag(fields, "preserveRequestMethod") ? "" : "GET",
          .sign_in = string_at(fields, "authSigninURL"),
          .response_pattern = string_at(fields, "authResponseHeadersRegex"),
          .request_headers = api::strings(fields, "authRequestHeaders"),
          .response_headers = api::strings(fields, "authResponseHeaders"),
          .cookies = api::strings(fields, "addAuthCookiesToResponse"),
          .trusts_forwarded = api::flag(fields, "trustForwardHeader"),
          .keeps_location = api::flag(fields, "preserveLocationHeader")};
}

}  // namespace mk::gateway
