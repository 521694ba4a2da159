#pragma once

#include <functional>

#include "health/crash_history.h"
#include "mk/base/problems.h"
#include "mk/rt/clock.h"

namespace mk::node {

// After a crash, mk quarantines the object that was in work. After repeated crashes, a server runs for a
// while without the parts that crashed, so that the operator can remove the cause through the API. The state
// is beside the health notes, so a reboot clears it.
class SafeMode {
 public:
  // Examines how the previous process ended. No unit of work may be running. `identity` is a file that a new
  // installation lacks, and an agent may not pause parts.
  SafeMode(rt::Clock& clock, const std::string& identity, bool may_pause);

  // The time from which a part may run. Any thread may call these two.
  rt::MonoTime start_of(const std::string& part) const;
  bool pauses(const std::string& part) const { return clock_.mono() < start_of(part); }
  // Runs `task` from that time on.
  rt::Task<> run_part(std::string part, rt::Task<> task) const;

  // Calls `resume` when the pause ends, and forgets the crashes once the whole server has run stably.
  rt::Task<> run(std::function<void()> resume) const;
  // After an orderly stop the next start is a full one.
  void forget_crashes() const;

 private:
  void announce() const;
  void begin_quarantine() const;
  std::string end_text() const;

  rt::Clock& clock_;
  CrashHistory history_;
  ProblemReporter problems_;
};

}  // namespace mk::node
