#include "volumes/host_path_records.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <mutex>

#include "mk/api/editors/corev1.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/sys.h"
#include "mk/pki/certificate.h"
#include "mk/volumes/disks.h"

namespace mk::kubelet {
namespace {

using api::places::kHostPathRecord;
using api::places::recorded_path;
using HostPathRecords = std::map<std::string, std::string>;  // annotations of the Node

// The annotations of an object are limited to 256 KiB.
constexpr std::size_t kHostPathRecordBytes = 64 << 10;

Result<std::string> machine_id_in(const std::string& data_dir) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  const std::string file = data_dir + "/host-path-id";
  if (!file_exists(file)) MK_TRY(write_file(file, random_token(8), 0600));
  return read_file(file);
}

// Returns the annotations to write. An empty value removes one. Blocking.
Result<HostPathRecords> settle_host_path(const KubeletOptions& options, const HostPathRecords& records,
                                         const api::places::Place& place) {
  const auto machine = machine_id_in(options.data_dir);
  const std::string own = machine.value_or("") + ":";
  std::size_t bytes = 0;
  for (const auto& [key, value] : records) {
    bytes += key.size() + value.size();
    const std::string path(recorded_path(value));
    // Creating a directory inside the lost one would make that look restored.
    if (!value.starts_with(own) && api::places::lies_within(place.name, path) && !has_files_at(path))
      return Error(
          Reason::kNotFound,
          fmt::format(
              "the hostPath {} had data on a machine that was replaced, and is in no backup; mount its disk "
              "or copy the files there. To start empty, run `mk kubectl annotate node {} {}-`",
              path, options.node_name, key));
  }
  const std::string key = std::string(kHostPathRecord) + pki::sha256_hex(place.name).substr(0, 16);
  const auto present = records.find(key);
  HostPathRecords out;
  if (!machine.ok() || !place.is_written || (present != records.end() && present->second == own + place.name))
    return out;
  if (bytes > kHostPathRecordBytes)
    for (const auto& [other, value] : records)
      if (value.starts_with(own) && !has_files_at(std::string(recorded_path(value)))) {
        out[other] = "";
        bytes -= other.size() + value.size();
      }
  if (bytes <= kHostPathRecordBytes) out[key] = own + place.name;
  return out;
}

}  // namespace

bool has_files_at(const std::string& path) {
  struct stat info {};
  if (sys::stat(path, &info) != 0) return false;
  if (!S_ISDIR(info.st_mode)) return info.st_size > 0;
  return std::ranges::any_of(names_in(path), [](const std::string& name) { return name != "lost+found"; });
}

rt::Task<Result<void>> admit_host_path(Context& context, api::places::Place place) {
  MK_CO_TRY(co_await context.pool.run([path = place.name] { return volumes::check_disk_mounted(path); }));
  if (context.options.offline()) co_return ok();  // The pod comes from this machine's own disk.
  const api::Key key("", context.options.node_name);
  const auto node = co_await context.client.get(api::resources::kNodes, key);
  if (!node.ok() && node.error().is(Reason::kNotFound)) co_return ok();
  if (!node.ok())
    co_return co_await context.pool.run([path = place.name] { return has_files_at(path); })
        ? ok()
        : Result<void>(node.error());
  HostPathRecords records;
  for (const auto& [name, value] : corev1::Node(*node).metadata().annotations())
    if (name.starts_with(kHostPathRecord)) records.emplace(name, value);
  auto settle = [options = context.options, records, place] {
    return settle_host_path(options, records, place);
  };
  MK_CO_ASSIGN(const HostPathRecords changes, co_await context.pool.run(std::move(settle)));
  if (changes.empty()) co_return ok();
  api::Draft<corev1::Node> change;
  for (const auto& [name, value] : changes) {
    const auto annotation = change.metadata().annotations()[name];
    value.empty() ? annotation.set_null() : annotation.set(value);
  }
  MK_CO_TRY(co_await context.client.patch(api::resources::kNodes, key, "", client::PatchType::kMerge,
                                          change.patch(), client::WriteOptions()));
  co_return ok();
}

}  // namespace mk::kubelet
