#include "mk/net/udp_relay.h"

#include <netinet/in.h>

#include <catch2/catch.hpp>

#include "mk/net/datagram.h"
#include "run_task.h"

using namespace mk;

namespace {

struct Relayed {
  Relayed() {
    UniqueFd socket = net::bind_relay_socket("0.0.0.0", 0).value();
    sockaddr_in local{};
    socklen_t size = sizeof local;
    REQUIRE(::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&local), &size) == 0);
    port = ntohs(local.sin_port);
    relay = net::relay_udp(loop, clock, std::move(socket), [this] {
      ++sessions;
      return net::UdpTarget{endpoint_text("127.0.0.1", server->port()), IpAddress::parse("127.0.0.9")};
    });
  }
  ~Relayed() { rt::run_until_done(loop, relay->stop()); }

  // Returns the source that the server saw, the response, and the source that the client saw.
  rt::Task<std::string> exchange(std::string address) {
    const net::Peer to(std::move(address), port);
    (void)co_await client->send(to, "question");
    const auto asked = (co_await server->receive()).value();
    (void)co_await server->send(asked.from, asked.data + " answered");
    const auto answer = (co_await client->receive()).value();
    co_return asked.from.address + " " + answer.data + " " + answer.from.address;
  }

  rt::Loop loop;
  rt::ManualClock clock;
  std::unique_ptr<net::UdpSocket> server = net::bind_udp(loop, "127.0.0.1", 0).value();
  std::unique_ptr<net::UdpSocket> client = net::bind_udp(loop, "127.0.0.1", 0).value();
  std::unique_ptr<net::UdpRelay> relay;
  int port = 0, sessions = 0;
};

}  // namespace

TEST_CASE_METHOD(Relayed, "a relayed response comes from the address that the client used") {
  for (const std::string address : {"127.0.0.2", "127.0.0.3", "127.0.0.2"})
    CHECK(run_task(loop, exchange(address)) == "127.0.0.9 question answered " + address);
  CHECK(sessions == 2);
  CHECK(net::bind_relay_socket("0.0.0.0", port).error().is(Reason::kConflict));
}

TEST_CASE_METHOD(Relayed, "a relayed session ends a minute after its last response") {
  for (const auto& [seconds, wanted] : {std::pair(0, 1), {50, 1}, {50, 1}, {61, 2}}) {
    clock.advance(std::chrono::seconds(seconds));
    rt::run_until_done(loop, rt::when_idle());
    run_task(loop, exchange("127.0.0.1"));
    CHECK(sessions == wanted);
  }
}
