"""Local-path volumes that a project quota holds to their size. test/machines/kernel.py has a kernel with quotas."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.wait import eventually

MIB = 1 << 20
MKFS = {"ext4": ["mkfs.ext4", "-q", "-O", "project,quota"], "xfs": ["mkfs.xfs", "-q"]}


def has_quotas(kind):
    """Only a mount shows whether the kernel has quotas for a file system."""
    if not os.path.exists("/proc/sys/fs/quota") or not shutil.which(MKFS[kind][0]):
        return False
    with tempfile.TemporaryDirectory() as folder:
        script = f"truncate -s 320M disk; {' '.join(MKFS[kind])} disk; unshare --mount mount -o loop,prjquota disk ."
        return subprocess.run(["sh", "-ec", script], cwd=folder, capture_output=True, check=False).returncode == 0


class VolumeQuotas(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "quota").start().with_node()
        cls.host = cls.cluster.host
        cls.addClassCleanup(cls.host.end)
        disks = [f"{cls.host.folder}/{name}" for name in ("tmpfs", *MKFS)]
        config = json.dumps({"nodePathMap": [{"node": cls.host.name, "paths": disks}]})
        cls.cluster.api.create("/api/v1/namespaces/kube-system/configmaps",
                               {"metadata": {"name": "local-path-config"}, "data": {"config.json": config}})

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"

    def make_class(self, kind):
        """Creates a class for the disk of this kind, and returns the disk's mount point."""
        disk = f"{self.host.folder}/{kind}"
        os.mkdir(disk)
        self.cluster.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": kind, "annotations": {"defaultVolumeType": "local"}}, "provisioner": "rancher.io/local-path",
            "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True,
            "parameters": {"nodePath": disk, "enforceCapacity": "true", "pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}})
        return disk

    def create_pod(self, name, kind, seccomp="Unconfined"):
        """The pod has a claim of its name at /data, and at /mnt of the host's root, which has chattr."""
        self.cluster.api.create(self.core + "/persistentvolumeclaims", {"metadata": {"name": name}, "spec": {
            "storageClassName": kind, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Mi"}}}})
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}, {"name": "host", "hostPath": {"path": "/"}}]
        mounts = [{"name": "data", "mountPath": "/data"}, {"name": "host", "mountPath": "/host", "readOnly": True},
                  {"name": "data", "mountPath": "/host/mnt"}]
        self.cluster.api.create(self.core + "/pods", pod(name, spec={"volumes": volumes}, volumeMounts=mounts,
                                                         securityContext={"seccompProfile": {"type": seccomp}}))

    def wait_for_refusal(self, name):
        def messages():
            events = self.cluster.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3D{name}")["items"]
            return " ".join(each["message"] for each in events if each["reason"] == "FailedMount")
        eventually(lambda: "does not enforce project quotas" in messages(), 30, "the event")

    def fill(self, name):
        """Writes more than fits, and returns the MiB that the volume then holds."""
        script = "dd if=/dev/zero of=/data/full bs=64k count=512 2> /dev/null; sync; du -sk /data"
        return round(int(self.cluster.exec(self.space, name, "sh", "-c", script).stdout.split()[0]) / 1024)

    def volume_stats(self, name):
        pods = self.cluster.api.get(f"/api/v1/nodes/{self.host.name}/proxy/stats/summary")["pods"]
        return next((volume for each in pods for volume in each.get("volume", [])
                     if volume.get("pvcRef") == {"name": name, "namespace": self.space}), None)

    def project(self, path):
        return self.host.run("lsattr", "-pd", path).stdout.split()[0]

    def test_a_file_system_without_project_quotas_is_refused(self):
        disk = self.make_class("tmpfs")
        self.host.run("mount", "-t", "tmpfs", "-o", "size=1m", "disk", disk)
        self.create_pod("p", "tmpfs")
        self.wait_for_refusal("p")
        self.assertEqual(self.cluster.pod(self.space, "p")["status"]["phase"], "Pending")
        self.assertEqual(self.host.run("ls", f"{disk}/{self.space}").stdout, "")

    def check_quotas(self, kind):
        disk = self.make_class(kind)
        subprocess.run(["truncate", "-s", "320M", disk + ".img"], check=True)
        subprocess.run([*MKFS[kind], disk + ".img"], check=True)
        self.host.run("mount", "-o", "loop", disk + ".img", disk)
        self.create_pod("new", kind)
        self.wait_for_refusal("new")
        self.host.run("sh", "-c", f"umount {disk} && mount -o loop,prjquota {disk}.img {disk}")
        found = f"{disk}/{self.space}/found"
        self.host.run("sh", "-c", f"mkdir -p {found}/old && head -c {4 * MIB} /dev/zero > {found}/old/file")
        self.create_pod("found", kind, "RuntimeDefault")
        for name in ("new", "found"):
            eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 90, "the pod")  # noqa: B023
            self.cluster.exec(self.space, name, "sh", "-c", "touch /data/full && chroot /host lsattr -p /mnt/full")
            for change in (["-p", "0", "/mnt/full"], ["-P", "/mnt"]):
                refused = self.cluster.exec(self.space, name, "chroot", "/host", "chattr", *change, check=False)
                self.assertIn("Operation not permitted", refused.stderr)
            self.assertEqual(self.fill(name), 8)
        stats = eventually(lambda: self.volume_stats("new"), 90, "the volume's statistics")
        self.assertEqual((stats["capacityBytes"], stats["inodes"]), (8 * MIB, 4096))

        path = f"{disk}/{self.space}/new"
        project = self.project(path)
        self.assertNotEqual(project, self.project(found))
        self.cluster.kill()
        self.cluster.start().with_node()
        claim = self.core + "/persistentvolumeclaims/new"
        self.cluster.api.patch("merge", claim, {"spec": {"resources": {"requests": {"storage": "16Mi"}}}})
        eventually(lambda: self.fill("new") == 16, 30, "the larger quota")
        self.assertEqual(self.project(path), project)

        self.cluster.api.delete(self.core + "/pods/new")
        self.cluster.api.delete(claim)
        eventually(lambda: self.host.run("test", "-e", path, check=False).returncode != 0, 60, "the directory removed")
        # A directory with the same project ID has no limit any more.
        self.host.run("sh", "-c", f"mkdir {path} && chattr -p {project} +P {path}")
        self.assertGreater(int(self.host.run("df", "-k", "--output=size", path).stdout.split()[1]), 200_000)

    @fixture.for_machines(has_quotas("ext4"), "project quotas on ext4")
    def test_ext4(self):
        self.check_quotas("ext4")

    @fixture.for_machines(has_quotas("xfs"), "project quotas on XFS, and mkfs.xfs")
    def test_xfs(self):
        self.check_quotas("xfs")
