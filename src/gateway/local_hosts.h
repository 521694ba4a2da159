#pragma once

#include <string>
#include <vector>

#include "mk/gateway/review.h"
#include "table/table.h"

// The hosts that end in .local, which the nodes announce (mk/api/local_names.h). Pure.
namespace mk::gateway {

// The names that these Services ask for, for the table of owners.
std::vector<HostClaim> local_claims_of(const api::Objects& services);

// Returns the text of kLocalNamesAnnotation. `claims` are those of the Services, which the table has decided.
std::string describe_local_hosts(const Table& table, const std::vector<HostClaim>& claims,
                                 std::vector<Finding>& findings);

}  // namespace mk::gateway
