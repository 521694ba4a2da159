"""NFS volumes from nfs-ganesha. On a kernel without an NFS client, `test/machines/kernel.py test_nfs.` runs these tests."""

import shutil
import socket
import unittest
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import PodsOnSharedCluster, for_machines, pod
from lab.host import run
from lab.wait import eventually

HAS_CLIENT = "\tnfs4\n" in Path("/proc/filesystems").read_text() or (
    shutil.which("modprobe") and run("modprobe", "--dry-run", "nfsv4", check=False).returncode == 0)
CONFIGURATION = """
NFS_CORE_PARAM {{ Protocols = 4; Enable_NLM = false; Enable_RQUOTA = false; }}
NFSV4 {{ Graceless = true; Only_Numeric_Owners = true; RecoveryRoot = "{folder}"; }}
EXPORT {{ Export_Id = 1; Path = "{folder}/export"; Pseudo = /photos; Access_Type = RW; Squash = None; SecType = sys;
          FSAL {{ Name = VFS; }} }}
"""


def user(name, volume, spec=None, **mount):
    return pod(name, spec={"volumes": [{"name": "data", **volume}], **(spec or {})},
               volumeMounts=[{"name": "data", "mountPath": "/data", **mount}])


@for_machines(HAS_CLIENT, "an NFS client in the kernel")
@unittest.skipUnless(shutil.which("ganesha.nfsd") and shutil.which("mount.nfs"), "needs nfs-ganesha-vfs and nfs-common")
class NfsVolumes(PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "client")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()

    def setUp(self):
        super().setUp()
        self.nas = fixture.lab.host("nas")
        self.addCleanup(self.nas.end)
        self.export = Path(self.nas.folder, "export")
        self.export.mkdir()
        self.volume = {"nfs": {"server": self.nas.address, "path": "/photos"}}

    def serve(self):
        folder = self.nas.folder
        Path(folder, "ganesha.conf").write_text(CONFIGURATION.format(folder=folder))
        server = self.nas.start(folder + "/ganesha.log", "ganesha.nfsd", "-F", "-L", "STDERR", "-f", folder + "/ganesha.conf",
                                "-p", folder + "/pid")
        eventually(lambda: socket.create_connection((self.nas.address, 2049)).close() is None, 10, "the NFS server")
        return server

    def claim(self, **more):
        name, spec = self.namespace, {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
        self.api.create("/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
            **spec, **self.volume, **more, "capacity": {"storage": "1Mi"}}})
        self.api.create(self.core + "/persistentvolumeclaims", {"metadata": {"name": name}, "spec": {
            **spec, "volumeName": name, "resources": {"requests": {"storage": "1Mi"}}}})
        return name

    def assert_unmounted(self):
        self.assertNotIn(self.nas.address + ":", Path(f"/proc/{self.cluster.host.first_pid}/mounts").read_text())

    def test_pods_share_an_export_and_leave_its_files(self):
        self.serve()
        self.start(user("writer", self.volume, {"securityContext": {"fsGroup": 4711}}, subPath="summer"))
        self.shell("writer", "echo sunset > /data/one")
        claim = self.claim(mountOptions=["nfsvers=4.1"])
        self.start(user("reader", {"persistentVolumeClaim": {"claimName": claim, "readOnly": True}}))
        self.assertEqual(self.shell("reader", "cat /data/summer/one"), "sunset")
        self.assertIn("Read-only", self.shell("reader", "touch /data/two 2>&1", check=False))
        self.assertIn("vers=4.1", self.shell("reader", "grep ' /data nfs4 ' /proc/mounts"))
        self.remove("writer")
        self.remove("reader")
        self.assert_unmounted()
        self.assertEqual((self.export / "summer/one").read_text(), "sunset\n")
        self.assertEqual(self.export.stat().st_gid, 0)

    def test_a_pod_waits_for_a_server_that_starts_after_the_node(self):
        self.create(user("p", self.volume))
        self.assertIn('volume "data"', eventually(lambda: self.events("p").get("FailedMount"), 60, "the failed mount"))
        self.serve()
        eventually(lambda: must_be_ready(self.read("p")), 60, "the pod, now that the server is up")
        self.remove("p")

    def test_a_silent_server_blocks_neither_the_node_nor_a_deletion(self):
        server = self.serve()
        # Without the attribute cache, every stat of the volume waits for the server.
        volume = {"persistentVolumeClaim": {"claimName": self.claim(mountOptions=["noac"])}}
        self.start(user("stays", volume))
        self.start(user("goes", volume, subPath="summer"))
        server.pause()
        try:
            self.cluster.kill()
            self.cluster.start()
            self.api.close()
            self.start(pod("other"))
            summary = self.api.get(f"/api/v1/nodes/{self.cluster.host.name}/proxy/stats/summary")
            self.assertIn("stays", [each["podRef"]["name"] for each in summary["pods"]])
            self.remove("goes")
        finally:
            server.resume()
        self.assertEqual(self.shell("stays", "ls /data"), "summer")
        self.remove("stays")
        self.assert_unmounted()
