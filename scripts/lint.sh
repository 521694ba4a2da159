#!/usr/bin/env bash
# The usual linters on files that are newer than these checks: clang-tidy (.clang-tidy), flake8 and shellcheck, tests
# included; mypy on Python outside tests; actionlint on the workflows. Needs a configured build/dev, for clang-tidy's flags.
# Exit code 1: offences.
#
# clang-tidy takes minutes for all of them, so it reads only what this clone has changed since origin's main branch.
# MK_LINT=recent, as in .ci/run, adds what the last 50 commits have changed. With MK_LINT=all, as in scripts/qualify.py,
# without a commit to compare with, or after a change of .clang-tidy, it reads all. With either value, the console is also linted,
# type-checked, rebuilt and compared, which needs npm's registry.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/lib/huge_pages.sh

FIRST=68344e721987f112f8721fb3d6ad9a1ec6c2a6fc  # files of this commit are left as they are
ACTIONLINT=actionlint-1.7.12
RECENT=HEAD~50

git cat-file -e "$FIRST" 2> /dev/null ||
  { echo "lint: this clone lacks the history that tells new files; git fetch --unshallow brings it" >&2; exit 1; }

# The files of the first commit that have moved into a subdirectory. Git no longer recognizes those that have changed much.
moved_down() {
  git diff --name-only --no-renames --diff-filter=D "$FIRST" -- "$@" |
    while read -r file; do compgen -G "${file%/*}/*/${file##*/}" || true; done
}

# new_files PATTERN...: tracked or about to be, and no older than the checks, nor moved or cut out of an older one.
new_files() {
  { git diff --name-only --diff-filter=A -M30% -l0 "$FIRST" -- "$@"; git ls-files --others --exclude-standard -- "$@"; } |
    sort -u | comm -23 - <(moved_down test/system scripts | sort) | while read -r file; do [ ! -f "$file" ] || echo "$file"; done
}

# Of the files on standard input, those that have changed.
changed_files() {
  local bases base changed
  bases=$(git merge-base HEAD origin/HEAD 2> /dev/null || true)
  [ "${MK_LINT:-}" != recent ] || bases+=" $(git rev-parse "$RECENT")"
  changed=$(for base in $bases; do git diff --name-only "$base"; done; git ls-files --others --exclude-standard)
  if [ "${MK_LINT:-}" = all ] || [ -z "$bases" ] || grep -qxF .clang-tidy <<< "$changed"; then
    cat
  else
    grep -xFf <(echo "$changed") || true
  fi
}

failed=0
check() {
  local name=$1 count=$2
  shift 2
  if [ "$count" -eq 0 ]; then echo "lint: $name: no file to read"; return; fi
  if "$@"; then echo "lint: $name: $count files"; else echo "lint: $name: offences, see above"; failed=1; fi
}

# Debian has no actionlint. Without micromamba the one on PATH is used; its absence fails only with CI=true, like a skipped test.
check_workflows() {
  local folder=$PWD/build/$ACTIONLINT workflows=(.github/workflows/*.yml)
  if [ ! -x "$folder/bin/actionlint" ] && command -v micromamba > /dev/null; then
    rm -rf "$folder"
    micromamba create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "${ACTIONLINT/-/=}" > /dev/null || true
  fi
  local PATH=$folder/bin:$PATH
  if command -v actionlint > /dev/null; then
    check actionlint "${#workflows[@]}" actionlint "${workflows[@]}"
  else
    echo "lint: actionlint: SKIPPED; put it on PATH, or install micromamba, with which this script installs conda-forge's"
    [ "${CI:-}" != true ] || failed=1
  fi
}

mapfile -t all_cpp < <(new_files 'src/*.cc' 'test/*.cc' 'include/*.h' 'src/*.h' 'test/*.h')
mapfile -t cpp < <(printf '%s\n' "${all_cpp[@]}" | changed_files)
mapfile -t python < <(new_files '*.py')
mapfile -t typed < <(new_files '*.py' ':!test/' ':!*_test.py')
mapfile -t shell < <(new_files '*.sh' .ci/run)
check clang-tidy "${#cpp[@]}" /usr/bin/python3 scripts/lint/tidy_cpp.py "${cpp[@]}"
unread=$((${#all_cpp[@]} - ${#cpp[@]}))
[ "$unread" -eq 0 ] || echo "files that clang-tidy left out: $unread that have not changed; MK_LINT=all reads them too"
check flake8 "${#python[@]}" /usr/bin/python3 -m flake8 --max-line-length 130 --extend-ignore E203,W503 "${python[@]}"
check mypy "${#typed[@]}" mypy --strict --cache-dir build/mypy "${typed[@]}"
check shellcheck "${#shell[@]}" shellcheck --severity warning "${shell[@]}"
check_workflows
/usr/bin/python3 scripts/tidy.py || failed=1
/usr/bin/python3 scripts/lint/field_paths.py || failed=1
/usr/bin/python3 scripts/reference.py --check || failed=1
if [ -n "${MK_LINT:-}" ]; then scripts/console.sh --compare; else scripts/console.sh --check; fi || failed=1
exit "$failed"
