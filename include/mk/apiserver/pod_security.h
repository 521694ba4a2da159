#pragma once

#include <string>

#include "mk/api/object.h"

namespace mk::apiserver {

// What the pod has that Pod Security `baseline` forbids, such as "hostPath volumes"; "" if it has nothing.
std::string baseline_violations(const api::Object& pod);

}  // namespace mk::apiserver
