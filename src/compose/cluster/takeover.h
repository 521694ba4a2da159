#pragma once

#include "cluster/engine.h"
#include "cluster/home.h"

// Accounts for everything that Docker has of a project. Its data is copied, used in place, or left behind at
// the owner's word; otherwise the project does not start.
namespace mk::compose {

struct Transfer {
  enum class Action : std::uint8_t { kCopy, kLeave };

  std::string name;  // for --leave-behind
  std::string from;  // the directory of a Docker volume
  std::string claim, sub_path;
  Action action = Action::kCopy;
};

struct Takeover {
  std::vector<const EngineContainer*> retired;   // They must not run beside the pods.
  std::vector<const EngineContainer*> arriving;  // They have run since mk last looked at them.
  std::vector<const EngineContainer*> models;    // The node gets the images that they have run.
  std::vector<Transfer> transfers;
};

struct TakeoverInputs {
  const Space& space;
  const Project& project;
  const Home& home;
  const Engines& engines;
  const UpOptions& options;
  const std::vector<Claim>& claims;
  bool is_running;  // The project has workloads on mk.
};

// This changes nothing.
Result<Takeover> plan_takeover(const TakeoverInputs& inputs);

// A text that changes with every change below the directory.
std::string state_of_tree(const std::string& directory);
DockerRecord record_of_run(const EngineContainer& container);  // for kAnonymousClaim
// Finds the containers of engines that mk cannot ask, such as rootless ones.
Result<void> check_no_process_writes(const Project& project);

}  // namespace mk::compose
