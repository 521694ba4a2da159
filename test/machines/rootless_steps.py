"""The part of laptop.py for `mk server --rootless`: from a terminal with slirp4netns, and as a service with pasta and crun."""

import json
import shlex

from lab import IMAGE, REGISTRY, ROOT, Story, apply_guestbook, apply_pod, as_user, wait_for
from machine import Machine

DOWNLOAD = ("mkdir -p .local/bin .config/mk; curl -sfo .local/bin/mk http://10.0.2.100/release/mk-linux-amd64; "
            "chmod +x .local/bin/mk; ln -sf mk .local/bin/kubectl; "
            f"echo 'mirrors: {{registry.example: {{endpoint: [http://{REGISTRY}]}}}}' > .config/mk/registries.yaml")
ENTRIES = "curl -sf -m 10 http://127.0.0.1:30080/cgi-bin/entries"
STATE = "set +e; tail -n 30 mk.log; journalctl --user -n 30; kubectl get nodes,pods -o wide; kubectl get events | tail; true"
# Everything of mk that is outside the user's directories, or that still runs.
TRACES = ("ip -o link | grep -e mk -e tap; iptables-save | grep MK-; grep /mk/ /proc/self/mountinfo; "
          "ls -d /etc/mk /run/mk /var/lib/mk /var/log/pods 2> /dev/null; find /sys/fs/cgroup -name kubepods; "
          "ps -eo comm | grep -E '^(mk|slirp4netns|pasta|passt|redis)'; true")
HUNGRY = {"restartPolicy": "Never", "containers": [{"name": "hungry", "image": IMAGE, "command": ["tail", "/dev/zero"],
                                                    "resources": {"limits": {"memory": "32Mi", "cpu": "500m"}}}]}
IDLE = {"terminationGracePeriodSeconds": 1,
        "containers": [{"name": "idle", "image": "localhost/built:v1", "command": ["sleep", "9999"], "imagePullPolicy": "Never",
                        "securityContext": {"privileged": True}}]}


def tell_of_rootless(machine: Machine, story: Story) -> None:
    def run(script: str) -> str:
        return machine.run(as_user("export PATH=~/.local/bin:$PATH; " + script), seconds=900)

    def step(name: str, script: str) -> None:
        story.step(name, lambda: run(script))

    def as_root(name: str, script: str) -> None:
        story.step(name, lambda: machine.run(script))

    had_failed = story.failed
    no_traces = wait_for(f'{{ left=$({TRACES}); [ -z "$left" ] || ! echo "$left" > /tmp/traces; }}', 30) + " || ! cat /tmp/traces"
    step("the download", DOWNLOAD)
    step("mk check --rootless", "mk check --rootless")
    step("mk server --rootless", "mk server --rootless > mk.log 2>&1 & echo $! > mk.pid; "
         + wait_for("kubectl get nodes 2> /dev/null | grep -w Ready", 120) + "; cat /proc/$(cat mk.pid)/cgroup")
    step("the guestbook runs", f"{apply_guestbook()}; kubectl rollout status deployment front --timeout=400s; "
         + wait_for("curl -sf -m 10 -d entry=hello http://127.0.0.1:30080/cgi-bin/add", 60) + f"; {ENTRIES} | grep hello")
    step("an Ingress answers", "kubectl create ingress front --rule '/*=front:80'; "
         + wait_for(ENTRIES.replace("30080", "10080") + " | grep hello", 60))
    step("a memory limit is enforced",
         f"kubectl run hungry --image {IMAGE} --overrides {shlex.quote(json.dumps({'spec': HUNGRY}))}; "
         + wait_for("kubectl get pod hungry | grep OOMKilled", 120) + "; kubectl delete pod hungry")
    step("podman save into the cluster", f"podman pull -q --tls-verify=false {REGISTRY}/guestbook/front:v1; "
         f"podman tag {REGISTRY}/guestbook/front:v1 built:v1; podman save built:v1 | mk images import -; "
         + apply_pod("idle", IDLE))
    as_root("a network manager replaces resolv.conf",
            "echo nameserver 127.0.0.53 > /etc/resolv.new; cp /etc/resolv.conf /root; mv /etc/resolv.new /etc/resolv.conf; "
            + wait_for("grep 10.41.0.3 /proc/$(pgrep -u dev -x mk -n)/root/etc/resolv.conf", 20) + "; cp /root/resolv.conf /etc")
    step("mk doctor", wait_for("mk doctor", 20))
    step("Ctrl-C ends the pods", "kill -INT $(cat mk.pid); " + wait_for("! kill -0 $(cat mk.pid) 2> /dev/null", 90)
         + "; grep 'stopping a pod' mk.log")
    as_root("nothing is left on the machine", no_traces)
    as_root("the machine has pasta, and neither slirp4netns nor runc", "chmod -x /usr/bin/slirp4netns $(command -v runc)")
    step("the user downloads the release's crun", "curl -sf --create-dirs -o .local/lib/mk/crun "
         "http://10.0.2.100/release/crun-linux-amd64; chmod +x .local/lib/mk/crun")
    unit = shlex.quote((ROOT / "examples/mk-rootless.service").read_text(encoding="utf-8"))
    step("the cluster returns as a service", f"printf %s {unit} > mk-rootless.service; "
         "install -D -m 644 -t ~/.config/systemd/user mk-rootless.service; "
         f"systemctl --user enable --now mk-rootless; {wait_for(ENTRIES + ' | grep hello', 200)}; "
         "kubectl wait --for=condition=Ready pod/idle --timeout=120s; "
         f"kubectl exec idle -- wget -qO- http://{REGISTRY}/v2/; systemctl --user status mk-rootless | grep -e Active: -e pasta")
    step("the service stops, and the user removes the cluster",
         "systemctl --user disable --now mk-rootless; ! systemctl --user is-failed mk-rootless || exit; "
         "unshare --map-auto --map-root-user rm -r ~/.local/share/mk ~/.config/mk/mk.yaml")
    as_root("nothing is left on the machine", no_traces + "; chmod +x /usr/bin/slirp4netns /usr/*bin/runc")
    if story.failed > had_failed:
        Story().step("the state after the failure", lambda: run(STATE))
