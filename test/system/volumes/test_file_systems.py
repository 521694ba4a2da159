"""File systems that the node mounts for pods: on its own devices, and from NFS servers."""

import os

from lab.cluster import must_be_ready
from lab.fixture import PodsOnSharedCluster, pod
from lab.wait import eventually

VOLUMES = "/api/v1/persistentvolumes"
# In the place of the real one, which needs a server and the kernel's module: folders stand for what servers export.
MOUNT_NFS = """#!/bin/sh
echo "$@" >> {folder}/asked
exec mount --bind "{folder}/exports${{1##*:}}" "$2"
"""


class FileSystems(PodsOnSharedCluster):
    def setUp(self):
        super().setUp()
        self.host = self.cluster.host
        self.folder = os.path.join(self.host.folder, self.namespace)
        os.makedirs(self.folder)

    def device(self):
        """An empty disk."""
        with open(self.folder + "/disk", "wb") as disk:
            disk.truncate(32 << 20)
        device = self.host.run("losetup", "--find", "--show", self.folder + "/disk").stdout.strip()
        self.addCleanup(self.host.run, "losetup", "--detach", device)
        return device

    def claim(self, source, **more):
        """A volume and its claim, both named after the test's namespace."""
        name, spec = self.namespace, {"accessModes": ["ReadWriteOnce"], "storageClassName": "by-hand"}
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [self.host.name]}]}
        self.api.create(VOLUMES, {"metadata": {"name": name}, "spec": {
            **spec, **source, **more, "capacity": {"storage": "16Mi"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
        self.addCleanup(lambda: self.api.request("DELETE", f"{VOLUMES}/{name}"))
        self.api.create(self.core + "/persistentvolumeclaims", {"metadata": {"name": name}, "spec": {
            **spec, "volumeName": name, "resources": {"requests": {"storage": "16Mi"}}}})
        return {"persistentVolumeClaim": {"claimName": name}}

    def user(self, name, volume):
        return pod(name, spec={"volumes": [{"name": "data", **volume}]}, volumeMounts=[{"name": "data", "mountPath": "/data"}])

    def install(self, name, script):
        """Puts a program into the node's /sbin for this test."""
        os.makedirs(self.folder + "/programs")
        with open(f"{self.folder}/programs/{name}", "w", encoding="ascii") as program:
            program.write(script)
        os.chmod(program.name, 0o755)
        programs = os.path.realpath("/sbin")
        self.host.run("mount", "-t", "overlay", "programs", "-o", f"lowerdir={self.folder}/programs:{programs}", programs)
        self.addCleanup(self.host.run, "umount", "--lazy", programs)

    def mounts(self):
        with open(f"/proc/{self.host.first_pid}/mounts", encoding="ascii") as mounts:
            return [line for line in mounts if "io~nfs" in line or "io~local-volume" in line]

    def test_an_empty_device_gets_a_file_system_once(self):
        volume = self.claim({"local": {"path": self.device()}}, mountOptions=["noatime"])
        self.start(self.user("one", volume))
        self.start(self.user("two", volume))
        self.shell("one", "echo kept > /data/file")
        self.assertEqual(self.shell("two", "cat /data/file; grep ' /data ext4 ' /proc/mounts | grep -c noatime"), "kept\n1")
        self.remove("one")
        self.assertEqual(self.shell("two", "cat /data/file"), "kept")
        self.remove("two")
        self.assertEqual(self.mounts(), [])
        third = self.user("three", volume)
        third["spec"]["securityContext"] = {"fsGroup": 4711}
        self.start(third)
        self.assertEqual(self.shell("three", "cat /data/file; stat -c %g /data/file"), "kept\n4711")
        self.remove("three")

    def test_a_file_system_grows_with_its_volume(self):
        """resize2fs is a script here, because growing a mounted file system takes a capability that not every machine gives."""
        device = self.device()
        volume = self.claim({"local": {"path": device}})
        claim = f"{self.core}/persistentvolumeclaims/{self.namespace}"
        eventually(lambda: self.api.get(claim)["status"]["phase"] == "Bound", 10, "the claim bound")
        self.api.patch("merge", f"{VOLUMES}/{self.namespace}", {"spec": {"capacity": {"storage": "32Mi"}}})
        self.install("resize2fs", f'#!/bin/sh\necho "$@" > {self.folder}/asked\n')
        self.start(self.user("p", volume))
        self.assertEqual(self.api.get(claim)["status"]["capacity"]["storage"], "32Mi")
        self.assertEqual(self.host.run("cat", self.folder + "/asked").stdout.strip(), device)
        self.remove("p")

    def test_a_read_only_claim_formats_no_device(self):
        volume = self.claim({"local": {"path": self.device()}})
        volume["persistentVolumeClaim"]["readOnly"] = True
        self.create(self.user("p", volume))
        self.assertIn("is not formatted", eventually(lambda: self.events("p").get("FailedMount"), 30, "the refusal"))
        self.remove("p")

    def test_a_local_directory_has_its_mount_options(self):
        self.start(self.user("p", self.claim({"local": {"path": self.folder}}, mountOptions=["noexec"])))
        self.assertIn("noexec", self.shell("p", "touch /data/file; grep ' /data ' /proc/mounts"))
        self.remove("p")
        self.assertEqual(os.listdir(self.folder), ["file"])

    def test_fs_group_leaves_a_host_path_volume_alone(self):
        body = self.user("p", self.claim({"hostPath": {"path": self.folder}}))
        body["spec"]["securityContext"] = {"fsGroup": 4711}
        self.api.patch("merge", f"{VOLUMES}/{self.namespace}", {"metadata": {"annotations": {"pv.beta.kubernetes.io/gid": "99"}}})
        self.start(body)
        self.assertIn("99", self.shell("p", "id -G").split())
        self.assertEqual(os.stat(self.folder).st_gid, 0)
        self.remove("p")

    def test_a_device_with_something_else_on_it_is_left_alone(self):
        device = self.device()
        self.host.run("mkfs.ext2", "-q", "-L", "family", device)
        self.create(self.user("p", self.claim({"local": {"path": device, "fsType": "ext4"}})))
        why = eventually(lambda: self.events("p").get("FailedMount"), 30, "the refusal")
        self.assertIn(f"{device} has the file system ext2, not ext4", why)
        self.remove("p")
        self.assertEqual(self.host.run("blkid", "-p", "-s", "LABEL", "-o", "value", device).stdout.strip(), "family")

    def test_nfs_volumes(self):
        self.host.hide("/sbin/mount.nfs")
        self.create(self.user("early", {"nfs": {"server": "files.example", "path": "/photos"}}))
        why = eventually(lambda: self.events("early").get("FailedMount"), 30, "the refusal")
        self.assertIn("install the package nfs-common", why)
        os.makedirs(self.folder + "/exports/photos")
        self.install("mount.nfs", MOUNT_NFS.format(folder=self.folder))
        eventually(lambda: must_be_ready(self.read("early")), 40, "the pod, now that the node can mount")
        self.shell("early", "echo sunset > /data/one")
        volume = self.claim({"nfs": {"server": "fd00::7", "path": "/photos", "readOnly": True}}, mountOptions=["nfsvers=4.2"])
        self.start(self.user("late", volume))
        self.assertEqual(self.shell("late", "cat /data/one"), "sunset")
        with open(self.folder + "/asked", encoding="ascii") as asked:
            first, second = asked.read().splitlines()
        self.assertTrue(first.startswith("files.example:/photos /"), first)
        self.assertTrue(second.startswith("[fd00::7]:/photos /"), second)
        self.assertIn(f"/kubernetes.io~nfs/{self.namespace} ", second)  # the name of the PersistentVolume
        self.assertRegex(second, r"-o (rw,)?(ro,)?retry=0,nfsvers=4.2")
        self.assertIn("ro", second.split("-o ")[1].split(","))
        self.remove("early")
        self.remove("late")
        self.assertEqual(self.mounts(), [])
        self.assertEqual(os.listdir(self.folder + "/exports/photos"), ["one"])
