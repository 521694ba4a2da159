"""Two mishaps that meet, and two destinations that disagree. restic or the restored files judge the result."""

import json
import os
import pathlib
import shutil
import time

from lab import fixture
from lab.backups import CLAIMS, VOLUMES, BackupCase, keep_newest, newest_restic
from lab.fixture import long
from lab.manual import shell
from lab.restic import dump, flip_bit, largest_pack, snapshots_of
from lab.wait import eventually
from test_backup_limits import SETTLED

MIB = 1 << 20


class Case(BackupCase):
    def setUp(self):
        self.root = pathlib.Path(self.directory())

    def two_destinations(self):
        out = self.root / "first", self.root / "second"
        for each in out:
            each.mkdir()
            (each / ".mk-backup").touch()
        return out

    def configure(self, cluster, settings):
        cluster.stop()
        pathlib.Path(cluster.host.folder, "config.yaml").write_text(json.dumps({"backup-schedule-cron": ""} | settings))
        cluster.start()

    def server(self, settings):
        cluster = self.machine({"backup-schedule-cron": ""} | settings)
        cluster.agent = False
        return cluster

    def saved(self, cluster, entry, name):
        password = shell(cluster, "mk backup password").stdout.strip()
        return dump(self.restic(), self.root, password, entry["repository"], entry["snapshot"], "/data/" + name)

    def hook(self, cluster, pod, script):
        cluster.mk_kubectl("annotate", "pod", pod, "pre.hook.backup.velero.io/timeout=10m",
                           "pre.hook.backup.velero.io/command=" + json.dumps(["sh", "-c", script]))


@long
class TwoDestinations(Case):
    def test_a_restore_takes_the_copy_of_the_destination_that_has_saved_it(self):
        cluster = self.site([str(each) for each in self.two_destinations()], backup_namespace_seconds=20)
        pod = self.run_app(cluster, "db")
        day = self.path(cluster, "db") / "day"
        day.write_text("monday")
        shell(cluster, "mk backup now")
        day.write_text("friday")
        self.hook(cluster, pod, "if [ -e /db/once ]; then sleep 600; fi; touch /db/once")
        self.refusal(cluster, "mk backup now")
        shell(cluster, "mk backup restore --namespace default --to-namespace copy")
        self.assertEqual((self.path(cluster, "db", "copy") / "day").read_text(), "friday")

    def test_one_may_begin_as_a_copy_of_the_other(self):
        first, second = self.two_destinations()
        cluster = self.server({"backup-destination": str(first)} | keep_newest(1)).start()
        self.back_up(cluster)
        shutil.copytree(first, second, dirs_exist_ok=True)
        self.configure(cluster, {"backup-destination": [str(first), str(second)]} | keep_newest(1))
        self.assertEqual(shell(cluster, "mk backup now; mk backup now").stderr, "")
        self.assertEqual([len(snapshots_of(each / "site")) for each in (first, second)], [1, 1])
        flip_bit(largest_pack(first / "site"))
        self.refusal(cluster, "mk backup check")
        self.assertIn(str(first), cluster.wait_finding("BackupCheckFailed")["what"])

    def test_a_number_that_a_restored_store_uses_again_hides_no_newer_backup(self):
        first, second = self.two_destinations()
        cluster = self.site([str(first), str(second)])
        self.run_app(cluster, "db")
        day = self.path(cluster, "db") / "day"
        day.write_text("tuesday")
        snapshot = shell(cluster, "mk snapshot save").stdout.split()[1]
        shell(cluster, "mk backup now")
        cluster.stop()
        shutil.rmtree(first / "site")
        away = second.rename(self.root / "away")
        shell(cluster, f"mk snapshot restore {snapshot}")
        cluster.start()
        eventually(lambda: cluster.exec("default", self.ready_pod(cluster, "db"), "true"), 60, "the node")
        day.write_text("friday")
        self.assertIn(f"made backup 1 in {first}", self.refusal(cluster, "mk backup now"))
        away.rename(second)
        self.assertEqual(shell(cluster, "mk backup get db day -").stdout, "friday")

    def test_a_restore_avoids_the_damaged_one_of_two_equal_snapshots(self):
        first, second = self.two_destinations()
        cluster = self.site(str(first))
        self.run_app(cluster, "db")
        (self.path(cluster, "db") / "photo").write_text(os.urandom(50_000).hex())
        entry = self.back_up(cluster)["db"]
        shutil.copytree(first, second, dirs_exist_ok=True)
        self.configure(cluster, {"backup-destination": [str(first), str(second)]})
        flip_bit(largest_pack(first / entry["repository"]))
        self.refusal(cluster, "mk backup check")
        self.assertEqual(shell(cluster, "mk backup get db photo -").stdout, (self.path(cluster, "db") / "photo").read_text())

    def test_neither_of_two_passwords_is_lost(self):
        first, second = self.two_destinations()
        both = {"backup-destination": [str(first), str(second)]}
        cluster = self.server({"backup-destination": str(first)}).start()
        self.back_up(cluster)
        (self.root / "phrase").write_text("chosen\n")
        self.configure(cluster, both | {"backup-password-file": str(self.root / "phrase")})
        self.refusal(cluster, "mk backup now")
        self.configure(cluster, both)
        shell(cluster, "mk backup now; mk backup now")
        self.assertIn("different passwords", self.refusal(cluster, "mk backup password"))
        self.assertEqual(shell(cluster, f"mk backup password --backup-destination {second}").stdout, "chosen\n")

    def test_a_silent_one_does_not_block_a_restore(self):
        cluster = self.server({"backup-destination": str(self.root)}).start()
        cluster.mk_kubectl("create", "namespace", "shop")
        self.back_up(cluster)
        cluster.host.start(cluster.host.folder + "/mock.log", "python3", "-c",
                           "import socket, time; listener = socket.create_server(('127.0.0.1', 9917)); time.sleep(400)")
        self.configure(cluster, {"backup-destination": ["s3://backups/shop", str(self.root)], "s3-endpoint": "127.0.0.1:9917",
                                 "s3-insecure": True, "s3-access-key": "a", "s3-secret-key": "b"})
        shell(cluster, "mk backup restore --namespace shop --to-namespace copy --with-objects")
        cluster.mk_kubectl("get", "namespace", "copy")


@long
class SecondMishap(Case):
    def test_a_deleted_claim_is_reached_after_its_name_is_used_again(self):
        cluster = self.site(str(self.root), **keep_newest(1))
        for content in ("ten years", "empty"):
            cluster.mk_kubectl("delete", "--ignore-not-found", "deployment/db", "pvc/db")
            self.run_app(cluster, "db")
            (self.path(cluster, "db") / "day").write_text(content)
            self.back_up(cluster)
        shell(cluster, shell(cluster, "mk backup restore --claim db --as new").stderr.split("`")[1])
        self.assertEqual([(self.path(cluster, name) / "day").read_text() for name in ("new", "db-earlier")],
                         ["empty", "ten years"])

    def test_known_damage_outlives_the_site_repository(self):
        cluster = self.site(str(self.root))
        self.run_app(cluster, "db")
        photo = os.urandom(100_000)
        (self.path(cluster, "db") / "photo").write_bytes(photo)
        flip_bit(largest_pack(self.root / self.back_up(cluster)["db"]["repository"]))
        self.refusal(cluster, "mk backup check")
        shutil.rmtree(self.root / "site")
        shell(cluster, "mk backup accept-loss")
        self.assertTrue(self.saved(cluster, self.back_up(cluster)["db"], "photo") == photo)

    def test_an_unchanged_volume_is_saved_again_if_its_snapshot_is_lost(self):
        cluster, claims = self.site(str(self.root)), ["quota-failure", "still"]
        self.run_app(cluster, "db", claims=claims)
        for name in claims:
            (self.path(cluster, name) / "day").write_text("monday")
        eventually(lambda: "fingerprint" in self.back_up(cluster)["still"], 120, "a snapshot that may be reused")
        entries = self.back_up(cluster)
        shutil.rmtree(self.root / entries["quota-failure"]["repository"])
        for each in (self.root / entries["still"]["repository"]).glob("snapshots/*"):
            each.write_bytes(b"")
        entries = self.back_up(cluster)
        self.assertEqual([self.saved(cluster, entries[name], "day") for name in claims], [b"monday"] * 2)

    def test_an_unchanged_volume_is_saved_again_if_one_index_is_lost(self):
        cluster = self.site(str(self.root))
        self.run_app(cluster, "db")
        (self.path(cluster, "db") / "photo").write_text("wedding")
        time.sleep(SETTLED)  # A recent change would leave a second snapshot, and its pruning rewrites the indexes.
        [index] = (self.root / self.back_up(cluster)["db"]["repository"]).glob("index/*")
        (self.path(cluster, "db") / "day").write_text("monday")
        time.sleep(SETTLED)
        self.assertIn("fingerprint", self.back_up(cluster)["db"])
        index.unlink()
        done = shell(cluster, "mk backup now -o json", check=False)
        [entry] = [each for each in json.loads(done.stdout)["items"] if each.get("claim") == "db"]
        self.assertEqual(self.saved(cluster, entry, "photo"), b"wedding")

    def test_a_claim_that_was_terminating_under_its_pod_comes_back_with_the_objects(self):
        cluster = self.site(str(self.root))
        cluster.mk_kubectl("create", "namespace", "shop")
        self.run_app(cluster, "db", namespace="shop")
        (self.path(cluster, "db", "shop") / "day").write_text("monday")
        cluster.mk_kubectl("-n", "shop", "delete", "pvc", "db", "--wait=false")
        self.back_up(cluster)
        shell(cluster, "mk backup restore --namespace shop --with-objects --to-namespace copy")
        self.assertEqual((self.path(cluster, "db", "copy") / "day").read_text(), "monday")

    def test_a_repair_ends_although_the_volume_is_lost_too(self):
        cluster = self.site(str(self.root))
        self.run_app(cluster, "db")
        (self.path(cluster, "db") / "photo").write_bytes(os.urandom(100_000))
        largest_pack(self.root / self.back_up(cluster)["db"]["repository"]).unlink()
        self.refusal(cluster, "mk backup check")
        shutil.rmtree(self.path(cluster, "db"))
        self.assertIn("is missing or empty", self.back_up(cluster, 1)["db"]["error"])
        self.assertIn("beyond repair", cluster.wait_finding("BackupCheckFailed")["what"])

    def test_restores_name_the_data_that_a_backup_lacks(self):
        cluster = self.site(str(self.root))
        self.run_app(cluster, "db")
        entry = self.back_up(cluster)["db"]
        self.run_app(cluster, "newer")
        self.assertIn("default/newer: backup 1 has no copy",
                      shell(cluster, f"mk backup restore --node {cluster.host.name}").stdout)
        cluster.stop()
        shutil.rmtree(self.root / entry["repository"] / "snapshots")
        self.assertIn("lost the data of volume claim default/db", self.refusal(cluster, "mk backup restore --site"))

    def test_pruning_after_a_cancelled_backup_spares_a_missing_one(self):
        cluster = self.site(str(self.root))
        pod = self.run_app(cluster, "db")
        path, photo = self.path(cluster, "db"), os.urandom(300_000)
        self.back_up(cluster)
        before = set(self.root.glob("**/snapshots/*"))
        (path / "photo").write_bytes(photo)
        second = self.back_up(cluster)["db"]
        (path / "photo").unlink()
        self.hook(cluster, pod, "[ -e /db/began ] || { touch /db/began; sleep 600; }")
        now = cluster.host.start(cluster.host.folder + "/now.log", cluster.mk, "backup", "now", "--data-dir", cluster.data)
        eventually((path / "began").exists, 60, "the hook")
        shell(cluster, "mk backup cancel")
        now.wait()
        hidden = {each: each.rename(self.root / each.name) for each in set(self.root.glob("**/snapshots/*")) - before}
        self.back_up(cluster)
        for place, file in hidden.items():
            file.rename(place)
        self.assertTrue(self.saved(cluster, second, "photo") == photo)

    def test_a_full_and_damaged_destination_recovers_when_its_backups_are_deleted(self):
        cluster = self.site(str(self.root))
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=130m", "disk", str(self.root))
        self.run_app(cluster, "db")
        for size in (40, 25):
            (self.path(cluster, "db") / "big").write_bytes(os.urandom(size * MIB))
            self.back_up(cluster)
        cluster.host.run("sh", "-c", 'truncate -s -1 "$(ls -Sr "$0"/volumes/*/data/*/* | tail -n 1)"', str(self.root))
        self.refusal(cluster, "mk backup check")
        self.assertIn("is full", self.refusal(cluster, "mk backup now"))
        shell(cluster, "mk backup delete 1; mk backup delete 2")
        self.back_up(cluster)


class VolumeBoundAgain(Case):
    def bind(self, cluster, namespace):
        cluster.mk_kubectl("create", "namespace", namespace)
        cluster.api.create(CLAIMS.format(namespace), {"metadata": {"name": "db"}, "spec": {
            "storageClassName": "manual", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        eventually(lambda: cluster.api.get(CLAIMS.format(namespace) + "/db")["status"]["phase"] == "Bound", 40, "a bound claim")

    def test_the_new_claim_gets_nothing_of_the_earlier_one_whose_copy_stays(self):
        cluster = self.site(str(self.root), **keep_newest(1))
        file = pathlib.Path(cluster.data, "static/file")
        file.parent.mkdir()
        cluster.api.create(VOLUMES, {"metadata": {"name": "static", "labels": {"mk.io/backup-node": cluster.host.name}}, "spec": {
            "storageClassName": "manual", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
            "hostPath": {"path": str(file.parent)}}})
        self.bind(cluster, "first")
        file.write_text("secret")
        self.back_up(cluster)
        cluster.mk_kubectl("-n", "first", "delete", "pvc", "db")
        file.unlink()
        cluster.mk_kubectl("patch", "pv", "static", "-p", '{"spec": {"claimRef": null}}')
        self.bind(cluster, "second")
        self.assertEqual(self.back_up(cluster, 1)["db"]["namespace"], "second")
        shell(cluster, f"mk backup restore --node {cluster.host.name}", check=False)
        self.assertFalse(file.exists())

        # A restore looks for an earlier copy if the newest is not consistent.
        file.write_text("own")
        cluster.api.create("/api/v1/namespaces/second/pods", fixture.pod("db", spec={
            "volumes": [{"name": "db", "persistentVolumeClaim": {"claimName": "db"}}]},
            volumeMounts=[{"name": "db", "mountPath": "/db"}]))
        cluster.mk_kubectl("-n", "second", "annotate", "pod", self.ready_pod(cluster, "db", "second"),
                           'pre.hook.backup.velero.io/command=["false"]')
        self.back_up(cluster, 1)
        self.assertEqual([shell(cluster, f"mk backup get {each}/db file -").stdout for each in ("first", "second")],
                         ["secret", "own"])


@long
class Outgrown(Case):
    def test_a_volume_that_outgrows_the_disk_costs_no_weekly_backup(self):
        cluster = self.server({"backup-destination": str(self.root), "backup-retention": 1,
                               "backup-retention-weekly": 8}).with_clock()
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=120m", "disk", str(self.root))
        for _ in range(3):
            self.back_up(cluster.start())
            cluster.stop()
            cluster.clock.advance(7 * 24 * 3600)
        cluster.agent = True
        self.run_app(cluster.start().with_node(), "db")
        big = self.path(cluster, "db") / "big"
        big.write_text("small")
        self.back_up(cluster)
        big.write_bytes(os.urandom(125 * MIB))
        self.back_up(cluster, 1)
        self.assertIn("none of it was uploaded", cluster.wait_finding("VolumeBackupFailed")["what"])
        self.assertLessEqual({1, 2, 3, 5}, set(self.numbers(cluster)))
        big.write_text("small again")
        self.back_up(cluster)


@long
class OutgrownWithNewestRestic(Outgrown):
    restic = staticmethod(newest_restic)
