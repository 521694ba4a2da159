#!/usr/bin/env bash
# packaging/compare_builds.sh FOLDER [ARCHITECTURE...]: builds this commit again and compares every file with the release in
# FOLDER. The second build has another directory, time zone, locale and umask, and no compiler cache.
# If files differ, the second build stays in build/compared.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: $0 FOLDER [amd64|arm64|arm ...]" >&2; exit 2; }
first=$(realpath "$1")
shift
cd "$(dirname "$0")/.."
clone=$PWD/build/compared
second=$clone/build/dist
url=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["url"])' < "$first/release.json")

rm -rf "$clone"
(
  umask 077
  git clone --quiet --no-checkout . "$clone"
  git -C "$clone" checkout --quiet --detach "$(git rev-parse HEAD)"
  env -u MK_SIGNING_KEY CCACHE_DISABLE=1 TZ=XYZ-13 LC_ALL=C.UTF-8 "$clone/packaging/build.sh" "$url" "$second" "$@"
)

passed=0 failed=0
for file in "$second"/*; do
  name=${file##*/}
  if [ "$name" = sha256sums ] && [ $# -gt 0 ]; then
    # FOLDER may list more architectures.
    grep -xFf "$file" "$first/$name" | cmp "$file" - && same=yes || same=
  else
    cmp "$file" "$first/$name" && same=yes || same=
  fi
  if [ -n "$same" ]; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
done
[ "$failed" -gt 0 ] || rm -rf "$clone"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
