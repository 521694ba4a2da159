#pragma once

#include <functional>

#include "mk/api/places.h"
#include "mk/compose/project.h"

// The Kubernetes objects of a project.
namespace mk::compose {

// Labels of the objects, whose values are the project's name and the object_name() of a service.
inline constexpr std::string_view kProjectLabel = "compose.mk.io/project",
                                  kServiceLabel = "compose.mk.io/service";
// Annotation of a claim: the name of its Docker volume, or its path, which begins with "/" or ".".
inline constexpr std::string_view kSourceAnnotation = "compose.mk.io/source";
// This claim has a directory for the anonymous volumes of each service. All pods mount it, so they share a
// node.
inline constexpr std::string_view kAnonymousClaim = "anonymous";

struct Claim {
  std::string name;
  std::string source;  // as in kSourceAnnotation; "" for kAnonymousClaim and for a claim of the owner's own
  std::string directory;  // that it adopts on the node; "" for an ordinary volume
  std::string place = {};
  bool exists = false;
  bool is_external = false;      // It is a volume that the project must not create.
  bool lacks_directory = false;  // The directory must be created first.
  std::string volume = {};       // the name of the Docker volume that it stands for
};

// What is known about the place where the project runs.
struct Site {
  bool is_this_machine = false;  // The project's directory is on the node.
  std::vector<Claim> claims;     // those that the namespace has
  std::function<Result<api::places::PathFacts>(const std::string& path)> examine;  // a path of the node
};
// The site of a project that is converted without a cluster.
Site assumed_site(bool is_this_machine);

// The objects of one service.
struct Unit {
  const Service* service = nullptr;
  std::vector<api::Object> network;  // its Service and its NetworkPolicy
  std::vector<api::Object> secrets;
  api::Object workload;  // a Deployment, or a Job if the service is not always restarted
};

struct Manifests {
  api::Object space;
  std::vector<Claim> claims;  // that the services use
  std::vector<Unit> units;    // in the order of the project's services
  std::vector<std::string> notes;
};

// The result refers to the project. The error has a line for each problem.
Result<Manifests> make_manifests(const Project& project, const Site& site);
api::Object claim_object(const Project& project, const Claim& claim);

std::string project_label(const std::string& project);  // the value of kProjectLabel
// The name under which the service's image is pushed, if it is built.
std::string built_image_name(const Project& project, const Service& service);
// The directory of an anonymous volume in kAnonymousClaim.
std::string anonymous_path(const Service& service, std::string_view target);

enum class SecretValues : std::uint8_t { kLeftOut, kPrinted };
std::string to_text(const Project& project, const Manifests& manifests, SecretValues secrets);

}  // namespace mk::compose
