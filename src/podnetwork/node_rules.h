#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "mk/firewall/edge.h"
#include "mk/firewall/host_firewall.h"
#include "mk/firewall/order.h"
#include "mk/podnetwork/attachments.h"
#include "mk/podnetwork/netlink.h"
#include "mk/podnetwork/pod_network.h"

namespace mk::podnetwork {

// Keeps the rules of the node's edge and of its host ports in force, with mk's own pod network and with CNI
// plugins. It turns forwarding on only after those rules. Any thread may call it, and all calls block.
class NodeRules {
 public:
  // One edge for each family. `node` has the node's addresses.
  Result<void> configure(std::vector<firewall::Edge> edges, std::vector<IpAddress> node);
  // Callers overlap, and the highest turn counts. The ports wait for configure().
  Result<void> put_host_ports(std::vector<HostPort> ports, std::uint64_t turn);
  // Follows the changes of other programs.
  Result<void> mend(RepairScope scope);
  // Counts the repairs, and the changes of the host's firewall.
  std::uint64_t disturbances() const { return disturbances_; }

  Result<void> tear_down();

 private:
  struct Chains {
    std::string text;   // as written
    std::string saved;  // as the kernel had them afterwards; "": not read yet
  };

  using Returns =
      std::pair<int, std::map<std::string, int>>;  // the gate's link, and the cards of its filters

  Result<void> write_all();
  Result<void> write_family(const firewall::Edge& edge);
  Result<void> write_edge(const firewall::Edge& edge, firewall::EdgeHost host, std::string_view saved);
  Result<void> open_gate(Netlink& netlink, const firewall::Edge& edge, const firewall::HostFirewall& host,
                         std::string_view saved);
  Result<void> return_to_cards(Netlink& netlink, IpFamily family, const firewall::HostFirewall& others);
  Result<void> write(IpFamily family, firewall::Owner owner, std::string text, std::string_view saved);

  std::mutex mutex_;
  std::vector<firewall::Edge> edges_;
  std::vector<IpAddress> node_;
  std::vector<HostPort> ports_;
  std::uint64_t ports_turn_ = 0, full_repairs_ = 0;
  std::map<IpFamily, std::map<firewall::Owner, Chains>> written_;
  std::map<IpFamily, std::uint64_t> fingerprints_;  // of the host's firewall
  std::map<IpFamily, firewall::EdgeHost> hosts_;    // what the machine's devices and sysctls showed
  std::map<IpFamily, Returns> returns_;
  std::string stamp_;  // from before the rules were read; "": they must be
  std::chrono::steady_clock::time_point next_quick_repair_;
  bool has_rpfilter_ = true, has_random_fully_ = true, has_told_of_gate_ = false;
  std::atomic<std::uint64_t> disturbances_ = 0;
};

}  // namespace mk::podnetwork
