#include "mk/base/assert.h"

#include <fmt/format.h>

#include <cstdio>
#include <cstdlib>

#include "mk/base/crash.h"

namespace mk::detail {

void assert_failed(const char* condition, const char* file, int line) {
  throw AssertionFailure(fmt::format("assertion failed: {} ({}:{})", condition, file, line));
}

void invariant_broken(const char* condition, const char* file, int line) noexcept {
  std::fprintf(stderr, "mk: assertion failed: %s (%s:%d)\n", condition, file, line);
  std::abort();
}

}  // namespace mk::detail
