#pragma once

#include <string>

#include "mk/api/json.h"
#include "mk/kubelet/disk_report.h"
#include "mk/rt/clock.h"

namespace mk::cmd {

// The text of `mk status`, from its JSON. Pure.
std::string status_screen(const api::Json& status, rt::WallTime now);
// The lines of `mk status --disk` about one node.
std::string disk_screen(const kubelet::DiskReport& report);

}  // namespace mk::cmd
