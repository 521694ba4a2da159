"""Containers that behave badly harm nobody but themselves, whatever they do."""

import os
import subprocess
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import CONTROLLERS, container, for_machines, pod
from lab.wait import eventually

PIDS = 200


class BadContainers(unittest.TestCase):
    """On a node of their own, which limits how many processes a pod may have."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "madhouse", flags=["--kubelet-arg", f"pod-max-pids={PIDS}"])
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()

    def setUp(self):
        self.api, self.space = self.cluster.api, self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.addCleanup(lambda: self.api.request("DELETE", self.core))

    def start(self, name, command=None, **more):
        self.api.create(self.core + "/pods", pod(name, command and ["/bin/sh", "-c", command], **more))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name} ready")

    def status(self, name):
        return self.cluster.pod(self.space, name)["status"]["containerStatuses"][0]

    def remove(self, name, seconds=40):
        self.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, seconds, f"pod {name} gone")

    def memory(self):
        """Of mk, in MiB."""
        with open(f"/proc/{self.cluster.server.find()}/status", encoding="ascii") as opened:
            return next(int(line.split()[1]) for line in opened if line.startswith("RssAnon")) // 1024

    def test_a_line_of_a_hundred_megabytes(self):
        before = self.memory()
        self.start("p", "head -c 100000000 /dev/zero | tr '\\0' x; echo; echo after; exec /bin/serve")
        tail = lambda: self.api.request("GET", f"{self.core}/pods/p/log?tailLines=2&limitBytes=100000").text  # noqa: E731
        eventually(lambda: tail().endswith("after\nstarted\n"), 60, "the end of the log")
        self.assertLess(self.memory() - before, 40)
        uid = self.cluster.pod(self.space, "p")["metadata"]["uid"]
        folder = f"{self.cluster.data}/agent/log/pods/{self.space}_p_{uid}/main"
        self.assertLess(sum(os.path.getsize(os.path.join(folder, name)) for name in os.listdir(folder)), 60 << 20)

    def test_forks_without_end(self):
        # A shell that may not fork ends: others go on, and the first one does not try.
        self.start("bomb", "bomb() { while true; do bomb & done; }; bomb 2>/dev/null & exec sleep 1000")
        self.start("neighbour")
        count = int(self.cluster.host.run("sh", "-c", "ls /proc | grep -c '^[0-9]'").stdout)
        self.assertLess(count, 2 * PIDS)
        self.remove("bomb")

    def test_an_exec_that_nobody_reads(self):
        self.start("p")
        words = [self.cluster.lab.mk, "kubectl", "-n", self.space, "exec", "p", "--", "yes"]
        with subprocess.Popen(words, stdout=subprocess.PIPE,
                              env=dict(os.environ, KUBECONFIG=self.cluster.kubeconfig)) as never_read:
            before = self.memory()
            look = "grep wchar /proc/$(pidof yes)/io"
            written = lambda: self.cluster.exec(self.space, "p", "sh", "-c", look).stdout  # noqa: E731
            eventually(lambda: written() == written(), 20, "the program held up")
            self.assertLess(self.memory() - before, 20)
            self.assertEqual(self.cluster.exec(self.space, "p", "hostname").stdout, "p\n")
            never_read.kill()
        gone = lambda: "yes" not in self.cluster.exec(self.space, "p", "ps", "-o", "comm").stdout.split()  # noqa: E731
        eventually(gone, 20, "the program's end")

    def test_a_container_that_dies_during_its_hooks(self):
        hook = {"exec": {"command": ["sleep", "1000"]}}
        self.api.create(self.core + "/pods", pod("starting", ["/bin/sh", "-c", "sleep 1; exit 3"],
                                                 lifecycle={"postStart": hook}))
        eventually(lambda: self.status("starting")["restartCount"] >= 1, 40, "the next start")
        self.start("stopping", "trap '' TERM; while ! test -e /tmp/die; do sleep 0.1; done; exit 4",
                   lifecycle={"preStop": {"exec": {"command": ["/bin/sh", "-c", "touch /tmp/die; sleep 1000"]}}},
                   spec={"terminationGracePeriodSeconds": 1000})
        self.remove("stopping")  # its hook died with it, so there is nothing to wait for
        self.remove("starting")

    def test_a_pod_of_many_containers_that_all_end_at_once(self):
        body = pod("p", ["/bin/sh", "-c", "sleep 1"], spec={"restartPolicy": "Never"})
        body["spec"]["containers"] += [{**container(["/bin/sh", "-c", f"sleep 1; exit {code}"]), "name": f"c{code}"}
                                       for code in range(1, 10)]
        self.api.create(self.core + "/pods", body)
        ended = lambda: self.cluster.pod(self.space, "p")["status"]["phase"] == "Failed"  # noqa: E731
        eventually(ended, 60, "the pod's end")
        codes = {each["name"]: each["state"]["terminated"]["exitCode"]
                 for each in self.cluster.pod(self.space, "p")["status"]["containerStatuses"]}
        self.assertEqual(codes, {"main": 0, **{f"c{code}": code for code in range(1, 10)}})


class PoorNode(unittest.TestCase):
    @for_machines(os.path.isdir("/sys/fs/cgroup/pids"), CONTROLLERS)
    def test_a_missing_cgroup_controller(self):
        cluster = Cluster(fixture.lab, "poor")
        self.addCleanup(cluster.host.end)
        cluster.host.run("umount", "/sys/fs/cgroup/pids")
        cluster.start().with_node()
        space = cluster.namespace()
        path = f"/api/v1/namespaces/{space}/pods"
        cluster.api.create(path, pod("p", resources={"limits": {"memory": "64Mi", "cpu": "100m"}}))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "the pod ready")
        self.assertIn("pids", cluster.wait_finding("LimitsIgnored")["what"])
        cluster.api.delete(path + "/p")
        eventually(lambda: cluster.api.request("GET", path + "/p").status == 404, 40, "the pod gone")
