#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <ostream>

#include "commands/commands.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/rt/process.h"

// Programs called kubectl-NAME, which are commands of kubectl.
namespace mk::kubectl {

namespace {

constexpr std::string_view kPluginPrefix = "kubectl-";

std::vector<std::string> path_folders() {
  const char* path = std::getenv("PATH");
  const std::string text = path == nullptr ? "" : path;
  std::vector<std::string> out;
  for (const auto folder : split(text, ':')) {
    if (!folder.empty() && std::find(out.begin(), out.end(), folder) == out.end()) out.emplace_back(folder);
  }
  return out;
}

bool is_program(const std::string& path) {
  struct stat info {};
  return sys::stat(path, &info) == 0 && S_ISREG(info.st_mode) && sys::access(path, X_OK) == 0;
}

// Does a command of our own come before it?
const Command* hidden_by(const std::string& name) {
  const Command* found = nullptr;
  for (const auto word : split(std::string_view(name).substr(kPluginPrefix.size()), '-')) {
    const Command* next = find_command(found == nullptr ? "" : found->path, word);
    if (next == nullptr) break;
    found = next;
  }
  return found;
}

}  // namespace

Result<void> become_plugin(const std::vector<std::string>& arguments, std::size_t words_min) {
  std::vector<std::string> words;
  for (const auto& word : arguments) {
    if (word.starts_with('-')) break;
    words.push_back(replace_all(word, "-", "_"));
  }
  for (; words.size() >= words_min && !words.empty(); words.pop_back()) {
    const std::string name = std::string(kPluginPrefix) + join(words, "-");
    if (name.find('/') != std::string::npos) continue;
    for (const auto& folder : path_folders()) {
      const std::string program = folder + "/" + name;
      if (!is_program(program)) continue;
      std::vector<std::string> rest(arguments.begin() + static_cast<std::ptrdiff_t>(words.size()),
                                    arguments.end());
      rest.insert(rest.begin(), program);
      if (const std::string own = rt::find_program("kubectl"); !own.empty())
        sys::setenv("KUBECTL_PATH", own, 1);
      ::execv(c_string(program), c_strings(rest).data());
      return usage_error("{} cannot be run", program);
    }
  }
  return ok();
}

Result<int> run_plugin_list(Invocation& call) {
  bool name_only = false;
  call.flags.boolean("name-only", 0, name_only);
  MK_TRY(call.parse());
  std::map<std::string, std::string> seen;
  int warnings = 0;
  const auto warn = [&](const std::string& text) {
    call.io.err << "  - warning: " << text << "\n";
    ++warnings;
  };
  for (const auto& folder : path_folders()) {
    auto names = names_in(folder);
    std::sort(names.begin(), names.end());
    for (const auto& name : names) {
      const std::string path = folder + "/" + name;
      struct stat info {};
      if (!name.starts_with(kPluginPrefix) || sys::stat(path, &info) != 0 || S_ISDIR(info.st_mode)) continue;
      if (seen.empty()) call.io.out << "The following compatible plugins are available:\n\n";
      call.io.out << (name_only ? name : path) << "\n" << std::flush;
      if (!is_program(path)) warn(path + " identified as a kubectl plugin, but it is not executable");
      const auto [first, is_new] = seen.emplace(name, path);
      if (!is_new)
        warn(fmt::format("{} is overshadowed by a similarly named plugin: {}", path, first->second));
      if (const Command* own = hidden_by(name))
        warn(fmt::format("{} overwrites existing command: \"kubectl {}\"", name, own->path));
    }
  }
  if (seen.empty()) return usage_error("unable to find any kubectl plugins in your PATH");
  if (warnings == 0) return 0;
  return usage_error(warnings == 1 ? "one plugin warning was found"
                                   : fmt::format("{} plugin warnings were found", warnings));
}

}  // namespace mk::kubectl
