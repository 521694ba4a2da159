#include "curl_pool.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>

#include "curl_library.h"

namespace mk::net {
namespace {

constexpr std::size_t kIdleHandlesMax = 8;
// Shorter than the time after which routers forget a connection, which would stall the next request.
constexpr auto kHandleIdleMax = std::chrono::seconds(10);

class HandlePool {
 public:
  static HandlePool& instance() {
    static HandlePool& pool = *new HandlePool;  // its thread may outlive main()
    return pool;
  }

  CURL* take(const std::string& trust) {
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find(idle_, trust, &IdleHandle::trust);
    if (found == idle_.end()) return curl().easy_init();
    CURL* const handle = found->handle;
    idle_.erase(found);
    return handle;
  }

  void keep(CURL* handle, std::string trust) {
    const std::lock_guard lock(mutex_);
    idle_.push_front({handle, std::move(trust), std::chrono::steady_clock::now() + kHandleIdleMax});
    if (idle_.size() > kIdleHandlesMax) close_oldest();
    if (has_thread_) return;
    try {
      std::thread([this] { expire(); }).detach();
      has_thread_ = true;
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
    std::atexit([] {
      HandlePool& pool = instance();
      const std::lock_guard lock(pool.mutex_);
      while (!pool.idle_.empty()) pool.close_oldest();
    });
  }

  void close_oldest() {
    curl().cleanup(idle_.back().handle);
    idle_.pop_back();
  }

  void expire() {
    std::unique_lock lock(mutex_);
    while (!idle_.empty()) {
      const auto left = idle_.back().until - std::chrono::steady_clock::now();
      if (left.count() <= 0) {
        close_oldest();
        continue;
      }
      lock.unlock();
      std::this_thread::sleep_for(left);
      lock.lock();
    }
    has_thread_ = false;
  }

  std::mutex mutex_;
  std::deque<IdleHandle> idle_;  // the newest first
  bool has_thread_ = false;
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
