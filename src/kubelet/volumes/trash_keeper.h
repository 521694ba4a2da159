#pragma once

#include "context/context.h"
#include "mk/base/mutex.h"
#include "mk/rt/event.h"
#include "mk/volumes/trash_entry.h"

namespace mk::kubelet {

// Runs the collector of the node's trash, and records the trash's events.
class TrashKeeper {
 public:
  explicit TrashKeeper(Context& context) : context_(context) {}
  ~TrashKeeper();
  TrashKeeper(const TrashKeeper&) = delete;

  // For KubeletOptions::notify_trash. It may outlive this object.
  std::function<void(std::string)> notifier() const;
  rt::Task<> run();

  // Deletes what is dead, which goes before any entry on their disk. It is set once the pods are known.
  std::function<rt::Task<>()> drop_dead;

 private:
  rt::Task<api::Object> find(api::Gvr resource, std::string name);
  rt::Task<bool> has_better_copy(volumes::TrashEntry entry);
  rt::Task<> confirm_better_copies();
  rt::Task<> make_room_without_trash();

  struct Link {
    explicit Link(TrashKeeper* owner) : keeper(owner) {}

    Mutex mutex;
    TrashKeeper* keeper MK_GUARDED_BY(mutex);  // Only the loop's thread changes it.
  };

  Context& context_;
  const std::shared_ptr<Link> link_ = std::make_shared<Link>(this);
  rt::Event changed_;
  bool is_dirty_ = false;
};

}  // namespace mk::kubelet
