#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::rootless {

// Like fork(2), for a process without threads. The child has the new `namespaces` (CLONE_NEW*) and no blocked
// signal, and the kernel kills it when this process ends.
Result<pid_t> fork_dependent(int namespaces);

// Replaces the child by a program, or exits with 127.
[[noreturn]] void execute(const std::string& program, std::vector<std::string> arguments);

}  // namespace mk::rootless
