"""With another data directory than /var/lib/mk, the Secrets in a pod's environment do not reach the disk."""

import os
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import for_machines, pod
from lab.wait import eventually

OTHER = os.environ.get("MK_OTHER_RELEASE")
CORE, PASSWORD = "/api/v1/namespaces/default", "f3a9c1d7e5b2-in-clear-text"


class SecretInEnvironment(unittest.TestCase):
    def start(self, program, runtime="runc"):
        self.cluster = Cluster(fixture.lab, "elsewhere", flags=("--secrets-encryption", "--offline-state", "none",
                                                                "--default-runtime", runtime))
        self.addCleanup(self.cluster.host.end)
        self.cluster.host.prepare_for_crun()
        self.cluster.mk = program
        api = self.cluster.start().with_node().api
        api.create(CORE + "/secrets", {"metadata": {"name": "db"}, "stringData": {"PASSWORD": PASSWORD}})
        command = ["sh", "-c", "trap exit TERM; until [ -e /tmp/end ]; do sleep 0.2; done; exit 7"]
        eventually(lambda: api.create(CORE + "/pods", pod("db", command, envFrom=[{"secretRef": {"name": "db"}}])))
        eventually(lambda: must_be_ready(self.cluster.pod("default", "db")), 60, "the pod")

    def files_with_secret(self, directory):
        return self.cluster.host.run("find", directory, "-xdev", "-type", "f", "-exec", "grep", "-l", PASSWORD, "{}", "+",
                                     check=False).stdout.split()

    def assert_only_in_memory(self):
        eventually(lambda: PASSWORD in self.cluster.exec("default", "db", "env").stdout, 30, "a command in the pod")
        self.assertEqual(self.files_with_secret(self.cluster.data), [])
        self.assertTrue(self.files_with_secret("/run/mk"))
        self.assertEqual(self.cluster.host.run("sh", "-c", "stat -c %a:%u /run/mk/agent-*").stdout, "700:0\n")

    def assert_gone_with_the_pod(self):
        self.cluster.api.delete(CORE + "/pods/db")
        eventually(lambda: not self.files_with_secret("/run/mk"), 60, "the removal of the pod's files")


class NewNode(SecretInEnvironment):
    def test_the_secret_is_only_in_memory(self):
        self.start(fixture.lab.mk)
        self.assert_only_in_memory()
        self.assert_gone_with_the_pod()


@for_machines(OTHER, "another release, named by MK_OTHER_RELEASE")
class UpgradedNode(SecretInEnvironment):
    def container(self):
        return self.cluster.pod("default", "db")["status"]["containerStatuses"][0]

    def upgrade(self, runtime):
        self.start(OTHER, runtime)
        before = self.container()["containerID"]
        self.cluster.stop()
        self.cluster.mk = fixture.lab.mk
        self.cluster.start()
        self.assert_only_in_memory()
        self.assertEqual(self.container()["containerID"], before)
        self.cluster.exec("default", "db", "touch", "/tmp/end")
        eventually(lambda: self.container()["restartCount"] == 1 and self.container()["ready"], 60, "the next container")
        self.assertEqual(self.container()["lastState"]["terminated"]["exitCode"], 7)
        self.assert_only_in_memory()
        self.assert_gone_with_the_pod()

    def test_a_running_pod_of_runc_survives(self):
        self.upgrade("runc")

    def test_a_running_pod_of_crun_survives(self):
        self.upgrade("crun")
