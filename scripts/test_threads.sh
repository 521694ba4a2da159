#!/usr/bin/env bash
# Runs system tests on mk under ThreadSanitizer, and fails if any process reports a race.
# Tests that set mk's clock do not start under it.
#
#   scripts/test_threads.sh [WORD...]     the tests whose names contain a WORD; the default set uses every thread
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh
[ $# -gt 0 ] || set -- test_guestbook test_servers test_snapshots test_pod_streams test_operations test_controllers.Mk \
  test_ingress. test_dns_service test_offline test_damage test_wire.Http2

install_missing build run guestbook test sanitizers
scripts/build.sh tsan mk
reports=$(mktemp -d /var/tmp/mk-races-XXXXXX)
trap 'rm -rf "$reports"' EXIT
cat > "$reports/suppressions" << 'END'
# Boost.JSON writes the size 0 over the size 0 of its shared empty array when it erases an empty range.
race:boost::json::array::empty_
# libstdc++ is not instrumented, so ThreadSanitizer misses the atomic reference count of an exception that two threads hold.
race:std::__exception_ptr::exception_ptr::_M_release
END

status=0
TSAN_OPTIONS="log_path=$reports/race suppressions=$reports/suppressions" \
  /usr/bin/python3 test/system/run.py --mk build/tsan/mk "$@" || status=$?
if grep -qs ThreadSanitizer "$reports"/race.*; then
  cat "$reports"/race.*
  exit 1
fi
exit "$status"
