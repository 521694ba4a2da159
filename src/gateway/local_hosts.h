#pragma once

#include <string>
#include <vector>

#include "mk/gateway/review.h"
#include "table/table.h"

// The hosts that end in .local, which the nodes announce (mk/api/local_names.h). Pure.
namespace mk::gateway {

// Returns the text of kLocalNamesAnnotation. The names that Services ask for count for their namespaces.
std::string describe_local_hosts(const Table& table, const api::Objects& all_services,
                                 std::vector<Diagnostic>& findings);

}  // namespace mk::gateway
