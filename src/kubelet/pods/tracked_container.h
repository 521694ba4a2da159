#pragma once

#include <map>
#include <optional>
#include <string>

#include "status/pod_status.h"

namespace mk::kubelet {

// What a pod's worker knows of one attempt of a container, and the runtime does not.
struct ContainerRun {
  bool start_sent = false;    // whether or not the runtime shows it running yet
  bool must_restart = false;  // it was stopped to start anew, whatever the restart policy says
  bool lost_device_reported = false;
  bool was_stopped = false;            // by this kubelet
  bool is_end_judged = false;          // for the node's history
  std::string failure;                 // what only the kubelet knows of it: "failed its liveness probe"
  std::optional<Resources> resources;  // as this kubelet set them
  std::optional<std::string> termination_message;
  // For containers of releases that did not record the image's name: what the spec had at adoption.
  std::optional<std::string> adopted_image;
};

// The worker's record of one container of the pod's spec.
struct TrackedContainer {
  std::optional<ReasonMessage> waiting;         // why it does not run
  rt::WallTime retry;                           // it is not started before then
  std::optional<ContainerStatus> failed_start;  // the newest attempt that never ran
  std::map<std::string, ContainerRun> runs;     // by container id
};

}  // namespace mk::kubelet
