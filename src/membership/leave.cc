#include <fmt/format.h>

#include <cstdio>

#include "mk/base/files.h"
#include "mk/instance/health_notes.h"
#include "mk/membership/membership.h"
#include "mk/store/disk.h"

// `mk leave`. The data directory also holds volumes, images and the mounts of pods, so no advice of mk asks
// an operator to delete it or its agent directory.
namespace mk::membership {
namespace {

// Returns where the directory is now. It may hold the last copy of a cluster and of its snapshots.
Result<std::string> set_server_aside(const instance::DataDirectory& paths) {
  MK_TRY(make_dirs(paths.left_servers(), 0700));
  std::string aside;
  for (int number = 1; aside.empty() || file_exists(aside); ++number)
    aside = fmt::format("{}/{}", paths.left_servers(), number);
  const auto disk = store::make_real_disk();
  if (auto moved = disk->rename(paths.server(), aside); !moved.ok())
    return std::move(moved).error().wrap("if " + paths.server() +
                                         " is a mount point, move its content away instead");
  MK_TRY(disk->sync_dir(paths.left_servers()));
  return aside;
}

// A server keeps its node password, and with it the name of its node.
Result<void> leave_cluster(const instance::Options& options) {
  const instance::DataDirectory paths = options.paths();
  const bool is_server = !names_in(paths.server()).empty();
  if (!is_server && !file_exists(paths.node_password()))
    return Error(Reason::kNotFound,
                 options.data_dir +
                     " holds no membership that this user can read; --data-dir names another directory");
  instance::open_health_notes(options.data_dir);
  if (instance::own_health_notes().empty())
    return Error(Reason::kConflict, "mk runs with this data directory; stop it first");
  for (const std::string& path : {paths.offline_state(), paths.known_servers(), paths.membership()})
    MK_TRY(remove_tree(path));
  if (is_server) {
    MK_ASSIGN(const std::string aside, set_server_aside(paths));
    fmt::print("The store, keys, snapshots and manifests of this server are now in {}.\n", aside);
  } else {
    MK_TRY(remove_tree(paths.node_password()));
  }
  instance::set_health_note(instance::HealthNote::kFailure, "");
  std::puts("This machine keeps its volumes and images, and can join a cluster with --join and a token.");
  return ok();
}

}  // namespace

int leave(instance::Options options) {
  const auto left = leave_cluster(options);
  if (!left.ok()) fmt::print(stderr, "mk leave: {}\n", left.error().message());
  return left.ok() ? 0 : 1;
}

}  // namespace mk::membership
