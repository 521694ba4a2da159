"""The steps of the first hour with a crun that has an AppArmor profile, on which it stacks that of a restricted container."""

from lab import IMAGE, Story, apply_pod
from machine import Machine

RESTRICTED = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}
POD = {"terminationGracePeriodSeconds": 600,
       "containers": [{"name": "main", "image": IMAGE, "securityContext": RESTRICTED,
                       "command": ["sh", "-c", "trap exit TERM; while :; do sleep 3 & wait; done"]}]}
INSIDE = "kubectl exec restricted --"


def tell(machine: Machine, story: Story) -> None:
    story.step("a restricted pod runs", lambda: machine.run(apply_pod("restricted", POD)))
    story.step("its profile is stacked on crun's", lambda: machine.run(
        f"{INSIDE} cat /proc/1/attr/current | grep mk-default | grep -F '//&' | grep crun"))
    story.step("its processes can signal and inspect each other", lambda: machine.run(
        f"{INSIDE} sh -ec 'sleep 100 & kill $!; kill -CONT 1; readlink /proc/1/exe'"))
    story.step("SIGTERM ends it", lambda: machine.run("kubectl delete pod restricted --timeout=120s"))
    story.step("AppArmor has denied nothing", lambda: machine.run("! dmesg | grep 'apparmor=.DENIED'"))
