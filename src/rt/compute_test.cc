#include "mk/rt/compute.h"

#include <atomic>
#include <catch2/catch.hpp>
#include <future>
#include <thread>

#include "mk/rt/group.h"
#include "mk/rt/loop.h"

using namespace mk;

TEST_CASE("compute uses the pool if there is one") {
  rt::Loop loop;
  rt::BlockingPool pool(1);
  std::thread::id used;
  const auto work = [&used] { used = std::this_thread::get_id(); };
  rt::run_until_done(loop, rt::compute(nullptr, work));
  CHECK(used == std::this_thread::get_id());
  rt::run_until_done(loop, rt::compute(&pool, work));
  CHECK(used != std::this_thread::get_id());
}

TEST_CASE("work that hangs does not exhaust a pool with patience") {
  rt::Loop loop;
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future().share();
  std::atomic<int> running = 0;
  rt::BlockingPool pool(2, std::chrono::milliseconds(200));
  const auto body = [&]() -> rt::Task<> {
    rt::Group hung(loop.executor());
    for (int i = 0; i < 5; ++i)
      hung.spawn("hung", pool.run([&running, released] {
        ++running;
        released.wait();
        --running;
      }));
    while (running < 5) co_await pool.run([] {});
    CHECK(co_await pool.run([] { return 7; }) == 7);
    release.set_value();
    while (running > 0) co_await rt::yield();
    co_await hung.stop();
  };
  rt::run_until_done(loop, body());
}

TEST_CASE("cancelling compute waits for running work and drops queued work") {
  rt::Loop loop;
  rt::BlockingPool pool(1);
  std::promise<void> release;
  std::atomic<bool> began = false, finished = false, queued_ran = false;
  const auto body = [&]() -> rt::Task<> {
    rt::Group running(loop.executor()), queued(loop.executor());
    running.spawn("running", rt::compute(&pool, [&] {
                    began = true;
                    release.get_future().wait();
                    std::this_thread::sleep_for(std::chrono::milliseconds(20));
                    finished = true;
                  }));
    while (!began) co_await rt::yield();
    queued.spawn("queued", rt::compute(&pool, [&] { queued_ran = true; }));
    for (int turn = 0; turn < 10; ++turn) co_await rt::yield();
    co_await queued.stop();
    release.set_value();
    co_await running.stop();
    CHECK(finished);
    co_await pool.run([] {});
  };
  rt::run_until_done(loop, body());
  CHECK_FALSE(queued_ran);
}
