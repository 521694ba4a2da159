#pragma once

#include <string>

#include "mk/rt/contain.h"

namespace mk::kubelet {

// For a task that runs while the pod's unit of work waits for it, as in rt::race(). A crash in the task is
// then evidence against the pod. An exception passes on to the unit.
inline rt::Task<> pod_subtask(std::string pod_key, rt::Task<> task) {
  const std::string object = "Pod " + pod_key;
  rt::RunningTask running;
  const void* const identity = co_await running.identify();
  const UnitOfWork unit("kubelet", object);
  set_task_of_newest_unit(identity, rt::RunningTask::runs);
  co_await std::move(task);
}

}  // namespace mk::kubelet
