#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/finding.h"

// Findings in JSON, and those that several modules make. mk/doctor/examine.h finds what is wrong.
namespace mk::doctor {

// The items of `mk doctor -o json` and of kHealthPath.
api::JsonArray findings_json(const std::vector<Finding>& findings, const AdviceReader& reader = {});
// The same for another process of mk. The advice stays typed, so that process can render it for its reader.
api::JsonArray findings_for_mk(const std::vector<Finding>& findings);
// Reads such an item of any release, without its objects and consequences. Its command is taken as it is, so
// the item must come from a server or from this machine.
Finding finding_from_json(const api::Json& item);

inline constexpr const char* kHealthPath =
    "/mk/v1/health";  // {"items": findings about that server's machine}
inline constexpr const char* kTwoServers =
    "the cluster has two servers, so the loss of either stops all writes; add a third server or a witness, "
    "or remove one";
Advice reset_advice();  // the last resort after a lost quorum

// One finding for each line, which names a setting that asks for protection and is not in force.
std::vector<Finding> unapplied_protections(const std::string& machine, std::string_view lines);

}  // namespace mk::doctor
