#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk {

// After this call a fatal signal or an uncaught exception logs the build id, the thread, its units of work
// (mk/base/fault.h) and a stack trace. The process then dies of the same signal.
void install_crash_handler();
// Lets the calling thread report the overflow of its own stack.
void prepare_thread_for_crash();

// What a failed MK_ASSERT throws.
struct AssertionFailure : std::logic_error {
  explicit AssertionFailure(const std::string& message);
  std::string stack;  // offsets in the executable, as a crash logs them
};
// The stack of an AssertionFailure, and "" for any other exception.
std::string stack_of(const std::exception& exception);

struct InterruptedUnit {
  std::string component, object;
  bool operator==(const InterruptedUnit&) const = default;
};

// What a process was doing when it ended.
struct LastWork {
  bool crashed = false;        // false after an orderly exit and after SIGKILL
  std::string crashed_thread;  // "" if it is unknown
  // Only those with evidence against them, innermost first: they ran on the thread that crashed, were stuck
  // when another process sent the signal, or held much of the heap at SIGKILL.
  std::vector<InterruptedUnit> units;
};

// The unit that this thread has just created can wait, and runs only while `runs(task)` holds. A signal
// handler and the allocator call that function.
void set_task_of_newest_unit(const void* task, bool (*runs)(const void*));
// The allocator reports here what the calling thread takes, and as a negative number what it frees.
void count_heap_change(std::int64_t bytes) noexcept;

// Keeps the table of running units in a shared mapping of `path`, so that it survives even SIGKILL. Returns
// what the previous process left there. No unit may be running during the call.
Result<LastWork> record_work_in(const std::string& path);

}  // namespace mk
