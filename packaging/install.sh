#!/bin/sh
# Installs mk on this machine as a service, or brings it up to date. As root:
#
#   curl -sfL @URL@/install.sh | sh -                                        a cluster of its own
#   curl -sfL @URL@/install.sh | MK_TOKEN=TOKEN sh -s - agent --join https://SERVER:6443
#
# The words after "-" are the service's: `server` (the default) or `agent`, and their flags (`mk server --help`).
# Variables MK_... are kept for it too; every flag has one (`--node-name`: MK_NODE_NAME). An existing installation keeps
# its words if none are given, and its role if none is named. Running containers are not disturbed.
# A new installation keeps the flags and variables as files in /etc/mk/config.yaml.d; `mk config` shows them.
# K3S_URL, K3S_TOKEN, the other variables K3S_... and INSTALL_K3S_EXEC work as in the install script of k3s.
#
#   INSTALL_MK_URL            where the files of a release are: a URL or a folder
#   INSTALL_MK_KEY            file with the public key that their checksums must be signed with; it is kept for later runs
#   INSTALL_MK_SKIP           what is not to be done: "packages" (crun and iptables for machines without them, lego, and restic
#                             for a backup destination), "start", "signature" (the check with the kept key), "exemptions"
#                             (of mk's interfaces in firewalld and in network managers; later runs keep this choice),
#                             "port-check" (an upgrade stops if the firewall would then cut off traffic)
#   INSTALL_MK_RESTIC         "true" installs the distribution's restic on a node without a backup destination
#   INSTALL_MK_LEGO           "true" installs the distribution's lego, for certificates by DNS-01
#   INSTALL_MK_DRBD           "true" installs the distribution's drbd-utils, for mirrored volumes
#   INSTALL_MK_WAIT           how many seconds the script waits for the node to be Ready (120)
#   INSTALL_MK_GO_BACK        a file: if mk has not made it by then, the release that was here comes back
#   INSTALL_MK_ROOT           another root directory than /, to make an image: starts nothing
#   INSTALL_MK_ARCHITECTURE   of that image, if it is not this machine's: amd64, arm64 or arm
#   INSTALL_MK_PREFIX         another folder than /usr/local
set -eu

PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin  # which su leaves out
URL=${INSTALL_MK_URL:-@URL@}
ROOT=${INSTALL_MK_ROOT:-}
SKIP=${INSTALL_MK_SKIP:-}
[ -z "$ROOT" ] || SKIP="$SKIP start"
case "${INSTALL_K3S_SKIP_START:-} ${INSTALL_K3S_SKIP_ENABLE:-}" in *true*) SKIP="$SKIP start" ;; esac
PREFIX=${INSTALL_MK_PREFIX:-/usr/local}
if [ -z "${INSTALL_MK_PREFIX:-}$ROOT" ] && [ ! -w /usr/local ] && [ ! -w /usr/local/bin ]; then PREFIX=/opt; fi  # as on Flatcar
BIN=$PREFIX/bin/mk
PROGRAMS=$PREFIX/lib/mk  # mk looks for them there, seen from its own folder
EXEMPT=$PROGRAMS/exempt-interfaces
UNINSTALL=$PREFIX/bin/mk-uninstall.sh
UNIT=/etc/systemd/system/mk.service
SHUTDOWN_UNIT=/etc/systemd/system/mk-shutdown.service
INIT=/etc/init.d/mk
WORDS=/etc/mk/service.args
VARIABLES=/etc/mk/service.env
CONFIG=/etc/mk/config.yaml
FLAG_SETTINGS=$CONFIG.d/install.yaml  # an installation without it has its flags in $WORDS
VARIABLE_SETTINGS=$CONFIG.d/install-variables.yaml  # mk reads it first, so a flag overrides a variable
KEY=/etc/mk/release.pub  # mk verifies Plans with it too
LAST_DATA=/etc/mk/uninstalled-data-dir  # for a purge after the service's settings are gone
LOG=/var/log/mk.log  # with OpenRC
LOGROTATE=/etc/logrotate.d/mk
SECRETS="token agent-token s3-access-key s3-secret-key s3-session-token source-url alert-receiver alert-heartbeat-url"
changed=
had_only_bridge=
[ -e /sys/class/net/vethmk-node ] || had_only_bridge=yes

say() { printf 'mk: %s\n' "$*"; }
fail() { printf 'mk: %s\n' "$*" >&2; exit 1; }
has() { command -v "$1" > /dev/null 2>&1; }
skips() { case " $SKIP " in *" $1 "*) return 0 ;; esac; return 1; }

# data_dir ROOT prints the service's data directory, from the same sources as mk. The uninstall script gets a copy.
# shellcheck disable=SC2016
DATA_DIR_FUNCTION='data_dir() (
  set +eu
  unset MK_DATA_DIR MK_CONFIG K3S_CONFIG_FILE
  root=$1
  [ ! -e "$root'$VARIABLES'" ] || . "$root'$VARIABLES'"
  dir=$MK_DATA_DIR config=${MK_CONFIG:-${K3S_CONFIG_FILE:-/etc/mk/config.yaml}} flag=
  eval "set -- $(cat "$root'$WORDS'" 2> /dev/null)"
  for word in "$@"; do
    case "$word" in -*=*) flag=${word%%=*} word=${word#*=} ;; esac
    case "$flag" in --data-dir | -d) dir=$word ;; --config | -c) config=$word ;; esac
    flag=$word
  done
  [ -n "$dir" ] || dir=$(awk "/^data-dir[+]?:/" "$root$config" 2> /dev/null; awk "/^data-dir[+]?:/" "$root$config".d/*.y*ml 2> /dev/null)
  case "$dir" in data-dir:* | data-dir+:*) dir=$(echo "$dir" | tr -d "\"\047\r" | sed -n "\$ { s/ #.*//; s/^data-dir+*: *//; s/ *\$//; p; }") ;; esac
  dir=${dir:-/var/lib/mk}
  printf "/%s\n" "${dir#/}"
)'
eval "$DATA_DIR_FUNCTION"

# A 64-bit kernel also runs a 32-bit installation, which stays one. 183 is ARM64's number in an ELF header.
machine() {
  if [ "$(uname -m)" = aarch64 ] && [ -s "$ROOT$BIN" ] && [ "$(od -An -j 18 -N 1 -tu1 "$ROOT$BIN" | tr -d ' ')" != 183 ]; then
    echo arm
  else
    uname -m
  fi
}

architecture() {
  case "${INSTALL_MK_ARCHITECTURE:-$(machine)}" in
    x86_64 | amd64) echo amd64 ;;
    aarch64 | arm64) echo arm64 ;;
    armv7l | armv8l | arm | armhf) echo arm ;;
    *) fail "there is no mk for ${INSTALL_MK_ARCHITECTURE:-$(uname -m)}" ;;
  esac
}

# wget_file URL FILE: wget has no option against a redirect from https:// to http://, so its headers are read.
wget_file() {
  headers=$(wget -q -S -O "$2" "$1" 2>&1) || return 1
  case "$1" in https://*) ;; *) return 0 ;; esac
  ! echo "$headers" | grep -Ei '^ *location: *(http|ftp):' >&2 || fail "$1 redirects to an address without TLS"
}

# download NAME FILE
download() {
  case "$URL" in https://*) redirects="=https" ;; *) redirects="=http,https" ;; esac
  case "$URL" in
    /*) cp "$URL/$1" "$2" ;;
    *) if has curl; then curl -fsSL --proto-redir "$redirects" -o "$2" "$URL/$1"; else wget_file "$URL/$1" "$2"; fi ;;
  esac || fail "cannot get $URL/$1; INSTALL_MK_URL names another URL, or a folder with the files of a release"
}

# Whoever can change the files of a release can change their checksums too, but not sign them.
get_checksums() {
  download sha256sums "$folder/sha256sums"
  key=${INSTALL_MK_KEY:-}
  if [ -z "$key" ] && [ -e "$ROOT$KEY" ] && ! skips signature; then key=$ROOT$KEY; fi
  [ -n "$key" ] || return 0
  has openssl || fail "openssl, which checks the signature with the key in $key, is not installed"
  cat "$key" > "$folder/key" || fail "cannot read the key in $key"  # it may be a pipe
  say "checking the signature with the key in $key"
  download sha256sums.sig "$folder/sha256sums.sig"
  openssl dgst -sha256 -verify "$folder/key" -signature "$folder/sha256sums.sig" "$folder/sha256sums" > /dev/null 2>&1 ||
    fail "the checksums at $URL are not signed with the key in $key; INSTALL_MK_KEY names another key"
}

# A key that has verified a release is required of later ones. In a subshell, because a new key needs no restart.
keep_key() {
  [ -z "${INSTALL_MK_KEY:-}" ] || (replace "$KEY" 644 < "$folder/key")
}

# get NAME FILE: as FILE.new, unless FILE is the same already.
get() {
  wanted=$(awk -v name="$1" '$2 == name { print $1 }' "$folder/sha256sums")
  [ -n "$wanted" ] || fail "$URL has no $1"
  if [ -e "$ROOT$2" ] && [ "$(sha256sum < "$ROOT$2" | cut -d ' ' -f 1)" = "$wanted" ]; then
    say "$2 is up to date"
    return
  fi
  say "getting $1"
  download "$1" "$folder/$1"
  [ "$(sha256sum < "$folder/$1" | cut -d ' ' -f 1)" = "$wanted" ] || fail "$1 is damaged: its checksum does not match"
  mkdir -p "$ROOT${2%/*}"
  cp "$folder/$1" "$ROOT$2.new"
  chmod 755 "$ROOT$2.new"
}

# Nothing is replaced before all new files are known to be right.
install_programs() {
  files=$BIN
  folder=$(mktemp -d)
  trap 'rm -rf "$folder" "$ROOT$BIN.new" "$ROOT$PROGRAMS/crun.new" "$ROOT$PROGRAMS/xtables/iptables.new"' EXIT
  architecture > /dev/null  # Its failure would end only a subshell below.
  get_checksums
  get "mk-linux-$(architecture)" "$BIN"
  if ! skips packages; then
    files="$files $PROGRAMS/crun $PROGRAMS/xtables/iptables"
    get "crun-linux-$(architecture)" "$PROGRAMS/crun"
    get "iptables-linux-$(architecture)" "$PROGRAMS/xtables/iptables"
    for name in iptables-save iptables-restore ip6tables ip6tables-save ip6tables-restore; do ln -sf iptables "$ROOT$PROGRAMS/xtables/$name"; done
  fi
  if [ -z "$ROOT" ] && [ -e "$BIN.new" ] && ! said=$("$BIN.new" version 2>&1); then
    fail "mk-linux-$(architecture) does not run here, so nothing was changed: $said"
  fi
  if [ -z "$ROOT" ] && [ -e "$BIN.new" ] && [ -e "$WORDS" ] && ! skips port-check &&
    ! { said=$("$BIN.new" check --upgrade 2>&1) || [ $? -ne 3 ]; }; then
    printf '%s\n' "$said" >&2
    fail "nothing was changed, because the upgrade would cut off traffic; run the commands above, or accept that with INSTALL_MK_SKIP=port-check"
  fi
  for file in $files; do
    [ -e "$ROOT$file.new" ] || continue
    if [ -n "${INSTALL_MK_GO_BACK:-}" ] && [ -e "$ROOT$file" ]; then ln -f "$ROOT$file" "$ROOT$file.before"; fi
    mv -f "$ROOT$file.new" "$ROOT$file"
    changed=yes
  done
}

# mk called by that name is one.
link_kubectl() {
  if [ -z "$ROOT" ] && has kubectl; then return; fi
  [ -e "$ROOT${BIN%/*}/kubectl" ] || ln -s mk "$ROOT${BIN%/*}/kubectl"
}

# quoted WORD...: as a shell, and systemd, read them again.
quoted() {
  for word in "$@"; do
    case "$word" in
      *[!A-Za-z0-9_./:=,@%+-]* | '') printf "'%s' " "$(printf %s "$word" | sed "s/'/'\\\\''/g")" ;;
      *) printf '%s ' "$word" ;;
    esac
  done
}

# replace FILE MODE: with the standard input, unless it says so already.
replace() {
  new=$(cat; echo .)
  if [ -e "$ROOT$1" ] && [ "$(cat "$ROOT$1"; echo .)" = "$new" ]; then return; fi
  mkdir -p "$ROOT${1%/*}"
  (umask 077 && printf %s "${new%.}" > "$ROOT$1.new")
  chmod "$2" "$ROOT$1.new"
  mv -f "$ROOT$1.new" "$ROOT$1"
  changed=yes
}

# yaml_line KEY VALUE
yaml_line() {
  # A restore adds the other destinations of its site only if no file replaces the list.
  [ "$1" != backup-destination ] || set -- "$1+" "$2"
  printf "%s: '%s'\n" "$1" "$(printf %s "$2" | sed "s/'/''/g")"
}

# setting FILE KEY VALUE: a key of that file, in place of an earlier one and its continuation lines.
setting() {
  line=$(yaml_line "$2" "$3")
  [ -e "$ROOT$1" ] || echo "# The variables and secrets of the install script. A later run replaces those that it is given." | replace "$1" 600
  ! grep -qxF -e "$line" "$ROOT$1" || return 0
  replace "$1" 600 << END
$(awk -v key="^$2[+]?:" '/^[^ -]/ { is_earlier = $0 ~ key } !is_earlier' "$ROOT$1")
$line
END
}

# key_of VARIABLE: its key in a configuration file. It fails for a variable that is no such setting.
key_of() {
  case "$1" in
    MK_CONFIG | MK_FAILPOINTS) return 1 ;;
    K3S_KUBECONFIG_OUTPUT) echo write-kubeconfig ;;
    K3S_KUBECONFIG_MODE | K3S_KUBECONFIG_GROUP) key_of "MK_WRITE_${1#K3S_}" ;;
    MK_* | K3S_NODE_NAME | K3S_TOKEN_FILE | K3S_AGENT_TOKEN_FILE | K3S_RESOLV_CONF | K3S_SELINUX | K3S_DEBUG | \
      K3S_SYSTEM_DEFAULT_REGISTRY) printf '%s\n' "${1#*_}" | tr 'A-Z_' 'a-z-' ;;
    *) return 1 ;;
  esac
}

# variable NAME VALUE: a setting, or a line of the service's variables, in place of an earlier one.
variable() {
  if [ -n "$uses_config" ] && ! grep -qs "^$1=" "$ROOT$VARIABLES" && key=$(key_of "$1"); then
    setting "$VARIABLE_SETTINGS" "$key" "$2"
    return
  fi
  others=
  [ ! -e "$ROOT$VARIABLES" ] || others=$(grep -v "^$1=" "$ROOT$VARIABLES" || true)
  replace "$VARIABLES" 600 << END
${others:+$others
}$1=$(quoted "$2")
END
}

# secret_variable FLAG: the variable of a flag whose value nobody may see in the list of processes.
secret_variable() {
  for secret in $SECRETS; do
    if [ "$1" = "--$secret" ]; then
      printf 'MK_%s' "$secret" | tr 'a-z-' 'A-Z_'
      return
    fi
  done
  return 1
}

# variable_names PATTERN: those of this script's environment.
variable_names() { env | sed -n "s/^\($1[A-Z0-9_]*\)=.*/\1/p"; }

# mk reads the variables of k3s itself, but prefers its own, which an earlier run may have left.
write_variables() {
  for name in $(variable_names K3S_) $(variable_names MK_); do
    eval "value=\${$name:-}"
    case "$name" in
      K3S_URL) ;;  # becomes --join
      K3S_DATA_DIR) say "K3S_DATA_DIR has no effect; MK_DATA_DIR sets the data directory of mk" ;;
      K3S_TOKEN | K3S_AGENT_TOKEN) [ -z "$value" ] || variable "MK_${name#K3S_}" "$value" ;;
      *) variable "$name" "$value" ;;
    esac
  done
  if [ ! -e "$ROOT$WORDS" ] && [ -n "${HTTPS_PROXY:-}${https_proxy:-}${CONTAINERD_HTTPS_PROXY:-}" ] &&
    ! grep -qsi '_proxy=' "$ROOT$VARIABLES"; then
    say "the service does not inherit this shell's proxy; if mk needs it, set HTTPS_PROXY and NO_PROXY in $VARIABLES"
  fi
}

# server_of WORD...: the URL that these words join.
server_of() {
  url='' flag=''
  for word in "$@"; do
    case "$word" in -*=*) flag=${word%%=*} word=${word#*=} ;; esac
    case "$flag" in --join | --server | -s) url=$word ;; esac
    flag=$word
  done
  printf %s "$url"
}

# saved KEY: the value of a flag that an earlier run has written as a setting.
saved() { sed -n "s/^$1+*: *//p" "$ROOT$FLAG_SETTINGS" 2> /dev/null | tr -d "\"'\r" | sed -n '$ { s/ .*//; p; }'; }

# Sets `uses_config` if the settings go into files of /etc/mk/config.yaml.d. A service that has its own flags or variables
# keeps them, and so does one with another configuration file.
choose_home() {
  config=${MK_CONFIG:-${K3S_CONFIG_FILE:-$CONFIG}} flag='' uses_config=''
  for word in "$@"; do
    case "$word" in -*=*) flag=${word%%=*} word=${word#*=} ;; esac
    case "$flag" in --config | -c) config=$word ;; esac
    flag=$word
  done
  if [ -e "$ROOT$FLAG_SETTINGS" ]; then
    [ "$config" = "$CONFIG" ] ||
      fail "with $config, mk would not read its settings in $CONFIG.d; move the files there to $config.d, and run this script again"
    uses_config=yes
  elif [ "$config" = "$CONFIG" ] && [ ! -e "$ROOT$WORDS" ] && ! grep -qsE '^(export +)?(MK|K3S)_' "$ROOT$VARIABLES"; then
    uses_config=yes
  fi
}

# Sets `words` to the role and the flags of the service, quoted. Flags without a role replace the earlier flags, except
# those that make this machine what it is in its cluster.
choose_words() {
  before=$(cat "$ROOT$WORDS" 2> /dev/null || true)
  old_role=$(eval "set -- $before"; echo "${1:-}")
  url=${K3S_URL:-}
  case "$url" in '' | https://*) ;; *) fail "K3S_URL must begin with https://" ;; esac
  keeps_words='' new_server=''
  if [ $# -eq 0 ] && [ -n "$before" ]; then
    keeps_words=yes
    eval "set -- $before"  # an earlier version left secrets in them
    if [ -n "$url" ] && [ -e "$ROOT$FLAG_SETTINGS" ] && [ -z "$(server_of "$@")" ]; then
      new_server=$url url=
    fi
    [ -z "$url" ] || [ "$url" = "$(server_of "$@")" ] || set -- "$@" --join "$url"
  fi
  [ -z "$(saved join)" ] || before="--join $(quoted "$(saved join)") $before"
  [ "$(saved witness)" != true ] || before="--witness $before"
  case "${1:-}" in
    server | agent) [ "${old_role:-$1}" = "$1" ] || say "this machine changes its role from $old_role to $1" ;;
    *)
      if [ -n "$old_role" ]; then
        say "this machine keeps its role, $old_role; the given flags replace the earlier ones"
        [ -n "$url${MK_JOIN:-}" ] || url=$(eval "server_of $before")
        case " $before " in *" --witness "* | *" --witness=true "*) set -- --witness "$@" ;; esac
        set -- "$old_role" "$@"
      elif [ -n "$url" ]; then
        set -- agent "$@"
      else
        set -- server "$@"
      fi
      ;;
  esac
  [ -z "$url" ] || [ -n "$(server_of "$@")" ] || set -- "$@" --join "$url"
  words=$(quoted "$@")
}

# flags_as_yaml FLAG...: mk takes no operands, so a word that is no flag is the value of the flag before it.
flags_as_yaml() {
  echo "# The flags of the install script. You may edit them; a later run with arguments replaces this file."
  seen=' '
  while [ $# -gt 0 ]; do
    key=${1%%=*} value=true
    case "$1 ${2-}" in
      "$key="*) value=${1#*=} ;;
      --*-arg\ * | -t\ * | *" -") [ $# -eq 1 ] || { value=$2; shift; } ;;
      "$1 -"*) ! secret_variable "$1" > /dev/null || { value=$2; shift; } ;;
      *) [ $# -eq 1 ] || { value=$2; shift; } ;;
    esac
    shift
    case "$key" in
      -c) key=config ;; -d) key='data-dir' ;; -i) key=node-ip ;; -l) key=log ;; -o) key=write-kubeconfig ;; -t) key=token ;;
      -s | --server) key='join' ;;
      --*[!a-z0-9-]*) fail "$key is no flag of mk" ;;
      --?*) key=${key#--} ;;
      *) fail "unexpected \"$key\"; the arguments are a role, server or agent, and its flags" ;;
    esac
    case "$seen" in *" $key "*) key=$key+ ;; *) seen="$seen$key " ;; esac
    yaml_line "$key" "$value"
  done
}

# Flags that are secrets go with the variables, the other words to a file of their own.
write_words() {
  eval "set -- $words"
  count=$# receivers=''
  while [ "$count" -gt 0 ]; do
    word=$1
    shift
    count=$((count - 1))
    if ! name=$(secret_variable "${word%%=*}"); then
      set -- "$@" "$word"
      continue
    fi
    case "$word" in
      *=*) secret_value=${word#*=} ;;
      *)
        [ "$count" -gt 0 ] || fail "$word needs a value"
        secret_value=$1
        shift
        count=$((count - 1))
        ;;
    esac
    if [ "$name" = MK_ALERT_RECEIVER ]; then  # a list, whose flag may be repeated
      receivers=${receivers:+$receivers,}$secret_value
      secret_value=$receivers
    fi
    variable "$name" "$secret_value"
  done
  if [ -n "$uses_config" ] && [ -z "$keeps_words" ]; then
    settings=$(shift; flags_as_yaml "$@")
    replace "$FLAG_SETTINGS" 600 << END
$settings
END
    set -- "$1"
  fi
  [ -z "$new_server" ] || setting "$FLAG_SETTINGS" join "$new_server"
  replace "$WORDS" 600 << END
$(quoted "$@")
END
}

# What systemd and OpenRC give to a shell: the variables stay out of the list of processes. No $ in it: both read one.
READ_VARIABLES="set -a; [ ! -e $VARIABLES ] || . $VARIABLES; set +a"
start_command() {
  printf %s "$READ_VARIABLES; eval \"exec $BIN \`cat $WORDS\`\""
}

# For a unit, which reads $$ as $. It does nothing unless the machine shuts down.
shutdown_command() {
  printf %s "case \"\`systemctl is-system-running\`\" in stopping) $READ_VARIABLES; eval \"set -- \`cat $WORDS\`\"; shift; "
  printf %s "exec $BIN stop-pods \"\$\$@\" ;; esac"
}

# The data directory, and where it leads if it is a link, as systemd reads paths.
required_mounts() {
  {
    echo "$data"
    [ -n "$ROOT" ] || readlink -f "$data" || true
  } | uniq | sed 's/[\\"]/\\&/g; s/%/%%/g; s/.*/RequiresMountsFor="&"/'
}

# KillMode=process: pods go on while mk is stopped or replaced. With the machine they end in their grace periods. If mk is
# stopped or has failed by then, the second unit ends them, which stays active and stops after the first.
write_unit() {
  replace "$UNIT" 644 << END
[Unit]
Description=mk, a Kubernetes cluster in one executable
After=network-online.target mk-shutdown.service
Wants=network-online.target mk-shutdown.service
$(required_mounts)

[Service]
Type=notify
SyslogIdentifier=mk
WatchdogSec=2min
ExecStart=/bin/sh -c '$(start_command)'
ExecStopPost=/bin/sh -c '$(shutdown_command)'
TimeoutStartSec=infinity
KillMode=process
Delegate=yes
Restart=always
RestartPreventExitStatus=2 78
RestartSec=2
LimitNOFILE=1048576
LimitCORE=0
TasksMax=infinity

[Install]
WantedBy=multi-user.target
END
  replace "$SHUTDOWN_UNIT" 644 << END
[Unit]
Description=Graceful termination of mk's pods at shutdown
After=network-online.target remote-fs.target
$(required_mounts)

[Service]
Type=oneshot
RemainAfterExit=yes
SyslogIdentifier=mk
ExecStop=/bin/sh -c '$(shutdown_command)'
END
}

write_init() {
  (printf '%s {\n  size 10M\n  rotate 3\n  missingok\n  copytruncate\n}\n' "$LOG" | replace "$LOGROTATE" 644)
  replace "$INIT" 755 << END
#!/sbin/openrc-run
description="mk, a Kubernetes cluster in one executable"
supervisor=supervise-daemon
command=/bin/sh
command_args="-c '$(start_command | sed 's/["`]/\\&/g')'"
respawn_delay=2
respawn_max=0
output_log=$LOG
error_log=$LOG
depend() { after net localmount netmount; want cgroups; }
stop_post() {
  case "\$RC_RUNLEVEL" in shutdown | off) ($READ_VARIABLES; eval "set -- \$(cat $WORDS)"; shift; $BIN stop-pods "\$@") ;; esac
}
END
}

# The packages run this program too. In a subshell, because a new version of it needs no restart.
write_exempt() (
  replace "$EXEMPT" 755 << 'SCRIPT'
#!/bin/sh
# exempt-interfaces add|remove [ROOT]: tells firewalld and the network managers of this machine to leave mk's interfaces alone.
# It opens no port. With the file /etc/mk/no-exemptions, "add" does nothing.
set -eu
PATH=$PATH:/usr/sbin:/sbin
action=${1:-} root=${2:-} changed=
PATTERNS='mk0 mkv* mkwg0 vethmk*'
MARK='# The next line was added by mk, and its uninstaller removes it.'
case "$action" in add | remove) ;; *) echo "usage: $0 add|remove" >&2; exit 2 ;; esac
case " ${INSTALL_MK_SKIP:-} " in *" exemptions "*) mkdir -p "$root/etc/mk"; : > "$root/etc/mk/no-exemptions" ;; esac
[ "$action" = remove ] || [ ! -e "$root/etc/mk/no-exemptions" ] || exit 0

say() { printf 'mk: %s\n' "$*"; }
is_enabled() { [ -L "$root/etc/systemd/system/multi-user.target.wants/$1.service" ] || [ -L "$root/etc/runlevels/default/$1" ]; }
is_running() { [ -z "$root" ] && { systemctl -q is-active "$1" || rc-service -q "$1" status; } 2> /dev/null; }
is_used() { [ "$action" = remove ] || is_enabled "$1" || is_running "$1"; }

# put FILE: adds it with the standard input, or removes it. An existing file stays as the operator has edited it.
put() {
  if [ "$action" = remove ] && [ -e "$root$1" ]; then
    rm -f "$root$1" "$root$1.old"
    changed=$1
  elif [ "$action" = add ] && [ ! -e "$root$1" ]; then
    mkdir -p "$root${1%/*}"
    (umask 022; cat > "$root$1")
    changed=$1
  fi
}

# edit FILE FILTER...: passes the file through the filter for "add", and takes the marked line out for "remove".
edit() {
  file=$1
  shift
  if grep -qsxF "$MARK" "$root$file"; then
    [ "$action" = remove ] || return 0
    set -- awk -v mark="$MARK" '$0 == mark { getline; next } { sub(/^#mk#/, ""); print }'
  elif [ "$action" = remove ]; then
    return 0
  fi
  mkdir -p "$root${file%/*}"
  [ -e "$root$file" ] || : > "$root$file"
  real=$(readlink -f "$root$file")
  cp -p "$real" "$real.new"
  "$@" < "$real" > "$real.new"
  mv -f "$real.new" "$real"
  changed=$file
}

# told PROGRAM: reports a change, and succeeds if the running program has yet to read it.
told() {
  [ -n "$changed" ] || return 1
  if [ "$action" = add ]; then say "exempted mk's interfaces in $1 ($changed)"; else say "removed mk's exemption from $1"; fi
  changed=
  is_running "$1"
}

firewalld_rules() { firewall-cmd "$@" --list-all-zones | sed '/interfaces:/d; s/ (.*)$//'; }

# Pods reach the host and the outside. What arrives through a tunnel reaches only pods, the gateway's usual ports, and the
# tunnel again on a server that relays between nodes behind NAT.
exempt_in_firewalld() {
  [ -d "$root/etc/firewalld/zones" ] || return 0
  # The zone of the bridge of earlier releases also gets the links of new pods, without a reload.
  for zone in "$root"/etc/firewalld/zones/*.xml; do
    if [ "$action" = remove ] || ! grep -qs 'interface name="mk0"' "$zone" || grep -qs 'name="vethmk+"' "${zone%/*}"/*.xml; then continue; fi
    sed -i 's|<interface name="mk0"|<interface name="vethmk+"/>&|' "$zone"
    say "added the links of pods to the zone of mk0 in firewalld (${zone#"$root"})"
    ! is_running firewalld || firewall-cmd -q --zone="$(basename "$zone" .xml)" --add-interface=vethmk+ || true
  done
  if [ "$action" = add ] && grep -qsE 'interface name="(vethmk\+|mkvx.1|mkwg0)"' "$root"/etc/firewalld/zones/*.xml; then return 0; fi
  put /etc/firewalld/policies/mk-tunnel-to-pods.xml << XML
<policy target="ACCEPT"><ingress-zone name="mk-tunnel"/><egress-zone name="mk"/></policy>
XML
  put /etc/firewalld/zones/mk-tunnel.xml << XML
<zone><interface name="mkvx.1"/><interface name="mkwg0"/><service name="http"/><service name="https"/><forward/></zone>
XML
  put /etc/firewalld/zones/mk.xml << XML
<zone target="ACCEPT"><interface name="vethmk+"/></zone>
XML
}

# A reload discards the rules that are not permanent, and one of them may admit the operator.
has_runtime_rules=
if [ -d "$root/etc/firewalld/zones" ] && { [ "$action" = remove ] || [ ! -e /etc/firewalld/zones/mk.xml ]; } && is_running firewalld; then
  [ "$(firewalld_rules)" = "$(firewalld_rules --permanent)" ] || has_runtime_rules=yes
fi
exempt_in_firewalld
if told firewalld && { [ -n "$has_runtime_rules" ] || ! firewall-cmd -q --reload; }; then
  say "firewalld was not reloaded${has_runtime_rules:+, because it has rules that are not permanent}; run: firewall-cmd --reload"
fi

[ ! -d "$root/etc/NetworkManager" ] || ! is_used NetworkManager || put /etc/NetworkManager/conf.d/mk.conf << CONF
[device-mk]
match-device=interface-name:$(echo "$PATTERNS" | sed 's/ /;interface-name:/g')
managed=0
CONF
! told NetworkManager || nmcli general reload conf || true

! is_used systemd-networkd || put /etc/systemd/network/00-mk.network << CONF
[Match]
Name=$PATTERNS

[Link]
Unmanaged=yes
CONF
! told systemd-networkd || networkctl reload || true

! is_used dhcpcd || edit /etc/dhcpcd.conf awk -v first="$MARK\ndenyinterfaces $PATTERNS" 'BEGIN { print first } { print }'
! told dhcpcd || dhcpcd --rebind > /dev/null 2>&1 || true

# The setting replaces ConnMan's default list, and holds prefixes.
# shellcheck disable=SC2016
! is_used connman || edit /etc/connman/main.conf awk -v mark="$MARK" '
  BEGIN { list = "vmnet,vboxnet,virbr,ifb,ve-,vb-" }
  /^NetworkInterfaceBlacklist *=/ { list = $0; sub(/^[^=]*= */, "", list); sub(/[ \r]*$/, "", list); $0 = "#mk#" $0 }
  /^\[General\]/ { general = NR }
  { lines[NR] = $0 }
  END {
    if (!general) lines[general = ++NR] = "[General]"
    for (i = 1; i <= NR; i++) {
      print lines[i]
      if (i == general) print mark "\nNetworkInterfaceBlacklist=" list ",mk0,mkv,mkwg0,vethmk"
    }
  }'
! told connman || say "ConnMan reads this change only when it starts; run: systemctl restart connman"
SCRIPT
)

# Prints the function with which the uninstall script purges. deb.sh copies it from here.
purge_function() {
  cat << 'SCRIPT'
# purge DATA_DIRECTORY: deletes mk's state and settings, except for volumes, snapshots, backups and mounts.
purge() (
  set +e
  if [ ! -r /proc/mounts ]; then
    echo "mk: nothing was purged, because /proc/mounts does not show which disks are mounted" >&2
    exit 0
  fi
  data=$(readlink -f "$1" || echo "$1")
  nl='
'
  mount_points() {
    awk '{ count = split($2, parts, "\\"); path = parts[1]
           for (i = 2; i <= count; i++) {
             code = substr(parts[i], 1, 1) * 64 + substr(parts[i], 2, 1) * 8 + substr(parts[i], 3, 1)
             path = path sprintf("%c", code) substr(parts[i], 4)
           }
           print path }' /proc/mounts
  }
  # A setting can put volumes, snapshots or a backup destination among mk's own files.
  owners_data() {
    find "$data/server" "$data/server.left" "$data/server.undone" "$data/agent" "$(readlink -f /etc/mk)" -xdev -maxdepth 5 \
      \( -path '*/agent/pods' -o -path '*/agent/plugins' -o -path '*/agent/containers' -o -path '*/agent/images' \
      -o -path '*/agent/layers' -o -path '*/server/db' \) -prune -o \
      -type d \( -name .mk-trash -o -name 'pvc-*' -o -path '*/site/keys' \) -prune -print -o \
      -type f -name '*-[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]*' ! -path "$data/agent/*" -print 2> /dev/null |
      sed 's,/\.mk-trash$,,; s,/site/keys$,,'
  }
  # No backup could be read again without a password that the owner has never printed. The first server has it.
  unsaved_password() {
    [ -e "$data/server/backup/password-shown" ] || [ -e "$data/server/joined" ] ||
      ls "$data/server/backup/password-shared" 2> /dev/null
  }
  kept=$nl$(mount_points; owners_data; unsaved_password)$nl
  erase_below() {
    for entry in "$1"/* "$1"/.[!.]* "$1"/..?*; do erase "$entry"; done
  }
  erase() {
    case "$kept" in
      *"$nl$1$nl"*) echo "mk: kept $1" ;;
      *"$nl$1/"*) erase_below "$1" ;;
      *) rm -rf "$1" ;;
    esac
  }
  # Another data directory may hold files of these names that are not mk's.
  if [ "$1" = /var/lib/mk ] || [ -e "$data/server/server-id" ] || [ -e "$data/agent/node-password" ]; then
    for name in server server.left server.undone agent check from-k3s.json from-k3s-expected.json from-k3s-keys.txt; do
      erase "$data/$name"
    done
    rmdir "$data/storage" "$data" 2> /dev/null
    [ -e "$data" ] || [ ! -L "$1" ] || rm -f "$1"
  else
    echo "mk: $1 holds no data of mk; if its disk is not mounted, the cluster's keys and Secrets are still on that disk" >&2
  fi
  for each in /etc/mk /run/mk /var/log/pods /var/log/containers; do
    if [ -L "$each" ]; then rm -f "$each"; else erase_below "$(readlink -f "$each" || echo "$each")"; fi
    rmdir "$each" 2> /dev/null
  done
  [ -z "$(ls -A "$data" 2> /dev/null)" ] ||
    echo "mk: volumes, snapshots, backups and other files stay in $data, and may hold secrets; delete them if you do not need them." \
      "A snapshot can be restored only with a copy of the server token that you have kept"
)
SCRIPT
}

write_uninstall() {
  replace "$UNINSTALL" 755 << END
#!/bin/sh
# Stops mk and its pods and removes it. The cluster's state, images and configuration stay unless --purge is given.
# Volumes, snapshots and backups always stay.
set -u
PATH=\$PATH:/usr/sbin:/sbin
what=\${1:-}
$DATA_DIR_FUNCTION
$(purge_function)
if [ -e $WORDS ] || [ ! -e $LAST_DATA ]; then data=\$(data_dir ""); else data=\$(cat $LAST_DATA); fi
[ ! -d /etc/mk ] || echo "\$data" > $LAST_DATA
if [ -e $UNIT ]; then systemctl disable --now mk; fi
if [ -e $SHUTDOWN_UNIT ]; then systemctl stop mk-shutdown; fi
if [ -e $INIT ]; then rc-service mk stop; rc-update del mk; fi
if [ -x $BIN ]; then
  eval "set -- \$(cat $WORDS 2> /dev/null || echo server)"
  shift
  (set -a; [ ! -e $VARIABLES ] || . $VARIABLES; exec $BIN cleanup "\$@")
  [ \$? != 3 ] || exit 1  # an mk runs outside the service
fi
[ ! -x $EXEMPT ] || $EXEMPT remove
rm -f $UNIT $SHUTDOWN_UNIT $INIT $LOGROTATE
[ -e $FLAG_SETTINGS ] || rm -f $WORDS $VARIABLES  # the role stays with the settings
[ "\$(readlink ${BIN%/*}/kubectl)" != mk ] || rm -f ${BIN%/*}/kubectl
rm -rf $BIN $PROGRAMS
if [ "\$what" = --purge ]; then
  purge "\$data"
  rm -f $LOG $LOG.[0-9]*
  rm -f $UNINSTALL
  echo "mk is uninstalled" >&2
else
  echo "the cluster's state stays in \$data and /etc/mk; $UNINSTALL --purge removes it too, but no volume"
fi
END
}

# The service's state, and in what way it has failed if it has. OpenRC is not told when mk has started, so its log says it.
service_state() {
  if [ -d /run/systemd/system ]; then
    systemctl is-active mk || true
  elif rc-service -q mk status && tail -c "+$((logged + 1))" "$LOG" | grep -qE ': (mk|node) started'; then
    echo active
  fi
}

# What the cluster says of this machine's node: "True" when it is Ready, otherwise why not.
node_state() {
  set -- "$BIN" kubectl --data-dir "$data" --request-timeout 10s get
  if [ ! -e "$data/agent/node-password" ] || grep -q -e '--disable-agent' "$WORDS" || [ "$(saved disable-agent)" = true ]; then
    "$@" --raw /readyz > /dev/null 2>&1 && echo True
    return
  fi
  "$@" nodes "$(cat "$data/agent/node-name" 2> /dev/null || uname -n | tr 'A-Z_' 'a-z-')" \
    -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status} {.status.conditions[?(@.type=="Ready")].message}' 2> /dev/null
}

# Seconds since the boot. The time of day may step while a new machine is installed.
uptime_seconds() { cut -d . -f 1 /proc/uptime; }
has_time() { [ "$(uptime_seconds)" -lt "$((began + ${INSTALL_MK_WAIT:-120}))" ]; }

# Says how it ended; a service that does not get there is no failed installation, as the cure may lie elsewhere (a server
# that is not there yet).
wait_until_ready() {
  began=$(uptime_seconds)
  told=$began
  state=
  say "waiting up to ${INSTALL_MK_WAIT:-120} s for mk to start"
  while has_time; do
    case "$(service_state)" in
      active)
        # An agent has no kubeconfig, unless one is left from a time as a server.
        if [ ! -e "$data/server/admin.yaml" ] || grep -q -E '^agent( |$)' "$WORDS"; then say "mk runs"; return; fi
        state=$(node_state || true)
        case "$state" in True*) say "mk runs, its node is Ready"; return ;; esac
        state="its node is not Ready${state:+: ${state#* }}"
        ;;
      failed) say "mk does not start: $(systemctl show -p StatusText --value mk)"; return ;;
      *) state=$(systemctl show -p StatusText --value mk 2> /dev/null || true) ;;
    esac
    if [ "$(uptime_seconds)" -ge "$((told + 10))" ]; then
      told=$(uptime_seconds)
      say "still waiting after $((told - began)) s${state:+: $state}"
    fi
    sleep 1
  done
  say "mk is not ready after ${INSTALL_MK_WAIT:-120} s${state:+: $state}; its log has more, and \`mk check\` lists missing requirements"
}

restart_service() {
  if [ -d /run/systemd/system ]; then systemctl restart --no-block mk; return; fi
  logged=$(stat -c %s "$LOG" 2> /dev/null || echo 0)
  rc-service mk restart
}

# A release that cannot take over mk-dns and mk-gateway needs their ports. The file names begin with their pids.
stop_dns_and_gateway() {
  if [ -d /run/systemd/system ]; then systemctl stop mk; else rc-service mk stop; fi || true
  for socket in /run/mk/dns-*/*.sock /run/mk/gateway-*/*.sock; do
    pid=${socket##*/}
    if grep -qsxE 'mk-(dns|gateway)' "/proc/${pid%%-*}/comm"; then kill -KILL "${pid%%-*}" || true; fi
  done
}

# After wait_until_ready, and within the same time.
go_back_or_stay() {
  until [ -e "$INSTALL_MK_GO_BACK" ] || ! has_time || [ "$(service_state)" = failed ]; do sleep 1; done
  if [ -e "$INSTALL_MK_GO_BACK" ]; then
    for file in $files; do rm -f "$file.before"; done
    return
  fi
  stop_dns_and_gateway
  # A release that connects pods to a bridge cannot take over routed links and their rules, so the pods start anew.
  if [ -n "$had_only_bridge" ] && [ -e /sys/class/net/vethmk-node ]; then
    (set -a; [ ! -e $VARIABLES ] || . $VARIABLES; eval "set -- $(cat "$WORDS")"; shift; exec "$BIN" cleanup "$@") || true
  fi
  for file in $files; do [ ! -e "$file.before" ] || mv -f "$file.before" "$file"; done
  restart_service
  fail "the node did not become Ready with the new release, so the previous release was restored"
}

# An image gets such packages from its own build.
install_package() {
  if has apt-get; then apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$1"
  elif has dnf; then dnf install -y -q "$1"
  elif has zypper; then zypper -n -q install "$1"
  elif has apk; then apk add -q "$1"
  else false
  fi
} < /dev/null

install_restic() {
  if [ -n "$ROOT" ] || skips packages || has restic; then return; fi
  [ "${INSTALL_MK_RESTIC:-}" = true ] ||
    grep -qsE '^[^#]*(backup-destination|MK_BACKUP_DESTINATION)' "$WORDS" "$VARIABLES" /etc/mk/config.yaml /etc/mk/config.yaml.d/* || return 0
  say "installing restic for the backups"
  install_package restic && return
  say "restic was not installed; backups fail until you install 0.14 or later"
  ! has dnf || say "RHEL and its relatives have restic in the repository EPEL"
}

# The cluster's objects turn DNS-01 on, so the script sees it only in the manifests of mk or k3s.
install_lego() {
  if [ -n "$ROOT" ] || skips packages || has lego; then return; fi
  [ "${INSTALL_MK_LEGO:-}" = true ] ||
    grep -qrsiE '^[^#]*(acme-dns-provider|dnschallenge)' "$data/server/manifests" /var/lib/rancher/k3s/server/manifests || return 0
  say "installing lego for certificates by DNS-01"
  install_package lego || say "lego was not installed; no certificate is ordered by DNS-01 until you install 4.9 or later"
}

# RHEL 10 keeps the modules that iptables needs in a package of their own.
check_modules() {
  if [ -n "$ROOT" ] || ! has dnf || ! has modprobe || modprobe -qn xt_comment; then return; fi
  say "the node needs modules that this kernel lacks; run: dnf install kernel-modules-extra-$(uname -r)"
}

install_drbd() {
  if [ -n "$ROOT" ] || [ "${INSTALL_MK_DRBD:-}" != true ] || has drbdsetup; then return; fi
  say "installing drbd-utils for mirrored volumes"
  install_package drbd-utils || say "drbd-utils was not installed; this node holds no mirrored volumes until you install it"
}

start_service() {
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
    systemctl enable mk > /dev/null 2>&1
    if [ -z "$changed" ] && systemctl is-active -q mk; then say "nothing has changed; mk keeps running"; return; fi
  elif has rc-service; then
    rc-update add mk default > /dev/null
    if [ -z "$changed" ] && rc-service -q mk status; then say "nothing has changed; mk keeps running"; return; fi
  else
    say "no supported service manager found; start mk with: ($READ_VARIABLES; exec $BIN $(cat "$WORDS"))"
    return
  fi
  restart_service
  wait_until_ready
  if [ -n "${INSTALL_MK_GO_BACK:-}" ]; then go_back_or_stay; fi
  say "its kubeconfig is /etc/mk/mk.yaml (on servers), its log: journalctl -u mk (or $LOG)"
}

# must_create FILE: fails before anything is written if the file can never be.
must_create() {
  place=$ROOT$1
  [ ! -e "$place" ] || return 0
  until [ -e "$place" ]; do place=$(dirname "$place"); done
  [ -w "$place" ] || fail "$place is read-only, so $1 cannot be created; nothing was changed. $2"
}

# Names the version, and the command that comes next.
say_farewell() {
  version=mk command=mk
  [ -n "$ROOT" ] || version=$("$BIN" version | cut -d ' ' -f 1,2)
  say "installed ${version:-mk}; $UNINSTALL uninstalls it"
  [ -z "$ROOT" ] || return 0
  sudo_path=$(grep -hs '^Defaults[[:space:]].*secure_path' /etc/sudoers /etc/sudoers.d/* | tail -n 1)
  if [ -n "$sudo_path" ] && ! echo "$sudo_path" | grep -qE "[=:\" ]${BIN%/*}([:\" ]|\$)"; then
    command=$BIN
    say "sudo does not search ${BIN%/*}; run \`sudo $BIN\`, or add that folder to secure_path with visudo"
  elif ! has mk; then
    command=$BIN
  fi
  if ! skips start; then
    say "next, as root: \`$command status\` on a server shows the cluster, and \`$command config\` shows the settings"
  elif [ -d /run/systemd/system ]; then
    say "next, as root: \`$command check\` tests the settings, and \`systemctl enable --now mk\` starts mk"
  else
    say "next, as root: \`$command check\` tests the settings, and \`rc-update add mk && rc-service mk start\` starts mk"
  fi
}

[ -n "$ROOT" ] || [ "$(id -u)" -eq 0 ] || fail "run this as root"
[ -n "$ROOT" ] || [ ! -e /usr/lib/systemd/system/mk.service ] || fail "the package mk is installed here; upgrade it with the package manager"
if [ -n "${INSTALL_K3S_EXEC:-}" ]; then  # xargs reads quotes, and no other syntax of the shell
  words=$(printf %s "$INSTALL_K3S_EXEC" | xargs printf '%s\n') || fail "INSTALL_K3S_EXEC has an unclosed quote"
  eval "set -- $(printf '%s\n' "$words" | while IFS= read -r word; do quoted "$word"; done) \"\$@\""
fi
for name in $(variable_names INSTALL_K3S_); do
  case "${name#INSTALL_K3S_}" in EXEC | SKIP_START | SKIP_ENABLE) ;; *) say "$name has no effect" ;; esac
done
if [ -n "$ROOT" ] || [ -d /run/systemd/system ]; then service=$UNIT; else service=$INIT; fi
must_create "$service" "Define a service that runs \`mk server\` in this system's own configuration"
must_create "$WORDS" "The service needs that folder for its settings"
must_create "$BIN" "INSTALL_MK_PREFIX names another folder"
choose_words "$@"
choose_home "$@"
[ -z "$uses_config" ] || (eval "set -- $words"; shift; flags_as_yaml "$@" > /dev/null)  # a mistake ends the script here
install_programs
keep_key
link_kubectl
write_variables
write_words
install_restic
install_drbd
check_modules
data=$(data_dir "$ROOT")
install_lego
if [ "$service" = "$UNIT" ]; then write_unit; else write_init; fi
write_uninstall
write_exempt
sh "$ROOT$EXEMPT" add "$ROOT" || say "mk's interfaces are not exempted in every network manager; \`mk doctor\` shows whether that matters"
skips start || start_service
say_farewell
