"""CSI volumes by a driver that really mounts: file systems, devices, inline ones; growth and figures."""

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
DRIVERS = "/apis/storage.k8s.io/v1/csidrivers"
VOLUMES = "/api/v1/persistentvolumes"


@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class Csi(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "shelves").with_clock().start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.store = os.path.join(cls.cluster.host.folder, "store")
        os.makedirs(cls.store)
        cls.addClassCleanup(cls.end_loops)
        cls.log = os.path.join(cls.cluster.host.folder, "driver.log")
        cls.cluster.api.create(DRIVERS, {"metadata": {"name": DRIVER}, "spec": {
            "attachRequired": False, "podInfoOnMount": True, "volumeLifecycleModes": ["Persistent", "Ephemeral"],
            "tokenRequests": [{"audience": "vault"}], "fsGroupPolicy": "File"}})
        cls.driver = cls.start_driver()
        eventually(cls.registered, 20, "the driver in the CSINode")

    @classmethod
    def start_driver(cls, name=DRIVER):
        return cls.cluster.host.start(cls.log, sys.executable, PROGRAM, os.path.join(cls.cluster.data, "agent"), name,
                                      cls.store)

    @classmethod
    def registered(cls):
        node = cls.cluster.api.get(f"/apis/storage.k8s.io/v1/csinodes/{cls.cluster.host.name}")
        return "node-of-" + DRIVER in [each["nodeID"] for each in node["spec"].get("drivers") or []]

    @classmethod
    def loops(cls):
        """The loop devices of the store's files, and for each whether it was told to detach."""
        listed = cls.cluster.host.run("losetup", "--noheadings", "--output", "NAME,AUTOCLEAR,BACK-FILE").stdout
        return {line.split()[0]: line.split()[1] != "0" for line in listed.splitlines() if cls.store in line}

    @classmethod
    def end_loops(cls):
        for device in cls.loops():
            cls.cluster.host.run("losetup", "--detach", device)

    def setUp(self):
        self.api = self.cluster.api
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.addCleanup(lambda: self.api.request("DELETE", self.core))

    def volume(self, size="16Mi", mode="Filesystem", source=None):
        """A volume and its claim, both named after the test's namespace."""
        name = self.space
        open(os.path.join(self.store, name), "wb").close()  # the driver knows it
        source = source or {"csi": {"driver": DRIVER, "volumeHandle": name, "fsType": "ext4"}}
        spec = {"accessModes": ["ReadWriteOnce"], "volumeMode": mode, "storageClassName": "by-hand"}
        self.api.create(VOLUMES, {"metadata": {"name": name}, "spec": {
            **spec, **source, "capacity": {"storage": size},
            "claimRef": {"name": name, "namespace": self.space}}})
        self.addCleanup(lambda: self.api.request("DELETE", f"{VOLUMES}/{name}"))
        self.api.create(self.core + "/persistentvolumeclaims", {"metadata": {"name": name}, "spec": {
            **spec, "resources": {"requests": {"storage": size}}, "volumeName": name}})
        return {"name": "data", "persistentVolumeClaim": {"claimName": name}}

    def run_pod(self, name, volume, devices=False, **spec):
        use = {"volumeDevices": [{"name": "data", "devicePath": "/dev/data"}]} if devices else \
            {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
        self.api.create(self.core + "/pods", pod(name, spec={"volumes": [volume], **spec}, **use))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 60, f"pod {name} ready")

    def shell(self, name, text):
        return self.cluster.exec(self.space, name, "sh", "-c", text).stdout.strip()

    def remove(self, name):
        self.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, 60, f"pod {name} gone")

    def restart(self):
        self.cluster.kill()
        self.cluster.start()
        self.api = self.cluster.api
        eventually(self.registered, 20, "the driver in the CSINode")

    def assert_taken_back(self):
        """The node unstages a volume after its pod has gone."""
        eventually(lambda: not self.loops(), 10, "the loop device gone")

    def test_a_file_system_keeps_what_pods_write_and_leaves_nothing_mounted(self):
        volume = self.volume()
        self.run_pod("one", volume, securityContext={"fsGroup": 4711, "runAsUser": 1000})
        self.assertEqual(self.shell("one", "echo kept > /data/file; stat -c %g /data/file; grep -c ' /data ext4' /proc/mounts"),
                         "4711\n1")
        self.remove("one")
        self.assert_taken_back()
        self.run_pod("two", volume)
        self.assertEqual(self.shell("two", "cat /data/file"), "kept")
        self.restart()
        self.remove("two")  # by a kubelet that has not mounted it
        self.assert_taken_back()

    def test_a_mount_that_times_out_is_retried_and_sub_paths_are_unmounted_first(self):
        volume = self.volume()
        open(slow := os.path.join(self.store, self.space + ".slow"), "wb").close()
        self.api.create(self.core + "/pods", pod("one", spec={"volumes": [volume]},
                                                 volumeMounts=[{"name": "data", "mountPath": "/data", "subPath": "part"}]))
        eventually(lambda: any(each["reason"] == "FailedMount" and "DeadlineExceeded" in each["message"]
                               for each in self.api.get(self.core + "/events")["items"]), 20, "the event")
        os.unlink(slow)
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "one")), 60, "the pod")
        self.remove("one")  # the driver refuses to unpublish below a subPath
        self.assert_taken_back()

    def test_a_block_volume_is_a_device_in_the_container(self):
        volume = self.volume(mode="Block")
        self.run_pod("one", volume, devices=True)
        self.assertEqual(self.shell("one", "test -b /dev/data && echo block > /dev/data && head -c 5 /dev/data"), "block")
        self.remove("one")
        self.assert_taken_back()
        with open(os.path.join(self.store, self.space + ".img"), "rb") as image:
            self.assertEqual(image.read(5), b"block")

    def test_a_read_only_block_volume_cannot_be_written(self):
        volume = self.volume(mode="Block")
        volume["persistentVolumeClaim"]["readOnly"] = True
        self.run_pod("one", volume, devices=True)
        self.assertEqual(self.shell("one", "head -c 4 /dev/data | wc -c; echo x 2>/dev/null > /dev/data || echo refused"),
                         "4\nrefused")
        self.remove("one")

    def test_a_file_of_the_node_serves_as_a_local_block_volume(self):
        path = os.path.join(self.store, self.space + "-local")
        with open(path, "wb") as made:
            made.truncate(1 << 20)
        os.symlink(path, path := path + "-link")  # the kernel knows the file by its real path
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [self.cluster.host.name]}]}
        volume = self.volume("1Mi", "Block", {"local": {"path": path}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}})
        self.run_pod("one", volume, devices=True)
        self.assertEqual(self.shell("one", "echo local > /dev/data && wc -c < /dev/data"), str(1 << 20))
        self.assertEqual(len(self.loops()), 1)
        self.remove("one")
        self.assert_taken_back()
        with open(path, "rb") as image:
            self.assertEqual(image.read(5), b"local")

    def test_a_volume_tells_how_full_it_is(self):
        self.run_pod("one", self.volume())
        self.shell("one", "dd if=/dev/zero of=/data/file bs=1M count=4 2>/dev/null; sync")
        node = f"/api/v1/nodes/{self.cluster.host.name}/proxy"
        pods = self.api.get(node + "/stats/summary")["pods"]
        mine = next(each for each in pods if each["podRef"]["namespace"] == self.space)
        told = next(each for each in mine["volume"] if each["name"] == "data")
        self.assertEqual(told["pvcRef"], {"name": self.space, "namespace": self.space})
        self.assertGreater(told["usedBytes"], 4 << 20)
        self.assertGreater(told["capacityBytes"], told["usedBytes"])
        labels = f'{{namespace="{self.space}",persistentvolumeclaim="{self.space}"}}'
        self.assertIn("kubelet_volume_stats_used_bytes" + labels, self.api.request("GET", node + "/metrics").text)

    def test_a_volume_grows_under_its_pod(self):
        """A device, as growing a mounted file system takes a capability that not every machine gives."""
        self.run_pod("one", self.volume(mode="Block"), devices=True)
        self.assertEqual(self.shell("one", "blockdev --getsize64 /dev/data"), str(16 << 20))
        self.api.patch("merge", f"{VOLUMES}/{self.space}", {"spec": {"capacity": {"storage": "64Mi"}}})
        claim = f"{self.core}/persistentvolumeclaims/{self.space}"
        grown = lambda: self.api.get(claim)["status"]["capacity"]["storage"] == "64Mi"  # noqa: E731
        self.cluster.clock.hurry(grown, 60, "the claim's new capacity")  # the kubelet looks once a minute
        self.assertEqual(self.shell("one", "blockdev --getsize64 /dev/data"), str(64 << 20))

    def test_a_volume_is_mounted_once_it_is_attached(self):
        """The test is the attacher."""
        driver, attachments = "attached." + DRIVER, "/apis/storage.k8s.io/v1/volumeattachments"
        self.api.create(DRIVERS, {"metadata": {"name": driver},
                                  "spec": {"attachRequired": True, "nodeAllocatableUpdatePeriodSeconds": 600}})
        self.start_driver(driver)
        volume = self.volume(source={"csi": {"driver": driver, "volumeHandle": self.space, "fsType": "ext4"}})
        self.api.create(self.core + "/pods", pod("one", spec={"volumes": [volume]},
                                                 volumeMounts=[{"name": "data", "mountPath": "/data"}]))
        [wanted] = eventually(lambda: self.api.get(attachments)["items"], 30, "the wish to have it attached")
        self.assertEqual((wanted["spec"]["attacher"], wanted["spec"]["nodeName"]), (driver, self.cluster.host.name))
        listed = lambda: self.api.get(f"/api/v1/nodes/{self.cluster.host.name}")["status"].get("volumesAttached")  # noqa: E731
        self.assertFalse(listed())
        self.api.patch("merge", f"{attachments}/{wanted['metadata']['name']}/status", {"status": {"attached": True}})
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "one")), 60, "the pod")
        self.assertEqual([each["name"] for each in listed()], [f"kubernetes.io/csi/{driver}^{self.space}"])
        in_use = lambda: self.api.get(f"/api/v1/nodes/{self.cluster.host.name}")["status"].get("volumesInUse")  # noqa: E731
        eventually(lambda: in_use() == [f"kubernetes.io/csi/{driver}^{self.space}"], 10, "the volume in use")
        open(busy := os.path.join(self.store, self.space + ".busy"), "wb").close()
        self.remove("one")
        self.restart()
        failed = "/api/v1/namespaces/default/events?fieldSelector=reason%3DFailedUnstageVolume"
        self.cluster.clock.hurry(lambda: self.api.get(failed)["items"], 60, "the node's report that unstaging fails")
        self.assertEqual((len(in_use()), len(listed()), len(self.api.get(attachments)["items"])), (1, 1, 1))
        os.unlink(busy)
        self.cluster.clock.hurry(lambda: not in_use(), 60, "the volume unstaged")
        eventually(lambda: not listed() and not self.api.get(attachments)["items"], 30, "the volume detached")

        once = {"volumes": [volume], "restartPolicy": "Never"}
        self.api.create(self.core + "/pods", pod("job", ["/bin/sh", "-c", "true"], spec=once,
                                                 volumeMounts=[{"name": "data", "mountPath": "/data"}]))
        eventually(lambda: self.api.get(attachments)["items"], 30, "the job's attachment")
        self.api.patch("merge", f"{attachments}/{wanted['metadata']['name']}/status", {"status": {"attached": True}})
        eventually(lambda: self.cluster.pod(self.space, "job")["status"]["phase"] == "Succeeded", 60, "the end of the job")
        eventually(lambda: not in_use() and not self.api.get(attachments)["items"], 30, "the finished pod's volume detached")

        self.api.create(self.core + "/pods", pod("full", spec=once, volumeMounts=[{"name": "data", "mountPath": "/data"}]))
        eventually(lambda: self.api.get(attachments)["items"], 30, "the last attachment")
        self.api.patch("merge", f"{attachments}/{wanted['metadata']['name']}/status",
                       {"status": {"attached": False, "attachError": {"errorCode": 8, "message": "no slot is free"}}})
        eventually(lambda: self.cluster.pod(self.space, "full")["status"].get("reason") == "VolumeAttachmentLimitExceeded",
                   30, "the failure of the pod over the limit")
        eventually(lambda: not self.api.get(attachments)["items"], 30, "its attachment gone")

    def test_an_inline_volume_knows_its_pod_and_has_its_token(self):
        self.run_pod("inline", {"name": "data", "csi": {"driver": DRIVER}})
        name, tokens = self.shell("inline", "cat /data/pod").split("\n")
        self.assertEqual(name, "inline")
        self.assertIn('"vault":{"token":"', tokens)
        self.remove("inline")

    def test_a_driver_that_fails_is_asked_again_and_events_say_why(self):
        volume = self.volume()
        os.unlink(os.path.join(self.store, self.space))
        self.api.create(self.core + "/pods", pod("one", spec={"volumes": [volume]},
                                                 volumeMounts=[{"name": "data", "mountPath": "/data"}]))

        def message():
            events = self.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3Done")["items"]
            return next(each["message"] for each in events if each["reason"] == "FailedMount")

        self.assertIn("no volume " + self.space, eventually(message, 20, "the event"))
        open(os.path.join(self.store, self.space), "wb").close()
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "one")), 60, "the pod after all")
        self.remove("one")
