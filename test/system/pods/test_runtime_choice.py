"""Packages such as Docker's add and remove runc while pods run."""

import os
import shutil

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import pod
from lab.wait import eventually

ENDS_WHEN_TOLD = ["sh", "-c", "trap exit TERM; until [ -e /tmp/end ]; do sleep 0.2; done"]


class RuntimeChoice(fixture.PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "runtimes")
        host = cls.cluster.host
        cls.addClassCleanup(host.end)
        host.prepare_for_crun()
        host.hide("runc")
        cls.runc = os.path.join(host.folder, "programs", "runc")
        os.mkdir(os.path.dirname(cls.runc))
        cls.cluster.environment = lambda: {**os.environ, "PATH": os.path.dirname(cls.runc) + ":" + os.environ["PATH"],
                                           "MK_PREFER_BUNDLED_BIN": "false"}
        cls.cluster.start().with_node()

    def setUp(self):
        """The namespace needs no cleanup, because the cluster ends with the test."""
        self.api, self.namespace = self.cluster.api, self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.namespace}"

    def run_pod(self, name):
        """Returns the runtime that created its container, by the name of the runtime's state file."""
        started = self.start(pod(name, ENDS_WHEN_TOLD, resources={"requests": {"cpu": "10m"}}))
        container = started["status"]["containerStatuses"][0]["containerID"].split("://")[1]
        state = self.cluster.host.run("ls", f"{self.cluster.data}/agent/run/runc/{container}").stdout
        return "runc" if "state.json" in state else "crun"

    def restart(self):
        self.cluster.stop()
        self.cluster.start()
        self.api = self.cluster.api

    def container(self, name):
        return self.read(name)["status"]["containerStatuses"][0]

    def assert_usable(self, name, cpu):
        eventually(lambda: self.shell(name, "echo there") == "there", 20, f"exec in {name}")
        change = '{"spec":{"containers":[{"name":"main","resources":{"requests":{"cpu":"%s"}}}]}}' % cpu
        self.cluster.mk_kubectl("-n", self.namespace, "patch", "pod", name, "--subresource=resize", "-p", change)
        eventually(lambda: self.container(name)["resources"]["requests"]["cpu"] == cpu, 20, f"the resize of {name}")

    def test_a_pod_keeps_the_runtime_that_created_it(self):
        self.assertEqual(self.run_pod("before"), "crun")
        shutil.copy(shutil.which("runc"), self.runc)
        self.restart()
        self.assertEqual(self.run_pod("during"), "runc")
        self.assert_usable("before", "20m")

        os.remove(self.runc)
        self.assertEqual(self.run_pod("after"), "crun")
        self.assert_usable("during", "20m")
        self.restart()
        self.assert_usable("during", "30m")
        self.shell("during", "touch /tmp/end", check=False)
        eventually(lambda: (now := self.container("during"))["restartCount"] == 1 and now["ready"], 30, "its restart")
        self.remove("during")
        self.assertEqual(self.container("before")["restartCount"], 0)
