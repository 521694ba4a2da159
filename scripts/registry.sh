#!/usr/bin/env bash
# A container registry on loopback (Debian's docker-registry with a configuration of our own: the packaged one
# listens on all interfaces). Sourced by quickstart.sh.
#
#   start_registry FOLDER PORT     returns when it answers; a running one is left alone
#   stop_registry FOLDER

# What tells a process from a later one with the same ID: the boot and its start time. It is empty once the process has ended.
identity_of() {
  sed 's/.*) //' "/proc/$1/stat" 2> /dev/null | awk -v boot="$(cat /proc/sys/kernel/random/boot_id)" '$1 != "Z" {print boot, $20}' || true
}

# record_process PID_FILE PID
record_process() {
  echo "$2" > "$1"
  identity_of "$2" > "$1.identity"
}

# Whether the process in pid file $1 still runs.
is_running() {
  local pid
  pid=$(cat "$1" 2>/dev/null) || return 1
  [ -s "$1.identity" ] && [ "$(identity_of "$pid")" = "$(cat "$1.identity")" ]
}

# TERM, then KILL after 25 s.
stop_process() {
  local pid waited=0
  pid=$(cat "$1")
  kill "$pid" 2>/dev/null || true
  while [ -d "/proc/$pid" ] && [ "$(awk '/^State/ {print $2}' "/proc/$pid/status" 2>/dev/null)" != Z ]; do
    [ "$waited" -lt 250 ] || { kill -9 "$pid" 2>/dev/null || true; }
    sleep 0.1
    waited=$((waited + 1))
  done
  rm -f "$1" "$1.identity"
}

start_registry() {
  local folder=$1 port=$2 waited=0 program
  program=$(command -v docker-registry)
  mkdir -p "$folder/storage"
  is_running "$folder/registry.pid" && return 0
  cat > "$folder/registry.yml" <<END
version: 0.1
log: {level: warn, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: $folder/storage}, delete: {enabled: true}}
http: {addr: "127.0.0.1:$port"}
END
  setsid "$program" serve "$folder/registry.yml" > "$folder/registry.log" 2>&1 < /dev/null &
  record_process "$folder/registry.pid" $!
  until curl -sf -o /dev/null "http://127.0.0.1:$port/v2/"; do
    if [ "$waited" -ge 100 ] || ! is_running "$folder/registry.pid"; then
      echo "docker-registry does not start; see $folder/registry.log" >&2
      return 1
    fi
    sleep 0.1
    waited=$((waited + 1))
  done
}

stop_registry() {
  is_running "$1/registry.pid" || return 0
  stop_process "$1/registry.pid"
}
