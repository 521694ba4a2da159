#include "leader_work.h"

#include <utility>

#include "mk/base/log.h"

namespace mk::node {

namespace {
constexpr Log kLog("node");
}

void LeaderWork::start(bool leading) {
  leading_ = leading;
  group_.spawn("leader's work", follow());
}

void LeaderWork::set_leading(bool leading) {
  leading_ = leading;
  changed_.notify_all();
}

void LeaderWork::begin_anew() {
  outdated_ = true;
  changed_.notify_all();
}

rt::Task<> LeaderWork::follow() {
  for (;;) {
    const bool outdated = std::exchange(outdated_, false);
    if (running_ && (outdated || !leading_)) {
      kLog.info(leading_ ? "restarting controllers and scheduler"
                         : "this server is no longer the leader: stopping controllers and scheduler");
      co_await end();
    }
    if (leading_ && !running_) co_await begin();
    while (!outdated_ && leading_ == running_) co_await changed_.wait();
  }
}

rt::Task<> LeaderWork::begin() {
  kLog.info("this server is the leader: starting controllers and scheduler");
  controllers_thread_.call([this] { controllers_ = make_controllers_(); });
  running_ = true;
  if (controllers_) co_await rt::run_on(controllers_thread_.loop(), [this] { return controllers_->start(); });
  scheduler_thread_.call([this] { scheduler_ = make_scheduler_(); });
  if (scheduler_) co_await rt::run_on(scheduler_thread_.loop(), [this] { return scheduler_->start(); });
}

rt::Task<> LeaderWork::end() {
  if (scheduler_) co_await rt::run_on(scheduler_thread_.loop(), [this] { return scheduler_->stop(); });
  if (controllers_) co_await rt::run_on(controllers_thread_.loop(), [this] { return controllers_->stop(); });
  scheduler_thread_.call([this] { scheduler_.reset(); });
  controllers_thread_.call([this] { controllers_.reset(); });
  running_ = false;
}

rt::Task<> LeaderWork::stop() {
  co_await group_.stop();
  co_await end();
}

}  // namespace mk::node
