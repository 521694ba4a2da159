#pragma once

#include "cluster/takeover.h"

namespace mk::compose {

// Stops Docker's containers, creates the claims, adopts their directories and copies Docker's volumes. A
// repetition completes an interrupted call.
Result<void> arrive(const TakeoverInputs& inputs, const Takeover& planned);

}  // namespace mk::compose
