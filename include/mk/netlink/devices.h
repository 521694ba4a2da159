#pragma once

#include <string>
#include <vector>

#include "mk/base/ip.h"

namespace mk::netlink {

struct DeviceAddress {
  IpRange range;      // with the network that it is on
  std::string label;  // the device's name, or what `ip address add ... label` gave
};

struct Device {
  std::string name;
  int index = 0;
  unsigned flags = 0;  // IFF_UP ...
  std::string mac;     // its bytes; empty: it has none
  std::vector<DeviceAddress> addresses;
};

// The name of each pod's link is this prefix and hexadecimal digits.
inline constexpr const char* kPodLinkPrefix = "vethmk";

// The network devices of this thread's network namespace. The links of pods are left out, because they only
// repeat an address of the node.
std::vector<Device> network_devices();

// Which of them has the address; empty: none.
std::string device_of(const IpAddress& address);

}  // namespace mk::netlink
