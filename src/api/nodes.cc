#include "mk/api/nodes.h"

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

}  // namespace mk::api
