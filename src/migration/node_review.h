#pragma once

#include "plan.h"

namespace mk::migration {

// Adds to the plan what this node's pods had under k3s and would lack under mk. Blocking.
void review_node(MigrationPlan& plan);

}  // namespace mk::migration
