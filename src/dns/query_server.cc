#include <algorithm>

#include "mk/base/heap.h"
#include "mk/base/log.h"
#include "mk/dns/dns.h"
#include "mk/net/datagram.h"
#include "mk/rt/server_process.h"
#include "query.h"
#include "updates.h"

// The sandboxed process that reads packets from pods and from upstream servers.
namespace mk::dns {
namespace {

constexpr Log kLog("dns");
constexpr auto kTcpIdle = std::chrono::seconds(10);
constexpr std::size_t kConnectionsMax = 256;
constexpr std::size_t kWaitingMax = 2048;  // UDP questions that wait for upstream
constexpr int kPacketsPerTurn = 32;
constexpr std::size_t kUpdateMax = 64 << 20, kUpdateRead = 16 << 10;

class QueryServer {
 public:
  // `sockets`: a UDP socket and a TCP listener for each address.
  QueryServer(rt::Loop& loop, std::vector<UniqueFd> sockets)
      : loop_(loop),
        parents_(loop.executor(), sockets),
        sockets_(std::move(sockets)),
        forwarder_(loop, *clock_),
        receivers_(loop.executor()),
        group_(loop.executor()) {}

  rt::Task<> run(UniqueFd first_channel);

 private:
  rt::Task<Result<void>> follow_updates(rt::AsyncFd channel);
  Result<void> apply_updates(rt::FrameBuffer& updates);
  rt::Task<> drain();
  Result<void> begin_serving();
  bool may_ask(const net::Peer& peer) const;

  rt::Task<> udp_loop(net::UdpSocket& socket);
  rt::Task<> serve_udp(net::UdpSocket& socket, net::Peer peer, Query query);
  rt::Task<> serve_tcp(std::shared_ptr<net::RawStream> stream, bool welcome);
  static rt::Task<Result<std::string>> read_tcp(std::shared_ptr<net::RawStream> stream,
                                                std::shared_ptr<std::string> buffer);

  rt::Loop& loop_;
  const std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();
  const std::unique_ptr<rt::Random> random_ = rt::make_random();
  rt::ParentListener parents_;
  std::vector<UniqueFd> sockets_;
  Zone zone_;
  std::optional<Zone>
      next_zone_;  // from a new parent; it replaces `zone_` when that parent's first state comes
  std::optional<ServerState> state_;
  Forwarder forwarder_;
  std::optional<Answerer> answerer_;
  std::optional<Responder> responder_;
  std::vector<std::unique_ptr<net::UdpSocket>> udp_;
  std::vector<std::unique_ptr<net::TcpListener>> tcp_;
  rt::Group receivers_, group_;
  std::size_t tcp_connections_ = 0;
};

rt::Task<> QueryServer::run(UniqueFd first_channel) {
  std::vector<int> sockets;
  sockets.reserve(sockets_.size());
  for (const UniqueFd& each : sockets_) sockets.push_back(each.get());
  auto followed = co_await follow_updates(rt::AsyncFd(loop_.executor(), first_channel.release()));
  while (followed.ok() && responder_) {
    auto channel = co_await parents_.next_parent(*clock_, sockets);
    if (!channel) break;
    followed = co_await follow_updates(std::move(*channel));
  }
  if (!followed.ok()) kLog.error("the DNS process stops", "error", followed.error().message());
  co_await receivers_.stop();
  if (rt::has_sandboxed_processes()) co_await drain();  // the parent of a thread blocks until its end
  for (const auto& listener : tcp_) co_await listener->stop();
  co_await group_.stop();
  co_await forwarder_.stop();
}

rt::Task<> QueryServer::drain() {
  const auto until = clock_->mono() + kDrainTime;
  while (group_.size() + tcp_connections_ > 0 && clock_->mono() < until)
    co_await clock_->sleep_for(std::chrono::milliseconds(10));
}

rt::Task<Result<void>> QueryServer::follow_updates(rt::AsyncFd channel) {
  next_zone_.emplace();
  rt::FrameBuffer updates(kUpdateMax);
  for (bool is_settled = false;;) {
    const auto more = co_await channel.read_some(kUpdateRead);
    if (!more.ok() || more->empty()) co_return ok();
    updates.append(*more);
    MK_CO_TRY(apply_updates(updates));
    if (!next_zone_ && state_->is_synced && !std::exchange(is_settled, true)) return_unused_memory();
  }
}

Result<void> QueryServer::apply_updates(rt::FrameBuffer& updates) {
  bool has_new_state = false;
  for (;;) {
    MK_ASSIGN(const auto frame, updates.next());
    if (!frame) break;
    std::optional<ServerState> state;
    MK_TRY(apply_update(*frame, next_zone_ ? *next_zone_ : zone_, state));
    if (!state) continue;
    state_ = std::move(state);
    has_new_state = true;
    if (next_zone_) zone_ = std::move(*next_zone_);
    next_zone_.reset();
  }
  if (!state_) return ok();
  if (state_->logs_debug) Log::set_level(LogLevel::kDebug);
  forwarder_.set_servers(state_->upstreams);
  if (!responder_) MK_TRY(begin_serving());
  if (has_new_state) responder_->set_local_names(state_->local_names);
  return ok();
}

// The first state follows the zone. So after a restart, queries wait in the sockets until they can be
// answered.
Result<void> QueryServer::begin_serving() {
  answerer_.emplace(zone_, *random_, state_->cluster_domain, state_->gateway_aliases);
  responder_.emplace(*answerer_, forwarder_, [this] { return state_->is_synced; });
  const auto serve = [this](std::shared_ptr<net::RawStream> stream, net::Peer peer) {
    return serve_tcp(std::move(stream), may_ask(peer));
  };
  for (std::size_t at = 0; at + 1 < sockets_.size(); at += 2) {
    MK_ASSIGN(auto udp, net::adopt_udp(loop_, std::move(sockets_[at])));
    MK_ASSIGN(auto tcp, net::adopt_tcp(loop_, std::move(sockets_[at + 1]), serve));
    receivers_.spawn("dns udp", udp_loop(*udp));
    udp_.push_back(std::move(udp));
    tcp_.push_back(std::move(tcp));
  }
  return ok();
}

bool QueryServer::may_ask(const net::Peer& peer) const {
  if (state_->answers_everyone) return true;
  const auto address = IpAddress::parse(peer.address);
  if (!address) return false;
  const auto contains = [&address](const IpRange& range) { return range.contains(*address); };
  return address->is_loopback() ||
         std::any_of(state_->client_ranges.begin(), state_->client_ranges.end(), contains) ||
         std::binary_search(state_->client_addresses.begin(), state_->client_addresses.end(), address->str());
}

rt::Task<> QueryServer::udp_loop(net::UdpSocket& socket) {
  for (int packets = 1;; ++packets) {
    if (packets % kPacketsPerTurn == 0) co_await rt::yield();
    auto datagram = co_await socket.receive();
    if (!datagram.ok()) {
      kLog.error("DNS over UDP has failed", "error", datagram.error().message());
      co_return;
    }
    if (!may_ask(datagram->from)) continue;
    Query query = responder_->read(datagram->data, true);
    if (query.ready) {
      if (!query.reply.empty()) (void)co_await socket.send(std::move(datagram->from), std::move(query.reply));
    } else if (group_.size() < kWaitingMax) {
      group_.spawn("dns question", serve_udp(socket, std::move(datagram->from), std::move(query)));
    }
  }
}

rt::Task<> QueryServer::serve_udp(net::UdpSocket& socket, net::Peer peer, Query query) {
  std::string reply = co_await responder_->finish(std::move(query));
  (void)co_await socket.send(std::move(peer), std::move(reply));
}

rt::Task<> QueryServer::serve_tcp(std::shared_ptr<net::RawStream> stream, bool welcome) {
  struct Count {
    explicit Count(std::size_t& count_) : count(count_) { ++count; }
    ~Count() { --count; }
    std::size_t& count;
  } held(tcp_connections_);
  if (!welcome || tcp_connections_ > kConnectionsMax) co_return stream->close();
  const auto buffer = std::make_shared<std::string>();
  for (;;) {
    auto packet = co_await rt::with_timeout(*clock_, kTcpIdle, read_tcp(stream, buffer));
    if (!packet || !packet->ok()) break;
    Query query = responder_->read(**packet, false);
    std::string reply = std::move(query.reply);
    if (!query.ready) reply = co_await responder_->finish(std::move(query));
    if (reply.empty()) break;
    std::string framed{static_cast<char>(reply.size() >> 8), static_cast<char>(reply.size())};
    auto written = co_await rt::with_timeout(*clock_, kTcpIdle, stream->write_all(framed + reply));
    if (!written || !written->ok()) break;
  }
  stream->close();
}

// The next message of the connection; bytes behind it stay in the buffer.
rt::Task<Result<std::string>> QueryServer::read_tcp(std::shared_ptr<net::RawStream> stream,
                                                    std::shared_ptr<std::string> buffer) {
  for (;;) {
    if (buffer->size() >= 2) {
      const auto high = static_cast<std::uint8_t>((*buffer)[0]),
                 low = static_cast<std::uint8_t>((*buffer)[1]);
      const std::size_t size = static_cast<std::size_t>(high) << 8 | low;
      if (buffer->size() >= 2 + size) {
        std::string packet = buffer->substr(2, size);
        buffer->erase(0, 2 + size);
        co_return packet;
      }
    }
    MK_CO_ASSIGN(std::string part, co_await stream->read_some(4096));
    if (part.empty()) co_return Error(Reason::kGone, "the client closed the connection");
    *buffer += part;
  }
}

void serve_queries(UniqueFd channel, std::vector<UniqueFd> sockets) {
  rt::Loop loop;
  QueryServer server(loop, std::move(sockets));
  rt::run_until_done(loop, server.run(std::move(channel)));
}

}  // namespace

const rt::SandboxedProgram kQueryServer{{"dns", 1ULL << 30, rt::NetworkAccess::kConnect, true},
                                        serve_queries};

}  // namespace mk::dns
