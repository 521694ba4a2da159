#include "watched_socket.h"

#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/error.hpp>
#include <catch2/catch.hpp>
#include <optional>

#include "mk/rt/loop.h"

using namespace mk;
using Until = net::WatchedSocket::Until;

namespace {

using Told = std::optional<boost::system::error_code>;

// Both ends of a connection. What is done at `peer` has arrived when the call returns.
struct Pair {
  Pair() {
    int ends[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0);
    socket.emplace(loop.executor(), ends[0]);
    peer = ends[1];
  }
  ~Pair() { ::close(peer); }

  std::shared_ptr<Told> wait(Until until) {
    auto told = std::make_shared<Told>();
    socket->async_wait(until, [told](boost::system::error_code code) { *told = code; });
    CHECK_FALSE(*told);
    loop.poll();
    return told;
  }
  bool has_ended(const std::shared_ptr<Told>& wait) {
    loop.poll();
    return wait->has_value();
  }
  void send(std::string_view data) const {
    REQUIRE(::send(peer, data.data(), data.size(), 0) == static_cast<ssize_t>(data.size()));
  }
  std::ptrdiff_t read(std::size_t size) {
    std::string data(size, '\0');
    return socket->receive(data.data(), size);
  }

  rt::Loop loop;
  std::optional<net::WatchedSocket> socket;
  int peer;
};

}  // namespace

TEST_CASE("a socket is readable for as long as something is there") {
  Pair pair;
  for (int round = 0; round < 3; ++round) {
    const auto first = pair.wait(Until::kReadable), second = pair.wait(Until::kReadable);
    CHECK_FALSE(pair.has_ended(first));
    pair.send("12345");
    CHECK(pair.has_ended(first));
    CHECK(pair.has_ended(second));
    CHECK(pair.has_ended(pair.wait(Until::kReadable)));
    CHECK(pair.read(2) == 2);
    CHECK(pair.has_ended(pair.wait(Until::kReadable)));
    CHECK(pair.read(round == 1 ? 3 : 100) == 3);  // also a read that takes exactly the rest
  }
}

TEST_CASE("what comes while nobody waits for it is not missed") {
  Pair pair;
  const auto broken = pair.wait(Until::kBroken);  // so that the loop hears of it meanwhile
  CHECK(pair.read(100) == -1);
  pair.send("1");
  if (GENERATE(false, true)) pair.loop.poll();
  CHECK(pair.has_ended(pair.wait(Until::kReadable)));
  CHECK_FALSE(pair.has_ended(broken));
  ::shutdown(pair.peer, SHUT_RDWR);
  CHECK(pair.has_ended(broken));
}

TEST_CASE("an end that comes with the last bytes is not missed") {
  Pair pair;
  const auto first = pair.wait(Until::kReadable);
  pair.send("12345");
  ::shutdown(pair.peer, SHUT_WR);
  if (GENERATE(false, true)) CHECK(pair.has_ended(first));
  CHECK(pair.read(100) == 5);
  CHECK(pair.has_ended(pair.wait(Until::kReadable)));
  CHECK(pair.read(100) == 0);
  CHECK(pair.has_ended(pair.wait(Until::kReadable)));
}

TEST_CASE("a writer waits for room, also while a reader comes and goes") {
  Pair pair;
  CHECK(pair.has_ended(pair.wait(Until::kWritable)));
  std::string data(4096, 'x');
  while (::send(pair.socket->fd(), data.data(), data.size(), 0) > 0) {
  }
  const auto room = pair.wait(Until::kWritable), input = pair.wait(Until::kReadable);
  pair.send("1");
  CHECK(pair.has_ended(input));
  CHECK_FALSE(pair.has_ended(room));
  while (::recv(pair.peer, data.data(), data.size(), 0) > 0) {
  }
  CHECK(pair.has_ended(room));
}

TEST_CASE("a wait ends when it is cancelled or its socket closed, and then the loop runs dry") {
  Pair pair;
  boost::asio::cancellation_signal signal;
  Told told;
  pair.socket->async_wait(Until::kReadable,
                          boost::asio::bind_cancellation_slot(
                              signal.slot(), [&](boost::system::error_code code) { told = code; }));
  pair.loop.poll();
  if (GENERATE(false, true)) {
    signal.emit(boost::asio::cancellation_type::terminal);
  } else {
    pair.socket.reset();
  }
  CHECK_FALSE(told);
  pair.loop.run();
  CHECK(told == Told(boost::asio::error::operation_aborted));
  CHECK_FALSE(signal.slot().has_handler());
}

TEST_CASE("more sockets than one look takes are all woken, and one may close the others") {
  Pair pair;
  std::vector<std::unique_ptr<net::WatchedSocket>> sockets;
  const bool closes = GENERATE(false, true);
  int woken = 0;
  for (int each = 0; each < 300; ++each) {
    sockets.push_back(std::make_unique<net::WatchedSocket>(pair.loop.executor(), ::dup(pair.socket->fd())));
    sockets.back()->async_wait(Until::kReadable, [&](boost::system::error_code) {
      ++woken;
      if (closes) sockets.clear();
    });
  }
  pair.send("1");
  pair.loop.run();
  CHECK(woken == 300);
}

TEST_CASE("a loop that ends frees those who wait, and their sockets") {
  std::weak_ptr<net::WatchedSocket> left;
  {
    Pair pair;
    auto socket = std::make_shared<net::WatchedSocket>(pair.loop.executor(), ::dup(pair.socket->fd()));
    left = socket;
    socket->async_wait(Until::kReadable, [socket](boost::system::error_code) { FAIL("nothing was sent"); });
  }
  CHECK(left.expired());
}
