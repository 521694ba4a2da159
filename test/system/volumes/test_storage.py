"""Storage that a cluster has by itself: local-path volumes on both nodes, claims that wait for their first pod."""

import glob
import json
import os
import shutil
import unittest

from lab import fixture
from lab.cluster import Cluster, is_ready, must_be_ready
from lab.fixture import pod
from lab.manual import shell
from lab.wait import eventually

VOLUMES = "/api/v1/persistentvolumes"
WRITE = ["/bin/sh", "-c", "id -u >> /data/who; echo started; exec /bin/serve"]


def claim(name, storage_class=None, **more):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}, **more}
    if storage_class is not None:
        spec["storageClassName"] = storage_class
    return {"metadata": {"name": name}, "spec": spec}


class OnStorageCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "store").start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agent = cls.cluster.join("shelf")
        cls.addClassCleanup(cls.agent.host.end)
        cls.api = cls.cluster.api

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.addCleanup(lambda: self.api.request("DELETE", self.core))

    def folder(self, host, data):
        return sorted(host.run("sh", "-c", f"ls {data}/storage 2>/dev/null || true").stdout.split())

    def run_pod(self, name, volumes, node=None, command=None, **spec):
        if node:
            spec["nodeSelector"] = {"kubernetes.io/hostname": node}
        spec["volumes"] = volumes
        mounts = [{"name": each["name"], "mountPath": "/" + each["name"]} for each in volumes]
        body = pod(name, command or WRITE, spec=spec, volumeMounts=mounts)
        self.api.create(self.core + "/pods", body)
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 60, f"pod {name} ready")
        written = lambda: "started" in self.api.request("GET", f"{self.core}/pods/{name}/log").text  # noqa: E731
        eventually(written, 30, f"pod {name} to have written")
        return self.cluster.pod(self.space, name)

    def uses(self, name="data", claim_name="c"):
        return [{"name": name, "persistentVolumeClaim": {"claimName": claim_name}}]

    def remove_pod(self, name):
        self.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, 60, f"pod {name} gone")

    def bound(self, name="c"):
        found = self.api.get(f"{self.core}/persistentvolumeclaims/{name}")
        return found["spec"].get("volumeName") if found["status"]["phase"] == "Bound" else None


class Storage(OnStorageCluster):
    def test_a_claim_waits_for_its_pod_and_keeps_what_the_next_pod_reads(self):
        made = self.api.create(self.core + "/persistentvolumeclaims", claim("c"))
        self.assertEqual(made["spec"]["storageClassName"], "local-path")
        for host, data in ((self.cluster.host, self.cluster.data), (self.agent.host, self.agent.data)):
            name = "c" + host.name
            self.api.create(self.core + "/persistentvolumeclaims", claim(name))
            self.assertIsNone(self.bound(name))
            first = self.run_pod("first", self.uses(claim_name=name), host.name)
            self.assertEqual(first["spec"]["nodeName"], host.name)
            volume = self.bound(name)
            self.assertEqual(self.folder(host, data), [f"{volume}_{self.space}_{name}"])
            self.remove_pod("first")
            # No selector: the volume alone says where the second may run. Nor is it root.
            second = self.run_pod("second", self.uses(claim_name=name), securityContext={"runAsUser": 1000},
                                  command=["/bin/sh", "-c", "id -u > /data/mine; echo started; exec /bin/serve"])
            self.assertEqual(second["spec"]["nodeName"], host.name)
            self.assertEqual(self.cluster.exec(self.space, "second", "cat", "/data/who", "/data/mine").stdout.split(),
                             ["0", "1000"])
            self.api.delete(f"{self.core}/persistentvolumeclaims/{name}")
            self.assertEqual(len(self.folder(host, data)), 1)  # the pod is still there
            self.remove_pod("second")
            eventually(lambda: self.folder(host, data) == [], 30, "the directory removed")  # noqa: B023
            gone = lambda: self.api.request("GET", f"{VOLUMES}/{volume}").status == 404  # noqa: E731,B023
            eventually(gone, 30, "the volume gone")

    def test_a_stateful_set_gets_a_volume_for_each_pod(self):
        template = pod("s", WRITE, labels={"app": "s"}, volumeMounts=[{"name": "data", "mountPath": "/data"}])
        self.api.create(f"/apis/apps/v1/namespaces/{self.space}/statefulsets", {
            "metadata": {"name": "s"}, "spec": {
                "replicas": 2, "serviceName": "s", "selector": {"matchLabels": {"app": "s"}},
                "template": {"metadata": template["metadata"], "spec": template["spec"]},
                "volumeClaimTemplates": [claim("data")]}})
        ready = lambda: sum(is_ready(each) for each in self.cluster.pods(self.space, "app=s")) == 2  # noqa: E731
        eventually(ready, 60, "both pods")
        self.assertNotEqual(self.bound("data-s-0"), self.bound("data-s-1"))

    def test_an_ephemeral_volume_lives_as_long_as_its_pod(self):
        self.run_pod("p", [{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": claim("x")["spec"]}}}],
                     self.agent.host.name)
        self.assertIsNotNone(self.bound("p-data"))
        self.remove_pod("p")
        eventually(lambda: self.folder(self.agent.host, self.agent.data) == [], 60, "the directory removed")
        trash = f"{self.agent.data}/storage/.mk-trash"
        eventually(lambda: "p-data" not in self.agent.host.run("sh", "-c", f"cat {trash}/*.json", check=False).stdout, 30,
                   "the end of its entry in the trash")

    def test_a_second_pod_waits_for_a_claim_of_one_pod_also_after_a_restart(self):
        self.api.create(self.core + "/persistentvolumeclaims", claim("c", accessModes=["ReadWriteOncePod"]))
        self.run_pod("first", self.uses(), self.agent.host.name)
        self.api.create(self.core + "/pods", pod("second", WRITE, spec={"volumes": self.uses(), "nodeName": self.agent.host.name},
                                                 volumeMounts=[{"name": "data", "mountPath": "/data"}]))

        def refusals():
            events = self.api.get(self.core + "/events?fieldSelector=reason%3DFailedMount")["items"]
            return [each["involvedObject"]["name"] for each in events if "ReadWriteOncePod" in each["message"]]

        eventually(refusals, 30, "the refusal")
        self.agent.process.stop()
        self.agent.start()
        eventually(lambda: len(refusals()) > 1, 30, "the refusal after the restart")
        self.assertEqual(set(refusals()), {"second"})
        self.remove_pod("first")
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "second")), 60, "the second pod")

    def test_a_claim_that_is_created_again_gets_the_directory_of_its_pattern(self):
        self.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "named"}, "provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer",
            "reclaimPolicy": "Retain", "parameters": {"pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}})
        own = self.core + "/persistentvolumeclaims/c"
        for count in (1, 2):
            self.api.create(self.core + "/persistentvolumeclaims", claim("c", "named"))
            self.run_pod("p", self.uses(), self.cluster.host.name)
            self.assertEqual(len(self.cluster.exec(self.space, "p", "cat", "/data/who").stdout.split()), count)
            volume = f"{VOLUMES}/{self.api.get(own)['spec']['volumeName']}"
            self.remove_pod("p")
            self.api.delete(own)
            eventually(lambda: self.api.get(volume)["status"]["phase"] == "Released", 30, "the released volume")
        self.api.delete(volume)
        eventually(lambda: self.api.request("GET", volume).status == 404, 30, "the end of the volume")
        shutil.rmtree(f"{self.cluster.data}/storage/{self.space}")  # other tests list that directory

    def test_a_retained_volume_keeps_its_directory(self):
        host = self.cluster.host
        self.api.create(self.core + "/persistentvolumeclaims", claim("c"))
        self.run_pod("p", self.uses(), host.name)
        volume = self.bound()
        self.api.patch("merge", f"{VOLUMES}/{volume}", {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
        self.remove_pod("p")
        self.api.delete(self.core + "/persistentvolumeclaims/c")
        released = lambda: self.api.get(f"{VOLUMES}/{volume}")["status"]["phase"] == "Released"  # noqa: E731
        eventually(released, 30, "released")
        self.api.delete(f"{VOLUMES}/{volume}")
        gone = lambda: self.api.request("GET", f"{VOLUMES}/{volume}").status == 404  # noqa: E731
        eventually(gone, 30, "the volume gone")
        kept = f"{volume}_{self.space}_c"
        self.assertEqual(self.folder(host, self.cluster.data), [kept])
        host.run("rm", "-r", os.path.join(self.cluster.data, "storage", kept))

    def test_a_restored_volume_reaches_its_claim(self):
        """Made by hand for the claim, of no class; the claim gets the default class, which could make an empty one."""
        host, path = self.cluster.host, os.path.join(self.cluster.data, "restored-" + self.space)
        host.run("sh", "-c", f"mkdir {path} && echo family > {path}/photos")
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [host.name]}]}
        self.api.create(VOLUMES, {"metadata": {"name": self.space}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": path},
            "claimRef": {"namespace": self.space, "name": "c"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
        self.addCleanup(self.api.delete, f"{VOLUMES}/{self.space}")
        made = self.api.create(self.core + "/persistentvolumeclaims", claim("c"))
        self.assertEqual(made["spec"]["storageClassName"], "local-path")
        self.run_pod("p", self.uses())
        self.assertEqual(self.bound(), self.space)
        self.assertEqual(self.cluster.exec(self.space, "p", "cat", "/data/photos").stdout, "family\n")
        # Claim and pod go, the data stay, and whoever comes next under the same name has them again.
        self.remove_pod("p")
        self.api.delete(self.core + "/persistentvolumeclaims/c")
        released = lambda: self.api.get(f"{VOLUMES}/{self.space}")["status"]["phase"] == "Released"  # noqa: E731
        eventually(released, 30, "released")
        self.api.patch("merge", f"{VOLUMES}/{self.space}", {"spec": {"claimRef": {"uid": None, "resourceVersion": None}}})
        self.api.create(self.core + "/persistentvolumeclaims", claim("c"))
        self.run_pod("p", self.uses())
        self.assertEqual(self.cluster.exec(self.space, "p", "cat", "/data/photos").stdout, "family\n")

    def test_volumes_made_by_hand_lead_their_pods_to_their_node(self):
        name = f"late-{self.space}"
        self.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": name}, "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer"})
        self.addCleanup(self.api.delete, f"/apis/storage.k8s.io/v1/storageclasses/{name}")
        path = os.path.join(self.agent.data, "by-hand")
        self.agent.host.run("mkdir", "-p", path)
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [self.agent.host.name]}]}
        self.api.create(VOLUMES, {"metadata": {"name": name}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": path},
            "storageClassName": name, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
        self.addCleanup(self.api.delete, f"{VOLUMES}/{name}")
        self.api.create(self.core + "/persistentvolumeclaims", claim("c", name))
        made = self.run_pod("p", self.uses())
        self.assertEqual(made["spec"]["nodeName"], self.agent.host.name)
        self.assertEqual(self.bound(), name)
        self.assertEqual(self.agent.host.run("cat", path + "/who").stdout.strip(), "0")

    def local_volume(self, path):
        """Creates a `local` volume on the server's node, and the claim "c" for it."""
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [self.cluster.host.name]}]}
        self.api.create(VOLUMES, {"metadata": {"name": self.space}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": path},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
        self.addCleanup(self.api.delete, f"{VOLUMES}/{self.space}")
        self.api.create(self.core + "/persistentvolumeclaims", claim("c", "", volumeName=self.space))

    def test_a_pod_waits_for_the_missing_path_of_a_local_volume(self):
        path = os.path.join(self.cluster.data, "disk-" + self.space)
        self.local_volume(path)
        self.api.create(self.core + "/pods", pod("p", spec={"volumes": self.uses()},
                                                 volumeMounts=[{"name": "data", "mountPath": "/data"}]))
        eventually(lambda: any(each["reason"] == "FailedMount" and f'path "{path}" does not exist' in each["message"]
                               for each in self.api.get(self.core + "/events")["items"]), 30, "the event")
        self.assertFalse(os.path.exists(path))
        os.mkdir(path)
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "p")), 60, "the pod")

    def test_a_local_path_claim_of_type_local_gets_its_directory(self):
        body = claim("c")
        body["metadata"]["annotations"] = {"volumeType": "local"}
        self.api.create(self.core + "/persistentvolumeclaims", body)
        self.run_pod("p", self.uses(), self.cluster.host.name)
        path = self.api.get(f"{VOLUMES}/{self.bound()}")["spec"]["local"]["path"]
        self.assertEqual(os.listdir(path), ["who"])
        self.remove_pod("p")
        self.api.delete(self.core + "/persistentvolumeclaims/c")
        eventually(lambda: not os.path.exists(path), 30, "the directory removed")

    def test_a_class_keeps_growing_volumes_on_a_second_disk(self):
        host, disk = self.cluster.host, os.path.join(self.cluster.host.folder, "hdd")
        os.makedirs(disk + "/films")
        config = json.dumps({"nodePathMap": [{"node": host.name, "paths": [disk]}]})
        self.api.create("/api/v1/namespaces/kube-system/configmaps",
                        {"metadata": {"name": "local-path-config"}, "data": {"config.json": config}})
        self.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "hdd", "annotations": {"defaultVolumeType": "local"}}, "provisioner": "rancher.io/local-path",
            "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True,
            "parameters": {"nodePath": disk, "pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}})
        self.api.create(self.core + "/persistentvolumeclaims", claim("c", "hdd"))
        self.run_pod("p", self.uses(), host.name)
        path, own = f"{disk}/{self.space}/c", self.core + "/persistentvolumeclaims/c"
        self.assertEqual(os.listdir(path), ["who"])
        self.api.patch("merge", own, {"spec": {"resources": {"requests": {"storage": "1Gi"}}}})
        eventually(lambda: self.api.get(own)["status"]["capacity"]["storage"] == "1Gi", 10, "the new size")
        self.remove_pod("p")
        # A bind mount from the same disk is not part of the volume.
        host.run("sh", "-c", f"touch {disk}/films/one && mkdir {path}/films && mount --bind {disk}/films {path}/films")
        self.api.delete(own)
        eventually(lambda: not os.path.exists(path), 30, "the directory removed")
        self.assertIn("it is a mount point", shell(self.cluster, f"mk volume purge {self.space}/c", check=False).stderr)
        self.assertEqual(glob.glob(disk + "/.mk-trash/*/who"), [])
        host.run("sh", "-c", f"umount {disk}/.mk-trash/*/films")
        self.assertEqual(os.listdir(disk + "/films"), ["one"])

    def test_a_claim_gets_the_pods_group_and_is_where_backup_tools_look(self):
        host = self.cluster.host
        self.api.create(self.core + "/persistentvolumeclaims", claim("c"))
        uid = self.run_pod("first", self.uses(), host.name)["metadata"]["uid"]
        [found] = glob.glob(f"/proc/{host.first_pid}/root{self.cluster.data}/agent/pods/{uid}/volumes/*/{self.bound()}")
        self.assertEqual(os.listdir(found), ["who"])
        who = self.api.get(f"{VOLUMES}/{self.bound()}")["spec"]["local"]["path"] + "/who"
        self.run_pod("beside", self.uses(), securityContext={"fsGroup": 3000})
        self.assertEqual(os.stat(who).st_gid, 0)
        eventually(lambda: any(each["reason"] == "AlreadyMountedVolume" for each in self.api.get(self.core + "/events")["items"]),
                   10, "the event")
        self.remove_pod("first")
        self.remove_pod("beside")
        self.run_pod("second", self.uses(), securityContext={"runAsUser": 1000, "fsGroup": 2000})
        self.assertEqual(os.stat(who).st_gid, 2000)
        self.assertEqual(self.cluster.exec(self.space, "second", "cat", "/data/who").stdout.split(), ["0", "0", "1000"])
        self.remove_pod("second")
        self.api.delete(self.core + "/persistentvolumeclaims/c")
        eventually(lambda: not os.path.exists(os.path.dirname(who)), 30, "the directory removed")

    def test_a_read_only_claim_cannot_be_written(self):
        path = os.path.join(self.cluster.data, "disk-" + self.space)
        os.makedirs(path + "/part")
        self.local_volume(path)
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "c", "readOnly": True}}]
        mounts = [{"name": "data", "mountPath": "/data"}, {"name": "data", "mountPath": "/part", "subPath": "part"}]
        spec = {"volumes": volumes, "securityContext": {"fsGroup": 2000}}
        self.api.create(self.core + "/pods", pod("p", spec=spec, volumeMounts=mounts))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "p")), 60, "the pod")
        refused = self.cluster.exec(self.space, "p", "touch", "/data/file", "/part/file", check=False).stderr
        self.assertEqual(refused.count("Read-only file system"), 2)
        self.assertEqual(os.stat(path).st_gid, 0)


class KilledServer(OnStorageCluster):
    def test_a_claim_survives_kill_9_at_any_moment(self):
        host, data = self.cluster.host, self.cluster.data
        self.api.create(self.core + "/persistentvolumeclaims", claim("c"))
        body = pod("p", WRITE, spec={"nodeSelector": {"kubernetes.io/hostname": host.name}, "volumes": self.uses()},
                   volumeMounts=[{"name": "data", "mountPath": "/data"}])
        self.api.create(self.core + "/pods", body)
        self.cluster.kill()
        self.cluster.start()
        self.api = type(self).api = self.cluster.api
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "p")), 60, "the pod ready")
        self.remove_pod("p")
        self.api.delete(self.core + "/persistentvolumeclaims/c")
        self.cluster.kill()
        self.cluster.start()
        self.api = type(self).api = self.cluster.api
        eventually(lambda: self.folder(host, data) == [], 60, "the directory removed")
        eventually(lambda: not self.api.get(VOLUMES)["items"], 60, "no volume left")


class WithoutStorage(unittest.TestCase):
    def test_the_class_can_be_left_out(self):
        path = "/apis/storage.k8s.io/v1/storageclasses/local-path"
        cluster = Cluster(fixture.lab, "bare", agent=False).start()
        self.addCleanup(cluster.host.end)
        eventually(lambda: cluster.api.request("GET", path).status == 200, 10, "the class")
        cluster.stop()
        cluster.flags = ["--disable", "local-storage,traefik"]
        cluster.start()
        eventually(lambda: cluster.api.request("GET", path).status == 404, 10, "no class")


class UpgradedStorage(unittest.TestCase):
    @fixture.for_machines(os.environ.get("MK_OTHER_RELEASE"), "another release, named by MK_OTHER_RELEASE")
    def test_pods_of_an_earlier_release_keep_their_volumes_and_give_them_up(self):
        cluster = Cluster(fixture.lab, "older")
        cluster.mk = os.environ["MK_OTHER_RELEASE"]
        cluster.start().with_node()
        self.addCleanup(cluster.host.end)
        space = cluster.namespace()
        core = f"/api/v1/namespaces/{space}"
        for name in ("hostpath", "local"):
            body = claim(name)
            body["metadata"]["annotations"] = {"volumeType": name} if name == "local" else {}
            cluster.api.create(core + "/persistentvolumeclaims", body)
        volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("hostpath", "local")]
        mounts = [{"name": each["name"], "mountPath": "/" + each["name"]} for each in volumes]
        spec = {"volumes": volumes, "securityContext": {"fsGroup": 2000}}
        cluster.api.create(core + "/pods", pod("p", spec=spec, volumeMounts=mounts))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 60, "the pod")
        cluster.exec(space, "p", "sh", "-c", "umask 077; echo kept | tee /local/file > /hostpath/file")
        cluster.kill()
        cluster.mk = fixture.lab.mk
        cluster.start()
        eventually(lambda: cluster.api.get("/apis/storage.k8s.io/v1/storageclasses/local-path").get("allowVolumeExpansion"),
                   30, "the upgraded class")
        eventually(lambda: "io~local-volume/pvc-" in cluster.host.run("cat", "/proc/mounts").stdout, 30, "the adopted volume")
        eventually(lambda: [each["metadata"]["annotations"]["mk.io/local-path-data"]
                            for each in cluster.api.get(VOLUMES)["items"]] == ["present"] * 2, 30, "the records of the data")
        cluster.api.delete(core + "/pods/p")
        eventually(lambda: not cluster.pods(space), 60, "the pod gone")
        files = glob.glob(cluster.data + "/storage/*/file")
        self.assertEqual([(os.stat(each).st_mode & 0o777, os.stat(each).st_size) for each in files], [(0o600, 5)] * 2)
        cluster.api.delete(core + "/persistentvolumeclaims")
        eventually(lambda: os.listdir(cluster.data + "/storage") == [".mk-trash"], 60, "the directories removed")
