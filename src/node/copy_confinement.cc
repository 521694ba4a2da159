#include "copy_confinement.h"

#include <mutex>
#include <string>

#include "mk/api/gateway_service.h"
#include "mk/api/second_networks.h"
#include "mk/base/log.h"
#include "mk/firewall/interfaces.h"
#include "mk/firewall/order.h"
#include "mk/netlink/nftables.h"

namespace mk::node {
namespace {

constexpr char kCopyTable[] = "mk-copy";
constexpr int kCopyPriority = firewall::kServiceFilterPriority - 1;  // Either verdict is final, so any fits.

// Both hooks follow the translation of Services, and know the device that a packet really takes. Replies
// pass, so that the owner can look at the applications.
netlink::FilterChanges copy_rules(const IpRange& pods) {
  using netlink::PacketField;
  const auto rule = [&pods] { return netlink::FilterRule(pods.family()); };
  netlink::FilterChanges out(pods.family(), kCopyTable);
  out.replace_table();
  out.add_forward_chain("from-pods", kCopyPriority);
  out.add_hook_chain("from-node", "filter", netlink::FilterHook::kPostrouting, kCopyPriority);
  for (const char* chain : {"from-pods", "from-node"}) {
    out.add_rule(chain, rule().established().accept());
    out.add_rule(chain, rule().leaves_by(std::string(firewall::kLinkPrefix) + "*").accept());
  }
  out.add_rule("from-pods", rule().in_range(PacketField::kSource, pods).reject());
  out.add_rule("from-node", rule().leaves_by("lo").accept());
  out.add_rule("from-node", rule().of_group(api::kGatewayGroup).drop());
  out.add_rule("from-node", rule().in_range(PacketField::kDestination, pods).drop());
  return out;
}

// What would take the pod's packets past the rules; nullptr if nothing does.
const char* way_out_of_copy(api::corev1::Pod pod, bool has_plugins) {
  if (pod.spec().host_network()) return "uses the host's network";
  if (has_plugins) return "gets its network from CNI plugins";
  if (api::asks_for_second_network(pod) ||
      pod.metadata().annotations().contains("v1.multus-cni.io/default-network"))
    return "asks for a second network";
  return nullptr;
}

Result<void> confine_copy(const std::vector<IpRange>& cluster_cidr) {
  static std::mutex one_writer;
  const std::scoped_lock lock(one_writer);
  for (const IpRange& pods : cluster_cidr)
    if (!netlink::has_filter_table(pods.family(), kCopyTable)) MK_TRY(copy_rules(pods).commit());
  return ok();
}

}  // namespace

// Each pod that is about to start on a copy reports a failure.
rt::Task<> settle_confinement(rt::BlockingPool& pool, bool is_copy, std::vector<IpRange> cluster_cidr) {
  const auto done = co_await pool.run(
      [is_copy, cluster_cidr] { return is_copy ? confine_copy(cluster_cidr) : remove_copy_confinement(); });
  if (!done.ok() && !is_copy)
    Log("node").warn("cannot remove the nftables table mk-copy, which confines pods", "error",
                     done.error().message());
}

Result<void> remove_copy_confinement() {
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6})
    if (netlink::has_filter_table(family, kCopyTable))
      MK_TRY(netlink::remove_filter_table(family, kCopyTable));
  return ok();
}

Result<void> admit_to_copy(const std::vector<IpRange>& cluster_cidr, bool has_plugins,
                           const api::Object& pod) {
  if (const char* way = way_out_of_copy(pod, has_plugins))
    return Error(Reason::kForbidden, std::string("a trial cluster starts no pod that ") + way +
                                         ", because that pod could act on the outside");
  auto confined = confine_copy(cluster_cidr);
  if (!confined.ok()) return std::move(confined).error().wrap("this trial cluster cannot confine its pods");
  return ok();
}

}  // namespace mk::node
