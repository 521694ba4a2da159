#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>

#include "mk/base/fault.h"
#include "mk/base/heap.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/gateway/gateway.h"
#include "mk/net/handover.h"
#include "mk/net/machine_roots.h"
#include "mk/pki/sha256.h"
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
constexpr std::size_t kPiece = 16 << 10;  // of a table; as much memory waits for the next one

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
      : address_(std::move(address)),
        parents_(loop_.executor(), inherited),
        listeners_(std::move(inherited)) {}

  Result<void> listen(int http_port, int https_port) {
    MK_ASSIGN(own_, make_own_certificate());
    usual_ = {{http_port, false}, {https_port, true}};
    for (const Door& each : usual_) {
      MK_ASSIGN(UniqueFd listener, take_listener(each.port));
      listeners_.push_back(std::move(listener));
    }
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
    for (auto& [door, opened] : doors_) opened.server->drain();
    const auto is_busy = [](const auto& door) { return door.second.server->has_connections(); };
    do {
      co_await clock_->sleep_for(std::chrono::milliseconds(100));
    } while (std::any_of(doors_.begin(), doors_.end(), is_busy));
  }

  // Until the socket ends. Each table is answered by a line with the ports that cannot be had for it,
  // or with kFailureMark and an error.
  rt::Task<> follow(rt::AsyncFd& tables) {
    std::string input;
    for (;;) {
      auto more = co_await tables.read_some(kPiece);
      if (!more.ok() || more->empty()) co_return;
      const bool whole = more->find('\n') != std::string::npos;
      input += *more;
      if (!whole) continue;
      const auto end = input.rfind('\n');
      const auto begin = end == 0 ? std::string::npos : input.rfind('\n', end - 1);  // the last whole one
      std::string line = input.substr(begin + 1, end - begin - 1);
      input = input.substr(end + 1);
      is_stopping_ = line == kStopLine;
      if (is_stopping_) co_return;
      if (line.starts_with('[')) {
        const auto updates = read_endpoints(line);
        if (!updates.ok()) co_return;  // the parent starts another process with a whole table
        front_.set_endpoints(*updates);
        if (!(co_await tables.write_all("\n")).ok()) co_return;
        continue;
      }
      const auto taken = co_await use(std::move(line));
      const std::string reply =
          taken.ok() ? *taken : kFailureMark + replace_all(taken.error().message(), "\n", " ");
      if (!(co_await tables.write_all(reply + "\n")).ok()) co_return;
      return_unused_memory();  // reading a table takes ten times its size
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

  rt::Task<> stop() {
    for (auto& [door, opened] : doors_) co_await opened.server->stop();
    co_await closing_.stop();
    co_await front_.stop();
  }
  rt::Loop& loop() { return loop_; }

 private:
  struct Opened {
    std::unique_ptr<net::DrainableHttpServer> server;
    int listener = -1;         // the server owns it
    std::string certificates;  // a digest of those that it shows
  };

  Result<UniqueFd> take_listener(int port) {
    if (UniqueFd listener = net::take_socket(listeners_, SOCK_STREAM, address_, port)) return listener;
    auto bound = net::bind_tcp(loop_, address_, port);
    if (!bound.ok() && bound.error().is(Reason::kConflict))
      return Error(Reason::kConflict, "port " + std::to_string(port) + " is taken by another program");
    return bound;
  }

  Result<void> open(Door door) {
    net::ServerLimits limits;
    limits.bodies_follow = true;
    limits.header_max = 64 << 10;
    const net::TlsIdentity own{own_, {}, {}};
    std::optional<net::TlsIdentity> identity;
    if (door.encrypted) identity = own;
    auto handler = [this, door](std::shared_ptr<net::Exchange> exchange) {
      if (!std::exchange(worked_, true)) work_.notify_all();
      return front_.answer(std::move(exchange), door);
    };
    MK_ASSIGN(UniqueFd listener, take_listener(door.port));
    const int descriptor = listener.get();
    MK_ASSIGN(auto server,
              net::adopt_http(loop_, *clock_, std::move(listener), identity, limits, std::move(handler)));
    doors_[door] = {std::move(server), descriptor, digest_of(own)};
    return ok();
  }

  static rt::Task<> close(std::unique_ptr<net::HttpServer> server) { co_await server->stop(); }

  // The ports that cannot be had.
  rt::Task<Result<std::string>> use(std::string line) {
    auto table = contain("gateway", "routing table", [&line] { return read_table(line); });
    if (!table.ok()) co_return table.error();
    std::set<Door> wanted(table->doors.begin(), table->doors.end());
    wanted.insert(usual_.begin(), usual_.end());
    for (auto each = doors_.begin(); each != doors_.end();) {
      if (wanted.count(each->first) == 0) {
        closing_.spawn("close a port", close(std::move(each->second.server)));
        each = doors_.erase(each);
      } else {
        ++each;
      }
    }
    co_await rt::yield();  // one of them may be wanted for something else
    std::string taken;
    std::vector<Door> in_order = usual_;  // no Gateway may take their ports for the other protocol
    in_order.insert(in_order.end(), wanted.begin(), wanted.end());
    for (const Door& each : in_order) {
      if (doors_.count(each) > 0) continue;
      if (const auto opened = open(each); !opened.ok()) taken += std::to_string(each.port) + " ";
    }
    listeners_.clear();
    Result<void> certified = ok();
    for (auto& [door, opened] : doors_) {
      const bool is_usual = std::ranges::count(usual_, door) > 0;
      opened.server->set_edge_options(is_usual ? table->edge : net::EdgeOptions());
      set_passages(*table, door.port, *opened.server);
      if (!door.encrypted) continue;
      if (auto set = set_certificates(*table, door.port, opened); !set.ok()) certified = std::move(set);
    }
    for (Certificate& each : table->certificates) each.pair = {};  // only their hosts matter from here on
    net::use_machine_roots(std::move(table->machine_roots));
    front_.use(std::move(*table));
    MK_CO_TRY(certified);
    co_return taken;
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
          wanted.by_host.emplace_back(host, each.pair);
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
  std::vector<UniqueFd> listeners_;  // this process accepts nothing from them before its first table
  std::vector<Door> usual_;
  std::map<Door, Opened> doors_;
  bool worked_ = false;  // since tidy() looked
  rt::Event work_;
  rt::Group closing_{loop_.executor()};
};

}  // namespace

void run_front(const std::string& bind_address, int http_port, int https_port) {
  Answering answering(bind_address, rt::inherited_descriptors(kGatewaySandbox));
  const auto listening = answering.listen(http_port, https_port);
  const std::string status = listening.ok() ? "" : listening.error().message();
  if (!rt::send_frame(STDIN_FILENO, rt::kSandboxStatusFrame, status) || !listening.ok()) ::_exit(1);
  const auto work = [&]() -> rt::Task<> {
    co_await rt::race(answering.serve(), answering.tidy());
    co_await answering.stop();
  };
  rt::run_until_done(answering.loop(), work());
  ::_exit(0);
}

}  // namespace mk::gateway
