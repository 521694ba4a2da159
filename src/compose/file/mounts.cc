#include <fmt/core.h>

#include <algorithm>

#include "file/service.h"
#include "mk/api/places.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

using MountKind = Mount::Kind;

// The mounts of one service. Of those with the same target, the last one counts.
class MountReader {
 public:
  explicit MountReader(const ServiceKeys& keys) : read_(keys.read), project_(keys.project) {}

  void read_volume(const Node& entry) {
    Mount mount;
    const std::string type =
        entry.kind == Node::Kind::kMap ? read_long_form(entry, mount) : read_short_form(entry, mount);
    if (type == "bind")
      to_bind_mount(entry, mount);
    else if (type == "volume")
      to_volume(entry, mount);
    else if (type == "tmpfs")
      mount.kind = MountKind::kTmpfs;
    else
      return read_.refuse(
          entry, "a mount must have the form SOURCE:TARGET[:OPTIONS], or the type bind, volume or tmpfs");
    add(entry, std::move(mount));
  }

  void read_tmpfs(const Node& entry) {
    Mount mount;
    mount.kind = MountKind::kTmpfs;
    std::tie(mount.target, mount.options) = cut_at(read_.text(entry), ":");
    if (!mount.options.empty() &&
        !std::ranges::all_of(split(mount.options, ','), api::docker::is_tmpfs_option))
      return read_.refuse(
          entry, "a tmpfs may have the options size, mode, uid, gid, ro, exec, noexec, nosuid and nodev");
    add(entry, std::move(mount));
  }

  void read_shared_memory(const Node& size) {
    const std::int64_t bytes = read_.bytes(size).value_or(0);
    if (bytes == 0) return;
    Mount mount;
    mount.kind = MountKind::kTmpfs;
    mount.target = "/dev/shm";
    mount.options = fmt::format("size={},mode=1777", bytes);
    add(size, std::move(mount));
  }

  void read_device(const Node& entry) {
    Mount mount;
    mount.kind = MountKind::kDevice;
    if (entry.kind == Node::Kind::kMap) {
      mount.source = read_.text(entry["source"]);
      mount.target = read_.text(entry["target"]);
      mount.options = read_.text(entry["permissions"]);
    } else {
      std::tie(mount.source, mount.target) = cut_at(read_.text(entry), ":");
      std::tie(mount.target, mount.options) = cut_at(mount.target, ":");
    }
    mount.source = api::places::normal_path(mount.source);
    if (mount.target.empty()) mount.target = mount.source;
    if (!mount.source.starts_with("/dev/") || mount.options.find_first_not_of("rwm") != std::string::npos)
      return read_.refuse(entry, "a device must have the form /dev/NAME[:TARGET[:rwm]]");
    add(entry, std::move(mount));
  }

  // `section` is "secrets" or "configs", whose files are in `directory` unless they name another.
  void read_file(const Node& entry, std::string_view section, const std::string& directory) {
    const std::string& name = read_.text(entry.kind == Node::Kind::kMap ? entry["source"] : entry);
    const std::string& target = read_.text(entry["target"]);
    Mount mount;
    mount.kind = MountKind::kFile;
    mount.target = path_from(directory, target.empty() ? name : target);
    mount.is_read_only = true;
    // The file belongs to root, so the container's user must be able to read it as anybody.
    mount.mode = (read_.mode(entry["mode"]).value_or(0) & 0555) | 0444;
    if ((mount.mode & 0111) != 0) mount.mode = 0555;
    read_.pass_over(entry, {"uid", "gid"}, "every user of the container can read the file");
    if (const Node* definition = read_.definition(section, name, entry))
      mount.source = content_of(*definition);
    add(entry, std::move(mount));
  }

  std::vector<Mount> take() {
    std::vector<Mount> out;
    out.reserve(mounts_.size());
    for (auto& [target, mount] : mounts_) out.push_back(std::move(mount));
    return out;
  }

 private:
  // These return the type of the mount.
  std::string read_short_form(const Node& entry, Mount& mount) {
    const auto parts = split(read_.text(entry), ':');
    if (parts.size() > 3 || std::ranges::count(parts, "") > 0) return "";
    mount.target = parts[parts.size() > 1 ? 1 : 0];
    if (parts.size() > 1) mount.source = parts[0];
    mount.is_filled = mount.may_create = true;
    for (const std::string_view option : split(parts.size() == 3 ? parts[2] : "rw", ',')) {
      if (option == "ro" || option == "rw")
        mount.is_read_only = option == "ro";
      else if (option == "nocopy")
        mount.is_filled = false;
      else if (!read_bind_option(entry, option, mount))
        read_.refuse(entry, "a mount may have the options ro, rw, nocopy, z, Z and those of propagation");
    }
    return mount.source.find_first_of("./~") == 0 ? "bind" : "volume";
  }

  std::string read_long_form(const Node& entry, Mount& mount) {
    mount.source = read_.text(entry["source"]);
    mount.target = read_.text(entry["target"]);
    mount.is_read_only = read_.flag(entry["read_only"]);
    read_.text(entry["consistency"]);  // It matters only on macOS.
    const Node &bind = read_.map(entry["bind"]), &volume = read_.map(entry["volume"]),
               &tmpfs = read_.map(entry["tmpfs"]);
    mount.may_create = read_.flag(bind["create_host_path"], true);
    for (const char* key : {"propagation", "selinux"})
      if (bind[key] && !read_bind_option(entry, read_.text(bind[key]), mount))
        read_.refuse(bind[key], fmt::format("`{}` has an unknown value", key));
    mount.is_filled = !read_.flag(volume["nocopy"]);
    mount.sub_path = read_.text(volume["subpath"]);
    if (read_.text(entry["type"]) != "tmpfs") return entry["type"].text;
    std::vector<std::string> options{mount.is_read_only ? "ro" : "rw"};
    if (const auto size = read_.bytes(tmpfs["size"])) options.push_back(fmt::format("size={}", *size));
    if (const auto mode = read_.mode(tmpfs["mode"])) options.push_back(fmt::format("mode={:o}", *mode));
    mount.options = join(options, ",");
    return "tmpfs";
  }

  bool read_bind_option(const Node& entry, std::string_view option, Mount& mount) {
    if (option == "z" || option == "Z")
      read_.note(entry.place(),
                 "the options z and Z have no effect; mk changes no SELinux label of a bind mount");
    else if (option == "slave" || option == "rslave")
      mount.options = "HostToContainer";
    else if (option == "shared" || option == "rshared")
      mount.options = "Bidirectional";
    else
      return std::set<std::string_view>{"private", "rprivate", "cached", "delegated", "consistent"}.contains(
          option);
    return true;
  }

  void to_bind_mount(const Node& entry, Mount& mount) {
    if (mount.source.empty()) return read_.refuse(entry, "a bind mount needs a `source`");
    mount.kind = MountKind::kBind;
    mount.is_filled = false;
    mount.is_relative = !mount.source.starts_with('/');
    mount.source = read_.path(entry, mount.source);
    // sudo drops the variables of a shell, and an empty directory must not stand in for the real one.
    if (entry.has_unset || entry["source"].has_unset) mount.may_create = false;
    if (mount.source.ends_with("/docker.sock") || mount.source.ends_with("/podman.sock"))
      read_.refuse(
          entry,
          "mk has no Docker daemon, so remove this mount or its service. An Ingress replaces a proxy that "
          "reads Docker's labels, and `mk console` shows the containers");
  }

  void to_volume(const Node& entry, Mount& mount) {
    mount.kind = mount.source.empty() ? MountKind::kAnonymous : MountKind::kVolume;
    mount.is_filled &= mount.sub_path.empty();
    const Node* definition =
        mount.source.empty() ? nullptr : read_.definition("volumes", mount.source, entry);
    if (definition == nullptr) return;
    const Node& volume = read_.map(*definition);
    const Node& external = volume["external"];
    mount.is_external = external.kind == Node::Kind::kMap || read_.flag(external);
    if (const std::string& name = read_.text(external["name"] ? external["name"] : volume["name"]);
        !name.empty())
      mount.source = name;
    else if (!mount.is_external)
      mount.source.insert(0, project_ + "_");
    read_.pass_over(volume, {"labels"});
    if (const std::string& driver = read_.text(volume["driver"]); !driver.empty() && driver != "local")
      read_.refuse(volume,
                   "mk has only the driver local; create a claim for the volume, and mark it as `external`");
    const Node& options = read_.map(volume["driver_opts"]);
    if (!options) return;
    if (read_.text(options["o"]) != "bind" && options["o"].text != "bind,rw" &&
        options["o"].text != "rw,bind")
      return read_.refuse(options,
                          "`driver_opts` can only bind a directory; create a claim for the volume, and mark "
                          "it as `external`");
    read_.text(options["type"]);
    mount.source = fmt::format("{}/{}", read_.text(options["device"]), std::exchange(mount.sub_path, ""));
    const bool is_filled = mount.is_filled;
    to_bind_mount(options, mount);
    mount.is_filled = is_filled;
    mount.may_create = false;
  }

  std::string content_of(const Node& entry) {
    const Node& definition = read_.map(entry);
    read_.text(definition["name"]);
    read_.pass_over(definition, {"labels"});
    if (const Node& content = definition["content"]) return read_.text(content);
    if (const Node& name = definition["environment"]) {
      const std::string* value = lookup_in(read_.variables)(read_.text(name));
      if (value == nullptr)
        read_.refuse(name, fmt::format("the variable {} needs a value; set it in .env", name.text));
      return value == nullptr ? "" : *value;
    }
    const Node& file = definition["file"];
    if (!file) {
      read_.refuse(entry, fmt::format("{} needs `file`, `environment` or `content`", entry.key));
      return "";
    }
    auto content = read_foreign_file(read_.path(file, read_.text(file)), kFileBytesMax);
    if (!content.ok()) read_.refuse(file, content.error().message());
    return std::move(content).value_or("");
  }

  void add(const Node& entry, Mount mount) {
    mount.place = entry.place();
    mount.target = path_from("/", mount.target);
    if (mount.target == "/") return read_.refuse(entry, "the mount needs a target below /");
    const std::string target = mount.target;
    mounts_[target] = std::move(mount);
  }

  Reader& read_;
  const std::string& project_;
  std::map<std::string, Mount> mounts_;
};

}  // namespace

void read_mounts(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  MountReader mounts(keys);
  mounts.read_shared_memory(node["shm_size"]);
  for (const Node& entry : read.list(node["tmpfs"])) mounts.read_tmpfs(entry);
  for (const Node& entry : read.list(node["volumes"])) mounts.read_volume(entry);
  for (const Node& entry : read.list(node["devices"])) mounts.read_device(entry);
  for (const Node& entry : read.list(node["configs"])) mounts.read_file(entry, "configs", "/");
  for (const Node& entry : read.list(node["secrets"])) mounts.read_file(entry, "secrets", "/run/secrets");
  service.mounts = mounts.take();
}

}  // namespace mk::compose
