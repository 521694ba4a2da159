"""--flannel-external-ip: a server in a cloud, and two agents in other networks."""

import unittest

from lab import fixture, nat
from lab.cluster import PORT, Agent, Cluster, is_ready, tail
from lab.fixture import SEES, for_machines, pod, seen
from lab.host import run
from lab.wait import eventually
from test_encryption import FLAG, WIREGUARD

CLOUD, SITES = "10.98.0", {"shop": "10.98.1", "depot": "10.98.2"}


class InThreeNetworks(unittest.TestCase):
    def start(self, flags, one_to_one):
        lab = fixture.lab
        self.cluster = cluster = Cluster(lab, "cloud")
        self.routers = [nat.put_behind_router(lab, cluster.host, CLOUD, one_to_one=True)]
        run("ip", "route", "add", CLOUD + ".0/24", "via", self.routers[0].address)  # for the test's own requests
        self.addCleanup(run, "ip", "route", "delete", CLOUD + ".0/24")
        self.addCleanup(lambda: [host.end() for host in (cluster.host, *(each.host for each in cluster.agents), *self.routers)])
        cluster.flags = ["--flannel-external-ip", "--node-external-ip", self.routers[0].address, *flags]
        cluster.start().with_node()
        for name, network in SITES.items():
            host = lab.host(name)
            self.routers.append(nat.put_behind_router(lab, host, network, one_to_one))
            external = ["--node-external-ip", self.routers[-1].address] if one_to_one or name == "shop" else []
            cluster.agents.append(Agent(cluster, host, ["--join", f"https://{self.routers[0].at(PORT)}", *external]).start())
        self.names = [cluster.host.name, *(agent.host.name for agent in cluster.agents)]
        for agent in cluster.agents:
            cluster.wait_ready(agent.host.name)
            cluster.import_images(agent.host, agent.data)
        self.space = cluster.namespace()
        for name in self.names:
            cluster.api.create(f"/api/v1/namespaces/{self.space}/pods", pod(name, SEES, spec={"nodeName": name}))
        eventually(lambda: all(map(is_ready, cluster.pods(self.space))), 60, "all pods")
        self.addresses = {each["metadata"]["name"]: each["status"]["podIP"] for each in cluster.pods(self.space)}

    def shell(self, name, text):
        return self.cluster.exec(self.space, name, "sh", "-c", text, check=False)

    def must_reach(self, name, other):
        answer = self.shell(name, f"printf 'GET /cgi-bin/who HTTP/1.0\\r\\n\\r\\n' | nc -w 2 {self.addresses[other]} 8080")
        self.assertEqual(seen(answer.stdout.rpartition("\n\n")[2]), self.addresses[name], answer.stderr)
        return True

    def must_all_meet(self):
        for name in self.names:
            for other in self.names:
                eventually(lambda: self.must_reach(name, other), 60, f"{name} to reach {other}")  # noqa: B023

    def network_check(self, name):
        conditions = self.cluster.api.get(f"/api/v1/nodes/{name}")["status"]["conditions"]
        return next((each["message"] for each in conditions if each["type"] == "PodNetworkProblem"), "")

    def wait_check(self, name, text):
        eventually(lambda: self.assertIn(text, self.network_check(name)) or True, 90, f"the network check of {name}")


class Vxlan(InThreeNetworks):
    def test_pods_reach_each_other_and_the_api_at_the_external_addresses(self):
        self.start([], one_to_one=True)
        self.must_all_meet()
        self.wait_check(self.names[1], "a pod reached another pod, cluster DNS, the Service kubernetes")
        self.assertIn("VXLAN carries pod traffic unencrypted", tail(self.cluster.log, 1000))


@for_machines(WIREGUARD, "the kernel's WireGuard")
class Relay(InThreeNetworks):
    def test_the_server_relays_between_two_nats_until_they_reach_each_other(self):
        self.start(FLAG, one_to_one=False)
        cloud, shop, depot = self.names
        self.cluster.host.run("iptables", "-P", "FORWARD", "DROP")
        self.must_all_meet()
        self.cluster.doctor("--network")
        self.wait_check(shop, f"also with full-size packets; {cloud} relays the traffic to node {depot}")

        agent = self.cluster.agents[0]
        agent.process.stop()
        agent.start()
        self.must_all_meet()
        self.assertNotIn("removed by another program", tail(agent.log, 1000))

        block = ["FORWARD", "-i", "mkwg0", "-o", "mkwg0", "-j", "DROP"]
        self.cluster.host.run("iptables", "-I", *block)
        self.cluster.doctor("--network")
        self.wait_check(shop, f"pods cannot reach node {depot} directly or through the relay {cloud}")

        # The shop's router now forwards WireGuard's port, so the blocked relay is no longer needed.
        self.routers[1].run("iptables", "-t", "nat", "-A", "PREROUTING", "-i", "eth0", "-p", "udp", "--dport", "51820", "-j",
                            "DNAT", "--to-destination", agent.host.address)
        self.routers[1].run("conntrack", "-D", "-p", "udp", "-s", self.routers[2].address, check=False)
        self.must_all_meet()
