#pragma once

#include <string>

#include "operations/operations.h"
#include "operations/request.h"
#include "status.h"

// The jobs of a server. Each runs in its turn, records in `status` what lasts, and returns {"items":
// [ENTRY...]}.
namespace mk::backup {

bool is_job_verb(std::string_view verb);
bool is_volume_verb(std::string_view verb);
rt::Task<Result<api::Json>> run_requested_job(const Run& run, Status& status, Request& request);

// Makes a backup unless another server has made it, and reads a tenth of the backups back once a week.
rt::Task<Result<api::Json>> run_scheduled_job(const Run& run, Status& status, DestinationStatus& destination);

// Continues the unfinished restores of images, VolumeOperations and NamespaceRestores.
rt::Task<Result<api::Json>> run_pending_jobs(const Run& run, Status& status, Attempt attempt);

}  // namespace mk::backup
