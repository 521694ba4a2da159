"""The node below its pods: OCI runtimes by RuntimeClass, UDP ports that change hands, trees of cgroups, huge pages."""

import os
import socket
import sys
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import KERNEL, for_machines, pod
from lab.laboratory import TOOLS
from lab.wait import eventually

CLASSES = "/apis/node.k8s.io/v1/runtimeclasses"
HUGE_PAGES = "/sys/kernel/mm/hugepages/hugepages-2048kB/nr_hugepages"


class NodeRuntime(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "runner")
        cls.addClassCleanup(cls.cluster.host.end)
        program = os.path.join(cls.cluster.host.folder, "told")
        cls.told = program + ".log"
        with open(program, "w", encoding="ascii") as out:
            out.write(f'#!/bin/sh\necho "$@" >> {cls.told}\nexec runc "$@"\n')
        os.chmod(program, 0o755)
        cls.cluster.flags = ["--runtime-handler", f"told={program}"]
        cls.cluster.start().with_node()
        cls.api = cls.cluster.api

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.addCleanup(lambda: self.api.request("DELETE", self.core))

    def run_pod(self, body):
        name = body["metadata"]["name"]
        self.api.create(self.core + "/pods", body)
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name} ready")

    def remove_pod(self, name):
        self.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, 40, f"pod {name} gone")

    def test_a_class_chooses_the_runtime(self):
        self.api.create(CLASSES, {"metadata": {"name": "told"}, "handler": "told"})
        self.addCleanup(self.api.delete, CLASSES + "/told")
        self.run_pod(pod("p", spec={"runtimeClassName": "told"}))
        with open(self.told, encoding="utf-8") as log:
            self.assertIn(" create ", log.read())
        self.assertEqual(self.cluster.exec(self.space, "p", "hostname").stdout.strip(), "p")
        self.remove_pod("p")

    def failure(self, body):
        self.api.create(self.core + "/pods", body)
        name = body["metadata"]["name"]

        def message():
            events = self.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3D{name}")["items"]
            return next(each["message"] for each in events if each["reason"] == "FailedCreatePodSandBox")

        return eventually(message, 20, "the event")

    def test_a_handler_that_the_node_does_not_have_is_refused(self):
        self.api.create(CLASSES, {"metadata": {"name": "nobody"}, "handler": "nobody"})
        self.addCleanup(self.api.delete, CLASSES + "/nobody")
        self.assertIn('no runtime for "nobody" is configured', self.failure(pod("p", spec={"runtimeClassName": "nobody"})))

    def test_a_missing_default_runtime_stops_new_pods_until_it_is_installed(self):
        cluster = Cluster(fixture.lab, "jetson").start().with_node()
        self.addCleanup(cluster.host.end)
        space = cluster.namespace()
        pods = f"/api/v1/namespaces/{space}/pods"
        cluster.api.create(pods, pod("old"))
        eventually(lambda: must_be_ready(cluster.pod(space, "old")), 40, "the old pod")
        cluster.kill()
        cluster.flags = ["--default-runtime", "nvidia-experimental"]
        cluster.start()
        cluster.api.create(pods, pod("new"))
        eventually(lambda: "nvidia-container-runtime-experimental is not installed" in str(cluster.pod(space, "new")["status"]),
                   20, "the cause in the status")
        events = "/api/v1/events?fieldSelector=reason%3DDefaultRuntimeMissing"
        eventually(lambda: cluster.api.get(events)["items"], 20, "the node's event")

        program = "/usr/local/nvidia/toolkit/nvidia-container-runtime-experimental"
        cluster.host.run("sh", "-ec", 'mount -t tmpfs none /usr/local; mkdir -p "${0%/*}"; printf %s "$1" > "$0"; chmod +x "$0"',
                         program, '#!/bin/sh\necho "$*" >> /run/runtime.log\nexec runc "$@"\n')
        cluster.api.create(pods, pod("named", spec={"runtimeClassName": "nvidia-experimental"}))
        for name in ("named", "new", "old"):
            eventually(lambda name=name: must_be_ready(cluster.pod(space, name)), 40, f"pod {name}")
        self.assertEqual(cluster.host.run("cat", "/run/runtime.log").stdout.count(" create "), 2)
        self.assertEqual(cluster.pod(space, "old")["status"]["containerStatuses"][0]["restartCount"], 0)
        self.assertTrue(cluster.is_ready(cluster.host.name))

    def ids(self, name):
        return self.cluster.exec(self.space, name, "cat", "/proc/self/uid_map").stdout.split()

    @for_machines(KERNEL >= (6, 3), "Linux 6.3, which maps the users of a tmpfs")
    def test_a_pod_may_have_users_of_its_own(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "words"}, "data": {"word": "hello"}})
        volumes = [{"name": "room", "emptyDir": {}}, {"name": "memory", "emptyDir": {"medium": "Memory"}},
                   {"name": "words", "configMap": {"name": "words", "defaultMode": 0o400}},
                   {"name": "image", "image": {"reference": TOOLS, "pullPolicy": "Never"}}]
        mounts = [{"name": each["name"], "mountPath": "/" + each["name"]} for each in volumes]
        write = "echo it > /room/file && echo it > /memory/file && echo heard > /dev/stderr && exec /bin/serve"
        self.run_pod(pod("p", ["/bin/sh", "-c", write], volumeMounts=mounts, spec={"hostUsers": False, "volumes": volumes}))
        first, host, count = self.ids("p")
        self.assertEqual((first, count), ("0", "65536"))
        self.assertGreaterEqual(int(host), 65536)
        # Root there owns what is root's on disk: the image, volumes, its own file system; on the node it is nobody.
        owners = "stat -c %u /bin/busybox /room/file /memory/file /words/..data/word /image/bin/busybox /etc/hosts /"
        self.assertEqual(self.cluster.exec(self.space, "p", "sh", "-c", owners).stdout.split(), ["0"] * 7)
        self.assertEqual(self.cluster.exec(self.space, "p", "cat", "/words/word").stdout, "hello")
        self.assertEqual(self.cluster.exec(self.space, "p", "hostname").stdout, "p\n")
        seen = self.cluster.host.run("sh", "-c", "stat -c '%u %N' /proc/[0-9]*/exe 2>/dev/null || true").stdout
        self.assertIn(host + " ", seen)
        self.assertIn("heard", self.api.request("GET", f"{self.core}/pods/p/log").text)
        self.run_pod(pod("q", spec={"hostUsers": False, "shareProcessNamespace": True}))
        self.assertNotEqual(self.ids("q")[1], host)
        self.assertIn("pause", self.cluster.exec(self.space, "q", "ps").stdout)
        self.cluster.kill()
        self.cluster.start()
        type(self).api = self.cluster.api
        # The API answers a little before the kubelet does.
        self.assertEqual(eventually(lambda: self.ids("p")[1], 20, "the node answers again"), host)
        self.remove_pod("p")
        self.remove_pod("q")

    def test_a_udp_port_of_the_node_follows_its_pod(self):
        def serve(name):
            body = pod(name)
            body["spec"]["containers"][0]["ports"] = [{"containerPort": 5000, "hostPort": 5999, "protocol": "UDP"}]
            self.run_pod(body)
            host = self.cluster.host

            def found():  # a moment after it is Running, the process may not have its program yet
                seen = host.run("busybox", "ps", "-o", "pid,args").stdout.splitlines()
                return next((line.split()[0] for line in seen if "sleep 100000" in line), None)

            inside = eventually(found, 10, "the pod's process")
            # The image has no UDP server, so one of the host serves in the pod's network; it ends with the host.
            text = "import socket; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(('', 5000))\n" \
                   f"while True: s.sendto(b'{name}', s.recvfrom(100)[1])"
            host.start(os.path.join(host.folder, name + ".log"), "nsenter", "-t", inside, "-n", sys.executable, "-c", text)

        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.bind(("10.99.0.1", 0))  # one flow for the kernel, whoever answers
            client.settimeout(0.3)

            def answer():
                client.sendto(b"who\n", (self.cluster.host.address, 5999))
                try:
                    return client.recv(100).decode().strip()
                except OSError:
                    return None

            self.assertIsNone(answer())  # remembered as one that goes nowhere
            for name in ("first", "second"):
                serve(name)
                eventually(lambda: answer() == name, 10, f"an answer of {name}")  # noqa: B023
                self.remove_pod(name)


class OneTree(unittest.TestCase):
    """cgroup v2 alone, with the controllers that this machine has left for it (maybe none but hugetlb)."""

    def test_pods_run_on_cgroup_v2(self):
        cluster = Cluster(fixture.lab, "onetree")
        self.addCleanup(cluster.host.end)
        cluster.host.run("sh", "-c", "umount /sys/fs/cgroup/* 2>/dev/null; umount -l /sys/fs/cgroup; "
                                     "mount -t cgroup2 none /sys/fs/cgroup")
        controllers = cluster.host.run("cat", "/sys/fs/cgroup/cgroup.controllers").stdout.split()
        cluster.start().with_node()
        space = cluster.namespace()
        path = f"/api/v1/namespaces/{space}/pods"
        cluster.api.create(path, pod("p", resources={"limits": {"memory": "64Mi", "cpu": "500m"}}))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "the pod")
        body = cluster.pod(space, "p")
        group = f"/sys/fs/cgroup{cluster.host.cgroup}/kubepods/pod{body['metadata']['uid']}"
        self.assertIn("cgroup.procs", cluster.host.run("ls", group).stdout)
        if "memory" in controllers:
            self.assertEqual(cluster.host.run("cat", group + "/memory.max").stdout.strip(), str(64 << 20))
        # The top of the tree, as the container sees it, is its own group: there programs look for their limits.
        self.assertEqual(cluster.exec(space, "p", "grep", "^0:", "/proc/self/cgroup").stdout, "0::/\n")
        cluster.api.delete(f"{path}/p")
        eventually(lambda: cluster.host.run("ls", group, check=False).stdout == "", 40, "the group gone")


@for_machines(os.path.exists(HUGE_PAGES), "huge pages of 2 MiB")
class HugePages(unittest.TestCase):
    def setUp(self):
        with open(HUGE_PAGES, encoding="ascii") as file:
            before = int(file.read())
        self.addCleanup(self.set_aside, before)
        if self.set_aside(before + 4) < before + 4:
            self.skipTest("this machine's memory has no room for four huge pages")

    def set_aside(self, count):
        with open(HUGE_PAGES, "w", encoding="ascii") as file:
            file.write(str(count))
        with open(HUGE_PAGES, encoding="ascii") as file:
            return int(file.read())

    def test_pods_get_the_huge_pages_they_ask_for(self):
        cluster = Cluster(fixture.lab, "huge").start().with_node()
        self.addCleanup(cluster.host.end)
        space = cluster.namespace()
        path = f"/api/v1/namespaces/{space}/pods"
        limits = {"limits": {"memory": "16Mi", "hugepages-2Mi": "4Mi"}}
        volume = {"name": "pages", "emptyDir": {"medium": "HugePages"}}
        cluster.api.create(path, pod("p", resources=limits, spec={"volumes": [volume]},
                                     volumeMounts=[{"name": "pages", "mountPath": "/pages"}]))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "the pod")
        mounts = cluster.exec(space, "p", "grep", " /pages ", "/proc/mounts").stdout
        self.assertIn("hugetlbfs", mounts)
        self.assertIn("pagesize=2M", mounts)
        cluster.api.create(path, pod("greedy", resources={"limits": {"memory": "16Mi", "hugepages-2Mi": "1Gi"}}))
        reason = lambda: cluster.pod(space, "greedy")["status"]["conditions"][0]["message"]  # noqa: E731
        eventually(lambda: "Insufficient hugepages-2Mi" in reason(), 20, "why the second pod waits")
