#pragma once

#include <string_view>
#include <vector>

#include "mk/base/crash.h"

// After a crash, the units of work (mk/base/fault.h) that may have caused it fail without running.
namespace mk {

// An `object` that ends with a slash, such as "Service shop/", stands for all that begin with it. An empty
// list ends the quarantine.
void set_quarantine(std::vector<InterruptedUnit> units);
bool has_quarantine();
bool is_quarantined(std::string_view component, std::string_view object);

}  // namespace mk
