#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "mk/base/result.h"

// Small archives of files that are no images. They stay in memory. All functions block.
namespace mk::runtime {

struct DownloadedArchive {
  std::string tag;                   // It changes with the content, and may be "".
  std::optional<std::string> bytes;  // nullopt: the archive still has the known tag
};

struct ArtifactRequest {
  std::string reference, known_tag;
  std::string registries_yaml;
  bool uses_default_endpoint = true;
  bool needs_tls = true;
  std::size_t bytes_max = 0;
};
// Downloads the single layer of an artifact in a registry. kInvalid: it is not such an artifact.
Result<DownloadedArchive> download_artifact(const ArtifactRequest& request);

struct ArchiveSelection {
  std::function<bool(std::string_view path)> wants;
  std::size_t files_max = 0, file_bytes_max = 0, bytes_max = 0;
};
// A symbolic link or an empty directory may stand for files that the archive lacks. It counts as an empty
// file whose path ends with a slash.
struct ArchiveFiles {
  std::map<std::string, std::string> files;  // by path
  std::string root;                          // "shop-main/", if all entries are in that directory
};
// The tar must be compressed, because only that shows whether it is complete. Sandboxes decode it.
Result<ArchiveFiles> read_archive_files(std::string_view archive, const ArchiveSelection& selection);

}  // namespace mk::runtime
