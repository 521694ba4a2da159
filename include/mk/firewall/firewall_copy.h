#pragma once

#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/result.h"
#include "mk/firewall/host_firewall.h"

// The rules of other programs as text that another network namespace can load. These functions block.
namespace mk::firewall {

struct FirewallCopy {
  struct Part {
    std::vector<std::string> loader;  // a program that reads the text
    std::string text;
  };
  std::vector<Part> parts;

  bool mentions(std::string_view word) const;
  // The addresses and ranges in rules that do not deny.
  std::vector<IpRange> mentioned_ranges(IpFamily family) const;
  Result<void> load() const;  // into the calling thread's namespace
};

// `saved` is the family's output of iptables-save. Sets of ipset count as empty.
Result<FirewallCopy> copy_firewall(IpFamily family, const HostFirewall& firewall, std::string_view saved);

}  // namespace mk::firewall
