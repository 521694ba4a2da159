#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/instance/options.h"

namespace mk::backup {

// The files of a destination, by their paths below it. restic reaches a destination by itself; mk uses this
// for the nodes that must not, and to tell a missing repository from a failure. All methods block.
class FileStore {
 public:
  struct File {
    std::string name;
    std::int64_t size = 0;
  };

  virtual ~FileStore() = default;
  virtual Result<std::string> read(
      const std::string& path) const = 0;  // kNotFound; at most restic::kFileMax bytes
  virtual Result<void> write(const std::string& path, const std::string& bytes) const = 0;  // atomic
  virtual Result<std::vector<File>> list(
      const std::string& directory) const = 0;                     // empty if it does not exist
  virtual Result<void> remove(const std::string& path) const = 0;  // It need not exist.

  Result<bool> has(const std::string& path) const {
    const auto file = read(path);
    return file.ok() || file.error().is(Reason::kNotFound) ? Result<bool>(file.ok()) : file.error();
  }
};

std::shared_ptr<FileStore> make_directory_store(std::string root);
// `scratch` is a private directory for files in transit.
std::shared_ptr<FileStore> make_bucket_store(instance::S3Settings settings, std::string scratch);
// `options` are those that ssh and sftp share.
std::shared_ptr<FileStore> make_sftp_store(std::vector<std::string> options, std::string host,
                                           std::string root, std::string scratch);

}  // namespace mk::backup
