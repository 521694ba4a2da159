#include "steps/step.h"

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr std::int64_t kAttemptsMax = 10;
constexpr std::size_t kExpandedMax = 256 << 10;  // further variables of one text are empty

Result<Step> make_body_limit(const api::Json& description) {
  return Step{[limit = api::num(description, "maxRequestBodyBytes")](Flow& flow) -> Verdict {
    if (limit <= 0) return std::nullopt;
    const auto declared = parse_int(flow.request.headers.get("Content-Length")).value_or(0);
    if (declared > limit || std::cmp_greater(flow.request.body.size(), limit))
      return plain_response(413, "Request Entity Too Large");
    flow.body_max = flow.body_max == 0 ? limit : std::min(flow.body_max, limit);
    return std::nullopt;
  }};
}

Result<Step> make_retry(const api::Json& description) {
  const auto attempts = std::min(api::num(description, "attempts"), kAttemptsMax);
  if (attempts <= 0) return invalid("attempts must be at least 1");
  return Step{[attempts](Flow& flow) -> Verdict {
    flow.attempts = static_cast<std::size_t>(attempts);
    return std::nullopt;
  }};
}

Result<Step> make_fixed_response(const api::Json& description) {
  return Step{[body = string_at(description, "body")](Flow&) -> Verdict {
    return net::Response(200, "text/plain", body);
  }};
}

struct StepType {
  std::string_view name;
  Result<Step> (*make)(const api::Json&);
};
constexpr StepType kStepTypes[] = {{"addPrefix", make_add_prefix},
                                   {"basicAuth", make_basic_auth},
                                   {"buffering", make_body_limit},
                                   {"clientCertificate", make_client_certificate},
                                   {"compress", make_compress},
                                   {"errors", make_error_pages},
                                   {"forwardAuth", make_forward_auth},
                                   {"headers", make_headers},
                                   {"inFlightReq", make_in_flight_limit},
                                   {"ipAllowList", make_address_list},
                                   {"ipDenyList", make_address_list},
                                   {"ipWhiteList", make_address_list},
                                   {"rateLimit", make_rate_limit},
                                   {"redirect", make_redirect},
                                   {"redirectRegex", make_redirect_regex},
                                   {"redirectScheme", make_redirect_scheme},
                                   {"replacePath", make_replace_path},
                                   {"replacePathRegex", make_replace_path},
                                   {"respond", make_fixed_response},
                                   {"retry", make_retry},
                                   {"rewrite", make_rewrite},
                                   {"snippet", make_snippet},
                                   {"snippetRequestHeaders", make_snippet_request_headers},
                                   {"stripPrefix", make_strip_prefix},
                                   {"stripPrefixRegex", make_strip_prefix}};

struct Variable {
  std::string_view name;
  std::string (*value)(const Flow&);
};
std::string host_header(const Flow& flow) {
  return flow.authority;
}
std::string query_string(const Flow& flow) {
  return std::string(flow.request.query());
}
constexpr Variable kVariables[] = {
    {"host", [](const Flow& flow) { return flow.host; }},
    {"http_host", host_header},
    {"best_http_host", host_header},
    {"scheme", [](const Flow& flow) { return std::string(flow.is_https ? "https" : "http"); }},
    {"request_uri", [](const Flow& flow) { return flow.target; }},
    {"escaped_request_uri", [](const Flow& flow) { return url_encode(flow.target); }},
    {"uri", [](const Flow& flow) { return std::string(flow.request.path()); }},
    {"args", query_string},
    {"query_string", query_string},
    {"is_args", [](const Flow& flow) { return std::string(flow.request.query().empty() ? "" : "?"); }},
    {"request_method", [](const Flow& flow) { return flow.request.method; }},
    {"remote_addr", [](const Flow& flow) { return flow.client; }}};

}  // namespace

Result<Step> compile_step(const api::Json& description) {
  const auto* type = std::ranges::find(kStepTypes, api::str(description, "type"), &StepType::name);
  if (type == std::end(kStepTypes))
    return invalid("the type " + string_at(description, "type") + " is unknown");
  return type->make(description);
}

bool is_limit_step(const api::Json& description) {
  const std::string_view type = api::str(description, "type");
  return type == "rateLimit" || type == "inFlightReq";
}

net::Response plain_response(int status, std::string text) {
  return {status, "text/plain; charset=utf-8", std::move(text) + "\n"};
}

net::Response redirect_response(int status, std::string location) {
  net::Response out(status, "text/plain; charset=utf-8", "");
  out.headers.set("Location", std::move(location));
  return out;
}

Result<std::string> expand_variables(std::string_view text, const Flow* flow) {
  if (!is_header_value(text)) return invalid("the value has a control character");
  std::string out;
  for (auto dollar = text.find('$'); dollar != std::string_view::npos; dollar = text.find('$')) {
    out += text.substr(0, dollar);
    text.remove_prefix(dollar + 1);
    const std::size_t braces = text.starts_with('{') ? 1 : 0;
    const auto end =
        std::min(text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_", braces), text.size());
    const std::string_view name = text.substr(braces, end - braces);
    const auto* variable = std::ranges::find(kVariables, name, &Variable::name);
    if (variable == std::end(kVariables) || (braces == 1 && !text.substr(end).starts_with('}')))
      return invalid("the variable $" + std::string(name) + " is not supported");
    text.remove_prefix(end + braces);
    if (flow != nullptr && out.size() < kExpandedMax) out += variable->value(*flow);
  }
  return out.append(text);
}

}  // namespace mk::gateway
