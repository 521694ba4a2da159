#include "volumes/host_path_records.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <mutex>

#include "mk/api/editors/corev1.h"
#include "mk/api/host_path_marks.h"
#include "mk/api/volume_hold.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/mounter.h"
#include "mk/pki/certificate.h"
#include "mk/volumes/disks.h"
#include "mk/volumes/placement.h"
#include "volumes/local_directory.h"

namespace mk::kubelet {
namespace {

using api::places::kHeldVolume;
using api::places::kHostPathRecord;
using api::places::kLostMachine;
using api::places::kReadSuffix;
using api::places::recorded_path;
using HostPathRecords = std::map<std::string, std::string>;  // annotations of the Node

// The annotations of an object are limited to 256 KiB.
constexpr std::size_t kHostPathRecordBytes = 64 << 10;
constexpr int kServersMax = 20;

Result<std::string> machine_id_in(const std::string& data_dir) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const std::string file = data_dir + "/host-path-id";
  if (!file_exists(file)) MK_TRY(write_file(file, random_token(8), 0600));
  return read_file(file);
}

// The restore of a volume inside the path has not brought the path's own files back.
bool has_files_outside(const std::string& path, const std::vector<std::string>& volumes) {
  const auto lies_inside = [&path](const std::string& each) { return api::places::lies_within(each, path); };
  if (std::ranges::none_of(volumes, lies_inside)) return has_files_at(path);
  return std::ranges::any_of(names_in(path), [&](const std::string& name) {
    const std::string entry = path + "/" + name;
    return name != "lost+found" && !name.starts_with(".mk-") && std::ranges::count(volumes, entry) == 0 &&
           has_files_outside(entry, volumes);
  });
}

// The record says that the path had files, and this machine lacks them.
bool is_lost(const KubeletOptions& options, const std::string& key, const std::string& value,
             const std::string& own) {
  const std::string path(recorded_path(value));
  const bool was_read = key.ends_with(kReadSuffix), is_same = value.starts_with(api::places::kSameMachine);
  if (value.starts_with(kHeldVolume)) return false;     // await_volumes() has decided
  if (is_same && !was_read) return !file_exists(path);  // It may always have been empty.
  const bool is_in_doubt = was_read ? is_same || value.starts_with(kLostMachine) ||
                                          value.starts_with(api::places::kRestoredMachine)
                                    : !value.starts_with(own);
  return is_in_doubt && !has_files_outside(path, find_leftovers(options.data_dir, {}));
}

// Returns the annotations to write. `holders` has the names of the Nodes with each record. An empty value
// removes one. Blocking.
Result<HostPathRecords> settle_host_path(const KubeletOptions& options, const HostPathRecords& records,
                                         const std::map<std::string, std::string>& holders,
                                         const api::places::Place& place) {
  const auto machine = machine_id_in(options.data_dir);
  const std::string own = machine.value_or("") + ":";
  std::size_t bytes = 0;
  for (const auto& [key, value] : records) {
    bytes += key.size() + value.size();
    const std::string path(recorded_path(value));
    // Creating a directory inside the lost one would make that look restored.
    if (api::places::lies_within(place.name, path) && is_lost(options, key, value, own))
      return Error(
          Reason::kNotFound,
          fmt::format("the hostPath {} had data before a restore or on an earlier machine, and is in no "
                      "backup; mount its disk or copy the files there. To start empty, run "
                      "`mk kubectl annotate node{} {}-`",
                      path, holders.at(key), key));
  }
  const std::string key = fmt::format("{}{}{}", kHostPathRecord, pki::sha256_hex(place.name).substr(0, 16),
                                      place.is_written ? "" : kReadSuffix);
  const auto present = records.find(key);
  HostPathRecords out;
  if (!machine.ok() || (!place.is_written && !has_files_at(place.name))) return out;
  if (place.is_written) {
    const std::string real = real_path(place.name), target = real == place.name ? "" : own + real;
    const auto known = records.find(key + std::string(api::places::kTargetSuffix));
    if (known == records.end() ? !target.empty() && bytes <= 2 * kHostPathRecordBytes
                               : known->second != target)
      out[key + std::string(api::places::kTargetSuffix)] = target;
  }
  if (present != records.end() && present->second == own + place.name) return out;
  if (bytes > kHostPathRecordBytes)
    for (const auto& [other, value] : records)
      if (value.starts_with(own) && !has_files_at(std::string(recorded_path(value)))) {
        out[other] = "";
        bytes -= other.size() + value.size();
      }
  // Paths that are only read leave room for the others.
  if (bytes <= kHostPathRecordBytes / (place.is_written ? 1 : 2)) out[key] = own + place.name;
  return out;
}

rt::Task<Result<void>> await_volumes(Context& context, HostPathRecords records, std::string path) {
  for (const auto& [key, value] : records) {
    if (!value.starts_with(kHeldVolume) || !api::places::lies_within(path, recorded_path(value))) continue;
    const api::Key name("", value.substr(kHeldVolume.size(), value.find(':') - kHeldVolume.size()));
    const auto volume = co_await context.client.get(api::volume::kVolumes, name);
    // A node may not read a volume that is gone or has moved away.
    if (!volume.ok() && !volume.error().is(Reason::kNotFound) && !volume.error().is(Reason::kForbidden))
      co_return volume.error();
    if (volume.ok() && api::volume::hold_of(*volume).is_active())
      co_return Error(
          Reason::kServiceUnavailable,
          fmt::format("the hostPath {} lies in the volume {}, which is being restored", path, name.name));
  }
  co_return ok();
}

// Fails if the place's disk is missing, or a disk inside it to which a pod could write.
Result<void> check_disks_of(const api::places::Place& place) {
  if (place.is_written)
    for (const std::string& point :
         volumes::points_below(real_path(place.name), volumes::MountTables().configured))
      MK_TRY(volumes::check_disk_mounted(point));
  return volumes::check_disk_mounted(place.name);
}

}  // namespace

bool has_files_at(const std::string& path) {
  struct stat info {};
  if (sys::stat(path, &info) != 0) return false;
  if (!S_ISDIR(info.st_mode)) return info.st_size > 0;
  return std::ranges::any_of(names_in(path), [](const std::string& name) { return name != "lost+found"; });
}

Result<void> check_awaited_mounts(const api::Object& volume) {
  using api::places::kAwaitedMounts;
  for (const std::string_view name : split(volume.annotation(kAwaitedMounts), '\n')) {
    const std::string path = fmt::format("{}/{}", volumes::directory_of(volume), name);
    if (name.empty() || has_nul(path) || has_files_at(path) || is_mounted_at(real_path(path))) continue;
    return Error(
        Reason::kNotFound,
        fmt::format("a file system was mounted at {} before the restore, and is in no backup; mount it "
                    "or copy the files there. To start empty, run `mk kubectl annotate pv {} {}-`",
                    path, volume.name(), kAwaitedMounts));
  }
  return ok();
}

rt::Task<Result<void>> admit_host_path(Context& context, api::places::Place place) {
  MK_CO_TRY(co_await context.pool.run([place] { return check_disks_of(place); }));
  if (context.options.offline()) co_return ok();  // The pod comes from this machine's own disk.
  const api::Key key("", context.options.node_name);
  const auto node = co_await context.client.get(api::resources::kNodes, key);
  if (!node.ok() && node.error().is(Reason::kNotFound)) co_return ok();
  if (!node.ok())
    co_return co_await context.pool.run([path = place.name] { return has_files_at(path); })
        ? ok()
        : Result<void>(node.error());
  HostPathRecords records;
  std::map<std::string, std::string> holders;
  const auto take = [&](const api::Object& from, std::string_view machine) {
    for (const auto& [name, value] : corev1::Node(from).metadata().annotations())
      if (name.starts_with(kHostPathRecord) && value.starts_with(machine) &&
          records.emplace(name, value).first->second == value)
        holders[std::string(name)] += fmt::format(" {}", from.name());
  };
  take(*node, "");
  MK_CO_TRY(co_await await_volumes(context, records, place.name));
  // This node may have joined after the restore, so the servers tell what was lost.
  const bool has_files = co_await context.pool.run([path = place.name] { return has_files_at(path); });
  if (!has_files) {
    client::ListOptions of_servers;
    of_servers.label_selector = "node-role.kubernetes.io/control-plane";
    of_servers.limit = kServersMax;  // A node does not save a list that has a limit.
    const auto servers = co_await context.client.list(api::resources::kNodes, "", of_servers);
    for (const api::Object& each : servers.value_or(client::ObjectList()).items)
      if (each.name() != key.name) take(each, kLostMachine);
  }
  auto settle = [options = context.options, records, holders, place] {
    return settle_host_path(options, records, holders, place);
  };
  MK_CO_ASSIGN(const HostPathRecords changes, co_await context.pool.run(std::move(settle)));
  if (changes.empty()) co_return ok();
  api::Draft<corev1::Node> change;
  for (const auto& [name, value] : changes) {
    const auto annotation = change.metadata().annotations()[name];
    value.empty() ? annotation.set_null() : annotation.set(value);
  }
  const auto patched = co_await context.client.patch(
      api::resources::kNodes, key, "", client::PatchType::kMerge, change.patch(), client::WriteOptions());
  co_return patched.ok() || !place.is_written ? ok() : Result<void>(patched.error());
}

}  // namespace mk::kubelet
