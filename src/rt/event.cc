#include "mk/rt/event.h"

#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <vector>

#include "loop_owner.h"

namespace mk::rt {

namespace asio = boost::asio;

namespace {

// Cancelling the timer wakes the waiter.
struct Waiter {
  Waiter(const Executor& executor, MonoTime deadline) : timer(executor, deadline) {}
  asio::steady_timer timer;
  bool notified = false;

  void notify() {
    LoopOwner::check(timer.get_executor());
    notified = true;
    timer.cancel();
  }
};

}  // namespace

struct Event::State {
  std::vector<std::shared_ptr<Waiter>> waiters;  // mostly one: a deque would cost 600 bytes
};

Event::Event() : state_(std::make_shared<State>()) {}
Event::~Event() = default;
Event::Event(Event&&) noexcept = default;
Event& Event::operator=(Event&&) noexcept = default;

Task<> Event::wait() {
  return wait_on(state_, MonoTime::max());
}

Task<> Event::wait_steady(MonoTime deadline) {
  return wait_on(state_, deadline);
}

Task<> Event::wait_on(std::shared_ptr<State> state, MonoTime deadline) {
  auto executor = co_await asio::this_coro::executor;
  auto waiter = std::make_shared<Waiter>(executor, deadline);
  state->waiters.push_back(waiter);
  boost::system::error_code aborted;  // the flag says by whom
  co_await waiter->timer.async_wait(asio::redirect_error(asio::use_awaitable, aborted));
  if (waiter->notified) co_return;
  std::erase(state->waiters, waiter);
  if (aborted) throw_cancelled();
}

void Event::notify_all() {
  auto waiters = std::move(state_->waiters);
  state_->waiters.clear();
  for (auto& waiter : waiters) waiter->notify();
}

void Event::notify_one() {
  if (state_->waiters.empty()) return;
  auto waiter = std::move(state_->waiters.front());
  state_->waiters.erase(state_->waiters.begin());
  waiter->notify();
}

}  // namespace mk::rt
