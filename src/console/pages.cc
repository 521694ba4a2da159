#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "history.h"
#include "mk/base/crc32c.h"
#include "mk/base/memory_charge.h"
#include "mk/base/strings.h"
#include "mk/client/connection.h"
#include "mk/client/https_client.h"
#include "mk/console/console.h"
#include "mk/doctor/examine.h"
#include "mk/doctor/verdicts.h"
#include "mk/net/gzip.h"

extern "C" {
extern const char mk_console_html[];
extern const char mk_console_css[];
extern const char mk_console_js[];
extern const char mk_console_end[];
}

namespace mk::console {

using api::Json;
using api::JsonObject;

namespace {

constexpr std::string_view kRoot = "/console/";

// Nothing from elsewhere, nothing inline, and no text that becomes HTML; {} is where tokens come from.
constexpr const char* kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'{}; img-src data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "
    "trusted-types 'none'";

std::string policy_for(const SignIn& sign_in) {
  const auto url = net::parse_url(sign_in.issuer);
  return fmt::format(kPolicy, url.ok() ? fmt::format(" {}://{}:{}", url->scheme, url->host, url->port) : "");
}

struct Page {
  std::string_view name;
  const char* type;
  std::string_view packed;  // gzip
};

std::string_view between(const char* begin, const char* end) {
  return {begin, static_cast<std::size_t>(end - begin)};
}

std::optional<Page> find_page(std::string_view path) {
  const Page pages[] = {
      {"", "text/html; charset=utf-8", between(mk_console_html, mk_console_css)},
      {"console.css", "text/css; charset=utf-8", between(mk_console_css, mk_console_js)},
      {"console.js", "text/javascript; charset=utf-8", between(mk_console_js, mk_console_end)},
  };
  for (const Page& page : pages)
    if (path.substr(kRoot.size()) == page.name) return page;
  return std::nullopt;
}

net::Response response_for(const net::Request& request, const Page& page, const SignIn& sign_in) {
  const std::string tag = fmt::format("\"{:08x}\"", crc32c(page.packed));
  net::Response out(200, page.type, "");
  out.headers.set("ETag", tag);
  out.headers.set("Cache-Control", "no-cache");
  out.headers.set("Vary", "Accept-Encoding");
  out.headers.set("Content-Security-Policy", policy_for(sign_in));
  out.headers.set("X-Content-Type-Options", "nosniff");
  out.headers.set("Referrer-Policy", "no-referrer");
  out.headers.set("Cross-Origin-Opener-Policy", "same-origin");
  out.headers.set("Cross-Origin-Resource-Policy", "same-origin");
  if (request.headers.get("If-None-Match") == tag) {
    out.status = 304;
  } else if (net::accepts_gzip(request.headers.get("Accept-Encoding"))) {
    out.headers.set("Content-Encoding", "gzip");
    out.body = page.packed;
  } else {
    MK_ASSERT(net::GzipReader().read(page.packed, out.body).ok());
  }
  return out;
}

net::Response response_of(const Error& error) {
  const int status = http_code(error.reason());
  const Json body = JsonObject{{"kind", "Status"},
                               {"apiVersion", "v1"},
                               {"status", "Failure"},
                               {"message", api::text(error.message())},
                               {"code", status}};
  net::Response out(status, "application/json", api::to_json(body));
  if (error.is(Reason::kTooManyRequests)) out.headers.set("Retry-After", "2");
  return out;
}

// The examination holds a list as text, as a tree and as objects.
rt::Task<Result<std::string>> read_charged(net::HttpClient& http, net::Request request,
                                           MemoryCharge& charge) {
  constexpr std::size_t kCopies = 3, kValueBytes = 48;
  MK_CO_ASSIGN(const auto answer, co_await http.stream(std::move(request)));
  std::string body;
  for (;;) {
    MK_CO_ASSIGN(const std::string more, co_await answer->read_some());
    if (more.empty()) break;
    const auto values = std::ranges::count_if(more, [](char c) { return c == ',' || c == '{' || c == '['; });
    MK_CO_TRY(charge.resize(charge.bytes() + kCopies * more.size() +
                            kValueBytes * static_cast<std::size_t>(values)));
    body += more;
  }
  if (answer->head().status / 100 != 2) co_return client::error_from_response(answer->head().status, body);
  co_return body;
}

rt::Task<Result<std::string>> within_a_minute(rt::Clock& clock, rt::Task<Result<std::string>> reading) {
  auto body = co_await rt::with_timeout(clock, std::chrono::minutes(1), std::move(reading));
  if (!body) co_return Error(Reason::kTimeout, "the API server has not answered within a minute");
  co_return std::move(*body);
}

}  // namespace

class Pages::Turn {
 public:
  Turn(std::shared_ptr<Queue> queue, const std::optional<std::string>& authorization)
      : queue_(std::move(queue)),
        place_(queue_->authorizations.insert(queue_->authorizations.end(), authorization)) {}
  ~Turn() {
    queue_->authorizations.erase(place_);
    queue_->moved.notify_all();
  }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

  rt::Task<Result<void>> wait() {
    constexpr std::size_t kQueuedMax = 32;
    constexpr std::ptrdiff_t kQueuedPerTokenMax = 3;
    const auto& all = queue_->authorizations;
    if (all.size() > kQueuedMax || (*place_ && std::ranges::count(all, *place_) > kQueuedPerTokenMax))
      co_return Error(Reason::kTooManyRequests,
                      "too many requests for findings are waiting; try again later");
    while (all.begin() != place_) co_await queue_->moved.wait();
    co_return ok();
  }

 private:
  const std::shared_ptr<Queue> queue_;
  const std::list<std::optional<std::string>>::iterator place_;
};

bool Pages::handles(std::string_view path) {
  return path.starts_with(kRoot) || path == "/console";
}

bool Pages::reads_cluster(std::string_view path) {
  return path == "/console/findings" || path == "/console/connections" || path == "/console/history";
}

// A user who may see only one namespace is told of that.
rt::Task<Result<std::string>> Pages::find(const net::Request& asked,
                                          std::optional<std::string> authorization) {
  const net::Query query(asked.query());
  std::string ns(query.get("namespace"));
  const std::string name(query.get("name"));
  if (ns.empty()) ns = site_.ns.empty() ? "default" : site_.ns;
  if (authorization && authorization->empty()) co_return Error(Reason::kUnauthorized, "sign in first");
  Turn turn(queue_, authorization);
  MK_CO_TRY(co_await turn.wait());
  MemoryCharge charge(MemoryUse::kInventories, "the console");
  auto get = [this, authorization, &charge](std::string path, std::string accept) {
    net::Request request("GET", std::move(path));
    request.headers.set("Accept", accept);
    if (!authorization) return client::body_of(api_, std::move(request));  // in the user's own process
    request.headers.set("Authorization", *authorization);
    return within_a_minute(clock_, read_charged(api_, std::move(request), charge));
  };
  if (asked.path() == "/console/history") co_return co_await read_history(get, pool_, {ns, name});
  doctor::Examination examination(std::move(get), clock_, pool_, ns);
  const doctor::Cluster& cluster = examination.cluster();
  const auto read = co_await examination.read();
  if (!read.ok() && !(read.error().is(Reason::kServiceUnavailable) && cluster.has("servers")))
    co_return read.error();
  if (asked.path() == "/console/connections") {
    MK_CO_TRY(read);
    co_return api::to_json(co_await examination.connections(name));
  }
  auto found = co_await examination.findings();
  // The lack of any permission is no failure of the cluster.
  if (read.ok() && cluster.listed().empty() && !cluster.forbidden.empty()) found.clear();
  api::JsonArray volumes;
  for (const api::Object& each : cluster.all("volumes")) volumes.emplace_back(doctor::describe_volume(each));
  for (auto& each : found) each.what = each.summary();
  Json overview = co_await examination.overview(found);
  co_return api::to_json(JsonObject{{"status", std::move(overview)},
                                    {"volumes", std::move(volumes)},
                                    {"site", api::text(site_.name)},
                                    {"findings", doctor::findings_json(found, site_.reader)},
                                    {"unchecked", api::texts(cluster.unchecked)},
                                    {"unread", api::texts(cluster.forbidden)}});
}

rt::Task<> Pages::answer(std::shared_ptr<net::Exchange> exchange, std::optional<std::string> authorization) {
  const net::Request& request = exchange->request();
  const std::string_view path = request.path();
  net::Response response(404, "text/plain; charset=utf-8", "page not found\n");
  if (path == "/console") {
    response = net::Response(308, "text/plain; charset=utf-8", "");
    response.headers.set("Location", std::string(kRoot));
  } else if (request.method != "GET" && request.method != "HEAD") {
    response = net::Response(405, "text/plain; charset=utf-8", "only GET and HEAD are allowed\n");
  } else if (reads_cluster(path)) {
    auto found = co_await find(request, std::move(authorization));
    response =
        found.ok() ? net::Response(200, "application/json", std::move(*found)) : response_of(found.error());
  } else if (path == "/console/login") {
    const Json body =
        JsonObject{{"issuer", api::text(sign_in_.issuer)}, {"client", api::text(sign_in_.client_id)}};
    response = net::Response(200, "application/json", api::to_json(body));
  } else if (const auto page = find_page(path)) {
    response = response_for(request, *page, sign_in_);
  }
  (void)co_await exchange->respond(std::move(response));
}

}  // namespace mk::console
