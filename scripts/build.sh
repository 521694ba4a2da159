#!/usr/bin/env bash
# scripts/build.sh PRESET [TARGET...]: configures and builds; default target is mk, at build/PRESET/mk.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh
source scripts/lib/huge_pages.sh

build() {
  local preset=$1
  shift
  [ $# -gt 0 ] || set -- mk
  install_missing build
  [[ " $* " != *[_\ ]test* ]] || install_missing unit
  [[ $preset != ?san ]] || install_missing sanitizers
  echo "==> configuring build/$preset"
  local log=build/$preset-configure.log
  # The second attempt is for a folder that was configured with a compiler that mk does not support.
  cmake --preset "$preset" > "$log" 2>&1 ||
    { grep -q "mk needs clang" "$log" && cmake --preset "$preset" --fresh > "$log" 2>&1; } ||
    { tail -n 30 "$log" >&2; return 1; }
  echo "==> building $* (build/$preset; minutes when cold)"
  NINJA_STATUS='[%f/%t, %e s] ' cmake --build "build/$preset" --target "$@"
}

mkdir -p build
[ $# -gt 0 ] || { echo "usage: $0 dev|release|portable|asan|tsan|coverage|profile [TARGET...]" >&2; exit 2; }
build "$@"
