#include "images.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "bolt.h"
#include "mk/api/json.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::migration {
namespace {

constexpr const char *kMetadata = "/agent/containerd/io.containerd.metadata.v1.bolt/meta.db",
                     *kContent = "/agent/containerd/io.containerd.content.v1.content/blobs";

// Images of the components that mk always replaces.
bool is_own_image(std::string_view name) {
  for (const std::string_view own : {"docker.io/rancher/mirrored-pause", "docker.io/rancher/klipper-lb"})
    if (name.starts_with(own)) return true;
  return false;
}

// zigzag, as Go's binary.PutVarint writes it.
std::int64_t signed_varint(std::string_view bytes) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes.size() && i < 9; ++i)
    value |= std::uint64_t{static_cast<unsigned char>(bytes[i]) & 0x7fu} << (7 * i);
  return static_cast<std::int64_t>(value >> 1) ^ -static_cast<std::int64_t>(value & 1);
}

Result<void> read_image(const Bolt& file, std::string_view bucket, K3sImage& out) {
  return file.each_in(bucket, [&](std::string_view key, std::string_view value, bool) {
    if (key != "target") return ok();
    return file.each_in(value, [&out](std::string_view field, std::string_view text, bool) {
      if (field == "digest") out.digest = text;
      if (field == "mediatype") out.media_type = text;
      if (field == "size") out.size = signed_varint(text);
      return ok();
    });
  });
}

}  // namespace

std::vector<K3sImage> k3s_images(const std::string& k3s_data_dir) {
  std::vector<K3sImage> out;
  const auto file = Bolt::open(k3s_data_dir + kMetadata);
  if (!file.ok()) return out;
  const Bolt& bolt = **file;
  const auto read = bolt.each_at({"v1", "k8s.io", "images"},
                                 [&](std::string_view name, std::string_view bucket, bool) -> Result<void> {
                                   // Each image also has its id as a name.
                                   if (name.starts_with("sha256:") || is_own_image(name)) return ok();
                                   K3sImage image;
                                   image.name = name;
                                   MK_TRY(read_image(bolt, bucket, image));
                                   // A pull by tag, and k3s' import of an archive, also record NAME@DIGEST,
                                   // which sorts behind NAME:TAG.
                                   const auto at = name.find('@');
                                   const auto has_tag = [&](const K3sImage& other) {
                                     return other.digest == image.digest &&
                                            other.name.starts_with(std::string(name.substr(0, at)) + ":");
                                   };
                                   if (const auto tagged = std::ranges::find_if(out, has_tag);
                                       at != std::string_view::npos && tagged != out.end())
                                     tagged->alias = name;
                                   else if (!image.digest.empty())
                                     out.push_back(std::move(image));
                                   return ok();
                                 });
  if (!read.ok()) out.clear();
  return out;
}

Result<void> show_as_layout(const K3sImage& image, const std::string& k3s_data_dir,
                            const std::string& folder) {
  MK_TRY(make_dirs(folder, 0700));
  api::JsonObject annotations{{"io.containerd.image.name", api::text(image.name)}};
  api::JsonObject entry{{"mediaType", api::text(image.media_type)},
                        {"digest", api::text(image.digest)},
                        {"size", image.size},
                        {"annotations", std::move(annotations)}};
  api::JsonArray manifests;
  manifests.push_back(entry);
  entry["annotations"].as_object()["io.containerd.image.name"] = image.alias;
  if (!image.alias.empty()) manifests.push_back(std::move(entry));
  MK_TRY(write_file(folder + "/index.json", api::to_json(api::JsonObject{
                                                {"schemaVersion", 2}, {"manifests", std::move(manifests)}})));
  const std::string blobs = folder + "/blobs", content = k3s_data_dir + kContent;
  if (sys::symlink(content, blobs) != 0 && errno != EEXIST)
    return Error(Reason::kInternalError, "cannot make " + blobs + ": " + std::strerror(errno));
  return ok();
}

}  // namespace mk::migration
