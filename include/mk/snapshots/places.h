#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mk/snapshots/bucket.h"
#include "mk/snapshots/snapshot_file.h"
#include "mk/snapshots/snapshots.h"
#include "mk/store/disk.h"

namespace mk::snapshots {

// Where snapshots lie: the folder, and the bucket if there is one. Blocking.
class Places {
 public:
  static Result<Places> open(const instance::Options& options,
                             std::shared_ptr<std::atomic<bool>> stop = nullptr);
  // The folder alone, which is usable whatever the S3 settings are.
  static Places local(const instance::Options& options);

  const std::string& folder() const { return folder_; }
  // For files in the making: private, and not seen as snapshots.
  std::string scratch() const { return folder_ + "/.partial"; }
  const std::optional<Bucket>& bucket() const { return bucket_; }
  store::Disk& disk() const { return *disk_; }

  Result<std::vector<Snapshot>> here() const;
  Result<std::vector<Snapshot>> in_bucket() const;
  // Both need a bucket. upload() copies a snapshot of the folder, and returns its location in the bucket.
  Result<std::string> upload(const std::string& name) const;
  Result<void> download(const std::string& name, store::File& into) const;
  Result<void> remove(const Snapshot& snapshot) const;
  // Of here() or in_bucket(), all but the newest `keep` whose names are the prefix and a number; returns what
  // went. Only this cluster's snapshots are counted and deleted, not those of k3s or of another cluster. A
  // `keep` of 0 keeps all. The snapshot `newest` stays, although a wrong clock gave others later times.
  Result<std::vector<Snapshot>> prune(Result<std::vector<Snapshot>> all, const std::string& prefix,
                                      std::size_t keep, const std::string& newest = "") const;
  // Of here() or in_bucket(), the newest snapshot of a cluster that this one may have taken the place of: one
  // that this node's name has saved, or any while this cluster has saved none there.
  Result<std::optional<Snapshot>> find_predecessor(Result<std::vector<Snapshot>> all,
                                                   const std::string& node) const;

 private:
  Places() = default;
  Bucket bucket_of(const Snapshot& snapshot) const;
  // nullopt: it is no snapshot that this release can read.
  Result<std::optional<SnapshotFacts>> facts_of(const Snapshot& snapshot) const;
  bool is_own(const std::optional<SnapshotFacts>& facts) const;

  std::string folder_;
  std::vector<std::string> own_clusters_;  // the ids that this data directory has had
  std::optional<Bucket> bucket_;
  std::shared_ptr<store::Disk> disk_ = store::make_real_disk();
};

// The cluster ids that a data directory had before its resets and restores, the newest last. A restore on
// another machine does not inherit them, because the cluster that saved the snapshot may still run.
std::vector<std::string> former_cluster_ids(const instance::DataDirectory& paths);

// How many snapshots of a kind the bucket keeps; 0: all.
std::size_t bucket_retention(const instance::Options& options);

}  // namespace mk::snapshots
