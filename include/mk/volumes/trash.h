#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/volumes/scratch.h"
#include "mk/volumes/trash_entry.h"

namespace mk::volumes {

class TrashDirectory;

// The trash of a node, which has a directory beside the volumes on each disk. All its state is in files, so
// copies of this object are equivalent. All methods block, and any thread may call them.
class Trash {
 public:
  struct Options {
    std::string data_dir = {};                   // the kubelet's
    std::string storage = {};                    // the node's directory for volumes
    std::int64_t retention = kDefaultRetention;  // for volumes that state none
    // Runs on the caller's thread: with "" if there may be a new entry, or with the text of an event.
    std::function<void(std::string)> notify = {};
  };
  explicit Trash(Options options) : options_(std::move(options)) {}

  // Keeps the claim for the volume's later entries. It writes only if the claim has changed.
  Result<void> keep_claim(const api::Object& volume, const api::Object& claim) const;
  Result<void> forget_claim(std::string_view volume) const;
  // Creates the trash directory in `base` in advance, so that put() needs no free space.
  Result<void> prepare(const std::string& base) const;
  // In seconds. A malformed annotation expires nothing.
  std::int64_t retention_of(const api::Object& volume) const;
  // The entry for the volume's data at `path`, which this measures.
  TrashEntry describe(const api::Object& volume, const std::string& path, TrashReason reason) const;
  // Renames `name` in `parent` into the trash directory of `base`, and returns its new path.
  Result<std::string> put(const std::string& base, int parent, const std::string& name,
                          const TrashEntry& entry) const;

  // Oldest first. The entries of a disk or a mirrored volume are absent while it is not mounted.
  // With a path, only those on its file system. The entries are brief, as for a TrashQuery.
  std::vector<TrashEntry> list(const std::string& path = "") const;
  // The answer of the route.
  std::string page(const TrashQuery& asked) const;
  Result<TrashEntry> find(const std::string& id) const;

  // Pins the entry for `holder`, and returns a directory that can be renamed to a neighbour of `scratch`: the
  // entry's own data, or else a copy at `scratch`/tree/data. kConflict: the entry has another holder.
  Result<std::string> recover(const std::string& id, const std::string& holder, const Scratch& scratch) const;
  // Removes all pins of the holder, which needs no free space. `path` is as for list().
  Result<void> release(const std::string& holder, const std::string& path = "") const;

  // The sources of moves and the outdated replicas, which may have a better copy in their volume.
  std::vector<TrashEntry> superseded() const;
  // Names those whose volume is known to have its data. They give way before the other entries.
  Result<void> set_better_copies(const std::vector<std::string>& ids) const;

  // The bytes that make_room() could add to the free space of the file system of `path`.
  std::int64_t reclaimable(const std::string& path) const;
  // Deletes entries until `bytes` are available there. kServiceUnavailable: all of them would not
  // suffice, so none was deleted.
  Result<void> make_room(const std::string& path, std::int64_t bytes) const;
  struct Freed {
    std::int64_t bytes = 0, inodes = 0;
  };
  // Deletes entries until that much is available there, or none is left: those with a better copy, and then
  // the oldest.
  Result<Freed> free_up(const std::string& path, std::int64_t bytes, std::int64_t inodes) const;
  // kConflict: the entry is pinned.
  Result<void> purge(const std::string& id) const;
  // The directories that have, or may get, a trash.
  std::vector<std::string> bases() const;

 private:
  friend class TrashCollector;
  std::string state_file(std::string_view name) const;
  std::vector<std::string> recorded_bases() const;
  // With a path, only those on its file system.
  std::vector<TrashDirectory> directories(const std::string& path = "") const;
  Result<TrashDirectory> directory_of(const std::string& id, const std::string& path = "") const;
  void notify(std::string event = "") const;

  Options options_;
};

// Whether a rename can lead from one directory into the other. Blocking.
bool is_same_mount(const std::string& first, const std::string& second);

}  // namespace mk::volumes
