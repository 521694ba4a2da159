#pragma once

#include <string>

#include "run.h"
#include "status.h"

// The jobs of a server. Each runs in its turn, records in `status` what lasts, and returns {"items":
// [ENTRY...]}.
namespace mk::backup {

// `verb` is now, check, delete, restore or move. mk's commands build the request.
bool is_job_verb(std::string_view verb);
rt::Task<Result<api::Json>> run_requested_job(const Run& run, Status& status, std::string verb,
                                              api::Json request);

// Makes a backup unless another server has made it, and reads a tenth of the backups back once a week.
rt::Task<Result<api::Json>> run_scheduled_job(const Run& run, Status& status);

// Continues the restores and moves that are not finished.
rt::Task<Result<api::Json>> run_pending_jobs(const Run& run, Status& status, std::string replaced_node);

}  // namespace mk::backup
