#pragma once

#include "destination/catalog.h"

// The passwords of one destination. restic cannot replace the key of a repository, so each new password
// begins an epoch with new repositories (manifest.h). The password of an epoch opens that of the one before.
// All functions block.
namespace mk::backup {

// The destination with those of its passwords that this machine knows or can derive. `cache` is as for
// Catalog.
Result<Catalog> open_with_password(const instance::Options& options, const std::string& address,
                                   const std::string& scratch, const std::string& cache,
                                   const std::shared_ptr<restic::Control>& control);

// Begins an epoch if the newest password of this cluster's destination is retired.
Result<Catalog> leave_retired_password(const instance::Options& options, const Catalog& catalog);

}  // namespace mk::backup
