#include "cdi/injection.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <set>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::runtime::cdi {
namespace {

using api::Json;
using api::JsonArray;
using api::JsonObject;

constexpr std::string_view kAnnotation = "cdi.k8s.io/";

// Everything that the files of a node say.
struct Catalogue {
  struct Known {
    std::size_t folder, file, device;
  };
  std::vector<SpecFile> files;
  std::vector<std::string> paths;
  std::map<std::string, Known> devices;
  std::set<std::string> conflicts;
  std::vector<std::string> problems;

  void add(const std::string& path, std::size_t folder) {
    const auto text = read_foreign_file(path, 16 << 20);
    auto file = text.ok() ? parse_spec(*text) : Result<SpecFile>(text.error());
    if (!file.ok()) {
      problems.push_back(path + ": " + file.error().message());
      return;
    }
    files.push_back(std::move(*file));
    paths.push_back(path);
    for (std::size_t i = 0; i < files.back().devices.size(); ++i)
      add_device(files.back().kind + "=" + files.back().devices[i].name, {folder, files.size() - 1, i});
  }

  void add_device(const std::string& name, Known known) {
    const auto [found, is_new] = devices.try_emplace(name, known);
    if (is_new) return;
    if (known.folder > found->second.folder) {
      found->second = known;
      return;
    }
    conflicts.insert(name);
    problems.push_back(fmt::format("conflicting device \"{}\" (specs \"{}\", \"{}\")", name,
                                   paths[known.file], paths[found->second.file]));
  }
};

Catalogue read_catalogue(const std::vector<std::string>& folders) {
  Catalogue out;
  for (std::size_t i = 0; i < folders.size(); ++i) {
    auto names = names_in(folders[i]);
    std::sort(names.begin(), names.end());
    for (const auto& name : names) {
      const std::string path = folders[i] + "/" + name;
      struct stat info {};
      if (!name.ends_with(".json") && !name.ends_with(".yaml")) continue;
      if (sys::lstat(path, &info) == 0 && !S_ISDIR(info.st_mode)) out.add(path, i);
    }
  }
  for (const auto& name : out.conflicts) out.devices.erase(name);
  return out;
}

Mount make_mount(const MountEdit& mount) {
  const auto has = [&](std::string_view option) {
    return std::find(mount.options.begin(), mount.options.end(), option) != mount.options.end();
  };
  const bool says_bind = has("bind") || has("rbind");
  Mount out(mount.host_path, mount.container_path, false);
  out.options = mount.options;
  if (says_bind) return out;
  if (mount.type.empty() || mount.type == "bind" || mount.type == "none")
    out.options.emplace_back("rbind");
  else
    out.type = mount.type;
  return out;
}

const std::string& host_path_of(const DeviceNode& node) {
  return node.host_path.empty() ? node.path : node.host_path;
}

// A user namespace can make no devices: runc binds those of the same path.
bool must_be_mounted(const DeviceNode& node, const SandboxConfig& pod) {
  return pod.first_user != 0 && host_path_of(node) != node.path;
}

// What the file leaves out is as on the host.
Result<DeviceNode> complete(DeviceNode node) {
  const bool is_whole = !node.type.empty() && (node.major != 0 || node.type == "p");
  const std::string& host = host_path_of(node);
  struct stat info {};
  if (sys::lstat(host, &info) != 0) {
    if (is_whole) return node;
    return Error(Reason::kInvalid,
                 fmt::format("failed to stat CDI host device \"{}\": {}", host, std::strerror(errno)));
  }
  const char* type = S_ISBLK(info.st_mode)    ? "b"
                     : S_ISCHR(info.st_mode)  ? "c"
                     : S_ISFIFO(info.st_mode) ? "p"
                                              : nullptr;
  if (type == nullptr && !is_whole)
    return Error(Reason::kInvalid, fmt::format("CDI host device \"{}\": not a device node", host));
  if (!node.mode && type != nullptr) node.mode = info.st_mode & 07777;
  if (is_whole) return node;
  if (node.type.empty()) node.type = type;
  if (node.type != type)
    return Error(Reason::kInvalid, fmt::format("CDI device (\"{}\", \"{}\"), host type mismatch ({}, {})",
                                               node.path, host, node.type, type));
  if (node.type != "p" && node.major == 0) {
    node.major = ::major(info.st_rdev);
    node.minor = ::minor(info.st_rdev);
  }
  return node;
}

// The container's own user, unless that is root.
std::optional<std::int64_t> owner(const std::optional<std::int64_t>& given, const Json& spec,
                                  const char* id) {
  if (given) return given;
  const auto own = api::num(spec, std::string("process.user.") + id);
  return own > 0 ? std::optional(own) : std::nullopt;
}

JsonArray& list_in(Json& spec, std::string_view path) {
  if (api::find(spec, path) == nullptr) api::set(spec, path, JsonArray());
  Json* at = &spec;
  for (const auto part : split(path, '.')) at = &at->as_object()[part];
  return at->as_array();
}

void add_node(const DeviceNode& node, Json& spec) {
  JsonObject device{{"path", node.path}, {"type", node.type}, {"major", node.major}, {"minor", node.minor}};
  if (node.mode) device["fileMode"] = *node.mode;
  if (const auto uid = owner(node.uid, spec, "uid")) device["uid"] = *uid;
  if (const auto gid = owner(node.gid, spec, "gid")) device["gid"] = *gid;
  JsonArray& devices = list_in(spec, "linux.devices");
  for (auto it = devices.begin(); it != devices.end();)
    it = api::str(*it, "path") == node.path ? devices.erase(it) : std::next(it);
  devices.push_back(std::move(device));
  // Without a rule nobody may do anything with it; and runc takes none that allows nothing.
  if ((node.type != "b" && node.type != "c") || node.permissions == "none") return;
  list_in(spec, "linux.resources.devices")
      .push_back(JsonObject{{"allow", true},
                            {"type", node.type},
                            {"major", node.major},
                            {"minor", node.minor},
                            {"access", node.permissions.empty() ? "rwm" : node.permissions}});
}

void add_hook(const Hook& hook, Json& spec) {
  const auto array = [](const std::vector<std::string>& texts) {
    JsonArray out;
    for (const auto& text : texts) out.emplace_back(text);
    return out;
  };
  JsonObject out{{"path", hook.path}};
  if (!hook.args.empty()) out["args"] = array(hook.args);
  if (!hook.env.empty()) out["env"] = array(hook.env);
  if (hook.timeout) out["timeout"] = *hook.timeout;
  list_in(spec, "hooks." + hook.name).push_back(std::move(out));
}

}  // namespace

Result<std::vector<std::string>> wanted_devices(const ContainerConfig& config) {
  std::vector<std::string> out;
  const auto add = [&out](std::string name) {
    if (std::find(out.begin(), out.end(), name) == out.end()) out.push_back(std::move(name));
  };
  for (const auto& name : config.cdi_devices) add(name);
  for (const auto& [key, value] : config.annotations) {
    if (!key.starts_with(kAnnotation)) continue;
    for (const auto name : split(value, ',')) {
      if (!is_device_name(name))
        return Error(
            Reason::kInvalid,
            fmt::format("failed to parse CDI device annotations: invalid CDI device name \"{}\"", name));
      add(std::string(name));
    }
  }
  return out;
}

Result<Edits> find_devices(const std::vector<std::string>& folders, const std::vector<std::string>& names) {
  Edits out;
  if (names.empty()) return out;
  const Catalogue catalogue = read_catalogue(folders);
  std::vector<std::string> unknown;
  std::set<std::size_t> files;
  for (const auto& name : names) {
    const auto found = catalogue.devices.find(name);
    if (found == catalogue.devices.end()) {
      unknown.push_back(name);
      continue;
    }
    const SpecFile& file = catalogue.files[found->second.file];
    Edits edits;
    if (files.insert(found->second.file).second) edits.add(file.edits);
    edits.add(file.devices[found->second.device].edits);
    if (!edits.unsupported.empty())
      return Error(Reason::kInvalid,
                   fmt::format("CDI device injection failed: {} needs {}, which mk does not support", name,
                               edits.unsupported));
    out.add(edits);
  }
  if (unknown.empty()) return out;
  std::string why = "CDI device injection failed: unresolvable CDI devices " + join(unknown, ", ");
  if (!catalogue.problems.empty()) why += " (" + join(catalogue.problems, "; ") + ")";
  return Error(Reason::kInvalid, why);
}

void edit_config(const Edits& edits, const SandboxConfig& pod, ContainerConfig& out) {
  for (const auto& variable : edits.env) {
    const auto start = variable.substr(0, variable.find('=') + 1);
    std::erase_if(out.env, [&](const std::string& line) { return line.starts_with(start); });
    out.env.push_back(variable);
  }
  for (const auto& mount : edits.mounts) out.mounts.push_back(make_mount(mount));
  for (const auto& node : edits.devices)
    if (must_be_mounted(node, pod)) out.devices.push_back({host_path_of(node), node.path, node.permissions});
  for (const auto group : edits.groups)
    if (group != 0) out.security.supplemental_groups.push_back(group);
}

Result<void> edit_oci_spec(const Edits& edits, const SandboxConfig& pod, Json& spec) {
  for (const auto& node : edits.devices) {
    if (must_be_mounted(node, pod)) continue;
    MK_ASSIGN(const DeviceNode whole, complete(node));
    add_node(whole, spec);
  }
  for (const auto& hook : edits.hooks) add_hook(hook, spec);
  if (edits.rdt) api::set(spec, "linux.intelRdt", *edits.rdt);
  return ok();
}

}  // namespace mk::runtime::cdi
