#pragma once

#include "mk/compose/cluster.h"

// Docker and Podman on this machine, through their command lines.
namespace mk::compose {

struct EngineMount {
  std::string volume;  // "" for a bind mount
  std::string source, target;
};

struct EngineContainer {
  std::string program, id, name;
  std::string project, service, directory;  // from Compose's labels
  std::string image, image_id;
  bool is_running = false;
  // The restart policy that it must get so as not to start at the next boot after a stop, or "".
  std::string resting_policy = {};
  std::string started = {};
  std::vector<EngineMount> mounts = {};
  std::vector<std::string> words = {}, variables = {};
};

struct EngineVolume {
  std::string directory;
  bool is_plain = false;  // Its files are in the directory also while no container runs.
};

struct Engines {
  std::vector<std::string> programs;  // those that answer
  Values failures;                    // of those that do not, and may have containers
  std::vector<EngineContainer> containers;
  std::map<std::string, EngineVolume> volumes;  // by name
};
// This changes nothing.
Result<Engines> survey_engines();

struct EngineImage {
  std::vector<std::string> variables;
  std::set<std::string> volumes;
  bool is_built = false;  // on this machine
};
Result<EngineImage> inspect_image(const std::string& program, const std::string& image);

// Stops the container, and keeps it from starting at the next boot.
Result<void> retire(const EngineContainer& container);

// The image is built only if `build` is preferred or no registry has the service's image. Returns the name
// that the pod must have.
Result<std::string> provide_image(const Access& access, const Engines& engines, const Project& project,
                                  const Service& service, bool prefers_build);
// Gives the node the image that the container has run.
Result<void> carry_over_image(const Access& access, const EngineContainer& container);

// The process of a container outside mk that sees `source` at `target`; 0 if there is none, or none is
// visible.
int process_with_mount(const std::string& source, const std::string& target);

}  // namespace mk::compose
