#pragma once

#include <string>
#include <vector>

#include "mk/base/unique_fd.h"
#include "mk/volumes/scratch.h"

namespace mk::kubelet {

// The node's files for backups. A backup or a restore also needs a private directory beside its volume, on
// that volume's file system. Each has a record here, by which it is found after a crash. All methods block.
class BackupScratch {
 public:
  enum class Kind { kStaging, kRestore };

  explicit BackupScratch(const std::string& data_dir) : root_(volumes::Scratch::for_node_backups(data_dir)) {}

  const std::string& root() const { return root_.path(); }
  std::string cache() const { return root() + "/cache"; }
  std::string view() const { return root() + "/view"; }  // has the mount point "data"
  std::string pause_record() const { return root() + "/paused"; }
  std::string owed_hooks() const { return root() + kHooks; }
  std::string restored_images() const { return root() + kImages; }
  Result<void> remove_owed_hook(const std::string& pod) const { return root_.remove(kHooks + ("/" + pod)); }
  Result<void> remove_restored_images() const { return root_.remove(kImages); }

  // `beside`, or the root if that is closed or on a read-only disk.
  UniqueFd staging_parent(UniqueFd beside) const;
  // Creates the directory in `parent` unless it is on record.
  Result<volumes::Scratch> create(Kind kind, const std::string& volume, int parent) const;
  std::string path_of(Kind kind, const std::string& volume) const;  // "": there is none
  Result<void> remove(Kind kind, const std::string& volume) const;
  // Removes the directories that a job on another node has left in a mirrored volume's `parent`.
  Result<void> remove_unrecorded(const std::string& volume, const std::string& parent) const;
  std::vector<std::string> volumes(Kind kind) const;

 private:
  static constexpr char kHooks[] = "/hooks", kImages[] = "/images";
  static std::string records(Kind kind) { return kind == Kind::kStaging ? "/staging" : "/restore"; }

  volumes::Scratch root_;
};

// In the directory of a restore: the snapshot that was downloaded completely, and the inode of its directory.
inline constexpr char kDownloadedMark[] = "/downloaded";

}  // namespace mk::kubelet
