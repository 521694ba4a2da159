#include "connect.h"

#include <algorithm>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "mk/base/c_string.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/net/resolve.h"
#include "mk/rt/event.h"

namespace mk::net {

namespace asio = boost::asio;

namespace {

constexpr auto kAttemptDelay = std::chrono::milliseconds(250);
constexpr std::size_t kAttemptsMax = 32;

rt::Task<Result<std::vector<asio::ip::tcp::endpoint>>> resolve(std::string host, int port) {
  if (has_nul(host) || port < 0 || port > UINT16_MAX)
    co_return Error(Reason::kInvalid, "the host or the port to connect to is not valid");
  boost::system::error_code code;
  const auto number = static_cast<unsigned short>(port);
  const auto address = asio::ip::make_address(host, code);
  std::vector<asio::ip::tcp::endpoint> out;
  if (!code) {
    out.emplace_back(address, number);
    co_return out;
  }
  auto executor = co_await asio::this_coro::executor;
  asio::ip::tcp::resolver resolver(executor);
  auto found = co_await resolver.async_resolve(host, std::to_string(port),
                                               asio::redirect_error(asio::use_awaitable, code));
  if (code == asio::error::operation_aborted) rt::throw_cancelled();
  if (code)
    co_return Error(Reason::kServiceUnavailable, "cannot resolve \"" + host + "\": " + code.message());
  for (const auto& entry : found) out.push_back(entry.endpoint());
  co_return out;
}

// After a failure the kernel chooses the source.
void prefer_source(Socket& socket, const std::string& source) {
  boost::system::error_code code;
  const asio::ip::tcp::endpoint local(asio::ip::make_address(source, code), 0);
  if (!code) socket.open(local.protocol(), code);
  if (code) return;
  const int on = 1;  // connect() chooses the port, so that each destination has all ports
  ::setsockopt(socket.native_handle(), IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  socket.bind(local, code);
}

rt::Task<Result<Socket>> connect_endpoint(asio::ip::tcp::endpoint endpoint, std::string source) {
  Socket socket(co_await asio::this_coro::executor);
  if (!source.empty()) prefer_source(socket, source);
  boost::system::error_code code;
  co_await socket.async_connect(endpoint, asio::redirect_error(asio::use_awaitable, code));
  if (code == asio::error::operation_aborted) rt::throw_cancelled();
  if (code) co_return Error(Reason::kServiceUnavailable, to_lower(code.message()));
  tune(socket);
  co_return socket;
}

// Each task ends only when there is an outcome, so the first one that ends may cancel the others.
struct ConnectAttempts {
  rt::Clock& clock;
  std::vector<asio::ip::tcp::endpoint> endpoints;
  std::string source;
  std::optional<Result<Socket>> outcome = std::nullopt;
  std::size_t failures = 0;
  rt::Event changed = {};

  rt::Task<> attempt(std::size_t index) {
    auto connected = co_await connect_endpoint(endpoints[index], source);
    if (!outcome && (connected.ok() || ++failures == endpoints.size())) outcome.emplace(std::move(connected));
    changed.notify_all();
    while (!outcome) co_await changed.wait();
  }

  rt::Task<> from(std::size_t index) {
    const rt::MonoTime turn = clock.mono() + kAttemptDelay;
    while (!outcome && failures < index && clock.mono() < turn) co_await clock.wait_until(changed, turn);
    if (outcome) co_return;
    if (index + 1 == endpoints.size()) co_return co_await attempt(index);
    co_await rt::race(attempt(index), from(index + 1));
  }
};

}  // namespace

rt::Task<Result<std::vector<std::string>>> resolve_host(std::string host) {
  MK_CO_ASSIGN(const auto found, co_await resolve(std::move(host), 0));
  std::vector<std::string> out;
  out.reserve(found.size());
  for (const auto& each : found) out.push_back(each.address().to_string());
  co_return out;
}

rt::Task<Result<Socket>> connect_first(rt::Clock& clock, std::vector<asio::ip::tcp::endpoint> endpoints,
                                       std::string source) {
  if (endpoints.empty()) co_return Error(Reason::kServiceUnavailable, "host not found");
  if (endpoints.size() == 1) co_return co_await connect_endpoint(endpoints.front(), std::move(source));
  for (auto at = endpoints.begin() + 1; at != endpoints.end(); ++at) {
    const auto other = std::find_if(at, endpoints.end(), [last = (at - 1)->protocol()](const auto& each) {
      return each.protocol() != last;
    });
    if (other != endpoints.end()) std::rotate(at, other, other + 1);
  }
  endpoints.resize(std::min(endpoints.size(), kAttemptsMax));
  ConnectAttempts attempts{clock, std::move(endpoints), std::move(source)};
  co_await attempts.from(0);
  if (!attempts.outcome) rt::throw_cancelled();
  co_return std::move(*attempts.outcome);
}

rt::Task<Result<Socket>> connect_socket(rt::Clock& clock, std::string host, int port, std::string source) {
  MK_CO_ASSIGN(auto endpoints, co_await resolve(host, port));
  auto socket = co_await connect_first(clock, std::move(endpoints), std::move(source));
  if (socket.ok()) co_return socket;
  co_return Error(Reason::kServiceUnavailable,
                  "cannot connect to " + endpoint_text(host, port) + ": " + socket.error().message());
}

}  // namespace mk::net
