#pragma once

#include "cluster/space.h"

namespace mk::compose {

struct RolloutInputs {
  const Space& space;
  const Project& project;
  const std::vector<api::Object>& present;  // the objects from before
  Values image_ids;                         // by the name of the service
  std::string origin;                       // for kOriginAnnotation
  std::chrono::seconds timeout;
};

// Applies the objects of each service once those that it depends on have met their conditions, and waits
// until all are ready or have completed.
Result<void> roll_out(const RolloutInputs& inputs, const Manifests& manifests);

}  // namespace mk::compose
