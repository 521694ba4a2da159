#include "mk/base/process_memory.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "mk/base/files.h"
#include "mk/base/heap.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk {
namespace {

class KernelMemoryMeter final : public MemoryMeter {
 public:
  std::size_t used() override {
    const auto now = Clock::now();
    if (now < next_read_) return used_;
    next_read_ = now + std::chrono::milliseconds(5);
    char text[128];
    const ssize_t size = ::pread(statm_.get(), text, sizeof text, 0);
    const auto pages = split(std::string_view(text, size > 0 ? static_cast<std::size_t>(size) : 0), ' ');
    if (pages.size() < 3) return used_;
    const std::int64_t anonymous = parse_int(pages[1]).value_or(0) - parse_int(pages[2]).value_or(0);
    used_ = static_cast<std::size_t>(std::max<std::int64_t>(0, anonymous) * ::getpagesize());
    return used_;
  }

  // Allocations wait meanwhile, so releasing gets at most a fiftieth of the time.
  void release() override {
    const auto began = Clock::now();
    if (began < next_release_) return;
    return_unused_memory();
    next_read_ = Clock::now();
    next_release_ =
        next_read_ + std::clamp<Clock::duration>(50 * (next_read_ - began), std::chrono::milliseconds(200),
                                                 std::chrono::seconds(9));
  }

 private:
  using Clock = std::chrono::steady_clock;
  const UniqueFd statm_{sys::open("/proc/self/statm", O_RDONLY | O_CLOEXEC)};
  Clock::time_point next_read_, next_release_;
  std::size_t used_ = 0;
};

// A container may see only its own part of the hierarchy, so missing directories are skipped.
std::int64_t lowest_cgroup_limit(const std::string& mount, std::string_view group, const char* file) {
  std::int64_t lowest = INT64_MAX;
  std::string directory = mount;
  for (const std::string_view name : split(group, '/')) {
    directory.append(name).append("/");
    const std::string text = read_file(directory + file).value_or("");
    lowest = std::min(lowest, parse_int(trim(text)).value_or(INT64_MAX));
  }
  return lowest;
}

}  // namespace

std::shared_ptr<MemoryMeter> make_memory_meter() {
  return std::make_shared<KernelMemoryMeter>();
}

std::size_t memory_capacity(const std::string& root) {
  // PTRDIFF_MAX is about what a 32-bit process can address.
  std::int64_t lowest =
      std::min<std::int64_t>(PTRDIFF_MAX, std::int64_t{::getpagesize()} * ::sysconf(_SC_PHYS_PAGES));
  const std::string groups = read_file(root + "/proc/self/cgroup").value_or(""),
                    mount = root + "/sys/fs/cgroup";
  for (const std::string_view line : split(groups, '\n')) {
    const std::string_view group = line.substr(std::min(line.find('/'), line.size()));
    if (line.starts_with("0::")) {
      for (const char* file : {"memory.max", "memory.high"})
        lowest = std::min(lowest, lowest_cgroup_limit(mount, group, file));
    } else if (line.find(":memory:") != std::string_view::npos) {
      lowest = std::min(lowest, lowest_cgroup_limit(mount + "/memory", group, "memory.limit_in_bytes"));
    }
  }
  return static_cast<std::size_t>(lowest);
}

bool protect_from_oom_killer() {
  constexpr std::string_view kScore = "-999";
  const UniqueFd file(sys::open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC));
  return file.get() >= 0 && ::write(file.get(), kScore.data(), kScore.size()) > 0;
}

}  // namespace mk
