#include "pods/sysctls.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/docker_options.h"
#include "view/pod_view.h"

namespace mk::kubelet {

namespace {

// They are separate for each pod, touch no other one, and need no more of the node than its limits grant.
constexpr std::string_view kSafe[] = {"kernel.shm_rmid_forced",
                                      "net.ipv4.ip_local_port_range",
                                      "net.ipv4.ip_local_reserved_ports",
                                      "net.ipv4.ip_unprivileged_port_start",
                                      "net.ipv4.ping_group_range",
                                      "net.ipv4.tcp_fin_timeout",
                                      "net.ipv4.tcp_keepalive_intvl",
                                      "net.ipv4.tcp_keepalive_probes",
                                      "net.ipv4.tcp_keepalive_time",
                                      "net.ipv4.tcp_notsent_lowat",
                                      "net.ipv4.tcp_rmem",
                                      "net.ipv4.tcp_slow_start_after_idle",
                                      "net.ipv4.tcp_syncookies",
                                      "net.ipv4.tcp_wmem"};

bool allowed(const std::string& name, const std::vector<std::string>& unsafe) {
  if (std::find(std::begin(kSafe), std::end(kSafe), name) != std::end(kSafe)) return true;
  return std::any_of(unsafe.begin(), unsafe.end(), [&name](const std::string& pattern) {
    const bool prefix = pattern.ends_with('*');
    return prefix ? name.starts_with(pattern.substr(0, pattern.size() - 1)) : name == pattern;
  });
}

}  // namespace

std::string sysctl_name(std::string_view written) {
  std::string name(written);
  const auto first = name.find_first_of("./");
  if (first == std::string::npos || name[first] == '.') return name;  // the first separator says which it is
  for (char& c : name) c = c == '/' ? '.' : c == '.' ? '/' : c;
  return name;
}

std::optional<ReasonMessage> refuse_sysctls(corev1::Pod pod, const std::vector<std::string>& unsafe) {
  for (const auto sysctl : pod.spec().security_context().sysctls()) {
    const std::string name = sysctl_name(sysctl.name());
    std::string_view why;
    const bool is_of_docker =
        pod.metadata().annotations().contains(api::docker::kOptions) && api::docker::is_own_sysctl(name);
    if (!is_of_docker && !allowed(name, unsafe))
      why = "not allowlisted";
    else if (name.starts_with("net.") && host_network(pod))
      why = "not allowed with host net enabled";
    else if (!name.starts_with("net.") && pod.spec().host_ipc())
      why = "not allowed with host ipc enabled";
    else
      continue;
    return ReasonMessage{"SysctlForbidden", fmt::format("forbidden sysctl: \"{}\" {}", name, why)};
  }
  return std::nullopt;
}

}  // namespace mk::kubelet
