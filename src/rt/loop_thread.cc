#include "mk/rt/loop_thread.h"

#include <pthread.h>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <future>

#include "loop_owner.h"
#include "mk/base/crash.h"

namespace mk::rt {

namespace asio = boost::asio;

namespace {

// What the loop that runs the task knows of it.
struct RemoteTask {
  asio::cancellation_signal cancellation;
  bool ended = false;
};

template <class Handler>
void start_remote(Loop& loop, const std::function<Task<>()>& make, Handler handler) {
  auto remote = std::make_shared<RemoteTask>();
  if (auto slot = asio::get_associated_cancellation_slot(handler); slot.is_connected()) {
    slot.assign([&loop, remote](asio::cancellation_type type) {
      loop.post([remote, type] {
        if (!remote->ended) remote->cancellation.emit(type);
      });
    });
  }
  // The caller's loop must not end for lack of work meanwhile.
  Executor home =
      asio::prefer(asio::get_associated_executor(handler), asio::execution::outstanding_work.tracked);
  auto done = [remote, home = std::move(home),
               handler = std::move(handler)](std::exception_ptr failure) mutable {
    remote->ended = true;
    asio::post(home, [handler = std::move(handler), failure = std::move(failure)]() mutable {
      std::move(handler)(std::move(failure));
    });
  };
  asio::post(loop.executor(), [&loop, &make, remote, done = std::move(done)]() mutable {
    asio::co_spawn(loop.executor(), make(),
                   asio::bind_cancellation_slot(remote->cancellation.slot(),
                                                asio::bind_executor(loop.executor(), std::move(done))));
  });
}

}  // namespace

LoopThread::LoopThread(const char* name)
    : thread_([this] {
        const Executor keeps_running =
            asio::prefer(loop_.executor(), asio::execution::outstanding_work.tracked);
        prepare_thread_for_crash();
        loop_.run();
      }) {
  ::pthread_setname_np(thread_.native_handle(), name);
}

LoopThread::~LoopThread() {
  join();
}

void LoopThread::call(const std::function<void()>& work) {
  if (!thread_.joinable()) return work();
  const auto ended = std::make_shared<std::promise<void>>();
  const std::future<void> end = ended->get_future();
  ++blocked_callers_;
  loop_.post([&work, ended, caller = std::this_thread::get_id()] {
    LoopOwner::blocked_caller = caller;
    work();
    LoopOwner::blocked_caller = {};
    ended->set_value();
  });
  end.wait();
  --blocked_callers_;
}

void LoopThread::join() {
  if (!thread_.joinable()) return;
  call([this] { loop_.stop(); });
  thread_.join();
}

Task<> run_on(Loop& loop, std::function<Task<>()> make) {
  const auto start = [&](auto handler) { start_remote(loop, make, std::move(handler)); };
  co_await asio::async_initiate<const asio::use_awaitable_t<>&, void(std::exception_ptr)>(
      start, asio::use_awaitable);
}

}  // namespace mk::rt
