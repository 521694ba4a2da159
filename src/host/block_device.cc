#include "mk/host/block_device.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::host {

std::string device_name(std::string_view number) {
  const std::string about = read_file(fmt::format("/sys/dev/block/{}/uevent", number)).value_or("");
  for (const auto line : split(about, '\n')) {
    if (line.starts_with("DEVNAME=")) return "/dev/" + std::string(line.substr(8));
  }
  return std::string(number);
}

std::string device_of(const std::string& path) {
  struct stat info;
  if (sys::stat(path, &info) != 0) return "";
  return device_name(fmt::format("{}:{}", major(info.st_dev), minor(info.st_dev)));
}

}  // namespace mk::host
