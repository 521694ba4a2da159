// The part of Front for routes with steps or sticky sessions, and for access logs and metrics.
#include <algorithm>

#include "mk/base/hash.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "serving/filtered_exchange.h"
#include "serving/front.h"
#include "steps/forwarded_headers.h"

namespace mk::gateway {
namespace {

constexpr Log kLog("gateway");
constexpr Metric kRouteRequests{"mk_gateway_requests_total", "counter", "Requests by route and status code."};
constexpr Metric kRouteSeconds{"mk_gateway_request_duration_seconds", "histogram",
                               "Time from a request's header to the end of its response.", kRequestSeconds};

void begin_flow(Flow& flow, const Way& way) {
  const net::Request& from = way.normalized ? *way.normalized : flow.exchange.request();
  flow.request = with_forwarded_headers(flow.exchange, from, *way.table, way.door);
  if (from.headers.has("TE")) flow.request.headers.set("TE", std::string(from.headers.get("TE")));
  flow.request.body = flow.exchange.request().body;
  flow.host = host_of(from);
  flow.authority = to_lower(from.headers.get("Host"));
  flow.target = from.target;
  flow.is_encrypted = way.door.encrypted;
  flow.is_https = client_uses_https(flow.exchange, *way.table, way.door);
  flow.peer = flow.client = flow.exchange.remote_address();
  flow.forwarded_for = split_list(flow.request.headers.get("X-Forwarded-For"));
  if (!flow.forwarded_for.empty()) flow.forwarded_for.pop_back();
  for (auto each = flow.forwarded_for.rbegin();
       each != flow.forwarded_for.rend() && way.table->options.trusts(way.door.port, flow.client); ++each)
    flow.client = *each;
}

// The cookie does not reveal the pod's address at a glance, and is the same on every node.
std::string sticky_value(const std::string& endpoint) {
  return fmt::format("{:016x}", hash64(endpoint, 0));
}

bool follow_sticky_cookie(const Flow& flow, Way& way) {
  for (const Backend& backend : way.route->backends) {
    const std::string_view value =
        backend.affinity.cookie.empty() ? "" : cookie_value(flow.request.headers, backend.affinity.cookie);
    for (std::size_t at = 0; !value.empty() && backend.weight > 0 && at < backend.endpoints.size(); ++at) {
      if (sticky_value(backend.endpoints[at]) != value) continue;
      way.backend = &backend;
      way.first = at;
      return true;
    }
  }
  return false;
}

// Rendezvous hashing: a change of the endpoints moves only the clients that have to move.
std::size_t endpoint_for(const std::string& key, const std::vector<std::string>& endpoints) {
  const std::uint64_t seed = hash64(key, 0);
  const auto score = [seed](const std::string& endpoint) { return hash64(endpoint, seed); };
  return static_cast<std::size_t>(std::ranges::max_element(endpoints, {}, score) - endpoints.begin());
}

void begin_session(Flow& flow, Way& way, std::size_t turn) {
  const Affinity& affinity = way.backend->affinity;
  const auto& endpoints = way.backend->endpoints.all();
  if (endpoints.empty()) return;
  if (const auto key = expand_variables(affinity.hash_by, &flow); key.ok() && !affinity.hash_by.empty())
    way.first = endpoint_for(*key, endpoints);
  if (affinity.cookie.empty()) return;
  way.first = turn % endpoints.size();
  const std::string line = affinity.cookie + "=" + sticky_value(endpoints[*way.first]) + affinity.attributes;
  flow.response_changes.emplace_back([line](net::Headers& headers) { headers.add("Set-Cookie", line); });
}

}  // namespace

// A step that has not changed is kept, with the state of its limits.
void Front::compile_steps(Table& table) {
  std::map<std::string, std::shared_ptr<const Step>> kept;
  std::map<StepDescription, std::string> digests;
  const PatternCache patterns;
  for (auto* routes : {&table.routes, &table.ranked}) {
    for (Route& route : *routes) {
      for (const StepDescription& description : route.steps) {
        std::string& digest = digests[description];
        if (digest.empty()) digest = pki::sha256(api::to_json(encode_step(*description)));
        const std::string key = is_limit_step(*description) ? digest + route.name : digest;
        std::shared_ptr<const Step>& step = kept[key];
        if (const auto before = steps_.find(key); !step && before != steps_.end()) step = before->second;
        if (!step)
          if (auto made = compile_step(*description); made.ok())
            step = std::make_shared<const Step>(std::move(*made));
        route.forbidden |= step == nullptr;
        route.compiled.push_back(step);
      }
      route.steps = {};
      route.needs_flow =
          !route.compiled.empty() || std::ranges::any_of(route.backends, [](const Backend& each) {
            return !each.affinity.cookie.empty() || !each.affinity.hash_by.empty() || each.timeout_ms > 0 ||
                   !each.host.empty();
          });
    }
  }
  steps_ = std::move(kept);
}

rt::Task<> Front::answer_with_flow(ExchangePtr exchange, Way way) {
  static const Route kNoRoute;
  const rt::MonoTime began = clock_.mono();
  const Route& route = way.route == nullptr ? kNoRoute : *way.route;
  const auto filtered = std::make_shared<FilteredExchange>(std::move(exchange), way.table, route, context_);
  Flow& flow = filtered->flow();
  begin_flow(flow, way);
  Verdict verdict = refusal(way);
  for (std::size_t at = 0; !verdict && at < route.compiled.size(); ++at) {
    const Step& step = *route.compiled[at];
    if (step.section.count > 0) {
      if (step.section.is_for_https != way.door.encrypted) at += static_cast<std::size_t>(step.section.count);
    } else if (step.run) {
      const MatchBudget::Scope scope(flow.matching);
      verdict = step.run(flow);
    } else {
      verdict = co_await step.run_async(flow);
    }
    if (flow.is_beyond_budget()) verdict = beyond_budget_response();
  }
  if (verdict) {
    co_await respond(filtered, std::move(*verdict));
  } else {
    way.has_flow = true;
    way.attempts = flow.attempts;
    if (!follow_sticky_cookie(flow, way)) {
      way.backend = choose_backend(route);
      if (way.backend != nullptr) begin_session(flow, way, turn_);
    }
    if (way.backend != nullptr) flow.response_timeout = std::chrono::milliseconds(way.backend->timeout_ms);
    if (flow.response_timeout == rt::Duration(0)) {
      co_await dispatch(filtered, way);
    } else if (co_await rt::race(dispatch(filtered, way), filtered->timed_out()) == 1) {
      note_failure(way, "it did not answer within the route's timeout");
      co_await respond(filtered, plain_response(504, "the service did not answer in time"));
    }
  }
  record(*filtered, way.table->options, clock_.mono() - began);
}

// The query is not logged, because it may hold tokens.
void Front::record(FilteredExchange& exchange, const Options& options, rt::Duration took) {
  const Flow& flow = exchange.flow();
  const double seconds = std::chrono::duration<double>(took).count();
  if (options.logs_requests)
    kLog.info("request", "client", flow.client, "method", flow.request.method, "host", flow.host, "path",
              flow.target.substr(0, flow.target.find('?')), "status", exchange.status(), "milliseconds",
              std::chrono::round<std::chrono::milliseconds>(took).count(), "route", flow.route.name);
  if (options.metrics_port == 0) return;
  const std::string route = metric_label("route", flow.route.name);
  metrics_.add(kRouteRequests, metric_label("code", std::to_string(exchange.status())) + "," + route);
  metrics_.observe(kRouteSeconds, route, seconds);
}

net::Response Front::metrics_for(const net::Exchange& exchange) const {
  if (!net::is_in_ranges(exchange.remote_address(), table_->options.metrics_clients))
    return plain_response(403, "this address is not in the setting metrics-clients");
  if (exchange.request().path() != "/metrics") return plain_response(404, "404 page not found");
  return {200, "text/plain; version=0.0.4", metrics_.text()};
}

}  // namespace mk::gateway
