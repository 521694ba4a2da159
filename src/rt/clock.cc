#include "mk/rt/clock.h"

#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "mk/rt/event.h"

namespace mk::rt {

namespace asio = boost::asio;

namespace {

class RealClock : public Clock {
 public:
  WallTime now() const override { return std::chrono::system_clock::now(); }
  MonoTime mono() const override { return std::chrono::steady_clock::now(); }

  Task<> sleep_until(MonoTime when) override {
    auto executor = co_await asio::this_coro::executor;
    asio::steady_timer timer(executor, when);
    co_await timer.async_wait(asio::use_awaitable);
  }

  Task<> wait_until(Event& event, MonoTime deadline) override { return event.wait_steady(deadline); }
};

Task<> notify_after(Task<> task, Event& ended) {
  co_await std::move(task);
  ended.notify_all();
}

}  // namespace

Task<> run_within(Clock& clock, Duration limit, Task<> task) {
  Event ended;
  co_await race(notify_after(std::move(task), ended), clock.wait_until(ended, clock.mono() + limit));
}

Task<> Clock::wait_until(Event& event, MonoTime deadline) {
  co_await race(event.wait(), sleep_until(deadline));
}

std::unique_ptr<Clock> make_real_clock() {
  return std::make_unique<RealClock>();
}

}  // namespace mk::rt
