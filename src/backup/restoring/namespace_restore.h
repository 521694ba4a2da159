#pragma once

#include "jobs.h"
#include "mk/backup/object_report.h"

namespace mk::backup {

// Creates what a namespace lacks of its objects and claims in a backup, and returns an ObjectReport. Every
// step can be repeated.
rt::Task<Result<api::Json>> restore_namespace(const Run& run, Status& status, Request& request);

}  // namespace mk::backup
