#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/hash.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/instance/health_notes.h"
#include "mk/node/health.h"

namespace mk::node {
namespace {

// Differs after a change of the file, or of the YAML files in the directory. It compares no times, because
// the clock may have stepped.
std::uint64_t fingerprint_of_input(const std::string& path) {
  constexpr off_t kReadMax = 1 << 20;  // the executable is larger
  struct stat file {};
  if (sys::stat(path, &file) == 0 && file.st_size > kReadMax)
    return hash64(fmt::format("{} {}", file.st_size, file.st_mtime), 0);
  std::uint64_t out = hash64(read_file(path).value_or(""), 0);
  std::vector<std::string> names = names_in(path);
  std::ranges::sort(names);
  for (const std::string& name : names)
    if (name.ends_with(".yaml") || name.ends_with(".yml"))
      out = hash64(read_file(fmt::format("{}/{}", path, name)).value_or(""), out);
  return out;
}

}  // namespace

void note_start_inputs(const std::string& config_file) {
  std::string note;
  for (const std::string& path : {real_path("/proc/self/exe"), config_file, config_file + ".d",
                                  std::string("/etc/mk/service.args"), std::string("/etc/mk/service.env")})
    if (path.starts_with('/')) note += fmt::format("{} {}\n", fingerprint_of_input(path), path);
  instance::set_health_note(instance::HealthNote::kStartInputs, note);
}

std::vector<std::string> changed_start_inputs(const std::string& data_dir) {
  std::vector<std::string> out;
  const std::string note = instance::read_health_note(data_dir, instance::HealthNote::kStartInputs);
  for (const auto line : split(note, '\n')) {
    const std::size_t space = line.find(' ');
    if (space == std::string_view::npos) continue;
    std::string path(line.substr(space + 1));
    if (line.substr(0, space) != std::to_string(fingerprint_of_input(path))) out.push_back(std::move(path));
  }
  return out;
}

}  // namespace mk::node
