#include <future>
#include <thread>

#include "copy_worker.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/mirror/mirrors.h"
#include "mk/rt/process.h"
#include "tool.h"

namespace mk::mirror {
namespace {

constexpr auto kShutdownPoll = std::chrono::milliseconds(200);
constexpr int kDownAttempts = 25;

// The unmount freezes if the peer shuts down first, and no process is left that could write the record.
Result<void> shut_down_copy(const Resource& resource, const FileSystem& file_system) {
  const auto status = resource.status();
  if (!status.ok() || !*status) return ok();
  MK_ASSIGN(const auto users, file_system.users());
  kill_pods(users);
  auto unmounted =
      std::async(std::launch::async, [&file_system] { return file_system.unmount_everywhere(); });
  Result<void> done;
  for (int attempt = 0; attempt < kDownAttempts;) {
    const bool is_unmounted = unmounted.wait_for(kShutdownPoll) == std::future_status::ready;
    if (const auto now = resource.status(); now.ok() && *now && (*now)->device.is_frozen)
      done = resource.fail_io();
    if (!is_unmounted) continue;
    done = resource.demote();
    if (done.ok()) return resource.down();
    ++attempt;
    std::this_thread::sleep_for(kShutdownPoll);
  }
  return done;
}

}  // namespace

std::string copies_directory(const std::string& storage_path) {
  return storage_path + "/.mirrored";
}

Result<void> check_host() {
  for (const char* name : {"drbdsetup", "drbdmeta", "mkfs.ext4", "e2fsck", "resize2fs"})
    if (rt::find_program(name).empty())
      return Error(Reason::kNotFound, std::string(name) + " is not installed");
  if (!file_exists("/proc/drbd")) (void)run_tool({"modprobe", "-q", "drbd"});
  const std::string version = read_file("/proc/drbd").value_or("");
  if (version.empty()) return Error(Reason::kInvalid, "the kernel module drbd cannot be loaded");
  if (!version.starts_with("version: 8.4."))
    return Error(Reason::kInvalid,
                 "the kernel module drbd is not of version 8.4, the only one that mk supports");
  if (sys::access(kHelperParameter, W_OK) != 0)
    return Error(Reason::kInvalid, "mk may not configure the kernel module drbd");
  return ok();
}

Result<void> shut_down(const std::string& storage_path) {
  const std::string directory = copies_directory(storage_path);
  if (!file_exists(directory)) return ok();
  Result<void> done;
  for (const CopyName& name : copies_in(directory))
    if (auto one = shut_down_copy(Resource(directory, name), FileSystem(name)); !one.ok())
      done = std::move(one).error().wrap(name.volume);
  MK_TRY(done);
  restore_helper(directory);
  sys::rmdir(std::string(api::mirror::kMountRoot));
  return remove_port_filter();
}

}  // namespace mk::mirror
