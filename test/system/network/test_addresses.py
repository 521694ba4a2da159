"""The API's virtual IP, the nodes' external addresses, and pool addresses that Services share."""

import os
import shlex
import unittest

from lab import fixture
from lab.client import Client
from lab.cluster import PORT, Cluster, must_be_ready, tail
from lab.fixture import pod
from lab.servers import leader_of, three
from lab.wait import eventually

WEB = ["sh", "-c", "echo found > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]


class WithHosts(unittest.TestCase):
    def host(self, name):
        host = fixture.lab.host(name)
        self.addCleanup(host.end)
        return host

    def make(self, name, *flags, **options):
        cluster = Cluster(fixture.lab, name, flags=flags, **options)
        self.addCleanup(cluster.host.end)
        return cluster


class VirtualIp(WithHosts):
    ADDRESS = "10.99.0.247"

    def test_agents_join_by_it_and_it_follows_the_leader(self):
        def prepare(server):
            server.flags += ["--virtual-ip", self.ADDRESS]
            server.agent = server.host.name.startswith("floating1")  # its proxy must leave the address alone

        def holders():
            return [each for each in servers if f" {self.ADDRESS}/" in each.host.run("ip", "-o", "addr").stdout]

        def holder():
            return eventually(lambda: holders() == [leader := leader_of(servers)] and leader, 30, "the leader to hold it")

        def writes():
            client = Client(self.ADDRESS, PORT, first.credentials())
            body = {"metadata": {"generateName": "m"}}
            return client.request("POST", "/api/v1/namespaces/default/configmaps", body, timeout=3).status == 201

        servers = three(fixture.lab, self.addCleanup, "floating", prepare)
        first = holder()
        printed = first.host.run(fixture.lab.mk, "token", "create", "--print-join-command", "--data-dir", first.data).stdout
        token, _, *words = shlex.split(printed)
        self.assertEqual(words, ["agent", "--join", f"https://{self.ADDRESS}:{PORT}"])
        agent = self.host("joins")
        agent.start(os.path.join(agent.folder, "mk.log"), "env", token, fixture.lab.mk, *words,
                    *first.node_flags(agent, os.path.join(agent.folder, "data")))
        first.wait_ready(agent.name)
        first.kill()
        self.assertIsNot(holder(), first)
        eventually(writes)
        first.start()
        second = holder()
        second.stop()
        self.assertNotIn(second, holders())
        eventually(writes)

    def test_unusable_addresses_are_refused(self):
        cluster = self.make("unusable", agent=False)
        for flags, cause in ((["api.example"], "one unicast address"), (["10.43.0.9"], "must be outside"),
                             ([self.ADDRESS, "--load-balancer-pool", self.ADDRESS], "must be outside"),
                             ([self.ADDRESS, "--bind-address", "127.0.0.1"], "--bind-address"),
                             ([cluster.host.address], "own address")):
            self.assertNotEqual(cluster.host.start(cluster.log, *cluster.server_words(), "--virtual-ip", *flags).wait(60), 0)
            self.assertIn(cause, tail(cluster.log, 1))

    def test_a_join_by_an_address_that_the_certificate_lacks_names_the_flag(self):
        cluster = self.make("unnamed", agent=False).start()
        cluster.host.run("ip", "addr", "add", "10.99.0.248/24", "dev", "eth0")
        agent = self.host("stranger")
        done = agent.run("env", "MK_TOKEN=" + cluster.token(), fixture.lab.mk, "agent", "--join", f"https://10.99.0.248:{PORT}",
                         *cluster.node_flags(agent, os.path.join(agent.folder, "data")), check=False)
        self.assertIn("--tls-san", done.stdout + done.stderr)

    def test_a_join_from_a_load_balancer_gets_no_name_or_address_of_the_api(self):
        balancer = self.host("balancer")
        cluster = self.make("balanced", "--tls-san", balancer.address, "--tls-san", "api.example", agent=False).start()
        token = cluster.token()

        def refusal(host, name):
            return host.run("env", "MK_TOKEN=" + token, fixture.lab.mk, "agent", "--join", f"https://{cluster.host.at(PORT)}",
                            "--node-name", name, "--node-ip", host.address, "--root-cgroup", host.cgroup,
                            "--data-dir", os.path.join(host.folder, name), check=False).stderr

        self.assertIn("is a name of this server", refusal(balancer, "api.example"))
        self.assertIn("is a name of this server", refusal(balancer, cluster.host.name))
        self.assertIn("is not node worker's own", refusal(balancer, "worker"))
        self.assertIn("is a name of this server", refusal(cluster.host, "api.example"))


class LoadBalancerAddresses(WithHosts):
    def start(self, *flags):
        self.cluster = self.make("balancer", *flags).start().with_node()
        self.visitor = self.host("visitor")
        space = self.cluster.namespace()
        self.services = f"/api/v1/namespaces/{space}/services"
        self.cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod("web", WEB))
        eventually(lambda: must_be_ready(self.cluster.pod(space, "web")), 40, "the pod")

    def expose(self, name, port, annotations=None):
        self.cluster.api.create(self.services, {"metadata": {"name": name, "annotations": annotations}, "spec": {
            "type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": port, "targetPort": 8080}]}})
        given = eventually(lambda: self.cluster.api.get(f"{self.services}/{name}")["status"]["loadBalancer"]["ingress"])
        return [each["ip"] for each in given]

    def answers(self, address, port):
        return self.visitor.run("curl", "-s", "-m", "2", f"http://{address}:{port}/", check=False).stdout == "found\n"

    def test_the_external_address_is_published_and_source_ranges_cover_both_addresses(self):
        self.start("--node-external-ip", "10.99.0.250")
        self.cluster.host.run("ip", "addr", "add", "10.99.0.250/24", "dev", "eth0")
        self.assertEqual(self.expose("web", 81), ["10.99.0.250"])
        both = ("10.99.0.250", self.cluster.host.address)
        for source, admitted in ((self.visitor.address, True), ("10.99.0.1", False)):
            self.cluster.api.patch("merge", self.services + "/web", {"metadata": {"annotations": {
                "service.beta.kubernetes.io/load-balancer-source-ranges": source + "/32"}}})
            eventually(lambda: all(self.answers(each, 81) == admitted for each in both), 20, source)  # noqa: B023

    def test_two_services_answer_at_one_pool_address_until_the_last_one_is_deleted(self):
        self.start("--load-balancer-pool", "10.99.0.251")
        for name, port in (("one", 81), ("two", 82)):
            self.assertEqual(self.expose(name, port, {"metallb.universe.tf/allow-shared-ip": "web"}), ["10.99.0.251"])
        eventually(lambda: self.answers("10.99.0.251", 81) and self.answers("10.99.0.251", 82))
        self.cluster.api.delete(self.services + "/one")
        eventually(lambda: not self.answers("10.99.0.251", 81) and self.answers("10.99.0.251", 82))
        self.cluster.api.delete(self.services + "/two")
        eventually(lambda: " 10.99.0.251/" not in self.cluster.host.run("ip", "-o", "addr").stdout)
