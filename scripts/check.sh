#!/usr/bin/env bash
# What a developer runs before every commit: format, tidy, floors, an incremental build, unit tests.
# Only what the change can affect runs: the checks that read a changed file, and the unit test programs that have not
# passed since they were linked. It names the areas of system tests for the change, and with --system it runs them too.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $* =~ ^(--system)?$ ]] || { echo "usage: $0 [--system]" >&2; exit 2; }
source scripts/install_packages.sh
source scripts/lib/areas.sh
source scripts/lib/unit_tests.sh

BUILD_INPUTS='^(src|include|third_party|scripts/cmake|test/(fuzz|network|sim))/|^CMake|^test/(run_task|source_tree)\.'
# What unit tests read when they run, by program; any of them may read the corpus.
declare -A READS=([cmd_test]="docs packaging/install.sh" [controller_test]=src/apiserver/bootstrap/policy.yaml)

# Files that differ from main (or from HEAD, on main itself), committed or not.
base=$(git merge-base HEAD main 2>/dev/null || git rev-parse HEAD)
changed=$({ git diff --name-only --no-renames "$base"; git ls-files --others --exclude-standard; } | sort -u)

has_changed() { grep -qE "$1" <<< "$changed"; }

# existing PATTERN: of the changed files
existing() { grep -E "$1" <<< "$changed" | while read -r file; do [ ! -f "$file" ] || echo "$file"; done; }

must_run() {
  local inputs
  read -ra inputs <<< "$1 test/fuzz/corpus ${READS[${1##*/}]:-}"
  [ ! -e "$1.passed" ] || [ -n "$(find "${inputs[@]}" -newer "$1.passed" -print -quit)" ]
}

check_format() {
  local files
  mapfile -t files < <(existing '^(src|include)/.*\.(cc|h)$')
  [ "${#files[@]}" -gt 0 ] || return 0
  clang-format --dry-run --Werror "${files[@]}" 2> build/format.log && return 0
  echo "not formatted; clang-format -i mends it:" >&2
  sed -n 's/^\([^:]*\):[0-9]*:[0-9]*: error:.*/  \1/p' build/format.log | sort -u >&2
  return 1
}

mkdir -p build
install_missing build unit format
failed=()
echo "==> format of changed files"
check_format || failed+=(format)
echo "==> tidy"
/usr/bin/python3 scripts/tidy.py || failed+=(tidy)
if has_changed '^(src|include|scripts)/'; then /usr/bin/python3 scripts/lint/field_paths.py || failed+=("field paths"); fi
if has_changed '^(src|include|scripts|docs)/'; then /usr/bin/python3 scripts/reference.py --check || failed+=(reference); fi
if has_changed '^src/console/'; then scripts/console.sh --check || failed+=("console's pages"); fi
mapfile -t python < <(existing '\.py$')
[ "${#python[@]}" -eq 0 ] || /usr/bin/python3 -m pyflakes "${python[@]}" || failed+=(python)
if has_changed "$BUILD_INPUTS|^docs/|^packaging/install\.sh"; then
  scripts/build.sh dev mk unit_tests || { echo "check: the build fails (floors are checked while configuring)" >&2; exit 1; }
  echo "==> unit tests that have not passed since their last change"
  run_unit_tests dev must_run
fi
[ "$UNIT_FAILED" -eq 0 ] || failed+=("unit tests")
mapfile -t areas < <(areas_of <<< "$changed")
if [ "${#areas[@]}" -gt 0 ] && [ $# -gt 0 ]; then
  scripts/test.sh "${areas[@]}" || failed+=("system tests")
elif [ "${#areas[@]}" -gt 0 ]; then
  echo "==> system tests for this change, which --system runs too: scripts/test.sh ${areas[*]}"
fi
if [ "${#failed[@]}" -gt 0 ]; then
  echo "check: these fail: ${failed[*]}" >&2
  exit 1
fi
echo "check: all good ($UNIT_PASSED unit tests)"
