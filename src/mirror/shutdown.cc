#include <future>
#include <thread>

#include "copy_worker.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/mirror/mirrors.h"

namespace mk::mirror {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr auto kShutdownPoll = std::chrono::milliseconds(200);
// Two machines that get the same signal begin their shutdowns within this time.
constexpr std::chrono::seconds kAnnouncedWithin(5);
constexpr int kDemoteAttempts = 25;

// The shutdown of one copy, on a thread of its own. It must not wait for another copy, because the two nodes
// may each be the primary of one volume.
class CopyShutdown {
 public:
  CopyShutdown(const std::string& directory, const CopyName& name)
      : volume_(name.volume), resource_(directory, name), file_system_(name) {}

  // `go_on` becomes ready when the pods have ended. It is false if the copy is to stay as it is.
  Result<void> run(const std::shared_future<bool>& go_on, std::chrono::seconds patience) const {
    const auto began = SteadyClock::now();
    const Device first = status().device;
    if (first.is_primary && first.is_mirrored()) (void)resource_.announce_shutdown(true);
    while (go_on.wait_for(kShutdownPoll) != std::future_status::ready) fail_frozen_io();
    if (!go_on.get()) return ok();
    if (first.is_primary) MK_TRY(release());
    for (DeviceStatus now = status(); now.device.is_peer_primary; now = status()) {
      if (SteadyClock::now() - began >=
          (now.is_peer_shutting_down ? patience : std::min(patience, kAnnouncedWithin)))
        break;
      std::this_thread::sleep_for(kShutdownPoll);
    }
    return resource_.down(first.is_primary);
  }

 private:
  DeviceStatus status() const { return resource_.status().value_or(std::nullopt).value_or(DeviceStatus()); }

  // A failure is repeated with the next call.
  void fail_frozen_io() const {
    if (!status().device.is_frozen) return;
    const auto users = file_system_.users();
    if (!users.ok()) return;
    kill_pods(*users);
    if (resource_.fail_io().ok())
      Log("mirror").warn(
          "the pods of a mirrored volume were killed, because it lost its other replica during the shutdown",
          "volume", volume_);
  }

  Result<void> release() const {
    MK_ASSIGN(const auto users, file_system_.users());
    kill_pods(users);
    auto released = std::async(std::launch::async, [this]() -> Result<void> {
      MK_TRY(file_system_.unmount_everywhere());
      for (int attempt = 1; attempt < kDemoteAttempts; ++attempt) {
        if (resource_.demote().ok()) return ok();
        std::this_thread::sleep_for(kShutdownPoll);
      }
      return resource_.demote();
    });
    while (released.wait_for(kShutdownPoll) != std::future_status::ready) fail_frozen_io();
    return released.get();
  }

  std::string volume_;
  Resource resource_;
  FileSystem file_system_;
};

}  // namespace

struct Shutdown::State {
  std::string directory;
  std::promise<bool> go_on;
  std::vector<std::pair<std::string, std::future<Result<void>>>> copies;  // by volume
};

Shutdown::Shutdown(const std::string& storage_path, std::chrono::seconds patience)
    : state_(std::make_unique<State>()) {
  state_->directory = copies_directory(storage_path);
  const std::shared_future<bool> go_on = state_->go_on.get_future();
  for (const CopyName& name : copies_in(state_->directory))
    if (Resource(state_->directory, name).status().value_or(std::nullopt))
      state_->copies.emplace_back(name.volume,
                                  std::async(std::launch::async, &CopyShutdown::run,
                                             CopyShutdown(state_->directory, name), go_on, patience));
}

Shutdown::~Shutdown() {
  if (state_) state_->go_on.set_value(false);
}

Result<void> Shutdown::finish() {
  const std::unique_ptr<State> state = std::move(state_);
  state->go_on.set_value(true);
  Result<void> done;
  for (auto& [volume, result] : state->copies)
    if (auto one = result.get(); !one.ok()) done = std::move(one).error().wrap(volume);
  if (!done.ok() || !file_exists(state->directory)) return done;
  restore_helper(state->directory);
  sys::rmdir(std::string(api::mirror::kMountRoot));
  return remove_port_filter();
}

}  // namespace mk::mirror
