#pragma once

#include "cluster/engine.h"
#include "cluster/home.h"

// Brings the data of a project into its claims: it adopts directories, and copies Docker's volumes.
namespace mk::compose {

struct VolumeCopy {
  std::string from;  // the directory of a Docker volume
  std::string claim, sub_path;
};

struct Arrival {
  std::vector<const EngineContainer*> retired;  // They must not run beside the pods.
  std::vector<const EngineContainer*> models;   // The node gets the images that they have run.
  std::vector<VolumeCopy> copies;
};

struct ArrivalInputs {
  const Space& space;
  const Project& project;
  const Home& home;
  const Engines& engines;
  const UpOptions& options;
  const std::vector<Claim>& claims;
};

// This changes nothing. It refuses a start that would miss Docker's data, or share it with a container.
Result<Arrival> plan_arrival(const ArrivalInputs& inputs);
// Afterwards every claim exists and has its data. A repetition completes an interrupted call.
Result<void> arrive(const ArrivalInputs& inputs, const Arrival& arrival);

}  // namespace mk::compose
