#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubelet {

// The kubelet's arguments, with those that its configuration files stand for.
struct ExpandedArguments {
  std::vector<std::string> arguments;          // "max-pods=200", without config and config-dir
  std::map<std::string, std::string> origins;  // by flag: the file, line and field that set it
  std::vector<std::string> warnings;           // fields without effect
  std::vector<std::string> unapplied;          // the same for those that ask for protection
};

// Reads the KubeletConfiguration of "config=FILE", then the *.conf files of "config-dir=DIR" by name. As in
// Kubernetes, a later file overrides single keys of a map, and flags override all files.
// mergeDefaultEvictionSettings adds `default_thresholds`.
Result<ExpandedArguments> expand_config_files(const std::vector<std::string>& arguments,
                                              const std::string& default_thresholds);

}  // namespace mk::kubelet
