#pragma once

#include "operations/request.h"

namespace mk::backup {

// Makes a claim of a directory on a node. The request has `namespace`, `claim`, `node` and `path`, and the
// result has the normal form of the `path`. A repetition finishes an interrupted request.
rt::Task<Result<api::Json>> adopt_directory(const Run& run, Request& request);

// Describes the `path` of a `node` as api::places::PathFacts, and changes nothing.
rt::Task<Result<api::Json>> examine_path(const Run& run, Request& request);

}  // namespace mk::backup
