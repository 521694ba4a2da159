"""What mk knows of its destinations, how long it keeps backups, and which job goes first."""

import json
import os
import pathlib

from lab import servers
from lab.backups import BackupCase, keep_newest, newest_restic
from lab.fixture import long
from lab.manual import shell
from lab.wait import eventually

MIB = 1 << 20


class Disks(BackupCase):
    def server(self, settings):
        cluster = self.machine({"backup-schedule-cron": ""} | settings)
        cluster.agent = False
        return cluster

    def test_an_emptied_disk_is_refused_and_another_one_is_taken(self):
        destination = self.directory()
        cluster = self.server({"backup-destination": destination}).start()
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=200m", "first", destination)
        self.back_up(cluster)
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=300m", "second", destination)
        self.back_up(cluster)
        self.assertEqual(self.numbers(cluster), [2])
        cluster.host.run("umount", destination)
        self.back_up(cluster)
        self.assertEqual(self.numbers(cluster), [1, 3])
        self.assertNotIn("BackupMissing", [each["reason"] for each in cluster.doctor()])

        cluster.host.run("rm", "-r", destination + "/site")
        self.assertIn("had backups up to number 3", self.refusal(cluster, "mk backup now"))
        self.assertIn("backups 1, 3", shell(cluster, "mk backup accept-loss").stdout)
        self.back_up(cluster)
        self.assertEqual(self.numbers(cluster), [4])

        # The mount point has the mark that allows the machine's own disk.
        cluster.host.run("umount", destination)
        self.assertIn("Mount its disk", self.refusal(cluster, "mk backup now"))
        self.assertEqual(os.listdir(destination), [".mk-backup"])

    def test_a_disk_that_has_become_read_only_is_not_damaged(self):
        destination = self.directory()
        cluster = self.server({"backup-destination": destination}).start()
        self.back_up(cluster)
        cluster.host.run("mount", "-o", "bind,ro", destination, destination)
        self.assertIn("cannot be written", self.refusal(cluster, "mk backup check"))
        self.refusal(cluster, "mk backup now")
        cluster.host.run("umount", destination)
        self.back_up(cluster)
        self.assertEqual(shell(cluster, "mk backup list").stdout.count(" Good "), 2)
        self.assertEqual(sorted(os.listdir(destination)), [".mk-backup", "site"])

    def test_one_destination_fails_and_the_other_serves_a_restore(self):
        root = pathlib.Path(self.directory())
        first, second = root / "first", root / "second"
        for each in (first, second):
            each.mkdir()
            (each / ".mk-backup").touch()
        cluster = self.site([str(first), str(second)])
        self.run_app(cluster, "db")
        file = self.path(cluster, "db") / "day"
        file.write_text("monday")
        self.assertIn(f"made backup 2 in {second}", shell(cluster, "mk backup now").stdout)
        file.write_text("tuesday")
        away = first.rename(first.with_name("away"))
        self.assertIn(f"made backup 3 in {second}", self.refusal(cluster, "mk backup now"))
        self.assertIn(str(first), cluster.wait_finding("BackupFailed")["what"])
        shell(cluster, "mk backup restore --claim db --as new")
        away.rename(first)
        shell(cluster, "mk backup restore --claim db --as old --number 1; mk backup delete 2")
        self.assertEqual([(self.path(cluster, name) / "day").read_text() for name in ("old", "new")], ["monday", "tuesday"])

        # A laptop has neither the settings nor the password.
        laptop = f"env -u MK_DATA_DIR -u MK_CONFIG mk backup {{}} --kubeconfig {cluster.kubeconfig}"
        listed = json.loads(shell(cluster, laptop.format("list -o json")).stdout)["items"]
        self.assertEqual([(each["number"], each["destination"]) for each in listed], [(1, str(first)), (3, str(second))])
        self.assertIn("on a server", self.refusal(cluster, laptop.format("password")))
        for verb in ("list", "sealed-password", "change-password", "cancel", "accept-loss"):
            answer = cluster.api.request("POST", "/mk/v1/backup/" + verb, {}, headers={"Impersonate-User": "tenant"})
            self.assertEqual(answer.status, 403)

        cluster.stop()
        new = self.machine({})
        pathlib.Path(new.host.folder, "config.yaml").unlink()
        shell(new, f"mk backup restore --site --backup-destination {second} "
                   f"--backup-password-file {cluster.data}/server/backup/password")
        self.assertIn(str(first), pathlib.Path(new.host.folder, "config.yaml").read_text())

    def test_the_password_is_printed_only_after_it_has_opened_the_backups(self):
        destination = self.directory()
        secret = pathlib.Path(destination, "phrase")
        secret.write_text("chosen\n")
        cluster = self.server({"backup-destination": destination, "backup-password-file": str(secret)}).start()
        self.back_up(cluster)
        secret.write_text("changed\n")
        said = self.refusal(cluster, "mk backup password")
        self.assertIn("another password", said)
        self.assertNotIn("changed", said)

        # This is the state of a second server, which has only derived a password of its own.
        cluster.stop()
        pathlib.Path(cluster.data, "server/backup/password-shared").unlink()
        pathlib.Path(cluster.host.folder, "config.yaml").write_text(
            json.dumps({"backup-destination": destination, "backup-schedule-cron": ""}))
        self.assertIn("another password", self.refusal(cluster, "mk backup password"))
        self.assertEqual(shell(cluster.start(), "mk backup password").stdout, "chosen\n")
        self.back_up(cluster)
        self.assertEqual(os.stat(f"{cluster.data}/server/backup/password-shared").st_mode & 0o777, 0o600)


class FullDisk(BackupCase):
    def test_a_volume_that_does_not_fit_leaves_nothing_and_stops_no_other(self):
        destination = self.directory()
        cluster = self.site(destination)
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=80m", "disk", destination)
        self.run_app(cluster, "shop", claims=["db", "films"])
        (self.path(cluster, "db") / "day").write_text("monday")
        (self.path(cluster, "films") / "film").write_bytes(os.urandom(90 * MIB))
        entries = self.back_up(cluster, 1)
        self.assertIn("none of it was uploaded", cluster.wait_finding("VolumeBackupFailed", "films")["what"])
        self.assertNotIn("snapshot", entries["films"])
        self.assertEqual(cluster.host.run("sh", "-c", 'find "$0"/volumes/*films*/data -type f', destination).stdout, "")
        cluster.mk_kubectl("annotate", "pvc/films", "mk.io/backup=false")
        self.assertNotIn("error", self.back_up(cluster)["db"])


@long
class FullDiskWithNewestRestic(FullDisk):
    restic = staticmethod(newest_restic)


class Retention(BackupCase):
    def test_a_deleted_claim_outlives_the_backups_that_had_it(self):
        cluster = self.site(self.directory(), **keep_newest(1))
        self.run_app(cluster, "db")
        self.run_app(cluster, "photos")
        (self.path(cluster, "photos") / "file").write_text("wedding")
        self.back_up(cluster)
        cluster.mk_kubectl("delete", "deployment/photos", "pvc/photos")
        for _ in range(2):
            self.back_up(cluster)
        self.assertEqual(self.numbers(cluster), [3])
        said = shell(cluster, "mk backup restore --namespace default --to-namespace old").stderr
        shell(cluster, said.split("`")[1])
        self.assertEqual((self.path(cluster, "photos") / "file").read_text(), "wedding")

    def test_a_deleted_claim_gets_the_last_data_of_its_retained_volume(self):
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        day = self.path(cluster, "db") / "day"
        cluster.mk_kubectl("patch", "pv", self.volume(cluster, "db")["metadata"]["name"], "-p",
                           '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}')
        day.write_text("monday")
        self.back_up(cluster)
        day.write_text("friday")
        cluster.mk_kubectl("delete", "deployment/db", "pvc/db")
        self.back_up(cluster)
        self.assertEqual([shell(cluster, f"mk backup get db day - --number {number}").stdout for number in (1, 2)],
                         ["monday", "friday"])
        shell(cluster, "mk backup restore --claim db")
        self.assertEqual((self.path(cluster, "db") / "day").read_text(), "friday")

    def test_a_disk_that_other_files_have_filled_costs_no_backup(self):
        destination = self.directory()
        cluster = self.machine({"backup-destination": destination, "backup-schedule-cron": "",
                                "backup-retention": 1}).with_clock()
        cluster.agent = False
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=200m", "disk", destination)
        for _ in range(2):
            self.back_up(cluster.start())
            cluster.stop()
            cluster.clock.advance(7 * 24 * 3600)
        cluster.host.run("fallocate", "-l", "150m", destination + "/filler")
        self.assertIn("is full", self.refusal(cluster.start(), "mk backup now"))
        self.assertRegex(cluster.wait_finding("BackupFailed")["what"], "2 backups, which take . MiB .* Other files take 150 MiB")
        self.assertEqual(self.numbers(cluster), [1, 2])


class Queue(BackupCase):
    def other_server(self, cluster, destination):
        return cluster

    def test_a_restore_goes_before_a_backup_which_can_be_cancelled(self):
        destination = self.directory()
        cluster = self.site(destination)
        pod = self.run_app(cluster, "db")
        path = self.path(cluster, "db")
        (path / "day").write_text("monday")
        self.back_up(cluster)
        other = self.other_server(cluster, destination)
        hook = json.dumps(["sh", "-c", "touch /db/began; sleep 600"])
        cluster.mk_kubectl("annotate", "pod", pod, f"pre.hook.backup.velero.io/command={hook}",
                           "pre.hook.backup.velero.io/timeout=10m")
        log = pathlib.Path(cluster.host.folder, "now.log")
        now = cluster.host.start(str(log), cluster.mk, "backup", "now", "--data-dir", cluster.data)
        eventually((path / "began").exists, 60, "the hook")
        (path / "began").unlink()
        self.assertEqual(self.numbers(other), [1])
        shell(other, "mk backup restore --claim db --as copy")
        self.assertEqual((self.path(cluster, "copy") / "day").read_text(), "monday")

        eventually((path / "began").exists, 60, "the hook of the repeated backup")
        self.assertIn("cancelled: the ", shell(other, "mk backup cancel").stdout)
        now.wait()
        self.assertIn("the job was cancelled", log.read_text())
        self.assertEqual(self.numbers(cluster), [1])
        self.assertIn("no backup or check is running", shell(cluster, "mk backup cancel").stdout)


@long
class QueueOfTwoServers(Queue):
    def other_server(self, cluster, destination):
        other = servers.join(cluster, "second")
        self.addCleanup(other.host.end)
        other.flags = [*other.flags, "--backup-destination", destination, "--backup-schedule-cron", ""]
        return other.start()
