#include <fmt/format.h>

#include <span>

#include "mk/base/crc32c.h"
#include "mk/base/strings.h"
#include "mk/client/connection.h"
#include "mk/console/console.h"
#include "mk/doctor/examine.h"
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
  return {status, "application/json", api::to_json(body)};
}

}  // namespace

bool Pages::handles(std::string_view path) {
  return path.starts_with(kRoot) || path == "/console";
}

// A user who may see only one namespace is told of that.
rt::Task<Result<std::string>> Pages::find(std::string ns, std::optional<std::string> authorization) {
  if (authorization && authorization->empty()) co_return Error(Reason::kUnauthorized, "sign in first");
  auto get = [this, authorization](std::string path, std::string accept) {
    net::Request request("GET", std::move(path));
    request.headers.set("Accept", accept);
    if (authorization) request.headers.set("Authorization", *authorization);
    return client::body_of(api_, std::move(request));
  };
  doctor::Examination examination(std::move(get), clock_, pool_, std::move(ns));
  const doctor::Cluster& cluster = examination.cluster();
  const auto read = co_await examination.read();
  if (!read.ok() && !(read.error().is(Reason::kServiceUnavailable) && cluster.has("servers")))
    co_return read.error();
  auto found = co_await examination.findings();
  for (auto& each : found) {
    doctor::name_target(each, target_);
    each.what = each.summary();
  }
  co_return api::to_json(JsonObject{{"findings", doctor::findings_json(found)},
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
  } else if (path == "/console/findings") {
    auto found =
        co_await find(std::string(net::Query(request.query()).get("namespace")), std::move(authorization));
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
