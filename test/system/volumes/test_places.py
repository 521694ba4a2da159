"""Data outside claims: what backups, moves, restores and the removal of a node say of it, and its adoption."""

import json
import os
import pathlib

from lab.backups import VOLUMES, BackupCase, fill_with_odd_files, tree
from lab.fixture import deployment
from lab.manual import shell
from lab.wait import eventually

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


def state(cluster):
    return max(json.loads(shell(cluster, "mk backup list -o json").stdout)["items"], key=lambda each: each["number"])["state"]


def data_of(cluster, name):
    return next(each.get("data") for each in json.loads(shell(cluster, "mk status -o json").stdout)["applications"]
                if each["name"] == name)


def album(source, **spec):
    return deployment("album", 1, None, {"terminationGracePeriodSeconds": 1, "volumes": [{"name": "photos"} | source]} | spec,
                      volumeMounts=[{"name": "photos", "mountPath": "/photos"}])


def directory(cluster, name):
    path = pathlib.Path(os.path.realpath(cluster.host.folder), name)
    path.mkdir()
    return path


class HostPaths(BackupCase):
    def test_one_is_named_and_holds_its_node_until_it_is_adopted_and_then_it_is_saved_and_moves(self):
        cluster = self.site(self.directory())
        shop, photos = cluster.host.name, directory(cluster, "photos")
        fill_with_odd_files(photos)
        before = tree(photos)
        self.run_app(cluster, "album", claims=["index"], volumeMounts=[{"name": "photos", "mountPath": "/photos"}],
                     spec={"volumes": [{"name": "photos", "hostPath": {"path": str(photos)}}]})
        till = self.agent(cluster).host.name
        cluster.mk_kubectl("scale", "deployment", "album", "--replicas=0")
        eventually(lambda: not cluster.pods("default", "app=album"), 60, "the end of the pod")
        self.assertIn(f"NOT saved: deployment default/album: its hostPath {photos}", shell(cluster, "mk backup now").stdout)
        self.assertEqual((state(cluster), data_of(cluster, "album")["state"]), ("Incomplete", "NotSaved"))
        self.assertIn(f"would lose its hostPath {photos}", self.refusal(cluster, f"mk volume move default/index {till}"))

        for path, why in [("/etc", "system"), ("relative", "absolute"), (f"{photos}/absent", "no such directory"),
                          (f"{photos}/outside", "no such directory"), (cluster.data, "files of mk"),
                          (cluster.data + "/server/tls", "files of mk"), (self.path(cluster, "index"), "overlaps")]:
            self.assertIn(why, self.refusal(cluster, f"mk volume adopt default/other {shop} {path}"))
        os.symlink(photos, f"{photos}-link")
        self.assertIn("is a link", self.refusal(cluster, f"mk volume adopt default/other {shop} {photos}-link"))
        self.assertIn("has a volume already", self.refusal(cluster, f"mk volume adopt default/index {shop} {photos}"))
        cure = cluster.wait_finding("VolumeNotSaved", "default/album")["cure"]
        for _ in range(2):
            shell(cluster, cure)
        self.assertIn("overlaps", self.refusal(cluster, f"mk volume adopt default/inner {shop} {photos}/a"))
        cluster.mk_kubectl("delete", "deployment", "album")
        cluster.api.create(DEPLOYMENTS, album({"persistentVolumeClaim": {"claimName": "album-photos"}},
                                              securityContext={"fsGroup": 4321}))
        pod = self.ready_pod(cluster, "album", node=shop)
        self.back_up(cluster)
        self.assertEqual((state(cluster), data_of(cluster, "album")["state"], tree(photos)), ("Good", "Saved", before))

        cluster.exec("default", pod, "rm", "/photos/private")
        shell(cluster, "mk backup restore --claim album-photos --in-place")
        self.assertEqual(tree(photos), before)
        shell(cluster, f"mk volume move default/album-photos {till}")
        self.ready_pod(cluster, "album", node=till)
        moved = self.volume(cluster, "album-photos")["spec"]["hostPath"]["path"]
        self.assertNotEqual(moved, str(photos))
        self.assertEqual((tree(moved), tree(photos)), (before, before))

        shell(cluster, f"mk volume adopt default/again {shop} {photos}")
        name = self.volume(cluster, "again")["metadata"]["name"]
        cluster.mk_kubectl("delete", "pvc", "again")
        eventually(lambda: name not in json.dumps(cluster.api.get(VOLUMES)), 60, "the deletion of the volume")
        self.assertEqual(tree(photos), before)

    def test_neither_a_copy_nor_a_deletion_takes_the_directory_of_a_stopped_workload(self):
        cluster = self.site(self.directory())
        self.run_app(cluster, "files")
        scans, name = self.path(cluster, "files") / "scans", self.volume(cluster, "files")["metadata"]["name"]
        cluster.api.create(DEPLOYMENTS, album({"hostPath": {"path": str(scans)}}))
        self.ready_pod(cluster, "album")
        self.back_up(cluster)
        self.assertEqual(state(cluster), "Good")
        self.assertIn("of the original",
                      self.refusal(cluster, "mk backup restore --namespace default --with-objects --to-namespace copy"))
        cluster.mk_kubectl("scale", "deployment", "album", "--replicas=0")
        eventually(lambda: not cluster.pods("default", "app=album"), 60, "the end of the pod")
        cluster.mk_kubectl("delete", "deployment/files", "pvc/files")
        eventually(lambda: cluster.api.get(f"{VOLUMES}/{name}")["spec"]["persistentVolumeReclaimPolicy"] == "Retain", 60)
        self.assertTrue(scans.exists())

    def test_a_stopped_workload_keeps_its_node_in_the_cluster(self):
        cluster = self.site(None)
        till = self.agent(cluster).host.name
        photos = directory(cluster, "photos")
        cluster.mk_kubectl("cordon", cluster.host.name)
        cluster.api.create(DEPLOYMENTS, album({"hostPath": {"path": str(photos)}}))
        self.ready_pod(cluster, "album", node=till)
        cluster.mk_kubectl("scale", "deployment", "album", "--replicas=0")
        eventually(lambda: not cluster.pods("default", "app=album"), 60, "the end of the pod")
        finding = cluster.wait_finding("DataOnOneNode", "default/album")
        self.assertIn(f"mk volume adopt default/album-photos {till}", finding["cure"])
        self.assertIn(f"the hostPath {photos} of deployment default/album", self.refusal(cluster, f"mk node remove {till}"))
        self.assertIn(f"has lost the hostPath {photos}", shell(cluster, f"mk node remove {till} --accept-data-loss").stdout)


class LostHostPath(BackupCase):
    def test_its_pod_waits_on_the_new_machine_until_the_owner_decides(self):
        destination = self.directory()
        old = self.site(destination)
        photos = directory(old, "photos")
        old.api.create(DEPLOYMENTS, album({"hostPath": {"path": str(photos), "type": "DirectoryOrCreate"}}))
        self.ready_pod(old, "album")
        (directory(old, "library") / "film").write_text("wedding")
        shell(old, f"mk volume adopt default/library {old.host.name} {photos.with_name('library')}")
        self.back_up(old)
        password = shell(old, "mk backup password").stdout
        old.host.end()
        photos.rmdir()
        new = self.machine({"backup-destination": destination, "backup-schedule-cron": ""})
        pathlib.Path(new.host.folder, "password").write_text(password)
        said = shell(new, f"mk backup restore --site --backup-password-file {new.host.folder}/password").stdout
        self.assertIn(f"the backup lacks its hostPath {photos}", said)
        new.start()
        message = eventually(lambda: [each["message"] for each in new.api.get("/api/v1/namespaces/default/events")["items"]
                                      if "To start empty" in each["message"]], 120, "the pod's wait")[0]
        self.assertFalse(photos.exists())
        shell(new, message.split("`")[1])
        self.ready_pod(new, "album", node=new.host.name)

        def restored_film():
            path = pathlib.Path(self.volume(new, "library")["spec"]["hostPath"]["path"], "film")
            return path.is_relative_to(new.data) and path.read_text()
        self.assertEqual(eventually(restored_film, 120), "wedding")


class Mounts(BackupCase):
    def test_one_inside_a_volume_is_named_until_it_has_opted_out(self):
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        till = self.agent(cluster).host.name
        (self.path(cluster, "db") / "disk").mkdir()
        cluster.host.run("mount", "--bind", str(directory(cluster, "disk")), str(self.path(cluster, "db") / "disk"))
        self.assertIn("mounted inside it at disk", shell(cluster, "mk backup now").stdout)
        self.assertEqual((state(cluster), data_of(cluster, "db")["state"]), ("Incomplete", "NotSaved"))
        for command in (f"mk volume move default/db {till}", "mk backup restore --claim db --in-place"):
            self.assertIn("mounted inside", self.refusal(cluster, command))
        shell(cluster, cluster.wait_finding("VolumeNotSaved", "default/db")["cure"])
        self.back_up(cluster)
        self.assertEqual((state(cluster), data_of(cluster, "db")["state"]), ("Good", "Saved"))
        cluster.mk_kubectl("annotate", "namespace", "default", "mk.io/backup=false")
        self.assertNotIn("db", self.back_up(cluster))
        self.assertEqual((state(cluster), data_of(cluster, "db")["state"]), ("Good", "OptedOut"))

    def test_a_volume_that_does_not_fit_fails_alone_and_before_its_upload(self):
        destination = self.directory()
        cluster = self.site(destination)
        cluster.host.run("sh", "-ec", 'mount -t tmpfs -o size=100m small "$0"; touch "$0/.mk-backup"', destination)
        self.run_app(cluster, "app", claims=["films", "logs"])
        (self.path(cluster, "films") / "film").write_bytes(os.urandom(60 << 20))
        (self.path(cluster, "logs") / "log").write_bytes(b"the same line\n" * (5 << 20))
        entries = self.back_up(cluster, 1)
        self.assertIn("none of it was uploaded", entries["films"]["error"])
        self.assertNotIn("error", entries["logs"])
        self.assertLess(int(shell(cluster, f"du -sm {destination}").stdout.split()[0]), 20)
