#pragma once

#include <string>

#include "mk/base/result.h"
#include "mk/migration/migrate.h"

// The firewall rules of k3s' kube-proxy, pod network and network policies. They can be in either backend of
// iptables, whichever the machine's `iptables` uses, or in nftables tables of their own. Both functions
// block.
namespace mk::migration {

// Returns the loss for the plan if legacy tables exist that no program here can edit, and otherwise "".
std::string unreachable_k3s_rules(const K3s& k3s);

// The rules of other programs stay.
Result<void> remove_k3s_rules(const K3s& k3s);

}  // namespace mk::migration
