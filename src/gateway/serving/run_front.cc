#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <map>

#include "mk/base/block_pool.h"
#include "mk/base/fault.h"
#include "mk/base/heap.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/gateway/gateway.h"
#include "mk/net/handover.h"
#include "mk/net/machine_roots.h"
#include "mk/pki/sha256.h"
#include "mk/rt/descriptors.h"
#include "mk/rt/event.h"
#include "mk/rt/fd.h"
#include "mk/rt/frames.h"
#include "mk/rt/group.h"
#include "mk/rt/sandbox.h"
#include "serving/front.h"
#include "serving/front_process.h"

namespace mk::gateway {
namespace {

constexpr Log kLog("gateway");
constexpr auto kTidyTime = std::chrono::seconds(10);
constexpr auto kNewsPause = std::chrono::seconds(10);  // each report makes the parent build a table
constexpr std::size_t kPiece = 16 << 10;               // of a table; as much memory waits for the next one

// For hosts that have no certificate of their own.
Result<pki::KeyPair> make_own_certificate() {
  constexpr std::int64_t kYears = 3660LL * 86400;
  pki::CertificateRequest request;
  request.common_name = "mk gateway";
  request.dns_names = {"gateway.invalid"};
  request.not_before = pki::kEarliest;
  request.not_after = pki::kEarliest + kYears;
  return pki::issue(pki::make_ca("mk gateway", request.not_before, request.not_after), request);
}

std::string digest_of(const net::TlsIdentity& identity, const net::EdgeOptions& edge = {}) {
  pki::Sha256 out;
  const auto add = [&out](const std::string& host, const pki::KeyPair& pair) {
    for (const std::string* text : {&host, &pair.certificate_pem, &pair.key_pem}) {
      out.update(std::to_string(text->size()) + " ");
      out.update(*text);
    }
  };
  add("", identity.certificate);
  for (const auto& [host, pair] : identity.by_host) add(host, pair);
  for (const auto& [host, pair] : edge.acme_certificates) add("challenge " + host, pair);
  for (const auto& [host, tls] : edge.hosts)
    add("options " + host,
        {tls.policy.tls12_ciphers, std::to_string(2 * tls.policy.requires_tls13 + tls.asks_for_certificate)});
  return out.hex();
}

class Answering {
 public:
  Answering(std::string address, std::vector<UniqueFd> inherited)
      : address_(std::move(address)), parents_(loop_.executor(), inherited) {}

  Result<void> prepare() {
    MK_ASSIGN(own_, make_own_certificate());
    return rt::enter_sandbox(kGatewaySandbox);
  }

  // Follows one parent after another.
  rt::Task<> serve() {
    channel_.emplace(loop_.executor(), STDIN_FILENO);
    for (;;) {
      co_await follow(*channel_);
      if (is_stopping_ || doors_.empty()) co_return;
      channel_.reset();
      std::vector<int> sockets;
      sockets.reserve(doors_.size());
      for (const auto& [door, opened] : doors_) sockets.push_back(opened.listener);
      auto next = co_await parents_.next_parent(*clock_, std::move(sockets));
      if (!next) break;
      channel_.emplace(std::move(*next));
    }
    co_await rt::race(drain(), clock_->sleep_for(kDrainTime));
  }

  rt::Task<> drain() {
    for (auto at = doors_.begin(); at != doors_.end();) {
      if (at->second.server) at->second.server->drain();
      at = at->second.server ? std::next(at) : close(at);
    }
    const auto is_busy = [](const auto& door) { return door.second.server->has_connections(); };
    do {
      co_await clock_->sleep_for(std::chrono::milliseconds(100));
    } while (std::any_of(doors_.begin(), doors_.end(), is_busy));
  }

  // Until the socket ends. front_process.h has the messages.
  rt::Task<> follow(rt::AsyncFd& parent) {
    for (sockets_.clear();;) {
      auto start = co_await rt::await_descriptors(parent);
      if (!start) co_return;
      std::ranges::move(start->descriptors, std::back_inserter(sockets_));
      const auto kind = static_cast<FrontMessage>(start->byte);
      if (kind == FrontMessage::kSockets) continue;
      std::string line;
      while (!line.ends_with('\n')) {
        const auto more = co_await parent.read_some(kPiece);
        if (!more.ok() || more->empty()) co_return;
        line += *more;
      }
      is_stopping_ = kind == FrontMessage::kStop;
      if (is_stopping_) co_return;
      const auto reply = co_await answer(kind, std::move(line));
      std::string text = reply.ok() ? *reply : kFailureMark + replace_all(reply.error().message(), "\n", " ");
      sockets_.clear();
      if (!(co_await parent.write_all(text + "\n")).ok()) co_return;
      if (kind == FrontMessage::kTable) return_unused_memory();  // reading a table takes ten times its size
    }
  }

  rt::Task<Result<std::string>> answer(FrontMessage kind, std::string line) {
    if (kind == FrontMessage::kProblems) co_return front_.problems().take_report();
    if (kind == FrontMessage::kEndpoints) {
      MK_CO_ASSIGN(const auto updates, read_endpoints(line));
      front_.set_endpoints(updates);
    } else {
      MK_CO_TRY(use(line));
      co_await rt::yield();  // the sockets that the table has left out are closed then
    }
    co_return std::string();
  }

  rt::Task<> announce_problems() {
    for (;;) {
      co_await front_.problems().wait_for_any();
      if (channel_ && front_.problems().has_news())
        (void)::send(channel_->native(), &kNewsMark, 1, MSG_DONTWAIT | MSG_NOSIGNAL);
      co_await clock_->sleep_for(kNewsPause);
    }
  }

  // The heap is large after many requests at once, and most of it is free. Asleep while nobody asks.
  rt::Task<> tidy() {
    for (;;) {
      while (!worked_) co_await work_.wait();
      worked_ = false;
      co_await clock_->sleep_for(kTidyTime);
      return_unused_memory();
    }
  }

  rt::Task<> do_chores() { co_await rt::race(tidy(), announce_problems()); }

  rt::Task<> stop() {
    for (auto& [door, opened] : doors_) co_await stop_door(std::move(opened));
    co_await closing_.stop();
    co_await front_.stop();
  }
  rt::Loop& loop() { return loop_; }

 private:
  // It has either a server or a relay.
  struct Opened {
    std::unique_ptr<net::DrainableHttpServer> server;
    std::unique_ptr<net::UdpRelay> relay;
    int port = 0, listener = -1;  // of the socket, which they own
    std::string certificates;     // a digest of those that it shows
  };
  using Doors = std::map<Door, Opened>;

  Result<void> open(const Binding& binding) {
    const Door door = binding.door;
    UniqueFd socket =
        net::take_socket(sockets_, binding.is_udp() ? SOCK_DGRAM : SOCK_STREAM, address_, binding.port);
    if (!socket)
      return Error(Reason::kInternalError, "it got no socket for port " + std::to_string(binding.port));
    const net::TlsIdentity own{own_, {}, {}};
    Opened opened{nullptr, nullptr, binding.port, socket.get(), digest_of(own)};
    if (binding.is_udp()) {
      opened.relay = net::relay_udp(loop_, *clock_, std::move(socket),
                                    [this, door] { return front_.choose_udp_target(door.port); });
    } else {
      net::ServerLimits limits;
      limits.bodies_follow = true;
      limits.header_max = 64 << 10;
      auto handler = [this, door](std::shared_ptr<net::Exchange> exchange) {
        if (!std::exchange(worked_, true)) work_.notify_all();
        return front_.answer(std::move(exchange), door);
      };
      MK_ASSIGN(opened.server, net::adopt_http(loop_, *clock_, std::move(socket),
                                               door.encrypted ? std::optional(own) : std::nullopt, limits,
                                               std::move(handler)));
    }
    doors_.emplace(door, std::move(opened));
    return ok();
  }

  static rt::Task<> stop_door(Opened opened) {
    if (opened.server) co_await opened.server->stop();
    if (opened.relay) co_await opened.relay->stop();
  }

  Doors::iterator close(Doors::iterator door) {
    closing_.spawn("close a port", stop_door(std::move(door->second)));
    return doors_.erase(door);
  }

  // The setting proxy-protocol does not cover entry points, where a server may speak first.
  static net::EdgeOptions edge_options(const Table& table, int port) {
    if (space_of(port) == kTcpEntryPoints) return {table.relays, table.edge.hosts, {}};
    if (!is_web_port(port)) return {};
    net::EdgeOptions out = table.edge;
    out.proxy_protocol = table.options.proxy_protocol_at(port);
    out.proxy_protocol.insert(out.proxy_protocol.end(), table.relays.begin(), table.relays.end());
    return out;
  }

  Result<void> use(const std::string& line) {
    MK_ASSIGN(Table table, contain("gateway", "routing table", [&line] { return read_table(line); }));
    std::erase_if(table.bindings, [](const Binding& each) { return each.port == 0; });
    for (auto at = doors_.begin(); at != doors_.end();) {
      const auto is_it = [&at](const Binding& each) {
        return each.door == at->first && each.port == at->second.port;
      };
      at = std::ranges::any_of(table.bindings, is_it) ? std::next(at) : close(at);
    }
    Result<void> applied = ok();
    for (const Binding& each : table.bindings)
      if (auto opened = doors_.contains(each.door) ? ok() : open(each); !opened.ok())
        applied = std::move(opened);
    for (auto& [door, opened] : doors_) {
      if (!opened.server) continue;
      opened.server->set_edge_options(edge_options(table, door.port));
      set_passages(table, door.port, *opened.server);
      if (!door.encrypted) continue;
      // Entry points show the certificates of Ingresses, as Traefik has one store for all.
      const int port = space_of(door.port) == kTcpEntryPoints ? kHttpsPort : door.port;
      if (auto set = set_certificates(table, port, opened); !set.ok()) applied = std::move(set);
    }
    for (Certificate& each : table.certificates) each.pair = {};  // only their hosts matter from here on
    net::use_machine_roots(std::move(table.machine_roots));
    front_.use(std::move(table));
    return applied;
  }

  void set_passages(const Table& table, int port, net::HttpServer& server) {
    net::PassageChoice choice;
    if (std::any_of(table.tunnels.begin(), table.tunnels.end(), [port](const Route& each) {
          return std::find(each.ports.begin(), each.ports.end(), port) != each.ports.end();
        }))
      choice = [this, port](const std::string& host) { return front_.choose_tunnel(host, port); };
    server.set_passages(std::move(choice));
  }

  Result<void> set_certificates(const Table& table, int port, Opened& door) {
    net::TlsIdentity wanted{own_, {}, {}};
    for (const Certificate& each : table.certificates)
      for (const auto& host : each.hosts) {
        if (each.port != port) continue;
        if (!host.empty()) {
          wanted.by_host.emplace_back(host, each.pair.certificate_pem.empty() ? own_ : each.pair);
        } else if (wanted.certificate == own_) {
          wanted.certificate = each.pair;
        }
      }
    std::string digest = digest_of(wanted, table.edge);
    if (digest == door.certificates) return ok();
    // A default certificate that OpenSSL refuses must not hold back the certificates and options of all
    // hosts.
    if (const auto set = door.server->set_identity(wanted); !set.ok()) {
      kLog.error("cannot use the default certificate", "port", port, "error", set.error().message());
      wanted.certificate = own_;
      MK_TRY(door.server->set_identity(std::move(wanted)));
    }
    door.certificates = std::move(digest);
    return ok();
  }

  rt::Loop loop_;
  std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();
  Front front_{loop_, *clock_};
  pki::KeyPair own_;  // for hosts that have none
  const std::string address_;
  rt::ParentListener parents_;
  std::optional<rt::AsyncFd> channel_;
  bool is_stopping_ = false;
  std::vector<UniqueFd> sockets_;  // for the next table
  Doors doors_;
  bool worked_ = false;  // since tidy() looked
  rt::Event work_;
  rt::Group closing_{loop_.executor()};
};

}  // namespace

void run_front(const std::string& bind_address) {
  block_pool::reserve(kGatewaySandbox.memory_bytes / 4);
  Answering answering(bind_address, rt::inherited_descriptors(kGatewaySandbox));
  const auto listening = answering.prepare();
  const std::string status = listening.ok() ? "" : listening.error().message();
  if (!rt::send_frame(STDIN_FILENO, rt::kSandboxStatusFrame, status) || !listening.ok()) ::_exit(1);
  const auto work = [&]() -> rt::Task<> {
    co_await rt::race(answering.serve(), answering.do_chores());
    co_await answering.stop();
  };
  rt::run_until_done(answering.loop(), work());
  ::_exit(0);
}

}  // namespace mk::gateway
