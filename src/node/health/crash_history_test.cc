#include "health/crash_history.h"

#include <catch2/catch.hpp>

#include "mk/base/temp_dir.h"
#include "mk/rt/contain.h"
#include "mk/rt/loop.h"

using namespace mk;
using namespace mk::node;
using namespace std::chrono_literals;

namespace {

using Parts = std::set<std::string>;
const Parts kAllParts{"controllers", "gateway", "manifests", "node", "scheduler"};
const rt::MonoTime kBoot(1h);

// Each start reads what the previous one has saved.
CrashHistory after_crashes(int count, const LastWork& work, CrashHistory history = {},
                           rt::MonoTime now = kBoot) {
  for (int i = 0; i < count; ++i) {
    history.add_crash(work, now);
    history = CrashHistory::from_json(history.to_json());
  }
  return history;
}

rt::Task<> wait_forever() {
  for (;;) co_await rt::yield();
}

// Reads the table as the next process would after an OOM kill at this point.
rt::Task<> take_memory_after_waiting(std::string table, LastWork* work) {
  for (int i = 0; i < 10; ++i) {
    co_await rt::yield();
    count_heap_change(10 << 20);
  }
  *work = record_work_in(table).value();
}

rt::Task<> as_unit(std::string object, rt::Task<> task) {
  (void)co_await rt::contain("kubelet", std::move(object), std::move(task));
}

rt::Task<> until_either_ends(rt::Task<> first, rt::Task<> second) {
  co_await rt::race(std::move(first), std::move(second));
}

}  // namespace

TEST_CASE("a task that has resumed is a suspect, and a newer one that waits on its thread is not") {
  const TempDir dir;
  const std::string table = dir.path() + "/work";
  LastWork work = record_work_in(table).value();
  rt::Loop loop;
  rt::run_until_done(loop, until_either_ends(as_unit("Pod a/greedy", take_memory_after_waiting(table, &work)),
                                             as_unit("Pod b/waiting", wait_forever())));
  CHECK(work.units == std::vector<InterruptedUnit>{{"kubelet", "Pod a/greedy"}});
  CHECK(after_crashes(1, work).quarantined == work.units);
}

TEST_CASE("the third crash pauses the part that crashed") {
  CHECK(after_crashes(2, {true, "controllers", {}}).paused.empty());
  CHECK(after_crashes(3, {true, "controllers", {}}).paused == Parts{"controllers"});
  CHECK(after_crashes(3, {true, "scheduler", {}}).paused == Parts{"scheduler"});
  CHECK(after_crashes(3, {true, "scheduler", {{"informer", "pods a/b"}}}).paused == Parts{"scheduler"});
  CHECK(after_crashes(3, {true, "node", {}}).paused == Parts{"controllers", "gateway", "node"});
  CHECK(after_crashes(3, {true, "mk", {{"request", "GET /"}}}).paused == kAllParts);
}

TEST_CASE("crashes quarantine an object, then its namespace, and pause a part last") {
  using Units = std::vector<InterruptedUnit>;
  const auto crash = [](const char* object, const CrashHistory& history) {
    return after_crashes(1, {true, "node", {{"gateway", object}}}, history);
  };
  CrashHistory history = crash("Ingress a/1", {});
  CHECK(history.quarantined == Units{{"gateway", "Ingress a/1"}});
  CHECK(history.full_start == kBoot + 2min);
  history = crash("Ingress b/1", crash("Ingress a/2", history));
  CHECK(history.quarantined == Units{{"gateway", "Ingress a/"}, {"gateway", "Ingress b/1"}});
  CHECK(history.paused.empty());
  CHECK(crash("Ingress c/1", history).paused == Parts{"gateway"});
  CHECK(crash("Ingress kube-system/2", crash("Ingress kube-system/1", {})).quarantined.size() == 2);
}

TEST_CASE("an object that crashes mk after each quarantine pauses no part") {
  CrashHistory history;
  for (int i = 0; i < 10; ++i) {
    const rt::MonoTime now = std::max(kBoot, history.full_start);
    history = after_crashes(1, {true, "scheduler", {{"scheduler", "Pod a/b"}}}, history, now);
    CHECK(history.full_start == now + std::min(32min, 2min * (1 << i)));
  }
  CHECK(history.paused.empty());
  CHECK(history.quarantined == std::vector<InterruptedUnit>{{"scheduler", "Pod a/b"}});
}

TEST_CASE("an agent pauses no part") {
  CrashHistory history;
  for (int i = 0; i < 10; ++i) history.add_crash({true, "mk", {}}, kBoot, false);
  CHECK(history.paused.empty());
}

TEST_CASE("OOM kills without a suspect quarantine nothing") {
  CHECK(after_crashes(3, {}).quarantined.empty());
  CHECK(after_crashes(3, {}).paused == kAllParts);
}

TEST_CASE("only an OOM kill of the process itself counts") {
  const OomKills before{.pid = 70, .of_machine = 5, .cgroup = 9, .of_cgroup = 1};
  const std::string log = "3,1,1,-;Out of memory: Killed process 70 (mk) total-vm:1kB\n";
  CHECK(OomKills{71, 6, 9, 2}.ended(before, ""));
  CHECK_FALSE(OomKills{71, 6, 9, 1}.ended(before, log));
  // The service manager has recreated the cgroup.
  CHECK(OomKills{71, 6, 10, 0}.ended(before, log));
  CHECK_FALSE(OomKills{71, 6, 10, 0}.ended(before, "Killed process 700 (java)"));
  CHECK_FALSE(OomKills{71, 5, 10, 0}.ended(before, log));
}

TEST_CASE("a crash in safe mode pauses everything, and a failed full start doubles the pause") {
  const LastWork work{true, "scheduler", {}};
  const CrashHistory first = after_crashes(3, work);
  CHECK(first.full_start == kBoot + 2min);
  CHECK(after_crashes(1, work, first, kBoot + 10s).paused == kAllParts);
  const CrashHistory second = after_crashes(1, work, first, first.full_start);
  CHECK(second.paused == Parts{"scheduler"});
  CHECK(second.full_start == first.full_start + 4min);
  CHECK(after_crashes(100, work).full_start == kBoot + 32min);
}
