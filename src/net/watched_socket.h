#pragma once

#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/system/error_code.hpp>
#include <cstdint>
#include <memory>
#include <vector>

#include "mk/rt/task.h"

namespace mk::net {

// A connected socket that is waited for. Asio's own async_wait asks the kernel each time whether something is
// there already, which is a tenth of what a small request costs. Here the last read tells it. For that the
// sockets of a loop are in an epoll of their own, and Asio waits for this one. Belongs to its loop's thread.
class WatchedSocket {
 public:
  enum class Until { kReadable, kWritable, kBroken };

  WatchedSocket(const rt::Executor& executor, int fd);  // takes `fd`, which must not block
  ~WatchedSocket() { close(); }
  WatchedSocket(const WatchedSocket&) = delete;
  WatchedSocket& operator=(const WatchedSocket&) = delete;

  int fd() const { return fd_; }
  const rt::Executor& executor() const { return executor_; }

  // As recv(). All reading has to go through here.
  std::ptrdiff_t receive(char* data, std::size_t size);
  // Waits that are pending end with operation_aborted, as cancelled ones do.
  void close();

  // Never completes before it has returned. Several may wait for the same.
  template <class Token>
  auto async_wait(Until until, Token&& token) {
    const auto begin = [this, until](auto handler) {
      auto slot = boost::asio::get_associated_cancellation_slot(handler);
      auto waiter = std::make_unique<WaiterWith<decltype(handler)>>(until, std::move(handler));
      if (slot.is_connected())
        slot.assign([this, which = waiter.get()](boost::asio::cancellation_type) { cancel(which); });
      add(std::move(waiter));
    };
    return boost::asio::async_initiate<Token, void(boost::system::error_code)>(begin, token);
  }

 private:
  class Poller;

  struct Waiter {
    explicit Waiter(Until what) : until(what) {}
    virtual ~Waiter() = default;
    virtual void wake(boost::system::error_code code) = 0;
    Until until;
  };
  template <class Handler>
  struct WaiterWith final : Waiter {
    WaiterWith(Until what, Handler given) : Waiter(what), handler(std::move(given)) {}
    void wake(boost::system::error_code code) override {
      boost::asio::get_associated_cancellation_slot(handler).clear();
      std::move(handler)(code);
    }
    Handler handler;
  };
  using Waiters = std::vector<std::unique_ptr<Waiter>>;

  void add(std::unique_ptr<Waiter> waiter);
  void cancel(const Waiter* which);
  void fail(std::unique_ptr<Waiter> waiter, boost::system::error_code code);
  void take_events(std::uint32_t events, Waiters& woken);

  rt::Executor executor_;
  Poller& poller_;
  Waiters waiters_;
  int fd_;
  bool registered_ = false;
  bool drained_ = false;  // nothing is there to be read that the kernel will not tell of by itself
  bool ending_ = false;   // an end, an error or urgent data has come, before which a read stops short
};

}  // namespace mk::net
