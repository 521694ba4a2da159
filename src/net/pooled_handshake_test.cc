#include <catch2/catch.hpp>
#include <future>

#include "mk/rt/group.h"
#include "net_fixture.h"

using namespace mk;

namespace {

rt::Task<> name_client(std::shared_ptr<net::Exchange> exchange) {
  const auto& client = exchange->client_certificate();
  const std::string body = (client ? client->common_name : "anonymous") + exchange->request().body;
  (void)co_await exchange->respond(net::Response(200, "text/plain", body));
}

rt::Task<> ask(net::HttpClient& client, std::string& answer, std::string body = "") {
  net::Request request("POST", "/");
  request.body = std::move(body);
  const auto response = co_await client.request(std::move(request));
  answer = response.ok() ? response->body : "failed";
}

}  // namespace

TEST_CASE("a handshake on the pool authenticates only clients of the CA") {
  net::Fixture fixture;
  rt::BlockingPool pool(2);
  fixture.limits.handshakes = &pool;
  fixture.listen(name_client);
  const auto until = fixture.now() + 3600;
  const auto other_ca = pki::make_ca("test", fixture.now() - 3600, until);
  const std::pair<pki::KeyPair, std::string> cases[] = {
      {fixture.issue("jane", pki::Usage::kClient, until), "jane"},
      {fixture.issue("jane", pki::Usage::kServer, until), "anonymous"},
      {fixture.issue_by(other_ca, "jane", pki::Usage::kClient, until), "anonymous"},
      {{}, "anonymous"}};
  const auto body = [&]() -> rt::Task<> {
    for (const auto& [certificate, name] : cases) {
      // The request may arrive in one read with the end of the handshake.
      for (const std::size_t size : {0U, 3000U, 100000U}) {
        auto options = fixture.options();
        options.client_certificate = certificate;
        const auto client = fixture.client(options);
        std::string answer;
        co_await ask(*client, answer, std::string(size, 'x'));
        CHECK(answer == name + std::string(size, 'x'));
      }
    }
  };
  fixture.run(body());
}

TEST_CASE("a server answers and stops while a handshake waits for the pool") {
  net::Fixture fixture;
  rt::BlockingPool pool(1);
  fixture.limits.handshakes = &pool;
  fixture.listen(name_client);
  const auto connected = fixture.client(), late = fixture.client();
  const auto body = [&]() -> rt::Task<> {
    std::string answer, late_answer;
    co_await ask(*connected, answer);
    std::promise<void> release;
    rt::Group group(fixture.loop.executor());
    group.spawn("occupy", pool.run([released = release.get_future().share()] { released.wait(); }));
    group.spawn("late", ask(*late, late_answer));
    for (int i = 0; i < 20; ++i) co_await ask(*connected, answer);
    CHECK(answer == "anonymous");
    CHECK(late_answer.empty());
    co_await fixture.server->stop();
    release.set_value();
    co_await group.stop();
  };
  rt::run_until_done(fixture.loop, body());
}

TEST_CASE("the pool computes no handshake for a client that has left") {
  net::Fixture fixture;
  rt::BlockingPool pool(1);
  fixture.limits.handshakes = &pool;
  fixture.listen(name_client);
  const auto body = [&]() -> rt::Task<> {
    auto local = net::connect_locally(fixture.loop.executor()).value();
    auto options = fixture.options();
    options.dial = [&]() -> rt::Task<Result<int>> { co_return local.socket; };
    const auto client = fixture.client(options);
    std::string unused;
    rt::Group group(fixture.loop.executor());
    group.spawn("client", ask(*client, unused));
    const std::string hello = (co_await local.stream->read_some(64 << 10)).value();

    std::promise<void> release;
    group.spawn("occupy", pool.run([released = release.get_future().share()] { released.wait(); }));
    const int port = fixture.server->port();
    const auto leaving =
        (co_await net::connect_tcp(*fixture.clock, "127.0.0.1", port, std::chrono::minutes(1))).value();
    const auto staying =
        (co_await net::connect_tcp(*fixture.clock, "127.0.0.1", port, std::chrono::minutes(1))).value();
    const auto plain =
        (co_await net::connect_tcp(*fixture.clock, "127.0.0.1", port, std::chrono::minutes(1))).value();
    CHECK((co_await plain->write_all("GET / HTTP/1.0\r\n\r\n")).ok());
    plain->close_write();
    CHECK((co_await leaving->write_all(hello)).ok());
    CHECK((co_await staying->write_all(hello)).ok());
    leaving->close_write();
    release.set_value();
    CHECK((co_await leaving->read_some(4096)).value_or("").empty());
    CHECK_FALSE((co_await staying->read_some(4096)).value().empty());
    CHECK_THAT((co_await plain->read_some(4096)).value_or(""), Catch::Contains(" 400 "));
    co_await group.stop();
  };
  fixture.run(body());
}
