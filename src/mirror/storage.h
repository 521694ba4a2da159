#pragma once

#include <cstdint>
#include <string>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"
#include "mk/volumes/disks.h"

// The disk and the file system that hold a node's copies. Everything blocks.
namespace mk::mirror {

class Storage {
 public:
  using Tables = volumes::MountTables;
  // The directory need not exist.
  Storage(std::string directory, const std::string& state_directory, Tables tables);

  // Fails if the directory belongs on a file system that is not mounted: one of /etc/fstab, or the one that
  // remember_mount() has last found.
  Result<void> check_mounted() const;
  void remember_mount() const;
  // Fails unless the file system is known to make each write to a synchronous file durable.
  Result<void> check_file_system() const;
  // The smallest sectors with which a device on this disk has direct I/O: 512 or 4096.
  int sector_bytes() const;

 private:
  std::string directory_, remembered_file_;
  Tables tables_;
};

// Reads blocks of api::mirror::kBlockBytes from a file that a loop device writes, bypassing the page cache.
class BlockReader {
 public:
  static Result<BlockReader> open(const std::string& path);
  Result<std::string> read(std::int64_t block) const;

 private:
  BlockReader(std::string path, UniqueFd file) : path_(std::move(path)), file_(std::move(file)) {}

  std::string path_;
  UniqueFd file_;
};

}  // namespace mk::mirror
