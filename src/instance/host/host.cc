#include "mk/instance/host.h"

#include <arpa/inet.h>
#include <linux/if_addr.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <vector>

#include "host/host_addresses.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "mk/firewall/interfaces.h"
#include "mk/netlink/devices.h"

namespace mk::instance {
namespace {

std::vector<std::string_view> fields_of(std::string_view line) {
  std::vector<std::string_view> out;
  for (const auto word : split(line, line.find('\t') == std::string_view::npos ? ' ' : '\t'))
    if (!trim(word).empty()) out.push_back(trim(word));
  return out;
}

struct DefaultRoute {
  std::string interface;             // "": there is no such route
  std::optional<IpAddress> gateway;  // only of IPv4
};

// As the kernel lists them: destination and mask are zero.
DefaultRoute default_route(IpFamily family) {
  const bool v4 = family == IpFamily::kV4;
  const std::string routes = read_file(v4 ? "/proc/net/route" : "/proc/net/ipv6_route").value_or("");
  for (const auto line : split(routes, '\n')) {
    const auto fields = fields_of(line);
    if (v4 && fields.size() > 7 && fields[1] == "00000000" && fields[7] == "00000000") {
      const auto gateway =
          static_cast<in_addr_t>(std::strtoul(c_string(std::string(fields[2])), nullptr, 16));
      return {std::string(fields[0]),
              IpAddress::from_bytes({reinterpret_cast<const char*>(&gateway), sizeof gateway})};
    }
    if (!v4 && fields.size() > 9 && fields[0] == std::string(32, '0') && fields[1] == "00" &&
        fields[9] != "lo")
      return {std::string(fields[9]), std::nullopt};
  }
  return {};
}

// The source address that the kernel chooses for the default route of IPv4. connect() sends no datagram, and
// no network has a reserved address.
std::optional<IpAddress> default_source() {
  constexpr in_addr_t kReserved = 0xf0000001;  // 240.0.0.1
  const UniqueFd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(kReserved);
  socklen_t size = sizeof address;
  auto* const any = reinterpret_cast<sockaddr*>(&address);
  if (::connect(fd.get(), any, size) != 0 || ::getsockname(fd.get(), any, &size) != 0) return std::nullopt;
  return IpAddress::from_bytes({reinterpret_cast<const char*>(&address.sin_addr), sizeof address.sin_addr});
}

using Addresses = std::vector<HostAddress>;

Addresses ipv4_addresses(const DefaultRoute& route) {
  const auto source = default_source();
  Addresses out;
  for (const auto& device : netlink::network_devices())
    for (const auto& [range, label] : device.addresses)
      if (range.address.is_v4() && (device.flags & IFF_LOOPBACK) == 0)
        out.push_back({label, range.address.str(),
                       rank_of(range, label == route.interface ? route.gateway : std::nullopt, source)});
  return out;
}

// Those that reach beyond the card's own network and are there to stay.
Addresses ipv6_addresses() {
  constexpr unsigned kPassing = IFA_F_TEMPORARY | IFA_F_DADFAILED | IFA_F_DEPRECATED | IFA_F_TENTATIVE;
  Addresses out;
  const std::string all = read_file("/proc/net/if_inet6").value_or("");
  for (const auto line : split(all, '\n')) {
    const auto fields = fields_of(line);
    if (fields.size() < 6 || fields[3] != "00" || fields[5] == "lo") continue;
    if ((std::strtoul(std::string(fields[4]).c_str(), nullptr, 16) & kPassing) != 0) continue;
    std::string text;
    for (std::size_t at = 0; at < fields[0].size(); at += 4)
      text += (at == 0 ? "" : ":") + std::string(fields[0].substr(at, 4));
    if (const auto address = IpAddress::parse(text)) out.push_back({std::string(fields[5]), address->str()});
  }
  std::sort(out.begin(), out.end(), [](const auto& a, const auto& b) {
    return IpAddress::parse(a.address) > IpAddress::parse(b.address);
  });
  return out;
}

// Without the loopback's and those of our own devices.
HostAddresses addresses(IpFamily family) {
  const DefaultRoute route = default_route(family);
  auto all = family == IpFamily::kV4 ? ipv4_addresses(route) : ipv6_addresses();
  std::erase_if(all, [](const auto& each) { return firewall::is_own_interface(each.interface); });
  return {std::move(all), route.interface};
}

constexpr char kLoopbackAlias[] = "lo:mk";

ifreq alias_request(in_addr address = {}) {
  ifreq out{};
  std::strncpy(out.ifr_name, kLoopbackAlias, sizeof out.ifr_name - 1);
  sockaddr_in socket_address{};
  socket_address.sin_family = AF_INET;
  socket_address.sin_addr = address;
  std::memcpy(&out.ifr_addr, &socket_address, sizeof socket_address);
  return out;
}

// netdevice(7): an interface "lo:..." is an address of its own, which goes when it is taken down. False:
// errno says why.
bool change_alias(std::vector<std::pair<unsigned long, ifreq>> requests) {
  const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool done = fd >= 0 && std::all_of(requests.begin(), requests.end(), [&](auto& request) {
                      return ::ioctl(fd, request.first, &request.second) == 0;
                    });
  const int why = errno;
  if (fd >= 0) ::close(fd);
  errno = why;
  return done;
}

// IPv6 has no such names for addresses. A bridge without ports stands in for one.
constexpr char kHeldDevice[] = "mkheld", kServiceDevice[] = "mkservice";

struct Ipv6Request {  // in6_ifreq, whose header does not go together with the C library's
  in6_addr address;
  std::uint32_t prefix;
  int device;
};

void remove_own_device(const char* name) {
  const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  ifreq down{};
  std::strncpy(down.ifr_name, name, sizeof down.ifr_name - 1);
  if (fd >= 0 && ::if_nametoindex(name) != 0) {
    ::ioctl(fd, SIOCSIFFLAGS, &down);
    ::ioctl(fd, SIOCBRDELBR, name);
  }
  if (fd >= 0) ::close(fd);
}

Result<void> add_device_address(const char* name, const std::string& address) {
  const int fd = ::socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  ifreq up{};
  std::strncpy(up.ifr_name, name, sizeof up.ifr_name - 1);
  up.ifr_flags = IFF_UP;
  bool done = fd >= 0 && (::ioctl(fd, SIOCBRADDBR, name) == 0 || errno == EEXIST);
  const std::string settings = std::string("/proc/sys/net/ipv6/conf/") + name;
  // Nobody else can have it, and on a device without neighbours it would wait for an answer for ever.
  if (done) std::ofstream(c_string(settings + "/accept_dad")) << 0;
  if (done) std::ofstream(c_string(settings + "/disable_ipv6")) << 0;
  Ipv6Request request{{}, 128, static_cast<int>(::if_nametoindex(name))};
  done = done && sys::inet_pton(AF_INET6, address, &request.address) == 1 &&
         ::ioctl(fd, SIOCSIFFLAGS, &up) == 0 && (::ioctl(fd, SIOCSIFADDR, &request) == 0 || errno == EEXIST);
  const int why = errno;
  if (fd >= 0) ::close(fd);
  if (done) return ok();
  return Error(Reason::kInternalError,
               "cannot give this machine the address " + address + ": " + std::strerror(why));
}

}  // namespace

std::string host_name() {
  char name[256] = {};
  ::gethostname(name, sizeof name - 1);
  return node_name_from(name);
}

std::string node_name_from(std::string_view host_name) {
  std::string lower = to_lower(host_name);
  for (char& c : lower)
    if (!((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.')) c = '-';
  std::vector<std::string> labels;
  for (auto label : split(lower, '.')) {
    label.remove_prefix(std::min(label.find_first_not_of('-'), label.size()));
    label = label.substr(0, label.find_last_not_of('-') + 1);
    if (!label.empty()) labels.emplace_back(label);
  }
  return join(labels, ".");
}

std::string primary_address(IpFamily family) {
  const HostAddresses host = addresses(family);
  const HostAddress* best = host.best_on(host.routed_interface);
  if (best == nullptr && !host.all.empty()) best = host.best_on(host.all.front().interface);
  return best == nullptr ? "" : best->address;
}

std::string routed_address(IpFamily family) {
  return addresses(family).successor_of("", "", "");
}

std::string address_on(const std::string& interface, IpFamily family) {
  return interface.empty() ? "" : addresses(family).successor_of("", "", interface);
}

std::string successor_of(IpFamily family, const std::string& address, const std::string& former_interface,
                         const std::string& chosen_interface) {
  return addresses(family).successor_of(address, former_interface, chosen_interface);
}

std::string interface_of(const std::string& address) {
  const HostAddresses host = addresses(family_of(address));
  const HostAddress* found = host.find(address);
  return found == nullptr ? "" : found->interface;
}

// Only what is its own can be bound.
bool reaches_itself_at(const std::string& address) {
  const auto ip = IpAddress::parse(address);
  if (!ip) return false;
  const bool v4 = ip->is_v4();
  sockaddr_storage own{};
  own.ss_family = v4 ? AF_INET : AF_INET6;
  std::memcpy(reinterpret_cast<char*>(&own) +
                  (v4 ? offsetof(sockaddr_in, sin_addr) : offsetof(sockaddr_in6, sin6_addr)),
              ip->bytes().data(), ip->bytes().size());
  const int fd = ::socket(own.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  const bool bound = ::bind(fd, reinterpret_cast<const sockaddr*>(&own),
                            v4 ? sizeof(sockaddr_in) : sizeof(sockaddr_in6)) == 0;
  ::close(fd);
  return bound;
}

Result<void> add_loopback_address(const std::string& address) {
  if (family_of(address) == IpFamily::kV6) {
    remove_own_device(kHeldDevice);
    return add_device_address(kHeldDevice, address);
  }
  in_addr binary{};
  if (sys::inet_pton(AF_INET, address, &binary) != 1)
    return Error(Reason::kInvalid, address + " is not an IPv4 address");
  if (change_alias({{SIOCSIFADDR, alias_request(binary)}, {SIOCSIFNETMASK, alias_request({INADDR_NONE})}}))
    return ok();
  return Error(Reason::kInternalError,
               "cannot give the loopback interface the address " + address + ": " + std::strerror(errno));
}

// Read here: what a static program's C library asks for groups are modules of the machine's.
Result<void> give_to_group(const std::string& path, const std::string& group) {
  if (group.empty()) return ok();
  auto number = parse_int(group);
  const std::string groups = read_file("/etc/group").value_or("");
  for (const auto line : split(groups, '\n'))
    if (const auto fields = split(line, ':'); fields.size() > 2 && fields[0] == group)
      number = parse_int(fields[2]);
  if (!number) return Error(Failure::kBadSetting, "--write-kubeconfig-group: there is no group " + group);
  if (sys::chown(path, static_cast<uid_t>(-1), static_cast<gid_t>(*number)) == 0) return ok();
  return Error(Reason::kInternalError, "chown " + path + ": " + std::strerror(errno));
}

void remove_loopback_address() {
  ifreq down = alias_request();
  down.ifr_flags = 0;
  (void)change_alias({{SIOCSIFFLAGS, down}});
  remove_own_device(kHeldDevice);
}

Result<void> add_service_address(const std::string& address) {
  return add_device_address(kServiceDevice, address);
}

void remove_service_address() {
  remove_own_device(kServiceDevice);
}

}  // namespace mk::instance
