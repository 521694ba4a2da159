#!/usr/bin/env bash
# The console's pages (src/console/web) are built ahead: src/console/data is committed, and mk is built without node.
#
#   scripts/console.sh           lints, checks the types and builds the pages, with what package-lock.json names
#   scripts/console.sh --check   fails if the built pages are older than their sources; needs no node
#   scripts/console.sh --compare builds the pages in build/console, and fails if they differ from the committed ones
set -euo pipefail
cd "$(dirname "$0")/../src/console/web"

sources_digest() {
  git ls-files --cached --others --exclude-standard | LC_ALL=C sort | while read -r file; do
    [ ! -f "$file" ] || { echo "$file"; cat "$file"; }
  done | sha256sum | cut -c -64
}

digest=$(sources_digest)
if [ "${1:-}" = --check ]; then
  grep -qF "/* sources $digest */" ../data/console.js ||
    { echo "console: the pages are older than their sources; scripts/console.sh builds them" >&2; exit 1; }
  exit
fi
UNLINTED=c0eaf4b2  # the files of this commit are older than the linter
mapfile -t linted < <(git diff --name-only --relative --diff-filter=A -M30% $UNLINTED -- src; git ls-files --others --exclude-standard src)
committed=$(realpath ../data)
if [ "${1:-}" = --compare ]; then
  copy=$(realpath ../../..)/build/console
  rm -rf "$copy"
  mkdir -p "$copy"/{web,data}
  git ls-files --cached --others --exclude-standard | xargs cp --parents --target-directory "$copy/web"
  cd "$copy/web"
fi
npm ci --no-audit --no-fund --ignore-scripts
[ "${#linted[@]}" -eq 0 ] || npx biome lint --error-on-warnings "${linted[@]}"
npx tsc --noEmit
node build.mjs "$digest"
diff --recursive --brief ../data "$committed"
gzip -9c ../data/* | wc -c | xargs echo "console: bytes compressed:"
