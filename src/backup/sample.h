#pragma once

#include "run.h"

namespace mk::backup {

// Has the nodes of a few volumes restore some files of this backup, and compare them with the volumes. The
// volumes rotate with `round`. A sample that cannot be taken is no error.
rt::Task<Result<void>> check_sample(const Run& run, Catalog catalog, Manifest newest, std::int64_t round);

}  // namespace mk::backup
