#include "volumes/loop_device.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>

#include <set>

#include "mk/base/files.h"
#include "mk/base/loop_device.h"
#include "mk/base/real_path.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"

namespace mk::kubelet {
namespace {

constexpr char kNotes[] = "/loops";

std::set<std::string> files_of(const std::string& pod_folder) {
  std::set<std::string> out;
  for (const auto& volume : names_in(pod_folder + kNotes))
    if (const auto file = read_file(pod_folder + kNotes + "/" + volume); file.ok())
      out.insert(real_path(*file));
  return out;
}

}  // namespace

Result<std::string> attach_loop_device(const std::string& pod_folder, const std::string& volume,
                                       const std::string& file) {
  MK_TRY(make_dirs(pod_folder + kNotes));
  MK_TRY(write_file(pod_folder + kNotes + "/" + path_component(volume), file));
  if (auto device = find_loop_device(file); !device.empty()) return device;
  MK_ASSIGN(LoopDevice created, create_loop_device(file));
  return std::move(created.path);
}

void detach_loop_devices(const std::string& pods_folder, const std::string& uid) {
  auto files = files_of(pods_folder + "/" + uid);
  if (files.empty()) return;
  for (const auto& other : names_in(pods_folder))
    if (other != uid)
      for (const auto& file : files_of(pods_folder + "/" + other)) files.erase(file);
  for (const auto& file : files) {
    const auto path = find_loop_device(file);
    const UniqueFd device(path.empty() ? -1 : sys::open(path, O_RDWR | O_CLOEXEC));
    if (device) ::ioctl(device.get(), LOOP_CLR_FD, 0);  // when the last who has it open closes it
  }
}

}  // namespace mk::kubelet
