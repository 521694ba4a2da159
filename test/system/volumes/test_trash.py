"""The trash that keeps the data of deleted volumes."""

import json
import os
import pathlib

from lab import fixture
from lab.backups import CLAIMS, VOLUMES, BackupCase
from lab.client import Client, Credentials
from lab.cluster import Cluster
from lab.manual import shell
from lab.wait import eventually


def listed(cluster):
    return json.loads(shell(cluster, "mk volume list --deleted -o json").stdout)


def claims(cluster):
    return [each["claim"] for each in listed(cluster)["items"]]


def events(cluster, reason):
    return [each["message"] for each in cluster.api.get("/api/v1/events")["items"] if each["reason"] == reason]


class TrashCase(BackupCase):
    def cluster(self, *flags):
        cluster = Cluster(fixture.lab, "trash", flags=flags)
        self.addCleanup(cluster.host.end)
        return cluster

    def delete_app(self, cluster, name):
        volume = self.volume(cluster, name)["metadata"]["name"]
        cluster.api.delete("/apis/apps/v1/namespaces/default/deployments/" + name)
        cluster.api.delete(CLAIMS.format("default") + "/" + name)
        eventually(lambda: cluster.api.request("GET", f"{VOLUMES}/{volume}").status == 404, 60, "the deletion of the volume")


class Trash(TrashCase):
    def test_an_ephemeral_volume_goes_with_its_pod_unless_its_claim_was_taken_from_it(self):
        cluster = self.cluster().start().with_node()
        template = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
        cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod("build", ["sleep", "600"], spec={
            "terminationGracePeriodSeconds": 0,
            "volumes": [{"name": name, "ephemeral": {"volumeClaimTemplate": template}} for name in ("tmp", "out")]},
            volumeMounts=[{"name": name, "mountPath": "/" + name} for name in ("tmp", "out")]))
        cluster.mk_kubectl("wait", "--for=condition=Ready", "pod/build", "--timeout=60s")
        scratch = self.path(cluster, "build-tmp")
        for name in ("build-tmp", "build-out"):
            (self.path(cluster, name) / "file").write_text(name)
        cluster.mk_kubectl("patch", "pvc", "build-out", "-p", '{"metadata": {"ownerReferences": null}}')
        eventually(lambda: "mk.io/ephemeral" not in self.volume(cluster, "build-out")["metadata"]["annotations"], 30, "no mark")
        cluster.mk_kubectl("delete", "pod/build", "pvc/build-out")
        eventually(lambda: not scratch.exists() and claims(cluster) == ["build-out"], 60, "the trash")

    def test_an_ordinary_claim_goes_to_the_trash_although_a_pod_owns_it(self):
        cluster = self.cluster().start().with_node()
        pod = cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod("export", ["sleep", "600"], spec={
            "terminationGracePeriodSeconds": 0,
            "volumes": [{"name": "results", "persistentVolumeClaim": {"claimName": "export-results"}}]},
            volumeMounts=[{"name": "results", "mountPath": "/results"}]))
        owner = {"apiVersion": "v1", "kind": "Pod", "name": "export", "uid": pod["metadata"]["uid"], "controller": True}
        cluster.api.create("/api/v1/namespaces/default/persistentvolumeclaims", {
            "metadata": {"name": "export-results", "ownerReferences": [owner]},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        cluster.mk_kubectl("wait", "--for=condition=Ready", "pod/export", "--timeout=60s")
        (self.path(cluster, "export-results") / "file").write_text("result")
        eventually(lambda: "mk.io/ephemeral" not in self.volume(cluster, "export-results")["metadata"]["annotations"])
        cluster.mk_kubectl("delete", "pod/export")
        eventually(lambda: claims(cluster) == ["export-results"], 60, "the trash")

    def test_a_deleted_claim_takes_no_snapshots_and_no_host_path_along(self):
        cluster = self.cluster().start().with_node()
        for name in ("nas", "scans"):
            self.run_app(cluster, name, cluster.host.name)
        volumes = {name: self.volume(cluster, name)["metadata"]["name"] for name in ("nas", "scans")}
        paths = {name: self.path(cluster, name) for name in volumes}
        cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod("scanner", ["sleep", "600"], spec={
            "nodeName": cluster.host.name, "volumes": [{"name": "v", "hostPath": {"path": f"{paths['scans']}/in"}}]}))
        cluster.stop()
        cluster.flags += ["--snapshot-dir", f"{paths['nas']}/snapshots"]
        cluster.start()
        eventually(lambda: self.volume(cluster, "nas")["metadata"]["annotations"]["mk.io/holds-server-files"], 30, "the mark")
        for name in volumes:
            cluster.api.delete("/apis/apps/v1/namespaces/default/deployments/" + name)
            cluster.api.delete(CLAIMS.format("default") + "/" + name)
        for name, volume in volumes.items():
            eventually(lambda volume=volume: cluster.api.get(f"{VOLUMES}/{volume}")["spec"]["persistentVolumeReclaimPolicy"]
                       == "Retain", 60, "the retained volume")
            self.assertTrue(paths[name].is_dir())

    def test_deleted_data_stays_out_of_reach_until_an_administrator_purges_it(self):
        cluster = self.cluster().start().with_node()
        agent = self.agent(cluster)
        for text in ("first", "second"):
            self.run_app(cluster, "db", agent.host.name)
            self.assertEqual(os.listdir(self.path(cluster, "db")), [])
            (self.path(cluster, "db") / text).touch()
            self.delete_app(cluster, "db")
        first, second = listed(cluster)["items"]
        trash = pathlib.Path(agent.data, "storage/.mk-trash")
        self.assertEqual(os.listdir(trash / first["id"]), ["first"])
        self.assertEqual(first["claimObject"]["spec"]["volumeName"], first["volumeObject"]["metadata"]["name"])
        self.assertRegex(shell(cluster, "mk volume list --deleted").stdout, rf"{first['id']} +default/db +{agent.host.name} ")
        self.assertEqual([each.stat().st_mode & 0o777 for each in (trash, pathlib.Path(agent.data, "agent/trash"))], [0o700] * 2)

        membership = json.loads(pathlib.Path(agent.data, "agent/membership.json").read_text())
        node = Credentials(cluster.credentials().ca, membership["clientCertificate"], membership["clientKey"])
        route, proxy = "/mk-trash/" + first["id"], f"/api/v1/nodes/{agent.host.name}/proxy"
        for credentials, status in ((node, 403), (node.nobody(), 401)):
            for method, path in (("GET", "/mk-trash"), ("GET", "/mk-trash?after=&namespace=default"), ("DELETE", route)):
                self.assertEqual(Client(agent.host.address, 10250, credentials).request(method, path).status, status)
                self.assertIn(cluster.client(credentials).request(method, proxy + path).status, (status, 403))
        for method, path in (("GET", route), ("DELETE", "/mk-trash"), ("DELETE", "/mk-trash/spare")):
            self.assertEqual(cluster.api.request(method, proxy + path).status, 404)

        cluster.api.create(VOLUMES, {"metadata": {"name": "peek"}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": str(trash)}}})
        cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": "peek"}, "spec": {
            "storageClassName": "", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod(
            "peek", spec={"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "peek"}}]},
            volumeMounts=[{"name": "v", "mountPath": "/v"}]))
        eventually(lambda: "is in the trash" in str(events(cluster, "FailedMount")), 30, "the refusal")

        self.assertIn("NS/CLAIM", self.refusal(cluster, "mk volume purge db"))
        shell(cluster, "mk volume purge " + first["id"])
        agent.process.kill()
        self.assertEqual(listed(cluster), {"items": [], "unansweredNodes": [agent.host.name]})
        self.assertIn(f"node {agent.host.name} did not list", self.refusal(cluster, "mk volume purge default/db"))
        agent.start()
        eventually(lambda: listed(cluster)["items"] == [second], 60, "the node's answer")
        shell(cluster, "mk volume purge default/db")
        self.assertEqual(os.listdir(trash), ["spare"])
        self.assertRegex(pathlib.Path(agent.log).read_text(), f"deleting an entry.*{second['id']}.*default/db.*it was purged")

    def test_an_undelete_names_the_pod_that_holds_up_a_deletion(self):
        cluster = self.cluster().start().with_node()
        self.run_app(cluster, "db")
        cluster.api.delete(CLAIMS.format("default") + "/db")
        said = shell(cluster, "mk volume undelete default/db", check=False).stderr
        self.assertIn("default/db is still being deleted; delete the pods that use it, such as db", said)
        self.assertNotIn("no such data", said)

    def test_a_volume_overrides_the_retention_of_its_node(self):
        cluster = self.cluster("--volume-trash-retention", "0").start().with_node()
        for name, retention in (("long", "1h"), ("short", "2s"), ("none", None)):
            self.run_app(cluster, name)
            cluster.api.patch("merge", VOLUMES + "/" + self.volume(cluster, name)["metadata"]["name"],
                              {"metadata": {"annotations": {"mk.io/trash-retention": retention}}})
            self.delete_app(cluster, name)
        eventually(lambda: claims(cluster) == ["long"], 30, "the expiry")


class TrashOnSmallDisk(TrashCase):
    def test_the_oldest_entry_goes_before_the_node_is_under_pressure(self):
        cluster = self.cluster("--kubelet-arg", "eviction-hard=nodefs.available<100Mi")
        data = cluster.data
        cluster.host.run("sh", "-ec", f"truncate -s 600M {data}.img; mkfs.ext4 -q {data}.img; mount -m -o loop {data}.img {data}")
        cluster.start().with_node()
        for name in ("old", "new"):
            self.run_app(cluster, name)
            cluster.host.run("fallocate", "-l", "60M", str(self.path(cluster, name) / "file"))
            self.delete_app(cluster, name)
        self.assertEqual(claims(cluster), ["new", "old"])
        available = int(cluster.host.run("df", "-m", "--output=avail", data).stdout.split()[1])
        cluster.host.run("fallocate", "-l", f"{available - 70}M", data + "/filler")
        [event] = eventually(lambda: events(cluster, "TrashEmptied"), 60, "the event")
        self.assertIn("default/old", event)
        self.run_app(cluster, "next")
        self.assertEqual((claims(cluster), events(cluster, "NodeHasDiskPressure")), (["new"], []))


class TrashAcrossReleases(TrashCase):
    @fixture.for_machines(os.environ.get("MK_OTHER_RELEASE"), "another release, named by MK_OTHER_RELEASE")
    def test_a_running_pod_gets_a_complete_entry_which_survives_a_rollback(self):
        def switch(program):
            cluster.kill()
            cluster.mk = program
            cluster.start()

        cluster = self.cluster()
        cluster.mk = os.environ["MK_OTHER_RELEASE"]
        self.run_app(cluster.start().with_node(), "db")
        switch(fixture.lab.mk)
        kept = pathlib.Path(cluster.data, "agent/trash/claims", self.volume(cluster, "db")["metadata"]["name"])
        eventually(kept.exists, 30, "the kept claim")
        self.delete_app(cluster, "db")
        [entry] = listed(cluster)["items"]
        self.assertEqual(entry["claimObject"]["metadata"]["name"], "db")
        switch(os.environ["MK_OTHER_RELEASE"])
        self.run_app(cluster, "db")
        self.delete_app(cluster, "db")
        switch(fixture.lab.mk)
        eventually(lambda: entry in listed(cluster)["items"], 30, "the entry")
