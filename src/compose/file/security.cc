#include <fmt/core.h>

#include <algorithm>

#include "file/service.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

std::optional<std::int64_t> id_of(const std::string& name) {
  return name == "root" ? 0 : parse_int(name);
}

void read_user(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const auto [user, group] = cut_at(read.text(node["user"]), ":");
  // Docker runs ":" as root, which unset variables in "${UID}:${GID}" produce.
  const auto uid = id_of(user.empty() && !node["user"].text.empty() ? "0" : user);
  const auto gid = id_of(group);
  if (uid && (gid || group.empty()))
    container.security_context().run_as_user().set(*uid);
  else if (!node["user"].text.empty())
    service.options.user = (uid ? std::to_string(*uid) : user) + (gid || group.empty() ? "" : ":" + group);
  if (gid) container.security_context().run_as_group().set(*gid);
  std::set<std::string> added;
  for (const Node& each : read.list(node["group_add"])) {
    const std::string& name = read.text(each);
    if (!added.insert(name).second) continue;
    if (const auto id = id_of(name))
      pod.security_context().supplemental_groups().append().set(*id);
    else
      service.options.groups.push_back(name);
  }
  // With a group, Docker leaves out the user's other groups in the image.
  if (!group.empty() && service.options.groups.empty())
    pod.security_context().supplemental_groups_policy().set(corev1::SupplementalGroupsPolicy::kStrict);
}

void read_capabilities(Reader& read, const Node& list, const api::Editor<api::List<std::string_view>>& out) {
  std::set<std::string> names;
  for (const Node& each : read.list(list)) {
    std::string name = read.text(each);
    std::ranges::transform(name, name.begin(), ::toupper);
    names.insert(name.substr(name.starts_with("CAP_") ? 4 : 0));
  }
  for (const std::string& name : names) out.append().set(name);
}

void read_security_options(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const auto context = container.security_context();
  // Docker filters system calls by default, and Kubernetes does not.
  context.seccomp_profile().type().set(corev1::SeccompProfileType::kRuntimeDefault);
  for (const Node& each : read.list(node["security_opt"])) {
    const auto [name, value] = cut_at(read.text(each), ":=");
    if (name == "no-new-privileges" && (value.empty() || value == "true" || value == "false")) {
      context.allow_privilege_escalation().set(value == "false");
    } else if (name == "seccomp" && value == "unconfined") {
      context.seccomp_profile().type().set(corev1::SeccompProfileType::kUnconfined);
    } else if (name == "apparmor" && value == "unconfined") {
      context.app_armor_profile().type().set(corev1::AppArmorProfileType::kUnconfined);
    } else if (name == "apparmor" && value != "docker-default") {
      context.app_armor_profile().type().set(corev1::AppArmorProfileType::kLocalhost);
      context.app_armor_profile().localhost_profile().set(value);
    } else if (name == "label" && value == "disable") {
      read.note(each.place(), "`label=disable` has no effect; only a node with --selinux labels containers");
    } else if (name != "apparmor") {
      read.refuse(
          each, "`security_opt` may have no-new-privileges, apparmor, seccomp=unconfined and label=disable");
    }
  }
}

void read_namespaces(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const std::string &pid = read.text(node["pid"]), &ipc = read.text(node["ipc"]);
  if (pid == "host") pod.host_pid().set(true);
  if (ipc == "host") pod.host_ipc().set(true);
  if (!pid.empty() && pid != "host") read.refuse(node["pid"], "`pid` can only be host");
  if (!ipc.empty() && ipc != "host" && ipc != "private" && ipc != "shareable")
    read.refuse(node["ipc"], "`ipc` can only be host or private");
  for (const Node& entry : read.entries(node["sysctls"])) {
    const auto sysctl = pod.security_context().sysctls().append();
    sysctl.name().set(entry.key);
    sysctl.value().set(read.text(entry));
    if (!api::docker::is_own_sysctl(entry.key))
      read.note(entry.place(),
                fmt::format("the node refuses the sysctl {}, unless Kubernetes counts it as safe or "
                            "`kubelet-arg: allowed-unsafe-sysctls` names it",
                            entry.key));
  }
}

void read_ulimits(const ServiceKeys& keys) {
  Reader& read = keys.read;
  for (const Node& entry : read.entries(keys.node["ulimits"])) {
    const bool has_both = entry.kind == Node::Kind::kMap;
    const auto soft = read.integer(has_both ? entry["soft"] : entry, -1, INT64_MAX);
    const auto hard = read.integer(has_both ? entry["hard"] : entry, -1, INT64_MAX);
    if (!api::docker::is_ulimit(entry.key))
      read.refuse(entry, fmt::format("mk cannot set the ulimit {}; remove it", entry.key));
    else if (!soft || !hard)
      read.refuse(entry, "a ulimit must be a number, or have `soft` and `hard`");
    else
      keys.service.options.ulimits.push_back({entry.key, *soft, *hard});
  }
}

std::optional<std::int64_t> thousandths_in(Reader& read, const Node& node) {
  if (!node) return std::nullopt;
  const auto amount = api::Quantity::parse(read.text(node));
  if (amount.ok() && amount->milli_value() >= 0) return amount->milli_value();
  read.refuse(node, "`cpus` must be a number such as 0.5");
  return std::nullopt;
}

// A limit alone would become the request too, and Docker reserves nothing for it.
void set_amounts(const api::Editor<corev1::Container>& container, std::string_view resource,
                 const api::Quantity& limit, const api::Quantity& reserved) {
  const api::Quantity none;
  if (limit != none) container.resources().limits()[resource].set(limit);
  if (limit != none || reserved != none) container.resources().requests()[resource].set(reserved);
}

api::Quantity binary_size(std::int64_t bytes) {
  constexpr std::int64_t kMebibyte = 1 << 20;
  if (bytes % kMebibyte != 0) return api::Quantity::of(bytes);
  return api::Quantity::parse(fmt::format("{}Mi", bytes / kMebibyte)).value();
}

void read_limits(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const Node& resources = read.map(node["deploy"]["resources"]);
  const Node &limits = read.map(resources["limits"]), &reserved = read.map(resources["reservations"]);
  const auto either = [](std::optional<std::int64_t> first, std::optional<std::int64_t> second) {
    return first.value_or(second.value_or(0));
  };
  set_amounts(container, "memory",
              binary_size(either(read.bytes(limits["memory"]), read.bytes(node["mem_limit"]))),
              binary_size(either(read.bytes(reserved["memory"]), read.bytes(node["mem_reservation"]))));
  set_amounts(
      container, "cpu",
      api::Quantity::milli(either(thousandths_in(read, limits["cpus"]), thousandths_in(read, node["cpus"]))),
      {});
  service.options.pids_limit = std::max<std::int64_t>(
      0, either(read.integer(limits["pids"], -1), read.integer(node["pids_limit"], -1)));
  read.pass_over(reserved, {"cpus"}, "Compose ignores this reservation too");
  read.pass_over(node,
                 {"cpu_shares", "memswap_limit", "mem_swappiness", "oom_kill_disable", "oom_score_adj"});
}

}  // namespace

void read_security(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  read_user(keys);
  read_capabilities(read, node["cap_add"], container.security_context().capabilities().add());
  read_capabilities(read, node["cap_drop"], container.security_context().capabilities().drop());
  if (read.flag(node["privileged"])) container.security_context().privileged().set(true);
  if (read.flag(node["read_only"])) container.security_context().read_only_root_filesystem().set(true);
  if (const std::string& runtime = read.text(node["runtime"]); !runtime.empty() && runtime != "runc")
    pod.runtime_class_name().set(runtime);
  read_security_options(keys);
  read_namespaces(keys);
  read_ulimits(keys);
  read_limits(keys);
}

}  // namespace mk::compose
