#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <catch2/catch.hpp>

#include "kernel.h"
#include "machine.h"
#include "port_owner.h"

using namespace mk;

TEST_CASE("who listens on a port is found by process and service") {
  const int listening = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  REQUIRE(::bind(listening, generic, size) == 0);
  REQUIRE(::getsockname(listening, generic, &size) == 0);
  const int port = ntohs(address.sin_port);
  CHECK(preflight::port_owner(port).pid == 0);  // the port is bound, but has no listener
  REQUIRE(::listen(listening, 1) == 0);
  const auto owner = preflight::port_owner(port);
  CHECK(owner.pid == ::getpid());
  CHECK(owner.program == "preflight_test");
  ::close(listening);
}

TEST_CASE("a process's service stands in its cgroups") {
  CHECK(preflight::service_of("0::/system.slice/k3s.service\n") == "k3s.service");
  CHECK(preflight::service_of("4:memory:/system.slice/docker.service/x\n1:name=systemd:/\n") ==
        "docker.service");
  CHECK(preflight::service_of("0::/user.slice/user-0.slice/session-1.scope\n").empty());
}

TEST_CASE("a name that many machines have from their image is told of") {
  CHECK(preflight::check_name("shop-7").mark == preflight::CheckResult::Mark::kOk);
  for (const char* common : {"raspberrypi", "localhost", ""})
    CHECK(preflight::check_name(common).mark == preflight::CheckResult::Mark::kNote);
}

TEST_CASE("a kernel that is older than the oldest supported one gets a note") {
  for (const char* release : {"5.10.120-tegra", "5.15.0", "6.1.0-37-amd64", "10.0"})
    CHECK(preflight::check_kernel_version(release).mark == preflight::CheckResult::Mark::kOk);
  for (const char* release : {"4.9.337-tegra", "4.18.0-553.el8_10.x86_64", "5.4+"})
    CHECK(preflight::check_kernel_version(release).mark == preflight::CheckResult::Mark::kNote);
}
