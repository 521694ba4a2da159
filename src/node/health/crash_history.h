#pragma once

#include <set>
#include <string>
#include <vector>

#include "mk/base/crash.h"
#include "mk/rt/task.h"

namespace mk::node {

// What safe mode can pause. The store and the API server always run.
inline constexpr const char *kControllersPart = "controllers", *kSchedulerPart = "scheduler",
                            *kNodePart = "node", *kGatewayPart = "gateway", *kManifestsPart = "manifests";

// The crashes of a server since it last ran stably or stopped in order, and what follows from them.
struct CrashHistory {
  static constexpr int kCrashesForSafeMode = 3;

  // Adds the crash that ended the previous process. `now` is the start of this one.
  void add_crash(const LastWork& work, rt::MonoTime now);

  std::string to_json() const;
  static CrashHistory from_json(std::string_view text);  // an empty history if the text is not one

  int crashes = 0;
  std::vector<InterruptedUnit> suspects;  // in work at the recent crashes; the most likely cause is first
  std::set<std::string> paused;           // until full_start
  rt::MonoTime full_start;
  std::int64_t oom_kills = 0;  // the kernel's count when this was saved
};

}  // namespace mk::node
