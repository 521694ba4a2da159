#!/usr/bin/env bash
# Runs the unit tests of build/$1, room by room; sourced. Afterwards UNIT_PASSED, UNIT_FAILED and UNIT_SKIPPED count test cases.
# Those with the tag [.long] run if UNIT_LONG is set, and are counted in UNIT_LEFT_OUT otherwise.
UNIT_PASSED=0
UNIT_FAILED=0
UNIT_SKIPPED=0
UNIT_LEFT_OUT=0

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
  timeout "${UNIT_SECONDS:-600}" "$program" ${UNIT_LONG:+'~[.],[long]'} > "$log" 2>&1 || result=$?
  if [ "$result" -eq 0 ]; then touch "$program.passed"; else rm -f "$program.passed"; fi  # for check.sh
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

# run_unit_tests PRESET [CONDITION]: CONDITION is a command that gets a program's path, and fails to leave it out.
# One more room at a time than there are processors, as some wait for the kernel; those that take longest first.
run_unit_tests() {
  local build=build/$1 program log skipped long programs=() running=() others
  others=$(jobs -rp)  # of whoever calls
  for program in "$build"/src/*/{podnetwork,runtime,kubelet,apiserver}_test "$build"/test/sim/sim_test \
      "$build"/src/*/{controller,networkpolicy,proxy,quorum,gateway,snapshots,net,store}_test "$build"/{src,test}/*/*_test; do
    if [[ -x $program && " ${programs[*]} " != *" $program "* ]] && "${2:-true}" "$program"; then programs+=("$program"); fi
  done
  [ "${#programs[@]}" -gt 0 ] || return 0
  for program in "${programs[@]}"; do
    if [ "${#running[@]}" -ge $(($(nproc) + 1)) ]; then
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
    if [ -z "${UNIT_LONG:-}" ]; then
      long=$("$program" --list-tests '[long]' | sed -n 's/^\([0-9]*\) matching test case.*/\1/p') || true  # its exit code counts too
      UNIT_LEFT_OUT=$((UNIT_LEFT_OUT + ${long:-0}))
    fi
    skipped=$(grep -ac 'SKIPPED' "$log" || true)
    UNIT_PASSED=$((UNIT_PASSED - skipped))
    if [ "${CI:-}" = true ] && [ "$skipped" -gt 0 ]; then
      echo "unit $(basename "$program" _test): $skipped skipped, which is a failure in CI; the reasons are above"
      UNIT_FAILED=$((UNIT_FAILED + skipped))
    else
      UNIT_SKIPPED=$((UNIT_SKIPPED + skipped))
    fi
  done
}
