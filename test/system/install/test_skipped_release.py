"""Only adjacent releases run together. This program with another number stands in for a distant release."""

import pathlib
import unittest

from lab import fixture
from lab.cluster import Agent, Cluster, tail
from lab.servers import MAPS, roles, three
from lab.wait import eventually
from test_removed_nodes import start_pod

REFUSAL = "only adjacent releases run together"


def distant_release(cluster):
    """The version that is two releases before the cluster's, and a program that has it."""
    version = cluster.api.get("/version")["gitVersion"]
    head, _, number = version.partition("+mk.")
    own = number.partition("-")[0]
    distant = f"{head}+mk.{int(own) - 2:0{len(own)}}{number[len(own):]}"
    program = pathlib.Path(cluster.host.folder, "distant-mk")
    cluster.host.run("strip", "-o", str(program), fixture.lab.mk)
    program.write_bytes(program.read_bytes().replace(version.encode(), distant.encode()))
    return distant, str(program)


class SkippedRelease(unittest.TestCase):
    def test_no_machine_joins_and_an_agent_that_has_joined_keeps_its_pods(self):
        cluster = Cluster(fixture.lab, "shop", agent=False).start()
        self.addCleanup(cluster.host.end)
        distant, program = distant_release(cluster)

        newcomer = Agent(cluster, fixture.lab.host("new"), [])
        self.addCleanup(newcomer.host.end)
        newcomer.mk = program
        self.assertEqual(newcomer.start().process.wait(30), 1)
        self.assertIn(REFUSAL, tail(newcomer.log))
        # A real earlier release does not look at the server's version, and sends these requests.
        node = {"metadata": {"name": "new"}, "status": {"nodeInfo": {"kubeletVersion": distant}}}
        as_node = {"Impersonate-User": "system:node:new", "Impersonate-Group": "system:nodes"}
        self.assertIn(REFUSAL, cluster.api.request("POST", "/api/v1/nodes", node, headers=as_node).text)
        for version in (distant, ""):
            server = {"id": "7", "peerAddress": newcomer.host.at(2380), "version": version}
            self.assertIn(REFUSAL, cluster.api.request("POST", "/mk/v1/servers", server).text)
        self.assertEqual((cluster.api.get("/api/v1/nodes")["items"], roles(cluster)), ([], ["leader"]))

        agent = cluster.join("till")
        self.addCleanup(agent.host.end)
        pod_runs = start_pod(cluster, agent.host)
        agent.process.stop()
        agent.mk = program
        agent.start()
        self.assertIn(distant, cluster.wait_finding("ReleaseSkipped", agent.host.name)["what"])
        cluster.wait_ready(agent.host.name)
        self.assertTrue(pod_runs())

    def test_servers_connect_again_when_all_have_the_release(self):
        *others, last = three(fixture.lab, self.addCleanup, "s")
        distant, program = distant_release(last)
        last.stop()
        last.mk = program
        last.begin()
        self.assertIn(distant, others[0].wait_finding("ReleaseSkipped", last.host.address)["what"])
        eventually(lambda: others[0].api.create(MAPS, {"metadata": {"name": "meanwhile"}}), 30, "a write")
        last.stop()
        last.mk = fixture.lab.mk
        last.start()
        eventually(lambda: last.api.get(MAPS + "/meanwhile"), 30, "the write on the upgraded server")
        eventually(lambda: all(each["reason"] != "ReleaseSkipped" for each in others[0].doctor()), 30, "the finding's end")
