#pragma once

namespace mk::detail {
[[noreturn]] void assert_failed(const char* condition, const char* file, int line);
[[noreturn]] void invariant_broken(const char* condition, const char* file, int line) noexcept;
}  // namespace mk::detail

// Both macros state what mk's own code guarantees, and never validate input. Both stay on in production, and
// both are expressions.

// A failure throws, and fails the enclosing unit of work (mk/base/fault.h). Outside a unit it ends the
// process.
#define MK_ASSERT(condition) \
  ((condition) ? (void)0 : ::mk::detail::assert_failed(#condition, __FILE__, __LINE__))

// A failure always ends the process. This is for state that no unit can abandon safely: the store, consensus,
// the allocator, and a thread's namespaces.
#define MK_INVARIANT(condition) \
  ((condition) ? (void)0 : ::mk::detail::invariant_broken(#condition, __FILE__, __LINE__))
