#include <catch2/catch.hpp>

#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

constexpr std::size_t kPiece = 1 << 20, kPieces = 40;

std::string head(const std::string& rest) {
  return "POST /upload HTTP/1.1\r\nHost: shop.example\r\n" + rest + "\r\n";
}

rt::Task<std::string> read_until(net::RawStream& stream, std::string what) {
  std::string got;
  while (got.find(what) == std::string::npos) {
    auto more = co_await stream.read_some(65536);
    if (!more.ok() || more->empty()) break;
    got += *more;
  }
  co_return got;
}

// What a pod has noticed.
struct Seen {
  rt::Event changed;
  std::size_t bytes = 0;
  bool done = false, gone = false;

  void tell(bool& what) {
    what = true;
    changed.notify_all();
  }
  rt::Task<> wait(const bool& what) {
    while (!what) co_await changed.wait();
  }
  rt::Task<> wait_for_bytes(std::size_t count) {
    while (bytes < count) co_await changed.wait();
  }
};

// Counts what comes, and says how much it was.
rt::Task<> count_body(ExchangePtr exchange, Seen& seen) {
  seen.bytes += exchange->request().body.size();
  for (;;) {
    seen.changed.notify_all();
    auto data = co_await exchange->read_body();
    if (!data.ok()) {
      seen.tell(seen.gone);
      co_return;
    }
    if (data->empty()) break;
    seen.bytes += data->size();
  }
  (void)co_await exchange->respond(net::Response(200, "text/plain", std::to_string(seen.bytes) + " bytes"));
}

}  // namespace

TEST_CASE("a body of any size reaches the pod while it is still being sent") {
  const bool chunked = GENERATE(false, true);
  CAPTURE(chunked);
  Seen seen;
  Line line([&seen](ExchangePtr exchange) { return count_body(std::move(exchange), seen); }, true);
  const auto talk = [&]() -> rt::Task<std::string> {
    auto stream = co_await line.connect();
    std::string text = head(chunked ? "Transfer-Encoding: chunked\r\n"
                                    : "Content-Length: " + std::to_string(kPiece * kPieces) + "\r\n");
    (void)co_await stream->write_all(std::move(text));
    for (std::size_t i = 0; i < kPieces; ++i) {
      std::string piece(kPiece, 'x');
      if (chunked) piece = "100000\r\n" + piece + "\r\n";
      (void)co_await stream->write_all(std::move(piece));
      if (i == 0) co_await seen.wait_for_bytes(kPiece);  // the rest is not there yet
    }
    if (chunked) (void)co_await stream->write_all("0\r\n\r\n");
    co_return co_await read_until(*stream, " bytes");
  };
  CHECK(line.run(talk()).ends_with("\r\n\r\n41943040 bytes"));
}

TEST_CASE("no more is taken of a body than a slow pod takes") {
  Seen seen;
  Line line(
      [&seen](ExchangePtr exchange) -> rt::Task<> {
        co_await seen.wait(seen.done);
        co_await count_body(std::move(exchange), seen);
      },
      true);
  const auto talk = [&]() -> rt::Task<std::string> {
    auto stream = co_await line.connect();
    std::string text = head("Content-Length: " + std::to_string(kPiece * kPieces) + "\r\n");
    (void)co_await stream->write_all(std::move(text));
    std::size_t sent = 0;
    const auto send = [&]() -> rt::Task<> {
      for (; sent < kPieces; ++sent) (void)co_await stream->write_all(std::string(kPiece, 'x'));
    };
    const auto watch = [&]() -> rt::Task<> {
      for (std::size_t before = kPieces; sent != std::exchange(before, sent);)
        co_await line.clock().sleep_for(std::chrono::milliseconds(100));
      CHECK(sent < kPieces);  // the kernel's buffers alone have the rest
      seen.tell(seen.done);
      while (sent < kPieces) co_await line.clock().sleep_for(std::chrono::milliseconds(1));
    };
    rt::Group group(co_await rt::this_executor());
    group.spawn("send", send());
    co_await watch();
    std::string answer = co_await read_until(*stream, " bytes");
    co_await group.stop();
    co_return answer;
  };
  CHECK(line.run(talk()).ends_with("\r\n\r\n41943040 bytes"));
}

TEST_CASE("a pod that refuses early is heard while the body is still coming") {
  Line line(
      [](ExchangePtr exchange) -> rt::Task<> {
        (void)co_await exchange->respond(net::Response(413, "text/plain", "too much"));
      },
      true);
  const auto talk = [&]() -> rt::Task<std::string> {
    auto stream = co_await line.connect();
    std::string text = head("Content-Length: 1000000\r\n") + "only this";
    (void)co_await stream->write_all(std::move(text));
    co_return co_await read_until(*stream, "too much");
  };
  const std::string heard = line.run(talk());
  CHECK(heard.starts_with("HTTP/1.1 413 "));
  CHECK(heard.find("Connection: close") != std::string::npos);
}

TEST_CASE("a client that goes away ends its request to the pod") {
  const bool uploads = GENERATE(true, false);
  CAPTURE(uploads);
  Seen seen;
  Line line(
      [&seen, uploads](ExchangePtr exchange) -> rt::Task<> {
        seen.tell(seen.done);
        if (uploads) {
          co_await count_body(std::move(exchange), seen);
        } else {
          co_await exchange->client_gone();
          seen.tell(seen.gone);
        }
      },
      true);
  const auto talk = [&]() -> rt::Task<bool> {
    auto stream = co_await line.connect();
    std::string text = uploads ? head("Content-Length: 100\r\n") + "half" : head("");
    (void)co_await stream->write_all(std::move(text));
    co_await seen.wait(seen.done);
    if (uploads) co_await seen.wait_for_bytes(4);
    stream->close();
    co_await seen.wait(seen.gone);
    co_return seen.gone;
  };
  CHECK(line.run(talk()));
}

TEST_CASE("who waits for \"100 Continue\" hears it when the pod wants the body") {
  const bool wanted = GENERATE(true, false);
  CAPTURE(wanted);
  Seen seen;
  Line line(
      [&seen, wanted](ExchangePtr exchange) -> rt::Task<> {
        if (wanted) {
          co_await count_body(std::move(exchange), seen);
        } else {
          (void)co_await exchange->respond(net::Response(401, "text/plain", "who are you? 0 bytes"));
        }
      },
      true);
  const auto talk = [&]() -> rt::Task<std::string> {
    auto stream = co_await line.connect();
    std::string text = head("Content-Length: 4\r\nExpect: 100-continue\r\n");
    (void)co_await stream->write_all(std::move(text));
    std::string heard = co_await read_until(*stream, "\r\n\r\n");
    if (!wanted) co_return heard;
    (void)co_await stream->write_all("body");
    heard += co_await read_until(*stream, " bytes");
    co_return heard;
  };
  const std::string heard = line.run(talk());
  CHECK(heard.starts_with(wanted ? "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 " : "HTTP/1.1 401 "));
  CHECK(heard.ends_with("4 bytes") == wanted);
}

TEST_CASE("an overlong chunk size line in the middle of an upload gets 400") {
  Seen seen;
  Line line([&seen](ExchangePtr exchange) { return count_body(std::move(exchange), seen); }, true);
  const auto upload = [&]() -> rt::Task<std::string> {
    const auto stream = co_await line.connect();
    (void)co_await stream->write_all(head("Transfer-Encoding: chunked\r\n") + "3\r\nabc\r\n");
    co_await seen.wait_for_bytes(3);
    (void)co_await stream->write_all("1;" + std::string(5000, 'x'));
    std::string got = co_await read_until(*stream, "4096 bytes");
    co_await seen.wait(seen.gone);
    co_return got;
  };
  CHECK(line.run(upload()).starts_with("HTTP/1.1 400 "));
}
