#pragma once

#include <string>
#include <vector>

#include "mk/apiserver/access.h"

namespace mk::apiserver {

// kube-apiserver's flags about admission plugins.
struct AdmissionFlags {
  std::vector<std::string> enable, disable;
  std::vector<std::string> enable_by_default;
  std::string configuration_file;  // AdmissionConfiguration
};

// Reads the file, and fills in which plugins run. kInvalid: mk has no such plugin, must have it, or does not
// follow what the file says about it.
Result<void> apply_admission(const AdmissionFlags& flags, AdmissionOptions& admission);

}  // namespace mk::apiserver
