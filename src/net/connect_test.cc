#include "connect.h"

#include <catch2/catch.hpp>

#include "listen.h"
#include "mk/rt/loop.h"
#include "run_task.h"

using namespace mk;
using Endpoint = boost::asio::ip::tcp::endpoint;

namespace {

struct Listeners {
  Endpoint listening() {
    acceptors.push_back(net::open_listener(loop.executor(), "127.0.0.1", 0, "").value());
    return acceptors.back()->local_endpoint();
  }
  // The kernel drops the SYNs for a listener whose queue is full, as a broken route does.
  Endpoint silent() {
    const Endpoint out = listening();
    acceptors.back()->listen(0);
    queued.emplace_back(loop.executor()).connect(out);
    return out;
  }
  // A socket that is bound and does not listen keeps its port from other programs.
  Endpoint refusing() {
    auto& socket = queued.emplace_back(loop.executor(), Endpoint(boost::asio::ip::address_v4::loopback(), 0));
    return socket.local_endpoint();
  }

  rt::Loop loop;
  std::vector<std::unique_ptr<net::Acceptor>> acceptors;
  std::vector<boost::asio::ip::tcp::socket> queued;
};

rt::Task<std::string> connected_to(rt::Clock& clock, std::vector<Endpoint> endpoints) {
  const auto socket = co_await net::connect_first(clock, std::move(endpoints));
  co_return socket.ok() ? std::to_string(socket->remote_endpoint().port()) : socket.error().message();
}

}  // namespace

TEST_CASE_METHOD(Listeners, "an address that drops packets does not hold back the next one") {
  const auto clock = rt::make_real_clock();
  const Endpoint good = listening();
  CHECK(run_task(loop, connected_to(*clock, {silent(), refusing(), good, silent()})) ==
        std::to_string(good.port()));
}

TEST_CASE_METHOD(Listeners, "the next address is tried at once after a refusal") {
  rt::ManualClock clock;
  const Endpoint good = listening();
  CHECK(run_task(loop, connected_to(clock, {refusing(), refusing(), good})) == std::to_string(good.port()));
  CHECK(run_task(loop, connected_to(clock, {good, listening()})) == std::to_string(good.port()));
  CHECK(run_task(loop, connected_to(clock, {refusing(), refusing()})) == "connection refused");
}
