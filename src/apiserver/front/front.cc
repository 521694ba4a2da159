#include "front/front.h"

#include <algorithm>

#include "auth/impersonation.h"
#include "auth/streams.h"
#include "front/deadline.h"
#include "front/routes.h"
#include "front/static_files.h"
#include "mk/api/protobuf.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/cel/value.h"
#include "mk/client/socket_token.h"
#include "mk/net/account.h"
#include "mk/rt/contain.h"

namespace mk::apiserver {

namespace {

// The parameter `timeout` is a duration as Go spells it.
Result<void> check_timeout(const Call& call) {
  const auto timeout = call.query.get("timeout");
  if (timeout.empty() || Fairness::is_long_running(call.info) || cel::parse_duration(timeout)) return ok();
  return Error(Reason::kBadRequest, "invalid timeout specified in the request URL: \"" +
                                        std::string(timeout) + "\" is not a duration like 30s");
}

// The shorter of the client's timeout and the server's. Zero means no timeout.
rt::Duration timeout_of(const Call& call, rt::Duration most) {
  const auto parameter = call.query.get("timeout");
  if (parameter.empty()) return most;
  constexpr rt::Duration kLongest = std::chrono::hours(24 * 365);  // a deadline must not overflow
  const rt::Duration asked =
      std::min(rt::Duration(cel::parse_duration(parameter).value_or(cel::Duration()).nanos), kLongest);
  return asked > rt::Duration(0) && (most <= rt::Duration(0) || asked < most) ? asked : most;
}

// A client may bring an id to find its request again in the log.
std::string audit_id(const net::Request& request) {
  constexpr std::size_t kLongest = 64;
  const auto own = request.headers.get("Audit-ID");
  const bool plain = std::all_of(own.begin(), own.end(), [](char c) { return c > ' ' && c < 0x7f; });
  return own.empty() || own.size() > kLongest || !plain ? new_uid() : std::string(own);
}

// Counts a request while it runs, also one that is cancelled.
class InFlight {
 public:
  explicit InFlight(Metrics& metrics) : metrics_(metrics) { metrics_.request_started(); }
  ~InFlight() { metrics_.request_ended(); }
  InFlight(const InFlight&) = delete;
  InFlight& operator=(const InFlight&) = delete;

 private:
  Metrics& metrics_;
};

// The request as metrics name it. What does not exist gets no series of its own: clients could make any
// number.
Metrics::Request countable(const Call& call) {
  constexpr std::string_view kVerbs[] = {"get",    "list",  "watch",  "create",
                                         "update", "patch", "delete", "deletecollection",
                                         "post",   "put",   "head",   "options"};
  RequestInfo out = call.info;
  if (call.resource != nullptr) out.ns = out.storage_namespace();
  if (std::find(std::begin(kVerbs), std::end(kVerbs), out.verb) == std::end(kVerbs)) out.verb = "other";
  if (call.resource == nullptr) out.group = out.resource = out.subresource = "";
  if (!out.subresource.empty() && call.resource->subresource(out.subresource) == nullptr)
    out.subresource = "";
  const bool applies =
      out.verb == "patch" &&
      call.exchange->request().headers.get("Content-Type").starts_with("application/apply-patch");
  return {std::move(out), applies, !call.query.get("dryRun").empty()};
}

// Without the store, a server can still answer reviews, reach kubelets, and read old data for a client that
// accepts it.
bool needs_current_store(const Call& call) {
  const RequestInfo& info = call.info;
  if (info.group == "authentication.k8s.io" || info.group == "authorization.k8s.io") return false;
  if (NodeProxy::handles(info) || (info.group.empty() && info.resource == "componentstatuses")) return false;
  return (info.verb != "get" && info.verb != "list") || call.query.get("resourceVersion") != "0";
}

// What a long-running request holds while it is open. Priority and fairness bounds the number of other
// requests. Nodes have to watch in order to finish deletions, and administrators have to repair the cluster.
std::size_t lasting_memory(const Call& call) {
  constexpr std::size_t kWatchBytes = 4 << 10, kRelayBytes = 256 << 10;
  if (!Fairness::is_long_running(call.info) || call.user.in_group("system:masters")) return 0;
  if (call.info.verb != "watch") return kRelayBytes;
  return call.user.in_group("system:nodes") ? 0 : kWatchBytes;
}

}  // namespace

// All of a call that is left when a watch runs is where it is counted at its end.
rt::Task<> Front::handle(std::shared_ptr<net::Exchange> exchange) {
  const auto started = parts_.clock.mono();
  const InFlight running(parts_.metrics);
  Answered answered = co_await answer_whole(std::move(exchange));
  if (answered.afterwards.valid()) co_await std::move(answered.afterwards);
  answered.series->count(parts_.clock.mono() - started);
}

rt::Task<> Front::handle_component(std::shared_ptr<net::Exchange> exchange, const MetricSet& component) {
  const net::Request& request = exchange->request();
  Call call(exchange);
  call.audit_id = audit_id(request);
  const std::string& path = call.info.path;
  if (path == "/healthz" || path == "/livez" || path == "/readyz") {
    co_await answer_text(call, 200, "text/plain; charset=utf-8", "ok");
    co_return;
  }
  auto allowed = co_await identify(call);
  if (allowed.ok()) allowed = authorize(call);
  if (!allowed.ok()) {
    co_await answer_error(call, std::move(allowed).error());
  } else if (path == "/metrics") {
    co_await answer_text(call, 200, "text/plain; version=0.0.4", component.text());
  } else {
    co_await answer_error(call, Error(Reason::kNotFound, "404 page not found"));
  }
}

rt::Task<Front::Answered> Front::answer_whole(std::shared_ptr<net::Exchange> exchange) {
  const net::Request& request = exchange->request();
  Call call(exchange);
  call.audit_id = audit_id(request);
  call.encoders = parts_.encoders;
  auto answered = co_await rt::contain("request", request.method + " " + call.info.path, answer(call));
  if (!answered.ok() && call.status == 0) co_await answer_error(call, std::move(answered).error());
  call.seats = Seats();
  const Metrics::Request counted = countable(call);
  if (call.status == http_code(Reason::kTooManyRequests)) parts_.metrics.request_refused(counted);
  if (call.deprecated) parts_.metrics.deprecated_requested(counted.info);
  auto series = parts_.metrics.series(counted, call.status);
  const bool reads = counted.info.verb == "get" || counted.info.verb == "list";
  if (reads && call.resource != nullptr) series->latency->add_answer(call.sent);
  co_return Answered(std::move(series), std::move(call.afterwards), std::move(call.lasting));
}

rt::Task<Result<void>> Front::identify(Call& call) {
  const net::Exchange& exchange = *call.exchange;
  Credentials credentials;
  credentials.certificate = exchange.client_certificate();
  credentials.certificate_error = exchange.client_certificate_error();
  credentials.authorization = exchange.request().headers.get("Authorization");
  if (const auto token = client::socket_token(exchange.request().headers);
      credentials.authorization.empty() && !token.empty())
    credentials.authorization = "Bearer " + token;
  credentials.path = call.info.path;
  auto user = parts_.authenticator.authenticate(credentials);
  if (!user.ok() && parts_.delegated.now()->logins) {
    const auto services = parts_.delegated.now();
    user = co_await services->logins->authenticate(std::move(credentials), user.error());
  }
  MK_CO_ASSIGN(call.user, std::move(user));
  if (const auto& certificate = exchange.client_certificate())
    parts_.metrics.certificate_shown(certificate->not_after - rt::unix_seconds(parts_.clock.now()));
  MK_CO_ASSIGN(auto other, impersonate(call.user, call.info, exchange.request().headers, parts_.authorizer));
  if (!other) co_return ok();
  call.impersonator = std::exchange(call.user, std::move(other->user));
  call.impersonation_constraint = std::move(other->constraint);
  co_return ok();
}

Result<void> Front::authorize(Call& call) {
  Attributes asked = attributes_of(call.info, call.user);
  Decision decision = parts_.authorizer.authorize(asked);
  if (decision.allowed && creates_stream(call.info)) {
    asked.verb = "create";
    decision = parts_.authorizer.authorize(asked);
  }
  if (call.annotations != nullptr) note(decision, *call.annotations);
  if (decision.allowed) return ok();
  return forbidden_error(asked, decision);
}

// What no role allows, somebody else may.
rt::Task<Result<void>> Front::appeal(Call& call) {
  const auto services = parts_.delegated.now();
  Attributes asked = attributes_of(call.info, call.user);
  for (const bool stream : {false, true}) {
    if (stream && !creates_stream(call.info)) break;
    if (stream) asked.verb = "create";
    Decision decision = parts_.authorizer.authorize(asked);
    if (!decision.allowed) decision = co_await services->webhooks->authorize(asked, std::move(decision));
    if (call.annotations != nullptr) note(decision, *call.annotations);
    if (!decision.allowed) co_return forbidden_error(asked, decision);
  }
  co_return ok();
}

rt::Task<> Front::answer(Call& call) {
  if (call.info.invalid_escape) {
    co_await answer_error(call, Error(Reason::kBadRequest, "the request path has an invalid percent escape"));
    co_return;
  }
  // A node that joins has no credentials that the API knows yet.
  if (Join::handles(call.info)) {
    if (parts_.auditor != nullptr && Join::is_join(call.info)) {
      call.user = parts_.join.identify(*call.exchange);
      co_await parts_.auditor->follow(call);
    }
    co_await parts_.join.handle(call);
    co_return;
  }
  if (UniqueFd file = open_static_file(parts_.static_dir, call.info)) {
    co_await send_static_file(call, std::move(file));
    co_return;
  }
  if (NodeProxy::is_tunnel(call.info)) {
    co_await parts_.nodes.accept_tunnel(call);
    co_return;
  }
  auto accepted = negotiate(call.exchange->request().headers.get("Accept"));
  if (accepted.ok()) call.accepted = *accepted;
  auto known = co_await identify(call);
  if (known.ok()) known = net::charge_to(*call.exchange, user_account(call.user.name), lasting_memory(call));
  if (parts_.auditor != nullptr) co_await parts_.auditor->follow(call);
  if (!known.ok()) {
    co_await answer_error(call, std::move(known).error());
    co_return;
  }
  call.flow = parts_.fairness.classify(call.user, call.info);
  if (!Fairness::is_long_running(call.info)) {
    const int wanted = parts_.fairness.seats_of(call.info, *call.flow.level);
    call.seats = call.flow.level->try_enter(wanted);
    if (!call.seats) {
      auto waited = co_await call.flow.level->wait(call.flow.schema->flow_of(call.user, call.info), wanted,
                                                   Fairness::kPatience);
      if (!waited.ok()) {
        co_await answer_error(call, std::move(waited).error());
        co_return;
      }
      call.seats = std::move(waited).value();
    }
  }
  rt::Task<> handler = answer_in_turn(call, std::move(accepted));
  const rt::Duration timeout = timeout_of(call, parts_.request_timeout);
  if (timeout > rt::Duration(0) && !Fairness::is_long_running(call.info))
    handler = answer_within(parts_.clock, timeout, call, std::move(handler));
  co_await std::move(handler);
}

rt::Task<> Front::answer_in_turn(Call& call, Result<Accepted> accepted) {
  auto allowed = authorize(call);
  if (!allowed.ok() && parts_.delegated.now()->webhooks) allowed = co_await appeal(call);
  if (!allowed.ok()) {
    co_await answer_error(call, std::move(allowed).error());
    co_return;
  }
  if (auto timeout = check_timeout(call); !timeout.ok()) {
    co_await answer_error(call, std::move(timeout).error());
    co_return;
  }
  if (parts_.aggregator.handles(call.info)) {
    auto routed = check_forwarded_route(call.info);
    co_await (routed.ok() ? parts_.aggregator.handle(call) : answer_error(call, std::move(routed).error()));
    co_return;
  }
  const bool streams_text = call.info.resource_request && NodeProxy::handles(call.info);
  if (!accepted.ok() && !streams_text && call.info.resource_request) {
    co_await answer_error(call, std::move(accepted).error());
    co_return;
  }
  if (ServerPaths::handles(call.info)) {
    co_await parts_.servers.handle(call);
    co_return;
  }
  if (!call.info.resource_request) {
    co_await parts_.paths.handle(call);
    co_return;
  }
  call.resource = parts_.table.find(api::Gvr{call.info.group, call.info.version, call.info.resource});
  if (auto routed = check_route(call.resource, call.info); !routed.ok()) {
    co_await answer_error(call, std::move(routed).error());
    co_return;
  }
  if (call.accepted.encoding == Encoding::kProtobuf && !api::has_protobuf(call.resource->gvk())) {
    if (!call.accepted.otherwise) {
      co_await answer_error(call, not_acceptable());
      co_return;
    }
    call.accepted = Accepted(*call.accepted.otherwise);
  }
  if (auto serving = parts_.members != nullptr ? parts_.members->check_serving() : ok();
      !serving.ok() && needs_current_store(call)) {
    call.unserved = true;
    co_await answer_error(call, std::move(serving).error());
    co_return;
  }
  if (Fairness::is_long_running(call.info)) call.lasting = parts_.metrics.lasts(countable(call));
  co_await parts_.resources.handle(call);
}

}  // namespace mk::apiserver
