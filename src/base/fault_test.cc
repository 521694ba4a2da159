#include "mk/base/fault.h"

#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <csignal>
#include <latch>
#include <thread>

#include "mk/base/crash.h"
#include "mk/base/temp_dir.h"
#include "work_table.h"

using namespace mk;

namespace {

// Runs `body` in a child that records its work in `path`. Returns the signal that ended it, and its record.
std::pair<int, LastWork> crash_in_child(const std::string& path, void (*body)()) {
  const pid_t child = ::fork();
  if (child == 0) {
    for (const int signal : {SIGABRT, SIGSEGV}) std::ignore = std::signal(signal, SIG_DFL);
    ::close(STDERR_FILENO);
    install_crash_handler();
    if (record_work_in(path).ok()) body();
    std::_Exit(0);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  return {WIFSIGNALED(status) ? WTERMSIG(status) : 0, record_work_in(path).value()};
}

}  // namespace

TEST_CASE("a failed assertion fails its unit, and is counted") {
  std::vector<ContainedFault> seen;
  observe_faults([&](const auto& faults) { seen = faults; });
  for (int i = 0; i < 3; ++i) {
    const Result<int> failed =
        contain("test", "a/b", [] { return Result<int>(Error(Reason::kNotFound, "no")).value(); });
    REQUIRE(failed.error().is(Reason::kInternalError));
  }
  REQUIRE(seen.size() == 1);
  CHECK(seen[0].object == "a/b");
  CHECK(seen[0].count == 3);
  CHECK(fault_metrics().find("mk_contained_faults_total{component=\"test\"} 3\n") != std::string::npos);
  CHECK(contain("test", "a/b", [] { return 7; }).value() == 7);

  for (int i = 0; i < 100; ++i) (void)contain("other", std::to_string(i), [] { MK_ASSERT(false); });
  CHECK(seen.size() == 64);
  observe_faults(nullptr);
}

TEST_CASE("a broken invariant aborts inside a unit, and the next process learns which") {
  const TempDir dir;
  const auto [signal, work] = crash_in_child(dir.path() + "/work", [] {
    (void)contain("test", "finished", [] {});
    (void)contain("test", "outer", [] { (void)contain("test", "inner", [] { MK_INVARIANT(false); }); });
  });
  CHECK(signal == SIGABRT);
  CHECK(work.crashed);
  CHECK(work.units == std::vector<InterruptedUnit>{{"test", "inner"}, {"test", "outer"}});
}

TEST_CASE("a unit that freed its memory, or has a small part of the heap, is no suspect of SIGKILL") {
  const TempDir dir;
  const auto [signal, work] = crash_in_child(dir.path() + "/work", [] {
    count_heap_change(400 << 20);
    const UnitOfWork busy("test", "busy");
    for (int i = 0; i < 100; ++i) count_heap_change(i % 2 == 0 ? 200 << 20 : -(200 << 20));
    count_heap_change(50 << 20);
    std::ignore = std::raise(SIGKILL);
  });
  CHECK(signal == SIGKILL);
  CHECK_FALSE(work.crashed);
  CHECK(work.units.empty());
}

TEST_CASE("the unit that took the memory is the only suspect of SIGKILL") {
  const TempDir dir;
  const auto [signal, work] = crash_in_child(dir.path() + "/work", [] {
    const UnitOfWork greedy("test", "greedy"), waiting("test", "waiting");
    set_task_of_newest_unit(&waiting, [](const void*) { return false; });
    std::latch began(1);
    const std::jthread other([&began] {
      const UnitOfWork elsewhere("test", "elsewhere");
      began.count_down();
      ::pause();
    });
    began.wait();
    for (int i = 0; i < 64; ++i) count_heap_change(1 << 20);
    std::ignore = std::raise(SIGKILL);
  });
  CHECK(signal == SIGKILL);
  CHECK(work.units == std::vector<InterruptedUnit>{{"test", "greedy"}});
}

TEST_CASE("only a unit that is stuck is a suspect of a watchdog's signal") {
  const TempDir dir;
  const auto [signal, work] = crash_in_child(dir.path() + "/work", [] {
    const UnitOfWork stuck("test", "stuck"), waiting("test", "waiting");
    set_task_of_newest_unit(&waiting, [](const void*) { return false; });
    for (auto& evidence : detail::work_table().evidence) evidence.began -= 120;
    const UnitOfWork recent("test", "recent");
    const pid_t own = ::getpid();
    if (::fork() == 0) std::_Exit(::kill(own, SIGABRT));
    ::sleep(60);
  });
  CHECK(signal == SIGABRT);
  CHECK(work.units == std::vector<InterruptedUnit>{{"test", "stuck"}});
}
