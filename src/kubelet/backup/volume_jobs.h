#pragma once

#include <memory>

#include "backup/pod_hooks.h"
#include "backup/rest_relay.h"
#include "context/context.h"
#include "mk/rt/event.h"
#include "pods/pod_manager.h"

namespace mk::kubelet {

// Runs the jobs of mk/restic/node_job.h, one at a time. A new job cancels the running one, whose server has
// lost its turn.
class VolumeJobs {
 public:
  VolumeJobs(Context& context, const PodManager& pods) : context_(context), pods_(pods) {}

  // Thaws the pods and removes the staged copies that a killed mk has left. Starts to watch the downloads.
  void clean_up(rt::Group& group);
  rt::Task<Result<void>> serve(std::shared_ptr<net::Exchange> exchange);
  // After the tasks of serve() have ended.
  rt::Task<> stop();
  PodHooks& hooks() { return hooks_; }

 private:
  rt::Task<> wait_for_successor(std::uint64_t number);
  rt::Task<> watch_downloads();

  Context& context_;
  const PodManager& pods_;
  PodHooks hooks_{context_};
  std::uint64_t newest_ = 0;
  bool is_running_ = false;
  rt::Event changed_;
  std::unique_ptr<RestRelay> relay_;  // it outlives a cancelled job, because only a task can stop it
};

}  // namespace mk::kubelet
