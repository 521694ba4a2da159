"""Other programs of multicast DNS on the laboratory's LAN: Avahi with nss-mdns, and python-zeroconf."""

import json
import pathlib
import sys
from typing import Any

from lab import programs
from lab.cluster import tail
from lab.wait import eventually

# It prints the addresses that the nodes answer to a multicast question. A responder does not repeat an answer within a second
# (RFC 6762, section 6), so the program asks at least twice.
ASK = """
import ipaddress, json, sys, time, zeroconf
name, version = sys.argv[1] + ".", sys.argv[2]
client = zeroconf.Zeroconf(ip_version=zeroconf.IPVersion[f"V{version}Only"])
question = zeroconf.DNSOutgoing(0)
for kind in (1, 28):
    question.add_question(zeroconf.DNSQuestion(name, kind, 1))
for attempt in range(5):
    client.send(question)
    time.sleep(1.2)
    found = [each for each in client.cache.entries_with_name(name) if isinstance(each, zeroconf.DNSAddress)]
    if found and attempt > 0:
        break
print(json.dumps(sorted({str(ipaddress.ip_address(each.address)) for each in found})))
"""


def ask_zeroconf(host: Any, name: str, version: int = 4) -> list[str]:
    found: list[str] = json.loads(host.run(sys.executable, "-c", ASK, name, str(version)).stdout)
    return found


class Avahi:
    """avahi-daemon without D-Bus. The host's own programs resolve .local names through it."""

    def __init__(self, host: Any, name: str = "", families: str = "46") -> None:
        self.host, folder = host, pathlib.Path(host.folder)
        self.log = folder / f"avahi-{name}.log"
        uses = "".join(f"use-ipv{each}={'yes' if each in families else 'no'}\n" for each in "46")
        (folder / "avahi.conf").write_text(f"[server]\nhost-name={name or host.name}\nenable-dbus=no\nallow-interfaces=eth0\n"
                                           f"{uses}[wide-area]\nenable-wide-area=no\n")
        (folder / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files mdns4_minimal\n")
        host.run("mount", "--bind", str(folder / "nsswitch.conf"), "/etc/nsswitch.conf")
        self.process = host.start(str(self.log), programs.need("avahi-daemon"), "--file", str(folder / "avahi.conf"),
                                  "--no-drop-root", "--no-chroot", "--no-rlimits", "--no-proc-title")
        eventually(lambda: "Server startup complete" in tail(self.log, 100), 30, "the start of Avahi")

    def resolve(self, name: str, family: int = 4) -> str:
        """Returns the address that nss-mdns gives a program, or an empty text."""
        words = self.host.run("getent", "-s", f"mdns{family}_minimal", f"ahostsv{family}", name, check=False).stdout.split()
        return str(words[0]) if words else ""
