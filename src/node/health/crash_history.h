#pragma once

#include <set>
#include <string>
#include <vector>

#include "health/oom_kills.h"
#include "mk/base/crash.h"
#include "mk/rt/task.h"

namespace mk::node {

// What safe mode can pause. The store and the API server always run.
inline constexpr const char *kControllersPart = "controllers", *kSchedulerPart = "scheduler",
                            *kNodePart = "node", *kGatewayPart = "gateway", *kManifestsPart = "manifests";

// The crashes of a server or agent since it last ran stably or stopped in order, and what follows from them.
struct CrashHistory {
  static constexpr int kCrashesForSafeMode = 3;  // without a suspect, or in spite of a quarantine

  // Adds the crash that ended the previous process. `now` is the start of this one. An agent may not pause
  // parts.
  void add_crash(const LastWork& work, rt::MonoTime now, bool may_pause = true);

  std::string to_json() const;
  static CrashHistory from_json(std::string_view text);  // an empty history if the text is not one

  int crashes = 0;
  int crashes_in_quarantine = 0;
  std::vector<InterruptedUnit> suspects;     // of the last crash, innermost first
  std::vector<InterruptedUnit> quarantined;  // until full_start, as mk/base/quarantine.h takes them
  std::set<std::string> paused;              // until full_start
  rt::MonoTime full_start;
  OomKills oom_kills;  // when this was saved
};

}  // namespace mk::node
