"""An agent's heartbeat, and the connections that rely on it."""

import os
import re
import unittest

from lab import fixture
from lab.cluster import Agent, Cluster, tail
from lab.fixture import long, pod
from lab.wait import eventually

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/"
TUNNEL, DIRECT = "reaches this node through a tunnel", "needs no tunnel"


def connections(host, side="dport", peer=None):
    """The established connections to the API, with their timers."""
    wanted = f"{side} = :6443" + (f" and dst {peer}" if peer else "")
    return host.run("ss", "-Hton", "state", "established", wanted).stdout.splitlines()


def expect_two_connections(host):
    """The agent's offer of a tunnel has a third connection for a moment."""
    def check():
        found = connections(host)
        assert len(found) == 2, found
        return True

    eventually(check, 20, "two connections")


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
        expect_two_connections(host)
        eventually(lambda: all("min" in each for each in connections(cluster.host, "sport", host.address)), 20,
                   "the server's keep-alive timers of minutes")
        cluster.stop()
        cluster.start()
        cluster.api.patch("merge", core + "/configmaps/c99", {"data": {"c99": "new"}})
        eventually(lambda: cluster.exec(space, "p", "cat", "/all/c99").stdout == "new", 60, "the update after a restart")

    def test_a_reachable_agent_keeps_no_tunnel_after_a_restart(self):
        cluster = Cluster(fixture.lab, "direct", agent=False)
        self.addCleanup(cluster.host.end)
        host = fixture.lab.host("blocked")
        self.addCleanup(host.end)
        agent = Agent(cluster.start(), host, ["--debug"])

        def start_and_await_decision():
            agent.start()
            return eventually(lambda: re.search(f"{TUNNEL}|{DIRECT}", tail(agent.log, 1000)), 30, "a server's decision")[0]

        rule = ("INPUT", "-i", "eth0", "-p", "tcp", "--dport", "10250", "-j", "REJECT")
        host.run("iptables", "-A", *rule)
        self.assertEqual(start_and_await_decision(), TUNNEL)
        agent.process.stop()
        os.remove(agent.log)
        host.run("iptables", "-D", *rule)
        self.assertEqual(start_and_await_decision(), DIRECT)
        self.assertEqual(cluster.api.request("GET", f"/api/v1/nodes/{host.name}/proxy/healthz").text, "ok")
        expect_two_connections(host)

    @long
    def test_a_failed_heartbeat_ends_the_dead_connection_of_the_watches(self):
        cluster = Cluster(fixture.lab, "probed", agent=False)
        host = self.join(cluster)
        expect_two_connections(host)
        cluster.host.unplug()
        eventually(lambda: not connections(host), 60, "the end of both connections")
