"""Static and adopted volumes on disks that are missing, silent or read-only."""

import os
import pathlib
import shutil
import sys

from lab import fixture
from lab.backups import BackupCase
from lab.manual import shell
from lab.wait import eventually
from test_hanging_file_system import MOUNT
from test_places import DEPLOYMENTS, album, directory, static_claim, stop_album


def adopt(cluster, name, path):
    path.mkdir()
    (path / "one").write_text(name)
    shell(cluster, f"mk volume adopt default/{name} {cluster.host.name} {path}")


class OddDisks(BackupCase):
    def test_a_restore_fills_a_tree_of_directories(self):
        cluster = self.site(self.directory())
        library = directory(cluster, "srv") / "library"
        adopt(cluster, "library", library)
        self.back_up(cluster)
        shutil.rmtree(library)
        (library / "thumbs").mkdir(parents=True)
        shell(cluster, f"mk backup restore --node {cluster.host.name}")
        self.assertEqual((library / "one").read_text(), "library")

    def test_a_drained_directory_is_saved_but_a_blank_substitute_is_not(self):
        cluster = self.site(self.directory())
        spool = directory(cluster, "spool")
        (spool / "one").write_text("letter")
        cluster.api.create(DEPLOYMENTS, album(static_claim(cluster, "spool", {"local": {"path": str(spool)}})))
        self.ready_pod(cluster, "album")
        self.back_up(cluster)
        (spool / "one").unlink()
        self.assertTrue(self.back_up(cluster)["spool"]["snapshot"])
        spool.rename(spool.with_name("former"))
        spool.mkdir()
        self.assertIn("missing or empty", self.back_up(cluster, 1)["spool"]["error"])

    def test_a_pod_does_not_write_into_a_volume_before_its_restore(self):
        cluster = self.site(self.directory())
        library = directory(cluster, "srv") / "library"
        adopt(cluster, "library", library)
        writer = album({"hostPath": {"path": str(library)}})
        writer["spec"]["template"]["spec"]["containers"][0]["command"] = ["sh", "-c", "touch /photos/new; exec sleep 86400"]
        cluster.api.create(DEPLOYMENTS, writer)
        self.ready_pod(cluster, "album")
        self.back_up(cluster)
        pathlib.Path(cluster.host.folder, "password").write_text(shell(cluster, "mk backup password").stdout)
        stop_album(cluster)
        cluster.stop()
        for each in library.iterdir():
            each.unlink()
        shell(cluster, f"mk backup restore --site --backup-password-file {cluster.host.folder}/password")
        cluster.start()
        self.assertEqual(eventually((library / "one").read_text, 120), "library")

    def test_read_only_and_unused_volumes_fail_no_backup(self):
        cluster = self.site(self.directory())
        disk = directory(cluster, "disk")
        adopt(cluster, "films", disk / "films")
        cluster.host.run("mount", "-o", "bind,ro", str(disk), str(disk))
        static_claim(cluster, "later", {"hostPath": {"path": f"{disk}-later", "type": "DirectoryOrCreate"}})
        self.assertTrue(self.back_up(cluster)["films"]["snapshot"])
        shell(cluster, "mk backup check")


@fixture.for_machines(os.path.exists("/dev/fuse"), "FUSE")
class SilentServer(BackupCase):
    def test_only_its_volume_fails(self):
        cluster = self.site(self.directory())
        agent, nas = self.agent(cluster), directory(cluster, "nas")
        for name, path in (("films", nas / "films"), ("rows", directory(cluster, "srv") / "rows")):
            path.mkdir()
            (path / "one").write_text(name)
            shell(cluster, f"mk volume adopt default/{name} {agent.host.name} {path}")
        self.addCleanup(agent.host.start(agent.host.folder + "/nas.log", sys.executable, "-c", MOUNT, str(nas)).kill)
        eventually(lambda: f"nas {nas}" in agent.host.run("cat", "/proc/mounts").stdout)
        saved = self.back_up(cluster, 1)
        self.assertIn("does not answer", saved["films"]["error"])
        self.assertTrue(saved["rows"]["snapshot"])
