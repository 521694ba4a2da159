# What the Debian package and the RPM have in common: their files, and the steps of their scripts. Sourced from the repository's root.
# shellcheck shell=bash

# The same commit gives the same bytes, whoever builds it and when.
umask 022
export LC_ALL=C
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2> /dev/null || echo 1)}
export SOURCE_DATE_EPOCH

package_version() {
  sed -n 's/.*kVersion = "v\(.*\)".*/\1/p' include/mk/base/version.h
}

# dpkg and rpm sort a version with "~" before its release. File names keep the "-", because GitHub renames files with "~".
sortable_version() {
  package_version | tr - '~'
}

set_times() {
  find "$1" -exec touch --no-dereference --date "@$SOURCE_DATE_EPOCH" {} +
}

# lay_out FOLDER ARCHITECTURE TREE: the install script lays out the release's files, so that a package brings the same service.
lay_out() {
  local tree=$3
  env -i PATH="$PATH" INSTALL_MK_URL="$1" INSTALL_MK_ARCHITECTURE="$2" INSTALL_MK_ROOT="$tree" \
    INSTALL_MK_PREFIX=/usr sh packaging/install.sh > /dev/null
  # The machine's own settings belong to no package, and neither does the name of another program.
  rm -r "$tree/usr/bin/kubectl" "$tree/usr/bin/mk-uninstall.sh" "$tree/etc/mk"
  mkdir -p "$tree/usr/lib/systemd"
  mv "$tree/etc/systemd/system" "$tree/usr/lib/systemd/"
  rm -r "${tree:?}/etc"
  gzip -9n < packaging/mk.1 | install -D -m 644 /dev/stdin "$tree/usr/share/man/man1/mk.1.gz"
  install -D -m 644 packaging/mk.cil "$tree/usr/share/selinux/packages/mk.cil"
}

# The functions below print shell code.
refuse_script_installation() {
  cat << 'END'
[ ! -e /etc/systemd/system/mk.service ] || {
  echo "mk was installed by its install script; run mk-uninstall.sh first, which keeps the cluster's state" >&2
  exit 1
}
END
}

# Settings that are there already, put before the package or left by an earlier one, stay as they are.
prepare_host() {
  cat << 'END'
mkdir -p /etc/mk
[ -e /etc/mk/service.args ] || (umask 077; echo server > /etc/mk/service.args)
/usr/lib/mk/exempt-interfaces add || true
END
}

# A package cannot be refused any more, so the previous release keeps running instead.
stop_before_closing_ports() {
  cat << 'END'
said=$(mk check --upgrade 2>&1) || [ $? -ne 3 ] || ! systemctl -q is-active mk || {
  printf '%s\n' "$said" "mk was not restarted; run the commands above before its next start, and then: systemctl restart mk" >&2
  exit 0
}
END
}

# Pods go on while a package is replaced, and end when it is removed.
stop_service_and_pods() {
  cat << 'END'
[ ! -d /run/systemd/system ] || systemctl stop mk mk-shutdown
eval "set -- $(cat /etc/mk/service.args 2> /dev/null || echo server)"
shift
(set -a; [ ! -e /etc/mk/service.env ] || . /etc/mk/service.env; exec mk cleanup "$@") || true
/usr/lib/mk/exempt-interfaces remove || true
END
}
