#pragma once

#include "mk/instance/settings.h"

namespace mk::instance {

std::vector<Setting> manifest_settings();

}  // namespace mk::instance
