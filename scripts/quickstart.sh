#!/usr/bin/env bash
# From a clone to a running application, on Debian 12 or 13:
#
#   ./scripts/quickstart.sh              installs what is missing, builds, starts mk, runs examples/guestbook
#   ./scripts/quickstart.sh --optimized  the same with an optimized build: faster and smaller, but about twice as long to build
#   ./scripts/quickstart.sh --down       stops it all: no process, mount, network namespace, interface or rule remains
#
# The default, also called --fast, is the build without optimization that scripts/test.sh uses.
# Each may be run again without harm. Nothing is built with MK=/path/to/mk, nor with INSTALL_MK_URL=URL of a release.
#
# The script first chooses a mode: `root`, `rootless` for an ordinary user, or `simulated` nodes where no container can run or
# another cluster has the machine. docs/installation.md says what each mode keeps.
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/install_packages.sh
source scripts/lib/place.sh
source scripts/registry.sh

MK=${MK:-}
STATE=$PWD/build/quickstart
LAST=$(cat "$STATE/program" 2> /dev/null || echo "$PWD/build/dev/mk")  # that was started here
REGISTRIES=/etc/mk/registries.yaml
OWN_MARK="# Written by scripts/quickstart.sh."
USER_DATA=${XDG_DATA_HOME:-${HOME:-}/.local/share}/mk-quickstart
# A cluster that still runs keeps these choices, which are in $STATE/choices.
MODE=root REASON="" API_PORT=6443 KUBELET_PORT=10250 NODE_PORT=30080 REGISTRY_PORT=${REGISTRY_PORT:-5000}

step() { printf '==> %s\n' "$*"; }
fail() { printf 'quickstart: %s\n' "$*" >&2; exit 1; }

mk_is_running() { is_running "$STATE/mk.pid"; }

# The real kubectl where there is one.
kubectl_command() {
  if command -v kubectl > /dev/null; then kubectl "$@"; else "$MK" kubectl "$@"; fi
}

# wait_until SECONDS WHAT COMMAND...
wait_until() {
  local seconds=$1 what=$2 start=$SECONDS
  shift 2
  step "waiting for $what"
  until "$@" > /dev/null 2>&1; do
    mk_is_running || { tail -n 20 "$STATE/mk.log" >&2; fail "mk has ended; its log is $STATE/mk.log"; }
    if [ $((SECONDS - start)) -ge "$seconds" ]; then
      "$MK" doctor "${TARGET[@]}" >&2 || true
      fail "gave up waiting for $what after $seconds s; the log is $STATE/mk.log"
    fi
    sleep 0.2
  done
}

node_is_ready() {
  kubectl_command get nodes | awk '$2 == "Ready" {ready = 1} END {exit !ready}'
}

deployment_is_ready() {
  kubectl_command get deployment "$1" | awk 'NR == 2 {split($2, n, "/"); exit !(n[1] == n[2] && n[2] > 0)}'
}

make_images() {
  step "making the application's images (build/quickstart/images)"
  /usr/bin/python3 scripts/guestbook_images.py --layout "$STATE/images" --tarball "$STATE/guestbook.tar"
  [ "$MODE" = root ] || return 0  # a rootless node cannot reach the host's loopback, so it imports them
  step "starting a registry on 127.0.0.1:$REGISTRY_PORT and pushing them"
  start_registry "$STATE/registry" "$REGISTRY_PORT"
  /usr/bin/python3 scripts/guestbook_images.py --push "127.0.0.1:$REGISTRY_PORT"
  write_registries
}

registries_text() {
  printf 'mirrors:\n  registry.example:\n    endpoint:\n      - http://127.0.0.1:%s\n' "$1"
}

# The file is the script's own if only its port differs.
has_own_registries() {
  [ "$(grep -svxF "$OWN_MARK" "$REGISTRIES" | sed 's/:[0-9][0-9]*$/:PORT/')" = "$(registries_text PORT)" ]
}

# mk asks this file where registry.example is. A file of the user stays as it is, and the images are imported instead.
write_registries() {
  [ ! -e "$REGISTRIES" ] || has_own_registries || return 0
  mkdir -p /etc/mk
  { echo "$OWN_MARK"; registries_text "$REGISTRY_PORT"; } > "$REGISTRIES"
}

prepare_machine() {
  mkdir -p /var/lib/mk
  if is_on_overlay /var/lib/mk; then
    [ -e /var/lib/mk-quickstart.img ] ||
      (umask 077; mkfs.ext4 -q -E lazy_itable_init,lazy_journal_init /var/lib/mk-quickstart.img 16G > /dev/null 2>&1) || true
    if mount -o loop,discard,noinit_itable /var/lib/mk-quickstart.img /var/lib/mk 2> /dev/null; then
      step "/var/lib is on an overlay, which cannot hold containers, so /var/lib/mk is now the sparse file /var/lib/mk-quickstart.img"
    else
      step "/var/lib is on an overlay, and there is no loop device, so /var/lib/mk is now in memory: --down DELETES the cluster's data"
      mount -t tmpfs -o mode=755 mk-quickstart /var/lib/mk
    fi
    touch /var/lib/mk/quickstart-disk
  fi
  # The state of running pods holds Secrets, and must not outlive a restart of the container.
  if is_on_overlay /run/mk; then mount --mkdir -t tmpfs -o mode=755 mk-quickstart /run/mk; fi
  echo "$OWN_MARK" > /var/lib/mk/quickstart
  # A container's top cgroup of v2 can give controllers to pods only when it has no processes.
  if [ -e /sys/fs/cgroup/cgroup.type ] && [ -z "${MK_ROOT_CGROUP:-}" ]; then
    local process processes
    mkdir -p /sys/fs/cgroup/init
    mapfile -t processes < /sys/fs/cgroup/cgroup.procs
    for process in "${processes[@]}"; do echo "$process" 2> /dev/null > /sys/fs/cgroup/init/cgroup.procs || true; done
  fi
}

# exec_mk ARGUMENT...: replaces a subshell. Without systemd, a rootless mk must be alone in a cgroup of the user.
exec_mk() {
  if [ "$MODE" = rootless ] && ! has_user_systemd; then
    local cgroup
    cgroup=$(own_cgroup)/mk-quickstart-$BASHPID
    mkdir "$cgroup"
    echo "$cgroup" >> "$STATE/cgroups"
    echo 0 > "$cgroup/cgroup.procs"
  fi
  exec setsid "$MK" "$@"
}

# set_mode MODE: FLAGS are those of the server, and TARGET names its cluster to other commands.
set_mode() {
  MODE=$1
  FLAGS=()
  [ "$API_PORT" = 6443 ] || FLAGS+=(--https-listen-port "$API_PORT")
  [ "$KUBELET_PORT" = 10250 ] || FLAGS+=(--kubelet-port "$KUBELET_PORT")
  export KUBECONFIG=$STATE/kubeconfig
  TARGET=(--kubeconfig "$KUBECONFIG")
  case $MODE in
    root) KUBECONFIG=/etc/mk/mk.yaml TARGET=() ;;
    rootless)
      TARGET=(--data-dir "$USER_DATA")
      FLAGS+=(--rootless "${TARGET[@]}" --config /dev/null --write-kubeconfig "$KUBECONFIG")
      ;;
  esac
}

choose_mode() {
  stop_registry "$STATE/registry"
  API_PORT=$(free_port "$API_PORT") KUBELET_PORT=$(free_port "$KUBELET_PORT")
  NODE_PORT=$(free_port "$NODE_PORT") REGISTRY_PORT=$(free_port "$REGISTRY_PORT")
  if [ "$(id -u)" -eq 0 ]; then
    REASON=$(other_cluster)
    REASON=${REASON:-$(missing_for_root)}
  else
    MODE=rootless REASON=$(missing_for_user "$USER_DATA")
  fi
  [ -z "$REASON" ] || MODE=simulated
  set_mode "$MODE"
}

announce_mode() {
  case $MODE in
    root) step "this place allows real pods: the guestbook will run on a cluster of root, with the API on port $API_PORT" ;;
    rootless) step "this user can run real pods: the guestbook will run on a rootless cluster, with the API on port $API_PORT" ;;
    simulated)
      step "no container will run, because $REASON"
      step "the guestbook's objects will be on a temporary control plane with simulated nodes (mk run)"
      ;;
  esac
}

# Only mk itself can try a container. A single node of root works without some features that the check misses.
confirm_mode() {
  local report
  report=$(exec_mk check "${FLAGS[@]}" 2>&1) && return
  echo "$report"
  if [ "$MODE" = root ] && [[ $report == *"one ran"* ]]; then return; fi
  [ "$MODE" != root ] || unmount_own_disk
  REASON="\`mk check\` has failed; its report above says what would allow one"
  set_mode simulated
  announce_mode
}

load_choices() {
  # shellcheck source=/dev/null
  [ ! -e "$STATE/choices" ] || source "$STATE/choices"
  set_mode "$MODE"
}

start_mk() {
  if mk_is_running; then
    if [ "$MK" = "$LAST" ] && [ ! "$MK" -nt "$STATE/mk.pid" ]; then
      step "mk is running already (pid $(cat "$STATE/mk.pid"))"
      return
    fi
    step "this is another mk than the one that runs: restarting it"
    stop_process "$STATE/mk.pid"
  fi
  echo "$MK" > "$STATE/program"
  local name command=(server "${FLAGS[@]}")
  for name in MODE REASON API_PORT KUBELET_PORT NODE_PORT REGISTRY_PORT; do
    printf '%s=%q\n' $name "${!name}"
  done > "$STATE/choices"
  rm -f "$STATE/kubeconfig" "$STATE/mk.log"
  [ "$MODE" != simulated ] ||
    command=(run --nodes 3 --log-file "$STATE/mk.log" -- sh -c 'ln -s "$KUBECONFIG" "$0" && exec sleep infinity' "$KUBECONFIG")
  step "starting mk ${command[0]}; its log is $STATE/mk.log"
  exec_mk "${command[@]}" >> "$STATE/mk.log" 2>&1 < /dev/null &
  record_process "$STATE/mk.pid" $!
}

# Without its kubeconfig, kubectl would ask another server.
api_is_ready() { [ -s "$KUBECONFIG" ] && kubectl_command get --raw /readyz; }

manifests() {
  sed --separate -e '1i ---' -e "s/nodePort: 30080/nodePort: $NODE_PORT/" examples/guestbook/*.yaml
}

node_address() {
  [ "$MODE" = root ] || { echo 127.0.0.1; return; }
  kubectl_command get nodes -o json |
    /usr/bin/python3 -c 'import json, sys
addresses = json.load(sys.stdin)["items"][0]["status"]["addresses"]
print(next(each["address"] for each in addresses if each["type"] == "InternalIP"))'
}

application_answers() { curl -sf -m 10 --noproxy '*' "http://$(node_address):$NODE_PORT/cgi-bin/entries"; }

print_next_steps() {
  local address=$1 url=http://$1:$NODE_PORT target=${TARGET[*]:+$(printf ' %q' "${TARGET[@]}")}
  cat <<END

Try next:
  export KUBECONFIG=$KUBECONFIG
  kubectl get pods -o wide                 # no kubectl here? $MK kubectl get pods -o wide
  kubectl scale deployment front --replicas 5 && kubectl rollout status deployment front
END
  [ "$MODE" = simulated ] || cat <<END
  curl -d entry=hello $url/cgi-bin/add; curl $url/cgi-bin/entries
  kubectl logs -l tier=back
  kubectl exec deploy/front -- nslookup redis.default.svc.cluster.local
  kubectl edit configmap guestbook         # another title: the page shows it at once
END
  [ "$MODE" != root ] || cat <<END
  $MK images list
  $MK token create                         # T, for another machine, which has no way to the registry here:
      MK_TOKEN=T mk agent --join https://$address:$API_PORT
      mk images import guestbook.tar         # a copy of $STATE/guestbook.tar
END
  printf 'Stop it all: ./scripts/quickstart.sh --down\n\n'
  if [ "$MODE" = simulated ]; then
    echo "The nodes are simulated, and the guestbook has no address. No container runs, because $REASON"
  else
    echo "The guestbook answers on $url/"
  fi
  echo "See the cluster in a browser: $MK console$target"
  echo "If something does not work:   $MK doctor$target"
}

# get_program PRESET: sets MK.
get_program() {
  if [ -n "${INSTALL_MK_URL:-}" ]; then
    step "getting the release (build/quickstart/release)"
    INSTALL_MK_ROOT=$STATE/release sh packaging/install.sh > /dev/null
    MK=$STATE/release/usr/local/bin/mk
    return
  fi
  scripts/build.sh "$1" mk
  MK=$PWD/build/$1/mk
}

# up PRESET MINUTES
up() {
  if mk_is_running; then load_choices; else choose_mode; fi
  announce_mode
  [ -n "$MK${INSTALL_MK_URL:-}" ] ||
    step "the first run takes $2 minutes on two cores, mostly to build mk; INSTALL_MK_URL=URL $0 takes a release instead"
  case $MODE in
    root) install_missing run guestbook ;;
    rootless) install_missing run rootless guestbook ;;
  esac
  mkdir -p "$STATE"
  [ -n "$MK" ] || get_program "$1"
  [ -x "$MK" ] || fail "there is no program at $MK"
  [ "$MODE" != root ] || prepare_machine
  [ "$MODE" = simulated ] || mk_is_running || confirm_mode
  [ "$MODE" = simulated ] || make_images
  start_mk
  wait_until 60 "the API server" api_is_ready
  wait_until 60 "the node to be Ready" node_is_ready
  if [ "$MODE" = rootless ] || { [ "$MODE" = root ] && ! has_own_registries; }; then
    "$MK" images import "${TARGET[@]}" "$STATE/guestbook.tar"
  fi
  step "applying examples/guestbook"
  wait_until 30 "the service account of pods" kubectl_command get serviceaccount default
  manifests | kubectl_command apply -f -
  wait_until 120 "the back end" deployment_is_ready redis
  wait_until 120 "the front end" deployment_is_ready front
  [ "$MODE" = simulated ] || wait_until 30 "the application to answer" application_answers
  kubectl_command get deployments,pods,services -o wide
  [ "$MK" != "$PWD/build/dev/mk" ] ||
    printf '\nThis mk is built without optimization: it is slower and larger than a release. To keep or measure it: %s\n' \
      "./scripts/quickstart.sh --optimized"
  print_next_steps "$(node_address)"
}

no_pods() { [ -z "$(kubectl_command get pods -l app=guestbook -o name)" ]; }

# What mk would leave if something went wrong; one line each, nothing when all is gone.
leftovers() {
  local process target tables
  for process in /proc/[0-9]*; do
    target=$(readlink "$process/exe" 2>/dev/null || true)
    case "$target" in
      "$MK"* | */mk-supervisor* | /var/lib/mk/* | "$STATE"/*) echo "process ${process#/proc/}: $target" ;;
    esac
    if grep -qs ':/kubepods' "$process/cgroup"; then echo "process ${process#/proc/} in a pod's cgroup: $target"; fi
  done
  awk '$5 ~ "^/(var/lib|run)/mk/" {print "mount " $5}' /proc/self/mountinfo
  ip -o link | awk -F': ' '$2 ~ /^mk/ {print "interface " $2}'
  find /run/netns -name 'mk*' 2>/dev/null | sed 's/^/network namespace /'
  for tables in iptables ip6tables; do
    if command -v $tables-save > /dev/null; then $tables-save 2>/dev/null | sed -n "s/.*MK-.*/$tables rule &/p"; fi
  done
  for target in /sys/fs/cgroup{,/*}"${MK_ROOT_CGROUP:-}"/kubepods; do [ ! -d "$target" ] || echo "cgroup $target"; done
}

unmount_own_disk() {
  [ "$(findmnt --noheadings --output SOURCE /run/mk)" != mk-quickstart ] || umount /run/mk
  [ ! -e /var/lib/mk/quickstart-disk ] || umount /var/lib/mk
}

down() {
  MK=${MK:-$LAST}
  load_choices
  local other cgroup
  other=$(other_cluster)
  if mk_is_running; then
    if [ "$MODE" = root ] && [ -z "$other" ]; then
      step "deleting the application"
      kubectl_command delete --ignore-not-found -f examples/guestbook > /dev/null 2>&1 || true
      (wait_until 60 "its pods to end" no_pods) || true
    fi
    step "stopping mk"
    stop_process "$STATE/mk.pid"
  fi
  stop_registry "$STATE/registry"
  if [ -e "$STATE/cgroups" ]; then
    while read -r cgroup; do [ ! -d "$cgroup" ] || find "$cgroup" -depth -type d -delete; done < "$STATE/cgroups"
  fi
  rm -f "$STATE/cgroups" "$STATE/kubeconfig"
  case $MODE in
    simulated) step "all is gone" ;;
    rootless) step "all is gone; the cluster's state stays (unshare --map-auto --map-root-user rm -r $USER_DATA for a fresh start)" ;;
    root)
      [ -z "$other" ] || fail "no pods were removed, because $other"
      if [ -z "$(missing_for_root)" ]; then clean_machine; else step "this user has started no cluster here"; fi
      ;;
  esac
}

clean_machine() {
  if [ -x "$MK" ]; then
    step "cleaning up what pods hold"
    "$MK" cleanup || step "mk cleanup reported the above"
  fi
  local left
  left=$(leftovers)
  if [ -n "$left" ]; then
    printf 'quickstart: this is left:\n%s\n' "$left" >&2
    exit 1
  fi
  local state=/var/lib/mk
  [ ! -e /var/lib/mk/quickstart-disk ] || state=/var/lib/mk-quickstart.img
  unmount_own_disk
  step "all is gone but the files; for a fresh start, which deletes the volumes too: rm -rf --one-file-system $state /etc/mk/mk.yaml"
}

has_foreign_data() {
  [ -e /var/lib/mk/server ] || [ -e /var/lib/mk/agent ] || return 1
  [ ! -e /var/lib/mk/quickstart ]
}

# Prints which other cluster has this machine. The script would apply the guestbook to that cluster, and --down would kill its pods.
other_cluster() {
  local process words own
  own=$(! mk_is_running || cat "$STATE/mk.pid")
  for process in /proc/[0-9]*; do
    if [ "${process#/proc/}" = "$own" ] || [ ! "$process/ns/net" -ef /proc/self/ns/net ]; then continue; fi
    mapfile -d '' -n 2 words 2> /dev/null < "$process/cmdline" || continue
    [[ ${words[*]} =~ (^|/)((mk|mk-[^/\ ]*|k3s)\ (server|agent))(\ |$) ]] || continue
    # A child of this script's mk has the same command line until it runs its program.
    ! grep -qsx "PPid:.$own" "$process/status" || continue
    echo "${BASH_REMATCH[2]} (process ${process#/proc/}) runs here, and this script did not start it; use another machine or user"
    return
  done
  if [ -e /etc/mk/service.args ] || [ -d /run/k3s/containerd ]; then
    echo "mk or k3s is installed here as a service; use another machine or user"
  elif has_foreign_data; then
    echo "/var/lib/mk holds a cluster, and this script did not start it; use another machine or user"
  fi
}

[ ! -e "$STATE" ] || [ -O "$STATE" ] || fail "$(stat -c %U "$STATE") has used the script in this clone; run --down as that user, and remove $STATE"
case "${1:-}" in
  "" | --fast) up dev "3 to 10" ;;
  --optimized) up release "15 to 30" ;;
  --down) down ;;
  *) echo "usage: $0 [--optimized | --fast | --down]" >&2; exit 2 ;;
esac
