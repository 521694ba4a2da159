#pragma once

namespace mk {

// Set for the mk that runs in the user namespace of `mk server --rootless`.
inline constexpr char kRootlessVariable[] = "_MK_ROOTLESS";
bool is_rootless();

// True also in an unprivileged container. Root has no capability for the host's devices, limits or trusted
// extended attributes there.
bool in_user_namespace();

}  // namespace mk
