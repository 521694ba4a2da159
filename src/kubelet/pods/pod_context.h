#pragma once

#include "context/retry.h"
#include "volumes/volume_context.h"

namespace mk::kubelet {

class CpuAssignments;
class CredentialProviders;
class DynamicResources;
class HostDevices;

// With all parts of the kubelet that pods need.
struct PodContext : VolumeContext {
  DynamicResources* claims = nullptr;
  HostDevices* host_devices = nullptr;
  CredentialProviders* credentials = nullptr;  // nullptr: none
  CpuAssignments* cpus = nullptr;              // nullptr: the CPU manager's policy is "none"
  // Called when pods come, go or are resized, and when a container's cgroup was created or rewritten.
  std::function<void()> cgroups_changed = [] {};
  // Both delete unused images: down to the collector's threshold, and all. The second says whether it found
  // one.
  std::function<rt::Task<>()> before_pull = []() -> rt::Task<> { co_return; };
  std::function<rt::Task<bool>()> remove_unused_images = []() -> rt::Task<bool> { co_return false; };
  bool verify_pull_credentials = true;  // of pods that use a stored private image
  rt::Duration restart_delay_max = kLongestRetry;
};

}  // namespace mk::kubelet
