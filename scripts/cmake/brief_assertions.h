#pragma once

// Included into every C++ file of a release. Each assertion of libstdc++ passes a header's name, a line and a
// template's signature, none of which identifies the caller in mk. Without them the checks are the same, and
// the executable is smaller.
#include <cstdio>

#if defined(__GLIBCXX__) && _GLIBCXX_RELEASE >= 12
namespace mk::detail {
[[noreturn, gnu::cold, gnu::noinline]] inline void glibcxx_assert_failed(const char* condition) noexcept {
  std::fprintf(stderr, "mk: assertion of the C++ library failed: %s\n", condition);
  __builtin_abort();
}
}  // namespace mk::detail

namespace std {
// gnu_inline: this definition is only inlined, and libstdc++ keeps its own.
[[gnu::always_inline, gnu::gnu_inline]] extern inline void __glibcxx_assert_fail(
    const char*, int, const char*, const char* condition) noexcept {
  mk::detail::glibcxx_assert_failed(condition);
}
}  // namespace std
#endif
