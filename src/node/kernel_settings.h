#pragma once

// The host's sysctls that a node changes, and that `mk cleanup` restores. Blocking.
namespace mk::node {

// Call this before the pod network is set up or removed.
void record_kernel_settings();

// Leaves a setting that another program has changed since, or may depend on, and logs that.
void restore_kernel_settings();

}  // namespace mk::node
