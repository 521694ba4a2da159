#pragma once

#include <string_view>

#include "node_flags.h"

namespace mk::cmd {

// kInvalid, with the alternative, if a flag of k3s or an argument of the control plane asks for protection
// that mk cannot provide. The kubelet checks its own arguments. Messages contain no value.
Result<void> check_protections(const NodeFlags& flags, bool is_server);

// Whether mk refuses to start with this flag of k3s, instead of ignoring it.
bool is_refused_flag(std::string_view name);

}  // namespace mk::cmd
