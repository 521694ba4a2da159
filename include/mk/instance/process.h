#pragma once

#include <memory>

#include <list>
#include "mk/base/result.h"
#include "mk/instance/service_manager.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/rt/loop_thread.h"
#include "mk/rt/random.h"

namespace mk::instance {

// What every process of mk has once: the main loop, time, chance and the threads for what blocks.
struct Process {
  rt::Loop loop;
  std::list<rt::LoopThread> threads;  // of a server's components; run() joins them
  std::unique_ptr<rt::Clock> clock = rt::make_real_clock();
  std::unique_ptr<rt::Random> random = rt::make_random();
  rt::BlockingPool pool{16, std::chrono::seconds(3)};
  const ServiceManager manager;

  std::int64_t now_seconds() const { return rt::unix_seconds(clock->now()); }
};

// Something that runs until it is told to end.
class Role {
 public:
  virtual ~Role() = default;
  virtual rt::Task<Result<void>> start() = 0;
  virtual rt::Task<> stop() = 0;
};

// Starts the role, waits for SIGTERM or SIGINT, stops it. The exit code; a failed start has been printed.
int run(Process& process, Role& role);

}  // namespace mk::instance
