#include "backup/job.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>

#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/volumes/placement.h"
#include "volumes/local_directory.h"
#include "volumes/local_path.h"

namespace mk::kubelet {

std::mutex& VolumeJob::mutex() {
  static std::mutex one;
  return one;
}

void VolumeJob::apply_limits() {
  if (request.action != restic::NodeJob::Action::kSave) return;
  if (request.seconds > 0) deadline = context.clock.mono() + std::chrono::seconds(request.seconds);
  const std::int64_t memory = std::int64_t{::sysconf(_SC_PHYS_PAGES)} * ::sysconf(_SC_PAGESIZE);
  control.get()->memory_max = request.memory_mib > 0 ? request.memory_mib << 20 : memory / 2;
}

Result<void> VolumeJob::check_time() const {
  if (context.clock.mono() < deadline) return ok();
  control.get()->stop = true;
  return restic::out_of_time();
}

rt::Task<Result<void>> VolumeJob::report(restic::Outcome outcome) const {
  // The steps know only that they were stopped.
  if (const auto in_time = check_time();
      !in_time.ok() && outcome.cause != restic::ErrorCause::kNone &&
      std::exchange(outcome.cause, restic::ErrorCause::kOutOfTime) != restic::ErrorCause::kOutOfTime)
    for (std::string* text : {&outcome.error, &outcome.inconsistency, &outcome.summary})
      if (!text->empty()) *text = in_time.error().message() + ": " + *text;
  return channel.send(std::move(outcome));
}

rt::Task<Result<restic::Restic>> VolumeJob::open(restic::JobItem item) {
  restic::Repository repository;
  if (!request.is_direct) {
    repository = relay.repository(item.repository);
  } else if (const auto& own = context.options.backup_repository) {
    MK_CO_ASSIGN(repository, co_await step([own, destination = request.destination, name = item.repository] {
                   return own(destination, name);
                 }));
  } else {
    co_return Error(Reason::kInvalid, "this node has no backup destination");
  }
  repository.password = item.password;
  if (request.kib_per_second > 0)
    for (const char* direction : {"upload", "download"})
      repository.flags.push_back(fmt::format("--limit-{}={}", direction, request.kib_per_second));
  current = item.volume;
  control.get()->done = control.get()->total = 0;
  co_return restic::Restic(std::move(repository), scratch.cache(), control.get());
}

rt::Task<Result<api::Object>> VolumeJob::volume(std::string name) const {
  if (context.options.offline())
    co_return Error(Reason::kServiceUnavailable, "the node has not reached a server yet");
  co_return co_await context.client.get(api::volume::kVolumes, api::Key("", std::move(name)));
}

bool VolumeJob::is_own(const api::Object& volume) const {
  const auto record = api::mirror::record_of(volume);
  return record ? std::ranges::count(record->usable_nodes(), context.options.node_name) > 0
                : api::volume::data_node(volume) == context.options.node_name;
}

rt::Task<Result<void>> VolumeJob::hold(api::Object volume) {
  if (!api::mirror::record_of(volume)) co_return co_await probe_path(context, volumes::directory_of(volume));
  if (!context.options.open_mirrored) co_return ok();
  std::shared_ptr<void> held;
  MK_CO_TRY(co_await context.options.open_mirrored(volume, held));
  holds.push_back(std::move(held));
  co_return co_await step([scratch = scratch, name = std::string(volume.name()),
                           trash = trash_of(context.options),
                           is_held = api::volume::hold_of(volume).is_active()]() -> Result<void> {
    if (!is_held) MK_TRY(trash.release(name));  // An operation may have ended while it was not mounted.
    return scratch.remove_unrecorded(name, fmt::format("{}/{}", api::mirror::kMountRoot, name));
  });
}

std::vector<api::Object> VolumeJob::users(const api::Object& volume) const {
  std::vector<api::Object> out;
  for (const PodWorker* worker : pods.workers())
    if (api::volume::uses_volume(worker->pod(), volume) && worker->holds_volume(volume.name()))
      out.push_back(worker->pod());
  return out;
}

std::string VolumeJob::mount_of(const api::Object& volume) const {
  const auto claim = corev1::PersistentVolume(volume).spec().claim_ref();
  for (const PodWorker* worker : pods.workers()) {
    const api::Object& pod = worker->pod();
    if (pod.ns() != claim.ns() || !worker->has_volumes()) continue;
    for (const auto each : corev1::Pod(pod).spec().volumes())
      if (std::string place = worker->place_of(std::string(each.name()));
          !place.empty() && api::volume::claim_of_volume(pod.name(), each) == claim.name())
        return place;
  }
  return "";
}

}  // namespace mk::kubelet
