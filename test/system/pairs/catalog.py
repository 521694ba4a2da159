"""The settings and host traits that are combined. Choices of the same factor exclude each other."""

import dataclasses

from lab.site import Site

SECOND = "192.168.77.2"  # of the card eth1, which every host has


@dataclasses.dataclass(frozen=True)
class Choice:
    factor: str
    name: str
    settings: tuple[tuple[str, object], ...] = ()
    commands: tuple[str, ...] = ()  # prepare the host
    blames: tuple[str, ...] = ()    # a refusal that this choice causes names one of these flags

    def apply(self, site: Site) -> None:
        for key, value in self.settings:
            known = {"ADDRESS": site.host.address, "ADDRESS6": site.host.address6, "FOLDER": site.host.folder}
            site.settings[key] = value.format(**known) if isinstance(value, str) else value
        for command in self.commands:
            site.host.run("sh", "-c", command)


def setting(key: str, *values: object) -> list[Choice]:
    return [Choice(key, f"{key}={value}", ((key, value),), blames=(key,)) for value in values]


def ranges(pods: str, services: str) -> Choice:
    return Choice("ranges", f"ranges={pods}+{services}", (("cluster-cidr", pods), ("service-cidr", services)),
                  blames=("cluster-cidr", "service-cidr"))


def trait(factor: str, name: str, *commands: str, blames: tuple[str, ...] = ()) -> Choice:
    return Choice(factor, name, commands=commands, blames=blames)


CHOICES = [
    *setting("bind-address", "{ADDRESS}", SECOND, "127.0.0.1"),
    *setting("advertise-address", "{ADDRESS}"),
    *setting("node-ip", SECOND, "{ADDRESS6}"),
    *setting("flannel-iface", "eth1"),
    *setting("flannel-backend", "host-gw"),
    *setting("https-listen-port", 7443),
    *setting("kubelet-port", 11250),
    *setting("cluster-dns", "10.43.0.53"),
    *setting("cluster-domain", "shop.example"),
    *setting("data-dir", "{FOLDER}/disk/../ssd/mk"),
    *setting("virtual-ip", "10.99.0.240"),
    *setting("console", True),
    *setting("secrets-encryption", True),
    *setting("disable-network-policy", True),
    ranges("172.20.0.0/16", "172.21.0.0/24"),
    ranges("10.40.0.0/13", "10.40.0.0/20"),
    ranges("10.42.0.0/16,2001:db8:42::/56", "10.43.0.0/16,2001:db8:42:1::/112"),
    ranges("fd42::/56,10.42.0.0/16", "fd42::/112,10.43.0.0/16"),
    trait("uplink", "only-ipv4", "ip -6 addr flush dev eth0 scope global", "ip -6 route flush default"),
    trait("uplink", "only-ipv6", "ip -4 addr flush dev eth0"),
    trait("uplink", "no-default-route", "ip route flush default", "ip -6 route flush default"),
    trait("neighbours", "hotspot-in-pod-range", "ip addr add 10.42.0.1/24 dev peer1", blames=("cluster-cidr", "service-cidr")),
    trait("neighbours", "network-around-ranges", "ip addr add 10.200.0.1/8 dev peer1"),
    trait("host name", "odd-host-name", "echo RPi_4.lan > /proc/sys/kernel/hostname"),
    trait("mounts", "run-noexec", "mount -o remount,noexec /run"),
]
