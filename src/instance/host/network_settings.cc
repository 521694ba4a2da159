#include "mk/instance/network_settings.h"

#include <algorithm>

#include "mk/base/strings.h"

namespace mk::instance {
namespace {

// Longer prefixes leave no room, shorter ones are no network that anybody has.
struct Bounds {
  int least, most;
};
constexpr Bounds kBounds[] = {{8, 28}, {16, 120}};

Result<std::vector<IpRange>> read_ranges(const std::string& flag, const std::vector<std::string>& texts) {
  const Error bad(Failure::kBadSetting,
                  flag + " must be a range like 10.42.0.0/16 or fd42::/56, or one of each, not \"" +
                      join(texts, ",") + "\"");
  std::vector<IpRange> out;
  for (const auto& text : texts) {
    const auto range = IpRange::parse(text);
    if (!range || of_family(out, range->family()) != nullptr) return bad;
    const auto [least, most] = kBounds[static_cast<std::size_t>(range->family())];
    if (range->prefix < least || range->prefix > most) return bad;
    out.push_back(range->network());
  }
  if (out.empty()) return bad;
  return out;
}

Result<std::vector<std::string>> read_dns(const Options& options, const std::vector<IpRange>& service) {
  std::vector<std::string> out = options.cluster_dns;
  if (out.empty())
    for (const auto& range : service) out.push_back(range.at(10).str());
  for (const auto& address : out)
    if (!is_address(address) || of_family(service, family_of(address)) == nullptr)
      return Error(Failure::kBadSetting,
                   "--cluster-dns " + address + " is not an address of a family that --service-cidr names");
  return out;
}

Result<std::vector<IpSpan>> read_pool(const Options& options, const NetworkSettings& network) {
  std::vector<IpSpan> out;
  for (const auto& text : options.load_balancer_pool) {
    const auto span = IpSpan::parse(text);
    if (!span || !span->first.names_one_machine() || !span->last.names_one_machine())
      return Error(Failure::kBadSetting,
                   "--load-balancer-pool must have addresses like 192.168.1.240-192.168.1.250, "
                   "192.168.1.240/29 or fd00::f0, not \"" +
                       text + "\"");
    for (const auto* ranges : {&network.cluster, &network.service})
      for (const auto& range : *ranges)
        if (span->overlaps(range))
          return Error(Failure::kBadSetting, "--load-balancer-pool " + text + " is in " + range.str() +
                                                 ", where pods or Services have their addresses");
    out.push_back(*span);
  }
  return out;
}

Result<IpAddress> read_virtual_ip(const Options& options, const NetworkSettings& network) {
  const auto refusal = [&options](const char* why) {
    return Error(Failure::kBadSetting, "--virtual-ip " + options.virtual_ip + why);
  };
  const auto address = IpAddress::parse(options.virtual_ip);
  if (!address || !address->names_one_machine() || of_family(network.cluster, address->family()) == nullptr)
    return refusal(" must be one unicast address of a family that the cluster has");
  const auto has_it = [&](const auto& range) { return range.contains(*address); };
  if (std::ranges::any_of(network.cluster, has_it) || std::ranges::any_of(network.service, has_it) ||
      std::ranges::any_of(network.load_balancer_pool, has_it))
    return refusal(" must be outside --cluster-cidr, --service-cidr and --load-balancer-pool");
  if (!is_every_address(options.bind_address)) return refusal(" cannot be used with --bind-address");
  return *address;
}

}  // namespace

bool is_address(const std::string& text) {
  return IpAddress::parse(text).has_value();
}

bool is_loopback(const std::string& address) {
  const auto ip = IpAddress::parse(address);
  return ip && ip->is_loopback();
}

std::vector<std::string> parts_of(std::string_view list) {
  std::vector<std::string> out;
  for (const auto part : split(list, ','))
    if (!trim(part).empty()) out.emplace_back(trim(part));
  return out;
}

std::vector<IpFamily> families_of(const std::vector<IpRange>& ranges) {
  std::vector<IpFamily> out;
  out.reserve(ranges.size());
  for (const auto& range : ranges) out.push_back(range.family());
  return out;
}

const std::string* address_of(const std::vector<std::string>& addresses, IpFamily family) {
  const auto found = std::find_if(addresses.begin(), addresses.end(),
                                  [family](const std::string& each) { return family_of(each) == family; });
  return found == addresses.end() ? nullptr : &*found;
}

std::string every_address(const std::vector<IpRange>& cluster) {
  return words_of(of_family(cluster, IpFamily::kV6) != nullptr ? IpFamily::kV6 : IpFamily::kV4).any;
}

bool is_every_address(const std::string& address) {
  return address == words_of(family_of(address)).any;
}

std::optional<unsigned> parse_file_mode(const std::string& text) {
  unsigned mode = 0;
  if (text.empty() || text.size() > 4) return std::nullopt;
  for (char c : text) {
    if (c < '0' || c > '7') return std::nullopt;
    mode = mode * 8 + static_cast<unsigned>(c - '0');
  }
  return mode;
}

bool has_default_ranges(const Options& options) {
  const Options defaults;
  return options.cluster_cidr == defaults.cluster_cidr && options.service_cidr == defaults.service_cidr;
}

void use_ipv6_ranges(Options& options) {
  options.cluster_cidr = {"fd00:42::/56"};
  options.service_cidr = {"fd00:43::/112"};
}

bool binds_one_address(const Options& options) {
  return is_address(options.bind_address) && !is_every_address(options.bind_address);
}

std::string local_api_url(const Options& options, int port) {
  return "https://" + endpoint_text(binds_one_address(options) ? options.bind_address : "127.0.0.1", port);
}

Result<NetworkSettings> check_network(const Options& options) {
  NetworkSettings out;
  if (!options.bind_address.empty() && !is_address(options.bind_address))
    return Error(Failure::kBadSetting,
                 "--bind-address must be an IP address, not \"" + options.bind_address + "\"");
  MK_ASSIGN(out.cluster, read_ranges("--cluster-cidr", options.cluster_cidr));
  MK_ASSIGN(out.service, read_ranges("--service-cidr", options.service_cidr));
  for (const auto& service : out.service) {
    const auto* cluster = of_family(out.cluster, service.family());
    if (cluster == nullptr || out.cluster.size() != out.service.size())
      return Error(Failure::kBadSetting,
                   "--cluster-cidr " + ranges_text(out.cluster) + " and --service-cidr " +
                       ranges_text(out.service) +
                       " must have ranges of the same families: pods and Services need both");
    // The Services' range may be a part of the pods', which nodes then do not get.
    if (cluster->overlaps(service) && service.prefix <= cluster->prefix)
      return Error(Failure::kBadSetting, "--cluster-cidr " + cluster->str() + " and --service-cidr " +
                                             service.str() + " overlap so that no address is left for pods");
    out.api_addresses.push_back(service.at(1).str());
  }
  MK_ASSIGN(out.cluster_dns, read_dns(options, out.service));
  const auto& range = options.service_node_port_range;
  const auto dash = range.find('-');
  const auto first = parse_int(std::string_view(range).substr(0, dash));
  const auto last =
      dash == std::string::npos ? std::nullopt : parse_int(std::string_view(range).substr(dash + 1));
  if (!first || !last || *first < 0 || *last < 1 || *last > 65535 || *first > *last)
    return Error(Failure::kBadSetting,
                 "--service-node-port-range must be like 30000-32767, not \"" + range + "\"");
  out.node_port_first = std::max(static_cast<int>(*first), 1);  // kube-apiserver accepts 0, which is no port
  out.node_port_last = static_cast<int>(*last);
  MK_ASSIGN(out.load_balancer_pool, read_pool(options, out));
  if (!options.virtual_ip.empty()) {
    MK_ASSIGN(out.virtual_ip, read_virtual_ip(options, out));
  }
  return out;
}

}  // namespace mk::instance
