#include <algorithm>
#include <map>

#include "images/archive.h"
#include "images/install.h"
#include "images/packed.h"
#include "mk/api/json.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

Result<void> keep_leased(ImageJob& job, const ArchivedImage& image) {
  std::vector<LeasedLayer> blobs;
  blobs.reserve(image.texts.size());
  for (const auto& text : image.texts) blobs.push_back({"", sha256_digest(text)});
  for (const auto& layer : image.layers) blobs.push_back({"", layer.digest});
  MK_TRY(job.lease.claim(blobs));
  return keep_packed(job.parts->blobs, image);
}

// Returns whether the layout has an image of the same name that suits this machine better.
bool is_for_other_platform(const Descriptor& entry, std::vector<Descriptor> entries) {
  if (entry.platform.architecture.empty()) return false;
  std::erase_if(entries, [&](const Descriptor& other) {
    return other.name != entry.name || other.platform.architecture.empty();
  });
  const auto best = choose_platform(entries, host_platform());
  return best.ok() && best->digest != entry.digest;
}

// What an entry of index.json means on this machine.
struct LayoutImage {
  std::vector<std::string> texts;  // the indexes, outermost first, then the manifest; each lists the next
  Manifest manifest;
  std::string config;
};

// Returns nullopt for a signature or another artifact. With `needs_layers`, all layers must be in the
// archive.
Result<std::optional<LayoutImage>> resolve_entry(const Archive& archive, const Descriptor& entry,
                                                 bool needs_layers) {
  LayoutImage out;
  MK_ASSIGN(std::string text, archive.verified(entry.digest));
  for (int depth = 0; depth < kIndexDepthMax && is_index(text); ++depth) {
    MK_ASSIGN(auto entries, parse_index(text));
    // An export of some platforms keeps the whole index.
    std::erase_if(entries, [&](const Descriptor& each) { return !archive.has_blob(each.digest); });
    MK_ASSIGN(const Descriptor chosen, choose_platform(entries, host_platform()));
    out.texts.push_back(std::move(text));
    MK_ASSIGN(text, archive.verified(chosen.digest));
  }
  MK_ASSIGN(out.manifest, parse_manifest(text));
  if (is_artifact(out.manifest)) return std::optional<LayoutImage>();
  out.texts.push_back(std::move(text));
  MK_ASSIGN(out.config, archive.verified(out.manifest.config.digest));
  for (const Descriptor& layer : out.manifest.layers)
    if (needs_layers) MK_TRY(archive.layer_path(layer));
  return std::optional(std::move(out));
}

Result<StoredImage> install_oci(ImageJob& job, const Archive& archive, const LayoutImage& source) {
  const Manifest& manifest = source.manifest;
  MK_ASSIGN(const ImageConfig config, parse_config(source.config));
  if (config.diff_ids.size() != manifest.layers.size())
    return Error(Reason::kInvalid, "the image's manifest and config disagree about the number of layers");
  // What a layer unpacks to is checked against the config, which makes a check of the packed form needless.
  const FetchLayer fetch = [&](std::size_t i) { return archive.layer_path(manifest.layers[i]); };
  MK_ASSIGN(StoredImage image, install_image(job, config, manifest.config.digest, fetch));
  image.manifest = sha256_digest(source.texts.back());
  if (job.parts->share) {
    ArchivedImage packed{source.texts, {}};
    packed.texts.push_back(source.config);
    for (std::size_t i = 0; i < manifest.layers.size(); ++i) {
      MK_ASSIGN(std::string path, fetch(i));
      MK_ASSIGN(packed.layers.emplace_back(), read_layer(std::move(path)));
    }
    MK_TRY(keep_leased(job, packed));
  }
  return image;
}

Result<StoredImage> install_docker(ImageJob& job, const Archive& archive, const api::Json& item,
                                   const std::string& config_text) {
  MK_ASSIGN(const ImageConfig config, parse_config(config_text));
  const auto& layers = api::list(item, "Layers");
  if (layers.size() != config.diff_ids.size())
    return Error(Reason::kInvalid,
                 "manifest.json and the image's config disagree about the number of layers");
  const FetchLayer fetch = [&](std::size_t i) -> Result<std::string> {
    const auto* path = layers[i].is_string() ? archive.find(std::string(layers[i].get_string())) : nullptr;
    if (path == nullptr) return Error(Reason::kInvalid, "the archive lacks a layer that manifest.json names");
    return *path;
  };
  MK_ASSIGN(StoredImage image, install_image(job, config, sha256_digest(config_text), fetch));
  if (job.parts->share) {
    ArchivedImage packed;
    for (std::size_t i = 0; i < layers.size(); ++i) {
      MK_ASSIGN(std::string path, fetch(i));
      MK_ASSIGN(packed.layers.emplace_back(), read_layer(std::move(path)));
    }
    const std::string manifest = make_manifest(config_text, packed.layers);
    image.manifest = sha256_digest(manifest);
    packed.texts = {manifest, config_text};
    MK_TRY(keep_leased(job, packed));
  }
  return image;
}

struct ImportedImage {
  StoredImage stored;
  std::vector<std::string> digests;  // of the indexes and the manifest that lead to it, outermost first
};

void add_once(std::vector<std::string>& list, std::string text) {
  if (std::ranges::find(list, text) == list.end()) list.push_back(std::move(text));
}

// A digest in the name counts only if it is among those that the archive's content has proved.
Result<void> add_name(ImportedImage& image, const std::string& name) {
  MK_ASSIGN(const Reference reference, parse_reference(name));
  ImageInfo& info = image.stored.info;
  if (!reference.tag.empty()) add_once(info.names, reference.tagged());
  for (const auto& digest : image.digests) add_once(info.digests, reference.name() + "@" + digest);
  if (!reference.digest.empty() && std::ranges::count(image.digests, reference.digest) == 0)
    Log("kubelet").warn(
        "the image will not run under this digest, because the archive lacks that manifest; copy the image "
        "with `skopeo copy --all --preserve-digests` to an oci-archive",
        "image", name);
  return ok();
}

bool has_name(const ImportedImage& image, const std::string& name) {
  const auto reference = parse_reference(name);
  if (!reference.ok()) return false;
  const ImageInfo& info = image.stored.info;
  return std::ranges::count(info.names, reference->tagged()) != 0 ||
         std::ranges::count(info.digests, reference->name() + "@" + reference->digest) != 0;
}

// Adds what manifest.json has beyond the archive's OCI layout: further tags, or whole images.
Result<void> add_docker_images(ImageJob& job, const Archive& archive, const std::string& name,
                               std::vector<ImportedImage>& images) {
  MK_ASSIGN(const std::string text, archive.content("manifest.json"));
  MK_ASSIGN(const api::Json json, parse_document(text));
  if (!json.is_array()) return Error(Reason::kInvalid, "manifest.json is not a list of images");
  const bool has_layout = !images.empty();
  for (const auto& item : json.get_array()) {
    auto names = name.empty() ? api::strings(item, "RepoTags") : std::vector{name};
    // The layout's choice stands: manifest.json lists only the platform of the machine that wrote it.
    std::erase_if(names, [&](const std::string& each) {
      return has_layout &&
             std::ranges::any_of(images, [&](const auto& image) { return has_name(image, each); });
    });
    if (has_layout && names.empty()) continue;
    MK_ASSIGN(const std::string config, archive.content(std::string(api::str(item, "Config"))));
    const std::string id = sha256_digest(config);
    auto image = std::ranges::find_if(images, [&](const auto& each) { return each.stored.info.id == id; });
    if (image == images.end()) {
      image = images.emplace(images.end());
      MK_ASSIGN(image->stored, install_docker(job, archive, item, config));
      if (!image->stored.manifest.empty()) image->digests = {image->stored.manifest};
    }
    image->stored.info.pinned = true;
    for (const auto& each : names) MK_TRY(add_name(*image, each));
  }
  return ok();
}

Result<void> add_layout_images(ImageJob& job, const Archive& archive, const std::string& name,
                               std::vector<ImportedImage>& images) {
  MK_ASSIGN(const std::string text, archive.content("index.json"));
  MK_ASSIGN(const auto entries, parse_index(text));
  const bool has_fallback = archive.find("manifest.json") != nullptr;
  std::map<std::string, std::size_t> installed;  // positions in `images`, by the digest of their entry
  for (const auto& entry : entries) {
    if (is_for_other_platform(entry, entries)) continue;
    if (!installed.contains(entry.digest)) {
      auto resolved = resolve_entry(archive, entry, has_fallback);
      if (!resolved.ok() && !has_fallback) return std::move(resolved).error();
      if (!resolved.ok())
        Log("kubelet").warn(
            "an entry of index.json is unusable, so its image is taken from manifest.json and will not run "
            "under its digest",
            "image", entry.name, "error", resolved.error().message());
      if (!resolved.ok() || !*resolved) continue;
      LayoutImage& source = **resolved;
      // Some programs write a registry's multi-platform index as index.json itself.
      if (entries.size() > 1 && entry.name.empty() && !entry.platform.architecture.empty())
        source.texts.insert(source.texts.begin(), text);
      installed[entry.digest] = images.size();
      ImportedImage& image = images.emplace_back();
      MK_ASSIGN(image.stored, install_oci(job, archive, source));
      for (const auto& each : source.texts) image.digests.push_back(sha256_digest(each));
    }
    ImportedImage& image = images[installed[entry.digest]];
    image.stored.info.pinned = true;
    if (!name.empty() || !entry.name.empty()) MK_TRY(add_name(image, name.empty() ? entry.name : name));
  }
  return ok();
}

Result<std::vector<StoredImage>> import_from(ImageJob& job, const std::string& folder,
                                             const std::string& tarball, const std::string& name) {
  MK_TRY(make_dirs(folder, 0700));
  Archive archive(folder, Archive::Files::kNumbered);
  MK_TRY(archive.read(tarball, job.counter));
  job.counter.received = 0;
  job.counter.total = archive.total_size();
  job.counter.is_unpacking = true;
  const bool is_layout = archive.find("index.json") != nullptr,
             is_docker = archive.find("manifest.json") != nullptr;
  // Docker and containerd write both forms, and only the layout has the registry's digests.
  std::vector<ImportedImage> images;
  if (is_layout) MK_TRY(add_layout_images(job, archive, name, images));
  if (is_docker) MK_TRY(add_docker_images(job, archive, name, images));
  std::vector<StoredImage> out;
  out.reserve(images.size());
  for (auto& image : images) out.push_back(std::move(image.stored));
  return out;
}

}  // namespace

Result<std::vector<StoredImage>> import_images(ImageJob& job, const std::string& tarball,
                                               const std::string& name) {
  MK_TRY(job.lease.open(job.parts->dir, tarball));
  const std::string folder = job.parts->layers.dir() + "/" + job.lease.scratch_name();
  job.relatives = find_relatives(job.parts->layers, job.parts->dir + "/index", [](const StoredImage& image) {
    return image.info.pinned || image.is_replaced_import;
  });
  auto result = import_from(job, folder, tarball, name);
  auto removed = remove_tree(folder);
  if (!result.ok()) return std::move(result).error().wrap("import " + tarball);
  MK_TRY(removed);
  if (result->empty()) return Error(Reason::kInvalid, "import " + tarball + ": it holds no image");
  for (const auto& image : *result)
    if (image.info.names.empty() && image.info.digests.empty())
      return Error(Reason::kInvalid, "import " + tarball + ": an image in it has no name; give one");
  return result;
}

}  // namespace mk::runtime
