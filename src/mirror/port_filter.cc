#include "port_filter.h"

#include <netinet/in.h>

#include "mk/netlink/nftables.h"

namespace mk::mirror {
namespace {

constexpr char kFilterTable[] = "mk-mirror";

}  // namespace

Result<void> PortFilter::protect(const Link& link) {
  const std::lock_guard lock(mutex_);
  const auto known = peers_.find(link.port);
  if (known != peers_.end() && known->second == link.peer &&
      netlink::has_filter_table(link.peer.family(), kFilterTable))
    return ok();
  peers_[link.port] = link.peer;
  auto done = commit();
  if (done.ok()) return done;
  peers_.erase(link.port);
  return std::move(done).error().wrap("restrict the port with nftables");
}

Result<void> PortFilter::release(int port) {
  const std::lock_guard lock(mutex_);
  if (peers_.erase(port) == 0) return ok();
  return peers_.empty() ? remove_port_filter() : commit();
}

// This node's pods would reach the peer with this node's address, so they are stopped here.
Result<void> PortFilter::commit() const {
  using netlink::FilterHook;
  using netlink::PacketField;
  std::map<IpFamily, netlink::FilterChanges> tables;
  for (const auto& [port, peer] : peers_) {
    const auto [entry, is_new] = tables.try_emplace(peer.family(), peer.family(), kFilterTable);
    netlink::FilterChanges& table = entry->second;
    if (is_new) {
      table.replace_table();
      table.add_hook_chain("input", "filter", FilterHook::kInput, 0);
      table.add_hook_chain("forward", "filter", FilterHook::kForward, 0);
    }
    const IpRange only{peer, words_of(peer.family()).bits};
    const auto to_port =
        netlink::FilterRule(peer.family()).protocol(IPPROTO_TCP).destination_ports(port, port);
    table.add_rule("input", netlink::FilterRule(to_port).in_range(PacketField::kSource, only, false).drop());
    table.add_rule("forward", netlink::FilterRule(to_port).in_range(PacketField::kDestination, only).drop());
  }
  for (const auto& [family, table] : tables) MK_TRY(table.commit());
  return ok();
}

Result<void> remove_port_filter() {
  for (const IpFamily family : {IpFamily::kV4, IpFamily::kV6})
    if (netlink::has_filter_table(family, kFilterTable))
      MK_TRY(netlink::remove_filter_table(family, kFilterTable));
  return ok();
}

}  // namespace mk::mirror
