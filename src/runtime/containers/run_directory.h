#pragma once

#include <string>

#include "mk/base/result.h"
#include "mk/runtime/node_runtime.h"

namespace mk::runtime {

// The directories of the pods and of the OCI runtime's state, which hold the containers' environment and so
// their Secrets. Where the run directory is on a disk, they are links into the memory directory. Running
// supervisors and earlier releases thus find them at the same paths. All methods block.
class RunDirectory {
 public:
  explicit RunDirectory(const NodeRuntimeOptions& options)
      : run_dir_(options.run_dir), memory_dir_(options.memory_dir), data_dir_(options.data_dir) {}

  enum class RuntimeState { kUnchanged, kMoved };
  // Removes the state of an earlier boot, and moves what an earlier release has written off the disk.
  Result<RuntimeState> prepare() const;

  Result<void> create_pod(const std::string& sandbox) const;
  Result<void> remove_pod(const std::string& sandbox) const;

 private:
  // `path` is relative to both directories, and begins with a slash.
  Result<void> place(const std::string& path) const;
  Result<void> remove(const std::string& path) const;
  bool is_on_disk(const std::string& path) const;

  std::string run_dir_, memory_dir_, data_dir_;
};

}  // namespace mk::runtime
