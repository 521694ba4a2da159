#pragma once

#include <functional>
#include <string>
#include <vector>

#include "mk/gateway/review.h"
#include "steps/problems.h"
#include "table/ports.h"

// What happens on one node, as findings about objects. Pure.
namespace mk::gateway {

// The gateway's Service gets a finding for each port that the node lacks. `ingresses` get an event if it is
// one of theirs.
std::vector<Diagnostic> port_findings(const std::vector<Binding>& bindings, const std::string& node,
                                      const api::Object& service, const std::vector<api::Object>& ingresses);

// `find` gets the kind in lower case, as the names of routes have it.
using ObjectFinder = std::function<api::Object(std::string_view kind, const api::Key& key)>;
std::vector<Diagnostic> problem_findings(const std::vector<Problem>& problems, const std::string& node,
                                         const ObjectFinder& find);

}  // namespace mk::gateway
