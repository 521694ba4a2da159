#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"

namespace mk::kubelet {

// The node's files for backups. A backup or a restore also needs a private directory beside its volume, on
// that volume's file system. Each has a record here, by which it is found after a crash. All methods block.
class BackupScratch {
 public:
  enum class Kind { kStaging, kRestore };

  explicit BackupScratch(const std::string& data_dir) : root_(data_dir + "/backup") {}

  const std::string& root() const { return root_; }
  std::string cache() const { return root_ + "/cache"; }
  std::string view() const { return root_ + "/view"; }  // has the mount point "data"
  std::string pause_record() const { return root_ + "/paused"; }
  std::string owed_hooks() const { return root_ + "/hooks"; }
  std::string restored_images() const { return root_ + "/images"; }

  // Creates the directory in `parent` unless it is on record, and returns its path.
  Result<std::string> create(Kind kind, const std::string& volume, int parent) const;
  std::string path_of(Kind kind, const std::string& volume) const;  // "": there is none
  Result<void> remove(Kind kind, const std::string& volume) const;
  // Removes the directories that a job on another node has left in a mirrored volume's `parent`.
  Result<void> remove_unrecorded(const std::string& volume, const std::string& parent) const;
  std::vector<std::string> volumes(Kind kind) const;

 private:
  std::string records(Kind kind) const { return root_ + (kind == Kind::kStaging ? "/staging" : "/restore"); }

  std::string root_;
};

// In the directory of a restore: the snapshot that was downloaded completely, and the inode of its directory.
inline constexpr char kDownloadedMark[] = "/downloaded";

}  // namespace mk::kubelet
