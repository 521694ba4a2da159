#pragma once

#include "mk/base/result.h"

namespace mk::node {

// Ends the process at once. The next start reads the log and repairs damage.
[[noreturn]] void exit_after_store_failure(const Error& why);

}  // namespace mk::node
