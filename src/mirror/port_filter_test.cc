#include "port_filter.h"

#include <arpa/inet.h>
#include <sched.h>
#include <sys/fsuid.h>
#include <sys/socket.h>

#include <catch2/catch.hpp>
#include <thread>

#include "mk/base/unique_fd.h"
#include "mk/netlink/nftables.h"
#include "mk/rt/process.h"
#include "skip.h"

namespace mk::mirror {
namespace {

constexpr int kPort = 10301, kBackendPort = 7000;
constexpr char kPeer[] = "127.0.0.2";

sockaddr_in peer_at(int port) {
  sockaddr_in out{};
  out.sin_family = AF_INET;
  out.sin_port = htons(static_cast<std::uint16_t>(port));
  ::inet_pton(AF_INET, kPeer, &out.sin_addr);
  return out;
}

UniqueFd socket_of(uid_t user, int port) {
  ::setfsuid(user);
  UniqueFd out(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  ::setfsuid(0);
  const sockaddr_in address = peer_at(port);
  return ::bind(out.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? std::move(out)
                                                                                             : UniqueFd();
}

// Returns 0 or the error. Only a dropped packet lets the timeout pass.
int connect_to_peer(uid_t user) {
  const UniqueFd client = socket_of(user, 0);
  const timeval timeout{1, 0};
  ::setsockopt(client.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  const sockaddr_in address = peer_at(kPort);
  return ::connect(client.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ? 0
                                                                                                   : errno;
}

Result<void> publish_service(const IpAddress& address) {
  const std::vector fields{netlink::PacketField::kDestination, netlink::PacketField::kDestinationPort};
  netlink::FilterChanges table(IpFamily::kV4, "service");
  table.replace_table();
  table.add_destination_map("backends", fields);
  table.add_destination("backends", netlink::filter_key(address, kPort), address, kBackendPort);
  table.add_hook_chain("output", "nat", netlink::FilterHook::kOutput, -100);
  table.add_rule("output", netlink::FilterRule(IpFamily::kV4).dnat_by(fields, "backends"));
  return table.commit();
}

// The calling thread gets a network of its own.
void check_filter() {
  if (::unshare(CLONE_NEWNET) != 0) {
    mk::skip("needs root");
    return;
  }
  CHECK(rt::run_process_blocking(rt::Command({"ip", "link", "set", "lo", "up"})).ok());
  const IpAddress peer = IpAddress::parse(kPeer).value_or(IpAddress());
  const UniqueFd backend = socket_of(0, kBackendPort);
  CHECK(::listen(backend.get(), 4) == 0);
  CHECK(publish_service(peer).ok());
  CHECK(connect_to_peer(0) == 0);

  PortFilter filter;
  CHECK(filter.protect({IpAddress::parse("127.0.0.1").value_or(IpAddress()), peer, kPort, "secret"}).ok());
  CHECK(connect_to_peer(0) == ECONNREFUSED);
  CHECK(connect_to_peer(65534) == EINPROGRESS);

  CHECK(filter.release(kPort).ok());
  CHECK(connect_to_peer(65534) == 0);
}

}  // namespace

TEST_CASE("no Service gets the connection to the peer, and no ordinary user makes one") {
  std::thread(check_filter).join();
}

}  // namespace mk::mirror
