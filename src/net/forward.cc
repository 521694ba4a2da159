#include "mk/net/forward.h"

#include <map>
#include <unordered_set>

#include "connect.h"
#include "forwarded_call.h"
#include "mk/base/strings.h"
#include "mk/rt/group.h"
#include "raw_stream.h"

namespace mk::net {
namespace {

constexpr std::size_t kIdlePerServer = 128;
constexpr auto kIdleTime = std::chrono::seconds(60);
constexpr auto kConnectTime = std::chrono::seconds(5);
constexpr auto kAnswerTime = std::chrono::seconds(60);
// Servers close idle connections after some seconds. What must not go twice takes none that may meet this.
constexpr auto kSurelyOpen = std::chrono::seconds(1);

// Of a connection that may take the request.
rt::Duration age_max(const Request& request, bool follows) {
  const bool repeatable = !follows && request.body.empty() && is_safe(request.method);
  return repeatable ? rt::Duration(kIdleTime) : rt::Duration(kSurelyOpen);
}

}  // namespace

struct Forwarder::State {
  State(rt::Loop& loop, rt::Clock& clock_) : clock(clock_), group(loop.executor()) {}

  // By what they are, not by where that is written.
  struct Order {
    bool operator()(const Server& one, const Server& other) const {
      if (const int order = one.address.compare(other.address); order != 0) return order < 0;
      if (one.protocol != other.protocol) return one.protocol < other.protocol;
      if (one.proof == other.proof || !other.proof) return false;
      return !one.proof || *one.proof < *other.proof;
    }
  };

  rt::Clock& clock;
  rt::Group group;
  std::map<ServerProof, TlsContext> contexts;
  std::unordered_set<ForwardedCall*> connections;  // idle ones too
  std::map<Server, std::vector<std::unique_ptr<ForwardedCall>>, Order> idle;
  std::vector<IpRange> sources;
  rt::Event used;
  bool stopped = false;

  std::unique_ptr<ForwardedCall> take(const Server& where, rt::Duration age_max);
  void give_back(std::unique_ptr<ForwardedCall> call);
  // To one request, which gives it back by its end.
  static std::shared_ptr<ForwardedCall> lend(std::shared_ptr<State> self, std::unique_ptr<ForwardedCall> call,
                                             bool patient);
  Result<TlsContext> context_for(const ServerProof& proof);
  // `protocols`: what is offered in TLS, as ALPN has it.
  static rt::Task<Result<std::shared_ptr<Stream>>> connect(std::shared_ptr<State> self, Server server,
                                                           std::string_view protocols);
  static rt::Task<Result<std::shared_ptr<Stream>>> connect_in_time(std::shared_ptr<State> self, Server server,
                                                                   std::string_view protocols);
  static rt::Task<> sweep(State& self);
};

// The youngest that still lives.
std::unique_ptr<ForwardedCall> Forwarder::State::take(const Server& where, rt::Duration age_max) {
  const auto found = idle.find(where);
  if (found == idle.end()) return nullptr;
  auto& kept = found->second;
  while (!kept.empty()) {
    if (clock.mono() - kept.back()->idle_since > age_max) return nullptr;
    auto call = std::move(kept.back());
    kept.pop_back();
    // What may go twice finds out by itself; over HTTP/2 there may be news of the connection.
    if ((age_max == kIdleTime && where.protocol != Protocol::kHttp2) || call->is_alive()) return call;
  }
  return nullptr;
}

void Forwarder::State::give_back(std::unique_ptr<ForwardedCall> call) {
  call->when_slow(nullptr);
  if (stopped) return;
  if (call->is_stale()) idle.erase(call->where);  // the others are not better
  if (!call->is_reusable()) return;
  auto& kept = idle[call->where];
  if (kept.size() >= kIdlePerServer) return;
  call->idle_since = clock.mono();
  kept.push_back(std::move(call));
}

std::shared_ptr<ForwardedCall> Forwarder::State::lend(std::shared_ptr<State> self,
                                                      std::unique_ptr<ForwardedCall> call, bool patient) {
  call->is_patient = patient;
  return {call.release(), [self = std::move(self)](ForwardedCall* one) {
            self->give_back(std::unique_ptr<ForwardedCall>(one));
          }};
}

Result<TlsContext> Forwarder::State::context_for(const ServerProof& proof) {
  TlsContext& out = contexts[proof];
  if (!out) {
    ClientTls options;
    options.insecure = proof.anybody;
    options.ca_pem = proof.ca_pem;
    options.certificate = pki::KeyPair(proof.own_certificate_pem, proof.own_key_pem);
    MK_ASSIGN(out, make_client_context(options));
  }
  return out;
}

rt::Task<Result<std::shared_ptr<Stream>>> Forwarder::State::connect(std::shared_ptr<State> self,
                                                                    Server server,
                                                                    std::string_view protocols) {
  const auto colon = server.address.rfind(':');
  const int port =
      static_cast<int>(parse_int(std::string_view(server.address).substr(colon + 1)).value_or(0));
  std::string host = host_of(server.address), source;
  if (const auto address = IpAddress::parse(host))
    for (const IpRange& range : self->sources)
      if (range.contains(*address)) source = range.address.str();
  MK_CO_ASSIGN(Socket socket, co_await connect_socket(self->clock, std::move(host), port, std::move(source)));
  if (!server.proof) co_return std::make_shared<Stream>(std::move(socket), nullptr);
  const ServerProof& proof = *server.proof;
  MK_CO_ASSIGN(const TlsContext context, self->context_for(proof));
  auto stream = std::make_shared<Stream>(std::move(socket), context);
  offer_protocols(stream->ssl(), protocols);
  if (!proof.host.empty()) ask_for_host(stream->ssl(), proof.host);
  MK_CO_TRY(co_await stream->connect_tls(proof.names.empty() ? proof.host : ""));
  if (!proof.names.empty() && !has_one_of(stream->ssl(), proof.names))
    co_return Error(Reason::kUnauthorized, "the server's certificate has none of the expected names");
  co_return stream;
}

rt::Task<Result<std::shared_ptr<Stream>>> Forwarder::State::connect_in_time(std::shared_ptr<State> self,
                                                                            Server server,
                                                                            std::string_view protocols) {
  const std::string address = server.address;
  auto made =
      co_await rt::with_timeout(self->clock, kConnectTime, connect(self, std::move(server), protocols));
  if (!made) co_return Error(Reason::kTimeout, "cannot connect to " + address + " in time");
  co_return std::move(*made);
}

// One timer for all. It stands still while there is nothing to look at.
rt::Task<> Forwarder::State::sweep(State& self) {
  for (;;) {
    while (self.connections.empty()) co_await self.used.wait();
    co_await self.clock.sleep_for(std::chrono::seconds(1));
    const auto now = self.clock.mono();
    for (ForwardedCall* call : self.connections) call->sweep(now - kAnswerTime);
    for (auto& [where, kept] : self.idle)
      std::erase_if(kept, [now](const auto& call) { return now - call->idle_since > kIdleTime; });
    std::erase_if(self.idle, [](const auto& each) { return each.second.empty(); });
  }
}

Forwarder::Forwarder(rt::Loop& loop, rt::Clock& clock) : state_(std::make_shared<State>(loop, clock)) {
  state_->group.spawn("forwarder sweep", State::sweep(*state_));
}

Forwarder::~Forwarder() = default;

rt::Task<> Forwarder::stop() {
  const auto state = state_;
  state->stopped = true;
  state->idle.clear();
  co_await state->group.stop();
}

void Forwarder::close_idle(const std::set<std::string>& addresses) {
  std::erase_if(state_->idle, [&](const auto& each) { return addresses.contains(each.first.address); });
}

void Forwarder::keep_only(const std::set<std::string>& addresses) {
  std::erase_if(state_->idle, [&](const auto& each) { return addresses.count(each.first.address) == 0; });
  state_->contexts.clear();  // who is asked for makes one again
}

void Forwarder::use_sources(std::vector<IpRange> sources) {
  state_->sources = std::move(sources);
}

rt::Task<Result<std::unique_ptr<RawStream>>> Forwarder::connect(Server server) {
  const auto state = state_;
  MK_CO_ASSIGN(auto stream, co_await State::connect_in_time(state, std::move(server), ""));
  co_return make_raw_stream(std::move(stream));
}

rt::Task<Result<std::shared_ptr<Call>>> Forwarder::open(Server where, Request request, bool follows,
                                                        bool patient) {
  const auto state = state_;
  if (!request.headers.has("Host")) request.headers.set("Host", where.address);  // HTTP/1.0 need not have one
  auto call = state->take(where, age_max(request, follows));
  const bool kept = call != nullptr;
  if (!kept) {
    const bool http2 = where.protocol == Protocol::kHttp2;
    MK_CO_ASSIGN(auto stream, co_await State::connect_in_time(state, where, http2 ? kAlpnHttp2 : kAlpnHttp1));
    call = http2 ? make_http2_call(state->clock, std::move(stream))
                 : make_http1_call(state->clock, std::make_unique<ClientConnection>(std::move(stream), 0));
    call->where = where;
    if (state->connections.empty()) state->used.notify_all();
    call->join(state->connections);
  }
  call->was_kept = kept;
  auto out = State::lend(state, std::move(call), patient);
  // A server that takes no more may have answered: answered() tells.
  if (follows || !out->begin_now(request)) (void)co_await out->begin(std::move(request), follows);
  co_return std::shared_ptr<Call>(std::move(out));
}

std::shared_ptr<Call> Forwarder::open_now(const Server& where, Request& request, bool patient) {
  if (where.protocol != Protocol::kHttp1) return nullptr;
  auto call = state_->take(where, age_max(request, false));
  if (!call) return nullptr;
  call->was_kept = true;
  auto out = State::lend(state_, std::move(call), patient);
  if (!request.headers.has("Host")) request.headers.set("Host", where.address);
  if (!out->begin_now(request)) return nullptr;  // it is kept again
  return out;
}

}  // namespace mk::net
