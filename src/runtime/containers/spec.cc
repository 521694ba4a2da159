#include "containers/spec.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include <algorithm>

#include "containers/seccomp.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "supervisor/protocol.h"

namespace mk::runtime {
namespace {

using api::Json;
using api::JsonArray;
using api::JsonObject;

constexpr const char* kMasked[] = {"/proc/asound",
                                   "/proc/acpi",
                                   "/proc/kcore",
                                   "/proc/keys",
                                   "/proc/latency_stats",
                                   "/proc/timer_list",
                                   "/proc/timer_stats",
                                   "/proc/sched_debug",
                                   "/proc/scsi",
                                   "/sys/firmware",
                                   "/sys/devices/virtual/powercap",
                                   "/proc/interrupts"};
constexpr const char* kReadonly[] = {"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys",
                                     "/proc/sysrq-trigger"};
constexpr const char* kNone = "-";  // see SecurityContext in the door

JsonObject mount(const std::string& target, const std::string& type, const std::string& source,
                 const std::vector<std::string>& options) {
  JsonObject out;
  out["destination"] = target;
  out["type"] = type;
  out["source"] = source;
  out["options"] = api::texts(options);
  return out;
}

JsonArray system_mounts(const SpecInputs& in) {
  const std::string access = in.container.security.privileged ? "rw" : "ro";
  JsonArray out;
  out.push_back(mount("/proc", "proc", "proc", {"nosuid", "noexec", "nodev"}));
  out.push_back(mount("/dev", "tmpfs", "tmpfs", {"nosuid", "strictatime", "mode=755", "size=65536k"}));
  out.push_back(mount("/dev/pts", "devpts", "devpts",
                      {"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}));
  if (in.host.has_message_queues)
    out.push_back(mount("/dev/mqueue", "mqueue", "mqueue", {"nosuid", "noexec", "nodev"}));
  out.push_back(mount("/sys", "sysfs", "sysfs", {"nosuid", "noexec", "nodev", access}));
  out.push_back(
      mount("/sys/fs/cgroup", "cgroup", "cgroup", {"nosuid", "noexec", "nodev", "relatime", access}));
  out.push_back(mount("/dev/shm", "bind", in.shm, {"rbind", "rprivate", "rw", "nosuid", "nodev", "noexec"}));
  return out;
}

bool runs_in_user_namespace(const SpecInputs& in) {
  return in.pod.first_user != 0 || in.host.in_user_namespace;
}

// A user namespace can make no devices: runc binds those of the same path, the others are mounts.
bool must_be_bound(const SpecInputs& in, const Device& device) {
  return runs_in_user_namespace(in) && device.host_path != device.container_path;
}

// In a user namespace a bind mount cannot be without what restricts its source.
void add_kept_options(const std::string& source, std::vector<std::string>& options) {
  const std::uint64_t flags = disk_space(source).value_or({}).flags;
  if ((flags & ST_NOSUID) != 0) options.emplace_back("nosuid");
  if ((flags & ST_NODEV) != 0) options.emplace_back("nodev");
  if ((flags & ST_NOEXEC) != 0) options.emplace_back("noexec");
}

Result<JsonArray> all_mounts(const SpecInputs& in) {
  JsonArray out = system_mounts(in);
  auto mounts = in.container.mounts;
  for (const auto& device : in.container.devices)
    if (must_be_bound(in, device)) mounts.emplace_back(device.host_path, device.container_path, false);
  // Parents before what lies below them, whatever order they were given in.
  const auto depth = [](const Mount& item) {
    const auto parts = split(item.container_path, '/');
    return std::count_if(parts.begin(), parts.end(), [](auto part) { return !part.empty() && part != "."; });
  };
  std::stable_sort(mounts.begin(), mounts.end(),
                   [&](const Mount& a, const Mount& b) { return depth(a) < depth(b); });
  for (const auto& item : mounts) {
    const bool is_bind = item.type.empty();
    if (!item.container_path.starts_with('/') || (is_bind && !item.host_path.starts_with('/')))
      return Error(Reason::kInvalid, "mount path \"" + item.container_path + "\" must be absolute");
    // What the caller mounts over the system's own mounts replaces them.
    const auto is_replaced = [&item](const Json& old) {
      const auto destination = api::str(old, "destination");
      return destination == item.container_path ||
             (item.container_path == "/dev" && destination.starts_with("/dev/"));
    };
    out.erase(std::remove_if(out.begin(), out.end(), is_replaced), out.end());
    const char* propagation = item.propagation == "Bidirectional"     ? "rshared"
                              : item.propagation == "HostToContainer" ? "rslave"
                                                                      : "rprivate";
    const char* access = !item.read_only ? "rw" : item.recursive_read_only ? "rro" : "ro";
    std::vector<std::string> options = {"rbind", access, propagation};
    if (!item.options.empty() || !is_bind) options = item.options;
    if (runs_in_user_namespace(in) && is_bind) add_kept_options(item.host_path, options);
    out.push_back(mount(item.container_path, is_bind ? "bind" : item.type, item.host_path, options));
  }
  return out;
}

JsonArray namespaces(const SpecInputs& in) {
  JsonArray out;
  const auto own = "/proc/" + std::to_string(in.supervisor) + "/ns/";
  const auto add = [&](const char* type, const std::string& path) {
    JsonObject item;
    item["type"] = type;
    if (!path.empty()) item["path"] = path;
    out.push_back(std::move(item));
  };
  add("mount", "");
  // runc 1.1.11 and later read the ID mapping of PID for every path that starts with "/proc/PID". The
  // supervisor is outside the namespace, so the "." makes runc read the namespace itself.
  if (in.pod.first_user != 0)
    add("user", fmt::format("/proc/./{}/fd/{}", in.supervisor, supervisor::kUsersDescriptor));
  if (!in.pod.host_network) {
    add("network", own + "net");
    add("uts", own + "uts");
  }
  if (!in.pod.host_ipc) add("ipc", own + "ipc");
  if (in.pid_namespace > 0)
    add("pid", "/proc/" + std::to_string(in.pid_namespace) + "/ns/pid");
  else if (!in.pod.host_pid)
    add("pid", "");
  // Programs look for their limits at the top of /sys/fs/cgroup. With v1, runc shows them their own group
  // there.
  if (in.cgroup_v2 && !in.container.security.privileged) add("cgroup", "");
  return out;
}

// The devices of a container, and what its cgroup lets it do with them.
struct DeviceLists {
  JsonArray nodes, rules;

  // A folder stands for all devices in it, those of its own file systems left out.
  void add(const Device& device) {
    const std::string& path = device.container_path;
    struct stat info;
    if (path == "/dev/pts" || path == "/dev/shm" || path == "/dev/mqueue" || path == "/dev/console" ||
        sys::stat(device.host_path, &info) != 0)
      return;
    if (S_ISDIR(info.st_mode))
      for (const auto& name : names_in(device.host_path))
        if (!is_link(device.host_path + "/" + name))
          add({device.host_path + "/" + name, path + "/" + name, device.permissions});
    if (!S_ISCHR(info.st_mode) && !S_ISBLK(info.st_mode)) return;
    const JsonObject number{{"type", S_ISCHR(info.st_mode) ? "c" : "b"},
                            {"major", ::major(info.st_rdev)},
                            {"minor", ::minor(info.st_rdev)}};
    JsonObject node = number, rule = number;
    node["path"] = path;
    node["fileMode"] = info.st_mode & 07777;
    node["uid"] = info.st_uid;
    node["gid"] = info.st_gid;
    nodes.push_back(std::move(node));
    if (device.permissions == "none") return;
    rule["allow"] = true;
    rule["access"] = device.permissions.empty() ? "rwm" : device.permissions;
    rules.push_back(std::move(rule));
  }

 private:
  static bool is_link(const std::string& path) {
    struct stat info;
    return sys::lstat(path, &info) == 0 && S_ISLNK(info.st_mode);
  }
};

// As in containerd, an ID of 0 leaves the owner that the device has on the node.
void give_to_security_context(JsonObject& node, const SecurityContext& security) {
  if (const auto user = security.run_as_user.value_or(0); user != 0) node["uid"] = user;
  if (const auto group = security.run_as_group.value_or(0); group != 0) node["gid"] = group;
}

DeviceLists devices(const SpecInputs& in) {
  DeviceLists out;
  const bool privileged = in.container.security.privileged;
  out.rules.push_back(JsonObject{{"allow", privileged}, {"access", "rwm"}});
  if (privileged) out.add({"/dev", "/dev", "rwm"});
  // VPN clients open /dev/net/tun. runc allows it to every container, but crun 1.5 to 1.19 to none.
  if (!privileged &&
      std::ranges::count(container_capabilities(in.container.security, in.host), "CAP_NET_ADMIN") != 0)
    out.rules.push_back(
        JsonObject{{"allow", true}, {"type", "c"}, {"major", 10}, {"minor", 200}, {"access", "rwm"}});
  for (const auto& device : in.container.devices) {
    // The OCI runtime keeps the first node of a path, which in a privileged container is the host's.
    const auto is_replaced = [&](const Json& node) {
      return api::str(node, "path") == device.container_path;
    };
    out.nodes.erase(std::remove_if(out.nodes.begin(), out.nodes.end(), is_replaced), out.nodes.end());
    const auto before = out.nodes.size();
    out.add(device);
    if (must_be_bound(in, device)) out.nodes.resize(before);
    for (auto i = before; i < out.nodes.size(); ++i) {
      JsonObject& node = out.nodes[i].get_object();
      if (device.group) {
        node["fileMode"] = 0660;
        node["gid"] = *device.group != 0 ? *device.group : in.user.gid;
      }
      if (in.nonroot_devices) give_to_security_context(node, in.container.security);
    }
  }
  return out;
}

template <std::size_t N>
JsonArray paths(const std::vector<std::string>& wanted, const char* const (&defaults)[N], bool privileged) {
  JsonArray out;
  if (privileged || (wanted.size() == 1 && wanted[0] == kNone)) return out;
  if (!wanted.empty()) return api::texts(wanted);
  for (const char* path : defaults) out.emplace_back(path);
  return out;
}

// These counters are a side channel between containers.
void mask_thermal_counters(JsonArray& masked) {
  const std::string cpus = "/sys/devices/system/cpu/";
  for (const auto& name : names_in(cpus))
    if (const std::string path = cpus + name + "/thermal_throttle"; file_exists(path))
      masked.emplace_back(path);
}

Result<JsonObject> linux_part(const SpecInputs& in) {
  const auto& security = in.container.security;
  JsonObject out;
  out["namespaces"] = namespaces(in);
  if (in.pod.first_user != 0) {
    const JsonObject users{{"containerID", 0}, {"hostID", in.pod.first_user}, {"size", kPodUsers}};
    const JsonArray mappings{Json(users)};
    out["uidMappings"] = mappings;
    out["gidMappings"] = mappings;
  }
  out["cgroupsPath"] = in.cgroup;
  if (!in.selinux.file.empty()) out["mountLabel"] = in.selinux.file;
  Json resources = resources_json(in.container.resources, in.cgroup_v2);
  DeviceLists lists = devices(in);
  resources.get_object()["devices"] = std::move(lists.rules);
  out["resources"] = std::move(resources);
  if (!lists.nodes.empty()) out["devices"] = std::move(lists.nodes);
  JsonArray masked = paths(security.masked_paths, kMasked, security.privileged);
  if (!masked.empty() && security.masked_paths.empty()) mask_thermal_counters(masked);
  out["maskedPaths"] = std::move(masked);
  out["readonlyPaths"] = paths(security.readonly_paths, kReadonly, security.privileged);
  const auto propagated = [](const Mount& item) { return item.propagation == "Bidirectional"; };
  if (std::any_of(in.container.mounts.begin(), in.container.mounts.end(), propagated))
    out["rootfsPropagation"] = "rshared";
  else if (std::any_of(in.container.mounts.begin(), in.container.mounts.end(),
                       [](const Mount& m) { return m.propagation == "HostToContainer"; }))
    out["rootfsPropagation"] = "rslave";
  if (!security.privileged) {
    MK_ASSIGN(Json profile, seccomp_profile(security));
    if (!profile.is_null()) out["seccomp"] = std::move(profile);
  }
  return out;
}

bool has_variable(const std::vector<std::string>& env, std::string_view name) {
  return std::any_of(env.begin(), env.end(), [&](const std::string& item) {
    return item.size() > name.size() && item.starts_with(name) && item[name.size()] == '=';
  });
}

JsonArray environment(const SpecInputs& in) {
  std::vector<std::string> out = in.container.env;
  if (!has_variable(out, "PATH"))
    out.push_back("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
  if (!has_variable(out, "HOSTNAME") && !in.pod.hostname.empty())
    out.push_back("HOSTNAME=" + in.pod.hostname);
  if (in.container.tty && !has_variable(out, "TERM")) out.push_back("TERM=xterm");
  return api::texts(out);
}

Result<JsonObject> process_part(const SpecInputs& in) {
  const auto& container = in.container;
  if (container.argv.empty())
    return Error(Reason::kInvalid, "container \"" + container.name +
                                       "\" has no command: neither its image nor the pod gives one");
  if (const auto variable = std::ranges::find_if(container.env, has_nul); variable != container.env.end())
    return Error(Reason::kInvalid, fmt::format("the environment variable \"{}\" contains a NUL byte",
                                               variable->substr(0, variable->find('='))));
  const auto names = container_capabilities(container.security, in.host);
  JsonObject capabilities;
  for (const char* set : {"bounding", "effective", "permitted"}) capabilities[set] = api::texts(names);
  JsonObject user;
  user["uid"] = in.user.uid;
  user["gid"] = in.user.gid;
  JsonArray groups;
  for (const auto group : in.user.groups) groups.emplace_back(group);
  user["additionalGids"] = std::move(groups);
  JsonObject out;
  out["terminal"] = container.tty;
  out["user"] = std::move(user);
  out["args"] = api::texts(container.argv);
  out["env"] = environment(in);
  out["cwd"] = container.working_dir.empty() ? "/" : container.working_dir;
  out["capabilities"] = std::move(capabilities);
  out["noNewPrivileges"] = container.security.no_new_privileges;
  if (!container.security.app_armor.empty()) out["apparmorProfile"] = container.security.app_armor;
  // A privileged container stays in the runtime's domain, as it does with containerd.
  if (!in.selinux.process.empty() && !container.security.privileged) out["selinuxLabel"] = in.selinux.process;
  JsonArray limits;
  for (auto [name, soft, hard] : container.rlimits) {
    std::ranges::transform(name, name.begin(), ::toupper);
    limits.push_back(JsonObject{{"type", "RLIMIT_" + name},
                                {"soft", static_cast<std::uint64_t>(soft)},
                                {"hard", static_cast<std::uint64_t>(hard)}});
  }
  if (!limits.empty()) out["rlimits"] = std::move(limits);
  int score = container.oom_score_adj;
  if (!in.host.may_raise_limits) score = std::max(score, in.host.oom_score_adj);
  out["oomScoreAdj"] = score;
  return out;
}

// Returns the place of the first string with a NUL byte, such as ".process.env[2]".
std::optional<std::string> place_of_nul(const Json& value) {
  if (const auto* text = value.if_string(); text != nullptr && has_nul(*text)) return "";
  if (const auto* list = value.if_array())
    for (std::size_t i = 0; i < list->size(); ++i)
      if (const auto place = place_of_nul((*list)[i])) return fmt::format("[{}]{}", i, *place);
  if (const auto* members = value.if_object())
    for (const auto& member : *members) {
      const std::string_view key = member.key();
      if (has_nul(key)) return "";
      if (const auto place = place_of_nul(member.value())) return fmt::format(".{}{}", key, *place);
    }
  return std::nullopt;
}

}  // namespace

Result<std::string> runtime_file_text(const Json& content) {
  if (const auto place = place_of_nul(content))
    return Error(Reason::kInvalid, *place + " of the container's configuration contains a NUL byte");
  return api::to_json(content);
}

api::Json resources_json(const LinuxResources& resources, bool cgroup_v2) {
  JsonObject cpu, memory, out;
  if (resources.cpu_shares > 0) cpu["shares"] = resources.cpu_shares;
  if (resources.cpu_quota_us > 0) {
    cpu["quota"] = resources.cpu_quota_us;
    cpu["period"] = resources.cpu_period_us;
  }
  if (!resources.cpus.empty()) cpu["cpus"] = resources.cpus;
  const bool limits_swap = resources.swap_limit >= 0;
  if (resources.memory_limit > 0) {
    memory["limit"] = resources.memory_limit;
    if (limits_swap) memory["swap"] = resources.memory_limit + resources.swap_limit;  // the sum of both
  }
  JsonObject unified;
  if (cgroup_v2 && limits_swap) unified["memory.swap.max"] = std::to_string(resources.swap_limit);
  if (resources.oom_group) unified["memory.oom.group"] = "1";
  if (!unified.empty()) out["unified"] = std::move(unified);
  if (!cpu.empty()) out["cpu"] = std::move(cpu);
  if (!memory.empty()) out["memory"] = std::move(memory);
  if (resources.pids_limit > 0) out["pids"] = JsonObject{{"limit", resources.pids_limit}};
  JsonArray huge_pages;
  for (const auto& [size, limit] : resources.huge_pages)  // runc writes "2MB" as the kernel does
    huge_pages.push_back(JsonObject{{"pageSize", size.substr(0, size.size() - 1) + "B"}, {"limit", limit}});
  if (!huge_pages.empty()) out["hugepageLimits"] = std::move(huge_pages);
  return out;
}

Result<Json> build_spec(const SpecInputs& in) {
  for (const auto& device : in.container.devices)
    if (!file_exists(device.host_path))
      return Error(Reason::kInvalid, "the device " + device.host_path + " is not on this node");
  JsonObject out;
  out["ociVersion"] = "1.0.2";
  MK_ASSIGN(out["process"], process_part(in));
  JsonObject root;
  root["path"] = in.rootfs;
  root["readonly"] = in.container.security.read_only_root;
  out["root"] = std::move(root);
  MK_ASSIGN(out["mounts"], all_mounts(in));
  MK_ASSIGN(out["linux"], linux_part(in));
  JsonObject annotations;
  for (const auto& [name, value] : in.container.annotations) annotations[name] = value;
  if (!annotations.empty()) out["annotations"] = std::move(annotations);
  return Json(std::move(out));
}

Json build_exec_process(const Json& config, const std::vector<std::string>& argv, bool tty) {
  JsonObject out = api::object(config, "process");
  out["args"] = api::texts(argv);
  out["terminal"] = tty;
  if (tty) out["env"].as_array().emplace_back("TERM=xterm");
  return out;
}

}  // namespace mk::runtime
