#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/instance/options.h"
#include "support/settings.h"

namespace mk::cmd {

using MachineFiles = std::map<std::string, std::string>;  // by name

// The machine's system, and mk's settings without their secrets. No workload can put a text into these.
MachineFiles describe_machine(const std::string& config, const std::string& registries,
                              SettingsRedactor& redactor);

// The logs, processes, mounts and rules, which can repeat a text of a workload.
MachineFiles describe_activity();

// The tokens, passwords and keys in the machine's files. It fails if such a file cannot be read.
Result<std::vector<std::string>> read_machine_keys(const instance::Options& options);

}  // namespace mk::cmd
