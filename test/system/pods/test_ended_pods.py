"""A pod that has ended keeps only its status and its logs."""

import os
import re
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

FAILS_ONCE = ("if [ -e /state/ran ]; then echo second; echo all done > /dev/termination-log; "
              "else touch /state/ran; echo first; exit 3; fi")


class EndedPods(unittest.TestCase):
    def begin(self, name):
        self.cluster = Cluster(fixture.lab, name).start().with_node()
        self.host = self.cluster.host
        self.addCleanup(self.host.end)
        self.space = self.cluster.namespace()
        self.pods = f"/api/v1/namespaces/{self.space}/pods"
        job = fixture.pod("job", ["sh", "-c", FAILS_ONCE], volumeMounts=[{"name": "state", "mountPath": "/state"}],
                          spec={"restartPolicy": "OnFailure", "volumes": [{"name": "state", "emptyDir": {}}]})
        uid = self.cluster.api.create(self.pods, job)["metadata"]["uid"]
        eventually(lambda: self.cluster.pod(self.space, "job")["status"]["phase"] == "Succeeded", 60, "the pod's end")

        def only_logs_are_left():
            left = self.find(f"*{uid}*", "/run/mk", "/var/log", self.cluster.data, "/sys/fs/cgroup")
            self.assertEqual([os.path.basename(path) for path in left], [f"{self.space}_job_{uid}"], left)
            return True
        eventually(only_logs_are_left, 20, "the removal of its state and its cgroups")
        return self.cluster.pod(self.space, "job")

    def find(self, name, *places):
        return self.host.run("find", *places, "-name", name, check=False).stdout.split()

    def log(self, query=""):
        def read():
            answer = self.cluster.api.request("GET", f"{self.pods}/job/log{query}")
            return answer.status == 200 and answer.text
        return eventually(read, 60, "the log")

    def test_status_and_logs_outlast_the_containers_a_restart_and_a_reboot(self):
        status = self.begin("ended")["status"]
        [container] = status["containerStatuses"]
        self.assertEqual(container["state"]["terminated"]["message"], "all done\n")
        self.assertEqual(container["lastState"]["terminated"]["exitCode"], 3)
        self.assertEqual(os.listdir(self.cluster.data + "/agent/containers"), [])
        for number, interrupt in enumerate((None, self.cluster.kill, lambda: self.host.reboot(fixture.lab))):
            if interrupt:
                interrupt()
                self.cluster.start()
            self.cluster.api.create(self.pods, fixture.pod(f"next{number}", ["sleep", "1000"]))
            eventually(lambda: must_be_ready(self.cluster.pod(self.space, f"next{number}")), 60, "a new pod")
            self.assertEqual((self.log(), self.log("?previous=true")), ("second\n", "first\n"))
            self.assertEqual(self.cluster.pod(self.space, "job")["status"], status)
        places = ("/var/log", self.cluster.data)
        self.assertTrue(self.find(f"{self.space}_job_*", *places))
        self.cluster.api.delete(self.pods + "/job")
        eventually(lambda: not self.find(f"{self.space}_job_*", *places), 30, "the removal of the logs")

    @fixture.long
    def test_a_small_node_holds_as_many_as_the_cluster_keeps(self):
        """The pods are copies of one that has run. They are stored while the server runs without its node."""
        original = self.begin("many-ended")
        self.cluster.stop()
        self.cluster.agent = False
        self.cluster.start()

        def copy(count):
            api = self.cluster.client()
            for _ in range(count):
                name = f"job-{uuid.uuid4().hex}"
                made = api.create(self.pods, {**original, "metadata": {"name": name}})
                api.replace(f"{self.pods}/{name}/status", {**made, "status": original["status"]})
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(copy, [1560] * 8))
        self.cluster.stop()
        self.cluster.agent = True
        self.cluster.start()
        self.cluster.api.create(self.pods, fixture.pod("next", ["sleep", "1000"]))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "next")), 120, "a new pod")
        self.assertEqual(self.log(), "second\n")
        memory = Path(f"/proc/{self.cluster.server.find()}/status").read_text()
        self.assertLess(int(re.search(r"RssAnon:\s*(\d+)", memory)[1]) >> 10, 256, memory)
