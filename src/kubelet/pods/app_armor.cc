#include "pods/app_armor.h"

#include <fmt/core.h>

#include <cstdlib>
#include <mutex>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/rt/process.h"
#include "view/pod_view.h"

namespace mk::kubelet {

namespace {

constexpr std::string_view kAnnotation = "container.apparmor.security.beta.kubernetes.io/",
                           kLocalhost = "Localhost:";
constexpr const char* kLoaded = "/sys/kernel/security/apparmor/profiles";
constexpr const char* kDefaultName = "mk-default";

constexpr const char* kProfileParser = "apparmor_parser";

// The default profile allows and denies what containerd's does. Distributions may confine runc and crun with
// profiles of those names, which must still be able to signal a container.
constexpr const char* kDefaultRules = R"(
  capability,
  file,
  network,
  umount,
  signal (receive) peer=unconfined,
  signal (receive) peer=runc,
  signal (receive) peer=crun,
  signal (send,receive) peer=mk-default,
  ptrace (trace,read,tracedby,readby) peer=mk-default,
  # With no_new_privs, this profile is stacked on that of the runtime.
  signal (send,receive) peer="crun//&mk-default",
  signal (send,receive) peer="mk-default//&{crun,runc,unconfined}",
  ptrace (trace,read,tracedby,readby) peer="crun//&mk-default",
  ptrace (trace,read,tracedby,readby) peer="mk-default//&{crun,runc,unconfined}",
  deny mount,
  deny network alg,
  deny network vsock,
  deny /proc/{kcore,sysrq-trigger} rwklx,
  # In /proc, only the directories of processes and /proc/sys/kernel/shm* are writable.
  deny /proc/* w,
  deny /proc/{[^1-9/],[^1-9/][^0-9/],[^1-9s/][^0-9y/][^0-9s/],[^1-9/][^0-9/][^0-9/][^0-9/]*}/** w,
  deny /proc/sys/[^k]** w,
  deny /proc/sys/kernel/{?,??,[^s][^h][^m]**} w,
  # In /sys, only /sys/fs/cgroup is writable.
  deny /sys/{[^f]*,f[^s]*,fs/[^c]*,fs/c[^g]*,fs/cg[^r]*}/** wklx,
  deny /sys/{firmware,devices/virtual/powercap,kernel/security}/** rwklx,
)";

std::string of_field(corev1::AppArmorProfile profile) {
  if (profile.type() != corev1::AppArmorProfileType::kLocalhost) return std::string(profile.type().text());
  return std::string(kLocalhost) + std::string(profile.localhost_profile());
}

std::string of_annotation(std::string_view value) {
  constexpr std::string_view kPrefix = "localhost/";
  if (value == "runtime/default") return "RuntimeDefault";
  if (value == "unconfined") return "Unconfined";
  return value.starts_with(kPrefix) ? std::string(kLocalhost) + std::string(value.substr(kPrefix.size()))
                                    : "";
}

// Each line of the kernel's list is "name (mode)".
bool is_loaded(const std::string& name) {
  const auto list = read_file(kLoaded);
  if (!list.ok()) return false;
  for (const auto line : split(*list, '\n')) {
    if (line.substr(0, line.rfind(" (")) == name) return true;
  }
  return false;
}

// Uses the host's ABI file and base abstractions where it has them.
std::string default_profile_text() {
  const auto host_has = [](const char* file) { return file_exists(std::string("/etc/apparmor.d/") + file); };
  std::string out;
  if (host_has("abi/3.0")) out += "abi <abi/3.0>,\n";
  const bool has_base = host_has("tunables/global") && host_has("abstractions/base");
  if (has_base) out += "#include <tunables/global>\n";
  out += fmt::format("profile {} flags=(attach_disconnected,mediate_deleted) {{\n", kDefaultName);
  if (has_base) out += "  #include <abstractions/base>\n";
  const std::string label = read_file("/proc/self/attr/current").value_or("");
  if (const auto mode = label.rfind(" ("); mode != std::string::npos)  // mk itself is confined
    out += fmt::format("  signal (receive) peer=\"{}\",\n", label.substr(0, mode));
  return out + kDefaultRules + "}\n";
}

// The first call replaces a profile of this name that another release of mk may have loaded.
Result<std::string> load_default() {
  static std::mutex loading;
  static bool replaced = false;
  const std::lock_guard lock(loading);
  if (replaced && is_loaded(kDefaultName)) return std::string(kDefaultName);
  rt::Command command({kProfileParser, "--skip-cache", "--replace"});
  command.input = default_profile_text();
  const auto done = rt::run_process_blocking(command);
  if (!done.ok())
    return Error(Reason::kInvalid, "cannot load the default AppArmor profile: " + done.error().message() +
                                       "; install apparmor_parser on the node");
  if (!done->success())
    return Error(Reason::kInvalid,
                 "cannot load the default AppArmor profile: " + std::string(trim(done->err)));
  replaced = true;
  return std::string(kDefaultName);
}

// Returns why containers that name no profile stay unconfined although the kernel has AppArmor, or "".
std::string_view default_profile_obstacle() {
  if (rt::find_program(kProfileParser).empty())
    return "apparmor_parser is missing; install the apparmor package";
  const char* container = std::getenv("container");
  if ((container != nullptr && *container != '\0') || !read_file(kLoaded).ok())
    return "mk runs in a container or may not manage profiles";
  return "";
}

// A host that cannot load profiles runs such containers unconfined, as it does with containerd.
Result<std::string> implicit_profile() {
  const auto obstacle = default_profile_obstacle();
  if (obstacle.empty()) return load_default();
  static std::once_flag warned;
  std::call_once(warned, [obstacle] {
    Log("kubelet").warn("containers run without the default AppArmor profile", "cause", obstacle);
  });
  return std::string();
}

}  // namespace

bool host_has_app_armor() {
  static const bool has = [] {
    const auto enabled = read_file("/sys/module/apparmor/parameters/enabled");
    return enabled.ok() && enabled->starts_with('Y') && file_exists("/sys/kernel/security/apparmor");
  }();
  return has;
}

std::string asked_app_armor(corev1::Pod pod, corev1::Container container) {
  if (const auto own = container.security_context().app_armor_profile()) return of_field(own);
  const auto annotation =
      pod.metadata().annotations()[std::string(kAnnotation) + std::string(container.name())];
  if (auto asked = of_annotation(annotation); !asked.empty()) return asked;
  return of_field(pod.spec().security_context().app_armor_profile());
}

std::optional<ReasonMessage> refuse_app_armor(corev1::Pod pod, bool host_has_it) {
  for (const auto& container : all_containers(pod)) {
    const auto asked = asked_app_armor(pod, container.spec);
    if (asked.empty() || asked == "Unconfined") continue;
    if (!host_has_it)
      return ReasonMessage{"AppArmor",
                           "Pod was rejected: Cannot enforce AppArmor: AppArmor is not enabled on the host"};
    if (asked.starts_with(kLocalhost) && trim(std::string_view(asked).substr(kLocalhost.size())).empty())
      return ReasonMessage{
          "AppArmor", "Pod was rejected: Cannot enforce AppArmor: invalid empty AppArmor profile name: \"\""};
  }
  return std::nullopt;
}

rt::Task<Result<std::string>> app_armor_profile(rt::BlockingPool& pool, std::string asked, bool privileged) {
  // Admission refuses new pods then; those that run already go on, and their containers may start anew.
  if (!host_has_app_armor()) co_return std::string();
  if (asked.starts_with(kLocalhost)) {
    std::string name = asked.substr(kLocalhost.size());
    auto look = [name] { return is_loaded(name); };
    const bool there = co_await pool.run(std::move(look));
    if (there) co_return name;
    co_return Error(Reason::kInvalid, fmt::format("AppArmor profile \"{}\" is not loaded on the node", name));
  }
  if (asked == "Unconfined" || privileged) co_return std::string();
  co_return co_await pool.run(asked.empty() ? implicit_profile : load_default);
}

}  // namespace mk::kubelet
