#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

// The compiler refuses an access to such a member, or a call of such a function, without the lock.
#define MK_GUARDED_BY(mutex) __attribute__((guarded_by(mutex)))
#define MK_REQUIRES(mutex) __attribute__((requires_capability(mutex)))

namespace mk {

// std::mutex with the attributes of clang's thread safety analysis, which libstdc++ lacks.
class __attribute__((capability("mutex"))) Mutex {
 private:
  friend class MutexLock;
  std::mutex mutex_;
};

class __attribute__((scoped_lockable)) MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) __attribute__((acquire_capability(mutex))) : lock_(mutex.mutex_) {}
  ~MutexLock() __attribute__((release_capability())) = default;
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

  // Both release the mutex while they wait, and may return without a notification.
  void wait(std::condition_variable& changed) { changed.wait(lock_); }
  void wait_until(std::condition_variable& changed, std::chrono::steady_clock::time_point deadline) {
    changed.wait_until(lock_, deadline);
  }

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace mk
