#!/usr/bin/env python3
"""What a user meets on a freshly installed machine, from the install line to a reboot and the removal.

  sudo test/machines/first_hour.py [--clone | --package] [--release FOLDER] [--system NAME]

NAME is debian-11, debian-12, debian-13, openrc, or that of a file in traits/, such as selinux and reduced-kernel.
With --package it is the release's .deb instead, with --clone scripts/quickstart.sh and the program of the release. FOLDER
(build/dist) is what `packaging/build.sh http://10.0.2.100/release` made. Prints a line a step with its time; the last line is
"N passed, N failed". Without KVM a run takes minutes, so it is run by hand and before a release. Everything happens in
namespaces of its own; the disk and the logs stay in build/machines.
"""

import argparse
import subprocess
import sys
from collections.abc import Callable

import app_armor_steps
import neighbor_steps
import reduced_kernel_steps
import selinux_steps
from lab import GUESTBOOK, INSTALL, ROOT, Story, enter_namespaces, install, make_machine, read_arguments, wait_for
from machine import Machine

LEFT = r"""
left=$(ls -d /var/lib/mk/agent /var/lib/mk/server/db /var/lib/mk/server/token 2> /dev/null
  ls -d /etc/mk /run/mk /var/log/pods /var/log/containers /var/lib/kubelet 2> /dev/null
  ls -d /usr/local/bin/mk* /usr/local/lib/mk /usr/bin/mk /usr/lib/mk 2> /dev/null; find /etc -name mk -o -name mk.service
  ip -o link | grep -o ' mk[^:@]*'; /root/iptables-save | grep -i 'mk-'; grep -E '/(var/lib|run)/mk' /proc/mounts
  find /sys/fs/cgroup -name 'kubepods*'; pgrep -a mk)
[ -z "$left" ] || { echo "left: $left"; exit 1; }"""


STATE = ("kubectl get nodes,pods,endpointslices -o wide; kubectl get events | tail -n 25; mk doctor; "
         "journalctl -t mk -o cat --no-pager | tail -n 25; true")

# It takes five seconds to end, and notes that it was given them.
SLOW_POD = """kubectl apply -f - << END
apiVersion: v1
kind: Pod
metadata: {name: slow}
spec:
  volumes: [{name: notes, hostPath: {path: /root/notes, type: DirectoryOrCreate}}]
  containers:
  - name: slow
    image: registry.example/guestbook/front:v1
    command: [sh, -c, "trap 'sleep 5; echo ended >> /notes/log; exit' TERM; echo runs >> /notes/log; while sleep 1; do :; done"]
    securityContext: {runAsUser: 0}
    volumeMounts: [{name: notes, mountPath: /notes}]
END
"""

# A mistake is found before the restart, and a correct change is in force after it.
CHANGE_SETTING = """mk status && mk status --ports || exit
echo 'alert-receiver: https://a.example' > /etc/mk/config.yaml; mk check && exit 1
echo 'site-name: bakery' > /etc/mk/config.yaml; mk config | grep 'the running mk' | grep -v 'uses these settings' || exit
if [ -d /run/systemd/system ]; then systemctl restart mk; else rc-service mk restart; fi
""" + wait_for("mk status > /dev/null", 100) + "; mk config; mk config | grep -q 'uses these settings'"

# It brings no kubectl, and apt does not wait for the node.
INSTALL_PACKAGE = (
    "curl -sfo /tmp/mk.deb http://10.0.2.100/release/$(curl -sf http://10.0.2.100/release/sha256sums | grep -o 'mk_.*_amd64.deb')"
    " && apt-get install -y -q /tmp/mk.deb && ln -s /usr/bin/mk /usr/local/bin/kubectl && "
    + wait_for("kubectl get nodes 2>&1 | grep -w Ready", 120))


# By system: the variables of its install line, and its own steps, which follow the installation.
VARIABLES = {"reduced-kernel": "export MK_FLANNEL_BACKEND=host-gw; "}
STEPS: dict[str, Callable[[Machine, Story], None]] = {
    "selinux": selinux_steps.tell, "reduced-kernel": reduced_kernel_steps.tell, "firewalld": neighbor_steps.tell_of_firewalld,
    "networkd": neighbor_steps.tell_of_networkd, "neighbors": neighbor_steps.tell_of_neighbors,
    "apparmor": app_armor_steps.tell}


def tell(machine: Machine, story: Story, system: str, line: str = INSTALL, removal: str = "mk-uninstall.sh --purge") -> None:
    def reboot() -> str:
        took = machine.shut_down()
        machine.start()
        return f"off after {took:.0f} s"

    install(machine, story, VARIABLES.get(system, "") + line)
    if system in STEPS:
        STEPS[system](machine, story)
    story.step("what it takes", lambda: machine.run(
        "ps -o rss=,args= -C mk | cut -c1-100; free -m | sed -n 2p; "
        "(grep -E 'Z [WE] ' /var/log/mk.log || journalctl -t mk -p warning -o cat --no-pager) 2> /dev/null | tail -n 20"))
    story.step("a setting is checked, changed and shown", lambda: machine.run(CHANGE_SETTING))
    story.step("a pod that is slow to end", lambda: machine.run(SLOW_POD + wait_for("grep -s runs /root/notes/log", 300)))
    story.step("a reboot", reboot)
    story.step("the pod was given its time", lambda: machine.run("grep ended /root/notes/log"))
    story.step("the guestbook answers again", lambda: machine.run(
        wait_for(GUESTBOOK, 300) + "; kubectl get nodes,pods; cat /proc/uptime"))
    story.step("the removal leaves nothing", lambda: machine.run(
        f"cp $(find /usr/lib/mk /usr/local/lib/mk -name iptables 2> /dev/null) /root/iptables-save && {removal} || exit{LEFT}"))
    story.step("the machine shuts down", lambda: f"off after {machine.shut_down():.0f} s")


def tell_of_clone(machine: Machine, story: Story) -> None:
    def boot() -> str:
        machine.make_disk()
        machine.start()
        return machine.run("curl -sf http://10.0.2.100/clone.tar | tar -x -C /root; "
                           "curl -sfo /root/mk http://10.0.2.100/release/mk-linux-amd64; chmod +x /root/mk")

    quickstart = "cd /root/clone && MK=/root/mk ./scripts/quickstart.sh"
    story.step("the machine boots and gets the clone", boot)
    story.step("scripts/quickstart.sh", lambda: machine.run(quickstart, seconds=1200))
    story.step("the guestbook answers", lambda: machine.run(GUESTBOOK))
    story.step("scripts/quickstart.sh --down leaves nothing running", lambda: machine.run(quickstart + " --down"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    way = parser.add_mutually_exclusive_group()
    way.add_argument("--clone", action="store_true", help="scripts/quickstart.sh instead of the install line")
    way.add_argument("--package", action="store_true", help="apt instead of the install line")
    arguments = read_arguments(parser)
    enter_namespaces(arguments.system)
    machine = make_machine("first_hour", arguments.release, arguments.system)
    archive = ["git", "archive", "--prefix=clone/", "--output", f"{machine.folder}/web/clone.tar", "HEAD", "scripts", "examples"]
    subprocess.run(archive, cwd=ROOT, check=True)
    story = Story()
    try:
        if arguments.clone:
            tell_of_clone(machine, story)
        elif arguments.package:
            tell(machine, story, arguments.system, INSTALL_PACKAGE, "apt-get purge -y -q mk")
        else:
            tell(machine, story, arguments.system)
        if story.failed:
            Story().step("the state after the failure", lambda: machine.run(STATE))
    finally:
        machine.pull_the_plug()
    print(f"{story.passed} passed, {story.failed} failed")
    return 1 if story.failed else 0


if __name__ == "__main__":
    sys.exit(main())
