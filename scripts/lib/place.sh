#!/usr/bin/env bash
# Says what this place lacks to run pods, before anything is installed or built. The quickstart sources it and the system tests run it.
# `mk check` has the same rules. Each function prints one reason and its remedy, or nothing.
#
#   scripts/lib/place.sh    for root

has_capability() {
  (((16#$(sed -n 's/^CapEff:\s*//p' /proc/self/status) >> $1) & 1))
}

# Privileges come first, because a kernel that refuses a call cannot show what it has.
missing_for_root() {
  local net_admin=12 sys_admin=21 remedy="a container needs --privileged" said
  if ! has_capability $sys_admin || ! has_capability $net_admin; then
    echo "this process lacks the capability CAP_SYS_ADMIN or CAP_NET_ADMIN; $remedy"
  elif [ ! -w /proc/sys/net/ipv4/ip_forward ]; then
    echo "/proc/sys is read-only; $remedy"
  elif ! said=$(LC_ALL=C unshare --mount --net --pid --fork true 2>&1); then
    [[ $said == *"not permitted"* || $said == *denied* ]] || remedy="the kernel needs CONFIG_NET_NS and CONFIG_PID_NS"
    echo "namespaces cannot be created ($said); $remedy"
  fi
}

# The directory of this process in the tree of cgroup v2.
own_cgroup() {
  local tree=/sys/fs/cgroup
  [ -e $tree/cgroup.controllers ] || tree+=/unified
  echo "$tree$(sed -n 's/^0:://p' /proc/self/cgroup)"
}

has_user_systemd() {
  timeout 5 busctl --user status org.freedesktop.systemd1 > /dev/null 2>&1
}

# is_on_overlay PATH: the path need not exist. Containers cannot be stored on an overlay.
is_on_overlay() {
  local path=$1
  until [ -e "$path" ]; do path=$(dirname "$path"); done
  [ "$(stat --file-system --format %T "$path")" = overlayfs ]
}

# missing_for_user DATA_DIRECTORY
missing_for_user() {
  local said remedy="run the script as root, and in a container with --privileged"
  if ! said=$(unshare --map-root-user --mount --net true 2>&1); then
    echo "this user cannot create namespaces ($said); $remedy"
  elif ! cut -d: -f1 /etc/subuid 2> /dev/null | grep -xF -e "$(id -un 2> /dev/null)" -e "$(id -u)" > /dev/null; then
    echo "this user has no subordinate IDs in /etc/subuid; \`mk check --rootless\` prints the command that adds them"
  elif [ ! -w /dev/net/tun ]; then
    echo "this user cannot open /dev/net/tun; $remedy"
  elif ! has_user_systemd && [ ! -w "$(own_cgroup)/cgroup.procs" ]; then
    echo "this user gets no cgroup; install dbus-user-session and log in without su or sudo, or run the script as root"
  elif is_on_overlay "$1"; then
    echo "$1 is on an overlay file system; set XDG_DATA_HOME to a directory on a disk, or run the script as root"
  fi
}

# free_port FIRST: the first TCP port from there on that has no listener.
free_port() {
  local port=$1
  while grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") [0-9A-F:]+ 0A " /proc/net/tcp /proc/net/tcp6; do port=$((port + 1)); done
  echo "$port"
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then missing_for_root; fi
