#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

// File systems that the node mounts for a pod with the programs of util-linux. All blocking, and fine when
// `target` is mounted already.
namespace mk::kubelet {

struct FileSystem {
  std::string type;  // "": what is there, or ext4 where nothing is
  std::vector<std::string> options;
  bool read_only = false;  // it is neither formatted nor repaired
};

// A device of the node; one without any file system or partitions gets a file system first.
Result<void> mount_device(const std::string& device, const FileSystem& wanted, const std::string& target);

// A directory of the node, with options such as noexec.
Result<void> bind_with_options(const std::string& directory, std::vector<std::string> options,
                               const std::string& target);

// Grows the file system of `device`, which is mounted at `target`, to the size of the device.
Result<void> grow_file_system(const std::string& device, const std::string& target);

struct NfsExport {
  std::string server, path;
  bool read_only = false;
};
Result<void> mount_nfs(const NfsExport& nfs, std::vector<std::string> options, const std::string& target);

}  // namespace mk::kubelet
