#pragma once

#include "settings/flag_table.h"

// The readers of the flags for reservations, the CPU manager, swap and OOM kills, in the order of the table.
// Except in a reservation, a value that cannot be applied adds a note and is no error, because earlier
// releases started with any value of these flags.
namespace mk::kubelet {

Result<void> read_reservation(const GivenFlag& given, KubeletSettings& out);
Result<void> read_reserved_cpus(const GivenFlag& given, KubeletSettings& out);
Result<void> read_enforcement(const GivenFlag& given, KubeletSettings& out);
Result<void> read_cpu_policy(const GivenFlag& given, KubeletSettings& out);
Result<void> read_cpu_options(const GivenFlag& given, KubeletSettings& out);
Result<void> read_cpu_quota(const GivenFlag& given, KubeletSettings& out);
Result<void> read_single_process_oom_kill(const GivenFlag& given, KubeletSettings& out);
Result<void> read_swap_behavior(const GivenFlag& given, KubeletSettings& out);

}  // namespace mk::kubelet
