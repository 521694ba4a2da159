#include "http/relay.h"

#include <algorithm>

#include "errors/status.h"
#include "http/html_links.h"
#include "mk/base/memory_charge.h"
#include "mk/base/strings.h"
#include "mk/client/socket_token.h"

namespace mk::apiserver {

namespace {

constexpr std::size_t kPageMax = 16 << 20;  // of a page whose links are rewritten, which needs all of it

// Headers that are between two neighbours only, or the API's own.
bool stays_here(std::string_view lower_name) {
  return net::is_hop_by_hop(lower_name) || lower_name == "authorization" || lower_name == "host" ||
         lower_name == "content-length" || lower_name == "accept-encoding" ||
         lower_name.starts_with("impersonate-") || lower_name.starts_with("x-remote-");
}

// Adds the headers that say who sent the request and from where. Servers read only the first X-Forwarded-For.
void add_origin(const Call& call, const Relay& relay, net::Headers& out) {
  for (const auto& [name, value] : relay.identity.all()) out.add(name, value);
  std::vector<std::string> addresses;
  for (const auto& [name, value] : out.all())
    if (to_lower(name) == "x-forwarded-for") addresses.push_back(value);
  addresses.push_back(call.exchange->remote_address());
  out.set("X-Forwarded-For", join(addresses, ", "));
  if (!relay.identity.all().empty())
    out.set("Audit-ID", call.audit_id);  // joins the events of both audit logs
}

net::Request forwarded(const Call& call, const Relay& relay) {
  const net::Request& from = call.exchange->request();
  net::Request out(call.info.method, relay.path);
  for (const auto& [name, value] : from.headers.all())
    if (!stays_here(to_lower(name))) out.headers.add(name, value);
  add_origin(call, relay, out.headers);
  out.headers.set("X-Forwarded-Host", std::string(from.headers.get("Host")));
  out.headers.set("X-Forwarded-Proto", "https");
  out.headers.set("X-Forwarded-Uri", call.info.escaped_path);
  out.body = from.body;
  return out;
}

net::Headers passed_back(const Call& call, const net::Response& head, const std::string& prefix) {
  net::Headers out;
  for (const auto& [name, value] : head.headers.all()) {
    const std::string lower = to_lower(name);
    if (stays_here(lower)) continue;
    out.add(name, lower == "location" && !prefix.empty() ? moved_link(value, prefix) : value);
  }
  out.set("Audit-Id", call.audit_id);
  return out;
}

// A backend whose certificate is refused is unavailable. 401 would tell the client to log in again.
Error backend_failure(Error error) {
  return error.is(Reason::kUnauthorized) ? Error(Reason::kServiceUnavailable, error.message()) : error;
}

// A client may follow a redirect with its credentials, and only proxied websites need redirects.
rt::Task<> refuse_redirect(Call& call) {
  constexpr int kBadGateway = 502;
  api::Json status = status_of(Error(
      Reason::kInternalError, "the backend attempted to redirect this request, which is not permitted"));
  api::set(status, "code", kBadGateway);
  co_await answer_json(call, kBadGateway, status);
}

// A pod chooses its response's header, and the relay keeps two parsed copies of it.
Result<MemoryCharge> charge_for_head(const Call& call, const net::Response& head) {
  constexpr std::size_t kFieldBytes = 128, kOrdinary = 16 << 10;
  std::size_t bytes = 0;
  for (const auto& [name, value] : head.headers.all()) bytes += kFieldBytes + name.size() + value.size();
  MemoryCharge charge(MemoryUse::kBuffers, user_account(call.user.name));
  if (const auto charged = charge.resize(bytes > kOrdinary ? 2 * bytes : 0); !charged.ok())
    return Error(Reason::kServiceUnavailable, charged.error().message());
  return charge;
}

bool is_page(const net::Response& head) {
  return to_lower(head.headers.get("Content-Type")).starts_with("text/html") &&
         !head.headers.has("Content-Encoding");
}

rt::Task<Result<std::string>> rewritten_page(net::BodyReader& from, std::string prefix, std::string account) {
  MemoryCharge charge(MemoryUse::kBuffers, std::move(account));
  std::string page;
  for (;;) {
    MK_CO_ASSIGN(const std::string more, co_await from.read_some());
    if (more.empty()) co_return move_links(page, prefix);
    if (page.size() + more.size() > kPageMax)
      co_return Error(Reason::kInternalError, "the page is too large for its links to be rewritten");
    // Each attribute may be a link, which grows by the prefix.
    const std::size_t growth = static_cast<std::size_t>(std::ranges::count(more, '=')) * prefix.size();
    // The backend has handled the request, so the error does not invite the client to repeat it.
    if (const auto charged = charge.resize(charge.bytes() + more.size() + growth); !charged.ok())
      co_return Error(Reason::kServiceUnavailable, charged.error().message());
    page += more;
  }
}

rt::Task<> answer_page(Call& call, net::BodyReader& from, net::Headers headers, std::string prefix) {
  auto page = co_await rewritten_page(from, std::move(prefix), user_account(call.user.name));
  if (!page.ok()) {
    co_await answer_error(call, std::move(page).error());
    co_return;
  }
  std::vector<SharedBytes> chunks;
  chunks.emplace_back(std::move(*page));
  (void)co_await call.exchange->respond(call.status, std::move(headers), std::move(chunks));
}

}  // namespace

rt::Task<> relay_request(Call& call, Relay relay) {
  net::Request request = forwarded(call, relay);
  const bool is_head = request.method == "HEAD";
  auto answer = co_await relay.backend.stream(std::move(request));
  if (!answer.ok()) {
    co_await answer_error(call,
                          backend_failure(std::move(answer).error().wrap("error trying to reach service")));
    co_return;
  }
  const net::Response& head = (*answer)->head();
  const auto charge = charge_for_head(call, head);
  if (!charge.ok()) co_return co_await answer_error(call, charge.error());
  if (relay.prefix.empty() && head.status / 100 == 3 && !head.headers.get("Location").empty()) {
    co_await refuse_redirect(call);
    co_return;
  }
  call.status = head.status;
  net::Headers headers = passed_back(call, head, relay.prefix);
  if (!relay.prefix.empty() && !is_head && is_page(head)) {
    co_await answer_page(call, **answer, std::move(headers), relay.prefix);
    co_return;
  }
  auto body = co_await call.exchange->start(call.status, std::move(headers));
  if (!body.ok()) co_return;
  co_await rt::race(net::pass_on(**answer, **body), call.exchange->client_gone());
}

rt::Task<> relay_upgrade(Call& call, Relay relay) {
  net::Request request(call.info.method, relay.path);
  for (const auto& [name, value] : call.exchange->request().headers.all()) {
    const std::string lower = to_lower(name);
    if (lower == "authorization" || lower == "host" || lower == "content-length" ||
        lower.starts_with("impersonate-") || lower.starts_with("x-remote-"))
      continue;
    request.headers.add(name,
                        lower == "sec-websocket-protocol" ? client::without_socket_token(value) : value);
  }
  add_origin(call, relay, request.headers);
  auto upstream = co_await relay.backend.upgrade(std::move(request));
  if (!upstream.ok()) {
    co_await answer_error(call, backend_failure(std::move(upstream).error()));
    co_return;
  }
  const auto charge = charge_for_head(call, upstream->head);
  if (!charge.ok()) co_return co_await answer_error(call, charge.error());
  net::Headers headers = upstream->head.headers;
  const std::string protocol(headers.get("Upgrade"));
  auto downstream = co_await call.exchange->upgrade(protocol, std::move(headers));
  call.status = 101;
  if (!downstream.ok()) co_return;
  co_await net::join_streams(std::move(upstream->stream), std::move(*downstream));
}

}  // namespace mk::apiserver
