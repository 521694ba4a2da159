#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <ostream>

#include "commands/commands.h"
#include "mk/base/strings.h"
#include "mk/net/relay.h"
#include "mk/rt/event.h"

// `proxy`: the API without credentials, for programs on this machine.
namespace mk::kubectl {

namespace {

using ExchangePtr = std::shared_ptr<net::Exchange>;

// "^a$,^b$": any of them is enough.
class PatternList {
 public:
  static Result<PatternList> parse(const std::string& text) {
    PatternList out;
    re2::RE2::Options options;
    options.set_log_errors(false);
    for (const auto part : split(text, ',')) {
      if (part.empty()) continue;
      out.patterns_.push_back(
          std::make_unique<re2::RE2>(re2::StringPiece(part.data(), part.size()), options));
      if (!out.patterns_.back()->ok())
        return usage_error("error parsing regexp: {}", out.patterns_.back()->error());
    }
    return out;
  }
  bool fits(std::string_view text) const {
    return std::any_of(patterns_.begin(), patterns_.end(), [&](const auto& pattern) {
      return re2::RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), *pattern);
    });
  }

 private:
  std::vector<std::unique_ptr<re2::RE2>> patterns_;
};

struct ProxyFilter {
  PatternList paths, hosts, refused_paths, refused_methods;

  // `path` is the encoded path on the API server, without the prefix of --api-prefix.
  bool accepts(const net::Request& request, std::string path) const {
    std::string host(request.headers.get("Host"));
    const auto colon = host.rfind(':');
    if (colon != std::string::npos && host.find(']', colon) == std::string::npos) host.resize(colon);
    path = url_decode(path, false).value_or(path);
    // Another spelling of a path must not lead around what is refused.
    for (const char* odd : {"//", "/./", "/../"})
      if (path.find(odd) != std::string::npos) return false;
    return !refused_paths.fits(path) && !refused_methods.fits(request.method) && paths.fits(path) &&
           hosts.fits(host);
  }
};

class ApiProxy {
 public:
  ApiProxy(Session& session, std::string prefix, const ProxyFilter* filter)
      : session_(session), prefix_(std::move(prefix)), filter_(filter) {}

  rt::Task<> answer(ExchangePtr exchange) {
    const net::Request& from = exchange->request();
    // "/api/" is both where the API is found here and where it is on the server.
    const bool strips = from.target.starts_with(prefix_) && !prefix_.starts_with("/api");
    const std::string target = strips ? "/" + from.target.substr(prefix_.size()) : from.target;
    if (filter_ != nullptr && !filter_->accepts(from, target.substr(0, target.find('?')))) {
      net::Response refused(403, "text/plain; charset=utf-8", "Forbidden\n");
      (void)co_await exchange->respond(std::move(refused));
      co_return;
    }
    if (!from.target.starts_with(prefix_)) {
      net::Response missing(404, "text/plain; charset=utf-8", "404 page not found\n");
      (void)co_await exchange->respond(std::move(missing));
      co_return;
    }
    const bool upgrades = from.headers.has("Upgrade");
    net::Request request = session_.request(from.method, target);
    net::pass_fields(from.headers, request.headers, upgrades);
    request.body = from.body;
    const auto relayed = co_await net::relay(session_.http(), exchange, std::move(request));
    if (relayed.ok()) co_return;
    const Error why = upgrades ? relayed.error() : session_.explain(relayed.error());
    net::Response failed(502, "text/plain; charset=utf-8", why.message() + "\n");
    (void)co_await exchange->respond(std::move(failed));
  }

 private:
  Session& session_;
  std::string prefix_;
  const ProxyFilter* filter_;  // nullptr: everything is let through
};

rt::Task<> for_ever() {
  rt::Event never;
  co_await never.wait();
}

}  // namespace

Result<int> run_proxy(Invocation& call) {
  std::string address = "127.0.0.1", prefix = "/";
  std::string accept_hosts = R"(^localhost$,^127\.0\.0\.1$,^\[::1\]$)", accept_paths = "^.*";
  std::string reject_paths = "^/api/.*/pods/.*/exec,^/api/.*/pods/.*/attach", reject_methods = "^$";
  std::int64_t port = 8001;
  bool no_filter = false;
  call.flags.number("port", 'p', port)
      .text("address", 0, address)
      .text("api-prefix", 0, prefix)
      .text("accept-hosts", 0, accept_hosts)
      .text("accept-paths", 0, accept_paths)
      .text("reject-paths", 0, reject_paths)
      .text("reject-methods", 0, reject_methods)
      .boolean("disable-filter", 0, no_filter)
      .ignored("www", 'w', true)
      .ignored("unix-socket", 'u', true)
      .ignored("keepalive", 0, true);
  MK_TRY(call.parse());
  if (port < 0 || port > 65535) return usage_error("invalid port {}", port);
  ProxyFilter filter;
  MK_ASSIGN(filter.hosts, PatternList::parse(accept_hosts));
  MK_ASSIGN(filter.paths, PatternList::parse(accept_paths));
  MK_ASSIGN(filter.refused_paths, PatternList::parse(reject_paths));
  MK_ASSIGN(filter.refused_methods, PatternList::parse(reject_methods));
  if (no_filter)
    call.io.err << "Request filter disabled, your proxy is vulnerable to XSRF attacks, please be cautious\n";
  if (!prefix.ends_with('/')) prefix += '/';
  MK_ASSIGN(Session * session, call.connect());
  ApiProxy proxy(*session, prefix, no_filter ? nullptr : &filter);
  const auto handler = [&proxy](ExchangePtr exchange) { return proxy.answer(std::move(exchange)); };
  MK_ASSIGN(const auto server, net::listen_http(session->loop(), session->clock(), address,
                                                static_cast<int>(port), std::nullopt, {}, handler));
  call.io.out << fmt::format("Starting to serve on {}:{}\n", address, server->port()) << std::flush;
  rt::run_until_done(session->loop(), for_ever());
  return 0;
}

}  // namespace mk::kubectl
