#include "health/crash_history.h"

#include <catch2/catch.hpp>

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

}  // namespace

TEST_CASE("the third crash pauses the part that crashed") {
  CHECK(after_crashes(2, {true, "controllers", {}}).paused.empty());
  CHECK(after_crashes(3, {true, "controllers", {}}).paused == Parts{"controllers"});
  CHECK(after_crashes(3, {true, "scheduler", {}}).paused == Parts{"scheduler"});
  CHECK(after_crashes(3, {true, "node", {{"gateway", "Ingress a/b"}}}).paused == Parts{"gateway"});
  CHECK(after_crashes(3, {true, "node", {}}).paused == Parts{"controllers", "gateway", "node"});
  CHECK(after_crashes(3, {true, "mk", {{"request", "GET /"}}}).paused == kAllParts);
}

TEST_CASE("an OOM kill is blamed on the unit that was in work each time") {
  const InterruptedUnit cause{"gateway", "Ingress a/b"};
  CrashHistory history;
  for (const char* pod : {"Pod a/1", "Pod a/2", "Pod a/3"})
    history = after_crashes(1, {false, "", {{"kubelet", pod}, cause}}, history);
  CHECK(history.suspects == std::vector{cause});
  CHECK(history.paused == Parts{"gateway"});
  CHECK(after_crashes(3, {}).paused == kAllParts);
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
