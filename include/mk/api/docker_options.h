#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/views/corev1.h"

// What Docker does for a container, and a pod's spec cannot say. `mk compose` writes it, and nodes apply it.
namespace mk::api::docker {

// Annotation of a pod: its Options as JSON. They concern the regular containers.
inline constexpr std::string_view kOptions = "mk.io/as-docker";
// Annotation of a Service: its further names in the namespace, separated by commas.
inline constexpr std::string_view kAliases = "mk.io/aliases";
inline constexpr std::size_t kAliasesMax = 32;

// A variable with this prefix serves only the references in commands, so the process does not get it.
inline constexpr std::string_view kHiddenPrefix = "mk.io/";
// As the command of a readiness probe, this stands for the image's HEALTHCHECK.
inline constexpr std::string_view kImageHealthCheck = "mk.io/image-healthcheck";
// The container does not see a mount at this path. Its directory keeps the image's VOLUMEs.
inline constexpr std::string_view kImageVolumesPath = "/.image-volumes";
// The name in that directory for the volume at this path of the container.
std::string image_volume_name(std::string_view path);

struct MountOptions {
  std::string path, options;

  static void fields(auto&& field) {
    field("path", &MountOptions::path);
    field("options", &MountOptions::options);
  }
};

struct Ulimit {
  std::string name;
  std::int64_t soft = 0, hard = 0;  // -1 is unlimited.

  static void fields(auto&& field) {
    field("name", &Ulimit::name);
    field("soft", &Ulimit::soft);
    field("hard", &Ulimit::hard);
  }
};

struct Options {
  std::string user;                 // "NAME" or "NAME:GROUP", in place of the image's user
  std::vector<std::string> groups;  // names from the image's /etc/group
  std::string hostname;             // one that Kubernetes would refuse
  std::string stop_signal;
  std::vector<std::string> node_names;  // /etc/hosts gives them the node's address.
  std::vector<std::string> filled;      // An empty volume at such a path gets the image's files.
  std::vector<MountOptions> devices;    // The hostPath at such a path is a device, with these of "rwm".
  std::vector<MountOptions> tmpfs;      // A new tmpfs replaces the volume at such a path.
  std::vector<Ulimit> ulimits;
  std::int64_t pids_limit = 0;

  static void fields(auto&& field) {
    field("user", &Options::user);
    field("groups", &Options::groups);
    field("hostname", &Options::hostname);
    field("stopSignal", &Options::stop_signal);
    field("nodeNames", &Options::node_names);
    field("filled", &Options::filled);
    field("devices", &Options::devices);
    field("tmpfs", &Options::tmpfs);
    field("ulimits", &Options::ulimits);
    field("pidsLimit", &Options::pids_limit);
  }
};

// Everybody who may create pods can set the options, so each list has only what cannot harm the node.
bool is_host_name(std::string_view name);
bool is_tmpfs_option(std::string_view option);
bool is_ulimit(std::string_view name);
bool is_own_sysctl(std::string_view name);  // It changes only the pod's own network.

// Returns nullopt for a pod without the annotation, and kInvalid for a malformed or a forbidden option.
Result<std::optional<Options>> options_of(corev1::Pod pod);

}  // namespace mk::api::docker
