#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "context/context.h"
#include "mk/base/unique_fd.h"
#include "mk/volumes/disks.h"

namespace mk::kubelet {

// The directory of a local-path volume. The node keeps a record of each in <data dir>/local-path, because
// the author of a PersistentVolume must not be able to choose what a kubelet deletes.
//
// A directory is removed only if its record says that it was created for this volume alone, and where. A
// volume whose class has nodePath or pathPattern names its base directory in an annotation, and its path is
// resolved below that directory without links. All methods block.
class LocalDirectory {
 public:
  LocalDirectory(const KubeletOptions& options, const api::Object& volume, volumes::MountTables tables = {});

  // Records a directory that k3s or an earlier release has created, or that was copied to this path. Returns
  // false if it must be repeated, because the directory is empty or its volume may be another machine's.
  Result<bool> enroll() const;
  // Creates the directory at its first use, writable for pods of any user, and enforces its quota. kNotFound:
  // the volume has had a directory, and an empty one would be a substitute.
  Result<void> make() const;
  // What the annotation mk.io/local-path-data should say now; "" before the first use.
  std::string_view observe() const;
  // Raises the quota of a directory that exists to the volume's capacity.
  Result<void> grow() const;
  // Renames the directory into the trash, unless it was not created for this volume alone.
  Result<void> remove(volumes::TrashReason reason) const;
  // Ends the volume on this node. A directory that stays is left over, unless it was adopted.
  Result<void> give_up(volumes::TrashReason reason) const;
  // Lets a later remove() succeed on a full disk.
  void prepare_trash() const;
  // Renames the directory in its place, and keeps its record, by which find_leftovers() reports it.
  Result<void> set_aside() const;
  // Removes the record.
  Result<void> forget() const;

  const std::string& path() const { return path_; }
  bool is_recorded() const { return state() != State::kUnknown; }
  // The directory exists. One that mk has not provisioned must also have an entry, because an operator
  // creates it.
  bool has_data() const;
  // For an empty directory that mk has not provisioned: it has had data and a pod on this machine.
  bool is_drained() const;
  // Its first pod will create it.
  bool awaits_creation() const;
  // Whether a restore of missing data has work. A tree without files of its own counts as data only if mk
  // created it for this volume.
  bool is_missing() const;
  std::string last_change() const;  // of any file in it, as RFC 3339; "" if it has none
  // The mount points inside the directory, and the directories of other volumes there that have files.
  std::set<std::string> inner_places() const;
  // Fails if files of the volume could be on a disk that the node does not see now.
  Result<void> check_visible() const;
  // Fails if the directory belongs on a disk that is not mounted.
  Result<void> check_disk() const;
  // For a volume that mk has not provisioned: checks its disk, and records that and where its path leads.
  Result<void> note_use(bool is_for_pod = true) const;
  Result<UniqueFd> open_parent(bool create) const;
  Result<UniqueFd> open_directory() const;
  // Opens the parent, and checks that its file system can take a restored directory.
  Result<UniqueFd> prepare_replacement() const;
  // Renames the volume's directory into the trash, and then `other` into its place. In
  // between, the entry is pinned for the volume, and a repeated call continues. At the end it releases the
  // volume's pins on that disk. kNotFound: `other` does not exist, and nothing has changed.
  Result<void> replace_with(const std::string& other) const;

 private:
  enum class State : char {
    kUnknown = '?',
    kCreating = 'c',
    kOwned = 'o',
    kFound = 'f',
    kAdopted = 'a',
    kDeleted = 'd'
  };
  State state() const;
  bool is_lost() const;
  Result<void> record(State state, const std::string& path = "") const;
  Result<void> disown_overlapping() const;
  Result<void> create() const;
  Result<void> blame_quota(Result<void> result) const;
  bool is_removable() const;
  std::string real_parent() const;
  Result<void> record_place(bool is_for_pod = false, bool is_restored = false) const;
  Result<void> check_inner_disks() const;
  std::string trash_base() const;

  volumes::Trash trash_;
  volumes::MountTables tables_;
  SharedBytes object_;
  std::string agent_directory_, records_, volume_, node_folder_, base_, path_, name_, reported_;
  std::optional<std::int64_t> quota_;  // in bytes
  bool is_provisioned_;                // by local-path
  bool is_adopted_;
  // Outside the data directory, the node's folder may be missing because its disk is not mounted. Only a new
  // volume or a move then creates it, because that disk may have the data of any other.
  bool may_create_folder_;
};

// The local-path volume that this node had before its move or conversion, as far as its record tells.
// Blocking.
api::Object recorded_volume(const KubeletOptions& options, const api::Object& moved);

// The directories that this node has records of, and that none of these volumes has. Sorted. Blocking.
std::vector<std::string> find_leftovers(const std::string& data_dir, const std::vector<api::Object>& volumes);

// Returns the repository of restic, or the directory of mk's state, that `path` lies in, or "".
std::string enclosing_store(const std::string& path, const std::string& agent_directory);

// The size that a local-path PersistentVolume is held to, if any.
std::optional<std::int64_t> volume_quota_of(const api::Object& volume);

}  // namespace mk::kubelet
