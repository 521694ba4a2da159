#pragma once

#include <memory>

#include "context/context.h"
#include "mk/kubelet/disk_report.h"
#include "pods/pod_manager.h"

namespace mk::kubelet {

// Measures mk's directories when it is asked to.
class DiskMeter {
 public:
  // kTooManyRequests while an earlier measurement lasts, so a disk that hangs takes only one thread.
  rt::Task<Result<DiskReport>> measure(Context& context, const PodManager& pods);

 private:
  std::weak_ptr<void> running_;
};

}  // namespace mk::kubelet
