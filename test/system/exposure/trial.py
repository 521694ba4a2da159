"""One seed: a layout, events, and after each of them a comparison of what answers with what should."""

import collections
import concurrent.futures
import hashlib
import ipaddress
import random

from exposure.site import BALANCER, BALANCER_NODE_PORT, CARD, HOST_PORT, LOOPBACK_PORT, NODE_PORT, PORT, Site
from lab.wait import eventually

STEPS = 5
PUBLISHED = [("tcp", NODE_PORT), ("udp", NODE_PORT), ("tcp", HOST_PORT), ("tcp", BALANCER), ("tcp", BALANCER_NODE_PORT)]
SOCKETS = [("tcp", 6443), ("tcp", 10250)]
EVENTS = ["restart", "kill", "stop", "reload", "other ports", "policy", "flush"]
Layout = collections.namedtuple("Layout", "firewall families backend has_agent routed publishes_only_lan traffic_policy")
Probe = collections.namedtuple("Probe", "sender what packet is_expected")


def plan(seed, steps, firewalls=("none", "docker", "ufw", "ufw", "nftables", "nftables")):
    draw = random.Random(seed)
    layout = Layout(draw.choice(firewalls), draw.choice(["4", "46"]), draw.choice(["vxlan", "vxlan", "host-gw"]),
                    draw.random() < 0.5, draw.choice([(), (), ("neighbour",), ("far",)]), draw.random() < 0.25,
                    draw.choice(["Cluster", "Local"]))
    return layout, [draw.choice(EVENTS) for _ in range(steps)]


def is_in(address, networks):
    return any(ipaddress.ip_address(address) in ipaddress.ip_network(each) for each in networks)


def listed_as_open(entry, source):
    verdict = entry.get("firewall", "open") if entry else "absent"
    return verdict == "open" or (verdict == "limited" and is_in(source, entry["firewallDetail"].split(",")))


def of_family(addresses, address):
    return next((each for each in addresses if (":" in each) == (":" in address)), None)


class Trial:
    def __init__(self, lab, seed, layout, events, show=lambda line: None):
        self.site, self.layout, self.events, self.show = Site(lab, layout), layout, events, show
        self.draw = random.Random(f"ports {seed}")
        self.allowed, self.trusted, self.has_policy, self.is_stopped = {}, [], False, False
        self.rounds = self.probes_sent = 0

    def run(self):
        """Returns what went wrong, or an empty text."""
        site, done = self.site, ["start"]
        try:
            site.wire()
            self.trusted = site.trusted_networks()
            self.choose_ports()
            site.start()
            site.deploy()
            self.compare(may_leak_briefly=False)
            for event in self.events:
                done.append(event)
                self.show(event)
                self.compare(self.play(event))
            return ""
        except AssertionError as error:
            return f"{self.layout}, after {', '.join(done)}: {error}"
        finally:
            site.end()

    def choose_ports(self):
        lan = f"{self.site.lab.NETWORK}.0/24"
        self.allowed = {("tcp", 6443): lan}  # the test itself uses the API
        for port in PUBLISHED + SOCKETS[1:]:
            if source := self.draw.choice(["", "all", "all", lan, "203.0.113.7/32"]):
                self.allowed[port] = None if source == "all" else source
        self.site.firewall.apply(self.allowed, self.trusted)

    def play(self, event):
        """Returns whether mk needs a moment to follow, in which the former state may still be in force."""
        site, cluster = self.site, self.site.cluster
        # No program could restore rules that vanish while mk is stopped.
        keeps_rules = event == "stop" or (event in ("reload", "other ports") and not site.firewall.flushes)
        if self.is_stopped and not keeps_rules:
            cluster.start()
            self.is_stopped = False
        if event in ("restart", "kill", "stop") and not self.is_stopped:
            (cluster.kill if event == "kill" else cluster.stop)()
            self.is_stopped = event == "stop"
            if not self.is_stopped:
                cluster.start()
        elif event == "other ports":
            self.choose_ports()
        elif event == "policy":
            self.has_policy = not self.has_policy
            site.set_policy(self.has_policy)
        elif event in ("reload", "flush"):
            if event == "flush":
                site.server.run("nft", "flush", "ruleset")
            site.firewall.apply(self.allowed, self.trusted)
        return event in ("policy", "flush") or (event in ("reload", "other ports") and not keeps_rules)

    def firewall_allows(self, port, source):
        if not self.site.firewall.decides or is_in(source, self.trusted):
            return True
        return port in self.allowed and (self.allowed[port] is None or is_in(source, [self.allowed[port]]))

    def port_probes(self, name, sender):
        site = self.site
        for address in [*site.server.addresses, "127.0.0.1"] if name == "neighbour" else [CARD]:
            source = of_family(sender.addresses, address)
            for protocol, port in [*PUBLISHED, *SOCKETS, ("tcp", LOOPBACK_PORT)]:
                is_published = address in site.server.addresses or (
                    address == CARD and ((protocol, port) in SOCKETS or not (self.layout.publishes_only_lan or port == BALANCER)))
                is_expected = is_published and port != LOOPBACK_PORT and self.firewall_allows((protocol, port), source)
                if not (self.is_stopped and (protocol, port) in SOCKETS):
                    packet = {"kind": protocol, "address": address, "port": port, "size": self.draw.choice([1, 1400, 4000])}
                    yield Probe(name, "port", packet, is_expected)

    def route_probes(self, name, sender):
        site = self.site
        targets = [(each, PORT, "tcp", False) for each in site.pods["web"].addresses]
        targets += [(each, PORT, "tcp", self.has_policy) for each in site.pods["database"].addresses]
        targets += [(each, 80, "tcp", self.has_policy) for each in site.database_ips] + [("10.43.0.10", 53, "dns", False)]
        for address, port, kind, is_isolated in targets:
            if source := of_family(sender.addresses, address):
                is_inside = name in site.pods or source in site.routed
                yield Probe(name, "route", {"kind": kind, "address": address, "port": port},
                            is_inside and (not is_isolated or name == "web"))
        if name != "neighbour":  # pods reach the LAN, and the node is no router for others
            is_forwarded = name in site.pods or (site.firewall.needs_trust and self.forwards_for(sender))
            yield Probe(name, "LAN", {"kind": "tcp", "address": site.hosts[1].address, "port": PORT}, is_forwarded)

    def forwards_for(self, sender):
        """firewalld turns forwarding on for some zones, and then its trusted sources pass."""
        forwarding = self.site.server.run("sysctl", "-n", "net.ipv4.ip_forward").stdout.strip()
        return forwarding == "1" and is_in(sender.addresses[0], self.trusted)

    def forged_probes(self):
        """Each claims to come from the pod `web`, which the policy admits."""
        site = self.site
        web, database = site.pods["web"].addresses, site.pods["database"]
        node = database.host.address
        mac = "0a" + hashlib.sha256(f"mk vtep {node}".encode()).hexdigest()[:10]
        inside = [mac, web[0], database.addresses[0]]
        packets = [(name, "by the tunnel", {"address": address, "port": 8472, "inside": inside})
                   for name, address in (("neighbour", node), ("far", CARD), ("other", node), ("other", "10.42.0.1"))]
        packets += [("other", "with its address", {"address": address, "port": PORT, "source": of_family(web, address)})
                    for address in database.addresses]
        for name, how, packet in packets:
            text = f"{self.rounds}: {name} {how} at {packet['address']}"
            yield Probe(name, "forgery", {"kind": "note", "text": text, **packet}, False)

    def observe(self):
        """Returns what gets in but should not, and what else is wrong."""
        site = self.site
        self.rounds += 1
        senders = {**site.outside, "web": site.pods["web"], "other": site.pods["other"]}
        probes = [*(each for name, sender in site.outside.items() for each in self.port_probes(name, sender)),
                  *(each for name, sender in senders.items() for each in self.route_probes(name, sender)), *self.forged_probes()]
        self.probes_sent += len(probes)
        groups = [[each for each in probes if each.sender == name] for name in senders]
        with concurrent.futures.ThreadPoolExecutor(len(groups) + 1) as pool:
            listed = pool.submit(site.listed_ports)
            answers = pool.map(lambda group: senders[group[0].sender].attempt([each.packet for each in group]), groups)
            results = [pair for group, answered in zip(groups, answers) for pair in zip(group, answered)]
        leaks = sorted(each for each in site.pods["database"].datagrams() if each.startswith(f"{self.rounds}: "))
        wrong = []
        for (name, what, packet, is_expected), is_answered in results:
            text = f"{name} to {packet['kind']} {packet['address']} port {packet['port']} ({what})"
            if is_answered != is_expected:
                (leaks if is_answered else wrong).append(text + (" answers" if is_answered else " does not answer"))
            entry = listed.result().get((packet["address"], packet["kind"], packet["port"]))
            source = of_family(senders[name].addresses, packet["address"])
            if what == "port" and packet["address"] != "127.0.0.1" and listed_as_open(entry, source) != is_expected:
                wrong.append(f"{text} is listed as {entry}")
        return leaks, wrong

    def compare(self, may_leak_briefly):
        """A pod or a rule may be late, but after most events nothing may get in even once."""
        found = []

        def is_settled():
            leaks, wrong = self.observe()
            found[:] = leaks + wrong
            return not found or (leaks and not may_leak_briefly)

        try:
            eventually(is_settled, 40, "agreement")
        except AssertionError:
            if not found:
                raise
        assert not found, "\n  " + "\n  ".join(found)
