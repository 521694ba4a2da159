#include "requirements.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/instance/runtime_options.h"
#include "mk/netlink/sysctl.h"
#include "mk/preflight/preflight.h"
#include "mk/rt/process.h"
#include "network_helper.h"
#include "subordinate_ids.h"

namespace mk::rootless {
namespace {

struct ForbiddingSysctl {
  const char *name, *forbids, *permits;
};
constexpr ForbiddingSysctl kUserNamespaceSysctls[] = {{"user/max_user_namespaces", "0", "15000"},
                                                      {"kernel/unprivileged_userns_clone", "0", "1"}};

CheckResult lacking(std::string subject, std::string text, const std::string& root_command) {
  return {CheckResult::Mark::kMissing, std::move(subject), std::move(text),
          root_command.empty() ? "" : "sudo " + root_command};
}

// The suggested range lies above those of all users.
std::optional<CheckResult> check_subordinate_ids(const char* kind) {
  const std::string file = fmt::format("/etc/{}", kind), text = read_file(file).value_or("");
  std::int64_t count = 0, unused = 100000;
  for (const IdRange& range : own_subordinate_ids(file)) count += range.count;
  if (count >= kSubordinateIdsMin) return std::nullopt;
  for (const auto line : split(text, '\n'))
    for (const IdRange& range : parse_subordinate_ids(line, line.substr(0, line.find(':')), -1))
      unused = std::max(unused, range.first + range.count);
  return lacking(kind,
                 fmt::format("{} gives {} {} subordinate IDs, and pods need {}", file, own_user_name(), count,
                             kSubordinateIdsMin),
                 fmt::format("usermod --add-{}s {}-{} {}", kind, unused, unused + kSubordinateIdsMin - 1,
                             own_user_name()));
}

// Ubuntu leaves a user namespace without capabilities, unless the program has a profile that permits them.
bool is_restricted_by_app_armor() {
  return netlink::read_sysctl("kernel/apparmor_restrict_unprivileged_userns") == "1" &&
         trim(read_file("/proc/self/attr/current").value_or("")) == "unconfined";
}

}  // namespace

CheckResults missing_for_user_namespace() {
  CheckResults out;
  if (!file_exists("/proc/self/ns/user"))
    out.push_back(lacking("user namespaces", "this kernel lacks CONFIG_USER_NS", ""));
  for (const auto& [name, forbids, permits] : kUserNamespaceSysctls)
    if (const std::string dotted = replace_all(name, "/", "."); netlink::read_sysctl(name) == forbids)
      out.push_back(lacking("user namespaces", "the sysctl " + dotted + " forbids them",
                            fmt::format("sysctl -w {}={}", dotted, permits)));
  if (is_restricted_by_app_armor())
    out.push_back(
        lacking("user namespaces",
                "AppArmor restricts them; give mk's executable a profile with flags=(unconfined) "
                "and the rule `userns,`",
                fmt::format("sh -c 'echo \"abi <abi/4.0>, profile mk {} flags=(unconfined) {{ userns, }}\" "
                            "> /etc/apparmor.d/mk && apparmor_parser -r /etc/apparmor.d/mk'",
                            real_path("/proc/self/exe"))));
  if (rt::find_program("newuidmap").empty() || rt::find_program("newgidmap").empty())
    out.push_back(lacking("newuidmap", "is not installed",
                          rt::find_program("apt-get").empty() ? "" : preflight::install_command("uidmap")));
  for (const char* kind : {"subuid", "subgid"})
    if (auto finding = check_subordinate_ids(kind)) out.push_back(std::move(*finding));
  return out;
}

CheckResults missing_for_rootless_node(const instance::Options& options) {
  CheckResults out = missing_for_user_namespace();
  if (const std::string release = netlink::read_sysctl("kernel/osrelease").value_or("");
      ::strverscmp(release.c_str(), "5.11") < 0)
    out.push_back(
        lacking("kernel", "Linux " + release + " has no overlayfs for users, which came with 5.11", ""));
  if (find_network_helper().empty())
    out.push_back(lacking("network helper", "neither slirp4netns nor pasta is installed",
                          preflight::install_command("slirp4netns")));
  if (sys::access("/dev/net/tun", R_OK | W_OK) != 0)
    out.push_back(lacking("/dev/net/tun",
                          std::string("the network helper cannot open it: ") + std::strerror(errno),
                          file_exists("/dev/net/tun") ? "chmod 666 /dev/net/tun" : "modprobe tun"));
  for (const CheckResult& each : preflight::check_programs(instance::runtime_options(options, "check")))
    if (each.mark == CheckResult::Mark::kMissing) out.push_back(lacking(each.subject, each.text, each.cure));
  return out;
}

}  // namespace mk::rootless
