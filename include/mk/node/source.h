#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk::node {

inline constexpr const char* kManifestsPath = "/mk/v1/manifests";

// For main(): `mk fetch-source`, the process that a server starts for each poll of its source.
int run_source_fetcher();

// The revision that the files of a directory have in a source or in a server's manifest directory.
Result<std::string> revision_of_directory(const std::string& path);

}  // namespace mk::node
