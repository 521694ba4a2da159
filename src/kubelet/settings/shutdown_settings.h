#pragma once

#include "settings/flag_table.h"

// The readers of the flags that give the order of a shutdown, in the order in which they must run.
namespace mk::kubelet {

Result<void> read_shutdown_period(const GivenFlag& given, KubeletSettings& out);
Result<void> read_critical_shutdown_period(const GivenFlag& given, KubeletSettings& out);
// "PRIORITY=SECONDS,..."
Result<void> read_shutdown_priorities(const GivenFlag& given, KubeletSettings& out);
api::Json report_shutdown_priorities(const KubeletSettings& settings);

}  // namespace mk::kubelet
