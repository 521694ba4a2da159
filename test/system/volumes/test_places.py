"""Data outside claims: what backups, moves, restores and the removal of a node say of it, and its adoption."""

import json
import os
import pathlib
import shutil

from lab.backups import CLAIMS, VOLUMES, BackupCase, fill_with_odd_files, tree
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


def static_claim(cluster, name, source, is_pinned=True):
    common = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [cluster.host.name]}]}
    affinity = {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}} if is_pinned else {}
    cluster.api.create(VOLUMES, {"metadata": {"name": name},
                                 "spec": common | source | affinity | {"capacity": {"storage": "1Gi"}}})
    cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": name}, "spec": common | {
        "volumeName": name, "resources": {"requests": {"storage": "1Gi"}}}})
    eventually(lambda: cluster.api.get(f"{CLAIMS.format('default')}/{name}")["status"]["phase"] == "Bound", 60)
    return {"persistentVolumeClaim": {"claimName": name}}


def stop_album(cluster):
    cluster.mk_kubectl("scale", "deployment", "album", "--replicas=0")
    eventually(lambda: not cluster.pods("default", "app=album"), 60, "the end of the pod")


def wait_event(cluster, text):
    return eventually(lambda: [each["message"] for each in cluster.api.get("/api/v1/namespaces/default/events")["items"]
                               if text in each["message"]], 120, f"an event with {text}")[0]


def list_path(cluster, path):
    config = {"nodePathMap": [{"node": cluster.host.name, "paths": [str(path)]}]}
    cluster.api.create("/api/v1/namespaces/kube-system/configmaps",
                       {"metadata": {"name": "local-path-config"}, "data": {"config.json": json.dumps(config)}})


class StaticVolumes(BackupCase):
    def test_the_files_of_a_stopped_pod_on_a_second_node_are_named(self):
        cluster = self.site(self.directory())
        photos = directory(cluster, "photos")
        (photos / "one").write_text("wedding")
        cluster.api.create(DEPLOYMENTS, album(static_claim(cluster, "photos", {"hostPath": {"path": str(photos)}}, False)))
        self.ready_pod(cluster, "album")
        self.back_up(cluster)
        till = self.agent(cluster).host.name
        cluster.mk_kubectl("cordon", cluster.host.name)
        cluster.mk_kubectl("rollout", "restart", "deployment", "album")
        self.ready_pod(cluster, "album", node=till)
        stop_album(cluster)
        self.assertIn(f"where pods have used it too: {till}", shell(cluster, "mk backup now").stdout)
        self.assertIn("default/photos", self.refusal(cluster, f"mk node remove {till}"))

    def test_a_link_in_place_of_a_parent_is_not_followed_and_inner_volumes_and_files_are_named(self):
        cluster = self.site(self.directory())
        outer, outside = directory(cluster, "outer"), directory(cluster, "outside")
        for file in (outer / "parent/data/own", outer / "later/own", outside / "data/foreign"):
            file.parent.mkdir(parents=True)
            file.write_text("text")
        static_claim(cluster, "inner", {"local": {"path": f"{outer}/parent/data"}})
        self.back_up(cluster)
        static_claim(cluster, "outer", {"local": {"path": str(outer)}})
        static_claim(cluster, "later", {"local": {"path": f"{outer}/later"}})
        static_claim(cluster, "file", {"hostPath": {"path": f"{outside}/data/foreign", "type": "File"}})
        said = shell(cluster, "mk backup now").stdout
        self.assertIn("can redirect its path", said)
        self.assertIn("no file or device", said)
        (outer / "parent").rename(outer / "former")
        (outer / "parent").symlink_to(outside)
        self.assertIn("leads elsewhere", self.back_up(cluster, 1)["inner"]["error"])
        self.assertIn("leads elsewhere", self.refusal(cluster, "mk backup restore --claim inner --in-place"))
        self.assertEqual(os.listdir(outside / "data"), ["foreign"])

    def test_a_disk_that_was_empty_at_its_first_use_is_missed(self):
        cluster = self.site(self.directory())
        static, adopted = directory(cluster, "static"), directory(cluster, "adopted")
        for point in (static, adopted):
            cluster.host.run("mount", "-t", "tmpfs", "disk", str(point))
        static_claim(cluster, "static", {"local": {"path": str(static)}})
        shell(cluster, f"mk volume adopt default/adopted {cluster.host.name} {adopted}")
        volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("static", "adopted")]
        mounts = [{"name": each["name"], "mountPath": "/" + each["name"]} for each in volumes]
        cluster.api.create(DEPLOYMENTS, deployment("album", 1, None, {"terminationGracePeriodSeconds": 1, "volumes": volumes},
                                                   volumeMounts=mounts))
        self.ready_pod(cluster, "album")
        stop_album(cluster)
        cluster.host.run("umount", str(static), str(adopted))
        entries = self.back_up(cluster, 1)
        for claim in ("static", "adopted"):
            self.assertIn("its disk is not mounted", entries[claim]["error"])


class AdoptedDirectories(BackupCase):
    def test_one_gets_neither_the_volumes_nor_the_trash_of_others(self):
        cluster = self.site(None)
        disk, films = directory(cluster, "disk"), directory(cluster, "films")
        adopt = f"mk volume adopt default/library {cluster.host.name} "
        list_path(cluster, directory(cluster, "disk/volumes"))
        self.assertIn("for new volumes", self.refusal(cluster, adopt + str(disk)))
        cluster.exec("default", self.run_app(cluster, "db"), "touch", "/db/rows")
        cluster.mk_kubectl("delete", "deployment/db", "pvc/db")
        eventually(lambda: not cluster.api.get(VOLUMES)["items"], 60, "the deletion of the volume")
        cluster.mk_kubectl("delete", "-n", "kube-system", "configmap", "local-path-config")
        for path in (disk, disk / "volumes"):
            self.assertIn(".mk-trash", self.refusal(cluster, adopt + str(path)))
        shell(cluster, adopt + str(films))
        list_path(cluster, films / "volumes")
        cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": "new"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
        cluster.api.create(DEPLOYMENTS, album({"persistentVolumeClaim": {"claimName": "new"}}))
        wait_event(cluster, "overlaps with the adopted volume")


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
    def test_its_pod_waits_on_the_same_machine_but_an_agent_and_a_cache_do_not(self):
        disk = pathlib.Path(self.directory())  # A restore brings back the files beside the server's settings.
        (disk / "backups").mkdir()
        (disk / "backups/.mk-backup").touch()
        cluster = self.site(str(disk / "backups"))
        paths = {name: disk / name for name in ("album", "agent", "cache")}
        for name, path in paths.items():
            path.mkdir()
            (path / "file").write_text(name)
            workload = deployment(name, 1, None, {"terminationGracePeriodSeconds": 1, "volumes": [
                {"name": "data", "hostPath": {"path": str(path)}}]}, volumeMounts=[{"name": "data", "mountPath": "/data"}])
            if name == "agent":
                workload = {"metadata": {"name": name}, "spec": {key: workload["spec"][key] for key in ("selector", "template")}}
            cluster.api.create(DEPLOYMENTS.replace("deployments", "daemonsets") if name == "agent" else DEPLOYMENTS, workload)
            self.ready_pod(cluster, name)
        cluster.mk_kubectl("annotate", "deployment", "cache", "mk.io/backup=false")
        self.back_up(cluster)
        cluster.mk_kubectl("delete", "deployment/album", "deployment/cache", "daemonset/agent")
        eventually(lambda: not cluster.pods("default", "app"), 60, "the end of the pods")
        for path in paths.values():
            shutil.rmtree(path)
        pathlib.Path(cluster.host.folder, "password").write_text(shell(cluster, "mk backup password").stdout)
        cluster.stop()
        shell(cluster, f"mk backup restore --site --backup-password-file {cluster.host.folder}/password")
        cluster.start()
        wait_event(cluster, f"the hostPath {paths['album']} had data")
        eventually(lambda: paths["agent"].exists() and paths["cache"].exists(), 60, "the start of the other pods")
        self.assertFalse(paths["album"].exists())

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
        self.assertIn("db", self.back_up(cluster))
        cluster.mk_kubectl("annotate", "pvc", "db", "mk.io/backup-")
        self.assertNotIn("db", self.back_up(cluster))
        self.assertEqual((state(cluster), data_of(cluster, "db")["state"]), ("Good", "OptedOut"))

    def test_a_link_out_of_a_saved_volume_is_named_and_an_empty_directory_stops_no_restore(self):
        cluster = self.site(self.directory())
        app = directory(cluster, "app")
        (app / "photos").symlink_to(directory(cluster, "hdd"))
        shell(cluster, f"mk volume adopt default/app {cluster.host.name} {app}")
        cluster.api.create(DEPLOYMENTS, album({"hostPath": {"path": str(app / "photos")}}))
        self.ready_pod(cluster, "album")
        self.assertIn(f"its hostPath {app}/photos", shell(cluster, "mk backup now").stdout)
        self.assertEqual((state(cluster), data_of(cluster, "album")["state"]), ("Incomplete", "NotSaved"))
        cluster.api.delete(DEPLOYMENTS + "/album")
        shell(cluster, "mk backup restore --namespace default --with-objects --object deployment/album")
        self.assertIn("album", [each["metadata"]["name"] for each in cluster.api.get(DEPLOYMENTS)["items"]])

    def test_pods_wait_for_one_that_a_restore_could_not_bring_back(self):
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        inner, disk = self.path(cluster, "db") / "disk", directory(cluster, "disk")
        inner.mkdir()
        cluster.host.run("mount", "--bind", str(disk), str(inner))
        self.back_up(cluster)
        cluster.host.run("umount", str(inner))
        shell(cluster, "mk backup restore --claim db --in-place")
        wait_event(cluster, f"was mounted at {inner} before the restore")
        cluster.host.run("mount", "--bind", str(disk), str(inner))
        self.ready_pod(cluster, "db")

        shell(cluster, "mk backup restore --claim db --as copy")
        cluster.api.create(DEPLOYMENTS, album({"persistentVolumeClaim": {"claimName": "copy"}}))
        shell(cluster, wait_event(cluster, "_default_copy/disk before the restore").split("`")[1])
        self.ready_pod(cluster, "album")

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
