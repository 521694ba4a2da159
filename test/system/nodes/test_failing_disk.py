"""A node whose data directory cannot be written says so, and gets no pods."""

import unittest

from lab import fixture
from lab.cluster import Agent, Cluster, tail
from lab.fixture import long, pod
from lab.wait import eventually


class FailingDisk(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "sound", agent=False).start()
        self.addCleanup(self.cluster.host.end)
        self.host = fixture.lab.host("failing", Cluster.HOST)
        self.addCleanup(self.host.end)
        self.host.keep("4")
        self.agent = Agent(self.cluster, self.host, [])
        self.shell('truncate -s 600M "$0.img"; mkfs.ext4 -q "$0.img"; mount -m -o loop,errors=remount-ro "$0.img" "$0"')
        self.agent.start()
        self.cluster.wait_ready(self.host.name)
        # The Node can be Ready while the kubelet still creates its sockets, and a start that fails has another message.
        eventually(lambda: "node started" in tail(self.agent.log, 10000), 30, "the end of the agent's start")
        self.node = f"/api/v1/nodes/{self.host.name}"

    def shell(self, script):
        self.host.run("sh", "-ec", script, self.agent.data)

    def test_a_node_with_a_read_only_disk_gets_no_pod_until_it_recovers(self):
        self.shell('mount --rbind "$0/agent" "$0/agent"; mount -o remount,bind,ro "$0/agent"; test ! -w "$0/agent"')
        self.assertIn("cannot be written: Read-only file system", self.cluster.wait_finding("NotReady")["what"])
        eventually(lambda: self.cluster.api.get(self.node)["spec"].get("taints"))
        space = self.cluster.namespace()
        self.cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod("new"))
        eventually(lambda: self.cluster.pod(space, "new")["status"]["conditions"][0]["reason"] == "Unschedulable")
        self.shell('mount -o remount,bind,rw "$0/agent"')
        eventually(lambda: self.cluster.pod(space, "new")["spec"].get("nodeName"))

    @long
    def test_a_file_system_that_has_aborted_is_reported(self):
        self.shell('mount -o remount,abort "$0" || true')
        self.cluster.api.patch("merge", self.node, {"metadata": {"labels": {"to-save": "true"}}})
        self.assertIn("cannot be written", self.cluster.wait_finding("NotReady", seconds=90)["what"])
