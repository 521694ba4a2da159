// Forward authentication: another server decides about each request.
#include <algorithm>

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "steps/forwarded_headers.h"
#include "steps/snippet.h"
#include "steps/step.h"
#include "steps/subrequest.h"
#include "table/changes.h"

namespace mk::gateway {
namespace {

constexpr Log kLog("gateway");
constexpr auto kAuthLogPause = std::chrono::minutes(1);

// The names of headers are in the spelling by which they are compared.
struct ForwardAuth : spec::ForwardAuth {
  explicit ForwardAuth(const spec::ForwardAuth& given) : spec::ForwardAuth(given) {}

  std::shared_ptr<const re2::RE2> response_regex;
  std::vector<SnippetHeader> snippet_headers;
  std::size_t turn = 0;
  rt::MonoTime next_log = {};
};

net::Request auth_request(const ForwardAuth& auth, const Flow& flow) {
  const auto expanded = [&](const std::string& text) {
    return auth.is_nginx ? expand_variables(text, &flow).value() : text;
  };
  net::Request out(auth.method.empty() ? flow.request.method : auth.method, expanded(auth.target));
  for (const auto& [name, value] : flow.request.headers.all()) {
    const std::string lower = to_lower(name);
    const bool is_listed = auth.request_headers.empty() || lower.starts_with("x-forwarded-") ||
                           std::ranges::count(auth.request_headers, lower) > 0;
    if (is_listed && !is_framing(name) && lower != "expect") out.headers.add(name, value);
  }
  out.headers.set("Host", expanded(auth.authority));
  out.headers.set("X-Forwarded-Method", flow.request.method);
  out.headers.set("X-Forwarded-Uri", auth.is_nginx ? flow.target : flow.request.target);
  // Rules by host in the authentication server must see the spelling that chose the route.
  if (const std::string host = to_lower(out.headers.get("X-Forwarded-Host")); host == flow.authority)
    out.headers.set("X-Forwarded-Host", host);
  if (!auth.trusts_forwarded) {
    out.headers.set("X-Forwarded-For", flow.peer);
    out.headers.set("X-Forwarded-Host", to_lower(flow.request.headers.get("Host")));
    out.headers.set("X-Forwarded-Proto", flow.is_encrypted ? "https" : "http");
  }
  // Some servers prefer these to the X-Forwarded headers, so a client must not choose them.
  for (const char* name : {"X-Original-Url", "X-Original-Uri", "X-Original-Method"})
    remove_header_spellings(out.headers, name);
  if (auth.is_nginx) {
    out.headers.add("X-Original-Url", expanded("$scheme://$http_host$request_uri"));
    out.headers.add("X-Original-Method", flow.request.method);
    out.headers.set("X-Auth-Request-Redirect", flow.target);
  }
  set_snippet_headers(auth.snippet_headers, flow, out.headers);
  if (auth.is_loopback) out.headers.set("Host", flow.authority);  // no other host may answer
  if (auth.is_loopback) out.headers.set(kAuthRequestHeader, flow.route.host.empty() ? "1" : kOfNamedHost);
  out.headers.remove(kAuthTenantHeader);
  if (auth.is_loopback && !flow.route.tenant.empty()) out.headers.add(kAuthTenantHeader, flow.route.tenant);
  return out;
}

net::Response denial(const ForwardAuth& auth, const Flow& flow, net::Response response) {
  if (response.status == 401 && !auth.sign_in.empty())
    return redirect_response(302,
                             auth.is_nginx ? expand_variables(auth.sign_in, &flow).value() : auth.sign_in);
  leave_out_own(response.headers);
  response.headers.remove("Content-Length");
  const std::string location(response.headers.get("Location"));
  if (!auth.keeps_location && location.starts_with('/') && !location.starts_with("//"))
    response.headers.set("Location", auth.scheme + "://" + auth.authority + location);
  return response;
}

// Go's spelling, such as "X-Auth-User", for which Traefik's users write their expressions.
std::string capitalized(std::string_view name) {
  std::string out = replace_all(to_lower(name), "_", "-");
  for (std::size_t at = 0; at < out.size(); ++at)
    if ((at == 0 || out[at - 1] == '-') && out[at] >= 'a' && out[at] <= 'z') out[at] -= 'a' - 'A';
  return out;
}

void take_identity(const ForwardAuth& auth, Flow& flow, const net::Headers& granted) {
  const auto is_chosen = [&auth](const std::string& name) {
    const std::string spelled = capitalized(name);
    return !is_framing(name) && (std::ranges::count(auth.response_headers, spelled) > 0 ||
                                 (auth.response_regex && matches_part(*auth.response_regex, spelled)));
  };
  net::Headers headers;
  for (const auto& [name, value] : flow.request.headers.all())
    if (!is_chosen(name)) headers.add(name, value);
  for (const auto& [name, value] : granted.all())
    if (is_chosen(name)) headers.add(name, value);
  flow.request.headers = std::move(headers);
  for (const std::string_view cookie : header_values(granted, "Set-Cookie"))
    if (auth.is_nginx || std::ranges::count(auth.cookies, cookie.substr(0, cookie.find('='))) > 0)
      flow.response_changes.emplace_back(
          [line = std::string(cookie)](net::Headers& out) { out.add("Set-Cookie", line); });
}

rt::Task<Verdict> authorize_request(std::shared_ptr<ForwardAuth> auth, Flow& flow) {
  if (flow.request.headers.has(kAuthRequestHeader)) {
    constexpr const char* kLoop = "the route of the authentication server requires authentication itself";
    // Any client can send that header.
    if (const auto peer = IpAddress::parse(flow.peer); peer && peer->is_loopback())
      flow.context.problems.note(flow.route.name, Problem::Kind::kAuthServer, kLoop);
    co_return plain_response(500, kLoop);
  }
  auto asked = co_await send_subrequest(flow.context, flow.route.auth_servers.at(auth->server), auth->turn++,
                                        auth_request(*auth, flow));
  if (!asked.ok()) {
    if (const rt::MonoTime now = flow.context.clock.mono(); now >= auth->next_log) {
      auth->next_log = now + kAuthLogPause;
      kLog.warn("cannot ask an authentication server", "route", flow.route.name, "server", auth->authority,
                "error", asked.error().message());
    }
    flow.context.problems.note(flow.route.name, Problem::Kind::kAuthServer,
                               auth->authority + ": " + asked.error().message());
    co_return plain_response(500, "the authentication server did not answer");
  }
  if (asked->status != 500) flow.context.problems.resolve(flow.route.name, Problem::Kind::kAuthServer);
  if (asked->status >= 300) co_return denial(*auth, flow, std::move(*asked));
  take_identity(*auth, flow, asked->headers);
  co_return std::nullopt;
}

}  // namespace

Result<Step> make_step(const spec::ForwardAuth& given) {
  auto auth = std::make_shared<ForwardAuth>(given);
  for (const std::string* text : {&auth->authority, &auth->target, &auth->sign_in}) {
    if (!is_header_value(*text) || text->find(' ') != std::string::npos)
      return invalid("a URL has white space");
    if (auth->is_nginx) MK_TRY(expand_variables(*text, nullptr));
  }
  if (!auth->method.empty() && !is_token(auth->method)) return invalid("the method is malformed");
  for (std::string& each : auth->request_headers) each = to_lower(each);
  for (std::string& each : auth->response_headers) each = capitalized(trim(each));
  MK_ASSIGN(Snippet snippet, Snippet::parse(given.snippet, Snippet::Context::kAuthRequest, false));
  auth->snippet_headers = std::move(snippet.block.request_headers);
  if (!given.response_pattern.empty()) {
    MK_ASSIGN(auth->response_regex, compile_pattern(given.response_pattern));
  }
  return Step{nullptr, [auth](Flow& flow) { return authorize_request(auth, flow); }};
}

}  // namespace mk::gateway
