"""The cluster replaces the pods of a removed machine, so that machine must stop them."""

import unittest

from lab import fixture, servers
from lab.cluster import Agent, Cluster, must_be_ready, tail
from lab.wait import eventually

PODS = "/api/v1/namespaces/default/pods"


def start_pod(cluster, host):
    """Returns a function that tells whether its container runs."""
    body = fixture.pod("on-" + host.name, command=["sleep", "7654321"])
    body["spec"].update(nodeName=host.name, terminationGracePeriodSeconds=1)
    eventually(lambda: cluster.api.create(PODS, body))
    eventually(lambda: must_be_ready(cluster.pod("default", "on-" + host.name)), 40, "the pod")
    return lambda: host.run("pgrep", "-xf", "sleep 7654321", check=False).returncode == 0


class RemovedNodes(unittest.TestCase):
    def test_a_removed_agent_stops_its_pods(self):
        cluster = Cluster(fixture.lab, "stays", agent=False).start()
        self.addCleanup(cluster.host.end)
        agent = cluster.join("goes")
        self.addCleanup(agent.host.end)
        runs = start_pod(cluster, agent.host)
        agent.process.stop()
        cluster.api.delete("/mk/v1/nodes/" + agent.host.name)
        self.assertTrue(runs())
        agent.start()
        self.assertEqual(agent.process.wait(60), 1)
        self.assertFalse(runs(), tail(agent.log))

    def test_a_connected_agent_stops_its_pods_when_it_is_removed(self):
        cluster = Cluster(fixture.lab, "remover", agent=False).start()
        self.addCleanup(cluster.host.end)
        agent = cluster.join("connected")
        self.addCleanup(agent.host.end)
        runs = start_pod(cluster, agent.host)
        cluster.api.delete("/mk/v1/nodes/" + agent.host.name)
        self.assertEqual(agent.process.wait(60), 1)
        self.assertFalse(runs(), tail(agent.log))

    def test_a_connected_agent_stops_its_pods_when_another_machine_takes_its_name(self):
        cluster = Cluster(fixture.lab, "namer", agent=False).start()
        self.addCleanup(cluster.host.end)
        agent = cluster.join("former")
        self.addCleanup(agent.host.end)
        runs = start_pod(cluster, agent.host)
        successor = Agent(cluster, fixture.lab.host("successor"), ["--node-name", agent.host.name])
        self.addCleanup(successor.host.end)
        agent.process.pause()  # so that it cannot create its Node again
        cluster.api.delete("/api/v1/nodes/" + agent.host.name)
        successor.start()
        cluster.wait_ready(agent.host.name)
        agent.process.resume()
        self.assertEqual(agent.process.wait(60), 1)
        self.assertFalse(runs(), tail(agent.log))
        self.assertTrue(successor.process.running())

    def test_a_removed_server_stops_its_pods(self):
        first = Cluster(fixture.lab, "first", agent=False).start()
        self.addCleanup(first.host.end)
        second = servers.join(first, "second")
        self.addCleanup(second.host.end)
        second.agent = True
        second.start().with_node()
        runs = start_pod(first, second.host)
        [gone] = [each["id"] for each in servers.servers(first) if each["apiAddress"].startswith(second.host.address + ":")]
        self.assertTrue(runs())
        eventually(lambda: first.api.delete("/mk/v1/servers/" + gone))
        self.assertEqual(second.server.wait(30), 1)
        second.begin()
        self.assertEqual(second.server.wait(60), 1)
        self.assertFalse(runs(), tail(second.log))
