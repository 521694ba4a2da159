#include "contents/site_files.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <filesystem>
#include <fstream>
#include <set>

#include "mk/api/json.h"
#include "mk/api/settings_file.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/instance/settings.h"
#include "mk/pki/sha256.h"
#include "mk/restic/format.h"
#include "mk/volumes/remote_paths.h"
#include "mk/volumes/trash_entry.h"

namespace mk::backup {
namespace {

constexpr char kSettingsFile[] = "/settings.json", kDestinationSetting[] = "backup-destination";
constexpr char kBlobs[] = "/blobs/sha256/";
constexpr std::size_t kConfigFileMax = 1 << 20, kConfigBytesMax = 16 << 20;

// These describe one machine or one start, or the snapshot has them.
constexpr std::string_view kUnportableSettings[] = {"advertise-address",
                                                    "agent-token",
                                                    "agent-token-file",
                                                    "backup-password-file",
                                                    "bind-address",
                                                    "config",
                                                    "data-dir",
                                                    "flannel-iface",
                                                    "help",
                                                    "join",
                                                    "node-external-dns",
                                                    "node-external-ip",
                                                    "node-internal-dns",
                                                    "node-ip",
                                                    "node-name",
                                                    "resolv-conf",
                                                    "root-cgroup",
                                                    "rootless",
                                                    "token",
                                                    "token-file",
                                                    "write-kubeconfig",
                                                    "write-kubeconfig-group"};

std::string directory_of(const std::string& path) {
  const std::string real = real_path(path);
  return real.substr(0, real.rfind('/'));
}

api::JsonObject given_settings(instance::Options options) {
  api::JsonObject out;
  for (const instance::SettingGroup& group : instance::setting_groups()) {
    for (const instance::Setting& setting : group.settings) {
      if (!instance::is_given(options, setting.name)) continue;
      const instance::Setting::Value value = setting.in(options);
      const auto* list = std::get_if<instance::Setting::List*>(&value);
      out[setting.name] = list != nullptr ? api::Json(api::texts(**list)) : api::text(setting.text(options));
    }
  }
  return out;
}

// Copies the regular files that `to` lacks, with their modes. `budget` bounds a directory that holds other
// things too.
struct FileCopy {
  std::set<std::string> skipped = {};
  std::size_t file_max = SIZE_MAX / 2, budget = SIZE_MAX / 2;

  Result<void> run(const std::string& from, const std::string& to) {
    for (const std::string& name : names_in(from)) {
      const std::string source = from + "/" + name, target = to + "/" + name;
      struct stat info {};
      if (volumes::names_trash(name) || skipped.contains(source) || skipped.contains(target) ||
          sys::lstat(source, &info) != 0)
        continue;
      if (S_ISDIR(info.st_mode) && (info.st_mode & S_IWOTH) == 0) MK_TRY(run(source, target));
      if (sys::stat(source, &info) != 0 || !S_ISREG(info.st_mode) || file_exists(target)) continue;
      const auto size = static_cast<std::size_t>(info.st_size);
      if (size > std::min(file_max, budget)) continue;
      budget -= std::min(budget, std::max<std::size_t>(size, 4096));
      const auto bytes = read_foreign_file(source, file_max);
      if (!bytes.ok() && bytes.error().is(Reason::kNotFound)) continue;
      MK_TRY(bytes);
      MK_TRY(make_dirs(to, 0755));
      MK_TRY(write_file(target, *bytes, info.st_mode & 0777));
    }
    return ok();
  }
};

// Gives each blob of the pushed images a further name in `to`, or copies it to another file system. A blob
// never changes, and one that has gone meanwhile was unused.
Result<void> link_pushed_blobs(const std::string& from, const std::string& to) {
  for (const std::string& name : names_in(from + kBlobs)) {
    const std::string source = from + kBlobs + name, target = to + kBlobs + name, copy = to + "/copy";
    MK_TRY(make_dirs(to + kBlobs, 0700));
    std::error_code failed;
    std::filesystem::create_hard_link(c_string(source), c_string(target), failed);
    if (!failed || file_exists(target) || !file_exists(source)) continue;
    std::filesystem::copy_file(c_string(source), c_string(copy),
                               std::filesystem::copy_options::overwrite_existing, failed);
    if (!failed) std::filesystem::rename(c_string(copy), c_string(target), failed);
    if (failed) return Error(Reason::kInternalError, "cannot copy a pushed image: " + failed.message());
  }
  return ok();
}

// The keys that the configuration file and its drop-ins have.
std::set<std::string> configured_keys(const std::string& config) {
  std::vector<std::string> files{config};
  for (const std::string& name : names_in(config + ".d")) files.push_back(config + ".d/" + name);
  std::set<std::string> out;
  for (const std::string& file : files)
    if (const auto parsed = api::SettingsFile::parse(file, read_file(file).value_or("")); parsed.ok())
      for (const api::Setting& entry : parsed->root().children) out.insert(entry.key);
  return out;
}

Result<std::string> install_settings(const instance::Options& options, const api::Json& saved) {
  api::JsonObject settings = api::object(saved, "settings");
  const std::string old_directory = std::string(api::str(saved, "configDirectory")) + "/";
  for (auto& [name, value] : settings)
    if (value.is_string() && std::string_view(value.get_string()).starts_with(old_directory))
      value = api::text(directory_of(options.config_file) + "/" +
                        std::string(value.get_string()).substr(old_directory.size()));
  // A restore needs only one of the destinations, and the site keeps them all.
  const auto former = api::strings(settings, kDestinationSetting);
  const bool names_former = std::ranges::all_of(
      options.backup_destinations,
      [&former](const std::string& each) { return std::ranges::count(former, each) > 0; });
  for (const auto& [name, value] : given_settings(options))
    if ((name.starts_with("backup-") || name.starts_with("s3")) &&
        !(names_former && name == kDestinationSetting))
      settings[name] = value;
  for (const std::string_view name : kUnportableSettings) settings.erase(name);
  const auto configured = configured_keys(options.config_file);
  for (const std::string& name : configured) settings.erase(name);
  for (const std::string_view each : former)
    if (configured.contains(kDestinationSetting) &&
        std::ranges::count(options.backup_destinations, each) == 0)
      fmt::print(
          "warning: the old server also made backups in {}. To continue them, add that destination to {} in "
          "{} or its drop-ins\n",
          each, kDestinationSetting, options.config_file);
  if (settings.empty()) return std::string();
  std::string path = options.config_file;
  for (int number = 1; file_exists(path); ++number)
    path = options.config_file + ".d/restored-" + std::to_string(number) + ".yaml";
  MK_TRY(make_dirs(directory_of(path), 0755));
  MK_TRY(write_file(path, api::to_yaml(api::Json(std::move(settings))), 0600));
  return path;
}

}  // namespace

std::vector<std::string> check_pushed_blobs(const instance::Options& options) {
  const std::string directory = options.paths().pushed_images() + kBlobs;
  std::string block(1 << 20, '\0');
  for (const std::string& name : names_in(directory)) {
    std::ifstream file(c_string(directory + name), std::ios::binary);
    pki::Sha256 hash;
    while (file.read(block.data(), std::ssize(block)).gcount() > 0)
      hash.update(std::string_view(block.data(), static_cast<std::size_t>(file.gcount())));
    if (restic::is_file_id(name) && hash.hex() != name && file_exists(directory + name))
      return {
          fmt::format("the layer {}{} of a pushed image is damaged, and the backup has it as it is. Delete "
                      "that file, and push the image again",
                      directory, name)};
  }
  return {};
}

Result<void> collect_site_files(const instance::Options& options, const std::string& token,
                                const std::set<std::string>& volumes, const std::string& directory) {
  const std::string config = directory_of(options.config_file);
  MK_TRY(write_file(directory + "/" + kTokenFile, token + "\n", 0600));
  const api::Json settings =
      api::JsonObject{{"settings", given_settings(options)}, {"configDirectory", config}};
  MK_TRY(write_file(directory + kSettingsFile, api::to_pretty_json(settings), 0600));
  FileCopy whole;
  for (const std::string& path : volumes) whole.skipped.insert(mk::volumes::local_real_path(path));
  FileCopy bounded{whole.skipped, kConfigFileMax, kConfigBytesMax};
  bounded.skipped.insert({real_path(options.data_dir), real_path(options.write_kubeconfig)});
  for (const std::string& destination : options.backup_destinations)
    bounded.skipped.insert(real_path(destination));
  // A configuration file in / or /etc has no directory of its own.
  if (!config.empty() && config != "/etc") MK_TRY(bounded.run(config, directory + "/config"));
  MK_TRY(whole.run(real_path(options.paths().manifests()), directory + "/manifests"));
  MK_TRY(link_pushed_blobs(options.paths().pushed_images(), directory + "/images"));
  const std::string served = real_path(options.paths().static_files());
  return whole.skipped.contains(served) ? ok() : whole.run(served, directory + "/static");
}

Result<std::string> install_site_files(const instance::Options& options, const std::string& directory) {
  MK_ASSIGN(const std::string text, read_file(directory + kSettingsFile));
  MK_ASSIGN(const api::Json saved, api::parse_json(text, own_data()));
  const std::string config = directory_of(options.config_file), file = real_path(options.config_file);
  // settings.json stands for these files, without what was true only of the old machine.
  FileCopy others{{file, file + ".d", config + "/service.args", config + "/service.env"}};
  MK_TRY(others.run(directory + "/config", config));
  MK_TRY(make_dirs(options.paths().manifests(), 0700));
  MK_TRY(FileCopy().run(directory + "/manifests", options.paths().manifests()));
  MK_TRY(FileCopy().run(directory + "/static", options.paths().static_files()));
  MK_TRY(link_pushed_blobs(directory + "/images", options.paths().pushed_images()));
  return install_settings(options, saved);
}

}  // namespace mk::backup
