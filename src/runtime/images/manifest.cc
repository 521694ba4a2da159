#include "images/manifest.h"

#include <fmt/core.h>
#include <sys/utsname.h>

#include <algorithm>

#include "mk/api/json.h"
#include "mk/base/finding.h"
#include "mk/base/strings.h"
#include "mk/host/digest.h"
#include "mk/runtime/images.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr std::size_t kImageLayersMax = 500;  // as overlayfs
constexpr std::size_t kImageVolumesMax = 250, kImageSettingsMax = 512 << 10;

std::vector<std::string> strings(const api::JsonArray& array) {
  std::vector<std::string> out;
  for (const auto& item : array)
    if (item.is_string()) out.emplace_back(item.get_string());
  return out;
}

Result<Descriptor> parse_descriptor(const api::Json& json) {
  Descriptor out;
  out.media_type = api::str(json, "mediaType");
  out.digest = api::str(json, "digest");
  out.size = api::num(json, "size");
  if (!valid_digest(out.digest))
    return Error(Reason::kInvalid, "the image's manifest has no valid sha256 digest");
  out.platform.os = api::str(json, "platform.os");
  out.platform.architecture = api::str(json, "platform.architecture");
  out.platform.variant = api::str(json, "platform.variant");
  if (const auto* annotations = api::member(json, "annotations"))
    for (const char* key : {"io.containerd.image.name", "org.opencontainers.image.ref.name"})
      if (const auto* name = api::member(*annotations, key); name && name->is_string() && out.name.empty())
        out.name = std::string(name->get_string());
  return out;
}

// Go's decoder matches field names in any case, and the last one wins. Hand-written images rely on that.
api::JsonObject with_lower_keys(api::JsonObject object) {
  api::JsonObject out;
  for (auto& field : object) out[to_lower(field.key())] = std::move(field.value());
  return out;
}

// Returns the platform with the usual spelling of its architecture, and its variant without "v".
Platform normalized(const Platform& platform) {
  Platform out{to_lower(platform.os), to_lower(platform.architecture), to_lower(platform.variant)};
  auto& [os, architecture, variant] = out;
  if (os.empty()) os = "linux";
  if (variant.starts_with('v')) variant.erase(0, 1);
  if (architecture == "x86_64" || architecture == "x86-64") architecture = "amd64";
  if (architecture == "i386" || architecture == "i686") architecture = "386";
  if (architecture == "aarch64") architecture = "arm64";
  if (architecture == "armhf" || architecture == "armel") {
    variant = architecture == "armhf" ? "7" : "6";
    architecture = "arm";
  }
  if (architecture == "arm" && variant.empty()) variant = "7";
  if (architecture == "amd64" && variant == "1") variant.clear();
  if (architecture == "arm64" && (variant == "8" || variant == "8.0")) variant.clear();
  return out;
}

// Returns how well an image suits the host: higher is better, and 0 means that the host cannot run it.
int platform_rank(const Platform& offered, const Platform& machine) {
  constexpr int kUnspecified = 1, kOlderArchitecture = 10, kOtherVariant = 30, kExact = 40;
  if (offered.os.empty() && offered.architecture.empty()) return kUnspecified;
  const Platform image = normalized(offered), host = normalized(machine);
  if (image.os != host.os) return 0;
  if (image.architecture == host.architecture && image.variant == host.variant) return kExact;
  if (image.architecture == "arm64" && host.architecture == "arm64") return kOtherVariant;
  if (image.architecture == "386" && host.architecture == "amd64") return kOlderArchitecture;
  if (image.architecture != "arm" || !host.architecture.starts_with("arm")) return 0;
  const auto version = parse_int(image.variant).value_or(0);
  const auto newest = host.architecture == "arm64" ? 8 : parse_int(host.variant).value_or(0);
  return version >= 5 && version <= newest ? kOlderArchitecture + static_cast<int>(version) : 0;
}

}  // namespace

std::string platform_text(const Platform& platform) {
  return platform.os + "/" + platform.architecture + (platform.variant.empty() ? "" : "/" + platform.variant);
}

Platform host_platform() {
  utsname name{};
  ::uname(&name);
  const std::string_view machine = name.machine;
  if (machine == "x86_64") return {"linux", "amd64", ""};
  if (machine == "aarch64") return {"linux", "arm64", "v8"};
  if (machine.starts_with("armv7") || machine.starts_with("armv8")) return {"linux", "arm", "v7"};
  if (machine.starts_with("armv6")) return {"linux", "arm", "v6"};
  return {"linux", std::string(machine), ""};
}

Result<api::Json> parse_document(std::string_view json) {
  return api::parse_json(json, {limits::kImageDocument, "images"});
}

Result<void> check_image_limits(const ImageConfig& config) {
  std::size_t bytes = config.working_dir.size() + config.user.size() + config.stop_signal.size() +
                      platform_text(config.platform).size();
  for (const auto* list : {&config.entrypoint, &config.command, &config.env, &config.volumes})
    for (const std::string& each : *list) bytes += sizeof(std::string) + each.size();
  const auto refuse = [](std::size_t limit, std::string_view what) {
    return Error(Reason::kInvalid, fmt::format("the image has more than {} {}", limit, what));
  };
  if (config.diff_ids.size() > kImageLayersMax) return refuse(kImageLayersMax, "layers");
  if (config.volumes.size() > kImageVolumesMax) return refuse(kImageVolumesMax, "volumes");
  if (bytes > kImageSettingsMax)
    return refuse(kImageSettingsMax >> 10, "KiB of variables, arguments and other settings");
  return ok();
}

bool is_index(std::string_view json) {
  const auto parsed = parse_document(json);
  return parsed.ok() && api::member(*parsed, "manifests") != nullptr;
}

Result<std::vector<Descriptor>> parse_index(std::string_view json) {
  MK_ASSIGN(const api::Json parsed, parse_document(json));
  std::vector<Descriptor> out;
  for (const auto& item : api::list(parsed, "manifests")) {
    MK_ASSIGN(auto descriptor, parse_descriptor(item));
    out.push_back(std::move(descriptor));
  }
  return out;
}

Result<Manifest> parse_manifest(std::string_view json) {
  MK_ASSIGN(const api::Json parsed, parse_document(json));
  if (api::num(parsed, "schemaVersion") == 1)
    return Error(Reason::kInvalid,
                 "the image has the obsolete manifest format v2 schema 1; push it again with a current tool");
  const auto* config = api::member(parsed, "config");
  if (config == nullptr) return Error(Reason::kInvalid, "the image's manifest has no config");
  Manifest out;
  MK_ASSIGN(out.config, parse_descriptor(*config));
  for (const auto& layer : api::list(parsed, "layers")) {
    MK_ASSIGN(auto descriptor, parse_descriptor(layer));
    out.layers.push_back(std::move(descriptor));
  }
  return out;
}

bool is_artifact(const Manifest& manifest) {
  // Some builders leave media types out or write generic ones, so only a specific type counts.
  const auto is_other_than = [](const Descriptor& blob, std::initializer_list<std::string_view> words) {
    const std::string& type = blob.media_type;
    return !type.empty() && type != "application/octet-stream" && type != "application/json" &&
           std::ranges::none_of(words, [&](std::string_view word) { return type.find(word) != type.npos; });
  };
  return is_other_than(manifest.config, {".image."}) ||
         std::ranges::any_of(manifest.layers, [&](const Descriptor& layer) {
           return is_other_than(layer, {"tar", "zip", ".image."});
         });
}

Result<ImageConfig> parse_config(std::string_view json) {
  MK_ASSIGN(api::Json parsed, parse_document(json));
  if (parsed.is_object()) {
    parsed = with_lower_keys(std::move(parsed.get_object()));
    for (auto& field : parsed.get_object())
      if (auto* part = field.value().if_object()) *part = with_lower_keys(std::move(*part));
  }
  if (api::find(parsed, "rootfs.diff_ids") == nullptr)
    return Error(Reason::kInvalid,
                 "this is not a container image: its config lists no layers (rootfs.diff_ids)");
  ImageConfig out;
  out.platform.os = api::str(parsed, "os");
  out.platform.architecture = api::str(parsed, "architecture");
  out.platform.variant = api::str(parsed, "variant");
  out.diff_ids = strings(api::list(parsed, "rootfs.diff_ids"));
  for (const auto& id : out.diff_ids)
    if (!valid_digest(id)) return Error(Reason::kInvalid, "the image's config has an invalid diff_id");
  out.entrypoint = strings(api::list(parsed, "config.entrypoint"));
  out.command = strings(api::list(parsed, "config.cmd"));
  out.env = strings(api::list(parsed, "config.env"));
  out.working_dir = api::str(parsed, "config.workingdir");
  out.user = api::str(parsed, "config.user");
  out.stop_signal = api::str(parsed, "config.stopsignal");
  for (const auto& volume : api::object(parsed, "config.volumes")) out.volumes.emplace_back(volume.key());
  const auto test = strings(api::list(parsed, "config.healthcheck.Test"));
  if (test.size() > 1 && test[0] == "CMD") out.health_check.assign(test.begin() + 1, test.end());
  if (test.size() > 1 && test[0] == "CMD-SHELL") out.health_check = {"/bin/sh", "-c", test[1]};
  return out;
}

Result<Descriptor> choose_platform(const std::vector<Descriptor>& manifests, const Platform& host) {
  const Descriptor* best = nullptr;
  int best_rank = 0;
  for (const auto& candidate : manifests) {
    const int rank = platform_rank(candidate.platform, host);
    if (rank <= best_rank) continue;
    best = &candidate;
    best_rank = rank;
  }
  if (best != nullptr) return *best;
  std::vector<std::string> have;
  for (const auto& candidate : manifests) have.push_back(platform_text(candidate.platform));
  return Error(Reason::kNotFound, "no match for platform " + platform_text(host) +
                                      " in manifest: it offers " +
                                      (have.empty() ? "none" : excerpt(join(have, ", "), 1000)));
}

std::vector<std::string> chain_ids(const std::vector<std::string>& diff_ids) {
  std::vector<std::string> out;
  for (const auto& id : diff_ids) out.push_back(out.empty() ? id : sha256_digest(out.back() + " " + id));
  return out;
}

std::optional<std::string> architecture_mismatch(const std::string& name, const ImageInfo& image) {
  const auto parts = split(image.platform, '/');
  if (parts.size() < 2) return std::nullopt;
  const Platform host = host_platform();
  Platform built = normalized(
      {std::string(parts[0]), std::string(parts[1]), parts.size() > 2 ? std::string(parts[2]) : ""});
  if (built.architecture == "amd64") built.variant.clear();  // mk does not know the level of the processor
  if (platform_rank(built, host) > 0) return std::nullopt;
  return "image \"" + name + "\" is built for " + image.platform + ", but this node is " +
         platform_text(host);
}

}  // namespace mk::runtime
