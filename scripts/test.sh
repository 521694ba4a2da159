#!/usr/bin/env bash
# Installs what is missing, builds, and runs all tests: unit tests, system tests with the real binary, and the linters.
#
#   scripts/test.sh [--long]      more storms in the unit tests, and the system tests that take long
#
# The last line is "N passed, N failed". A test that could not run here says why, and has failed if CI=true is in the
# environment. Fuzzing is by hand: scripts/fuzz.sh.
set -euo pipefail
cd "$(dirname "$0")/.."
case "$*" in
  "" | --long) ;;
  *) echo "usage: $0 [--long]" >&2; exit 2 ;;
esac
source scripts/install_packages.sh
source scripts/unit_tests.sh

install_missing build unit run guestbook test lint
scripts/build.sh dev mk unit_tests linktests

# Beside the tests, which mostly wait.
nice -n 19 scripts/lint.sh > build/lint.log 2>&1 &
linting=$!

echo "==> unit tests"
[ "$*" != --long ] || export MK_SEEDS=200
run_unit_tests dev

echo "==> system tests"
mkdir -p build
set -o pipefail
/usr/bin/python3 test/system/run.py --mk build/dev/mk "$@" 2>&1 | tee build/system-tests.log || true
last=$(tail -n 1 build/system-tests.log)
system_passed=$(sed -n 's/^\([0-9]*\) passed.*/\1/p' <<< "$last")
system_failed=$(sed -n 's/^.* passed, \([0-9]*\) failed.*/\1/p' <<< "$last")
echo "==> linters, on files newer than them"
lint_failed=0
wait "$linting" || lint_failed=1
cat build/lint.log
skipped=$(sed -n 's/^.*, \([0-9]*\) skipped$/\1/p' <<< "$last")
if [ -z "$system_passed" ]; then
  echo "the system tests did not come to their end"
  system_passed=0
  system_failed=1
fi

# Said again, last: whoever reads the output of a CI service often sees only its end.
if [ "$system_failed" -gt 0 ]; then
  echo "==> system tests that failed"
  awk '/^[^ ]/ {failed = 0} /^FAIL | FAIL / {failed = 1} failed' build/system-tests.log
fi
grep -a '^tests that were left out' build/system-tests.log || true
echo "==> all: $UNIT_PASSED unit tests and $system_passed system tests passed${skipped:+; $skipped skipped, see above}"
passed=$((UNIT_PASSED + system_passed))
failed=$((UNIT_FAILED + system_failed + lint_failed))
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
