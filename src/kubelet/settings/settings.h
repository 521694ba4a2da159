#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cpus/cpu_assignments.h"
#include "mk/base/result.h"
#include "mk/net/tls_policy.h"
#include "mk/rt/clock.h"
#include "view/resources.h"

namespace mk::kubelet {

// What a node can run out of, by the names that thresholds are written with.
enum class Signal { kMemory, kNodeFs, kNodeInodes, kImageFs, kImageInodes, kPids };
std::string_view to_string(Signal signal);  // "memory.available"
// What pods and events call it: "memory", "ephemeral-storage", "inodes", "pids".
std::string_view resource_of(Signal signal);

bool is_signal(std::string_view name);
bool is_reservable(std::string_view resource);  // by system-reserved and kube-reserved

// A count (bytes, inodes, processes), or a part of what there is.
struct Amount {
  std::int64_t value = 0;
  double percent = -1;  // less than 0: `value` holds
  std::int64_t of(std::int64_t capacity) const;
};

struct Threshold {
  Signal signal = Signal::kMemory;
  Amount least;           // crossed when less than this is available
  Amount reclaim;         // how much more than that must be free before it counts as over
  rt::Duration grace{0};  // crossed for so long before pods are evicted
  bool soft = false;      // pods get a grace period
};

// How long a shutdown waits for the pods from a priority on, by that priority. The first entry also has all
// pods below it.
using ShutdownPeriods = std::map<std::int64_t, rt::Duration>;

// The kubelet's settings that follow Kubernetes' flags of the same names, with its defaults. flag_table.cc
// declares the flags.
struct KubeletSettings {
  std::vector<Threshold> thresholds;
  rt::Duration pressure_transition = std::chrono::minutes(5);
  std::chrono::seconds pod_grace_max{0};      // of pods that soft thresholds evict
  int image_gc_high = 85, image_gc_low = 80;  // per cent of the images' file system
  rt::Duration image_age_min = std::chrono::minutes(2);
  rt::Duration image_age_max{0};  // for which an image may stay unused; 0: no limit
  rt::Duration restart_delay_max = std::chrono::minutes(5);  // of a container that keeps failing
  ShutdownPeriods shutdown_periods;                          // empty: mk's default order
  std::int64_t pod_pids_max = 0;                             // processes and threads of one pod; 0: no limit
  std::vector<std::string> unsafe_sysctls;                   // allowed all the same: names, or "net.core.*"
  std::string credential_config, credential_folder;  // of the programs that know registries' credentials
  std::int64_t log_size = 10 << 20;                  // of one file of a container's log
  int log_files = 5;                                 // of one container
  int max_pods = 0;                                  // 0: the node's own
  NodeCapacity reserved;                             // for the system and mk, not for pods
  std::int64_t reserved_pids = 0;
  CpuSet reserved_cpus;
  bool has_own_thresholds = false;  // eviction-hard was given
  bool enforce_allocatable = true;  // the cgroup of all pods is limited to what is not reserved
  ResourcePolicy resource_policy;
  std::optional<StaticCpuPolicy> static_cpus;            // nullopt: the policy "none"
  rt::Duration status_every = std::chrono::seconds(10);  // looks at what the node's status says
  std::vector<std::string> cluster_dns;                  // empty: the cluster's
  std::string resolv_conf;                               // "": the node's own
  bool system_log_query = false;                         // /logs/ takes the parameter "query"
  bool fail_on_swap = false;                             // refuse to run with swap, as the user asks
  bool protect_kernel_defaults = false;                  // see check_kernel_defaults()
  bool seccomp_default = false;                          // RuntimeDefault for containers that name no profile
  bool verify_pull_credentials = true;                   // of pods that use a stored private image
  std::string address;                                   // of the kubelet's API; "": all
  net::TlsPolicy tls;                                    // of the same
  rt::Duration streaming_idle_timeout{0};                // of exec, attach and port-forward; 0: none
  std::vector<std::string> notes;                        // arguments without effect, and why
  std::vector<std::string> unapplied;                    // the same for those that ask for protection
  std::vector<std::string> arguments;                    // the same settings as flags alone, without files
};

std::int64_t machine_memory();  // bytes; 0: unknown

// "eviction-hard=memory.available<100Mi,nodefs.available<10%" and the like, as --kubelet-arg gives them. Hard
// thresholds replace the default ones all together. kInvalid: unknown, or malformed; the text says which.
// Reads the files that config and config-dir name.
Result<KubeletSettings> parse_kubelet_arguments(const std::vector<std::string>& arguments,
                                                std::int64_t memory = machine_memory());

// What a node of this capacity withholds from its allocatable resources: reservations and hard thresholds.
NodeCapacity withheld_from_pods(const KubeletSettings& settings, const NodeCapacity& capacity);

// Go's form: "5m0s", "1h30m", "500ms".
Result<rt::Duration> parse_go_duration(std::string_view text);

}  // namespace mk::kubelet
