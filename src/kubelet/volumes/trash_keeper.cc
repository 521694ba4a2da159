#include "volumes/trash_keeper.h"

#include "context/events.h"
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

rt::Task<> TrashKeeper::run() {
  RetriedWork work("kubelet", "TrashFailed", "cannot empty its trash of volumes");
  const auto collector = std::make_shared<volumes::TrashCollector>(trash_of(context_.options));
  while (true) {
    is_dirty_ = false;
    auto pass = [collector, now = context_.clock.mono()] { return collector->pass(now); };
    const auto outcome = co_await context_.pool.run(std::move(pass));
    work.record(outcome.result);
    if (is_dirty_) continue;
    if (outcome.next)
      co_await context_.clock.wait_until(changed_, context_.clock.mono() + *outcome.next);
    else
      co_await changed_.wait();
  }
}

}  // namespace mk::kubelet
