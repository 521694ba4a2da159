#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "mk/restic/restic.h"

// Tells a damaged backup from other failures of a download, and restores what is left of it. All functions
// block.
namespace mk::kubelet {

struct LostFiles {
  std::int64_t count = 0;
  std::vector<std::string> names = {};  // the first ones, by shown_path(); that of a directory ends with "/"

  static void fields(auto&& field) {
    field("count", &LostFiles::count);
    field("names", &LostFiles::names);
  }
};

// Runs `restic restore` once, with these further flags.
using RestoreAttempt =
    std::function<Result<void>(const restic::Restic& program, std::vector<std::string> flags)>;

// Leaves each file of an earlier download in `tree` with one name. restic 0.17 to 0.19 replaces a changed
// file that has several names by an empty one, and then writes only the changed parts.
Result<void> remove_further_links(const std::string& tree);

// Loses no file: it fails instead.
Result<LostFiles> restore_whole(const restic::Restic& program, const RestoreAttempt& attempt);
// `tree` is the private directory that `attempt` fills. It ends up with complete files only.
Result<LostFiles> restore_readable(const restic::Restic& program, const std::string& snapshot,
                                   const std::string& tree, const RestoreAttempt& attempt);
// Whether one of the two has failed because the backup is damaged.
bool is_damage(const Error& error);

// A path of a snapshot as one line of bounded length, relative to the volume.
std::string shown_path(std::string_view path);

}  // namespace mk::kubelet
