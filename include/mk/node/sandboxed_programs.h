#pragma once

#include <vector>

#include "mk/rt/sandbox.h"

namespace mk::node {

// The programs that a node starts from its own executable, for main() to run.
std::vector<const rt::SandboxedProgram*> sandboxed_programs();

}  // namespace mk::node
