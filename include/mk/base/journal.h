#pragma once

#include "mk/base/log.h"

namespace mk {

// What a line on standard error begins with to get this level's priority in systemd's journal (sd-daemon(3)).
// It is empty unless standard error leads there.
const char* journal_prefix(LogLevel level);

}  // namespace mk
