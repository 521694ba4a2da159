#!/usr/bin/env bash
# Runs the unit tests, which include the corpus of every fuzz target, under AddressSanitizer and UndefinedBehaviorSanitizer.
# The last line is "N passed, N failed".
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh
source scripts/unit_tests.sh

install_missing build unit run sanitizers
scripts/build.sh asan unit_tests
echo "==> unit tests under ASan and UBSan"
export UBSAN_OPTIONS=print_stacktrace=1 UNIT_SECONDS=1800
run_unit_tests asan
echo "$UNIT_PASSED passed, $UNIT_FAILED failed"
[ "$UNIT_FAILED" -eq 0 ]
