#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mk/api/docker_options.h"
#include "mk/api/object.h"

// A Compose project, as its files describe it.
namespace mk::compose {

using Values = std::map<std::string, std::string, std::less<>>;

struct Mount {
  enum class Kind : std::uint8_t {
    kBind,       // `source` is an absolute path.
    kVolume,     // `source` is the name that Docker gives the volume.
    kAnonymous,  // The volume belongs to the service and the target.
    kTmpfs,
    kDevice,  // `source` is an absolute path on the node.
    kFile,    // `source` is the content of a secret or a config.
  };

  Kind kind = Kind::kBind;
  std::string place;  // "compose.yaml:12"
  std::string source, target;
  std::string sub_path;
  std::string options;       // of a tmpfs; the permissions of a device; the propagation of a bind mount
  std::int64_t mode = 0444;  // of a file
  bool is_read_only = false;
  bool is_filled = false;    // A new volume starts with the image's files.
  bool is_external = false;  // The volume must exist already.
  bool is_relative = false;  // The path was written relative to the project or to the home directory.
  bool may_create = false;   // A missing path becomes a directory.
};

struct Port {
  std::string address;  // "": all addresses
  int published = 0;    // 0: the port is only exposed
  int target = 0;
  std::string protocol = "TCP";

  auto operator<=>(const Port&) const = default;
};

struct Dependency {
  enum class Condition : std::uint8_t { kStarted, kHealthy, kCompleted };

  Condition condition = Condition::kStarted;
  bool restarts = false;  // An update of the other service restarts this one.
  bool is_required = true;
  std::string place;
};

struct Build {
  std::string context;
  std::vector<std::string> flags;  // for `docker build`
  Values arguments;                // They may be secret, so the builder gets them as variables.
  bool is_preferred = false;       // The image is built even if a registry has it.
};

struct Service {
  enum class Restart : std::uint8_t { kNever, kOnFailure, kAlways };
  enum class Health : std::uint8_t { kUnspecified, kOwn, kOfImage, kDisabled };

  std::string name, place;
  std::string image;
  std::optional<Build> build;
  std::string pull_policy;  // as Kubernetes names it; it holds for `up`, and not for later starts
  Restart restart = Restart::kNever;
  std::int64_t restarts_max = INT32_MAX, replicas = 1;
  Health health = Health::kUnspecified;
  std::int64_t start_seconds = 0;  // in which a failed health check does not count

  api::Object pod;  // a PodSpec with one container, which still lacks its image and its mounts
  api::docker::Options options;
  Values environment;              // all variables, also the secret ones
  std::vector<std::string> words;  // of `entrypoint` and `command`
  Values secret_variables;         // for the Secret of variables_secret()
  Values secret_files;             // for the Secret of files_secret(), to which `pod` refers by these keys

  std::vector<Mount> mounts;
  std::set<Port> ports;
  bool has_host_network = false;
  std::set<std::string> networks, aliases;
  std::map<std::string, Dependency> dependencies;  // only on services that run
};

struct Project {
  std::string name, directory, home;
  std::vector<Service> services;   // Each comes after those that it depends on.
  std::set<std::string> inactive;  // the services of the other profiles
  std::set<std::string> internal_networks;
  std::set<std::string> unset_variables;
  std::vector<std::string> notes;  // about harmless keys that have no effect

  // Whether another service waits for this one to reach the condition.
  bool is_awaited(const Service& service, Dependency::Condition condition) const;
};

// Compose's own flags, and the surroundings of the command.
struct Sources {
  std::string working_directory;
  Values environment;
  std::vector<std::string> files, env_files, profiles;
  std::string name;
};

inline constexpr std::size_t kFileBytesMax = 1 << 20, kServicesMax = 500, kPortsMax = 2000;

// The error has a line for each problem, which begins with its file and line and quotes no variable.
Result<Project> load_project(const Sources& sources);
// This needs no valid project, and no file if the sources have the name.
Result<std::string> project_name(const Sources& sources);

// A name of Compose as a DNS label, which is the name of its objects or of its namespace.
std::string object_name(std::string_view name);
std::string variables_secret(const Service& service);
std::string files_secret(const Service& service);

}  // namespace mk::compose
