#pragma once

#include <string>
#include <string_view>

namespace mk::firewall {

// The rule by which mk jumps from one chain to another, as iptables-save prints it; "" if mk has no such
// jump.
std::string jump_text(std::string_view table, std::string_view from, std::string_view to);

}  // namespace mk::firewall
