#pragma once

#include "admin.h"

namespace mk::cmd {

// `mk status --disk`. It returns the exit code, which is 1 if a node could not be measured.
int show_disks(const AdminFlags& flags, bool is_json);

}  // namespace mk::cmd
