"""A pod that has ended keeps only its status and its logs."""

import os
import re
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.laboratory import tools_image
from lab.manual import shell
from lab.wait import eventually
from oci_image import write_tarball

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

    def test_a_reboot_without_a_server_repeats_no_work_and_keeps_a_pushed_image(self):
        cluster = Cluster(fixture.lab, "away").start().with_node()
        self.addCleanup(cluster.host.end)
        collects_all = ("image-gc-high-threshold=1", "image-gc-low-threshold=0", "minimum-image-ttl-duration=1s")
        agent = cluster.join(flags=[word for each in collects_all for word in ("--kubelet-arg", each)])
        self.addCleanup(agent.host.end)
        write_tarball(cluster.host.folder + "/web.tar", [tools_image("example.com/web:1", b"web")])
        shell(cluster, "mk images push web.tar")
        marks = Path(agent.host.folder, "marks")
        marks.mkdir()
        for name, policy, work, image in (
                ("pay", "OnFailure", "until [ -e /marks/go ]; do sleep 1; done", {}),
                ("web", "Always", "exec serve", {"image": "example.com/web:1", "imagePullPolicy": "IfNotPresent"})):
            spec = {"restartPolicy": policy, "nodeName": agent.host.name,
                    "volumes": [{"name": "marks", "hostPath": {"path": str(marks)}}]}
            cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod(
                name, ["sh", "-c", f"echo run >> /marks/{name}; {work}"], None, spec,
                volumeMounts=[{"name": "marks", "mountPath": "/marks"}], **image))
            eventually(lambda name=name: must_be_ready(cluster.pod("default", name)), 60, name)
        token = cluster.token()
        cluster.token = lambda: token
        cluster.stop()
        (marks / "go").touch()
        eventually(lambda: list(Path(agent.data).glob("agent/log/pods/default_pay_*/.status")), 30, "the exit record")
        agent.process.stop()
        agent.host.reboot(fixture.lab)
        agent.start()
        eventually(lambda: (marks / "web").read_text() == "run\n" * 2, 90, "the second start of the pushed image")
        cluster.start()
        eventually(lambda: cluster.pod("default", "pay")["status"]["phase"] == "Succeeded", 90, "the report of the end")
        self.assertEqual((marks / "pay").read_text(), "run\n")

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
