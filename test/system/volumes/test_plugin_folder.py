"""The folder where CSI drivers look for the kubelet, on a machine that had another one."""

import os
import sys
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.wait import eventually

try:
    import grpc
except ImportError:
    grpc = None

DRIVER = "loop.csi.example.com"
PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins", "csi_driver.py")
SHOWN, DATA = "/var/lib/kubelet", "/var/lib/mk"


@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class PluginFolder(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "former")
        self.host = self.cluster.host
        self.addCleanup(self.host.end)
        self.cluster.data = DATA  # the default, with the folders that go with it: for this host alone
        for path in ("/var/lib", "/var/log", "/run"):
            own = self.host.folder + path
            os.makedirs(own)
            self.host.run("mount", "--bind", own, path)

    def log(self):
        with open(self.cluster.log, encoding="utf-8") as log:
            return log.read()

    def lines(self, path):
        return self.host.run("cat", path, check=False).stdout.split()

    def test_a_driver_finds_mk_there_and_later_the_folder_is_back(self):
        self.host.run("mkdir", "-p", SHOWN + "/plugins_registry")
        self.host.run("sh", "-c", f"echo earlier > {SHOWN}/config.yaml")
        self.cluster.start().with_node()
        api = self.cluster.api
        api.create("/apis/storage.k8s.io/v1/csidrivers", {"metadata": {"name": DRIVER}, "spec": {
            "attachRequired": False, "volumeLifecycleModes": ["Ephemeral"]}})
        self.host.start(self.host.folder + "/driver.log", sys.executable, PROGRAM, SHOWN, DRIVER, self.host.folder)
        space = self.cluster.namespace()
        pods = f"/api/v1/namespaces/{space}/pods"
        api.create(pods, pod("p", spec={"volumes": [{"name": "data", "csi": {"driver": DRIVER}}]},
                             volumeMounts=[{"name": "data", "mountPath": "/data"}]))
        eventually(lambda: must_be_ready(self.cluster.pod(space, "p")), 60, "the pod with the driver's volume")
        self.assertEqual(self.cluster.exec(space, "p", "sh", "-c", "grep -c ' /data tmpfs ' /proc/mounts").stdout, "1\n")
        self.assertEqual(self.lines(SHOWN + ".before-mk/config.yaml"), ["earlier"])
        api.delete(pods + "/p")
        eventually(lambda: api.request("GET", pods + "/p").status == 404, 60, "the pod's end")
        self.cluster.stop()
        self.host.run(fixture.lab.mk, "cleanup", "--data-dir", DATA, "--root-cgroup", self.host.cgroup, "--config", "/none")
        self.assertEqual(self.lines(SHOWN + "/config.yaml"), ["earlier"])

    def test_the_first_pod_finds_the_directories_that_drivers_mount(self):
        self.cluster.start().with_node()
        space = self.cluster.namespace()
        paths = [f"{SHOWN}/{name}" for name in ("pods", "plugins", "plugins_registry", "device-plugins", "pod-resources")]
        paths.append("/var/log/pods")
        volumes = [{"name": f"v{number}", "hostPath": {"path": path, "type": "Directory"}} for number, path in enumerate(paths)]
        self.cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod(
            "p", spec={"volumes": volumes, "automountServiceAccountToken": False},
            volumeMounts=[{"name": each["name"], "mountPath": "/" + each["name"]} for each in volumes]))
        eventually(lambda: must_be_ready(self.cluster.pod(space, "p")), 30, "the pod")

    def test_a_running_pod_finds_it_through_the_hosts_root_after_an_upgrade(self):
        self.cluster.start().with_node()
        space = self.cluster.namespace()
        volumes = [{"name": "root", "hostPath": {"path": "/"}}, {"name": "pods", "hostPath": {"path": SHOWN + "/pods"}}]
        mounts = [{"name": "root", "mountPath": "/host"},
                  {"name": "pods", "mountPath": "/pods", "mountPropagation": "Bidirectional"}]
        uid = self.cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod(
            "p", spec={"volumes": volumes, "hostPID": True}, volumeMounts=mounts,
            securityContext={"privileged": True}))["metadata"]["uid"]
        eventually(lambda: must_be_ready(self.cluster.pod(space, "p")), 30, "the pod")
        self.cluster.kill()
        self.host.run("ln", "-sfn", DATA + "/agent", SHOWN)  # as earlier releases made it
        self.cluster.start().with_node()
        self.cluster.exec(space, "p", "sh", "-c", f"cd /pods/{uid} && mkdir new && mount -t tmpfs new new && touch new/file")
        self.cluster.exec(space, "p", "test", "-e", f"/proc/1/root{SHOWN}/pods/{uid}/new/file")
        self.cluster.exec(space, "p", "test", "-d", f"/host{SHOWN}/pods/{uid}/new")

    def test_a_folder_in_use_stays(self):
        self.host.run("mkdir", "-p", SHOWN + "/pods")
        self.host.run("mount", "-t", "tmpfs", "volume", SHOWN + "/pods")
        self.cluster.start()
        told = lambda: f"why=\"{SHOWN}/pods is mounted\"" in self.log()  # noqa: E731
        eventually(told, 30, "the reason in the log")
        self.assertEqual(self.host.run("ls", SHOWN).stdout, "pods\n")
        events = "/api/v1/namespaces/default/events?fieldSelector=involvedObject.kind%3DNode"
        reasons = lambda: {each["reason"] for each in self.cluster.api.get(events)["items"]}  # noqa: E731
        eventually(lambda: "PluginsCannotReachKubelet" in reasons(), 30, "the node's event")
