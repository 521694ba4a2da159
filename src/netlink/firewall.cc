#include "mk/netlink/firewall.h"

#include <net/if.h>  // before the kernel's own, which then leaves out what is in both

#include <arpa/inet.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter_ipv4/ip_tables.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/unique_fd.h"
#include "netfilter.h"

namespace mk::netlink {
namespace {

constexpr int kGetGeneration = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETGEN;
constexpr int kGeneration = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWGEN;

// As the older interface has them. IPv6's answer is laid out as IPv4's, and its option has the same number.
struct OlderTables {
  const char* names;
  int family, level;
};
constexpr OlderTables kOlderTables[] = {{"/proc/net/ip_tables_names", AF_INET, IPPROTO_IP},
                                        {"/proc/net/ip6_tables_names", AF_INET6, IPPROTO_IPV6}};

// Only tables that are there: to ask for another one would make the kernel load it.
std::string legacy_tables(const OlderTables& tables) {
  const auto names = read_file(tables.names);
  if (!names.ok() || names->empty()) return "";
  const UniqueFd socket(::socket(tables.family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW));
  std::string out;
  for (const auto name : split(*names, '\n')) {
    ipt_getinfo info{};
    if (name.empty() || name.size() >= sizeof info.name) continue;
    std::memcpy(info.name, name.data(), name.size());
    socklen_t size = sizeof info;
    if (::getsockopt(socket.get(), tables.level, IPT_SO_GET_INFO, &info, &size) != 0) continue;
    out +=
        std::string(name) + " " + std::to_string(info.num_entries) + " " + std::to_string(info.size) + "\n";
  }
  return out;
}

// The kernel counts every transaction that changed something.
std::string nftables_generation() {
  NetfilterSocket netlink;
  std::string out;
  if (!netlink.ready() || !netlink.send(netfilter_message(kGetGeneration, 0, AF_UNSPEC))) return out;
  netlink.receive([&](int type, std::string_view payload) {
    const auto value =
        find_attribute(payload.substr(std::min(sizeof(nfgenmsg), payload.size())), NFTA_GEN_ID);
    if (type == kGeneration) out = hex(value);
    return false;
  });
  return out;
}

}  // namespace

bool kernel_has(IpFamily family) {
  return family == IpFamily::kV4 || file_exists("/proc/net/if_inet6");
}

std::string firewall_stamp() {
  std::string out = nftables_generation();
  for (const auto& tables : kOlderTables) out += legacy_tables(tables);
  return out;
}

}  // namespace mk::netlink
