#include "serving/front.h"

#include <algorithm>
#include <set>

#include "mk/base/strings.h"
#include "steps/cors.h"
#include "steps/forwarded_headers.h"
#include "table/changes.h"
#include "table/normalize.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kTries = 3;  // endpoints that a request is tried on
constexpr bool kPatient = true;    // only a route's own timeout ends the wait for a response
constexpr auto kContinueTime = std::chrono::seconds(1);  // for pods that do not know "Expect: 100-continue"

// What the pod sees. Who asks is told in headers that clients cannot set.
net::Request forwarded(const net::Exchange& exchange, const Way& way) {
  const net::Request& from = way.normalized && !way.has_flow ? *way.normalized : exchange.request();
  net::Request out = way.has_flow ? from : with_forwarded_headers(exchange, from, *way.table, way.door);
  if (way.has_flow) out.headers.remove("TE");
  if (!way.backend->host.empty()) out.headers.set("Host", way.backend->host);
  // gRPC asks for them.
  if (way.backend->protocol == net::Protocol::kHttp2 && to_lower(from.headers.get("TE")) == "trailers")
    out.headers.set("TE", "trailers");
  change_request(out, *way.route, way.route->filters);
  change_request(out, *way.route, way.backend->filters);
  out.body = exchange.request().body;
  return out;
}

// Clients and their logs expect to be told.
void name_server(net::Headers& headers) {
  if (!headers.has("Server")) headers.add("Server", "mk");
}

rt::Task<> refuse(std::shared_ptr<net::Exchange> exchange, int status, std::string text) {
  return respond(std::move(exchange), plain_response(status, std::move(text)));
}

rt::Task<> refuse(std::shared_ptr<net::Exchange> exchange, Reason why) {
  const bool late = why == Reason::kTimeout;
  return refuse(std::move(exchange), late ? 504 : 502,
                late ? "the service did not answer in time" : "the service did not answer");
}

std::vector<SharedBytes> one_chunk(std::string data) {
  std::vector<SharedBytes> out;
  out.emplace_back(std::move(data));
  return out;
}

// After a 101.
rt::Task<Result<void>> switch_protocols(std::shared_ptr<net::Exchange> exchange,
                                        std::shared_ptr<net::Call> call, std::string protocol) {
  const std::string wanted = to_lower(wanted_upgrade(*exchange));
  if (std::ranges::count(split_list(wanted), to_lower(protocol)) == 0) {
    co_await refuse(std::move(exchange), Reason::kServiceUnavailable);
    co_return ok();
  }
  auto stream = call->take_stream();
  MK_CO_ASSIGN(auto client,
               co_await exchange->upgrade(std::move(protocol), std::move(call->answer().headers)));
  co_await net::join_streams(std::move(stream), std::move(client));
  co_return ok();
}

// What breaks off does so for the client too.
rt::Task<Result<void>> deliver_as_it_comes(std::shared_ptr<net::Exchange> exchange,
                                           std::shared_ptr<net::Call> call) {
  net::Response& answer = call->answer();
  MK_CO_ASSIGN(const auto body, co_await exchange->start(answer.status, std::move(answer.headers)));
  for (std::string data = std::move(answer.body);;) {
    if (!data.empty()) MK_CO_TRY(co_await body->write(one_chunk(std::move(data))));
    MK_CO_ASSIGN(data, co_await call->read_some());
    if (data.empty()) break;
  }
  body->set_trailers(call->take_trailers());
  co_return co_await body->finish();
}

// The answer, whose head is there. The caller keeps the exchange until the task has ended.
rt::Task<Result<void>> deliver(const std::shared_ptr<net::Exchange>& exchange,
                               const std::shared_ptr<net::Call>& call, const Way& way) {
  net::Response& answer = call->answer();
  net::Headers& headers = answer.headers;
  std::string protocol(answer.status == 101 ? headers.get("Upgrade") : "");
  leave_out_own(headers);
  name_server(headers);
  change_answer(headers, way.backend->filters);
  change_answer(headers, way.route->filters);
  say_who_may_read(headers, exchange->request(), way.route->filters);
  if (answer.status == 101) return switch_protocols(exchange, call, std::move(protocol));
  if (!call->is_whole() || exchange->request().method == "HEAD") return deliver_as_it_comes(exchange, call);
  headers.remove("Content-Length");  // it is told anew
  return exchange->respond(answer.status, std::move(headers), one_chunk(std::move(answer.body)));
}

// The pod of a turn.
net::Server server_for(const net::Exchange& exchange, const Backend& backend, std::size_t turn) {
  const net::Protocol protocol =
      backend.protocol == net::Protocol::kHttp1 || !wanted_upgrade(exchange).empty() ? net::Protocol::kHttp1
                                                                                     : backend.protocol;
  return {backend.endpoints[turn % backend.endpoints.size()], protocol, backend.proof};
}

bool is_repeatable(const net::Exchange& exchange) {
  const net::Request& asked = exchange.request();
  return net::is_safe(asked.method) && asked.body.empty() && wanted_upgrade(exchange).empty();
}

// One of `count` places. Turns that are far apart on a circle (by the golden ratio) spread evenly from the
// first one on.
std::uint64_t place_of(std::uint32_t turn, std::uint64_t count) {
  return (static_cast<std::uint64_t>(turn * 2654435769U) * count) >> 32;
}

// By weight.
const Backend* choose(const std::vector<Backend>& backends, std::uint32_t turn) {
  std::uint64_t sum = 0;
  for (const Backend& each : backends) sum += static_cast<std::uint64_t>(each.weight);
  std::uint64_t place = place_of(turn, sum);
  for (const Backend& each : backends) {
    if (place < static_cast<std::uint64_t>(each.weight)) return &each;
    place -= static_cast<std::uint64_t>(each.weight);
  }
  return nullptr;
}

// A catch-all answers every request, so its 200 would count as a login to the named host. So would that of
// another tenant with a path on the same host.
bool is_false_auth_server(const Route& route, const net::Request& request) {
  if (!route.host.empty() && route.tenant.empty()) return false;
  const std::string_view mark = request.headers.get(kAuthRequestHeader);
  if (mark.empty()) return false;
  if (!route.may_authenticate_for(request.headers.get(kAuthTenantHeader))) return true;
  return route.host.empty() && mark == kOfNamedHost &&
         (route.rule ? route.rule->hosts().empty() : route.path == "/");
}

net::Response redirect_to_https(const Options& options, const Asked& asked) {
  const bool is_get = asked.request.method == "GET";
  const int permanent = is_get ? 301 : 308, temporary = is_get ? 302 : 307;
  const std::string port =
      options.redirect_port == kHttpsPort ? "" : ":" + std::to_string(options.redirect_port);
  return redirect_response(options.redirects_permanently ? permanent : temporary,
                           "https://" + asked.host + port + asked.request.target);
}

}  // namespace

rt::Task<> respond(std::shared_ptr<net::Exchange> exchange, net::Response response) {
  name_server(response.headers);
  (void)co_await exchange->respond(std::move(response));
}

void Front::use(Table table) {
  normalize_routes(table.routes);
  compile_steps(table);
  table_ = std::make_shared<Table>(std::move(table));
  std::set<std::string> known;
  backends_.clear();
  std::set<const std::vector<std::string>*> lists;
  for (Backend* backend : table_->backends()) {
    const auto& endpoints = backend->endpoints.all();
    if (lists.insert(&endpoints).second) known.insert(endpoints.begin(), endpoints.end());
    backends_[backend->source].push_back(backend);
  }
  forwarder_.keep_only(known);
  forwarder_.use_sources(table_->sources);
}

void Front::set_endpoints(const std::vector<Backend>& updates) {
  std::set<std::string> gone;
  for (const Backend& update : updates) {
    const std::vector<Backend*>& backends = backends_[update.source];
    if (backends.empty()) continue;
    gone.insert(backends.front()->endpoints.all().begin(), backends.front()->endpoints.all().end());
    for (Backend* backend : backends) backend->endpoints = update.endpoints;
    for (const auto& kept : update.endpoints.all()) gone.erase(kept);
  }
  if (!gone.empty()) forwarder_.close_idle(gone);
}

rt::Task<> Front::stop() {
  co_await copying_.stop();
  co_await forwarder_.stop();
}

// Says who answers. Every coroutine costs, so this is none.
rt::Task<> Front::answer(ExchangePtr exchange, Door door) {
  const Options& options = table_->options;
  if (door.port == options.metrics_port) return respond(exchange, metrics_for(*exchange));
  if (!options.limits.empty() && !options.admits(door.port, exchange->remote_address()))
    return refuse(std::move(exchange), 403, "this port does not admit this client");
  Way way{table_, nullptr, nullptr, door};
  auto normalized = normalize_request(exchange->request());
  if (!normalized.ok()) return refuse(std::move(exchange), 400, normalized.error().message());
  if (normalized->has_value()) way.normalized = std::make_shared<net::Request>(std::move(**normalized));
  const net::Request& request = way.normalized ? *way.normalized : exchange->request();
  const Asked asked{host_of(request), request, door,
                    table_->ranked.empty() ? "" : exchange->remote_address()};
  if (!way.table->are_together(exchange->asked_host(), asked.host, door.port))
    return refuse(std::move(exchange), 421, "this host needs a connection of its own");
  if (options.redirects_to_https && door.port == kHttpPort && !request.path().starts_with(kChallengePath) &&
      !client_uses_https(*exchange, *table_, door))
    return respond(std::move(exchange), redirect_to_https(options, asked));
  MatchBudget budget;
  {
    const MatchBudget::Scope scope(budget);
    way.route = way.table->find(asked);
  }
  if (budget.is_exceeded()) return respond(std::move(exchange), beyond_budget_response());
  if (way.route != nullptr && is_false_auth_server(*way.route, request)) way.route = nullptr;
  if (options.logs_requests || options.metrics_port != 0 || (way.route != nullptr && way.route->needs_flow))
    return answer_with_flow(std::move(exchange), std::move(way));
  if (auto refused = refusal(way)) return respond(std::move(exchange), std::move(*refused));
  way.backend = choose_backend(*way.route);
  return dispatch(std::move(exchange), std::move(way));
}

Verdict Front::refusal(const Way& way) {
  if (way.route == nullptr) return plain_response(404, "404 page not found");
  if (way.route->forbidden)
    return plain_response(403, "this Ingress is not served; its events name the cause");
  return std::nullopt;
}

const Backend* Front::choose_backend(const Route& route) {
  return choose(route.backends, turn_++);
}

void Front::note_failure(const Way& way, std::string_view cause) {
  if (way.backend != nullptr && !way.backend->unresolved.empty()) return;
  const std::string service = way.backend == nullptr ? "" : way.backend->source.first.name;
  context_.problems.note(way.route->name, Problem::Kind::kBackend,
                         (service.empty() ? "" : "the Service " + service + ": ").append(cause));
}

rt::Task<> Front::fail(ExchangePtr exchange, const Way& way, const Error& error) {
  // A backend that expects TLS fails in one of these ways.
  const bool is_unreadable = error.message().find("the server closed the connection") != std::string::npos ||
                             error.message().find("malformed HTTP") != std::string::npos ||
                             error.message().find("reset by peer") != std::string::npos;
  const bool is_plain = way.backend != nullptr && way.backend->proof == nullptr;
  if (!error.is(Reason::kGone))
    note_failure(way, error.message() +
                          (is_unreadable && is_plain ? "; the gateway has sent it HTTP without TLS" : ""));
  return refuse(std::move(exchange), error.reason());
}

// Applies the filters of the Gateway API that answer by themselves, or passes the request to its backend.
rt::Task<> Front::dispatch(ExchangePtr exchange, Way way) {
  if (!way.route->filters.is_null() || (way.backend != nullptr && !way.backend->filters.is_null())) {
    const net::Request& request = way.normalized ? *way.normalized : exchange->request();
    const Asked asked{host_of(request), request, way.door};
    auto at_once = preflight(exchange->request(), way.route->filters);
    if (!at_once) at_once = redirection(asked, *way.route, way.route->filters);
    if (!at_once && way.backend != nullptr) at_once = redirection(asked, *way.route, way.backend->filters);
    if (at_once) return respond(std::move(exchange), std::move(*at_once));
  }
  if (way.backend == nullptr || way.backend->broken) {
    note_failure(way, "the route has no valid backend with a weight");
    return refuse(std::move(exchange), 500, "no valid backend for this route");
  }
  if (way.backend->endpoints.empty()) {
    note_failure(way, "it has no ready endpoint");
    const std::string& cause = way.backend->unresolved;
    return refuse(std::move(exchange), 503, cause.empty() ? "no pod of this service is ready" : cause);
  }
  if (way.route->limit_ms <= 0) return pass(std::move(exchange), std::move(way));
  return pass_in_time(std::move(exchange), std::move(way));
}

rt::Task<> Front::pass_in_time(ExchangePtr exchange, Way way) {
  const auto limit = std::chrono::milliseconds(way.route->limit_ms);
  // What has begun is cut, and the refusal goes nowhere.
  if (co_await rt::race(pass(exchange, way), clock_.sleep_for(limit)) == 0) co_return;
  const Error late(Reason::kTimeout, "it did not answer within the route's timeout");
  co_await fail(std::move(exchange), way, late);
}

// What is sent to others too, beside the pod that answers.
Copies Front::copy(const net::Exchange& exchange, const Way& way) {
  Copies out;
  const auto turn = copy_turn_++;
  for (const auto* mirrors : {&way.route->mirrors, &way.backend->mirrors}) {
    for (const Mirror& each : *mirrors) {
      if (place_of(turn, static_cast<std::uint64_t>(each.of)) >= static_cast<std::uint64_t>(each.part) ||
          each.to.endpoints.empty())
        continue;
      net::Server server{each.to.endpoints[turn % each.to.endpoints.size()], each.to.protocol, each.to.proof};
      const auto copy = std::make_shared<Copy>();
      copying_.spawn_contained(
          "gateway", "mirrored request",
          Copy::send(copy, forwarder_, std::move(server), forwarded(exchange, way), exchange.body_follows()));
      out.add(copy);
    }
  }
  if (!exchange.body_follows()) out.finish();
  return out;
}

// Over a connection that is there; nullptr: open() has to.
Front::CallPtr Front::open_now(const net::Exchange& exchange, const Way& way, std::size_t turn) {
  if (exchange.body_follows() || way.backend->protocol != net::Protocol::kHttp1) return nullptr;
  net::Request request = forwarded(exchange, way);
  return forwarder_.open_now(server_for(exchange, *way.backend, turn), request, kPatient);
}

rt::Task<Result<Front::CallPtr>> Front::open(const net::Exchange& exchange, const Way& way,
                                             std::size_t turn) {
  return forwarder_.open(server_for(exchange, *way.backend, turn), forwarded(exchange, way),
                         exchange.body_follows(), kPatient);
}

// Another pod is asked where one cannot be reached, or did not answer what may be asked twice. Whatever takes
// room is left to others: malloc has a quick way for frames of up to 1 KiB only.
rt::Task<> Front::pass(ExchangePtr exchange, Way way) {
  const std::size_t first =
      way.first.value_or(turn_ % std::max<std::size_t>(way.backend->endpoints.size(), 1));
  const std::size_t end =
      first + (way.attempts > 0 ? way.attempts : std::min(way.backend->endpoints.size(), kTries));
  std::optional<Error> failure;
  Copies copies = wanted_upgrade(*exchange).empty() ? copy(*exchange, way) : Copies();
  for (std::size_t turn = first; turn < end && !way.backend->endpoints.empty();) {
    CallPtr call = open_now(*exchange, way, turn);
    if (!call) {
      auto opened = co_await open(*exchange, way, turn);
      if (!opened.ok()) {
        failure = std::move(opened).error();
        ++turn;
        continue;
      }
      call = std::move(*opened);
    }
    if (exchange->body_follows()) {
      co_await pass_with_body(exchange, call, way, std::move(copies));
      co_return;
    }
    if (const auto heard = co_await hear(exchange, call); !heard.ok()) {
      failure = heard.error();
      if (!is_repeatable(*exchange) || failure->is(Reason::kGone)) break;
      if (!call->is_stale()) ++turn;  // else the same one, over a new connection
      continue;
    }
    note_success(way);
    (void)co_await deliver(exchange, call, way);
    co_return;
  }
  if (!failure) failure.emplace(Reason::kServiceUnavailable, "it has no ready endpoint");
  co_await fail(std::move(exchange), way, *failure);
}

// A client that goes away ends the request to the pod, unless that is about to end anyway.
rt::Task<Result<void>> Front::hear(const ExchangePtr& exchange, const CallPtr& call) {
  std::function<void()> watch = [exchange, weak = std::weak_ptr<net::Call>(call)] {
    std::function<void()> give_up = [weak] {
      if (const auto alive = weak.lock()) alive->abort();
    };
    exchange->on_client_gone(std::move(give_up));
  };
  if (wanted_upgrade(*exchange).empty()) call->when_slow(std::move(watch));
  return call->answered();
}

rt::Task<std::size_t> Front::pass_with_body(const ExchangePtr& exchange, const CallPtr& call, const Way& way,
                                            Copies copies) {
  return rt::race(answer_beside_body(exchange, call, way), send_body(exchange, call, std::move(copies)));
}

// An answer may come, and even end, before the request does.
rt::Task<> Front::answer_beside_body(ExchangePtr exchange, CallPtr call, Way way) {
  const auto answered = co_await call->answered();
  if (answered.ok()) {
    note_success(way);
    (void)co_await deliver(exchange, call, way);
  } else {
    co_await fail(std::move(exchange), way, answered.error());
  }
}

// Ends with the client alone.
rt::Task<> Front::send_body(ExchangePtr exchange, CallPtr call, Copies copies) {
  if (expects_continue(exchange->request()))
    co_await rt::race(call->wanted(), clock_.sleep_for(kContinueTime));
  for (;;) {
    auto data = co_await exchange->read_body();
    if (!data.ok() &&
        (data.error().is(Reason::kBadRequest) || data.error().is(Reason::kRequestEntityTooLarge)))
      co_await refuse(exchange, data.error().is(Reason::kBadRequest) ? 400 : 413, data.error().message());
    if (!data.ok()) co_return;
    const bool ends = data->empty();
    if (ends) {
      copies.finish();
    } else {
      copies.write(*data);
    }
    const auto sent = co_await (ends ? call->finish() : call->write(std::move(*data)));
    if (ends || !sent.ok()) break;
  }
  co_await exchange->client_gone();
}

}  // namespace mk::gateway
