#pragma once

#include <chrono>

#include "mk/client/client.h"
#include "mk/compose/manifests.h"
#include "mk/rt/loop.h"

// Runs a project on a cluster. All functions block.
namespace mk::compose {

struct ImagePull {
  std::string image, policy;
  api::Object pod;                   // that will run it
  std::vector<api::Object> secrets;  // with which it may be pulled
};

struct PulledImage {
  std::string id;      // of its content
  std::string digest;  // by which its registry serves it; "" for an image that was pushed or imported
};

// How the command reaches the cluster and its user.
struct Access {
  rt::Loop& loop;
  client::Client& client;
  // Runs a job of the server's volume service, such as "adopt".
  std::function<Result<api::Json>(const std::string& verb, const api::JsonObject& request)> run_job;
  // Sends an image archive to the cluster under a name, and returns the name of that version.
  std::function<Result<std::string>(const std::string& archive, const std::string& name)> push_image;
  // Has a node pull an image, unless the cluster has it.
  std::function<Result<PulledImage>(const std::string& node, const ImagePull& pull)> pull_image;
  // These use the image store of this machine's node.
  std::function<std::vector<std::string>(const std::string& name)> ids_of_image;  // its ID and its digests
  std::function<Result<void>(const std::string& archive, const std::string& name)> import_image;
  std::function<void(const std::string&line)> say, note;
};

struct UpOptions {
  std::string node;                      // for a new project; "": this machine, or the only node
  std::string storage_path;              // in which this machine's node creates volumes
  bool takes_over = false;               // The project's containers in Docker may be stopped.
  bool builds = false;                   // An image is built even if a registry has it.
  bool pulls = false;                    // The node asks the registry also for an image that it has.
  std::vector<std::string> left_behind;  // what Docker has, as the refusals name it
  std::chrono::seconds timeout = std::chrono::minutes(5);  // for each service, without the pull of its image
};

// Applies the project, starts its services in their order, and waits for them.
Result<void> bring_up(const Access& access, Project project, const UpOptions& options);
// Removes the objects of all services. The namespace and the claims stay.
Result<void> take_down(const Access& access, const std::string& project);

}  // namespace mk::compose
