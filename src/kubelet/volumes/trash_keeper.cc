#include "volumes/trash_keeper.h"

#include <map>

#include "context/events.h"
#include "mk/api/node_ready.h"
#include "mk/api/resource.h"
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

// A node that is down, or a new machine with its name, is no evidence of a better copy.
rt::Task<> TrashKeeper::confirm_better_copies() {
  const volumes::Trash trash = trash_of(context_.options);
  const auto superseded = co_await context_.pool.run([trash] { return trash.superseded(); });
  std::map<std::string, std::string> ready_since;  // the creation time of each Ready node; "" for another
  std::vector<std::string> confirmed;
  for (const volumes::Trash::Superseded& entry : superseded) {
    bool is_confirmed = true;
    for (const std::string& name : entry.nodes) {
      if (ready_since.try_emplace(name).second) {
        const auto node =
            co_await rt::with_timeout(context_.clock, std::chrono::seconds(2),
                                      context_.client.get(api::resources::kNodes, api::Key("", name)));
        if (node && node->ok() && api::is_ready_node(**node))
          ready_since[name] = corev1::Node(**node).metadata().creation_timestamp();
      }
      is_confirmed = is_confirmed && !ready_since[name].empty() && ready_since[name] <= entry.time;
    }
    if (is_confirmed) confirmed.push_back(entry.id);
  }
  // Without the list, the oldest entries give way.
  (void)co_await context_.pool.run([trash, confirmed] { return trash.set_better_copies(confirmed); });
}

rt::Task<> TrashKeeper::run() {
  RetriedWork work("kubelet", "TrashFailed", "cannot empty its trash of volumes");
  const auto collector = std::make_shared<volumes::TrashCollector>(trash_of(context_.options));
  while (true) {
    is_dirty_ = false;
    co_await confirm_better_copies();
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
