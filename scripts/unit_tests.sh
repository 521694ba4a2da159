#!/usr/bin/env bash
# Runs the unit tests of build/$1, room by room; sourced. Afterwards UNIT_PASSED and UNIT_FAILED count test cases.
UNIT_PASSED=0
UNIT_FAILED=0

# Catch2's last lines: "All tests passed (9 assertions in 3 test cases)" or
# "test cases: 3 | 2 passed | 1 failed"; a program that died has neither.
count_unit_tests() {
  local log=$1 passed failed
  if passed=$(sed -n 's/^All tests passed (.* in \([0-9]*\) test cases\{0,1\})$/\1/p' "$log") && [ -n "$passed" ]; then
    failed=0
  else
    passed=$(sed -n 's/^test cases:.*| *\([0-9]*\) passed.*/\1/p' "$log" | tail -1)
    failed=$(sed -n 's/^test cases:.*| *\([0-9]*\) failed.*/\1/p' "$log" | tail -1)
    : "${passed:=0}" "${failed:=1}"
  fi
  UNIT_PASSED=$((UNIT_PASSED + passed))
  UNIT_FAILED=$((UNIT_FAILED + failed))
}

run_unit_test_program() {
  local program=$1 log=$2 room began=$SECONDS result=0
  room=$(basename "$program" _test)
  timeout "${UNIT_SECONDS:-600}" "$program" > "$log" 2>&1 || result=$?
  {
    if [ "$result" -eq 0 ]; then
      printf 'unit %-12s ok   %3ss  %s\n' "$room" $((SECONDS - began)) "$(tail -n 2 "$log" | tr -d '\n')"
    else
      printf 'unit %-12s FAIL %3ss  exit %s; %s:\n' "$room" $((SECONDS - began)) "$result" "$log"
      tail -n 40 "$log" | sed 's/^/     /'
    fi
    # What is for other machines is told, and no failure in CI.
    grep -aE 'SKIPPED|LEFT OUT' "$log" | sort -u | sed 's/^/     /' || true
  } > "$log.told"
  cat "$log.told"  # at once, so that rooms do not mix
}

# Three rooms at a time, as some wait for the kernel; those that take longest first.
run_unit_tests() {
  local build=build/$1 program log skipped programs=() running=() others
  others=$(jobs -rp)  # of whoever calls
  for program in "$build"/test/sim/sim_test "$build"/src/*/{apiserver,kubelet,networkpolicy,proxy,quorum}_test "$build"/{src,test}/*/*_test; do
    [[ ! -x $program || " ${programs[*]} " == *" $program "* ]] || programs+=("$program")
  done
  for program in "${programs[@]}"; do
    if [ "${#running[@]}" -ge 3 ]; then
      wait -n "${running[@]}" || true
      mapfile -t running < <(jobs -rp | grep -vxF "${others:-none}")
    fi
    run_unit_test_program "$program" "$build/$(basename "$program" _test).unit.log" &
    running+=("$!")
  done
  wait "${running[@]}" || true
  for program in "${programs[@]}"; do
    log=$build/$(basename "$program" _test).unit.log
    count_unit_tests "$log"
    skipped=$(grep -ac 'SKIPPED' "$log" || true)
    if [ "${CI:-}" = true ] && [ "$skipped" -gt 0 ]; then
      echo "unit $(basename "$program" _test): $skipped skipped, which is a failure in CI; the reasons are above"
      UNIT_PASSED=$((UNIT_PASSED - skipped))
      UNIT_FAILED=$((UNIT_FAILED + skipped))
    fi
  done
}
