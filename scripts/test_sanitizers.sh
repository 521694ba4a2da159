#!/usr/bin/env bash
# Runs the unit tests, which include the corpus of every fuzz target, and the generated scenarios of a whole cluster under
# AddressSanitizer and UndefinedBehaviorSanitizer. The last line is "N passed, N failed".
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh
source scripts/lib/unit_tests.sh

install_missing build unit run guestbook test sanitizers
scripts/build.sh asan mk unit_tests
echo "==> unit tests under ASan and UBSan"
export UBSAN_OPTIONS=print_stacktrace=1 UNIT_SECONDS=1800
run_unit_tests asan

echo "==> generated scenarios under ASan and UBSan"
log=build/asan/generated.log status=0
/usr/bin/python3 test/system/run.py --mk build/asan/mk --jobs 1 --long test_generated.Scenarios 2>&1 | tee "$log" || status=$?
read -r passed failed < <(tail -n 1 "$log" | sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed.*/\1 \2/p') || true
# A runner that did not reach its last line has failed.
if [ -z "$failed" ] || { [ "$status" -ne 0 ] && [ "$failed" -eq 0 ]; }; then failed=1; fi
echo "unit tests that were left out: $UNIT_LEFT_OUT that take long; scripts/test.sh --long runs them without sanitizers"
echo "$((UNIT_PASSED + ${passed:-0})) passed, $((UNIT_FAILED + failed)) failed"
[ $((UNIT_FAILED + failed)) -eq 0 ]
