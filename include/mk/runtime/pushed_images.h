#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/api/types.h"
#include "mk/runtime/reference.h"

// The images that `mk images push` gives to the servers. mk/registry/registry.h describes the routes.
namespace mk::runtime {

inline constexpr char kPushPath[] = "/mk/v1/images";
inline const api::Gvr kPushedImages{"images.mk.io", "v1", "pushedimages"};
// A node lists all names before it starts a container.
inline constexpr std::size_t kPushedImagesMax = 500;
inline constexpr std::size_t kPushedManifestsMax = 64;  // of one image

// The content of one push.
struct PushedVersion {
  // The digests of its indexes and manifests. The first identifies the version, and leads to the others.
  std::vector<std::string> manifests = {};
  std::vector<std::string> platforms = {};  // "linux/arm/v7"
  std::int64_t bytes = 0;
  std::string user = {}, time = {};
  bool is_reverted = false;  // `mk images revert` has left it.

  static void fields(auto&& field) {
    field("manifests", &PushedVersion::manifests);
    field("platforms", &PushedVersion::platforms);
    field("bytes", &PushedVersion::bytes);
    field("user", &PushedVersion::user);
    field("time", &PushedVersion::time);
    field("reverted", &PushedVersion::is_reverted);
  }
};

// The spec of a PushedImage: a name, the version that it means, and those that it meant before.
struct PushedImage : PushedVersion {
  std::string image = {};                   // as pushed_name() has it, with a tag
  std::vector<PushedVersion> earlier = {};  // The newest comes first.

  static void fields(auto&& field) {
    field("image", &PushedImage::image);
    PushedVersion::fields(field);
    field("earlier", &PushedImage::earlier);
  }
};

// A manifest, a config or a layer.
struct PushedBlob {
  std::string digest = {};
  std::int64_t size = 0;

  static void fields(auto&& field) {
    field("digest", &PushedBlob::digest);
    field("size", &PushedBlob::size);
  }
};

// kInvalid: the list is empty or too long, or has a text that is no digest.
Result<void> check_manifest_digests(const std::vector<std::string>& digests);
Result<PushedImage> read_pushed_image(const api::Object& object);
std::string pushed_object_name(const std::string& image);

// Podman calls "localhost/notes" what Docker calls "notes", so both are one pushed name.
Reference pushed_name(Reference reference);
// "NAME@DIGEST", by which a manifest names the present version of the image, whatever is pushed later.
std::string version_name(const PushedImage& image);
// The image, and then each earlier version as an image whose name is its version_name().
std::vector<PushedImage> with_earlier_versions(const PushedImage& image);
// Whether a pod that names `reference` gets this image, or one of its earlier versions.
bool is_pushed_as(const PushedImage& image, const Reference& reference);
// "NAME@DIGEST" of the pushed image that a pod gets; nullopt: it gets none.
std::optional<std::string> resolve_pushed(const std::vector<PushedImage>& images, const Reference& reference);

// The images that a pod's containers and volumes name.
std::vector<Reference> images_of_pod(const api::Json& pod);

// `architecture` is that of a Node's status, such as "arm64".
bool runs_on(const std::vector<std::string>& platforms, const std::string& architecture);
std::string platform_of_architecture(const std::string& architecture);

}  // namespace mk::runtime
