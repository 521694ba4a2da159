#include "mk/runtime/file_archive.h"

#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utility>

#include "images/registry_client.h"
#include "images/tar_reader.h"
#include "mk/base/finding.h"
#include "mk/base/sys_error.h"
#include "mk/host/fs.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

class MemorySink final : public BlobSink {
 public:
  std::int64_t size() const override { return std::ssize(bytes); }
  Result<void> restart() override { return bytes.clear(), ok(); }
  Result<void> write(std::string_view more) override { return bytes += more, ok(); }

  std::string bytes;
};

Result<DownloadedArchive> download_layer(RegistryClient& client, const std::string& version,
                                         const ArtifactRequest& request) {
  MK_ASSIGN(std::string digest, client.look_up(version));
  if (digest == request.known_tag) return DownloadedArchive{std::move(digest), std::nullopt};
  MK_ASSIGN(const FetchedManifest fetched, client.manifest(digest));
  MK_ASSIGN(const Manifest manifest, parse_manifest(fetched.body));
  if (manifest.layers.size() != 1)
    return Error(Reason::kInvalid, "the artifact must have exactly one layer, which is a compressed tar");
  const Descriptor& layer = manifest.layers.front();
  if (std::cmp_greater(layer.size, request.bytes_max))
    return Error(Reason::kInvalid, fmt::format("the artifact has more than {} MiB", request.bytes_max >> 20));
  MemorySink sink;
  PullCounter counter;
  MK_TRY(client.receive(layer, sink, counter));
  if (sha256_digest(sink.bytes) != layer.digest)
    return Error(Reason::kInvalid, "the artifact's layer does not have its digest");
  return DownloadedArchive{std::move(digest), std::move(sink.bytes)};
}

Result<UniqueFd> file_in_memory(std::string_view content) {
  UniqueFd out(::memfd_create("archive", MFD_CLOEXEC));
  if (!out || !write_fully(out.get(), content) || ::lseek(out.get(), 0, SEEK_SET) != 0)
    return sys_error("write", "a file in memory");
  return out;
}

Result<std::string> content_of_entry(TarReader& tar, std::size_t size) {
  MK_ASSIGN(const UniqueFd unused, file_in_memory(""));
  DiskGrant room("/proc", Reserve::kStore, "reading");  // No disk is used, and /proc refuses nothing.
  std::string out(size, '\0');
  const auto take = [&out](std::uint64_t offset, std::string_view bytes) {
    out.replace(offset, bytes.size(), bytes);
    return false;
  };
  MK_TRY(tar.copy_to(unused.get(), room, take));
  return out;
}

}  // namespace

Result<DownloadedArchive> download_artifact(const ArtifactRequest& request) {
  MK_ASSIGN(const Reference reference, parse_reference(request.reference));
  MK_ASSIGN(Registries registries, Registries::load(request.registries_yaml));
  if (!request.uses_default_endpoint) registries.disable_default_endpoint();
  const net::Curl transport({limits::kRegistryResponse, "the source"});
  Result<DownloadedArchive> out =
      Error(Reason::kServiceUnavailable,
            "registries.yaml gives it no endpoint with verified TLS, and it is not signed");
  for (const Endpoint& endpoint : registries.endpoints(reference)) {
    const bool has_tls = endpoint.base.starts_with("https://") && !endpoint.tls.insecure_skip_verify;
    if (request.needs_tls && !has_tls) continue;
    Endpoint guarded = endpoint;
    guarded.tls.refuse_downgrade = true;
    const auto auth = endpoint.auth.empty() ? std::nullopt : std::optional(endpoint.auth.front());
    RegistryClient client(transport, std::move(guarded), auth, reference.registry);
    out = download_layer(client, reference.version(), request);
    if (out.ok()) break;
  }
  return out;
}

Result<ArchiveFiles> read_archive_files(std::string_view archive, const ArchiveSelection& selection) {
  MK_ASSIGN(const UniqueFd input, file_in_memory(archive));
  if (is_uncompressed_tar(input.get())) return Error(Reason::kInvalid, "the archive must be compressed");
  TarReader tar;
  MK_TRY(tar.start(input.get(), "the archive"));
  const Error too_much(Reason::kInvalid,
                       fmt::format("the archive has more than {} files to read, or more than {} MiB of them",
                                   selection.files_max, selection.bytes_max >> 20));
  ArchiveFiles out;
  std::optional<std::string> root;
  for (std::size_t bytes = 0;;) {
    MK_ASSIGN(const auto entry, tar.next());
    if (!entry) break;
    const std::string path = entry->path.substr(entry->path.starts_with("./") ? 2 : 0);
    for (auto at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1))
      out.files.erase(path.substr(0, at + 1));
    if (entry->type == S_IFDIR || entry->type == S_IFLNK) {
      const std::string folder = path.ends_with('/') ? path : path + "/";
      if (!path.empty() && selection.wants(folder)) out.files.emplace(folder, "");
      if (out.files.size() > selection.files_max) return too_much;
    }
    if (entry->type == S_IFDIR) continue;
    const std::string top = path.substr(0, path.find('/') + 1);
    root = root.value_or(top) == top ? top : "";
    if (!selection.wants(path)) continue;
    if (entry->type != S_IFREG || entry->hard_link)
      return Error(Reason::kInvalid, excerpt(path) + " is a link or a device, and must be a plain file");
    if (std::cmp_greater(entry->size, selection.file_bytes_max))
      return Error(Reason::kInvalid,
                   fmt::format("{} has more than {} MiB", excerpt(path), selection.file_bytes_max >> 20));
    bytes += static_cast<std::size_t>(entry->size) + path.size();
    if (bytes > selection.bytes_max || out.files.size() >= selection.files_max) return too_much;
    MK_ASSIGN(out.files[path], content_of_entry(tar, static_cast<std::size_t>(entry->size)));
  }
  MK_TRY(tar.finish());
  out.root = root.value_or("");
  return out;
}

}  // namespace mk::runtime
