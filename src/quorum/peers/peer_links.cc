#include "mk/quorum/peer_links.h"

#include <algorithm>
#include <map>

#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/version.h"
#include "mk/net/server.h"
#include "mk/quorum/peer_status.h"
#include "mk/quorum/witness.h"
#include "mk/rt/group.h"
#include "peers/wire.h"

namespace mk::quorum {

namespace {

constexpr mk::Log kLog("quorum");
constexpr const char* kNamePrefix = "mk-peer-";
constexpr const char* kOrganization = "mk:peers";
constexpr auto kSignOfLife = std::chrono::seconds(1);
constexpr std::size_t kReadMax = 64 << 10;

// Who a verified certificate speaks for; 0: no server.
ServerId peer_of(const std::optional<pki::CertificateInfo>& certificate) {
  if (!certificate || !certificate->common_name.starts_with(kNamePrefix)) return 0;
  const auto& groups = certificate->organizations;
  if (std::find(groups.begin(), groups.end(), kOrganization) == groups.end()) return 0;
  return static_cast<ServerId>(
      parse_int(std::string_view(certificate->common_name).substr(std::string_view(kNamePrefix).size()))
          .value_or(0));
}

class HttpsPeerLinks : public PeerLinks {
 public:
  HttpsPeerLinks(rt::Loop& loop, rt::Clock& clock, rt::Random& random, PeerIdentity identity)
      : loop_(loop),
        clock_(clock),
        random_(random),
        identity_(std::move(identity)),
        group_(loop.executor()) {}

  Result<void> listen(const std::string& address, int port) {
    net::ServerLimits limits;
    limits.connections_max = 64;
    limits.header_max = 16 << 10;
    limits.body_max = 0;
    net::Handler handler = [this](std::shared_ptr<net::Exchange> exchange) {
      return accept(std::move(exchange));
    };
    MK_ASSIGN(server_,
              net::listen_http(loop_, clock_, address, port, tls_identity(), limits, std::move(handler)));
    return ok();
  }

  int port() const override { return server_->port(); }
  Result<void> set_identity(PeerIdentity identity) override {
    const bool moved = identity.address != identity_.address;
    identity_ = std::move(identity);
    // A peer learns the address only when a connection begins.
    if (moved)
      for (auto& [id, line] : wires_) redial(line, line->wire.peer());
    return server_->set_identity(tls_identity());
  }
  void set_received(Received received) override { received_ = std::move(received); }
  void set_lost(Lost lost) override { lost_ = std::move(lost); }
  void set_peers(std::vector<Peer> peers) override;
  void send(ServerId to, SharedBytes frame) override;
  std::size_t queued(ServerId to) const override {
    const auto found = wires_.find(to);
    return found == wires_.end() ? 0 : found->second->wire.queued();
  }
  bool connected(ServerId id) const override {
    const auto found = wires_.find(id);
    return found != wires_.end() && found->second->wire.connected();
  }
  std::string version_of(ServerId id) const override {
    return connected(id) ? wires_.at(id)->wire.version() : "";
  }

  std::vector<Peer> connected_peers() const override;
  void try_address(const Peer& peer) override;
  void set_status(std::function<PeerStatus()> status) override { status_ = std::move(status); }
  void set_state(SendState send) override { send_state_ = std::move(send); }

  rt::Task<> stop() override {
    co_await server_->stop();
    co_await group_.stop();
    wires_.clear();
  }

 private:
  struct Line {
    Line(HttpsPeerLinks& links, Peer peer)
        : wire(links.loop_, links.clock_, links.random_, links.identity_, std::move(peer), links.line_lost_) {
    }
    Wire wire;
    rt::Event end;
    bool ended = false;
  };

  // Counts a connection of another server while it lasts, also when it is cancelled.
  struct Caller {
    Caller(HttpsPeerLinks& links_, ServerId from_, std::string address) : links(links_), from(from_) {
      links.caller_came(from, std::move(address));
    }
    ~Caller() { links.caller_left(from); }
    Caller(const Caller&) = delete;
    Caller& operator=(const Caller&) = delete;

    HttpsPeerLinks& links;
    const ServerId from;
  };
  struct Callers {
    std::size_t connections = 0;
    std::string address;  // how that server is reached
  };

  rt::Task<> run_line(std::shared_ptr<Line> line) {
    auto until_ended = [](std::shared_ptr<Line> of) -> rt::Task<> {
      while (!of->ended) co_await of->end.wait();
    };
    co_await rt::race(line->wire.run(), until_ended(line));
  }

  net::TlsIdentity tls_identity() const {
    net::TlsIdentity out;
    out.certificate = identity_.certificate;
    out.client_ca_pem = identity_.ca_pem;
    return out;
  }
  std::shared_ptr<Line> begin_line(Peer peer);
  static void end_line(Line& line);
  void redial(std::shared_ptr<Line>& line, Peer peer);
  void lost(ServerId id);
  // A server that joins hears of the others from the leader, and must answer it before it knows any of them.
  void caller_came(ServerId from, std::string address);
  void caller_left(ServerId from);
  rt::Task<> accept(std::shared_ptr<net::Exchange> exchange);
  std::string refusal(const net::Exchange& exchange) const;
  rt::Task<> receive(ServerId from, net::RawStream& stream);
  rt::Task<> give_life(net::RawStream& stream);

  rt::Loop& loop_;
  rt::Clock& clock_;
  rt::Random& random_;
  PeerIdentity identity_;
  Received received_;
  Lost lost_;
  const Lost line_lost_ = [this](ServerId id) { lost(id); };
  std::function<PeerStatus()> status_;
  SendState send_state_;
  std::unique_ptr<net::HttpServer> server_;
  std::map<ServerId, std::shared_ptr<Line>> wires_;
  // Of set_peers(), with the address it gave; the others in wires_ are callers we did not know.
  std::map<ServerId, std::string> members_;
  std::map<ServerId, Callers> callers_;
  rt::Group group_;
};

void HttpsPeerLinks::set_peers(std::vector<Peer> peers) {
  std::map<ServerId, std::shared_ptr<Line>> next;
  for (const auto& peer : peers) {
    if (peer.id == identity_.id || peer.id == 0) continue;
    const ServerId id = peer.id;
    const auto known = wires_.find(id);
    // A server that has moved tells us before the list says so.
    const auto listed = members_.find(id);
    const bool no_news = listed != members_.end() && listed->second == peer.address;
    if (known != wires_.end() && (no_news || known->second->wire.peer().address == peer.address)) {
      next[id] = known->second;
      continue;
    }
    next[id] = begin_line(peer);
  }
  for (auto& [id, line] : wires_) {
    const bool guest = members_.count(id) == 0 && callers_.count(id) != 0;
    if (next.count(id) == 0 && guest) {
      next[id] = line;
    } else if (next.count(id) == 0 || next[id] != line) {
      end_line(*line);
    }
  }
  members_.clear();
  for (const auto& peer : peers) members_.emplace(peer.id, peer.address);
  wires_ = std::move(next);
}

std::shared_ptr<HttpsPeerLinks::Line> HttpsPeerLinks::begin_line(Peer peer) {
  const ServerId id = peer.id;
  auto line = std::make_shared<Line>(*this, std::move(peer));
  group_.spawn("link to server " + std::to_string(id), run_line(line));
  return line;
}

void HttpsPeerLinks::end_line(Line& line) {
  line.ended = true;
  line.end.notify_all();
}

void HttpsPeerLinks::redial(std::shared_ptr<Line>& line, Peer peer) {
  end_line(*line);
  line = begin_line(std::move(peer));
}

// A server that has moved may call from its new address before the line to its old one falls silent.
void HttpsPeerLinks::lost(ServerId id) {
  if (const auto callers = callers_.find(id); callers != callers_.end())
    try_address(Peer{id, callers->second.address});
  if (lost_) lost_(id);
}

void HttpsPeerLinks::try_address(const Peer& peer) {
  const auto found = wires_.find(peer.id);
  if (found == wires_.end() || peer.address.empty()) return;
  const Wire& wire = found->second->wire;
  if (!wire.connected() && wire.peer().address != peer.address) redial(found->second, peer);
}

std::vector<Peer> HttpsPeerLinks::connected_peers() const {
  std::vector<Peer> out;
  for (const auto& [id, line] : wires_)
    if (line->wire.connected() && members_.contains(id)) out.push_back(line->wire.peer());
  return out;
}

void HttpsPeerLinks::caller_came(ServerId from, std::string address) {
  Callers& callers = callers_[from];
  ++callers.connections;
  if (!address.empty()) callers.address = std::move(address);
  const Peer caller{from, callers.address};
  if (!wires_.contains(from)) wires_[from] = begin_line(caller);
  try_address(caller);
}

void HttpsPeerLinks::caller_left(ServerId from) {
  const auto callers = callers_.find(from);
  if (--callers->second.connections > 0) return;
  callers_.erase(callers);
  const auto found = wires_.find(from);
  if (members_.count(from) != 0 || found == wires_.end()) return;
  end_line(*found->second);
  wires_.erase(found);
}

void HttpsPeerLinks::send(ServerId to, SharedBytes frame) {
  auto found = wires_.find(to);
  if (found == wires_.end()) {
    // A server that was removed still calls, and has to be told.
    const auto callers = callers_.find(to);
    if (callers == callers_.end()) return;
    found = wires_.emplace(to, begin_line(Peer{to, callers->second.address})).first;
  }
  found->second->wire.send(std::move(frame));
}

std::string HttpsPeerLinks::refusal(const net::Exchange& exchange) const {
  const auto& request = exchange.request();
  if (peer_of(exchange.client_certificate()) == 0)
    return "a peer certificate of this cluster is required; " + exchange.client_certificate_error();
  if (request.headers.get(kClusterHeader) != identity_.cluster)
    return "this server is of another cluster; if that one was reset, rejoin it after `mk leave`";
  if (request.headers.get(kToHeader) != std::to_string(identity_.id))
    return "this is server " + std::to_string(identity_.id);
  if (request.path() != kPeerPath || request.headers.get("Upgrade") != kPeerProtocol)
    return "this port speaks " + std::string(kPeerProtocol) + " only";
  return {};
}

rt::Task<> HttpsPeerLinks::accept(std::shared_ptr<net::Exchange> exchange) {
  const ServerId from = peer_of(exchange->client_certificate());
  if (from != 0 && status_ && exchange->request().method == "GET" &&
      exchange->request().path() == kStatusPath) {
    net::Response response(200, "application/octet-stream", encode_peer_status(status_()));
    (void)co_await exchange->respond(std::move(response));
    co_return;
  }
  if (const net::Request& request = exchange->request();
      send_state_ && members_.contains(from) && !is_witness(from) && request.method == "GET" &&
      request.path() == kStatePath && request.headers.get(kClusterHeader) == identity_.cluster)
    co_return co_await send_state_(*exchange);
  if (const std::string why = refusal(*exchange); !why.empty()) {
    kLog.warn("refused a connection from another server", "from", exchange->remote_address(), "why", why);
    net::Response response(403, "text/plain", why + "\n");
    (void)co_await exchange->respond(std::move(response));
    co_return;
  }
  net::Headers headers;
  headers.set(kReleaseHeader, std::string(kVersion));
  auto stream = co_await exchange->upgrade(kPeerProtocol, std::move(headers));
  if (!stream.ok()) co_return;
  Caller caller(*this, from, std::string(exchange->request().headers.get(kAddressHeader)));
  co_await rt::race(receive(from, **stream), give_life(**stream));
  (*stream)->close();
}

rt::Task<> HttpsPeerLinks::receive(ServerId from, net::RawStream& stream) {
  FrameReader reader;
  for (;;) {
    const auto bytes = co_await stream.read_some(kReadMax);
    if (!bytes.ok() || bytes->empty()) co_return;
    reader.feed(*bytes);
    for (;;) {
      auto frame = reader.next();
      if (!frame.ok()) {
        kLog.warn("closed a connection from another server", "from", from, "why", frame.error().message());
        co_return;
      }
      if (!*frame) break;
      if (received_) received_(from, std::move(**frame));
    }
  }
}

// So that the other side finds out within seconds that we are gone, power and all.
rt::Task<> HttpsPeerLinks::give_life(net::RawStream& stream) {
  for (;;) {
    const auto written = co_await stream.write_all(std::string(4, '\0'));
    if (!written.ok()) co_return;
    co_await clock_.sleep_for(kSignOfLife);
  }
}

}  // namespace

std::string peer_name(ServerId id) {
  return kNamePrefix + std::to_string(id);
}

pki::CertificateRequest peer_certificate(ServerId id) {
  pki::CertificateRequest request;
  request.common_name = peer_name(id);
  request.organizations = {kOrganization};
  request.dns_names = {peer_name(id)};
  // The answer under this name can stop a server, and a witness is trusted less.
  if (!is_witness(id)) request.dns_names.emplace_back(kAnyPeerName);
  request.usage = pki::Usage::kBoth;
  return request;
}

Result<std::unique_ptr<PeerLinks>> listen_peers(rt::Loop& loop, rt::Clock& clock, rt::Random& random,
                                                const std::string& address, int port, PeerIdentity identity) {
  auto links = std::make_unique<HttpsPeerLinks>(loop, clock, random, std::move(identity));
  MK_TRY(links->listen(address, port));
  return std::unique_ptr<PeerLinks>(std::move(links));
}

}  // namespace mk::quorum
