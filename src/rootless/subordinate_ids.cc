#include "subordinate_ids.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/rt/process.h"

namespace mk::rootless {
namespace {

constexpr std::int64_t kIdEnd = 0xffffffff;
constexpr std::size_t kIdRangesMax = 100;  // the map must fit into a page

Result<void> write_id_map(const char* program, pid_t process, std::int64_t own, const char* file) {
  rt::Command command({program, std::to_string(process), "0", std::to_string(own), "1"});
  std::int64_t next = 1;
  for (const IdRange& range : own_subordinate_ids(file)) {
    for (const std::int64_t number : {next, range.first, range.count})
      command.argv.push_back(std::to_string(number));
    next += range.count;
  }
  MK_ASSIGN(const auto done, rt::run_process_blocking(command));
  if (done.success()) return ok();
  return Error(Reason::kForbidden,
               "cannot map the IDs of " + std::string(file) + ": " + std::string(trim(done.err)));
}

}  // namespace

std::vector<IdRange> parse_subordinate_ids(std::string_view text, std::string_view user, std::int64_t uid) {
  std::vector<IdRange> out;
  for (const auto line : split(text, '\n')) {
    const auto fields = split(trim(line), ':');
    if (fields.size() != 3 || fields[0].empty() || (fields[0] != user && parse_int(fields[0]) != uid))
      continue;
    const IdRange range{parse_int(fields[1]).value_or(-1), parse_int(fields[2]).value_or(0)};
    if (range.first < 0 || range.count <= 0 || range.count > kIdEnd - range.first) continue;
    const auto overlaps = [&range](const IdRange& other) {
      return range.first < other.first + other.count && other.first < range.first + range.count;
    };
    if (out.size() < kIdRangesMax && std::ranges::none_of(out, overlaps)) out.push_back(range);
  }
  return out;
}

std::vector<IdRange> own_subordinate_ids(const std::string& file) {
  return parse_subordinate_ids(read_file(file).value_or(""), own_user_name(), ::getuid());
}

// A static executable finds only the users of /etc/passwd.
std::string own_user_name() {
  if (const passwd* entry = ::getpwuid(::getuid())) return entry->pw_name;
  const char* name = std::getenv("USER");
  return name != nullptr ? name : std::to_string(::getuid());
}

Result<void> map_subordinate_ids(pid_t process) {
  MK_TRY(write_id_map("newuidmap", process, ::getuid(), "/etc/subuid"));
  return write_id_map("newgidmap", process, ::getgid(), "/etc/subgid");
}

}  // namespace mk::rootless
