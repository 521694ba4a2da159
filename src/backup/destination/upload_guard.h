#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "destination/file_store.h"
#include "mk/base/ids.h"
#include "mk/restic/format.h"
#include "mk/restic/node_job.h"

namespace mk::backup {

// Stores what a node adds to one repository in one job, unless restic would then read an earlier snapshot
// differently or not at all. README.md here has the rules. It reads nothing before the first upload. All
// methods block, and an error is a failure of the destination.
class UploadGuard {
 public:
  // `scratch` is a private directory.
  UploadGuard(const FileStore& store, std::string repository, std::string password, std::string_view tags,
              std::string scratch);

  // `name` must be the SHA-256 of `file`. A refusal has the status 400, and the reason as its body.
  Result<restic::FileResponse> add(const std::string& type, const std::string& name, const std::string& file);
  Result<restic::FileResponse> remove_lock(const std::string& name);
  // Removes the job's packs that no index names, and then its locks.
  Result<void> clean_up();

  // The ids of the repository's blobs take 8 bytes each. They are read again when they are needed.
  std::size_t known_ids() const { return known_ ? known_->size() : 0; }
  void drop_known_ids() { known_.reset(); }

 private:
  using Refusal = std::string;  // "": the file is accepted
  struct Pack {
    std::string digest;  // of its blobs
    bool is_stored = false;
  };

  Result<Refusal> admit_pack(const std::string& name, const std::string& file);
  Result<Refusal> admit_index(const std::string& name, const std::string& file);
  Result<Refusal> admit_snapshot(const std::string& name, const std::string& file);
  Result<Refusal> admit_lock(const std::string& name, const std::string& file);
  Result<std::string> blobs_read_by_restic(const std::string& name, const std::string& index) const;
  Result<void> load_key();
  Result<void> load_known_ids();
  std::uint64_t short_id(const restic::Blob& blob) const;
  bool is_known(const restic::Blob& blob) const;

  const FileStore& store_;
  const std::string repository_, password_, scratch_;
  std::vector<std::string> tags_;
  std::optional<restic::MasterKey> key_;
  std::string key_name_, key_file_;
  // With a new salt in each job, a collision of short ids cannot be prepared and does not recur.
  const std::string salt_ = random_token(16);
  std::optional<std::vector<std::uint64_t>> known_;  // sorted
  std::map<std::string, Pack> unindexed_;
  std::set<std::string> indexes_, snapshots_, locks_;
};

// A repository with more blobs takes no upload from an agent. restic would need about a gigabyte for it.
inline constexpr std::size_t kKnownIdsMax = 16 << 20;

std::string path_in(const std::string& repository, const std::string& type, const std::string& name);

}  // namespace mk::backup
