#pragma once

#include "cluster/space.h"

// The node on which a project runs, and the claims that it has there.
namespace mk::compose {

// Annotation of a claim: Docker's data has not been copied into it completely.
inline constexpr std::string_view kAwaitsCopy = "compose.mk.io/awaits-copy";

struct Home {
  api::Object node;
  Site site;
};
// A new project gets `wanted_node`, or else this machine, or else the only node.
Result<Home> find_home(const Space& space, const std::string& wanted_node);

// Absent while the claim is not bound.
Result<api::Object> volume_of(const Space& space, const api::Object& claim);

}  // namespace mk::compose
