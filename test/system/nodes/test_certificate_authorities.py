"""The cluster's CAs are replaced while it runs: nobody is locked out, and no machine joins again."""

import pathlib
import ssl
import unittest

from lab import fixture
from lab.client import Client
from lab.cluster import PORT, Agent, Cluster, tail
from lab.servers import join, roles, servers
from lab.wait import eventually
from test_snapshots import run

ROOT_CA = "/api/v1/namespaces/default/configmaps/kube-root-ca.crt"


class NewAuthorities(unittest.TestCase):
    def renewed(self, agent, times):
        self.clock.advance(590)  # it asks every ten minutes
        renewed = lambda: tail(agent.log, 10000).count("certificates were renewed") >= times  # noqa: E731
        self.clock.hurry(renewed, 60, f"new certificates of {agent.host.name}")

    def authority(self, server):
        return server.api.request("GET", "/cacerts").text

    def test_they_are_replaced_and_the_earlier_ones_retired(self):
        first = Cluster(fixture.lab, "ca1", agent=False).start()
        self.addCleanup(first.host.end)
        second = join(first, "ca2").start()
        self.addCleanup(second.host.end)
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        token, credentials, authority = first.token(), first.credentials(), self.authority(first)
        self.clock = first.with_clock().clock  # of the agents: servers whose time jumps lose each other
        agent = Agent(first, fixture.lab.host("ca-agent"), [])
        self.addCleanup(agent.host.end)
        agent.start()
        first.wait_ready(agent.host.name)

        run(second, "certificate", "rotate-ca")
        for server in (first, second):
            eventually(lambda: self.authority(server) != authority, 10, "a new CA")  # noqa: B023
            known = Client(server.host.address, PORT, credentials)  # who has a kubeconfig of before
            self.assertEqual(known.request("GET", "/api/v1/namespaces").status, 200)
        self.assertEqual(self.authority(first), self.authority(second))
        self.assertNotEqual(first.token(), token)
        eventually(lambda: first.api.get(ROOT_CA)["data"]["ca.crt"] == self.authority(first) + authority, 30, "pods trust both")
        self.renewed(agent, 1)
        late = Agent(first, fixture.lab.host("ca-late"), ["--token", token])  # a token of before
        self.addCleanup(late.host.end)
        late.start()
        first.wait_ready(late.host.name)

        run(first, "certificate", "retire-ca")
        self.assertIn("no earlier CA", run(first, "certificate", "retire-ca", check=False).stderr)
        with self.assertRaises(ssl.SSLError):
            Client(first.host.address, PORT, credentials).request("GET", "/api")
        for server in (first, second):
            server.wait_started()  # with the kubeconfig that the server has written
        eventually(lambda: first.api.get(ROOT_CA)["data"]["ca.crt"] == self.authority(first), 30, "pods trust the new one")
        self.renewed(agent, 2)
        first.clock = None
        for server in (first, second):
            server.kill()
        for server in (first, second):
            server.begin()
        for server in (first, second):
            server.wait_started()
        agent.process.stop()
        began = len(tail(agent.log, 10000))
        agent.flags = ["--token", token]  # as it stands in the settings of the machine since it joined
        agent.start()
        eventually(lambda: "node started" in tail(agent.log, 10000)[began:], 30, "the agent")

    def test_a_rotation_waits_for_the_upgrade_of_a_server_without_a_node(self) -> None:
        first = Cluster(fixture.lab, "ca-new", agent=False).start()
        self.addCleanup(first.host.end)
        second = join(first, "ca-old")
        self.addCleanup(second.host.end)
        second.start()
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        version = first.api.get("/version")["gitVersion"]
        earlier = "v0" + version[2:]
        program = pathlib.Path(second.host.folder, "mk")
        second.host.run("strip", "-o", str(program), fixture.lab.mk)
        program.write_bytes(program.read_bytes().replace(version.encode(), earlier.encode()))

        def restart_second(mk: str) -> None:
            second.stop()
            second.mk = mk
            second.start()
            eventually(lambda: all(each["reachable"] for each in servers(first)), 30, "the link to the second server")

        restart_second(str(program))
        authority = self.authority(first)
        for verb in ("rotate-ca", "rotate-service-account-key"):
            refusal = run(first, "certificate", verb, check=False).stderr
            self.assertIn(f"the server at {second.host.at(2380)} runs {earlier}", refusal)
        self.assertEqual(self.authority(first), authority)

        restart_second(fixture.lab.mk)
        run(first, "certificate", "rotate-service-account-key")
        run(first, "certificate", "rotate-ca")
        self.assertNotEqual(self.authority(first), authority)

    def test_they_are_replaced_before_they_end(self):
        cluster = Cluster(fixture.lab, "ca-years", agent=False).with_clock().start()
        self.addCleanup(cluster.host.end)
        authority = self.authority(cluster)
        cluster.clock.advance(3600)
        cluster.clock.set(7 * 365 * 86400)
        cluster.clock.advance(3600)
        self.assertEqual(self.authority(cluster), authority)
        cluster.clock.set(9 * 365 * 86400)
        cluster.clock.advance(3600)
        eventually(lambda: self.authority(cluster) != authority, 20, "a new CA")
