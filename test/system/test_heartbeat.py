"""An agent's heartbeat, and the connections that rely on it."""

import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import long, pod
from lab.wait import eventually

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/"


def connections(host, side="dport", peer=None):
    """The established connections to the API, with their timers."""
    wanted = f"{side} = :6443" + (f" and dst {peer}" if peer else "")
    return host.run("ss", "-Hton", "state", "established", wanted).stdout.splitlines()


class Heartbeat(unittest.TestCase):
    def join(self, cluster, *flags):
        self.addCleanup(cluster.host.end)
        agent = cluster.start().join("quiet", flags)
        self.addCleanup(agent.host.end)
        return agent.host

    def test_a_slow_heartbeat_renews_a_long_lease(self):
        cluster = Cluster(fixture.lab, "metered", agent=False).with_clock()
        path = LEASES + self.join(cluster, "--heartbeat-seconds", "20").name
        first = eventually(lambda: cluster.api.get(path), 20, "the Lease")["spec"]
        cluster.clock.hurry(lambda: cluster.api.get(path)["spec"]["renewTime"] != first["renewTime"], 30, "a renewal")
        self.assertEqual(cluster.api.get(path)["spec"]["leaseDurationSeconds"], 80)

    def test_an_agent_has_one_connection_for_its_watches_and_one_for_its_heartbeat(self):
        cluster = Cluster(fixture.lab, "shared", agent=False)
        host = self.join(cluster)
        space = cluster.namespace()
        core, names = f"/api/v1/namespaces/{space}", [f"c{number}" for number in range(100)]
        for name in names:
            cluster.api.create(core + "/configmaps", {"metadata": {"name": name}, "data": {name: "old"}})
        volume = {"name": "all", "projected": {"sources": [{"configMap": {"name": name}} for name in names]}}
        cluster.api.create(core + "/pods", pod("p", spec={"volumes": [volume]},
                                               volumeMounts=[{"name": "all", "mountPath": "/all"}]))
        eventually(lambda: cluster.pod(space, "p")["status"]["phase"] == "Running", 40, "the pod")
        # The agent's offer of a tunnel has a connection for a moment.
        eventually(lambda: len(connections(host)) == 2, 20, "two connections")
        eventually(lambda: all("min" in each for each in connections(cluster.host, "sport", host.address)), 20,
                   "the server's keep-alive timers of minutes")
        cluster.stop()
        cluster.start()
        cluster.api.patch("merge", core + "/configmaps/c99", {"data": {"c99": "new"}})
        eventually(lambda: cluster.exec(space, "p", "cat", "/all/c99").stdout == "new", 60, "the update after a restart")

    @long
    def test_a_failed_heartbeat_ends_the_dead_connection_of_the_watches(self):
        cluster = Cluster(fixture.lab, "probed", agent=False)
        host = self.join(cluster)
        eventually(lambda: len(connections(host)) == 2, 20, "two connections")
        cluster.host.unplug()
        eventually(lambda: not connections(host), 60, "the end of both connections")
