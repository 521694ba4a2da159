#include <sys/socket.h>
#include <unistd.h>

#include "forwarded_call.h"
#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "mk/base/unique_fd.h"
#include "mk/rt/loop.h"

namespace {

using namespace mk;

rt::Task<> read_response(net::ForwardedCall& call) {
  net::Request request("GET", "/");
  request.headers.set("Host", "pod");
  if (!(co_await call.begin(std::move(request), false)).ok()) co_return;
  if (!(co_await call.answered()).ok()) co_return;
  std::size_t header_bytes = 0;
  for (const auto& [name, value] : call.answer().headers.all()) header_bytes += name.size() + value.size();
  MK_ASSERT(header_bytes <= 1 << 20);
  for (;;) {
    const auto more = co_await call.read_some();
    if (!more.ok() || more->empty()) break;
  }
  call.take_trailers();
  call.is_alive();
}

}  // namespace

// The frames that a pod sends to the gateway in response to one request.
MK_FUZZ_TARGET(http2_response, input) {
  constexpr std::size_t kSocketBuffer = 64 << 10;
  if (input.size() > kSocketBuffer) return;
  int ends[2];
  MK_ASSERT(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
  const UniqueFd pod(ends[1]);
  MK_ASSERT(::write(pod.get(), input.data(), input.size()) == static_cast<ssize_t>(input.size()));
  ::shutdown(pod.get(), SHUT_WR);
  rt::Loop loop;
  net::Socket socket(loop.executor());
  socket.assign(boost::asio::ip::tcp::v4(), ends[0]);
  rt::ManualClock clock;
  const auto call = net::make_http2_call(clock, std::make_shared<net::Stream>(std::move(socket), nullptr));
  rt::run_until_done(loop, read_response(*call));
}
