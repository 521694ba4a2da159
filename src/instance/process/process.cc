#include "mk/instance/process.h"

#include <sys/resource.h>

#include <algorithm>
#include <csignal>
#include <cstdio>

#include "mk/base/heap.h"
#include "mk/base/journal.h"
#include "mk/base/log.h"
#include "mk/base/process_memory.h"
#include "mk/instance/health_notes.h"
#include "mk/rt/fd.h"
#include "mk/rt/group.h"

namespace mk::instance {
namespace {

constexpr Log kLog("node");
constexpr auto kStopMax = std::chrono::seconds(20);

constexpr int kFailed = 1;
// EX_CONFIG of sysexits.h, for systemd alone: its unit does not start mk again after it, as no new attempt
// mends a setting.
constexpr int kBadSetting = 78;

// Tasks that still run refer to each other across threads, so nothing may be destroyed.
rt::Task<> exit_when_late(rt::Clock& clock, int exit_code) {
  co_await clock.sleep_for(kStopMax);
  kLog.warn("some tasks did not stop in time");
  std::_Exit(exit_code);
}

// A start needs more heap than what comes after it.
rt::Task<> release_memory_of_start(rt::Clock& clock) {
  co_await clock.sleep_for(std::chrono::seconds(5));
  return_unused_memory();
}

rt::Task<> start_and_wait(Process& process, Role& role, int& exit_code) {
  const ServiceManager& manager = process.manager;
  rt::Group life(process.loop.executor());
  life.spawn("report life", manager.report_life(*process.clock, process.threads));
  if (auto started = co_await role.start(); !started.ok()) {
    std::fprintf(stderr, "%smk: %s\n", journal_prefix(LogLevel::kError), started.error().message().c_str());
    exit_code = manager.listens() && started.error().is(Failure::kBadSetting) ? kBadSetting : kFailed;
    set_health_note(HealthNote::kFailure, "mk failed to start: " + started.error().message());
    manager.show(started.error().message());
  } else {
    set_health_note(HealthNote::kFailure, "");
    manager.tell("READY=1");
    life.spawn("release memory", release_memory_of_start(*process.clock));
    std::vector<int> ends{SIGTERM, SIGINT};
    const int signal = co_await rt::wait_signal(std::move(ends));
    kLog.info("stopping", "signal", signal);
  }
  manager.tell("STOPPING=1");
  co_await rt::race(role.stop(), exit_when_late(*process.clock, exit_code));
  co_await life.stop();
}

// A descriptor for each connection: systemd and shells allow 1024 unless asked for more.
void allow_descriptors() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = std::min<rlim_t>(limit.rlim_max, 1 << 16);
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace

int run(Process& process, Role& role) {
  int exit_code = 0;
  allow_descriptors();
  // Supervisors inherit the score. Every container gets its own from its OCI configuration.
  if (!protect_from_oom_killer()) kLog.info("cannot lower oom_score_adj, so the OOM killer may choose mk");
  rt::run_until_done(process.loop, start_and_wait(process, role, exit_code));
  for (auto& thread : process.threads) thread.join();
  return exit_code;
}

}  // namespace mk::instance
