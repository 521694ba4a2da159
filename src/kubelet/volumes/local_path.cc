#include "volumes/local_path.h"

#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "mk/api/volume_matching.h"
#include "mk/base/log.h"
#include "view/owned.h"
#include "volumes/local_directory.h"

namespace mk::kubelet {

using namespace api::volume;

namespace {

constexpr Log kLog("kubelet");
constexpr auto kRetry = std::chrono::seconds(5);

client::ListOptions of_node(const std::string& node) {
  client::ListOptions out;
  out.label_selector = fmt::format("{}={}", kLocalPathNode, node);
  return out;
}

bool has_finalizer(const api::Object& volume, std::string_view wanted) {
  return corev1::PersistentVolume(volume).metadata().finalizers().contains(wanted);
}

// Nobody uses it: the volume is on its way out, and what holds it while a claim has it is gone.
bool to_be_removed(const api::Object& volume) {
  return volume.deleting() && has_finalizer(volume, kLocalPathFinalizer) &&
         !has_finalizer(volume, "kubernetes.io/pv-protection");
}

}  // namespace

LocalPaths::LocalPaths(Context& context)
    : context_(context),
      volumes_(context.client, context.clock, context.random, kVolumes, "",
               of_node(context.options.node_name)) {
  volumes_.on_change([this](const api::Object&, const api::Object&) {
    dirty_ = true;
    changed_.notify_all();
  });
}

void LocalPaths::start(rt::Group& group) {
  if (context_.options.local_path_folder.empty()) return;
  volumes_.start(group);
  group.spawn("local-path volumes", run());
}

rt::Task<> LocalPaths::run() {
  co_await volumes_.wait_synced();
  while (true) {
    dirty_ = false;
    bool failed = false;
    for (const auto& volume : volumes_.all()) {
      const bool removes = to_be_removed(volume);
      auto step = removes ? remove(volume) : grow(volume);
      auto done = co_await std::move(step);
      if (done.ok()) continue;
      failed = true;
      kLog.warn(
          removes ? "cannot remove a local volume, will retry" : "cannot resize a local volume, will retry",
          "volume", volume.name(), "error", done.error().message());
    }
    if (failed) co_await context_.clock.sleep_for(kRetry);
    while (!dirty_ && !failed) co_await changed_.wait();
  }
}

rt::Task<Result<void>> LocalPaths::grow(api::Object volume) {
  const std::string name(volume.name());
  const auto quota = volume_quota_of(volume);
  if (!quota || quotas_[name] == *quota) co_return ok();
  auto work = [directory = LocalDirectory(context_.options, volume)] { return directory.grow(); };
  auto grown = co_await context_.pool.run(std::move(work));
  if (!grown.ok()) context_.events.node("Warning", "VolumeResizeFailed", grown.error().message());
  // A file system without quotas needs a new mount, and the next pod then sets the limit.
  if (!grown.ok() && !grown.error().is(Reason::kInvalid)) co_return grown;
  quotas_[name] = *quota;
  co_return ok();
}

rt::Task<Result<void>> LocalPaths::remove(api::Object volume) {
  quotas_.erase(std::string(volume.name()));
  const bool data_too = corev1::PersistentVolume(volume).spec().persistent_volume_reclaim_policy() ==
                        corev1::PersistentVolumeReclaimPolicy::kDelete;
  auto work = [directory = LocalDirectory(context_.options, volume), data_too]() -> Result<void> {
    if (data_too) MK_TRY(directory.remove());
    return directory.forget();
  };
  MK_CO_TRY(co_await context_.pool.run(std::move(work)));
  api::Draft<corev1::PersistentVolume> change;
  const auto others = change.metadata().finalizers();
  others.clear();
  for (const auto name : corev1::PersistentVolume(volume).metadata().finalizers())
    if (name != kLocalPathFinalizer) others.append().set(name);
  change.metadata().resource_version().set(volume.resource_version());
  change.metadata().uid().set(volume.uid());
  auto done = co_await context_.client.patch(kVolumes, volume.key(), "", client::PatchType::kMerge,
                                             change.patch(), client::WriteOptions());
  if (!done.ok() && !done.error().is(Reason::kNotFound)) co_return std::move(done).error();
  co_return ok();
}

}  // namespace mk::kubelet
