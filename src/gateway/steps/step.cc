#include "steps/step.h"

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr std::int64_t kAttemptsMax = 10;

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

Result<Step> compile_step(const StepSpec& description) {
  return std::visit([](const auto& given) { return make_step(given); }, description);
}

bool is_limit_step(const StepSpec& description) {
  return std::holds_alternative<spec::RateLimit>(description) ||
         std::holds_alternative<spec::InFlightLimit>(description);
}

Result<Step> make_step(const spec::BodyLimit& given) {
  return Step{[limit = given.bytes](Flow& flow) -> Verdict {
    if (limit <= 0) return std::nullopt;
    const auto declared = parse_int(flow.request.headers.get("Content-Length")).value_or(0);
    if (declared > limit || std::cmp_greater(flow.request.body.size(), limit))
      return plain_response(413, "Request Entity Too Large");
    flow.body_max = flow.body_max == 0 ? limit : std::min(flow.body_max, limit);
    return std::nullopt;
  }};
}

Result<Step> make_step(const spec::PortSection& given) {
  if (given.count <= 0) return invalid("a section must have a step");
  return Step{nullptr, nullptr, given};
}

Result<Step> make_step(const spec::Retry& given) {
  const auto attempts = std::min(given.attempts, kAttemptsMax);
  if (attempts <= 0) return invalid("attempts must be at least 1");
  return Step{[attempts](Flow& flow) -> Verdict {
    flow.attempts = static_cast<std::size_t>(attempts);
    return std::nullopt;
  }};
}

Result<Step> make_step(const spec::FixedResponse& given) {
  return Step{[body = given.body](Flow&) -> Verdict { return net::Response(200, "text/plain", body); }};
}

net::Response beyond_budget_response() {
  return plain_response(400,
                        "the expressions and variables of this host need too much work for this request");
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
    if (flow == nullptr || flow->expanded > Flow::kExpandedMax) continue;
    const std::string value = variable->value(*flow);
    flow->expanded += value.size();
    out += value;
  }
  return out.append(text);
}

}  // namespace mk::gateway
