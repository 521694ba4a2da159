#pragma once

#include "mk/client/client.h"

namespace mk::controller {

// Removes the claim's selected node, so that the scheduler chooses again. The scheduler considers existing
// volumes only for a claim without a node.
rt::Task<Result<void>> return_to_scheduler(client::Client& client, api::Object claim);

}  // namespace mk::controller
