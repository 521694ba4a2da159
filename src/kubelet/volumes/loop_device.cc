#include "volumes/loop_device.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>

#include <set>

#include "files/fs.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

constexpr char kNotes[] = "/loops";
constexpr int kTries = 20;  // others may take the free device first

std::string device_of(const std::string& path) {
  const std::string file = real_path(path);  // as the kernel names it
  for (const auto& name : names_in("/sys/block")) {
    if (!name.starts_with("loop")) continue;
    const auto backing = read_file("/sys/block/" + name + "/loop/backing_file");
    if (backing.ok() && trim(*backing) == file) return "/dev/" + name;
  }
  return "";
}

Result<std::string> attach(const std::string& file) {
  const UniqueFd control(::open("/dev/loop-control", O_RDWR | O_CLOEXEC)),
      backing(::open(file.c_str(), O_RDWR | O_CLOEXEC));
  if (!control) return sys_error("open", "/dev/loop-control");
  if (!backing) return sys_error("open", file);
  for (int i = 0; i < kTries; ++i) {
    const int number = ::ioctl(control.get(), LOOP_CTL_GET_FREE);
    if (number < 0) return sys_error("find a free loop device for", file);
    const std::string path = "/dev/loop" + std::to_string(number);
    const UniqueFd device(::open(path.c_str(), O_RDWR | O_CLOEXEC));
    loop_config config{};
    config.fd = static_cast<__u32>(backing.get());
    if (device && ::ioctl(device.get(), LOOP_CONFIGURE, &config) == 0) return path;
    if (errno != EBUSY && errno != ENXIO) return sys_error("attach a loop device to", file);
  }
  return Error(Reason::kServiceUnavailable, "all loop devices are in use");
}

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
  MK_TRY(write_file(pod_folder + kNotes + "/" + volume, file));
  if (auto device = device_of(file); !device.empty()) return device;
  return attach(file);
}

void detach_loop_devices(const std::string& pods_folder, const std::string& uid) {
  auto files = files_of(pods_folder + "/" + uid);
  if (files.empty()) return;
  for (const auto& other : names_in(pods_folder))
    if (other != uid)
      for (const auto& file : files_of(pods_folder + "/" + other)) files.erase(file);
  for (const auto& file : files) {
    const auto path = device_of(file);
    const UniqueFd device(path.empty() ? -1 : ::open(path.c_str(), O_RDWR | O_CLOEXEC));
    if (device) ::ioctl(device.get(), LOOP_CLR_FD, 0);  // when the last who has it open closes it
  }
}

}  // namespace mk::kubelet
