"""Backups of NFS volumes. On a kernel without an NFS client, `test/machines/kernel.py test_nfs_backups.` runs these tests."""

import shutil
import socket
import unittest
from pathlib import Path

from lab import fixture
from lab.backups import BackupCase
from lab.fixture import deployment, for_machines
from lab.manual import shell
from lab.wait import eventually
from test_nfs import CONFIGURATION, HAS_CLIENT
from test_places import DEPLOYMENTS, data_of, state, static_claim


def contents(root):
    return {str(each.relative_to(root)): (each.read_text(), each.stat().st_uid) for each in root.rglob("*") if each.is_file()}


class NfsCase(BackupCase):
    def serve(self, *names):
        """Exports a directory with one file for each name."""
        self.nas = fixture.lab.host("nas")
        self.addCleanup(self.nas.end)
        folder = self.nas.folder
        self.export = Path(folder, "export")
        for name in names:
            (self.export / name).mkdir(parents=True)
            (self.export / name / "one").write_text(name)
            shutil.chown(self.export / name / "one", 1234)
        Path(folder, "ganesha.conf").write_text(CONFIGURATION.format(folder=folder))
        server = self.nas.start(folder + "/ganesha.log", "ganesha.nfsd", "-F", "-L", "STDERR", "-f", folder + "/ganesha.conf",
                                "-p", folder + "/pid")
        eventually(lambda: socket.create_connection((self.nas.address, 2049)).close() is None, 10, "the NFS server")
        return server

    def share(self, name):
        return {"nfs": {"server": self.nas.address, "path": "/photos/" + name}}

    def start_album(self, cluster, volumes):
        named = [{"name": name} | each for name, each in volumes.items()]
        cluster.api.create(DEPLOYMENTS, deployment(
            "album", 1, None, {"terminationGracePeriodSeconds": 1, "volumes": named},
            volumeMounts=[{"name": name, "mountPath": "/" + name} for name in volumes]))
        return self.ready_pod(cluster, "album")


@for_machines(HAS_CLIENT, "an NFS client in the kernel")
@unittest.skipUnless(shutil.which("ganesha.nfsd") and shutil.which("mount.nfs"), "needs nfs-ganesha-vfs and nfs-common")
class NfsBackups(NfsCase):
    def test_a_share_is_named_until_it_is_included_or_opted_out_and_is_restored_into_a_new_claim(self):
        self.serve("scans", "films", "inline")
        cluster = self.site(self.directory())
        claims = {name: static_claim(cluster, name, self.share(name), False) for name in ("scans", "films")}
        pod = self.start_album(cluster, claims | {"inline": self.share("inline")})
        said = shell(cluster, "mk backup now").stdout
        for text in ("claim default/scans", "claim default/films", f"its NFS share {self.nas.address}:/photos/inline"):
            self.assertRegex(said, "(?i)not saved.*" + text)
        self.assertEqual((state(cluster), data_of(cluster, "album")["state"]), ("Incomplete", "NotSaved"))

        cluster.mk_kubectl("annotate", "pv", "scans", "mk.io/backup=true")
        cluster.mk_kubectl("annotate", "pvc", "films", "mk.io/backup=false")
        cluster.mk_kubectl("annotate", "deployment", "album", f"mk.io/backup=except {self.nas.address}:/photos/inline")
        cluster.exec("default", pod, "sh", "-c", "mkdir /scans/summer; echo sunset > /scans/summer/two")
        before = contents(self.export / "scans")
        self.assertNotIn("films", self.back_up(cluster))
        self.assertEqual((state(cluster), data_of(cluster, "album")["state"]), ("Good", "Saved"))

        cluster.exec("default", pod, "rm", "/scans/one")
        self.assertIn("another name", self.refusal(cluster, "mk backup restore --claim scans --in-place"))
        shell(cluster, "mk backup restore --claim scans --as copy")
        self.assertEqual(contents(self.path(cluster, "copy")), before)
        self.assertEqual(list(contents(self.export / "scans")), ["summer/two"])
