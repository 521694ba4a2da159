#include "containers/selinux.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <re2/re2.h>
#include <sys/xattr.h>

#include <algorithm>
#include <array>
#include <map>
#include <mutex>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/digest.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/text.h"
#include "mk/host/walk_tree.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr const char* kLabelAttribute = "security.selinux";
constexpr unsigned long kCategories = 1024;

// The host would stop working if a local volume with one of these paths were given to a pod.
constexpr auto kSystemPaths = std::to_array<std::string_view>(
    {"/",           "/bin",     "/boot",      "/dev",   "/etc",     "/etc/passwd", "/etc/pki",
     "/etc/shadow", "/home",    "/lib",       "/lib64", "/media",   "/opt",        "/proc",
     "/root",       "/run",     "/sbin",      "/srv",   "/sys",     "/tmp",        "/usr",
     "/usr/bin",    "/usr/lib", "/usr/lib64", "/var",   "/var/lib", "/var/log",    "/usr/sbin"});

// Reads lines of the form `name = "value"`, with or without the quotes.
std::map<std::string, std::string> read_assignments(const std::string& path) {
  std::map<std::string, std::string> out;
  const std::string text = read_file(path).value_or("");
  for (const auto line : split(text, '\n')) {
    const auto mark = line.find('=');
    if (mark == std::string_view::npos) continue;
    out[std::string(trim(line.substr(0, mark)))] =
        replace_all(std::string(trim(line.substr(mark + 1))), "\"", "");
  }
  return out;
}

// "user:role:type:level" with the parts that `options` name. A policy without MCS has no level, and gets
// no default one.
std::string with_options(const std::string& context, const SeLinuxOptions& options,
                         const std::string& default_level) {
  auto parts = split(context, ':');
  const bool has_level = parts.size() > 3;
  parts.resize(3);
  const std::string out =
      fmt::format("{}:{}:{}", non_empty_or(options.user, parts[0]), non_empty_or(options.role, parts[1]),
                  non_empty_or(options.type, parts[2]));
  if (!options.level.empty()) return out + ":" + options.level;
  return has_level ? out + ":" + default_level : out;
}

// The labels become mount options, so quotes and other separators must not pass.
Result<void> check_options(const SeLinuxOptions& options) {
  const RE2 name("[A-Za-z0-9_.-]*");
  for (const auto& part : {options.user, options.role, options.type})
    if (!RE2::FullMatch(part, name))
      return Error(Reason::kInvalid,
                   "seLinuxOptions: \"" + part + "\" is not a name of a user, role or type");
  const RE2 level(R"(s\d(-s\d)?(:c\d{1,4}(\.c\d{1,4})?(,c\d{1,4}(\.c\d{1,4})?)*)?)");
  if (options.level.empty() || RE2::FullMatch(options.level, level)) return ok();
  return Error(Reason::kInvalid,
               "seLinuxOptions: the level \"" + options.level + "\" does not have the form s0:c1,c2");
}

// Follows no link in the last component. "": the file has no label, or one of unusual length.
std::string read_label(const std::string& path) {
  std::array<char, 256> label{};
  (void)sys::lgetxattr(path, kLabelAttribute, label.data(), label.size() - 1);
  return label.data();
}

// Follows no link in the last component. Returns 0 or errno. A file that has the label is not written to.
int write_label(const std::string& path, const std::string& label) {
  if (read_label(path) == label) return 0;
  return sys::lsetxattr(path, kLabelAttribute, label.data(), label.size(), 0) == 0 ? 0 : errno;
}

Error label_error(int code, const std::string& path, const std::string& label) {
  errno = code;
  return sys_error("set the SELinux label " + label + " on", path);
}

}  // namespace

Result<ContainerPolicy> ContainerPolicy::detect(const std::string& root) {
  ContainerPolicy out;
  out.file_system_ = root + "/sys/fs/selinux";
  // All processes have the context "kernel" until a policy is loaded.
  if (!file_exists(out.file_system_ + "/enforce") ||
      read_file(root + "/proc/self/attr/current").value_or("").starts_with(std::string("kernel") + '\0'))
    return Error(Reason::kNotFound, "SELinux is not enabled on this machine");
  std::string path = root + "/usr/share/containers/selinux/contexts";
  if (!file_exists(path))
    path = fmt::format("{}/etc/selinux/{}/contexts/lxc_contexts", root,
                       read_assignments(root + "/etc/selinux/config")["SELINUXTYPE"]);
  auto contexts = read_assignments(path);
  out.process_ = contexts["process"];
  out.file_ = contexts["file"];
  out.read_only_ = non_empty_or(contexts["ro_file"], out.file_);
  if (out.process_.empty() || out.file_.empty())
    return Error(Reason::kNotFound,
                 path + " names no contexts for containers; install a container policy (container-selinux)");
  return out;
}

Result<void> ContainerPolicy::check_context(const std::string& context) const {
  const std::string path = file_system_ + "/context";
  const UniqueFd query(sys::open(path, O_WRONLY | O_CLOEXEC));
  if (!query) return sys_error("open", path);
  if (::write(query.get(), context.data(), context.size()) >= 0) return ok();
  if (errno != EINVAL) return sys_error("check the SELinux context", context);
  return Error(Reason::kInvalid, "the node's SELinux policy does not have the context " + context);
}

Result<SeLinuxLabels> ContainerPolicy::labels(const SeLinuxOptions& options,
                                              const std::string& default_level) const {
  MK_TRY(check_options(options));
  const SeLinuxOptions of_files{options.user, "", "", options.level};
  SeLinuxLabels out{with_options(process_, options, default_level),
                    with_options(file_, of_files, default_level)};
  MK_TRY(check_context(out.process));
  return out;
}

std::string choose_level(std::string_view pod_uid, const std::set<std::string>& taken) {
  for (int attempt = 0;; ++attempt) {
    const std::string digest = sha256_digest(fmt::format("{}/{}", pod_uid, attempt));
    const unsigned long number = std::stoul(std::string(digest_hex(digest).substr(0, 8)), nullptr, 16);
    const unsigned long first = number % kCategories, second = number / kCategories % kCategories;
    std::string level = fmt::format("s0:c{},c{}", std::min(first, second), std::max(first, second));
    if (first != second && !taken.contains(level)) return level;
  }
}

Result<std::string> without_transition(const std::string& program, const std::string& folder) {
  // By convention, the type of a domain's entry point ends in _exec_t.
  if (read_label(real_path(program)).find("_exec_t") == std::string::npos) return program;
  const std::string directory =
      fmt::format("{}/{}", folder, digest_hex(sha256_digest(program)).substr(0, 16));
  const std::string copy = directory + program.substr(program.rfind('/'));
  static std::mutex copying;
  const std::lock_guard lock(copying);
  MK_ASSIGN(const std::string content, read_file(program));
  if (read_file(copy).value_or("") == content) return copy;
  MK_TRY(make_dirs(directory, 0700));
  MK_TRY(replace_file(copy, content, 0700));
  return copy;
}

Result<void> set_label(const std::string& path, const std::string& label) {
  const int code = write_label(path, label);
  if (code == 0) return ok();
  return label_error(code, path, label);
}

Result<void> relabel_tree(const std::string& path, const std::string& label) {
  const std::string top = real_path(path);
  if (std::ranges::find(kSystemPaths, top) != kSystemPaths.end())
    return Error(Reason::kInvalid, "SELinux relabeling of " + top + " is not allowed");
  int code = write_label(top, label);
  if (code == ENOTSUP) return ok();
  if (code != 0) return label_error(code, top, label);
  std::string failed = top;
  const int walked = walk_tree(top, [&](int directory, const char* name, const struct stat&) {
    if (directory == AT_FDCWD) return;
    const int result = write_label(descriptor_path(directory) + "/" + name, label);
    // Running containers may delete files, and a mount point may belong to a file system without labels.
    if (result == 0 || result == ENOENT || result == ENOTSUP) return;
    code = result;
    failed = fmt::format("{} below {}", name, top);
  });
  if (code == 0 && walked == 0) return ok();
  return label_error(code != 0 ? code : walked, failed, label);
}

}  // namespace mk::runtime
