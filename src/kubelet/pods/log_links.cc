#include "pods/log_links.h"

#include <dirent.h>
#include <fmt/core.h>
#include <limits.h>
#include <unistd.h>

#include <algorithm>
#include <memory>

#include "mk/base/files.h"
#include "mk/base/sys.h"

namespace mk::kubelet {

namespace {

constexpr std::size_t kNameMost = 255;  // bytes of a file's name
constexpr std::string_view kSuffix = ".log";

std::string target_of(const std::string& link) {
  char buffer[PATH_MAX];
  const auto length = sys::readlink(link, buffer, sizeof buffer);
  return length > 0 ? std::string(buffer, static_cast<std::size_t>(length)) : "";
}

}  // namespace

LogLinks log_links_of(const PodSnapshot& pod) {
  LogLinks out;
  for (const auto& container : pod.containers) {
    if (container.log_path.empty()) continue;
    auto name =
        fmt::format("{}_{}_{}-{}", pod.sandbox.pod_name, pod.sandbox.pod_ns, container.name, container.id);
    name.resize(std::min(name.size(), kNameMost - kSuffix.size()));
    out[name.append(kSuffix)] = container.log_path;
  }
  return out;
}

void change_log_links(const std::string& folder, const LogLinks& before, const LogLinks& wanted) {
  for (const auto& [name, target] : before) {
    if (!wanted.contains(name)) sys::unlink(fmt::format("{}/{}", folder, name));
  }
  if (wanted.empty() || !make_dirs(folder).ok()) return;
  for (const auto& [name, target] : wanted) {
    const std::string link = fmt::format("{}/{}", folder, name);
    if (target_of(link) == target) continue;
    sys::unlink(link);
    (void)sys::symlink(target, link);
  }
}

void remove_dead_log_links(const std::string& folder, const std::string& log_dir) {
  const std::unique_ptr<DIR, int (*)(DIR*)> dir(sys::opendir(folder), ::closedir);
  if (!dir) return;
  while (const auto* entry = ::readdir(dir.get())) {
    const std::string link = folder + "/" + entry->d_name;
    const auto target = target_of(link);
    if (target.starts_with(log_dir + "/") && !file_exists(target)) sys::unlink(link);
  }
}

// "<namespace>_<name>_<uid>"; neither of the first two has an underscore.
std::string uid_of_logs(std::string_view directory) {
  return std::string(std::ranges::count(directory, '_') == 2 ? directory.substr(directory.rfind('_') + 1)
                                                             : "");
}

void remove_logs(const std::string& log_dir, const std::string& folder, const std::set<std::string>& uids) {
  const std::string prefix = log_dir + "/";
  for (const std::string& name : names_in(log_dir))
    if (uids.contains(uid_of_logs(name))) (void)remove_tree(prefix + name);
  if (folder.empty()) return;
  for (const std::string& name : names_in(folder)) {
    const std::string link = fmt::format("{}/{}", folder, name), target = target_of(link);
    if (!target.starts_with(prefix)) continue;
    const std::string_view below = std::string_view(target).substr(prefix.size());
    if (uids.contains(uid_of_logs(below.substr(0, below.find('/'))))) sys::unlink(link);
  }
}

}  // namespace mk::kubelet
