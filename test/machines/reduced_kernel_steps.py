"""The steps of the first hour on the kernel of reduced_kernel.sh. The guestbook runs already, with host-gw."""

from lab import IMAGE, Story, apply_pod, wait_for
from machine import Machine

LIMITED = {"terminationGracePeriodSeconds": 1, "containers": [
    {"name": "main", "image": IMAGE, "command": ["sleep", "10000"], "resources": {"limits": {"cpu": "200m", "memory": "32Mi"}}}]}
RESIZE = '{"spec":{"containers":[{"name":"main","resources":{"limits":{"cpu":"300m"},"requests":{"cpu":"300m"}}}]}}'
APPLIED = "kubectl get pod limited -o 'jsonpath={.status.containerStatuses[0].resources.limits.cpu}' | grep 300m"
NOTES = "CONFIG_NF_TABLES CONFIG_NF_CT_NETLINK CONFIG_USER_NS CONFIG_POSIX_MQUEUE CONFIG_CFS_BANDWIDTH memory,.pids"
BUNDLED_CRUN = "/usr/local/lib/mk/crun"
CHECK_BUNDLED = "mk check --flannel-backend host-gw --prefer-bundled-bin"


def tell(machine: Machine, story: Story) -> None:
    story.step("mk check passes and names what the kernel lacks", lambda: machine.run(
        "mk check --flannel-backend host-gw > /tmp/check; code=$?; cat /tmp/check; "
        f"for each in {NOTES}; do grep -q ^note.*$each /tmp/check || exit; done; exit $code"))
    story.step("mk check refuses the default network", lambda: machine.run(
        "mk check --flannel-backend vxlan | grep -i '^MISSING.*vxlan'"))
    story.step("mk check refuses the bundled iptables", lambda: machine.run(
        "PATH=/usr/local/lib/mk/xtables:$PATH mk check --flannel-backend host-gw | grep -A1 '^MISSING.*CONFIG_NF_TABLES'"))
    story.step("mk check runs a container with the bundled crun", lambda: machine.run(
        f"{CHECK_BUNDLED} > /tmp/check; code=$?; cat /tmp/check; grep -q ^ok.*{BUNDLED_CRUN} /tmp/check && exit $code"))
    story.step("mk check refuses Debian 12's crun", lambda: machine.run(
        "(apt-get update && apt-get install -y crun) > /tmp/apt 2>&1 || { cat /tmp/apt; exit 1; }; "
        f"unshare --mount sh -c 'mount --bind /usr/bin/crun {BUNDLED_CRUN} && {CHECK_BUNDLED}' "
        "| grep '^MISSING.*CONFIG_USER_NS'"))
    story.step("the node says which limits have no effect", lambda: machine.run(
        "kubectl get nodes -o yaml | grep CONFIG_CFS_BANDWIDTH"))
    story.step("a pod with limits runs", lambda: machine.run(apply_pod("limited", LIMITED)))
    story.step("it is resized", lambda: machine.run(
        f"kubectl patch pod limited --subresource=resize -p '{RESIZE}' && {wait_for(APPLIED, 60)}"))
    story.step("kubectl top pods shows it", lambda: machine.run(wait_for("kubectl top pods | grep limited", 60)))
