#!/usr/bin/env bash
# packaging/build.sh URL [FOLDER [ARCHITECTURE...]]: the files of a release, to be put where URL says: static executables, a
# symbol file, a Debian package, an RPM and a bill of materials for each architecture (amd64, arm64, arm), the install script that
# gets them from there, release.json for channels, the SELinux policy module, and checksums, signed if MK_SIGNING_KEY names the
# file of a private key.
# FOLDER (build/dist) may hold the files of other architectures already; they stay. Builds on Debian 12 or 13, x86-64.
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/package_tree.sh

[ $# -gt 0 ] || { echo "usage: $0 URL [FOLDER [amd64|arm64|arm ...]]" >&2; exit 2; }
url=${1%/}
# The install script and release.json contain it without quoting.
[[ $url != *[\"\'\`\$\\\&\|\}]* ]] || { echo "$0: write the special characters of $url as %XX" >&2; exit 2; }
folder=${2:-build/dist}
architectures=("${@:3}")
[ "${#architectures[@]}" -gt 0 ] || architectures=(amd64 arm64 arm)
size_max=45000000

# check FILE: it needs nothing of the machine it will run on, says nothing of this one, and has its size.
check() {
  local size
  size=$(stat -c %s "$1")
  ! readelf -lW "$1" | grep -q INTERP || { echo "$1 is not static" >&2; return 1; }
  ! grep -qF -e "$PWD/src/" -e "$PWD/build/" "$1" || { echo "$1 contains the path of this checkout" >&2; return 1; }
  [ "$size" -lt "$size_max" ] || { echo "$1 has $size bytes, of $size_max" >&2; return 1; }
}

# write_checksums: of all that is there.
write_checksums() {
  (cd "$folder" && find . -type f ! -name 'sha256sums*' -printf '%P\n' | sort | xargs sha256sum > sha256sums)
}

# A function that has changed since the recording is optimized without the profile.
report_profile_age() {
  local commit date
  if read -r commit date < <(git log -1 --format='%h %cs' -- packaging/profile.tar.xz 2> /dev/null); then
    echo "==> the profile is from $date; $(git rev-list --count "$commit..HEAD" -- src include) later commits change the code"
  else
    echo "==> the profile's age is unknown without the git history"
  fi
}

scripts/install_packages.sh build release
report_profile_age
mkdir -p "$folder"
sed "s|@URL@|$url|g" packaging/install.sh > "$folder/install.sh"
chmod 755 "$folder/install.sh"
printf '{"version": "v%s", "url": "%s"}\n' "$(package_version)" "$url" > "$folder/release.json"
rm -f "$folder/sha256sums.sig"
install -m 644 packaging/mk.cil "$folder/"
for architecture in "${architectures[@]}"; do
  debian=${architecture/%arm/armhf}
  packaging/sysroot.sh "$debian"
  cmake --preset portable -B "build/portable-$architecture" -DMK_ARCHITECTURE="$debian" > "build/portable-$architecture.log" 2>&1 ||
    { tail -n 30 "build/portable-$architecture.log" >&2; exit 1; }
  echo "==> building mk-linux-$architecture"
  cmake --build "build/portable-$architecture" --target mk
  scripts/lint/check_hardening.py "build/portable-$architecture/mk"
  llvm-strip-19 -o "$folder/mk-linux-$architecture" "build/portable-$architecture/mk"
  check "$folder/mk-linux-$architecture"
  llvm-objcopy-19 --only-keep-debug "build/portable-$architecture/mk" "$folder/mk-linux-$architecture.debug"
  chmod 644 "$folder/mk-linux-$architecture.debug"
  for program in crun iptables; do
    check "build/sysroot-$debian/programs/$program"
    install -m 755 "build/sysroot-$debian/programs/$program" "$folder/$program-linux-$architecture"
  done
  packaging/image.py "$folder" "$architecture"
  packaging/sbom.py "$folder" "$architecture" > "$folder/sbom-$architecture.json"
  write_checksums
  packaging/deb.sh "$folder" "$architecture"
  packaging/rpm.sh "$folder" "$architecture"
done
write_checksums
if [ -n "${MK_SIGNING_KEY:-}" ]; then openssl dgst -sha256 -sign "$MK_SIGNING_KEY" -out "$folder/sha256sums.sig" "$folder/sha256sums"; fi
ls -l "$folder"
