#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/result.h"
#include "mk/runtime/runtime.h"

namespace mk::runtime {

struct Platform {
  std::string os, architecture, variant;
};
Platform host_platform();
std::string platform_text(const Platform& platform);  // "linux/arm/v7"

// A blob as a manifest names it.
struct Descriptor {
  std::string media_type, digest;
  std::int64_t size = 0;
  Platform platform;  // in an index
  std::string name;   // an index' annotation, if any
};

struct Manifest {
  Descriptor config;
  std::vector<Descriptor> layers;  // lowest first
};

struct ImageConfig {
  Platform platform;
  std::vector<std::string> diff_ids;  // lowest first
  std::vector<std::string> entrypoint, command, env;
  std::string working_dir, user, stop_signal;
  std::vector<std::string> volumes;       // paths
  std::vector<std::string> health_check;  // a command
};

inline constexpr int kIndexDepthMax = 8;  // of indexes within indexes

// What a registry or an archive may answer with for an image. The type is told by the content itself: media
// types are often missing or wrong.
bool is_index(std::string_view json);
Result<std::vector<Descriptor>> parse_index(std::string_view json);
Result<Manifest> parse_manifest(std::string_view json);
Result<ImageConfig> parse_config(std::string_view json);

// Returns whether the manifest describes something other than an image, such as a signature or a Helm chart.
bool is_artifact(const Manifest& manifest);

// The manifest for this machine: the best variant it can run. kNotFound lists what there is instead.
Result<Descriptor> choose_platform(const std::vector<Descriptor>& manifests, const Platform& host);

// Identifies a layer together with all below it, one id per layer, lowest first.
std::vector<std::string> chain_ids(const std::vector<std::string>& diff_ids);

// Parses a manifest, a config or another answer of a registry. kInvalid: it has too many values, each of
// which takes many times its text in memory.
Result<api::Json> parse_document(std::string_view json);
// kInvalid for an image that no node could mount, or whose record would be too large to keep in memory.
Result<void> check_image_limits(const ImageConfig& config);

}  // namespace mk::runtime
