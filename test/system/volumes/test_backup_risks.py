"""mk says what makes a backup less useful than it seems, and which other copy is newer or better."""

import json
import os
import pathlib

from lab.backups import CLAIMS, VOLUMES, BackupCase
from lab.manual import shell
from lab.restic import flip_bit, largest_pack
from lab.wait import eventually
from test_backup_coverage import bind


class Risks(BackupCase):
    def test_a_shared_disk_holes_and_a_damaged_layer_are_findings(self) -> None:
        destination = pathlib.Path(self.directory())
        cluster = self.site(str(destination))
        self.run_app(cluster, "db")
        sparse, blobs = self.path(cluster, "db") / "sparse", pathlib.Path(cluster.data, "server/images/blobs/sha256")
        sparse.touch()
        self.back_up(cluster)
        os.truncate(sparse, 100 << 20)
        (destination / ".mk-backup").unlink()
        blobs.mkdir(parents=True, exist_ok=True)
        (blobs / ("0" * 64)).write_text("altered")
        said = shell(cluster, "mk backup now").stdout
        cluster.wait_finding("BackupAtRisk")
        found = " ".join(each["what"] for each in cluster.doctor() if each["reason"] == "BackupAtRisk")
        for text in ("same disk as volume claim default/db", "100 MiB of holes", "of a pushed image is damaged"):
            self.assertIn(text, said)
            self.assertIn(text, found)

        os.truncate(sparse, 0)
        (destination / ".mk-backup").touch()
        (blobs / ("0" * 64)).unlink(missing_ok=True)
        self.back_up(cluster)
        eventually(lambda: "BackupAtRisk" not in [each["reason"] for each in cluster.doctor()])

    def test_an_undelete_names_a_newer_backup(self) -> None:
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        (self.path(cluster, "db") / "day").write_text("monday")
        self.back_up(cluster)
        shell(cluster, "mk backup restore --claim db --in-place")
        undelete = "mk volume undelete db --as earlier --dry-run"
        self.assertNotIn("there is also a backup", shell(cluster, undelete).stderr)
        restored = shell(cluster, "date -u +%FT%TZ").stdout
        eventually(lambda: shell(cluster, "date -u +%FT%TZ").stdout > restored)
        self.back_up(cluster)
        self.assertIn("there is also a backup", shell(cluster, undelete).stderr)

    def test_a_restore_names_the_newer_data_of_an_unplugged_disk_and_of_the_trash(self) -> None:
        destination = self.directory()
        cluster = self.site(destination)
        self.run_app(cluster, "db")
        for disk, size in (("first", "200m"), ("second", "300m")):
            cluster.host.run("mount", "-t", "tmpfs", "-o", "size=" + size, disk, destination)
            self.back_up(cluster)
        restore = "mk backup restore --claim db --in-place --dry-run"
        self.assertNotIn("is newer", shell(cluster, restore).stderr)
        cluster.host.run("umount", destination)
        self.assertIn("backup 2 is newer", shell(cluster, restore).stderr)

        cluster.mk_kubectl("delete", "deployment/db", "pvc/db")
        [entry] = eventually(lambda: json.loads(shell(cluster, "mk volume list --deleted -o json").stdout)["items"], 60)
        cluster.stop()
        self.assertIn("mk volume undelete --in-place --id " + entry["id"], shell(cluster, "mk backup restore --site").stdout)

    def test_a_restore_names_the_retained_volume_of_a_deleted_claim(self) -> None:
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        name = self.volume(cluster, "db")["metadata"]["name"]
        cluster.api.patch("merge", f"{VOLUMES}/{name}", {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
        self.back_up(cluster)
        cluster.mk_kubectl("delete", "deployment/db", "pvc/db")
        eventually(lambda: cluster.api.get(f"{VOLUMES}/{name}")["status"]["phase"] == "Released")
        said = shell(cluster, "mk backup restore --claim db --dry-run").stderr
        self.assertIn(f"PersistentVolume {name} retains its data", said)

    def test_a_volume_that_contains_the_destination_is_neither_saved_nor_replaced(self) -> None:
        root = pathlib.Path(self.directory())
        for file in (root / "apart/backups/.mk-backup", root / "share/file"):
            file.parent.mkdir(parents=True)
            file.touch()
        (root / "link").symlink_to(root / "apart")
        cluster = self.site(str(root / "link/backups"))
        common = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
        cluster.api.create(VOLUMES, {"metadata": {"name": "share", "labels": {"mk.io/backup-node": cluster.host.name}},
                                     "spec": common | {"capacity": {"storage": "1Gi"}, "hostPath": {"path": f"{root}/share"}}})
        cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": "share"}, "spec": common | {
            "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "share"}})
        eventually(lambda: self.volume(cluster, "share")["status"]["phase"] == "Bound")
        self.back_up(cluster)
        (root / "apart/backups").rename(root / "share/backups")
        (root / "link").unlink()
        (root / "link").symlink_to(root / "share")
        self.assertIn("contains the destination", self.back_up(cluster, 1)["share"]["error"])
        said = self.refusal(cluster, "mk backup restore --claim share --in-place --skip-checks")
        self.assertIn(f"the files of mk in {root}/link/backups", said)
        self.assertEqual(len(list(root.glob("share/backups/site/snapshots/*"))), 2)

    def test_a_restored_site_knows_the_damage_and_the_numbers_of_its_destinations(self) -> None:
        root = pathlib.Path(self.directory())
        first, second = root / "first", root / "second"
        for each in (first, second):
            each.mkdir()
            (each / ".mk-backup").touch()
        cluster = self.site([str(first), str(second)])
        self.run_app(cluster, "db")
        (self.path(cluster, "db") / "photo").write_bytes(os.urandom(100_000))
        self.back_up(cluster)
        [repository] = first.glob("volumes/*")
        flip_bit(largest_pack(repository))
        self.refusal(cluster, "mk backup check")
        cluster.stop()
        said = shell(cluster, "mk backup restore --site --number 1").stdout
        self.assertIn("default/db may not be restorable from backup 1", said)
        cluster.start()
        eventually(lambda: self.assertNotIn("Restoring", shell(cluster, "mk volume list").stdout) or True, 60)
        shell(cluster, "mk backup now", check=False)
        listed = json.loads(shell(cluster, "mk backup list -o json").stdout)["items"]
        self.assertEqual({each["number"]: each["state"] == "Damaged" for each in listed},
                         {1: True, 2: False, 3: False, 4: False})


class NestedDirectories(BackupCase):
    def test_a_deleted_claim_takes_along_no_backup_and_no_other_volume(self) -> None:
        link = pathlib.Path(self.directory(), "link")
        cluster = self.site(str(link))
        self.run_app(cluster, "app", claims=["share", "outer"])
        backups, inner = self.path(cluster, "share") / "backups", self.path(cluster, "outer") / "inner"
        for each in (backups, inner):
            each.mkdir()
            (each / ".mk-backup").touch()
        link.symlink_to(backups)
        bind(cluster, "inner", {"hostPath": {"path": str(inner)}})
        for name, path in (("keys", f"{cluster.data}/server/tls"), ("site", f"{link}/site")):
            bind(cluster, name, {"hostPath": {"path": path}})
            cluster.mk_kubectl("label", "pv", name, "mk.io/backup-node=" + cluster.host.name)
        self.back_up(cluster)
        for name in ("share", "keys", "site"):
            said = self.refusal(cluster, f"mk backup restore --claim {name} --in-place --skip-checks")
            self.assertIn("the files of mk in", said)
        cluster.mk_kubectl("delete", "deployment/app", "pvc/share", "pvc/outer")
        eventually(lambda: [(each["status"]["phase"], each["spec"]["persistentVolumeReclaimPolicy"])
                            for each in cluster.api.get(VOLUMES)["items"]].count(("Released", "Retain")) == 2)
        self.assertEqual((len(list(backups.glob("site/snapshots/*"))), os.listdir(inner)), (1, [".mk-backup"]))


class WrongClock(BackupCase):
    def test_a_backup_from_the_future_hides_no_later_one(self) -> None:
        root = pathlib.Path(self.directory())
        for name in ("first", "second", "volume"):
            (root / name).mkdir()
            (root / name / ".mk-backup").touch()
        cluster = self.machine({"backup-destination": [f"{root}/first", f"{root}/second"], "backup-schedule-cron": ""})
        cluster.with_clock(-7200).start().wait_ready(cluster.host.name)
        bind(cluster, "db", {"hostPath": {"path": f"{root}/volume"}})
        cluster.mk_kubectl("label", "pv", "db", "mk.io/backup-node=" + cluster.host.name)
        cluster.clock.set(0)
        self.back_up(cluster)
        cluster.clock.set(-3600)
        (root / "volume/day").write_text("later")
        (root / "second").rename(root / "unplugged")
        self.back_up(cluster, exit_code=1)
        (root / "unplugged").rename(root / "second")
        shell(cluster, "mk backup restore --claim db --as copy")
        source = self.volume(cluster, "copy")["spec"]
        self.assertEqual(pathlib.Path((source.get("local") or source["hostPath"])["path"], "day").read_text(), "later")
        cluster.clock.set(600)
        said = shell(cluster, "mk backup restore --claim db --in-place --dry-run")
        self.assertIn("--number 3 selects it", said.stdout + said.stderr)

        shell(cluster, "for number in 1 2 3; do mk backup delete $number; done")
        self.assertIn("not saved: all backups were deleted", shell(cluster, "mk volume list").stdout)
        cluster.wait_finding("BackupOld")
