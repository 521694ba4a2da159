#include "mk/host/mount_table.h"

#include <algorithm>
#include <atomic>
#include <mutex>

#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::host {

std::string unescape_mount_field(std::string_view field) {
  std::string out;
  while (!field.empty()) {
    const bool is_escape = field.size() >= 4 && field[0] == '\\' &&
                           field.substr(1, 3).find_first_not_of("01234567") == std::string_view::npos;
    out += is_escape ? static_cast<char>(((field[1] - '0') << 6) | ((field[2] - '0') << 3) | (field[3] - '0'))
                     : field[0];
    field.remove_prefix(is_escape ? 4 : 1);
  }
  return out;
}

std::vector<MountEntry> parse_mount_table(std::string_view text, std::string_view part) {
  constexpr std::ptrdiff_t kFixedFields = 6;
  std::vector<MountEntry> out;
  for (const std::string_view line : split(text, '\n')) {
    if (line.find(part) == std::string_view::npos) continue;
    // Optional fields follow the fixed ones. A dash ends them, before the type, the source and the options.
    const auto fields = split(line, ' ');
    if (std::ssize(fields) < kFixedFields) continue;
    const auto dash = std::find(fields.begin() + kFixedFields, fields.end(), "-");
    if (fields.end() - dash < 3) continue;
    const auto has = [&](std::string_view tag) {
      return std::any_of(fields.begin() + kFixedFields, dash,
                         [tag](auto each) { return each.starts_with(tag); });
    };
    out.push_back({std::string(fields[0]), std::string(fields[2]), unescape_mount_field(fields[4]),
                   std::string(dash[1]), std::string(fields.back()), has("shared:"), has("master:")});
  }
  return out;
}

Result<std::vector<MountEntry>> read_mount_table(const std::string& path) {
  MK_ASSIGN(const std::string text, read_file(path));
  return parse_mount_table(text);
}

// The table grows with the pods, and each pod's deletion needs it. So the threads that wait for a read share
// the next one, which begins after all of them have asked.
Result<std::vector<MountEntry>> read_mounts_near(std::string_view path) {
  static std::atomic<std::uint64_t> asked = 0;
  static std::mutex mutex;
  static std::uint64_t covered = 0, answered = 0;
  static Result<std::string> text = std::string();
  const std::uint64_t own = ++asked;
  const std::lock_guard lock(mutex);
  if (own > covered) {
    const std::uint64_t waiting = asked;
    text = read_file(kOwnMountTable);
    covered = waiting;
  }
  const std::string_view unescaped_end = path.substr(path.find_last_of(" \t\n\\#") + 1);
  auto out =
      text.ok() ? Result<std::vector<MountEntry>>(parse_mount_table(*text, unescaped_end)) : text.error();
  if (++answered == asked) text = std::string();
  return out;
}

}  // namespace mk::host
