#!/usr/bin/env bash
# packaging/sysroot.sh ARCHITECTURE (amd64, arm64, armhf): brings build/sysroot-ARCHITECTURE up to date, what a release has
# of Debian: the libraries that a static mk is made of, and in programs/ static crun and iptables for machines without them.
# From the machine's own mirror, with a state of apt's own: neither the packages of this machine nor its list of
# architectures change. `contents` says which source package each file is from: "SOURCE VERSION /PATH".
#
# The compiled libraries are those of Debian 13, because only that release builds them with stack-clash and branch
# protection. curl, ISA-L, crun and iptables are compiled here with the same protections, from Debian's source packages:
# curl and iptables from Debian 12, and ISA-L and crun from Debian 13.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh

architecture=$1
work=$PWD/build/packages-$architecture
sysroot=$PWD/build/sysroot-$architecture
new=$sysroot.new
flags="-Os -ffunction-sections -fdata-sections -fPIE -fstack-protector-strong -D_FORTIFY_SOURCE=3"
flags+=" -ffile-prefix-map=$PWD/="
case $architecture in  # as scripts/cmake/hardening.cmake
  amd64) flags+=" -fstack-clash-protection -fcf-protection=full" ;;
  arm64) flags+=" -fstack-clash-protection -mbranch-protection=standard" ;;
  armhf) flags+=" -D_TIME_BITS=64 -D_FILE_OFFSET_BITS=64" ;;
esac
from_source=(curl crun iptables)
[ "$architecture" = armhf ] || from_source+=(libisal)  # ISA-L has no vector code for 32-bit ARM, where mk uses zlib

configure_apt() {
  local release
  release=$(codename)
  mkdir -p "$work"/{sources,preferences,lists/partial,archives/partial}
  : > "$work/status"
  {
    debian_source "$release" "deb deb-src" bookworm bookworm-updates
    echo
    debian_source "$release" "deb deb-src" trixie trixie-updates
    echo
    debian_source "$release-security" "deb deb-src" bookworm-security
    echo
    debian_source "$release-security" "deb deb-src" trixie-security
  } > "$work/sources/debian.sources"
  {
    # Boost has only headers, and stays at the version that CI's unit tests use. test/machines/boards.py boots the others.
    printf 'Package: libboost1.81-dev linux-image-* busybox-static\nPin: release n=bookworm*\nPin-Priority: 990\n\n'
    printf 'Package: *\nPin: release n=bookworm*\nPin-Priority: -1\n'
  } > "$work/preferences/release"
  cat > "$work/apt.conf" << END
Dir::State "$work";
Dir::State::status "$work/status";
Dir::Cache "$work";
Dir::Etc::sourcelist "/dev/null";
Dir::Etc::sourceparts "$work/sources";
Dir::Etc::preferences "/dev/null";
Dir::Etc::preferencesparts "$work/preferences";
APT::Architecture "$architecture";
APT::Architectures { "$architecture"; };
APT::Install-Recommends "false";
APT::Sandbox::User "root";
END
  export APT_CONFIG=$work/apt.conf
}

# What mk, crun and iptables link, but for what is built below; and the container image's CA certificates.
packages() {
  packages_of libraries bookworm | tr ' ' '\n' | grep -v curl
  printf '%s\n' libstdc++-14-dev libcap-dev libseccomp-dev libyajl-dev libmnl-dev libnftnl-dev ca-certificates
}

version_of() {
  local release=bookworm
  case $1 in crun | libisal) release=trixie ;; esac
  apt-cache madison "$1" | awk -F ' *[|] *' -v from=" ${release}[-/].* Sources$" '$3 ~ from { print $2 }' | sort -V | tail -n 1
}

# source_of PACKAGE: unpacks its source, and says where.
source_of() {
  mkdir -p "$work/source-$1" "$new/usr/share/doc/$1"
  (cd "$work/source-$1" && apt-get source -qq "$1=$(version_of "$1")" > /dev/null)
  cp "$work/source-$1"/*/debian/copyright "$new/usr/share/doc/$1/"
  find "$work/source-$1" -mindepth 1 -maxdepth 1 -type d
}

# built PACKAGE PATH...: files of the new sysroot that come from its source.
built() {
  local version path
  version=$(version_of "$1")
  for path in "/usr/share/doc/$1/copyright" "${@:2}"; do echo "$1 $version $path" >> "$new/contents"; done
}

# build_library PACKAGE TARGET OPTION...: into the new sysroot, by its own CMake files.
build_library() {
  local package=$1 target=$2 folder=$work/build-$1 source library
  shift 2
  source=$(source_of "$package")
  cmake -G Ninja -S "$source" -B "$folder" -DCMAKE_TOOLCHAIN_FILE="$PWD/scripts/cmake/static.cmake" \
    -DMK_ARCHITECTURE="$architecture" -DMK_SYSROOT="$new" -DCMAKE_BUILD_TYPE=MinSizeRel -DCMAKE_INSTALL_PREFIX=/usr \
    -DCMAKE_C_COMPILER=clang-19 -DCMAKE_C_FLAGS="$flags" -DBUILD_SHARED_LIBS=OFF "$@" > "$folder.log" 2>&1 &&
    cmake --build "$folder" --target "$target" >> "$folder.log" 2>&1 ||
    { tail -n 30 "$folder.log" | cut -c 1-300 >&2; return 1; }
  for library in "$folder"/lib*/lib*.a; do
    cp "$library" "$libraries/"
    built "$package" "${libraries#"$new"}/${library##*/}"
  done
}

# Debian has no static ISA-L. Its assembler for x86-64, nasm, is unpacked here and not installed.
build_isal() {
  local folder=$work/build-libisal compiler="clang-19 --target=${libraries##*/} --sysroot=$new" source options
  source=$(source_of libisal)
  mkdir -p "$folder"
  if [ "$architecture" = amd64 ]; then
    (cd "$folder" && apt-get download -qq "nasm=$(version_of nasm)" && dpkg-deb -x nasm_*.deb .)
    options=(host_cpu=x86_64 AS="$folder/usr/bin/nasm")
  else
    # clang's assembler needs a # before a named constant that a shift follows.
    sed -i -E 's/^(\s*movk\s+\w+,\s*)([a-z])/\1#\2/' "$source"/crc/aarch64/*.h
    options=(host_cpu=aarch64 arch=aarch64 AS="$compiler -D__ASSEMBLY__ -Wa,--noexecstack")
  fi
  make -C "$source" -f Makefile.unx -j"$(nproc)" lib units=igzip "${options[@]}" CC="$compiler $flags" AR=llvm-ar-19 \
    DEBUG= CFLAGS_= have_threads=n > "$folder.log" 2>&1 || { tail -n 30 "$folder.log" | cut -c 1-300 >&2; return 1; }
  cp "$source/bin/isa-l.a" "$libraries/libisal.a"
  install -D -m 644 "$source/include/igzip_lib.h" "$new/usr/include/isa-l/igzip_lib.h"
  built libisal "${libraries#"$new"}/libisal.a" /usr/include/isa-l/igzip_lib.h
}

# build_program NAME FILE OPTION...: a static one into programs/, of the package of that name and by its own configure script.
# Beside it, in NAME.d, stands what it was linked from.
build_program() {
  local name=$1 file=$2 triple=${libraries##*/} log=$work/build-$1.log source
  shift 2
  source=$(source_of "$name")
  # Locked memory limits no BPF program since Linux 5.11, and where mk may not raise that limit crun need not fail.
  if [ "$name" = crun ]; then sed -i 's/ret = \(setrlimit (RLIMIT_MEMLOCK, &limit)\)/ret = 0, \1/' "$source/src/libcrun/ebpf.c"; fi
  (
    cd "$source"
    export PKG_CONFIG_LIBDIR=$libraries/pkgconfig PKG_CONFIG_SYSROOT_DIR=$new
    ./configure --host="$triple" --disable-shared --enable-static CC="clang-19 --target=$triple --sysroot=$new" \
      CFLAGS="$flags" LDFLAGS=-fuse-ld=lld "$@"
    make -j"$(nproc)" LDFLAGS='-fuse-ld=lld -all-static -Wl,-z,relro,-z,now,--gc-sections,-s,--dependency-file=$(notdir $@).d'
  ) > "$log" 2>&1 || { grep -i error "$log" | tail -n 10 | cut -c 1-300 >&2; return 1; }
  cp "$source/$file" "$new/programs/$name"
  cp "$source/$file.d" "$new/programs/$name.d"
  built "$name" "/programs/$name"
}

configure_apt
apt-get update -qq
mapfile -t packages < <(packages)
{
  apt-get install -s "${packages[@]}" | grep ^Inst
  for package in "${from_source[@]}"; do echo "Source $package $(version_of "$package")"; done
  sha256sum packaging/sysroot.sh
} > "$work/wanted"
if cmp -s "$work/wanted" "$sysroot/packages"; then exit; fi

echo "==> making build/sysroot-$architecture"
rm -rf "$new" "$work"/{source,build}-* "$work"/archives/*.deb
apt-get install -qq -y --download-only "${packages[@]}" > /dev/null
mkdir -p "$new/programs"
for package in "$work"/archives/*.deb; do
  dpkg-deb -x "$package" "$new"
  # shellcheck disable=SC2016
  from=$(dpkg-deb -W --showformat='${source:Package} ${source:Version}' "$package")
  dpkg-deb --fsys-tarfile "$package" | tar -t | sed -n "s|^\.\(/.*[^/]\)$|$from \1|p" >> "$new/contents"
done
for folder in lib lib64; do ln -s "usr/$folder" "$new/$folder"; done
libraries=$(echo "$new"/usr/lib/*-linux-gnu*)

# The distribution's static libcurl asks for libraries that have no static form. mk needs HTTP, and SMTP for alerts.
build_library curl libcurl -DCURL_DISABLE_{DICT,FILE,FTP,GOPHER,IMAP,LDAP,LDAPS,MQTT,POP3,RTSP,SMB,TELNET,TFTP}=ON \
  -DBUILD_CURL_EXE=OFF -DBUILD_TESTING=OFF -DCURL_USE_OPENSSL=ON -DUSE_NGHTTP2=ON \
  -DCURL_USE_LIBSSH2=OFF -DCURL_DISABLE_{NETRC,NTLM,ALTSVC,HSTS}=ON -DCURL_CA_{BUNDLE,PATH}=none
cp -r "$work"/source-curl/*/include/curl "$new/usr/include/"
[ "$architecture" = armhf ] || build_isal
# The name that crun asks for.
mv "$libraries/libyajl_s.a" "$libraries/libyajl.a"
sed -i 's|/libyajl_s\.a$|/libyajl.a|' "$new/contents"
build_program crun crun --disable-{systemd,criu,dl}
build_program iptables iptables/xtables-nft-multi --disable-connlabel
# These libraries go without the tables that exceptions need, which take 1 MB: no exception passes through them.
# objcopy invalidates .llvm_addrsig, and the linker would warn about each object that has it.
for library in crypto ssl sqlite3 zstd nghttp2 archive lzma bz2 z yaml curl; do
  llvm-objcopy-19 --remove-section=.eh_frame --remove-section=.llvm_addrsig "$libraries/lib$library.a"
done
cp "$work/wanted" "$new/packages"
rm -rf "$sysroot"
mv "$new" "$sysroot"
