#include "health/oom_kills.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"

namespace mk::node {
namespace {

constexpr std::string_view kKilledProcess = "Killed process ";

std::int64_t oom_kills_in(const std::string& path) {
  constexpr std::string_view kField = "oom_kill ";
  const std::string counters = read_file(path).value_or("");
  for (const std::string_view line : split(counters, '\n'))
    if (line.starts_with(kField)) return parse_int(line.substr(kField.size())).value_or(0);
  return 0;
}

// It counts no kills in child cgroups, such as those of pods.
std::string own_oom_counter() {
  const std::string groups = read_file("/proc/self/cgroup").value_or("");
  std::string out;
  for (const std::string_view line : split(groups, '\n')) {
    const std::string group(line.substr(std::min(line.find('/'), line.size())));
    if (line.find(":memory:") != std::string_view::npos)
      return "/sys/fs/cgroup/memory" + group + "/memory.oom_control";
    if (line.starts_with("0::")) out = "/sys/fs/cgroup" + group + "/memory.events.local";
  }
  return out;
}

}  // namespace

OomKills OomKills::read() {
  const std::string counter = own_oom_counter();
  struct stat info {};
  const bool has_counter = sys::stat(counter, &info) == 0;
  return {::getpid(), oom_kills_in("/proc/vmstat"), has_counter ? static_cast<std::int64_t>(info.st_ino) : 0,
          oom_kills_in(counter)};
}

bool OomKills::ended(const OomKills& before, std::string_view kernel_log) const {
  if (before.pid == 0 || of_machine <= before.of_machine) return false;
  if (cgroup != 0 && cgroup == before.cgroup) return of_cgroup > before.of_cgroup;
  return kernel_log.find(std::string(kKilledProcess) + std::to_string(before.pid) + " (") !=
         std::string_view::npos;
}

std::string read_oom_messages() {
  const UniqueFd log(sys::open("/dev/kmsg", O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  std::string out;
  std::array<char, 8192> record{};
  while (log) {
    const ssize_t size = ::read(log.get(), record.data(), record.size());
    if (size < 0 && errno == EPIPE) continue;  // the record was overwritten
    if (size <= 0) break;
    const std::string_view text(record.data(), static_cast<std::size_t>(size));
    if (text.find(kKilledProcess) != std::string_view::npos) out += text;
  }
  return out;
}

}  // namespace mk::node
