#include "volumes/local_path.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/statfs.h>

#include <algorithm>
#include <mutex>
#include <tuple>

#include "context/events.h"
#include "mk/api/places.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/retried_work.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/volumes/placement.h"
#include "view/owned.h"
#include "volumes/local_directory.h"

namespace mk::kubelet {

using namespace api::volume;

namespace {

constexpr auto kRetry = std::chrono::seconds(5), kMoveEnd = std::chrono::seconds(30);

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

// A server of an earlier release refuses the annotation, which is no error.
rt::Task<Result<void>> report_local_data(Context& context, api::Object volume, std::string_view state) {
  if (state.empty() || volume.annotation(kLocalPathData) == state) co_return ok();
  api::Draft<corev1::PersistentVolume> change;
  change.metadata().annotations()[kLocalPathData].set(state);
  change.metadata().uid().set(volume.uid());
  // An outdated view must not overwrite the operator's decision to start empty.
  if (state == kDataMissing) change.metadata().resource_version().set(volume.resource_version());
  auto done = co_await context.client.patch(kVolumes, volume.key(), "", client::PatchType::kMerge,
                                            change.patch(), client::WriteOptions());
  if (done.ok() || done.error().is(Reason::kForbidden) || done.error().is(Reason::kNotFound)) co_return ok();
  co_return std::move(done).error().wrap("record the directory of volume " + std::string(volume.name()));
}

// The path is in this machine's folder, or this machine has used it, or someone has put the volume there.
bool is_own_path(const LocalDirectory& directory, const api::Object& volume, const std::string& folder) {
  const std::string& path = directory.path();
  const std::size_t slash = path.rfind('/');
  const std::string base(volume.annotation(kLocalPathFolder));
  return directory.is_recorded() ||
         (!folder.empty() && real_path(base.empty() ? path.substr(0, slash) : base) == real_path(folder)) ||
         (path.substr(slash + 1).starts_with(volume.name()) && directory.has_data());
}

constexpr auto kProbeLimit = std::chrono::seconds(10);  // A disk may have to spin up.

// The start of the open probe of a path, which lasts as long as someone holds the result.
std::shared_ptr<rt::MonoTime> join_probe(const std::string& path, rt::MonoTime now) {
  static std::mutex mutex;
  static std::map<std::string, std::weak_ptr<rt::MonoTime>> open;
  const std::lock_guard lock(mutex);
  std::erase_if(open, [](const auto& each) { return each.second.expired(); });
  auto out = open[path].lock();
  if (!out) open[path] = out = std::make_shared<rt::MonoTime>(now);
  return out;
}

}  // namespace

rt::Task<Result<void>> probe_path(Context& context, std::string path) {
  const auto begun = join_probe(path, context.clock.mono());
  // No cache answers statfs for a file server. The caller's own work reports any error.
  auto ask = [path, begun] {
    const UniqueFd opened(sys::open(path, O_PATH | O_CLOEXEC));
    struct statfs disk = {};
    return opened && ::fstatfs(opened.get(), &disk) == 0;
  };
  if (context.clock.mono() - *begun < kProbeLimit) {
    const auto answer =
        co_await rt::with_timeout(context.clock, kProbeLimit, context.pool.run(std::move(ask)));
    if (answer.has_value()) co_return ok();
  }
  co_return Error(Reason::kServiceUnavailable,
                  fmt::format("the file system of {} does not answer; check its disk or its server", path));
}

rt::Task<Result<void>> prepare_local_directory(Context& context, api::Object volume) {
  if (auto allowed = check_not_withheld(volume, context.options.node_name); !allowed.ok()) {
    auto is_own = [directory = LocalDirectory(context.options, volume), volume,
                   folder = context.options.local_path_folder] {
      return is_own_path(directory, volume, folder);
    };
    if (!co_await context.pool.run(std::move(is_own)))
      co_return std::move(allowed).error().wrap(fmt::format(
          "path \"{}\" is outside this node's default-local-storage-path", volumes::directory_of(volume)));
  }
  auto work = [directory = LocalDirectory(context.options, volume)] {
    const bool was_there = directory.observe() == kDataPresent;
    auto made = directory.make();
    return std::tuple(was_there, std::move(made), directory.observe());
  };
  const auto [was_there, made, state] = co_await context.pool.run(std::move(work));
  if (was_there && context.options.offline()) co_return made;
  const auto reported = co_await report_local_data(context, std::move(volume), state);
  co_return made.ok() ? reported : made;
}

LocalPaths::LocalPaths(Context& context, std::function<const api::Object&()> node)
    : context_(context),
      node_(std::move(node)),
      volumes_(context.client, context.clock, context.random, kVolumes, "",
               of_node(context.options.node_name)) {
  volumes_.on_change([this](const api::Object& before, const api::Object& after) {
    if (before && !after && !api::volume::hold_of(before).to.empty())
      moved_at_[volumes::directory_of(before)] = context_.clock.mono();
    if (before && !after) enrolled_.erase(std::string(before.name()));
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
  RetriedWork work("kubelet", "LocalVolumeFailed", "cannot maintain its local volumes");
  co_await volumes_.wait_synced();
  while (true) {
    dirty_ = false;
    awaits_operator_ = false;
    bool failed = false;
    std::vector<std::string> errors;
    const auto check = [&](const Result<void>& done, const char* step, std::string_view name) {
      if (done.ok()) return;
      failed = true;
      if (!done.error().is(Reason::kConflict))
        errors.push_back(fmt::format("{} {}: {}", step, name, done.error().message()));
    };
    for (const auto& volume : volumes_.all()) {
      if (api::places::is_adopted(volume) || !volume.annotation(kLocalPathFolder).empty()) {
        const auto answers = co_await probe_path(context_, volumes::directory_of(volume));
        check(answers, "reach", volume.name());
        if (!answers.ok()) continue;
      }
      if (to_be_removed(volume)) {
        check(co_await remove(volume), "remove", volume.name());
        continue;
      }
      check(co_await grow(volume), "resize", volume.name());
      check(co_await observe(volume), "report", volume.name());
    }
    check(co_await report_leftovers(), "report the leftovers of", context_.options.node_name);
    errors.empty() ? work.end() : work.fail(join(errors, "; "));
    if (failed) co_await context_.clock.sleep_for(kRetry);
    if (!failed && !dirty_ && awaits_operator_)
      co_await context_.clock.wait_until(changed_, context_.clock.mono() + 2 * kRetry);
    while (!dirty_ && !failed && !awaits_operator_) co_await changed_.wait();
  }
}

rt::Task<Result<void>> LocalPaths::observe(api::Object volume) {
  if (context_.options.offline()) co_return ok();
  if (volume.find_annotation(api::places::kCreateDirectory) && volume.annotation(kLocalPathData).empty())
    co_return co_await prepare_local_directory(context_, std::move(volume));
  if (const std::string name(volume.name()); !enrolled_.contains(name)) {
    auto enroll = [directory = LocalDirectory(context_.options, volume)] { return directory.enroll(); };
    // A failure is repeated at the next change, and before a pod starts.
    if ((co_await context_.pool.run(std::move(enroll))).value_or(false)) enrolled_.insert(name);
  }
  auto work = [directory = LocalDirectory(context_.options, volume)] {
    directory.prepare_trash();
    return directory.observe();
  };
  const std::string_view state = co_await context_.pool.run(std::move(work));
  awaits_operator_ = awaits_operator_ || state == kDataMissing;
  co_return co_await report_local_data(context_, std::move(volume), state);
}

rt::Task<Result<void>> LocalPaths::report_leftovers() {
  constexpr std::size_t kReportedMax = 20;
  if (context_.options.offline()) {
    awaits_operator_ = true;  // the saved state may lack volumes
    co_return ok();
  }
  auto work = [data = context_.options.data_dir, volumes = std::vector<api::Object>(volumes_.all())] {
    return find_leftovers(data, volumes);
  };
  auto paths = co_await context_.pool.run(std::move(work));
  awaits_operator_ = awaits_operator_ || !paths.empty();
  // The last step of a move takes the directory to the trash.
  std::erase_if(moved_at_,
                [this](const auto& each) { return context_.clock.mono() - each.second > kMoveEnd; });
  std::erase_if(paths, [this](const std::string& path) { return moved_at_.contains(path); });
  paths.resize(std::min(paths.size(), kReportedMax));
  const std::string text = join(paths, "\n");
  if (node_().annotation(kLocalPathLeftovers) == text) co_return ok();
  api::Draft<corev1::Node> change;
  const auto annotation = change.metadata().annotations()[kLocalPathLeftovers];
  text.empty() ? annotation.set_null() : annotation.set(text);
  MK_CO_TRY(co_await context_.client.patch(api::resources::kNodes, api::Key("", context_.options.node_name),
                                           "", client::PatchType::kMerge, change.patch(),
                                           client::WriteOptions()));
  co_return ok();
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
  auto work = [directory = LocalDirectory(context_.options, volume), data_too,
               keeps = !volume.annotation(kLocalPathKeep).empty()]() -> Result<void> {
    // The disk of a missing directory may only be unmounted.
    if (keeps || (data_too && directory.is_recorded() && directory.observe() == kDataMissing))
      return directory.set_aside();
    return data_too ? directory.give_up(volumes::TrashReason::kDeleted) : directory.forget();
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
