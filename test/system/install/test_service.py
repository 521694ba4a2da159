"""mk as a service: what it tells the service manager, and what becomes of pods when the machine goes down."""

import os
import socket
import unittest

from lab import fixture
from lab.cluster import Cluster, is_ready, must_be_ready
from lab.fixture import pod
from lab.wait import eventually


class Service(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "serviced")
        self.addCleanup(self.cluster.host.end)
        self.notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.notices.close)
        self.notices.settimeout(60)
        path = os.path.join(self.cluster.host.folder, "notify")
        self.notices.bind(path)
        self.environment = {**os.environ, "NOTIFY_SOCKET": path, "WATCHDOG_USEC": "600000000"}

    def start(self, *flags):
        self.cluster.server = self.cluster.host.start(
            self.cluster.log, *self.cluster.server_words(), *flags, environment=self.environment)

    def expect(self, *notices):
        """These come in this order; others may stand between them."""
        for each in notices:
            while not self.notices.recv(4096).startswith(each):
                pass

    def run_pod(self, name, script, **spec):
        made = pod(name, ["/bin/sh", "-c", script], spec=spec)
        self.cluster.api.create(f"/api/v1/namespaces/{self.space}/pods", made)
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name} ready")

    def stop_pods(self):
        return self.cluster.host.run(fixture.lab.mk, "stop-pods", "--data-dir", self.cluster.data, "--root-cgroup",
                                     self.cluster.host.cgroup, "--config", "/nonexistent")

    def test_pods_end_in_their_grace_period_and_come_back(self):
        self.start()
        self.cluster.wait_started().with_node()
        self.space = self.cluster.namespace()
        self.expect(b"WATCHDOG=1", b"STATUS=node " + self.cluster.host.name.encode(), b"READY=1")
        folder = os.path.join(self.cluster.host.folder, "shared")
        os.makedirs(folder)
        volume = {"volumes": [{"name": "out", "hostPath": {"path": folder}}]}
        polite = "trap 'sleep 1; echo ended > /out/polite; exit' TERM; env > /out/environment; while :; do sleep 0.1; done"
        stubborn = "trap '' TERM; while :; do sleep 0.1; done"
        made = pod("polite", ["/bin/sh", "-c", polite], spec=volume, volumeMounts=[{"name": "out", "mountPath": "/out"}],
                   lifecycle={"preStop": {"exec": {"command": ["touch", "/out/hook"]}}})
        self.cluster.api.create(f"/api/v1/namespaces/{self.space}/pods", made)
        self.run_pod("stubborn", stubborn, terminationGracePeriodSeconds=2)
        eventually(lambda: is_ready(self.cluster.pod(self.space, "polite")), 40, "the polite pod ready")
        with open(folder + "/environment", encoding="utf-8") as told:
            self.assertNotIn("NOTIFY_SOCKET", told.read())
        self.assertEqual(self.cluster.stop(), 0)
        self.expect(b"STOPPING=1")
        self.assertFalse(os.path.exists(folder + "/polite"), "a stopped mk leaves its pods running")
        self.stop_pods()
        self.assertTrue(os.path.exists(folder + "/polite"))
        self.assertTrue(os.path.exists(folder + "/hook"))
        running = self.cluster.host.run("busybox", "ps", "-o", "args").stdout
        self.assertNotIn("trap", running)
        self.assertNotIn("mk-supervisor", running)
        self.cluster.start()
        for name in ("polite", "stubborn"):
            eventually(lambda which=name: self.restarted(which), 60, f"pod {name} to run again")

    def test_it_tells_that_it_lives_for_as_long_as_it_does(self):
        self.environment["WATCHDOG_USEC"] = "300000"
        self.start()
        self.expect(b"WATCHDOG=1", b"READY=1", b"WATCHDOG=1", b"WATCHDOG=1")

    def test_a_setting_that_never_works_is_told_from_a_failure_that_passes(self):
        self.start("--cluster-cidr", "nonsense")
        self.expect(b"STATUS=--cluster-cidr must be")
        self.assertEqual(eventually(lambda: self.cluster.server.exit_code, 20, "the server's end"), 78)

    def test_a_damaged_file_does_not_end_the_restarts(self):
        self.cluster.agent = False
        self.start()
        self.cluster.wait_started().stop()
        os.remove(self.cluster.data + "/server/key-copies")
        with open(self.cluster.data + "/server/server-id", "w", encoding="ascii") as out:
            out.write("rubbish")
        self.start()
        self.assertEqual(eventually(lambda: self.cluster.server.exit_code, 20, "the server's end"), 1)

    def restarted(self, name):
        found = self.cluster.pod(self.space, name)
        return is_ready(found) and found["status"]["containerStatuses"][0]["restartCount"] == 1
