"""A file system that does not answer delays only the pods that use it. It is a FUSE mount that nobody serves."""

import os
import sys
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

PODS = "/api/v1/namespaces/default/pods"
MOUNT = """
import ctypes, os, signal, sys
options = b"fd=%d,rootmode=40000,user_id=0,group_id=0" % os.open("/dev/fuse", os.O_RDWR)
assert ctypes.CDLL(None).mount(b"nas", sys.argv[1].encode(), b"fuse", 0, options) == 0
signal.pause()
"""


@fixture.for_machines(os.path.exists("/dev/fuse"), "FUSE")
class HangingFileSystem(unittest.TestCase):
    def test_other_pods_start_and_mk_stops(self):
        cluster = Cluster(fixture.lab, "hanging").with_clock()
        self.addCleanup(cluster.host.end)
        api, folder = cluster.start().with_node().api, "/run/nas"
        cluster.host.run("mkdir", folder)
        nas = cluster.host.start(cluster.host.folder + "/nas.log", sys.executable, "-c", MOUNT, folder)
        self.addCleanup(nas.kill)
        eventually(lambda: folder in cluster.host.run("cat", "/proc/mounts").stdout)
        eventually(lambda: api.get("/api/v1/namespaces/default/serviceaccounts/default"))
        for number in range(20):  # the pool has 16 threads
            api.create(PODS, fixture.pod(f"nas-{number}", volumeMounts=[{"name": "v", "mountPath": "/v"}], spec={
                "volumes": [{"name": "v", "hostPath": {"path": folder + "/films", "type": "Directory"}}]}))
        api.create(PODS, fixture.pod("other"))
        eventually(lambda: must_be_ready(cluster.pod("default", "other")), 60, "the pod without the volume")
        eventually(lambda: "started" in api.request("GET", PODS + "/other/log").text)
        self.assertEqual(cluster.stop(), 0)

        cluster.start()
        events = "/api/v1/namespaces/default/events?fieldSelector=reason%3DFailedMount,involvedObject.name%3Dnas-0"

        def is_reported():
            cluster.clock.advance(15)
            return "does not answer" in cluster.api.get(events)["items"][0]["message"]

        eventually(is_reported, 60, "FailedMount")
