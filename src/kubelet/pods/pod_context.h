#pragma once

#include "volumes/volume_context.h"

namespace mk::kubelet {

class CredentialProviders;
class DynamicResources;

// With all parts of the kubelet that pods need.
struct PodContext : VolumeContext {
  DynamicResources* claims = nullptr;
  CredentialProviders* credentials = nullptr;  // nullptr: none
  bool verify_pull_credentials = true;         // of pods that use a stored private image
};

}  // namespace mk::kubelet
