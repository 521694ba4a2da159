#pragma once

#include <sys/wait.h>

namespace mk {

// The exit code that a shell reports for a status from waitpid: 128 + the signal for a killed process.
inline int exit_code_of(int status) {
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace mk
