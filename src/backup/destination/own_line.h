#pragma once

#include "destination/line.h"
#include "destination/run.h"

// The cluster's Line is a ConfigMap, so that all servers agree on it and each snapshot has it.
namespace mk::backup {

// The first call after a new start of a cluster, or after a change of its id, records the line.
rt::Task<Result<Line>> own_line(const Run& run);
// Gives the line the present cluster id, and replaces the record.
rt::Task<Result<void>> record_line(const Run& run, Line line);

}  // namespace mk::backup
