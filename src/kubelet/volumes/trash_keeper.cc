#include "volumes/trash_keeper.h"

#include "context/events.h"
#include "mk/api/node_ready.h"
#include "mk/api/resource.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_hold.h"
#include "mk/api/volume_matching.h"
#include "mk/base/retried_work.h"
#include "mk/volumes/trash_collector.h"

namespace mk::kubelet {

TrashKeeper::~TrashKeeper() {
  const MutexLock lock(link_->mutex);
  link_->keeper = nullptr;
}

std::function<void(std::string)> TrashKeeper::notifier() const {
  return [link = link_](std::string event) {
    const MutexLock lock(link->mutex);
    if (link->keeper == nullptr) return;
    link->keeper->context_.loop.post([link, event = std::move(event)] {
      TrashKeeper* keeper = [&] {
        const MutexLock held(link->mutex);
        return link->keeper;
      }();
      if (keeper == nullptr) return;
      if (!event.empty()) keeper->context_.events.node("Warning", "TrashEmptied", event);
      keeper->is_dirty_ = true;
      keeper->changed_.notify_all();
    });
  };
}

// An empty object is no evidence, so a failure gives one too.
rt::Task<api::Object> TrashKeeper::find(api::Gvr resource, std::string name) {
  const auto found =
      co_await rt::with_timeout(context_.clock, std::chrono::seconds(2),
                                context_.client.get(std::move(resource), api::Key("", std::move(name))));
  co_return found && found->ok() ? **found : api::Object();
}

rt::Task<bool> TrashKeeper::has_better_copy(volumes::TrashEntry entry) {
  using namespace api::volume;
  const api::Object volume = co_await find(kVolumes, entry.volume);
  if (!volume || volume.deleting() || volume.uid() != api::Object(entry.volume_object).uid()) co_return false;
  const std::string node(data_node(volume));
  if (node.empty() || is_withheld(volume, node) || hold_of(volume).is_active()) co_return false;
  const std::string_view data = volume.annotation(kLocalPathData);
  if (data == kDataMissing || data == kDataStartEmpty) co_return false;
  co_return api::is_ready_node(co_await find(api::resources::kNodes, node));
}

rt::Task<> TrashKeeper::confirm_better_copies() {
  const volumes::Trash trash = trash_of(context_.options);
  const auto superseded = co_await context_.pool.run([trash] { return trash.superseded(); });
  std::vector<std::string> confirmed;
  for (const volumes::TrashEntry& entry : superseded)
    if (co_await has_better_copy(entry)) confirmed.push_back(entry.id);
  // Without the list, the oldest entries give way.
  (void)co_await context_.pool.run([trash, confirmed] { return trash.set_better_copies(confirmed); });
}

// A node that cannot start on its full disk never learns its pods, so the wait has a limit.
rt::Task<> TrashKeeper::make_room_without_trash() {
  constexpr int kPatienceSeconds = 30;
  for (int second = 0; !drop_dead && second < kPatienceSeconds; ++second)
    co_await context_.clock.sleep_for(std::chrono::seconds(1));
  if (drop_dead) co_await drop_dead();
}

rt::Task<> TrashKeeper::run() {
  RetriedWork work("kubelet", "TrashFailed", "cannot empty its trash of volumes");
  const auto collector = std::make_shared<volumes::TrashCollector>(trash_of(context_.options));
  while (true) {
    is_dirty_ = false;
    co_await confirm_better_copies();
    const auto pass = [this, collector](std::string spared) {
      return context_.pool.run([collector, now = context_.clock.mono(), spared = std::move(spared)] {
        return collector->pass(now, spared);
      });
    };
    auto outcome = co_await pass(context_.options.data_dir + "/layers");
    if (outcome.spared_lacks_room) {
      co_await make_room_without_trash();
      outcome = co_await pass("");
    }
    work.record(outcome.result);
    if (is_dirty_) continue;
    if (outcome.next)
      co_await context_.clock.wait_until(changed_, context_.clock.mono() + *outcome.next);
    else
      co_await changed_.wait();
  }
}

}  // namespace mk::kubelet
