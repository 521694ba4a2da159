#!/usr/bin/env bash
# Records packaging/profile.tar.xz, with which the static release is optimized. It needs root, and takes about half an hour.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh

build=build/profile
pack() {
  tar --create --directory "$build" --owner 0 --group 0 --numeric-owner --mtime @0 mk.profdata functions.txt |
    xz -9e > packaging/profile.tar.xz
}

install_missing build run test sanitizers profile
scripts/build.sh profile mk
rm -rf "$build/profiles"
/usr/bin/python3 bench/training.py --binary "$build/mk"
# A function that never ran is left out. The compiler would otherwise optimize it for size.
llvm-profdata-19 merge -sparse -o "$build/mk.profdata" "$build"/profiles/*.profraw
: > "$build/functions.txt"
pack
# The counters decide which functions are inlined, so the order comes from the optimized executable.
cmake --preset portable -B build/portable-amd64 > build/portable-amd64.log
cmake --build build/portable-amd64 --target mk
/usr/bin/python3 bench/function_order.py build/portable-amd64/mk "$build/functions.txt"
pack
ls -l packaging/profile.tar.xz
