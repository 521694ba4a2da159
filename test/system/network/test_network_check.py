"""A node checks its pod network, and names what blocks it."""

import re
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

# The operator has opened the documented ports, except that of VXLAN.
FIREWALL = """table inet host {
  chain input { type filter hook input priority 10; policy drop; ct state established,related accept; iif lo accept
    tcp dport { 6443, 10250 } accept; }
  chain forward { type filter hook forward priority 10; ct state established,related accept; reject; }
}"""


def condition(cluster):
    return next(each for each in cluster.api.get(f"/api/v1/nodes/{cluster.host.name}")["status"]["conditions"]
                if each["type"] == "PodNetworkProblem")


class TwoNodes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "guarded").start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agent = cls.cluster.join("neighbor")
        cls.addClassCleanup(cls.agent.host.end)

    def setUp(self):
        eventually(lambda: self.findings() == {}, 40, "a healthy network")

    def findings(self):
        return {each["about"]: each for each in self.cluster.doctor("--network")}

    def test_a_healthy_node_says_what_it_reached_and_leaves_no_link(self):
        self.assertEqual(condition(self.cluster)["message"], "a pod reached another pod, cluster DNS, "
                         f"the Service kubernetes, node {self.agent.host.name}, also with full-size packets")
        self.assertNotRegex(self.agent.host.run("ip", "link").stdout, r"vethmk\w")
        said = self.cluster.host.run(fixture.lab.mk, "doctor", "--kubeconfig", self.cluster.kubeconfig).stdout
        self.assertIn("the last network check of 2 nodes\nnot checked: connections to and from outside the cluster", said)

    def test_a_firewall_in_its_own_table_is_noticed_and_the_printed_commands_help(self):
        host = self.cluster.host
        host.run("nft", FIREWALL)
        self.addCleanup(host.run, "nft", "delete table inet host")
        checked = host.run(fixture.lab.mk, "check", *self.cluster.node_flags(host, self.cluster.data), check=False).stdout
        self.assertRegex(checked, r'note +host firewall +the firewall chain "forward" of the nftables table "inet host"')
        found = self.cluster.wait_finding("PodUnreachable", "guarded")  # without a request
        self.assertRegex(found["what"], r'other pods: .*"forward".*; .* cluster DNS at 10.43.0.10: .*"input"')
        host.run("sh", "-c", found["cure"])
        found = self.findings()["node " + self.cluster.host.name]
        self.assertEqual(found["reason"], "NodeUnreachable")
        self.assertIn(f"ip saddr {self.agent.host.address} udp dport 8472 accept", found["cure"])
        host.run("sh", "-c", found["cure"])
        self.assertEqual(self.findings(), {})

    def test_a_path_that_loses_large_packets_is_reported(self):
        host = self.agent.host
        host.run("nft", "table inet narrow { chain in { type filter hook prerouting priority 0; "
                        "udp dport 8472 udp length > 1400 drop; }; }")
        self.addCleanup(host.run, "nft", "delete table inet narrow")
        found = self.findings()["node " + self.cluster.host.name]
        self.assertEqual(found["reason"], "LargePacketsLost")
        self.assertIn("packets of 1450 bytes do not pass between pods and node neighbor", found["what"])

    def test_a_node_that_ignores_pings_is_no_failure(self):
        setting = "net.ipv4.icmp_echo_ignore_all="
        self.agent.host.run("sysctl", setting + "1")
        self.addCleanup(self.agent.host.run, "sysctl", setting + "0")
        self.assertEqual(self.findings(), {})
        self.assertTrue(condition(self.cluster)["message"].endswith("node " + self.agent.host.name))

    def test_only_who_may_patch_nodes_can_request_a_check(self):
        space = self.cluster.namespace()
        token = self.cluster.mk_kubectl("-n", space, "create", "token", "default").stdout.strip()
        config = self.cluster.host.folder + "/viewer.yaml"
        with open(self.cluster.kubeconfig, encoding="ascii") as admin, open(config, "w", encoding="ascii") as out:
            out.write(re.sub(r"client-certificate-data: \S+\n\s+client-key-data: \S+", "token: " + token, admin.read()))
        done = self.cluster.host.run(fixture.lab.mk, "doctor", "--network", "--kubeconfig", config, check=False)
        self.assertRegex(done.stdout, "NetworkNotChecked: .*forbidden")


class OneNode(unittest.TestCase):
    def test_a_link_that_a_network_manager_sets_down_returns_and_an_idle_node_sends_no_probes(self):
        cluster = Cluster(fixture.lab, "managed").with_clock().start().with_node()
        host = cluster.host
        self.addCleanup(host.end)
        space = cluster.namespace()
        cluster.api.create(f"/api/v1/namespaces/{space}/pods", fixture.pod("p", fixture.SEES))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "the pod")
        cluster.clock.hurry(lambda: condition(cluster)["status"] == "False", 30, "the first check")

        def next_interface_index():
            host.run("ip", "link", "add", "counter", "type", "bridge")
            index = int(host.run("ip", "-o", "link", "show", "counter").stdout.split(":")[0])
            host.run("ip", "link", "delete", "counter")
            return index

        before = next_interface_index()
        cluster.api.create(f"/api/v1/namespaces/{space}/services", {
            "metadata": {"name": "s"}, "spec": {"type": "NodePort", "selector": {"app": "p"}, "ports": [{"port": 8080}]}})
        ticks = iter(range(20))
        cluster.clock.hurry(lambda: next(ticks, None) is None, 30, "40 seconds")
        self.assertEqual(next_interface_index(), before + 1, "a check has created interfaces")

        link = re.search(r"vethmk\w+", host.run("ip", "link").stdout).group()
        host.run("ip", "link", "set", link, "down")
        url = f"http://{cluster.pod(space, 'p')['status']['podIP']}:8080/cgi-bin/who"
        cluster.clock.hurry(lambda: host.run("curl", "-sf", "-m", "1", url), 30, "the pod's answer")
        self.assertEqual(cluster.doctor("--network"), [])
