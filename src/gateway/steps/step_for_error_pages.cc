// Traefik's Middleware `errors`: another server supplies the page for some statuses.
#include <algorithm>

#include "mk/base/strings.h"
#include "steps/forwarded_headers.h"
#include "steps/step.h"
#include "steps/subrequest.h"
#include "table/changes.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kErrorQueryMax = 1024;

struct StatusRange {
  int first, last;

  bool contains(int status) const { return status >= first && status <= last; }
};

// "500" or "500-599".
Result<StatusRange> parse_status_range(std::string_view text) {
  const auto bounds = split(text, '-');
  const auto first = bounds.empty() ? 0 : parse_int(trim(bounds.front())).value_or(0);
  const auto last = bounds.empty() ? 0 : parse_int(trim(bounds.back())).value_or(0);
  if (bounds.size() > 2 || first < 200 || last < first || last > 599)
    return invalid(std::string(text) + " is not a status or a range of them from 200 to 599");
  return StatusRange{static_cast<int>(first), static_cast<int>(last)};
}

struct ErrorPageOptions {
  std::size_t server = 0;  // in Route::auth_servers
  std::string query;
  std::vector<StatusRange> statuses;
  std::vector<std::pair<StatusRange, int>> rewrites;
  std::size_t turn = 0;
};

// `request` is the client's, as it reached the Middleware.
rt::Task<net::Response> fetch_error_page(ErrorPageOptions& options, Flow& flow, net::Request request,
                                         int original) {
  const auto rewrite = std::ranges::find_if(
      options.rewrites, [original](const auto& each) { return each.first.contains(original); });
  const int status = rewrite == options.rewrites.end() ? original : rewrite->second;
  std::string target = replace_all(options.query, "{status}", std::to_string(status));
  target = replace_all(target, "{originalStatus}", std::to_string(original));
  request.target =
      replace_all(target, "{url}",
                  url_encode((flow.is_https ? "https://" : "http://") + flow.authority + request.target));
  const Backend& servers = flow.route.auth_servers.at(options.server);
  if (!servers.host.empty()) request.headers.set("Host", servers.host);
  auto page = co_await send_subrequest(flow.context, servers, options.turn++, std::move(request));
  if (!page.ok()) {
    flow.context.problems.note(flow.route.name, Problem::Kind::kErrorPage, page.error().message());
    co_return plain_response(status, "the server of the error page did not answer");
  }
  flow.context.problems.resolve(flow.route.name, Problem::Kind::kErrorPage);
  leave_out_own(page->headers);
  page->headers.remove("Content-Length");
  page->status = status;
  co_return std::move(*page);
}

}  // namespace

Result<Step> make_step(const spec::ErrorPages& given) {
  auto options = std::make_shared<ErrorPageOptions>();
  options->server = given.server;
  const std::string& query = given.query;
  options->query = query.starts_with('/') ? query : "/" + query;
  if (!is_header_value(query) || query.find(' ') != std::string::npos || query.size() > kErrorQueryMax)
    return invalid("the query has white space, or is longer than 1 KiB");
  for (const std::string& each : given.statuses) {
    MK_ASSIGN(const StatusRange range, parse_status_range(each));
    options->statuses.push_back(range);
  }
  for (const spec::NamedText& each : given.rewrites) {
    MK_ASSIGN(const StatusRange from, parse_status_range(each.name));
    MK_ASSIGN(const StatusRange to, parse_status_range(each.value));
    options->rewrites.emplace_back(from, to.first);
  }
  return Step{[options](Flow& flow) -> Verdict {
    net::Request request("GET", flow.request.target);
    for (const auto& [name, value] : flow.request.headers.all())
      if (!is_framing(name) && to_lower(name) != "expect") request.headers.add(name, value);
    const auto takes = [options](int status) {
      return std::ranges::any_of(options->statuses,
                                 [status](const StatusRange& each) { return each.contains(status); });
    };
    auto fetch = [options, &flow, request = std::move(request)](int status) {
      return fetch_error_page(*options, flow, request, status);
    };
    flow.error_pages.push_back({takes, std::move(fetch), flow.response_changes.size()});
    return std::nullopt;
  }};
}

}  // namespace mk::gateway
