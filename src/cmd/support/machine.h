#pragma once

#include <map>
#include <string>

#include "support/settings.h"

namespace mk::cmd {

// What a helper asks about the machine that this runs on, by the name of a file: its system, disks, memory,
// network and rules, and mk's own log and settings. Only the settings are redacted.
std::map<std::string, std::string> describe_machine(const std::string& config, const std::string& registries,
                                                    SettingsRedactor& redactor);

}  // namespace mk::cmd
