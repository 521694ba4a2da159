#pragma once

#include <map>
#include <memory>
#include <mutex>

#include "destination/file_store.h"
#include "destination/upload_guard.h"
#include "mk/restic/node_job.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"

namespace mk::backup {

// What a node may do to the repositories during one job. It reaches only those of its job. A job that saves
// may add the files that an UploadGuard accepts. Any thread may call the methods, and they block.
class RepositoryAccess {
 public:
  // `scratch` is a private directory.
  RepositoryAccess(std::shared_ptr<FileStore> store, restic::NodeJob job, std::string scratch)
      : store_(std::move(store)), job_(std::move(job)), scratch_(std::move(scratch)) {}

  // Answers a request of restic's REST protocol. A refused upload has the status 400, and the reason as its
  // body. An error is a failure of the destination.
  Result<restic::FileResponse> serve(const restic::FileRequest& request);
  // Removes the job's locks and its packs that no index names. Later requests are refused.
  Result<void> close();

 private:
  UploadGuard& guard_of(const restic::JobItem& item);

  const std::shared_ptr<FileStore> store_;
  const restic::NodeJob job_;
  const std::string scratch_;
  std::mutex mutex_;
  std::map<std::string, UploadGuard> guards_;  // by repository
  bool is_closed_ = false;
};

// Runs `job`, and then closes the access, also if the caller is cancelled.
rt::Task<Result<void>> close_after(rt::Task<Result<void>> job, std::shared_ptr<RepositoryAccess> access,
                                   rt::BlockingPool& pool, rt::Clock& clock);

}  // namespace mk::backup
