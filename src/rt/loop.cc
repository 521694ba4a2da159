#include "mk/rt/loop.h"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "idle_queue.h"
#include "loop_owner.h"

namespace mk::rt {

namespace asio = boost::asio;

namespace {

// Handlers that go before each idle task while there are any: about a millisecond's worth.
constexpr int kBeforeIdle = 64;

}  // namespace

struct Loop::State {
  // Posts come from other threads too (the blocking pool), so the context keeps its locks; the hint only
  // says that one thread runs it.
  asio::io_context context{1};
  IdleQueue& idle = asio::use_service<IdleQueue>(context);
  LoopOwner& owner = asio::use_service<LoopOwner>(context);
};

Loop::Loop() : state_(std::make_unique<State>()) {}
Loop::~Loop() = default;

Executor Loop::executor() const {
  return state_->context.get_executor();
}

void Loop::run() {
  // An earlier poll that ran dry, or an earlier stop(), must not end this run at once.
  asio::io_context& context = state_->context;
  context.restart();
  state_->owner.thread = std::this_thread::get_id();
  while (!context.stopped()) {
    if (state_->idle.empty()) {
      context.run_one();
      continue;
    }
    int handled = 0;
    while (handled < kBeforeIdle && context.poll_one() > 0) ++handled;
    state_->idle.wake_one();
  }
  state_->owner.thread = std::thread::id();
}

void Loop::stop() {
  state_->context.stop();
}

std::size_t Loop::poll() {
  state_->context.restart();
  std::size_t handled = state_->context.poll();
  while (!state_->idle.empty()) {
    state_->idle.wake_one();
    handled += state_->context.poll();
  }
  return handled;
}

void Loop::post(std::function<void()> work) {
  asio::post(state_->context, std::move(work));
}

void run_until_done(Loop& loop, Task<> task) {
  std::exception_ptr failure;
  auto done = [&](std::exception_ptr error) {
    failure = error;
    loop.stop();
  };
  asio::co_spawn(loop.executor(), std::move(task), done);
  loop.run();
  if (failure) std::rethrow_exception(failure);
}

}  // namespace mk::rt
