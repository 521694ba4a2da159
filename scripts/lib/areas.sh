#!/usr/bin/env bash
# The areas of the system tests (test/system/README.md). Source this file in the repository's root.

all_areas() { printf '%s\n' test/system/*/test_*.py | cut -d/ -f3 | sort -u; }

# Prints the areas for the changed paths on standard input.
areas_of() {
  local path name
  while read -r path; do
    case $path in
      *_test.cc | *_fuzz.cc) ;;
      *.md | scripts/*) echo repository ;;
      packaging/*) echo install ;;
      examples/*) echo pods ;;
      src/*/* | include/mk/*/*)
        name=${path#src/} name=${name#include/mk/}
        sed -n "s/^${name%%/*}  *//p" test/system/areas.txt | tr ' ' '\n'
        ;;
      test/system/*/test_*.py) cut -d/ -f3 <<< "$path" ;;
      test/system/*/*)
        name=$(cut -d/ -f3 <<< "$path")
        { grep -lE "^(from|import) $name\b|__file__.*\"$name\"" test/system/*/test_*.py || true; } | cut -d/ -f3
        ;;
      test/system/*) echo repository ;;
    esac
  done | sort -u
}
