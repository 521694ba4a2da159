"""The steps of the first hour beside firewalls and network managers. The guestbook runs already."""

from lab import GUESTBOOK, IMAGE, INSTALL, Story, apply_pod, wait_for
from machine import Machine

CLIENT = {"terminationGracePeriodSeconds": 1, "containers": [{"name": "main", "image": IMAGE, "command": ["sleep", "10000"]}]}
REQUEST = r"(printf 'GET /release/sha256sums HTTP/1.0\r\n\r\n'; sleep 3) | nc -w 20 10.0.2.100 80"
OUTSIDE = f'kubectl exec client -- sh -c "{REQUEST}" | grep mk-linux-amd64.debug'
# A manager that takes an interface gives it an address of its own, or sets it down.
UNTOUCHED = "! ip -o -4 address | grep -E ' (mk|vethmk).* 169.254' && ! ip -o link | grep vethmk | grep -v ',UP'"
NETWORK_FINDINGS = "mk doctor --network | grep -A2 -E 'Unreachable|NotChecked'"
HAND_WRITTEN = """flush ruleset
table inet filter {
  chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; }
  chain forward { type filter hook forward priority 0; policy drop; }
}"""


def works(machine: Machine, story: Story, beside: str) -> None:
    story.step(f"a new pod reaches the outside {beside}", lambda: machine.run(
        f"kubectl delete pod client --ignore-not-found && {apply_pod('client', CLIENT)} && {wait_for(OUTSIDE, 5)}"))
    story.step("the network check passes, and the guestbook answers", lambda: machine.run(
        f"{UNTOUCHED} && ! {NETWORK_FINDINGS} && kubectl describe node | grep NetworkCheckPassed && "
        f"{{ {wait_for(GUESTBOOK, 60)}; }}"))


def await_reload(command: str) -> str:
    """`command` may end with a reload of firewalld, which can outlast firewall-cmd's D-Bus timeout on an emulated machine."""
    return (f"{{ {command} > /tmp/reload 2>&1 || {{ cat /tmp/reload; grep -q 'Did not receive a reply' /tmp/reload && "
            f"{{ {wait_for('firewall-cmd --state', 60)}; }}; }}; }}")


def follow_the_doctor(machine: Machine, story: Story, named: str) -> None:
    story.step(f"mk doctor names {named}, and its command is run", lambda: machine.run(
        f"{NETWORK_FINDINGS} > /tmp/said; cat /tmp/said; grep -q '{named}' /tmp/said && "
        + await_reload('sh -c "$(grep "^    " /tmp/said | tail -n 1)"')))


def without_repairs(machine: Machine, story: Story) -> None:
    story.step("mk had nothing to repair", lambda: machine.run("! journalctl -u mk | grep 'devices or routes.*another program'"))


def tell_of_firewalld(machine: Machine, story: Story) -> None:
    works(machine, story, "beside firewalld and NetworkManager")
    story.step("NetworkManager leaves the interfaces alone, and no port was opened", lambda: machine.run(
        "nmcli device; ! nmcli -t device | grep -E '^(veth)?mk' | grep -v unmanaged && "
        "[ \"$(firewall-cmd --list-ports)\" = 30080/tcp ]"))
    story.step("mk status --ports shows which ports firewalld blocks", lambda: machine.run(
        "mk status --ports > /tmp/ports; grep '6443/tcp.*blocked by' /tmp/ports && ! grep '30080/tcp.*block' /tmp/ports"))
    story.step("the exemptions are removed", lambda: machine.run("/usr/local/lib/mk/exempt-interfaces remove"))
    story.step("mk check notes firewalld", lambda: machine.run("mk check | grep -A1 '^note.*firewalld'"))
    follow_the_doctor(machine, story, "firewalld")
    works(machine, story, "in the zone trusted")
    story.step("the exemptions are restored", lambda: machine.run(
        f"rm /etc/firewalld/zones/trusted.xml && {await_reload('firewall-cmd --reload')} && "
        "/usr/local/lib/mk/exempt-interfaces add"))
    without_repairs(machine, story)


def tell_of_networkd(machine: Machine, story: Story) -> None:
    story.step("systemd-networkd restarts", lambda: machine.run(
        "systemctl restart systemd-networkd && /lib/systemd/systemd-networkd-wait-online && networkctl"))
    works(machine, story, "beside systemd-networkd")
    without_repairs(machine, story)


def beside_manager(machine: Machine, story: Story, manager: str) -> None:
    story.step(f"the install line runs again, and {manager} starts", lambda: machine.run(
        f"systemctl enable {manager} && ({INSTALL.partition(' | awk')[0]}) && systemctl start {manager} && sleep 20"))
    works(machine, story, f"beside {manager}")
    story.step("it stops", lambda: machine.run(f"systemctl disable --now {manager}; ifdown --force eth0; ifup eth0"))


def tell_of_neighbors(machine: Machine, story: Story) -> None:
    story.step("Docker starts, and ufw denies everything", lambda: machine.run(
        "systemctl start docker && ufw --force enable && iptables -S FORWARD"))
    works(machine, story, "beside Docker and ufw")
    story.step("both stop, and nftables.conf denies everything", lambda: machine.run(
        f"ufw disable && systemctl stop docker.socket docker containerd && echo '{HAND_WRITTEN}' > /etc/nftables.conf && "
        f"systemctl start nftables && {wait_for('iptables -S FORWARD | grep MK-FORWARD-PROXY', 60)}"))
    follow_the_doctor(machine, story, "inet filter")
    works(machine, story, "beside that firewall")
    for manager in ("dhcpcd", "connman"):
        beside_manager(machine, story, manager)
    without_repairs(machine, story)
