#pragma once

#include <string_view>

// What a unit test says besides its assertions. scripts/lib/unit_tests.sh reads these lines, and
// scripts/tidy.py bans Catch2's own macro for warnings, whose text nobody counts.
namespace mk {

// The test cannot run on this machine, and returns next. It counts as skipped, which is a failure in CI.
void skip(std::string_view reason);
// The same for a test that test/machines/kernel.py runs on another kernel. That is no failure in CI.
void leave_out(std::string_view reason);
// A figure or a remark for the log of a test that does run.
void remark(std::string_view text);

}  // namespace mk
