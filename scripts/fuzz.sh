#!/usr/bin/env bash
# scripts/fuzz.sh [SECONDS] [TARGET...]: builds the fuzz targets into build/fuzz (address and undefined behaviour
# sanitizers) and runs each for SECONDS (60), FUZZ_JOBS (2) at a time. Without names: all of them.
#
# Inputs begin at test/fuzz/corpus/TARGET; new ones stay in build/fuzz/corpus/TARGET. The same program meets the same
# inputs again wherever it runs, so that CI repeats: one seed, the first inputs in one order, nothing that depends on the
# clock, and one layout of memory with one environment, as inputs are made of compared addresses too. FUZZ_SEED=0 tries
# others. What breaks a target is written to build/fuzz/found, with its log. Memory is bounded, and so is the time of one
# input. Exit code 1: something broke.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh

RSS_MB=${FUZZ_RSS_MB:-1024}
INPUT_SECONDS=30
JOBS=${FUZZ_JOBS:-2}
seconds=60
if [[ "${1:-}" =~ ^[0-9]+$ ]]; then
  seconds=$1
  shift
fi

all_targets() { find src -name '*_fuzz.cc' -printf '%f\n' | sed 's/_fuzz\.cc$//' | sort; }

if [ $# -gt 0 ]; then targets=("$@"); else mapfile -t targets < <(all_targets); fi

build_targets() {
  install_missing build sanitizers
  echo "==> building ${#targets[@]} fuzz targets (build/fuzz; many minutes when cold)"
  cmake --preset asan -B build/fuzz -DMK_FUZZ=ON > build/fuzz-configure.log 2>&1 ||
    { tail -n 30 build/fuzz-configure.log >&2; return 1; }
  cmake --build build/fuzz --target "${targets[@]/%/_fuzz}"
}

run_target() {
  local target=$1 program first log=$FOUND/$1.log same=
  ! setarch -R true 2> /dev/null || same='setarch -R'
  first=$(printf '%s\n' "test/fuzz/corpus/$target"/* | LC_ALL=C sort | paste -sd,)
  program=$(find build/fuzz/src -name "${target}_fuzz" -type f -perm -u+x | head -n 1)
  mkdir -p "build/fuzz/corpus/$target"
  if env -i PATH=/usr/bin:/bin $same "$program" -seed="${FUZZ_SEED:-1}" -seed_inputs="$first" -reload=0 \
      -max_total_time="$seconds" -rss_limit_mb="$RSS_MB" -timeout="$INPUT_SECONDS" -max_len=65536 \
      -artifact_prefix="$FOUND/$target-" -print_final_stats=1 "build/fuzz/corpus/$target" > "$log" 2>&1; then
    printf 'fuzz %-16s ok    %s inputs, %s MB at most\n' "$target" \
      "$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")" "$(sed -n 's/^stat::peak_rss_mb: *//p' "$log")"
  else
    printf 'fuzz %-16s FAIL  %s\n' "$target" "$log"
    grep -E 'ERROR|SUMMARY|runtime error|assert|Test unit written' "$log" | head -n 5 | sed 's/^/     /'
    return 1
  fi
}

mkdir -p build
build_targets
FOUND=$PWD/build/fuzz/found
rm -rf "$FOUND"
mkdir -p "$FOUND"
export FOUND RSS_MB INPUT_SECONDS seconds
export -f run_target
result=0
printf '%s\n' "${targets[@]}" | xargs -n 1 -P "$JOBS" bash -c 'run_target "$1"' run_target || result=1
broken=$(find "$FOUND" -type f ! -name '*.log' | wc -l)
[ "$result" -eq 0 ] || { echo "fuzz: $broken inputs that break something are in $FOUND" >&2; exit 1; }
echo "fuzz: ${#targets[@]} targets, ${seconds} s each, nothing broke"
