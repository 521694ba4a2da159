#include <catch2/catch.hpp>

#include "mk/net/datagram.h"
#include "mk/rt/event.h"
#include "net_fixture.h"
#include "script.h"

using namespace mk;

namespace {

// Says one piece so many times, letting others run in between.
struct Talker final : net::RawStream {
  enum class Hearing { kWell, kGone, kNever };
  Talker(std::size_t times, bool then_ends, Hearing how) : left(times), ends(then_ends), hearing(how) {}

  rt::Task<Result<std::string>> read_some(std::size_t) override {
    co_await rt::yield();
    if (left == 0 && !ends) co_await never.wait();
    if (left == 0) co_return std::string();
    --left;
    co_return std::string(1000, 'x');
  }
  rt::Task<Result<void>> write_all(std::string data) override {
    if (hearing == Hearing::kGone) co_return Error(Reason::kServiceUnavailable, "broken pipe");
    if (hearing == Hearing::kNever) co_await never.wait();
    heard += data.size();
    co_return ok();
  }
  void close() override { closed = true; }

  std::size_t left, heard = 0;
  bool ends, closed = false;
  Hearing hearing;
  rt::Event never;
};

// What a server has read from a client after it noticed, by writing, that the client had gone.
struct LastWords {
  rt::Task<> serve(std::shared_ptr<net::Exchange> exchange) {
    co_await (exchange->wants_websocket() ? serve_websocket(exchange) : serve_bare(exchange));
    done = true;
    changed.notify_all();
  }
  rt::Task<> serve_bare(std::shared_ptr<net::Exchange> exchange) {
    auto stream = (co_await exchange->upgrade("words", net::Headers())).value();
    co_await until(gone);
    for (bool heard = true; heard;) heard = (co_await stream->write_all("hello?")).ok();
    if (const auto read = co_await stream->read_some(100); read.ok()) words = *read;
  }
  rt::Task<> serve_websocket(std::shared_ptr<net::Exchange> exchange) {
    const std::vector<std::string> protocols{""};
    auto socket = (co_await exchange->accept_websocket(protocols)).value();
    co_await until(gone);
    const net::WebSocket::Message hello(true, "hello?");
    for (bool heard = true; heard;) heard = (co_await socket->write(hello)).ok();
    if (const auto read = co_await socket->read(); read.ok()) words = read->data;
  }
  rt::Task<> until(const bool& flag) {
    while (!flag) co_await changed.wait();
  }

  bool gone = false, done = false;
  std::string words;
  rt::Event changed;
};

}  // namespace

TEST_CASE("joined streams pass on all that one sent before it went") {
  const auto client = std::make_shared<Talker>(100, true, Talker::Hearing::kGone);
  const auto server = std::make_shared<Talker>(1, false, Talker::Hearing::kWell);
  rt::Loop loop;
  rt::run_until_done(loop, net::join_streams(client, server));
  CHECK(server->heard == 100000);
  CHECK((client->closed && server->closed));
}

TEST_CASE("joined streams do not listen for ever to one who takes nothing") {
  const auto client = std::make_shared<Talker>(100, true, Talker::Hearing::kGone);
  const auto server = std::make_shared<Talker>(100000, false, Talker::Hearing::kNever);
  rt::Loop loop;
  rt::run_until_done(loop, net::join_streams(client, server));
  CHECK(server->left > 90000);
  CHECK(server->closed);
}

TEST_CASE("joined streams are closed only when the kernel has sent everything") {
  const std::string sent(8 << 20, 's');
  rt::Loop loop;
  auto pass = [&](std::shared_ptr<net::RawStream> stream, net::Peer) {
    return net::join_streams(std::make_shared<net::Script>(sent, 64 << 10), std::move(stream));
  };
  const auto listener = net::listen_tcp(loop, "127.0.0.1", 0, pass).value();
  const auto clock = rt::make_real_clock();
  std::size_t received = 0;
  auto body = [&]() -> rt::Task<> {
    auto stream =
        (co_await net::connect_tcp(*clock, "127.0.0.1", listener->port(), std::chrono::minutes(10))).value();
    for (;;) {
      const auto data = co_await stream->read_some(8 << 10);
      if (!data.ok() || data->empty()) break;
      received += data->size();
      (void)co_await stream->write_all("more");  // answered with a reset by a socket that is closed
    }
    co_await listener->stop();
  };
  rt::run_until_done(loop, body());
  CHECK(received == sent.size());
}

TEST_CASE("what a peer has sent is read after a write to it has failed") {
  const bool tls = GENERATE(false, true);
  const bool websocket = GENERATE(false, true);
  CAPTURE(tls, websocket);
  net::Fixture fixture;
  LastWords last;
  fixture.listen([&](std::shared_ptr<net::Exchange> exchange) { return last.serve(std::move(exchange)); },
                 tls);
  const auto client = fixture.client();
  auto body = [&]() -> rt::Task<> {
    net::Request request("GET", "/");
    if (websocket) {
      const std::vector<std::string> protocols;
      auto socket = (co_await client->websocket(request, protocols)).value();
      const net::WebSocket::Message bye(true, "bye");
      CHECK((co_await socket->write(bye)).ok());
    } else {
      request.headers.set("Upgrade", "words");
      auto upgraded = (co_await client->upgrade(request)).value();
      CHECK((co_await upgraded.stream->write_all("bye")).ok());
    }
    last.gone = true;
    last.changed.notify_all();
    co_await last.until(last.done);
  };
  fixture.run(body());
  CHECK(last.words == "bye");
}
