#pragma once

#include "destination/ledger.h"

namespace mk::backup {

// Has the nodes of a few volumes restore some files of the newest backup, and compare them with the volumes.
// The volumes rotate with `round`. A defect is recorded as damage. A sample that cannot be taken is no error.
rt::Task<Result<void>> check_sample(const Run& run, Ledger& ledger, std::int64_t round);

}  // namespace mk::backup
