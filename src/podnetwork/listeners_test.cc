#include "mk/podnetwork/listeners.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <cstring>

#include "mk/base/unique_fd.h"
#include "skip.h"

namespace {

// A socket on a port of the kernel's choice.
struct Bound {
  explicit Bound(const char* address, bool listens = true) {
    addrinfo hints{}, *found = nullptr;
    hints.ai_flags = AI_NUMERICHOST;
    REQUIRE(::getaddrinfo(address, "0", &hints, &found) == 0);
    fd = mk::UniqueFd(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const bool is_bound = ::bind(fd.get(), found->ai_addr, found->ai_addrlen) == 0 &&
                          ::getsockname(fd.get(), found->ai_addr, &found->ai_addrlen) == 0;
    std::uint16_t number = 0;
    std::memcpy(&number, found->ai_addr->sa_data, sizeof number);
    ::freeaddrinfo(found);
    REQUIRE(is_bound);
    port = ntohs(number);
    if (listens) REQUIRE(::listen(fd.get(), 1) == 0);
  }

  mk::UniqueFd fd;
  int port = 0;
};

}  // namespace

TEST_CASE("A port is reachable unless its listener is on the loopback interface", "[root]") {
  if (::geteuid() != 0) {
    mk::skip("entering a network namespace needs root");
    return;
  }
  const Bound any4("0.0.0.0"), any6("::"), loopback4("127.0.0.2"), mapped("::ffff:127.0.0.1"),
      silent("0.0.0.0", false);
  const auto ports = mk::podnetwork::listening_ports(::getpid());
  REQUIRE(ports.ok());
  CHECK(ports->tcp.at(any4.port));
  CHECK(ports->tcp.at(any6.port));
  CHECK_FALSE(ports->tcp.at(loopback4.port));
  CHECK_FALSE(ports->tcp.at(mapped.port));
  CHECK_FALSE(ports->tcp.contains(silent.port));
}
