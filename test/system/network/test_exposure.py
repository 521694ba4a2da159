"""Other machines and pods reach only what is published and allowed (exposure/README.md)."""

import os
import unittest

from exposure.site import BALANCER, BALANCER_NODE_PORT, CARD, HOST_PORT, NODE_PORT, PORT, Site
from exposure.trial import STEPS, Layout, Trial, plan
from lab import fixture
from lab.wait import eventually

OTHER_RELEASE = os.environ.get("MK_OTHER_RELEASE")
UFW_ALONE = Layout("ufw", "4", "vxlan", False, (), False, "Cluster")


class Seeds(unittest.TestCase):
    def test_ufw_with_two_nodes_and_both_families(self):
        layout = Layout("ufw", "46", "vxlan", True, ("far",), False, "Local")
        self.assertEqual(Trial(fixture.lab, 1, layout, ["policy", "stop", "other ports", "flush"]).run(), "")

    def test_no_firewall(self):
        layout = Layout("none", "4", "vxlan", False, (), False, "Cluster")
        self.assertEqual(Trial(fixture.lab, 2, layout, ["kill"]).run(), "")

    def test_nftables_with_the_rules_of_the_manual(self):
        layout = Layout("nftables", "4", "host-gw", True, ("neighbour",), True, "Cluster")
        self.assertEqual(Trial(fixture.lab, 3, layout, ["reload"]).run(), "")

    @fixture.long
    def test_drawn_layouts(self):
        for seed in range(1, 13):
            with self.subTest(seed=seed):
                self.assertEqual(Trial(fixture.lab, seed, *plan(seed, STEPS)).run(), "")


class BehindUfw(unittest.TestCase):
    def start(self, mk=None):
        self.site = site = Site(fixture.lab, UFW_ALONE)
        self.addCleanup(site.end)
        site.cluster.mk = mk or site.cluster.mk
        site.wire()
        site.firewall.apply({("tcp", 6443): None}, [])
        site.start()
        site.deploy()

    def answers(self, port, kind="tcp"):
        return self.site.outside["neighbour"].attempt([{"kind": kind, "address": self.site.server.address, "port": port}])[0]

    def check_upgrade(self):
        cluster = self.site.cluster
        flags = cluster.node_flags(cluster.host, cluster.data)
        return cluster.host.run(fixture.lab.mk, "check", "--upgrade", *flags, check=False)

    def test_the_doctors_command_opens_a_port_and_a_rule_against_a_client_closes_it(self):
        self.start()
        site = self.site

        def blocked():
            return {each["what"].split()[7]: each["cure"] for each in site.cluster.doctor() if each["reason"] == "PortBlocked"}

        wanted = {f"{NODE_PORT}/tcp", f"{NODE_PORT}/udp", f"{BALANCER}/tcp", f"{HOST_PORT}/tcp"}
        eventually(lambda: set(blocked()) == wanted, 60, "a note for each way in")
        self.assertFalse(self.answers(BALANCER))
        site.server.run("sh", "-c", blocked()[f"{BALANCER}/tcp"])
        eventually(lambda: self.answers(BALANCER), 10, "the opened port")
        site.server.run("ufw", "route", "deny", "from", site.hosts[1].address)
        self.assertFalse(self.answers(BALANCER))

        site.server.run("ufw", "allow", f"{BALANCER_NODE_PORT}/tcp")
        probe = [{"kind": "tcp", "address": CARD, "port": BALANCER_NODE_PORT}]
        eventually(lambda: site.outside["far"].attempt(probe)[0], 10, "the port at the second card")
        site.server.run("ufw", "route", "deny", "in", "on", "eth1", "from", "192.0.2.66")
        eventually(lambda: "-i eth1 " in site.server.run("iptables", "-t", "security", "-S").stdout, 20, "a new rule")
        self.assertEqual(site.outside["far"].attempt(probe + [{**probe[0], "port": HOST_PORT}]), [True, False])
        site.server.run("ufw", "route", "deny", "in", "on", "eth1")
        eventually(lambda: not site.outside["far"].attempt(probe)[0], 20, "the rule for that card")
        self.assertEqual(site.listed_ports()[CARD, "tcp", BALANCER_NODE_PORT]["firewall"], "blocked")

        site.server.run("ufw", "allow", f"{NODE_PORT}/udp")
        site.server.run("ufw", "route", "delete", "deny", "from", site.hosts[1].address)
        site.outside["neighbour"].attempt([{"kind": "note", "address": site.server.address, "port": NODE_PORT, "text": "twice"}])
        eventually(lambda: site.pods["web"].datagrams().count("twice") == 2, 10, "each datagram, once")

    def test_the_check_names_the_ports_that_an_upgrade_would_close(self):
        self.start()
        self.assertEqual(self.check_upgrade().returncode, 0)
        self.site.add_service("routed", "web", [{"port": 81}], externalIPs=["192.0.2.80"])
        eventually(lambda: self.site.listed_ports()["192.0.2.80", "tcp", 81]["firewall"] == "blocked", 20, "the external IP")
        self.site.cluster.stop()
        self.site.server.run("sh", "-ec", "iptables -t mangle -F; iptables -t mangle -X")  # as the previous release has it
        self.site.server.run("ufw", "allow", f"{BALANCER}/tcp")
        done = self.check_upgrade()
        self.assertEqual(done.returncode, 3, done.stdout)
        self.assertRegex(done.stdout, rf"port {HOST_PORT}/tcp of pod default/web \(hostPort\), so it would close at ")
        self.assertNotIn(f"{BALANCER}/tcp", done.stdout)
        self.assertRegex(done.stdout, r"forwarding does not allow port 81/tcp .* at 192.0.2.80")
        self.site.server.run("ufw", "route", "allow", "81/tcp")
        self.site.server.run("sh", "-ec", "\n".join(line for line in done.stdout.splitlines() if line.strip().startswith("ufw ")))
        self.assertEqual(self.check_upgrade().returncode, 0)

        self.site.server.run("ufw", "allow", "in", "on", "mk0")
        self.assertIn("add the same rules for the links vethmk+", self.check_upgrade().stdout)

    @fixture.for_machines(OTHER_RELEASE, "MK_OTHER_RELEASE")
    def test_connections_survive_the_upgrade_from_a_bridge(self):
        self.start(OTHER_RELEASE)
        site = self.site
        eventually(lambda: self.answers(NODE_PORT), 30, "the node port")
        self.assertEqual(self.check_upgrade().returncode, 3)
        site.server.run("ufw", "allow", f"{NODE_PORT}/tcp")
        held = [site.outside["neighbour"].hold(site.server.address, NODE_PORT),
                site.pods["other"].hold(site.database_ips[0], 80), site.pods["other"].hold(site.pods["web"].addresses[0], PORT)]
        site.cluster.stop()
        site.cluster.mk = fixture.lab.mk
        site.cluster.start()
        site.add_pod("new", site.server)
        self.assertEqual([still_answers() for still_answers in held], [True] * 3)
        for one, other in (("new", "web"), ("web", "new")):
            probe = {"kind": "tcp", "address": site.pods[other].addresses[0], "port": PORT}
            eventually(lambda: site.pods[one].attempt([probe])[0], 10, f"{other} from {one}")
        eventually(lambda: self.answers(NODE_PORT) and not self.answers(HOST_PORT), 20, "the firewall's decision")
        self.assertEqual(site.server.run("sysctl", "-n", "net.ipv4.ip_forward").stdout, "2\n")
        for name in ("web", "other", "database"):
            site.cluster.api.delete(f"/api/v1/namespaces/default/pods/{name}")
        eventually(lambda: "mk0" not in site.server.run("ip", "link").stdout, 60, "the end of the bridge")
