"""The control plane's part in the failover of a mirrored volume. The nodes are only objects, which confirm nothing."""

import json
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import deployment, unprivileged
from lab.wait import eventually, stays

SETS = "/apis/apps/v1/namespaces/default/statefulsets"


@unprivileged
class MirrorPods(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "mirror", agent=False).start()
        self.addCleanup(self.cluster.host.end)
        self.api = self.cluster.api
        for name in "ab":
            self.api.create("/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, "mk.io/mirrored-volumes": "true"}},
                "status": {"allocatable": {"pods": "9"}, "conditions": [{"type": "Ready", "status": "True"}]}})
        eventually(lambda: self.api.get("/apis/storage.k8s.io/v1/storageclasses/mirrored"))
        claim = self.api.create("/api/v1/namespaces/default/persistentvolumeclaims", {
            "metadata": {"name": "data", "annotations": {"volume.kubernetes.io/selected-node": "a"}},
            "spec": {"storageClassName": "mirrored", "accessModes": ["ReadWriteOnce"],
                     "resources": {"requests": {"storage": "1Gi"}}}})
        self.volume = "/api/v1/persistentvolumes/pvc-" + claim["metadata"]["uid"]
        eventually(lambda: self.api.get(self.volume)["status"]["phase"] == "Bound")

    def pod(self):
        return self.cluster.pod("default", "db-0")

    def start_database(self, **spec):
        spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        self.api.create(SETS, {**deployment("db", spec=spec), "kind": "StatefulSet"})
        eventually(lambda: self.pod()["spec"].get("nodeName") == "a")

    def fence_a(self):
        record = json.loads(self.api.get(self.volume)["metadata"]["annotations"]["mk.io/mirror"])
        record["copies"][0]["state"], record["copies"][1]["state"] = "Fenced", "Current"
        self.api.patch("merge", self.volume, {"metadata": {"annotations": {"mk.io/mirror": json.dumps(record)}}})

    def test_a_terminating_pod_of_a_ready_node_is_replaced_once_its_copy_is_fenced(self):
        self.start_database()
        self.api.delete("/api/v1/namespaces/default/pods/db-0")
        stays(lambda: "deletionTimestamp" in self.pod()["metadata"], 1)
        self.fence_a()
        eventually(lambda: self.pod()["spec"].get("nodeName") == "b", 10)

    def test_a_pinned_pod_waits_with_a_finding(self):
        self.start_database(nodeName="a")
        self.cluster.wait_finding("MirrorNoFailover")
        uid = self.pod()["metadata"]["uid"]
        self.fence_a()
        self.assertIn("its StatefulSet sets nodeName to a", self.cluster.wait_finding("MirrorPodStranded")["what"])
        stays(lambda: self.pod()["metadata"]["uid"] == uid, 1)
        self.api.patch("merge", SETS + "/db", {"spec": {"template": {"spec": {"nodeName": None}}}})
        self.api.delete("/api/v1/namespaces/default/pods/db-0")
        eventually(lambda: self.pod()["spec"].get("nodeName") == "b", 10)

    def test_a_recovery_refuses_the_lost_node(self):
        def recover(node):
            return self.cluster.host.run(fixture.lab.mk, "volume", "recover", "default/data", node, "--accept-data-loss",
                                         "--kubeconfig", self.cluster.kubeconfig, check=False)

        record = json.loads(self.api.get(self.volume)["metadata"]["annotations"]["mk.io/mirror"])
        for copy in record["copies"]:
            copy.update(state="Current", disk="Consistent")
        self.api.patch("merge", self.volume, {"metadata": {"annotations": {"mk.io/mirror": json.dumps(record)}}})
        self.api.patch("merge", "/api/v1/nodes/a", {"metadata": {"labels": {"mk.io/mirrored-volumes": None}}})
        self.assertIn("node a cannot use DRBD", recover("a").stderr)
        self.api.patch("merge", self.volume, {"metadata": {"annotations": {"withheld.mk.io/a": "true"}}})
        self.assertIn("node a is a new machine", recover("a").stderr)
        self.api.patch("merge", "/api/v1/nodes/a/status", {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})
        self.assertIn("node a is not Ready", recover("a").stderr)
        self.assertIn("now uses the replica on node b", recover("b").stdout)

    def test_a_deleted_volume_that_is_still_bound_gets_a_new_second_copy(self):
        self.api.delete(self.volume)
        node = self.api.get("/api/v1/nodes/b")
        self.api.delete("/api/v1/nodes/b")
        labels = {**node["metadata"]["labels"], "kubernetes.io/hostname": "c"}
        self.api.create("/api/v1/nodes", {"metadata": {"name": "c", "labels": labels}, "status": node["status"]})
        eventually(lambda: self.api.get(self.volume)["metadata"]["labels"]["mk.io/mirror-node-1"] == "c")

    def test_a_removed_label_of_a_copy_returns(self):
        self.api.patch("merge", self.volume, {"metadata": {"labels": {"mk.io/mirror-node-1": None}}})
        eventually(lambda: self.api.get(self.volume)["metadata"]["labels"]["mk.io/mirror-node-1"] == "b")
