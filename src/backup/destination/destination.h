#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "destination/file_store.h"
#include "mk/restic/restic.h"

namespace mk::backup {

inline constexpr char kSiteRepository[] = "site";
inline constexpr char kSameDiskMark[] = ".mk-backup";  // The owner has chosen the disk of its directory.

// The parts of --backup-destination.
struct DestinationAddress {
  enum class Kind { kDirectory, kSftp, kS3 };
  Kind kind = Kind::kDirectory;
  std::string host = {};  // "USER@HOST", or the bucket
  std::string port = {}, path = {};

  static Result<DestinationAddress> parse(std::string_view text);
};

// A place with restic repositories: one for the site, and one for each volume and for each node's images.
// Each has a password of its own, so that a node learns only those of its data. All methods block.
class Destination {
 public:
  // `scratch` is a private directory. The destination has no password yet.
  static Result<Destination> open(const instance::Options& options, const std::string& text,
                                  const std::string& scratch);
  // A directory of this server, which needs no check of its disk.
  static Destination temporary(const std::string& directory, std::string password);

  const std::string& text() const { return text_; }
  bool is_temporary() const { return data_dir_.empty(); }
  const std::shared_ptr<FileStore>& store() const { return store_; }
  // Those of the site's repositories, by epoch. An empty one is unknown.
  const std::vector<std::string>& passwords() const { return passwords_; }
  void set_passwords(std::vector<std::string> passwords) { passwords_ = std::move(passwords); }
  std::size_t epoch() const { return passwords_.size() - 1; }  // the newest
  std::string password_of(const std::string& name) const;
  restic::Repository repository(const std::string& name) const;

  // The mount point and a fingerprint of the file system that holds a directory; both "" for other kinds.
  std::pair<std::string, std::string> disk() const;
  bool is_directory() const { return !directory_.empty(); }
  // False if the directory has kSameDiskMark.
  bool shares_disk_with(const std::string& path) const;
  // Only a directory tells this.
  bool is_full() const;
  // The bytes that a directory takes until it is full, but at least 1; 0 for other kinds.
  std::int64_t room() const;
  std::int64_t bytes_of(const std::string& name) const;  // of a repository in a directory
  // The end of a sentence on the shares that the backups and other files have of a directory's disk, or "".
  std::string describe_use() const;

  Result<bool> has(const std::string& name) const { return store_->has(name + "/config"); }
  // Fails for a directory that seems to be the mount point of a missing disk.
  Result<void> check_mounted() const;
  // The same, and fails for one that is full.
  Result<void> check_writable() const;
  // Creates the repository unless it exists.
  Result<void> ensure(const std::string& name, const std::shared_ptr<restic::Control>& control) const;

 private:
  std::string text_, directory_, data_dir_;
  restic::Repository root_;
  std::vector<std::string> passwords_{""};
  std::shared_ptr<FileStore> store_;
};

}  // namespace mk::backup
