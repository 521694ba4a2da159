#include "admission/pod_security/standards.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "mk/apiserver/pod_security.h"
#include "mk/base/strings.h"

namespace mk::apiserver::pod_security {

namespace corev1 = api::corev1;
using corev1::Container;

namespace {

using Found = std::optional<Violation>;
using FieldNames = std::vector<std::string>;
using Values = std::set<std::string>;  // told in the order of the alphabet

// A pod, or a template of one, as the checks see it.
struct Pod {
  Pod(api::metav1::ObjectMeta metadata, corev1::PodSpec spec_, int minor_)
      : annotations(metadata.annotations()), spec(spec_), minor(minor_) {
    for (const auto container : spec.init_containers()) containers.push_back(container);
    for (const auto container : spec.containers()) containers.push_back(container);
    // An ephemeral container has all the fields of a container.
    for (const auto container : spec.ephemeral_containers()) containers.emplace_back(container.as_value());
  }

  bool windows() const { return spec.os().name() == corev1::OSName::kWindows; }
  // Root of such a pod is nobody on the node.
  bool own_users() const { return spec.host_users().is_false(); }

  const api::Map<std::string_view> annotations;
  const corev1::PodSpec spec;
  const int minor;
  std::vector<Container> containers;
};

std::string quoted(const FieldNames& names) {
  return names.empty() ? "" : "\"" + join(names, "\", \"") + "\"";
}
std::string quoted(const Values& values) {
  return quoted(FieldNames(values.begin(), values.end()));
}

std::string_view many(std::string_view one, std::string_view several, std::size_t count) {
  return count == 1 ? one : several;
}

std::string containers_text(const FieldNames& names) {
  return fmt::format("{} {}", many("container", "containers", names.size()), quoted(names));
}

// The containers that `bad` is true of.
template <class F>
FieldNames containers_with(const Pod& pod, F&& bad) {
  FieldNames out;
  for (const Container container : pod.containers) {
    if (bad(container)) out.emplace_back(container.name());
  }
  return out;
}

// Who set a bad value: the pod, containers, or both. `bad` is asked of each one's securityContext.
template <class F>
FieldNames setters(const Pod& pod, F&& bad) {
  FieldNames out;
  const auto asks = [&](auto of) { return of.security_context() && bad(of.security_context()); };
  if (asks(pod.spec)) out.emplace_back("pod");
  if (const auto names = containers_with(pod, asks); !names.empty()) out.push_back(containers_text(names));
  return out;
}

// --- baseline -------------------------------------------------------------------------------------------

Found app_armor(const Pod& pod) {
  Values types;
  const auto bad = [&types](auto context) {
    const auto profile = context.app_armor_profile();
    const auto type = profile.type();
    if (!profile || type == corev1::AppArmorProfileType::kRuntimeDefault ||
        type == corev1::AppArmorProfileType::kLocalhost)
      return false;
    types.emplace(type.text());
    return true;
  };
  auto who = setters(pod, bad);
  Values annotations;
  for (const auto [key, value] : pod.annotations) {
    if (!key.starts_with("container.apparmor.security.beta.kubernetes.io/")) continue;
    if (value.empty() || value == "runtime/default" || value.starts_with("localhost/")) continue;
    annotations.insert(fmt::format("{}={}", key, api::to_json(api::text(value))));
  }
  if (!annotations.empty()) who.emplace_back(many("annotation", "annotations", annotations.size()));
  if (who.empty()) return {};
  FieldNames values(types.begin(), types.end());
  values.insert(values.end(), annotations.begin(), annotations.end());
  return Violation{
      std::string(many("forbidden AppArmor profile", "forbidden AppArmor profiles", values.size())),
      fmt::format("{} must not set AppArmor profile type to {}", join(who, " and "), quoted(values))};
}

// The capabilities that a container adds and `allowed` does not have, added to `out`.
template <class F>
bool adds_others(Container container, F&& allowed, Values& out) {
  bool any = false;
  for (const auto name : container.security_context().capabilities().add()) {
    if (allowed(name)) continue;
    out.emplace(name);
    any = true;
  }
  return any;
}

Found default_capabilities(const Pod& pod) {
  static const std::set<std::string_view> kDefault{
      "AUDIT_WRITE",      "CHOWN",   "DAC_OVERRIDE", "FOWNER",  "FSETID", "KILL",      "MKNOD",
      "NET_BIND_SERVICE", "SETFCAP", "SETGID",       "SETPCAP", "SETUID", "SYS_CHROOT"};
  Values others;
  const auto bad = containers_with(pod, [&others](Container container) {
    return adds_others(
        container, [](std::string_view name) { return kDefault.contains(name); }, others);
  });
  if (bad.empty()) return {};
  return Violation{"non-default capabilities",
                   fmt::format("{} must not include {} in securityContext.capabilities.add",
                               containers_text(bad), quoted(others))};
}

Found host_namespaces(const Pod& pod) {
  FieldNames shared;
  if (pod.spec.host_network()) shared.emplace_back("hostNetwork=true");
  if (pod.spec.host_pid()) shared.emplace_back("hostPID=true");
  if (pod.spec.host_ipc()) shared.emplace_back("hostIPC=true");
  if (shared.empty()) return {};
  return Violation{"host namespaces", join(shared, ", ")};
}

Found host_path_volumes(const Pod& pod) {
  FieldNames names;
  for (const auto volume : pod.spec.volumes()) {
    if (volume.host_path()) names.emplace_back(volume.name());
  }
  if (names.empty()) return {};
  return Violation{"hostPath volumes",
                   fmt::format("{} {}", many("volume", "volumes", names.size()), quoted(names))};
}

Found host_ports(const Pod& pod) {
  Values ports;
  const auto bad = containers_with(pod, [&ports](Container container) {
    bool any = false;
    for (const auto port : container.ports()) {
      const auto number = port.host_port();
      if (number == 0) continue;
      ports.insert(std::to_string(number));
      any = true;
    }
    return any;
  });
  if (bad.empty()) return {};
  return Violation{"hostPort",
                   fmt::format("{} {} {} {}", containers_text(bad), many("uses", "use", bad.size()),
                               many("hostPort", "hostPorts", ports.size()),
                               join(FieldNames(ports.begin(), ports.end()), ", "))};
}

Found probe_hosts(const Pod& pod) {
  Values hosts, bad;
  for (const Container container : pod.containers) {
    const auto note = [&](auto handler) {
      for (const auto host : {handler.http_get().host(), handler.tcp_socket().host()}) {
        if (host.empty()) continue;
        hosts.emplace(host);
        bad.emplace(container.name());
      }
    };
    note(container.liveness_probe());
    note(container.readiness_probe());
    note(container.startup_probe());
    note(container.lifecycle().post_start());
    note(container.lifecycle().pre_stop());
  }
  if (bad.empty()) return {};
  return Violation{
      "probe or lifecycle host",
      fmt::format("{} {} {} {}", containers_text(FieldNames(bad.begin(), bad.end())),
                  many("uses", "use", bad.size()),
                  many("probe or lifecycle host", "probe or lifecycle hosts", hosts.size()), quoted(hosts))};
}

Found privileged(const Pod& pod) {
  const auto bad = containers_with(
      pod, [](Container container) { return container.security_context().privileged().is_true(); });
  if (bad.empty()) return {};
  return Violation{"privileged", containers_text(bad) + " must not set securityContext.privileged=true"};
}

Found masked_proc(const Pod& pod) {
  Values types;
  const auto bad = containers_with(pod, [&types](Container container) {
    const auto type = container.security_context().proc_mount();
    if (!type.is_set() || type == corev1::ProcMountType::kDefault) return false;
    types.emplace(type.text());
    return true;
  });
  if (bad.empty()) return {};
  return Violation{"procMount", fmt::format("{} must not set securityContext.procMount to {}",
                                            containers_text(bad), quoted(types))};
}

Found proc_mount(const Pod& pod) {
  return pod.minor >= 35 && pod.own_users() ? Found() : masked_proc(pod);
}

Found selinux(const Pod& pod) {
  Values types;
  bool user = false, role = false;
  const auto bad = [&](auto context) {
    const auto options = context.se_linux_options();
    if (!options) return false;
    const auto type = options.type();
    const bool good_type = type.empty() || type == "container_t" || type == "container_init_t" ||
                           type == "container_kvm_t" || (type == "container_engine_t" && pod.minor >= 31);
    const bool sets_user = !options.user().empty(), sets_role = !options.role().empty();
    if (!good_type) types.emplace(type);
    user = user || sets_user;
    role = role || sets_role;
    return !good_type || sets_user || sets_role;
  };
  const auto who = setters(pod, bad);
  if (who.empty()) return {};
  FieldNames what;
  if (!types.empty())
    what.push_back(fmt::format("{} {}", many("type", "types", types.size()), quoted(types)));
  if (user) what.emplace_back("user may not be set");
  if (role) what.emplace_back("role may not be set");
  return Violation{"seLinuxOptions", fmt::format("{} set forbidden securityContext.seLinuxOptions: {}",
                                                 join(who, " and "), join(what, "; "))};
}

// Until 1.19 the profile was an annotation.
Found seccomp_annotations(const Pod& pod) {
  std::set<std::string, std::less<>> keys{"seccomp.security.alpha.kubernetes.io/pod"};
  for (const Container container : pod.containers)
    keys.insert("container.seccomp.security.alpha.kubernetes.io/" + std::string(container.name()));
  Values bad;
  for (const auto [key, value] : pod.annotations) {
    if (!keys.contains(key) || value == "runtime/default" || value == "docker/default" ||
        value.starts_with("localhost/"))
      continue;
    bad.insert(fmt::format("{}={}", key, api::to_json(api::text(value))));
  }
  if (bad.empty()) return {};
  return Violation{"seccompProfile",
                   fmt::format("forbidden {} {}", many("annotation", "annotations", bad.size()),
                               join(FieldNames(bad.begin(), bad.end()), ", "))};
}

// The profile is set, and does not confine the container.
bool is_unconfined(corev1::SeccompProfile profile) {
  return profile && profile.type() != corev1::SeccompProfileType::kRuntimeDefault &&
         profile.type() != corev1::SeccompProfileType::kLocalhost;
}

Found bad_seccomp(const Pod& pod, FieldNames who) {
  Values types;
  const auto note = [&types](auto of) {
    const auto profile = of.security_context().seccomp_profile();
    if (is_unconfined(profile)) types.emplace(profile.type().text());
  };
  note(pod.spec);
  for (const Container container : pod.containers) note(container);
  return Violation{"seccompProfile", fmt::format("{} must not set securityContext.seccompProfile.type to {}",
                                                 join(who, " and "), quoted(types))};
}

FieldNames seccomp_setters(const Pod& pod) {
  return setters(pod, [](auto context) { return is_unconfined(context.seccomp_profile()); });
}

Found seccomp(const Pod& pod) {
  if (pod.minor < 19) return seccomp_annotations(pod);
  auto who = seccomp_setters(pod);
  return who.empty() ? Found() : bad_seccomp(pod, std::move(who));
}

Found sysctls(const Pod& pod) {
  static const std::vector<std::pair<std::string_view, int>> kSafeSince{
      {"kernel.shm_rmid_forced", 0},
      {"net.ipv4.ip_local_port_range", 0},
      {"net.ipv4.tcp_syncookies", 0},
      {"net.ipv4.ping_group_range", 0},
      {"net.ipv4.ip_unprivileged_port_start", 0},
      {"net.ipv4.ip_local_reserved_ports", 27},
      {"net.ipv4.tcp_keepalive_time", 29},
      {"net.ipv4.tcp_fin_timeout", 29},
      {"net.ipv4.tcp_keepalive_intvl", 29},
      {"net.ipv4.tcp_keepalive_probes", 29},
      {"net.ipv4.tcp_rmem", 32},
      {"net.ipv4.tcp_wmem", 32},
      {"net.ipv4.tcp_slow_start_after_idle", 37},
      {"net.ipv4.tcp_notsent_lowat", 37}};
  FieldNames bad;
  for (const auto sysctl : pod.spec.security_context().sysctls()) {
    const auto name = sysctl.name();
    const bool safe = std::any_of(kSafeSince.begin(), kSafeSince.end(), [&](const auto& entry) {
      return entry.first == name && pod.minor >= entry.second;
    });
    if (!safe) bad.emplace_back(name);
  }
  if (bad.empty()) return {};
  return Violation{"forbidden sysctls", join(bad, ", ")};
}

Found windows_host_process(const Pod& pod) {
  const auto who =
      setters(pod, [](auto context) { return context.windows_options().host_process().is_true(); });
  if (who.empty()) return {};
  return Violation{"hostProcess",
                   join(who, " and ") + " must not set securityContext.windowsOptions.hostProcess=true"};
}

// --- restricted -----------------------------------------------------------------------------------------

// Since 1.25 pods say that they are Windows'; what only Linux has is not asked of them.
bool spared(const Pod& pod) {
  return pod.minor >= 25 && pod.windows();
}

Found privilege_escalation(const Pod& pod) {
  if (spared(pod)) return {};
  const auto bad = containers_with(pod, [](Container container) {
    return container.security_context().allow_privilege_escalation().value_or(true);
  });
  if (bad.empty()) return {};
  return Violation{"allowPrivilegeEscalation != false",
                   containers_text(bad) + " must set securityContext.allowPrivilegeEscalation=false"};
}

Found dropped_capabilities(const Pod& pod) {
  if (spared(pod)) return {};
  const auto keeping = containers_with(pod, [](Container container) {
    return !container.security_context().capabilities().drop().contains("ALL");
  });
  Values others;
  const auto adding = containers_with(pod, [&others](Container container) {
    return adds_others(
        container, [](std::string_view name) { return name == "NET_BIND_SERVICE"; }, others);
  });
  FieldNames details;
  if (!keeping.empty())
    details.push_back(containers_text(keeping) + " must set securityContext.capabilities.drop=[\"ALL\"]");
  if (!adding.empty())
    details.push_back(fmt::format("{} must not include {} in securityContext.capabilities.add",
                                  containers_text(adding), quoted(others)));
  if (details.empty()) return {};
  return Violation{"unrestricted capabilities", join(details, "; ")};
}

bool has_allowed_source(corev1::Volume volume) {
  return volume.config_map() || volume.csi() || volume.downward_api() || volume.empty_dir() ||
         volume.ephemeral() || volume.image() || volume.persistent_volume_claim() || volume.projected() ||
         volume.secret();
}

// The name of the volume's member for its source. Validation allows only one.
std::string_view source_name(corev1::Volume volume) {
  for (const auto [name, source] : api::Map<api::View>(volume.as_value()))
    if (source) return name;
  return "unknown";
}

Found restricted_volumes(const Pod& pod) {
  FieldNames bad;
  Values types;
  for (const auto volume : pod.spec.volumes()) {
    if (has_allowed_source(volume)) continue;
    bad.emplace_back(volume.name());
    types.emplace(source_name(volume));
  }
  if (bad.empty()) return {};
  return Violation{
      "restricted volume types",
      fmt::format("{} {} {} {} {}", many("volume", "volumes", bad.size()), quoted(bad),
                  many("uses", "use", bad.size()),
                  many("restricted volume type", "restricted volume types", types.size()), quoted(types))};
}

Found run_as_non_root(const Pod& pod) {
  if (pod.minor >= 35 && pod.own_users()) return {};
  const auto who = setters(pod, [](auto context) { return context.run_as_non_root().is_false(); });
  if (!who.empty())
    return Violation{"runAsNonRoot != true",
                     join(who, " and ") + " must not set securityContext.runAsNonRoot=false"};
  if (pod.spec.security_context().run_as_non_root().is_true()) return {};
  const auto silent = containers_with(
      pod, [](Container container) { return !container.security_context().run_as_non_root().is_set(); });
  if (silent.empty()) return {};
  return Violation{"runAsNonRoot != true", fmt::format("pod or {} must set securityContext.runAsNonRoot=true",
                                                       containers_text(silent))};
}

Found run_as_user(const Pod& pod) {
  if (pod.minor >= 35 && pod.own_users()) return {};
  const auto who = setters(pod, [](auto context) { return context.run_as_user() == 0; });
  if (who.empty()) return {};
  return Violation{"runAsUser=0", join(who, " and ") + " must not set runAsUser=0"};
}

Found required_seccomp(const Pod& pod) {
  if (spared(pod)) return {};
  if (auto who = seccomp_setters(pod); !who.empty()) return bad_seccomp(pod, std::move(who));
  if (pod.spec.security_context().seccomp_profile()) return {};
  const auto silent = containers_with(
      pod, [](Container container) { return !container.security_context().seccomp_profile(); });
  if (silent.empty()) return {};
  return Violation{"seccompProfile", fmt::format("pod or {} must set securityContext.seccompProfile.type to "
                                                 "\"RuntimeDefault\" or \"Localhost\"",
                                                 containers_text(silent))};
}

// --------------------------------------------------------------------------------------------------------

struct Check {
  Found (*look)(const Pod& pod);
  int since = 0;  // the minor version of Kubernetes
  // Level restricted has a stricter check in this one's place since then.
  std::optional<int> replaced = std::nullopt;
};

// In the order in which they are told.
constexpr Check kBaseline[] = {{app_armor},       {default_capabilities, 0, 22},
                               {host_namespaces}, {host_path_volumes, 0, 0},
                               {host_ports},      {probe_hosts, 34},
                               {privileged},      {proc_mount, 0, 35},
                               {selinux},         {seccomp, 0, 19},
                               {sysctls},         {windows_host_process}};
constexpr Check kRestricted[] = {{privilege_escalation, 8}, {dropped_capabilities, 22}, {masked_proc, 35},
                                 {restricted_volumes},      {run_as_non_root},          {run_as_user, 23},
                                 {required_seccomp, 19}};

}  // namespace

std::string Standard::str() const {
  static constexpr const char* kNames[] = {"privileged", "baseline", "restricted"};
  const auto version = minor == kLatest ? std::string("latest") : fmt::format("v1.{}", minor);
  return fmt::format("{}:{}", kNames[static_cast<int>(level)], version);
}

std::vector<Violation> violations(const Standard& standard, api::metav1::ObjectMeta metadata,
                                  corev1::PodSpec spec) {
  std::vector<Violation> out;
  if (standard.level == Level::kPrivileged) return out;
  const bool restricted = standard.level == Level::kRestricted;
  const Pod pod(metadata, spec, standard.minor);
  const auto run = [&](const Check& check) {
    if (standard.minor < check.since) return;
    if (restricted && check.replaced && standard.minor >= *check.replaced) return;
    if (auto found = check.look(pod)) out.push_back(std::move(*found));
  };
  for (const auto& check : kBaseline) run(check);
  if (!restricted) return out;
  for (const auto& check : kRestricted) run(check);
  return out;
}

std::string details_of(const std::vector<Violation>& violations) {
  FieldNames parts;
  for (const auto& [reason, detail] : violations)
    parts.push_back(detail.empty() ? reason : fmt::format("{} ({})", reason, detail));
  return join(parts, ", ");
}

std::string reasons_of(const std::vector<Violation>& violations) {
  FieldNames parts;
  for (const auto& violation : violations) parts.push_back(violation.reason);
  return join(parts, ", ");
}

}  // namespace mk::apiserver::pod_security

std::string mk::apiserver::baseline_violations(const api::Object& pod) {
  const api::corev1::Pod view(pod);
  const pod_security::Standard baseline{pod_security::Level::kBaseline};
  return pod_security::reasons_of(pod_security::violations(baseline, view.metadata(), view.spec()));
}
