#!/usr/bin/env bash
# Installs the packages that mk and its tests need and that are missing, on Debian 12 and 13, Raspberry Pi OS, and Ubuntu 24.04 or
# later. A machine that has them all is left alone: no apt-get, no network.
# On any other distribution the script prints what to install, and changes nothing.
#
#   scripts/install_packages.sh build|unit|run|rootless|release|main-paths|test|sanitizers|profile|guestbook|format|lint|machines ...
set -euo pipefail

# unless_present PROGRAM PACKAGE...: a program from another source stays. Debian's runc conflicts with Docker's, for example.
unless_present() {
  command -v "$1" > /dev/null || echo "${@:2}"
}

# ISA-L has vector code for these processors. On others mk decodes gzip with zlib.
isal_package() {
  case $(dpkg --print-architecture 2> /dev/null || true) in amd64 | arm64) echo libisal-dev ;; esac
}

# packages_of GROUP [CODENAME]
packages_of() {
  local release=${2:-$(codename)}
  case "$1" in
    # ccache only saves time; everything else is needed.
    build) echo clang-19 lld-19 ninja-build cmake git ccache pkgconf python3 "$(packages_of libraries "$release")" "$(isal_package)" ;;
    # Boost is used from its headers. The default one of Debian 12 is older than 1.81.
    libraries) echo "$([ "$release" = bookworm ] && echo libboost1.81-dev || echo libboost-dev)" libsqlite3-dev libssl-dev \
                    libcurl4-openssl-dev libyaml-cpp-dev libspdlog-dev libfmt-dev libarchive-dev liblzma-dev libbz2-dev \
                    libnghttp2-dev zlib1g-dev libzstd-dev libre2-dev libyaml-dev libcrypt-dev ;;
    unit) [[ $release == bookworm || $release == noble ]] && echo catch2 nftables e2fsprogs xz-utils ||
            echo libcatch2-dev nftables e2fsprogs xz-utils ;;
    run) echo "$(unless_present runc runc)" iptables iproute2 conntrack ca-certificates ;;
    rootless) echo uidmap "$(unless_present pasta slirp4netns)" ;;
    release) echo make dpkg-dev rpm python3 openssl binutils llvm-19 ;;
    guestbook) echo python3 busybox-static redis-server docker-registry curl ;;
    main-paths) echo python3 python3-cbor2 python3-dnspython python3-grpcio python3-websocket python3-yaml python3-zeroconf crun \
                     e2fsprogs iproute2 openssl procps restic slirp4netns uidmap util-linux xz-utils ;;
    test) echo "$(packages_of main-paths)" python3-kubernetes prometheus ansible chromium containernetworking-plugins etcd-server \
               nfs-common nfs-ganesha-vfs pebble etcd-client rpm podman skopeo passt openssh-server openssh-client postgresql \
               prometheus-alertmanager python3-aiosmtpd avahi-daemon libnss-mdns dnsmasq-base lego bind9 wget ufw \
               "$(unless_present dockerd docker.io)" "$(unless_present docker docker-cli)" \
               "$(unless_present containerd containerd)" "$(unless_present npm nodejs npm)" ;;
    profile) echo wrk nginx-light ;;
    sanitizers) echo libclang-rt-19-dev llvm-19 ;;
    format) echo clang-format python3 python3-pyflakes ;;
    lint) echo clang-tidy-19 flake8 mypy shellcheck ;;
    machines) echo qemu-system-x86 qemu-system-arm qemu-utils debootstrap dpkg-dev e2fsprogs socat cpio kmod gcc make flex bison bc \
                   nbdkit xfsprogs btrfs-progs restic ;;
    *) echo "install_packages.sh: unknown group $1; the first lines of this script list the groups" >&2; return 2 ;;
  esac
}

is_installed() {
  [[ $(dpkg-query -W -f '${db:Status-Abbrev}' "$1" 2>/dev/null || true) == "ii "* ]]
}

# Services that packages bring would take ports and memory; mk's scripts start what they need themselves.
without_starting_services() {
  local policy=/usr/sbin/policy-rc.d
  if [ -e "$policy" ]; then
    "$@"
    return
  fi
  printf '#!/bin/sh\nexit 101\n' > "$policy"
  chmod 755 "$policy"
  local result=0
  "$@" || result=$?
  rm -f "$policy"
  return "$result"
}

# field_of FILE URI FIELD: a field (its further lines too) of the deb822 stanza of FILE that names URI.
field_of() {
  awk -v uri="${2%/}" -v field="$3:" 'BEGIN { RS = ""; FS = "\n" }
    index($0, uri) { for (i = 1; i <= NF; i++) { if ($i !~ /^[ \t]/) on = index($i, field) == 1; if (on) print $i }
                     exit }' "$1"
}

codename() {
  sed -n 's/^VERSION_CODENAME=//p' /etc/os-release 2> /dev/null || true
}

is_recent_ubuntu() {
  grep -qsx ID=ubuntu /etc/os-release &&
    dpkg --compare-versions "$(sed -n 's/^VERSION_ID="\(.*\)"/\1/p' /etc/os-release)" ge 24.04
}

# Ubuntu and 32-bit systems lack some packages, such as chromium. The tests that need one say so.
has_candidate() {
  [[ $(LC_ALL=C apt-cache policy "$1") == *"Candidate: "[0-9]* ]]
}

# debian_source RELEASE TYPES SUITE...: the machine's own source of a release of Debian, its mirror and key, once more for
# other types (deb, deb-src) and suites: in deb822.
debian_source() {
  local release=$1 types=$2 entry uri file options
  shift 2
  entry=$(apt-get indextargets --format '$(RELEASE) $(COMPONENT) $(REPO_URI) $(SOURCESENTRY)' 'Created-By: Packages' |
    awk -v release="$release" '$1 == release && $2 == "main" { print $3, $4; exit }')
  [ -n "$entry" ] || return 1
  uri=${entry% *}
  file=${entry##* }
  file=${file%:*}
  printf 'Types: %s\nURIs: %s\nSuites: %s\nComponents: main\n' "$types" "$uri" "$*"
  if [[ $file == *.sources ]]; then
    field_of "$file" "$uri" Signed-By
    field_of "$file" "$uri" Trusted
  else
    options=$(grep -F "${uri%/}" "$file" | sed -n 's/^deb *\[\([^]]*\)\].*/ \1 /p' | head -n 1)
    sed -n 's/.* signed-by=\([^ ]*\) .*/Signed-By: \1/p; s/.* trusted=yes .*/Trusted: yes/p' <<< "$options"
  fi
}

# install_missing GROUP...: nothing at all when nothing is missing.
install_missing() {
  local group package packages missing=() available=()
  case $(is_recent_ubuntu && echo ubuntu || codename) in
    bookworm | trixie | ubuntu) ;;
    *)
      packages=$(for group in "$@"; do packages_of "$group" trixie || exit; done | xargs)
      echo "This is not Debian 12 or 13, or Ubuntu 24.04 or later, so nothing is installed. If the next step fails, install what" \
        "your distribution has for these Debian packages (docs/development/building.md): $packages" >&2
      return 0
      ;;
  esac
  for group in "$@"; do
    packages=$(packages_of "$group")
    for package in $packages; do
      is_installed "$package" || missing+=("$package")
    done
  done
  [ "${#missing[@]}" -gt 0 ] || return 0
  if [ "$(id -u)" -ne 0 ]; then
    if command -v sudo > /dev/null; then
      echo "==> running sudo, only to install these Debian packages: ${missing[*]}"
      sudo bash "${BASH_SOURCE[0]}" "$@" && return
    fi
    echo "Debian packages are missing; as root: apt-get install ${missing[*]}" >&2
    return 1
  fi
  echo "==> installing Debian packages: ${missing[*]}"
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq
  for package in "${missing[@]}"; do
    if has_candidate "$package"; then available+=("$package"); else echo "this system has no package $package" >&2; fi
  done
  without_starting_services apt-get install -y -qq --no-install-recommends "${available[@]}" > /dev/null
  # BIND would take port 53 at the next boot.
  [[ " ${available[*]} " != *" bind9 "* ]] || update-rc.d named disable
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
  [ $# -gt 0 ] || { echo "usage: $0 build|unit|run|rootless|release|main-paths|test|sanitizers|profile|guestbook|format|lint|machines ..." >&2; exit 2; }
  install_missing "$@"
fi
