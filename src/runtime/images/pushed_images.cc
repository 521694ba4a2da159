#include "mk/runtime/pushed_images.h"

#include <algorithm>

#include "images/manifest.h"
#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/host/digest.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

Platform parse_platform(const std::string& text) {
  auto parts = split(text, '/');
  parts.resize(3);
  return {std::string(parts[0]), std::string(parts[1]), std::string(parts[2])};
}

std::string repository_of(const PushedImage& image) {
  return image.image.substr(0, std::min(image.image.find('@'), image.image.rfind(':')));
}

}  // namespace

Result<void> check_manifest_digests(const std::vector<std::string>& digests) {
  if (!digests.empty() && digests.size() <= kPushedManifestsMax && std::ranges::all_of(digests, valid_digest))
    return ok();
  return Error(Reason::kInvalid,
               "an image needs the digests of 1 to " + std::to_string(kPushedManifestsMax) + " manifests");
}

Result<PushedImage> read_pushed_image(const api::Object& object) {
  MK_ASSIGN(PushedImage out, api::record::decode<PushedImage>(object.part("spec")));
  MK_TRY(check_manifest_digests(out.manifests));
  for (const PushedVersion& each : out.earlier) MK_TRY(check_manifest_digests(each.manifests));
  return out;
}

// The hash keeps names apart that differ only in the characters which an object's name cannot have.
std::string pushed_object_name(const std::string& image) {
  constexpr std::size_t kReadableMax = 48, kHashDigits = 16;
  std::string out = to_lower(image.substr(image.rfind('/') + 1).substr(0, kReadableMax));
  std::ranges::replace_if(
      out, [](char c) { return (c < 'a' || c > 'z') && (c < '0' || c > '9'); }, '-');
  return out + "-" + std::string(digest_hex(sha256_digest(image)).substr(0, kHashDigits));
}

Reference pushed_name(Reference reference) {
  if (reference.registry != "localhost") return reference;
  reference.registry = "docker.io";
  if (reference.repository.find('/') == std::string::npos) reference.repository.insert(0, "library/");
  return reference;
}

std::string version_name(const PushedImage& image) {
  return repository_of(image) + "@" + image.manifests.front();
}

std::vector<PushedImage> with_earlier_versions(const PushedImage& image) {
  std::vector<PushedImage> out{image};
  for (const PushedVersion& each : image.earlier) out.push_back({each, version_name({each, image.image})});
  return out;
}

bool is_pushed_as(const PushedImage& image, const Reference& reference) {
  const Reference wanted = pushed_name(reference);
  if (wanted.digest.empty()) return image.image == wanted.tagged();
  if (repository_of(image) != wanted.name()) return false;
  const auto has_digest = [&wanted](const PushedVersion& version) {
    return std::ranges::count(version.manifests, wanted.digest) > 0;
  };
  return has_digest(image) || std::ranges::any_of(image.earlier, has_digest);
}

std::optional<std::string> resolve_pushed(const std::vector<PushedImage>& images,
                                          const Reference& reference) {
  for (const PushedImage& each : images)
    if (is_pushed_as(each, reference))
      return pushed_name(reference).name() + "@" +
             (reference.digest.empty() ? each.manifests.front() : reference.digest);
  return std::nullopt;
}

std::vector<Reference> images_of_pod(const api::Json& pod) {
  std::vector<Reference> out;
  for (const char* field :
       {"spec.containers", "spec.initContainers", "spec.ephemeralContainers", "spec.volumes"})
    for (const api::Json& each : api::list(pod, field))
      for (const std::string_view name : {api::str(each, "image"), api::str(each, "image.reference")})
        if (auto reference = parse_reference(name); reference.ok()) out.push_back(std::move(*reference));
  return out;
}

std::string platform_of_architecture(const std::string& architecture) {
  return "linux/" + architecture + (architecture == "arm" ? "/v7" : "");
}

bool runs_on(const std::vector<std::string>& platforms, const std::string& architecture) {
  std::vector<Descriptor> offered;
  for (const std::string& each : platforms) {
    Platform& platform = offered.emplace_back().platform = parse_platform(each);
    if (platform.architecture == "amd64") platform.variant.clear();  // A Node does not tell its level.
  }
  return choose_platform(offered, parse_platform(platform_of_architecture(architecture))).ok();
}

}  // namespace mk::runtime
