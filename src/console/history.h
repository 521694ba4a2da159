#pragma once

#include <string>

#include "mk/doctor/examine.h"
#include "mk/history/timeline.h"

namespace mk::console {

// The timeline of `mk history` without the backups, as a history::Report. `get` has the viewer's rights.
rt::Task<Result<std::string>> read_history(doctor::Examination::Get get, rt::BlockingPool& pool,
                                           history::Selection selection);

}  // namespace mk::console
