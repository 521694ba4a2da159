"""Static and adopted volumes on disks that are missing, silent or read-only."""

import os
import shutil
import sys

from lab import fixture
from lab.backups import BackupCase
from lab.manual import shell
from lab.wait import eventually
from test_hanging_file_system import MOUNT
from test_places import directory, static_claim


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
