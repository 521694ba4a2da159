#pragma once

#include <string>

#include "mk/base/crash.h"
#include "mk/base/fault.h"
#include "mk/rt/running_task.h"
#include "mk/rt/task.h"

namespace mk::rt {

bool is_cancellation(const std::exception& exception);

// For the `catch` block of long-lived work that is not in the work table, which idle connections would fill.
// Rethrows a cancellation, and reports any other exception as the fault of a unit.
void contain_caught(std::string_view component, std::string_view object, const std::exception& caught);

// Runs `task` as a unit of work (mk/base/fault.h). A cancellation passes through.
template <class T>
Task<Contained<T>> contain(std::string component, std::string object, Task<T> task) {
  RunningTask running;
  const void* const identity = co_await running.identify();
  const UnitOfWork unit(component, object);
  set_task_of_newest_unit(identity, RunningTask::runs);
  try {
    unit.begin();
    if constexpr (std::is_void_v<T>) {
      co_await std::move(task);
      co_return ok();
    } else {
      co_return co_await std::move(task);
    }
  } catch (const std::exception& fault) {
    if (is_cancellation(fault)) throw;
    co_return unit.fail(fault);
  }
}

}  // namespace mk::rt
