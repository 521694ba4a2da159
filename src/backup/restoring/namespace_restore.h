#pragma once

#include "mk/backup/object_report.h"
#include "operations/request.h"

// Carries out the plans of namespace_plan.h. Every step can be repeated.
namespace mk::backup {

// Plans what the namespace lacks of its objects and claims in a backup, carries that out unless the request
// is a dry run, and returns an ObjectReport.
rt::Task<Result<api::Json>> restore_namespace(const Run& run, Request& request);

// Continues the stored plans, whose commands or servers have ended.
rt::Task<Result<void>> continue_namespace_restores(const Run& run);

}  // namespace mk::backup
