"""The backup and the unfinished operations of a released version.

released/backup-1.tar.xz is from commit abd65d31 (v1.37.3+mk.3) and restic 0.14. It has the machines `shop`, a server, and
`till`, its agent, each with its data directory `data` and its volumes in `storage`, and the destination `backups` with its
`password`.

Backup 1 has the claims `data` and `wal` of shop, `sales` of till, and shop's image IMAGE. Each claim had the files of
fill_with_odd_files() in `odd`, and "monday" in `day`, which later became "friday". mk was killed while a restore in place of
`data` and `wal` waited for the destination, and a move of `sales` to shop had recorded its last copy. The Deployments have
no replicas. The archive lacks the caches, executables and runtime files that mk creates again.
"""

import os
import pathlib
import subprocess

from lab import fixture
from lab.backups import BackupCase, fill_with_odd_files, tree, use_restic
from lab.cluster import Agent
from lab.manual import shell
from lab.wait import eventually

ARCHIVE = pathlib.Path(__file__).parents[1] / "released" / "backup-1.tar.xz"
IMAGE = "registry.example/shop/prices:v1"
STORAGE = "/run/shop/storage"  # the volumes' paths must not depend on the laboratory


def flags_of(node):
    return ["--node-name", node, "--default-local-storage-path", STORAGE]


def storage_of(host):
    """It is outside the host's folder, whose files a backup takes for settings."""
    return pathlib.Path(host.folder + "-storage")


def mount_storage(host):
    storage_of(host).mkdir(exist_ok=True)
    host.run("mkdir", "-p", STORAGE)
    host.run("mount", "--bind", str(storage_of(host)), STORAGE)


def odd_files(parent):
    """fill_with_odd_files() sets only some of the times, and the others do not count."""
    return {name: (mode, user, group, min(time, 1_600_000_000_000_000), hash(content), attributes)
            for name, (mode, user, group, time, content, attributes) in tree(parent / "odd").items()}


class Backup1(BackupCase):
    def setUp(self):
        self.old = pathlib.Path(self.directory())
        subprocess.run(["tar", "--xattrs", "-xJf", ARCHIVE, "-C", self.old], check=True)
        self.cluster = self.machine({"backup-destination": str(self.old / "backups"), "backup-schedule-cron": ""})
        self.cluster.flags = flags_of("shop")

    def install(self, name, host):
        (self.old / name / "data").rename(host.folder + "/data")
        (self.old / name / "storage").rename(storage_of(host))
        mount_storage(host)

    def wait_finished(self, *claims):
        def are_finished():
            return not any({"mk.io/restore", "mk.io/move-to"} & set(self.volume(self.cluster, each)["metadata"]["annotations"])
                           for each in claims)

        eventually(are_finished, 60, f"the data of {claims}")

    def check_volumes(self, days):
        cluster = self.cluster
        self.wait_finished(*days)
        fill_with_odd_files(self.old / "odd")
        for claim, day in days.items():
            path = storage_of(cluster.host) / self.path(cluster, claim).name
            self.assertEqual((path / "day").read_text(), day)
            self.assertEqual(odd_files(path), odd_files(self.old), claim)
        cluster.import_images(cluster.host, cluster.data)
        cluster.mk_kubectl("scale", "deployment/db", "deployment/sales", "--replicas=1")
        for app, claim in (("db", "wal"), ("sales", "sales")):
            pod = self.ready_pod(cluster, app, node="shop")
            self.assertEqual(cluster.exec("default", pod, "cat", f"/{claim}/day").stdout, days[claim])

    def test_a_move_and_a_restore_in_place_are_finished(self):
        cluster, till = self.cluster, fixture.lab.host("till")
        self.addCleanup(till.end)
        use_restic(till, self.restic())
        self.install("shop", cluster.host)
        self.install("till", till)
        # A server gives a move up if its node is slow to start, so it finds this one only later, after a job.
        moves = pathlib.Path(cluster.data, "server/backup/moves")
        hidden = moves.rename(self.old / "moves")
        Agent(cluster.start(), till, flags_of("till")).start()
        self.wait_finished("data", "wal")
        hidden.rename(moves)
        self.refusal(cluster, "mk backup delete 2")
        self.check_volumes({"data": "monday", "wal": "monday", "sales": "friday"})
        self.assertEqual(os.listdir(storage_of(till)), [])

    def test_the_backup_is_restored_on_a_new_machine_and_continued(self):
        cluster = self.cluster
        mount_storage(cluster.host)
        shell(cluster, f"mk backup restore --site --backup-password-file {self.old}/password")
        cluster.start()
        self.wait_finished("data", "wal")
        shell(cluster, "kubectl delete node till; mk backup restore --node till")
        self.check_volumes({"data": "monday", "wal": "monday", "sales": "monday"})
        self.assertIn(IMAGE.partition(":")[0], shell(cluster, "mk images list").stdout)
        self.back_up(cluster)
        shell(cluster, "mk backup check")
        self.assertEqual(self.numbers(cluster), [1, 2])

    def test_a_machine_with_another_name_gets_the_images_of_the_server(self):
        cluster = self.cluster
        cluster.flags = flags_of("spare")
        shell(cluster, f"mk backup restore --site --backup-password-file {self.old}/password")
        cluster.start()
        eventually(lambda: IMAGE.partition(":")[0] in shell(cluster, "mk images list").stdout, 90, "the image")
