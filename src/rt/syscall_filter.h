#pragma once

#include <linux/filter.h>

#include <vector>

#include "mk/rt/sandbox.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define MK_HAS_SANITIZER 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer) || \
    __has_feature(undefined_behavior_sanitizer)
#define MK_HAS_SANITIZER 1
#endif
#endif

namespace mk::rt {

// The sandbox's seccomp program for the calling process and the architecture of this executable. A call that
// is not listed fails with ENOSYS, and a listed call with other arguments than the listed ones with EPERM.
std::vector<sock_filter> make_syscall_filter(NetworkAccess network);

}  // namespace mk::rt
