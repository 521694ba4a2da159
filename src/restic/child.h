#pragma once

#include <functional>
#include <string>
#include <vector>

#include "mk/restic/restic.h"

namespace mk::restic {

struct Child {
  std::vector<std::string> argv, environment;
  std::string directory;
  Confined confined;
  std::function<void(std::string_view line)> read_line;  // of the standard output
  std::function<std::string()> why_stop = nullptr;
  std::function<void(std::string_view bytes)> read_bytes = nullptr;  // replaces read_line
  std::function<void(std::string_view line)> read_error = nullptr;   // of the standard error
};

struct ChildExit {
  int code = 0;
  std::string errors;  // the start and the end of the standard error
};

// Runs a program until it exits, `control` says stop, its memory exceeds that limit, or `control.done` has
// stood still for two hours after it began to move. The program has a low priority, is the kernel's first
// choice when memory runs out, and is killed when the calling thread ends. Blocking.
Result<ChildExit> run_child(const Child& child, const Control& control);

}  // namespace mk::restic
