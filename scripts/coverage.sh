#!/usr/bin/env bash
# Measures which lines the unit tests and the system tests execute together, and prints the share of each module.
# build/coverage/lines.lcov has the count of every line. Failed tests are listed, and do not stop the measurement.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh
source scripts/lib/unit_tests.sh

install_missing build unit run guestbook test sanitizers
scripts/build.sh coverage mk unit_tests
build=build/coverage
rm -rf "$build/profiles"
run_unit_tests coverage
/usr/bin/python3 test/system/run.py --mk "$build/mk" || true

# Only the functions of mk itself are reported, so the tests' own code does not count.
llvm-profdata-19 merge -sparse -o "$build/all.profdata" "$build"/profiles/*.profraw
llvm-cov-19 export --format=lcov --skip-functions --skip-branches --instr-profile "$build/all.profdata" "$build/mk" \
  > "$build/lines.lcov"
awk -F'[:,]' -v root="$PWD/" '
  /^SF:/ { split(substr($2, length(root) + 1), part, "/"); module = index($2, root "src/") == 1 ? part[2] : "" }
  /^DA:/ && module != "" { lines[module]++; lines["(all)"]++; if ($3 > 0) { hit[module]++; hit["(all)"]++ } }
  END { for (module in lines) printf "%-14s %5.1f %% of %6d lines\n", module, 100 * hit[module] / lines[module], lines[module] }
' "$build/lines.lcov" | sort
