#include "mk/api/nodes.h"

#include <algorithm>
#include <tuple>

#include "mk/api/views/corev1.h"

namespace mk::api {

std::string_view node_address(const Json& node, std::string_view type) {
  for (const Json& address : list(node, "status.addresses"))
    if (str(address, "type") == type) return str(address, "address");
  return "";
}

std::vector<std::string> node_addresses(const Object& node, std::string_view type) {
  std::vector<std::string> out;
  for (const auto address : corev1::Node(node).status().addresses())
    if (address.type().text() == type) out.emplace_back(address.address());
  return out;
}

std::vector<IpRange> pod_ranges(corev1::Node node) {
  auto texts = to_strings(node.spec().pod_cidrs());
  if (texts.empty()) texts.emplace_back(node.spec().pod_cidr());
  std::vector<IpRange> out;
  for (const auto& text : texts)
    if (const auto range = IpRange::parse(text)) out.push_back(*range);
  return out;
}

std::map<std::string, std::string> invalid_pod_ranges(const std::vector<Object>& nodes,
                                                      const std::vector<IpRange>& cluster) {
  std::vector<std::tuple<std::string_view, std::string_view, const Object*>> by_age;
  by_age.reserve(nodes.size());
  for (const Object& node : nodes)
    by_age.emplace_back(corev1::Node(node).metadata().creation_timestamp(), node.name(), &node);
  std::ranges::sort(by_age);
  std::map<IpRange, std::string_view> owners;  // disjoint, so only the neighbours of a range can overlap it
  const auto problem_of = [&](const IpRange& range) -> std::string {
    const IpRange* whole = of_family(cluster, range.family());
    if (whole != nullptr && (!whole->contains(range.address) || whole->prefix > range.prefix))
      return "its pod range " + range.str() + " is outside " + whole->str();
    auto other = owners.lower_bound(range.network());
    if (other != owners.begin() && std::prev(other)->first.overlaps(range)) --other;
    if (other == owners.end() || !other->first.overlaps(range)) return "";
    return "its pod range " + range.str() + " overlaps with that of node " + std::string(other->second);
  };
  std::map<std::string, std::string> out;
  for (const auto& [created, name, node] : by_age) {
    const auto ranges = pod_ranges(*node);
    for (const IpRange& range : ranges)
      if (std::string problem = problem_of(range); !problem.empty()) out.emplace(name, std::move(problem));
    if (out.contains(std::string(name))) continue;
    for (const IpRange& range : ranges) owners.emplace(range.network(), name);
  }
  return out;
}

}  // namespace mk::api
