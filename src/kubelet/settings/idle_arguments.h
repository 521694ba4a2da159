#pragma once

#include <string>
#include <string_view>

namespace mk::kubelet {

// Flags of Kubernetes' kubelet that change nothing here, as mk does what they ask for anyway, has no such
// part or has another name for it: why, for the log. "": not one of them.
std::string idle_argument(std::string_view name, std::string_view value);

// For a flag that asks for protection which mk cannot provide: what to do instead. "": not one of them.
std::string_view unenforced_protection(std::string_view name, std::string_view value);

}  // namespace mk::kubelet
