#include "mk/podnetwork/listeners.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/sock_diag.h>

#include "mk/base/sys.h"
#include "mk/podnetwork/netlink.h"

namespace mk::podnetwork {
namespace {

bool listens_on_loopback(const inet_diag_msg& socket) {
  const auto* words = socket.id.idiag_src;
  const auto is_loopback4 = [](std::uint32_t word) { return ntohl(word) >> 24U == 127; };
  if (socket.idiag_family == AF_INET) return is_loopback4(words[0]);
  if (words[0] != 0 || words[1] != 0) return false;
  return ntohl(words[2]) == 0xffff ? is_loopback4(words[3]) : words[2] == 0 && ntohl(words[3]) == 1;
}

// Reading /proc/net/tcp instead would scan the hash table of all the machine's connections.
Result<std::map<int, bool>> own_listening_ports() {
  constexpr unsigned kListenState = 10;  // TCP_LISTEN
  MK_ASSIGN(auto socket, netlink::NetlinkSocket::open(NETLINK_SOCK_DIAG));
  std::vector<std::string> answers;
  for (const std::uint8_t family : {AF_INET, AF_INET6}) {
    inet_diag_req_v2 wanted{};
    wanted.sdiag_family = family;
    wanted.sdiag_protocol = IPPROTO_TCP;
    wanted.idiag_states = 1U << kListenState;
    netlink::NetlinkMessage request(SOCK_DIAG_BY_FAMILY, NLM_F_DUMP);
    errno = socket.transact(request.body(wanted), &answers);
    if (errno != 0) return sys_error("list", "the listening sockets");
  }
  std::map<int, bool> ports;
  for (const std::string& answer : answers) {
    inet_diag_msg listener{};
    if (answer.size() < NLMSG_LENGTH(sizeof listener)) continue;
    std::memcpy(&listener, answer.data() + NLMSG_HDRLEN, sizeof listener);
    ports[ntohs(listener.id.idiag_sport)] |= !listens_on_loopback(listener);
  }
  return ports;
}

}  // namespace

Result<std::map<int, bool>> listening_ports(int process) {
  Result<std::map<int, bool>> ports = std::map<int, bool>();
  MK_TRY(in_network_namespace("/proc/" + std::to_string(process) + "/ns/net",
                              [&ports] { ports = own_listening_ports(); }));
  return ports;
}

}  // namespace mk::podnetwork
