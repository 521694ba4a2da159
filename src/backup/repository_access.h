#pragma once

#include "file_store.h"
#include "mk/restic/node_job.h"

namespace mk::backup {

// Answers a node's request of restic's REST protocol. The node reaches only the repositories of its job. A
// job that saves may add files, whose names must be their SHA-256, and remove locks. Nothing else can be
// changed. An error is a failure of the destination. Blocking.
Result<restic::FileResponse> serve_repository(const FileStore& store, const restic::NodeJob& job,
                                              const restic::FileRequest& request);

}  // namespace mk::backup
