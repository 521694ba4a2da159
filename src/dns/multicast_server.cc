#include <sys/socket.h>

#include <list>

#include "mk/dns/dns.h"
#include "mk/rt/event.h"
#include "mk/rt/fd.h"
#include "mk/rt/group.h"
#include "multicast_protocol.h"

// The sandboxed process that reads multicast DNS from the local links. It can use only the sockets that it
// gets.
namespace mk::dns {
namespace {

class MulticastServer {
 public:
  MulticastServer(rt::Loop& loop, UniqueFd channel, std::vector<UniqueFd> sockets)
      : loop_(loop), channel_(loop.executor(), channel.release()), unused_sockets_(std::move(sockets)) {}

  rt::Task<> run();

 private:
  struct Link {
    explicit Link(rt::Random& random) : responder(random) {}
    MulticastLink device;
    LinkResponder responder;
    std::list<std::pair<IpFamily, rt::AsyncFd>> sockets;
  };

  rt::Task<Result<void>> follow_plans();
  Result<void> apply(std::vector<LinkPlan> plans);
  rt::Task<> receive(Link& link, rt::AsyncFd& socket);
  bool receive_one(Link& link, int socket);
  rt::Task<> send_when_due();
  void send_multicasts();

  rt::Loop& loop_;
  const std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();
  const std::unique_ptr<rt::Random> random_ = rt::make_random();
  rt::AsyncFd channel_;
  std::vector<UniqueFd> unused_sockets_;
  std::map<int, Link> links_;  // by index
  std::string packet_ = std::string(kMulticastPacketMax, '\0');
  rt::Event changed_;
  rt::Group tasks_{loop_.executor()};
};

// A packet that cannot be sent is lost, as on the wire.
void send_message(int socket, const Message& message, const SocketAddress& to) {
  constexpr std::size_t kUnfragmentedMax = 1200;
  const std::string packet = encode(message, kUnfragmentedMax);
  ::sendto(socket, packet.data(), packet.size(), MSG_DONTWAIT, to.raw(), to.size);
}

rt::Task<> MulticastServer::run() {
  tasks_.spawn("send multicast DNS", send_when_due());
  (void)co_await follow_plans();  // The parent reports the end.
  co_await tasks_.stop();
  for (auto& [index, link] : links_) link.responder.set({}, clock_->mono());
  send_multicasts();
}

rt::Task<Result<void>> MulticastServer::follow_plans() {
  for (rt::FrameBuffer frames(kMulticastFrameMax);;) {
    MK_CO_ASSIGN(const auto frame, frames.next());
    if (frame) {
      MK_CO_ASSIGN(auto plans, read_plans(*frame));
      MK_CO_TRY(apply(std::move(plans)));
      continue;
    }
    MK_CO_ASSIGN(const std::string more, co_await channel_.read_some(16 << 10));
    if (more.empty()) co_return ok();
    frames.append(more);
  }
}

Result<void> MulticastServer::apply(std::vector<LinkPlan> plans) {
  for (LinkPlan& plan : plans) {
    const auto [found, is_new] = links_.try_emplace(plan.link.index, *random_);
    Link& link = found->second;
    link.device = std::move(plan.link);
    link.responder.set(std::move(plan.claims), clock_->mono());
    for (const IpFamily family : is_new ? plan.families : std::vector<IpFamily>()) {
      if (unused_sockets_.empty()) return Error(Reason::kInternalError, "a link has no socket");
      link.sockets.emplace_back(family, rt::AsyncFd(loop_.executor(), unused_sockets_.front().release()));
      unused_sockets_.erase(unused_sockets_.begin());
      tasks_.spawn("receive multicast DNS", receive(link, link.sockets.back().second));
    }
  }
  changed_.notify_all();
  return ok();
}

// Returns false if no packet waits.
bool MulticastServer::receive_one(Link& link, int socket) {
  SocketAddress from;
  const ssize_t size =
      ::recvfrom(socket, packet_.data(), packet_.size(), MSG_DONTWAIT, from.raw(), &from.size);
  if (size < 0) return false;
  const auto message = decode(std::string_view(packet_).substr(0, static_cast<std::size_t>(size)));
  const auto address = from.address();
  if (!message.ok() || !address) return true;
  const LinkResponder::Sender sender{*address, from.port() == kMulticastDnsPort,
                                     link.device.reaches(*address)};
  if (const auto reply = link.responder.receive(*message, sender, clock_->mono()))
    send_message(socket, *reply, from);
  return true;
}

rt::Task<> MulticastServer::receive(Link& link, rt::AsyncFd& socket) {
  constexpr int kPacketsInTurn = 32;
  for (;;) {
    int count = 0;
    while (count < kPacketsInTurn && receive_one(link, socket.native())) ++count;
    if (count > 0) changed_.notify_all();
    if (count == kPacketsInTurn)
      co_await clock_->sleep_for(std::chrono::milliseconds(20));  // It limits what a flood can cost.
    else if (!(co_await socket.wait_readable()).ok())
      co_return;
  }
}

void MulticastServer::send_multicasts() {
  for (auto& [index, link] : links_)
    for (const Message& message : link.responder.take_multicasts(clock_->mono()))
      for (const auto& [family, socket] : link.sockets)
        send_message(socket.native(), message, SocketAddress::of_group(family, index));
}

rt::Task<> MulticastServer::send_when_due() {
  for (Conflicts reported;;) {
    send_multicasts();
    Conflicts conflicts;
    rt::MonoTime next = clock_->mono() + std::chrono::hours(1);
    for (const auto& [index, link] : links_) {
      conflicts.merge(link.responder.conflicts());
      next = std::min(next, link.responder.next_multicast());
    }
    if (std::exchange(reported, conflicts) == conflicts)
      co_await clock_->wait_until(changed_, next);
    else
      (void)co_await channel_.write_all(
          conflicts_frame(conflicts));  // follow_plans() notices a closed channel.
  }
}

void serve_multicast_dns(UniqueFd channel, std::vector<UniqueFd> sockets) {
  rt::Loop loop;
  MulticastServer server(loop, std::move(channel), std::move(sockets));
  rt::run_until_done(loop, server.run());
}

}  // namespace

const rt::SandboxedProgram kMulticastResponder{{"mdns", 1ULL << 30, rt::NetworkAccess::kNone},
                                               serve_multicast_dns};

}  // namespace mk::dns
