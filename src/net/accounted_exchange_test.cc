#include "accounted_exchange.h"

#include <catch2/catch.hpp>

#include "net_fixture.h"

using namespace mk;
using namespace mk::net;

namespace {

constexpr std::size_t kLargeOutput = 200 << 10;

// The account "full" has no memory left for buffers.
struct Exhausted : Fixture {
  Exhausted() {
    set_memory_limit(std::size_t{3} << 30);
    held.force(192 << 20);
  }
  ~Exhausted() { set_memory_limit(0); }
  MemoryCharge held{MemoryUse::kBuffers, "full"};
};

// The query is the account.
rt::Task<> answer_on_account(std::shared_ptr<Exchange> exchange) {
  const std::string path(exchange->request().path());
  CHECK(charge_to(*exchange, std::string(exchange->request().query())).ok());
  std::vector<SharedBytes> chunks(1, std::string(path == "/small" ? 10 : kLargeOutput, 'x'));
  if (exchange->wants_websocket()) {
    const auto socket = (co_await exchange->accept_websocket({})).value();
    if (path == "/discard") co_return co_await discard_messages(*socket);
    while (auto message = co_await socket->read()) (void)co_await socket->write(std::move(*message));
  } else if (path == "/stream") {
    const auto body = (co_await exchange->start(200, Headers())).value();
    (void)co_await body->write(std::move(chunks));
    (void)co_await body->finish();
  } else {
    (void)co_await exchange->respond(200, Headers(), std::move(chunks));
  }
}

}  // namespace

TEST_CASE("an exhausted account gets only small responses, and never a truncated one") {
  const bool http2 = GENERATE(false, true);
  Exhausted fixture;
  fixture.listen(answer_on_account);
  ClientOptions options = fixture.options();
  if (http2) options.multiplexed = [](const Request&) { return true; };
  const auto client = fixture.client(options);
  const auto expect = [&](const char* method, const char* target, int status) -> rt::Task<> {
    const auto response = co_await client->request(Request(method, target));
    INFO(target);
    CHECK((response.ok() ? response->status : 0) == status);
  };
  const auto body = [&]() -> rt::Task<> {
    co_await expect("GET", "/large?other", 200);
    co_await expect("GET", "/stream?other", 200);
    co_await expect("GET", "/large?full", 429);
    co_await expect("POST", "/large?full", 500);
    co_await expect("GET", "/stream?full", 0);
    co_await expect("GET", "/small?full", 200);
  };
  fixture.run(body());
  CHECK(charged_memory(MemoryUse::kBuffers) == fixture.held.bytes());
}

TEST_CASE("a large WebSocket message needs memory of its account, unless it is discarded") {
  Exhausted fixture;
  fixture.listen(answer_on_account);
  const auto client = fixture.client();
  const auto expect = [&](const char* target, std::size_t size, std::size_t refusals) -> rt::Task<> {
    const std::size_t before = refused_charges();
    const auto socket = (co_await client->websocket(Request("GET", target), {})).value();
    (void)co_await socket->write(WebSocket::Message(true, std::string(size, 'x')));
    if (std::string_view(target).starts_with("/echo")) {
      const auto echo = co_await socket->read();
      CHECK(echo.ok() == (refusals == 0));
    }
    co_await socket->close(1000, "");
    CHECK(refused_charges() - before == refusals);
  };
  const auto body = [&]() -> rt::Task<> {
    co_await expect("/echo?other", kLargeOutput, 0);
    co_await expect("/echo?full", 1000, 0);
    co_await expect("/echo?full", kLargeOutput, 1);
    co_await expect("/discard?full", kLargeOutput, 0);
  };
  fixture.run(body());
}
