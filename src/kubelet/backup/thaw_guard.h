#pragma once

#include <string>
#include <vector>

#include "context/context.h"

namespace mk::kubelet {

// Runs a hook while a shell beside mk thaws the file systems of `paths`, each second and at the end. A frozen
// one may hold mk's own files, so the shell depends on nothing in mk. If mk ends meanwhile, the shell
// continues for `timeout`.
rt::Task<> run_thawed(Context& context, std::vector<std::string> paths, rt::Duration timeout,
                      rt::Task<> hook);

}  // namespace mk::kubelet
