#include "mk/instance/published_addresses.h"

#include <net/if.h>

#include <cctype>

namespace mk::instance {
namespace {

std::optional<IpRange> range_of_entry(const std::string& entry) {
  const auto address = IpAddress::parse(entry);
  return address ? IpSet::only(*address) : IpRange::parse(entry);
}

bool is_interface_name(const std::string& entry) {
  return !entry.empty() && entry.size() < IFNAMSIZ &&
         std::isalpha(static_cast<unsigned char>(entry[0])) != 0 &&
         entry.find_first_of("/:*+ ") == std::string::npos;
}

}  // namespace

Result<void> check_published_addresses(const std::vector<std::string>& entries) {
  constexpr std::size_t kEntriesMax = 16;  // the gateway's socket filter tests each for every packet
  if (entries.size() > kEntriesMax)
    return Error(Reason::kInvalid, "--publish-addresses takes at most 16 entries");
  for (const std::string& entry : entries)
    if (!range_of_entry(entry) && !is_interface_name(entry))
      return Error(
          Reason::kInvalid,
          "--publish-addresses takes addresses, CIDRs and names of interfaces, not \"" + entry + "\"");
  return ok();
}

Result<std::vector<IpRange>> routed_networks(const std::vector<std::string>& entries) {
  constexpr std::size_t kEntriesMax = 64;  // each packet from outside is compared with each
  if (entries.size() > kEntriesMax)
    return Error(Reason::kInvalid, "--routed-networks takes at most 64 entries");
  std::vector<IpRange> out;
  for (const std::string& entry : entries) {
    const auto range = range_of_entry(entry);
    if (!range)
      return Error(Reason::kInvalid, "--routed-networks takes CIDRs and addresses, not \"" + entry + "\"");
    out.push_back(range->network());
  }
  return out;
}

PublishedAddresses published_addresses(const std::vector<std::string>& entries,
                                       const std::vector<netlink::Device>& devices) {
  PublishedAddresses out;
  if (entries.empty()) return out;
  std::vector<IpRange> ranges;
  std::vector<IpAddress> others;
  for (const netlink::Device& device : devices)
    if (std::ranges::count(entries, device.name) == 0 && (device.flags & IFF_LOOPBACK) == 0)
      for (const netlink::DeviceAddress& each : device.addresses) others.push_back(each.range.address);
  for (const std::string& entry : entries) {
    const std::size_t before = ranges.size();
    if (const auto range = range_of_entry(entry)) ranges.push_back(*range);
    if (const auto device = std::ranges::find(devices, entry, &netlink::Device::name);
        device != devices.end())
      for (const netlink::DeviceAddress& each : device->addresses) {
        const IpRange& own = each.range;
        if (!own.address.names_one_machine() && !own.address.is_loopback()) continue;
        const bool is_shared =
            std::ranges::any_of(others, [&own](const IpAddress& at) { return own.contains(at); });
        ranges.push_back(is_shared ? IpSet::only(own.address) : own);
      }
    if (ranges.size() == before) out.idle_entries.push_back(entry);
  }
  // A range without an address of the machine may be for the pool or a VPN, but it cannot be all there is.
  const IpSet named(ranges);
  const auto is_named = [&named](const netlink::DeviceAddress& at) {
    return named.contains(at.range.address);
  };
  if (std::ranges::none_of(devices, [&](const netlink::Device& each) {
        return std::ranges::any_of(each.addresses, is_named);
      }))
    out.idle_entries = entries;
  for (const IpRange& each : ip_ranges("127.0.0.0/8,::1/128")) ranges.push_back(each);
  out.addresses = IpSet(std::move(ranges));
  return out;
}

}  // namespace mk::instance
