#pragma once

#include <vector>

#include "mk/api/object.h"
#include "mk/base/ip.h"
#include "mk/base/result.h"
#include "mk/rt/blocking.h"
#include "mk/rt/task.h"

// On a copy of a cluster (mk/instance/cluster_copy.h), pods and the gateway can connect only to their own
// node and its pods. The other Nodes in its store may be those of the original.
namespace mk::node {

// Writes the nftables table "mk-copy" for each range's family unless it exists, or removes it if this is no
// copy. A copy repeats this, because a firewall's reload may remove the table.
rt::Task<> settle_confinement(rt::BlockingPool& pool, bool is_copy, std::vector<IpRange> cluster_cidr);
// Blocking.
Result<void> remove_copy_confinement();

// Fails unless that table is in force, and sees all of the pod's packets. Blocking.
Result<void> admit_to_copy(const std::vector<IpRange>& cluster_cidr, bool has_plugins,
                           const api::Object& pod);

}  // namespace mk::node
