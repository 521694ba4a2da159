#pragma once

#include "mk/rt/task.h"

namespace mk::rt {
struct RunningTaskTag;
}  // namespace mk::rt

// Asio has no hook for the resumption of a coroutine, but its frames record whether they run. They show that
// to each specialization of this template.
template <>
class boost::asio::detail::awaitable_thread<mk::rt::RunningTaskTag> {
 public:
  // Returns the identity of the spawned task that awaits it. This object must outlive the wait.
  mk::rt::Task<const void*> identify() {
    auto task = entry_of_frame();
    frame_ = task.frame_;
    return task;
  }

  // Whether that task is executing, and does not wait.
  static bool runs(const void* task) {
    const Frame* top = static_cast<const Entry*>(task)->top_of_stack_;
    return top != nullptr && Attachment::of(*top) != nullptr;
  }

 private:
  using Frame = awaitable_frame_base<mk::rt::Executor>;
  using Entry = awaitable_frame<awaitable_thread_entry_point, mk::rt::Executor>;
  struct Attachment : Frame {
    static awaitable_thread<mk::rt::Executor>* of(const Frame& frame) {
      return frame.*&Attachment::attached_thread_;
    }
  };

  mk::rt::Task<const void*> entry_of_frame() const { co_return Attachment::of(*frame_)->entry_point(); }

  const Frame* frame_ = nullptr;
};

namespace mk::rt {
using RunningTask = boost::asio::detail::awaitable_thread<RunningTaskTag>;
}  // namespace mk::rt
