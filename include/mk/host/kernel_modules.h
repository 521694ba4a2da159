#pragma once

#include <string>

namespace mk::host {

// Asks for every part of the kernel that containers, the pod network and its rules need, with modprobe: what
// is a module on one machine is built in on another. Whether a
// part is there is for its first use to tell, never for a list of modules. Blocking.
void load_kernel_modules();
// One that only some need. Blocking.
void load_kernel_module(const std::string& name);

}  // namespace mk::host
