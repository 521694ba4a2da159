"""The real firewalls of a test's server. `allowed` has, for each (protocol, port), its one admitted network or None."""

import pathlib
import re
import shutil

from lab import programs
from lab.wait import eventually

ROOT = pathlib.Path(__file__).resolve().parents[3]


def family_of(network):
    return "6" if ":" in network else "4"


class NoFirewall:
    decides = False  # about ports
    flushes = False  # its reload removes mk's rules
    needs_trust = False  # mk cannot override it, so the owner must admit a routed network entirely

    def __init__(self, host):
        self.host = host

    def apply(self, allowed, trusted):
        """Also reloads."""

    def private_copy(self, path):
        copy = pathlib.Path(self.host.folder, path.strip("/").replace("/", "-"))
        (shutil.copytree if pathlib.Path(path).is_dir() else shutil.copy)(path, copy)
        self.host.run("mount", "--bind", str(copy), path)
        return copy


class DockerPolicy(NoFirewall):
    """What Docker does when it starts on a machine whose ip_forward is not 1."""

    def apply(self, allowed, trusted):
        self.host.run("sh", "-ec", "echo 1 > /proc/sys/net/ipv4/ip_forward; iptables -P FORWARD DROP; ip6tables -P FORWARD DROP")


class Ufw(NoFirewall):
    decides = True

    def __init__(self, host):
        super().__init__(host)
        programs.need("ufw")
        self.private_copy("/etc/ufw")
        defaults = self.private_copy("/etc/default/ufw")  # it would load modules and settings, which all hosts share
        defaults.write_text(re.sub(r"(?m)^(IPT_SYSCTL|IPT_MODULES)=.*", r"\1=", defaults.read_text()))
        self.rules = set()

    def apply(self, allowed, trusted):
        wanted = {f"allow from {source or 'any'} to any port {port} proto {protocol}"
                  for (protocol, port), source in allowed.items()} | {f"allow from {each}" for each in trusted}
        steps = [f"ufw delete {each}" for each in sorted(self.rules - wanted)]
        steps += [f"ufw {each}" for each in sorted(wanted - self.rules)]
        self.host.run("sh", "-ec", "; ".join([*steps, "ufw --force enable"]))
        self.rules = wanted


class Nftables(NoFirewall):
    """With the rules of the manual. Like Debian's nftables.conf, it begins with `flush ruleset`."""
    decides = flushes = needs_trust = True

    def apply(self, allowed, trusted):
        def origin(network):
            return f"{'ip6' if family_of(network) == '6' else 'ip'} saddr {network}" if network else ""

        guide = (ROOT / "docs" / "network.md").read_text()
        own = {name: re.search(rf"chain {name} {{\n(.*?)\n    }}", guide, re.S)[1] for name in ("input", "forward")}
        trust = "".join(f"{origin(each)} accept\n" for each in trusted)
        ports = "".join(f"{origin(source)} {protocol} dport {port} accept\n" for (protocol, port), source in allowed.items())
        path = pathlib.Path(self.host.folder, "nftables.conf")
        path.write_text(f"""flush ruleset
            table inet filter {{
              chain input {{
                type filter hook input priority 0; policy drop
                {own['input']}
                iif lo accept; ct state established,related accept; meta l4proto ipv6-icmp accept
                {trust}{ports} }}
              chain forward {{
                type filter hook forward priority 0; policy drop
                {own['forward']}
                {trust} }}
            }}""")
        self.host.run("nft", "-f", str(path))


class Firewalld(NoFirewall):
    """With the zones of the install script."""
    decides = flushes = needs_trust = True

    def __init__(self, host):
        super().__init__(host)
        programs.need("firewalld")
        self.zones = self.private_copy("/etc/firewalld") / "zones"
        script = re.search(r'"\$EXEMPT" 755 << .SCRIPT.\n(.*?)\nSCRIPT', (ROOT / "packaging" / "install.sh").read_text(), re.S)
        image = pathlib.Path(host.folder, "image")
        (image / "etc").mkdir(parents=True)
        (image / "etc" / "firewalld").symlink_to(self.zones.parent)
        host.run("sh", "-c", script[1], "exempt-interfaces", "add", str(image))
        host.run("mkdir", "/run/dbus")
        log = str(pathlib.Path(host.folder, "firewalld.log"))
        host.start(log, "dbus-daemon", "--system", "--nofork", "--nopidfile")
        eventually(lambda: host.run("test", "-S", "/run/dbus/system_bus_socket"), 20, "D-Bus")
        host.start(log, "firewalld", "--nofork", "--nopid", "--log-target", "console")
        eventually(lambda: host.run("firewall-cmd", "--state"), 60, "firewalld")

    def apply(self, allowed, trusted):
        def rule(protocol, port, source):
            element = f'<port protocol="{protocol}" port="{port}"/>'
            return f'<rule family="ipv{family_of(source)}"><source address="{source}"/>{element}<accept/></rule>' if source \
                else element

        ports = "".join(rule(protocol, port, source) for (protocol, port), source in allowed.items())
        (self.zones / "public.xml").write_text(f"<zone>{ports}</zone>")
        sources = "".join(f'<source address="{each}"/>' for each in trusted)
        (self.zones / "trusted.xml").write_text(f'<zone target="ACCEPT">{sources}</zone>')
        self.host.run("firewall-cmd", "--reload")


FIREWALLS = {"none": NoFirewall, "docker": DockerPolicy, "ufw": Ufw, "nftables": Nftables, "firewalld": Firewalld}
