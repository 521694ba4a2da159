#include "curl_pool.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <deque>
#include <system_error>
#include <thread>

#include "curl_library.h"
#include "mk/base/mutex.h"

namespace mk::net {
namespace {

constexpr std::size_t kIdleHandlesMax = 8;
// Shorter than the time after which routers forget a connection, which would stall the next request.
constexpr auto kHandleIdleMax = std::chrono::seconds(10);

class HandlePool {
 public:
  static HandlePool& instance() {
    static HandlePool& pool = *new HandlePool;  // transfers may still run when the process exits
    return pool;
  }

  CURL* take(const std::string& trust) {
    const MutexLock lock(mutex_);
    const auto found = std::ranges::find(idle_, trust, &IdleHandle::trust);
    if (found == idle_.end()) return curl().easy_init();
    CURL* const handle = found->handle;
    idle_.erase(found);
    return handle;
  }

  void keep(CURL* handle, std::string trust) {
    const MutexLock lock(mutex_);
    if (is_closed_) return;  // the process is exiting
    idle_.push_front({handle, std::move(trust), std::chrono::steady_clock::now() + kHandleIdleMax});
    if (idle_.size() > kIdleHandlesMax) close_oldest();
    if (is_expiring_) return;
    try {
      if (expirer_.joinable()) expirer_.join();
      expirer_ = std::thread([this] { expire(); });
      is_expiring_ = true;
    } catch (const std::system_error&) {
      close_oldest();
    }
  }

 private:
  struct IdleHandle {
    CURL* handle;
    std::string trust;
    std::chrono::steady_clock::time_point until;
  };

  // OpenSSL frees its state at exit, and no connection may be closed after that.
  HandlePool() {
    std::atexit([] { instance().close(); });
  }

  void close() {
    std::thread expirer;
    {
      const MutexLock lock(mutex_);
      is_closed_ = true;
      while (!idle_.empty()) close_oldest();
      expirer = std::move(expirer_);
    }
    closed_.notify_all();
    if (expirer.joinable()) expirer.join();
  }

  void close_oldest() MK_REQUIRES(mutex_) {
    curl().cleanup(idle_.back().handle);
    idle_.pop_back();
  }

  void expire() {
    MutexLock lock(mutex_);
    while (!idle_.empty()) {
      const auto until = idle_.back().until;
      if (until <= std::chrono::steady_clock::now())
        close_oldest();
      else
        lock.wait_until(closed_, until);
    }
    is_expiring_ = false;
  }

  Mutex mutex_;
  std::deque<IdleHandle> idle_ MK_GUARDED_BY(mutex_);  // the newest first
  std::condition_variable closed_;
  std::thread expirer_ MK_GUARDED_BY(mutex_);  // runs only while handles wait
  bool is_expiring_ MK_GUARDED_BY(mutex_) = false;
  bool is_closed_ MK_GUARDED_BY(mutex_) = false;
};

}  // namespace

CURL* take_curl_handle(const std::string& trust) {
  return HandlePool::instance().take(trust);
}

void keep_curl_handle(CURL* handle, std::string trust) {
  curl().reset(handle);                         // its options point into the finished transfer
  curl().setopt(handle, CURLOPT_NOSIGNAL, 1L);  // closing must not touch the process' signal handlers
  HandlePool::instance().keep(handle, std::move(trust));
}

}  // namespace mk::net
