"""A backup accounts for every claim, and saves hostPath volumes and the NFS and CSI volumes that an administrator includes."""

import glob
import json
import os
import pathlib
import sys
import unittest

from lab.backups import CLAIMS, VOLUMES, BackupCase
from lab.cluster import must_be_ready
from lab.fixture import long, pod
from lab.manual import shell
from lab.wait import eventually

try:
    import grpc
except ImportError:
    grpc = None

PODS = "/api/v1/namespaces/default/pods"
DRIVER = "loop.csi.example.com"
DRIVER_PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins", "csi_driver.py")


def bind(cluster, name, source):
    """A PersistentVolume and its claim."""
    common = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    cluster.api.create(VOLUMES, {"metadata": {"name": name}, "spec": common | source | {"capacity": {"storage": "16Mi"}}})
    cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": name}, "spec": common | {
        "resources": {"requests": {"storage": "16Mi"}}, "volumeName": name}})
    eventually(lambda: cluster.api.get(f"{CLAIMS.format('default')}/{name}")["status"]["phase"] == "Bound")


def run_user(cluster, name, **sources):
    mounts = [{"name": key, "mountPath": "/" + key, "readOnly": key == "shown"} for key in sources]
    cluster.api.create(PODS, pod(name, spec={"volumes": [{"name": key} | value for key, value in sources.items()]},
                                 volumeMounts=mounts))
    eventually(lambda: must_be_ready(cluster.pod("default", name)), 60)


def claim(name):
    return {"persistentVolumeClaim": {"claimName": name}}


def states(cluster):
    return {each["claim"].removeprefix("default/"): each["backup"]
            for each in json.loads(shell(cluster, "mk volume list -o json").stdout)["items"]}


def restore_site(case, old, destination):
    """Returns the new machine and the command's output."""
    password = shell(old, "mk backup password").stdout
    old.host.end()
    new = case.machine({"backup-destination": destination, "backup-schedule-cron": ""})
    pathlib.Path(new.host.folder, "password").write_text(password)
    said = shell(new, f"mk backup restore --site --backup-password-file {new.host.folder}/password").stdout
    return new.start(), said


class Claims(BackupCase):
    def test_each_is_saved_or_opted_out_or_reported(self):
        destination = self.directory()
        cluster = self.site(destination)
        photos, logs = (pathlib.Path(cluster.host.folder, name) for name in ("photos", "logs"))
        photos.mkdir()
        (photos / "file").write_text("wedding")
        bind(cluster, "photos", {"hostPath": {"path": f"{photos}/"}})
        bind(cluster, "share", {"nfs": {"server": "nas.example", "path": "/"}})
        run_user(cluster, "album", photos=claim("photos"), logs={"hostPath": {"path": str(logs), "type": "DirectoryOrCreate"}},
                 shown={"hostPath": {"path": "/usr"}})
        cluster.mk_kubectl("annotate", "pvc", "share", "mk.io/backup=false")
        said = shell(cluster, "mk backup now").stdout
        self.assertIn("saved claim default/photos: 7 bytes", said)
        self.assertIn("skipped claim default/share: opted out", said)
        self.assertRegex(said, f"NOT saved: pod default/album: its hostPath {logs} on node")
        self.assertNotIn("/usr", said)
        self.assertEqual(states(cluster), {"photos": "Saved", "share": "OptedOut"})

        # A tenant can neither include a volume nor make the manifest large.
        cluster.mk_kubectl("annotate", "pod", "album", f"mk.io/backup=except {logs}")
        cluster.mk_kubectl("annotate", "--overwrite", "pvc", "share", "mk.io/backup=true")
        owners = [{"apiVersion": "shop.example/v1", "kind": "K", "name": f"{n:0200}", "uid": "u"} for n in range(500)]
        cluster.api.patch("merge", CLAIMS.format("default") + "/photos", {"metadata": {
            "ownerReferences": owners, "annotations": {"large": "x" * 100_000, "meta.helm.sh/release-name": "album"}}})
        self.assertIn("its PersistentVolume or its class needs", self.back_up(cluster, 1)["share"]["error"])
        self.assertEqual(states(cluster), {"photos": "Saved", "share": "NotSaved"})
        self.assertNotIn("VolumeNotSaved", [each["reason"] for each in cluster.doctor()])
        manifest = shell(cluster, "RESTIC_PASSWORD=$(mk backup password) "
                         f"restic --no-cache -r {destination}/site dump latest manifest.json").stdout
        self.assertLess(len(manifest), 20_000)
        self.assertIn("meta.helm.sh/release-name", manifest)

        (photos / "file").write_text("spoilt")
        cluster.mk_kubectl("delete", "pod", "album", "--grace-period=1")
        shell(cluster, "mk backup restore --claim photos --in-place")
        self.assertEqual((photos / "file").read_text(), "wedding")


@long
class HostPathOfALostSite(BackupCase):
    def test_its_pod_waits_for_the_data(self):
        destination = self.directory()
        old = self.site(destination)
        photos = pathlib.Path(old.host.folder, "photos")
        photos.mkdir()
        (photos / "file").write_text("wedding")
        bind(old, "photos", {"hostPath": {"path": str(photos)}})
        bind(old, "other", {"hostPath": {"path": f"{photos}-other"}})
        self.assertIn("missing or empty", self.back_up(old, 1)["other"]["error"])
        shell(old, "mk backup restore --claim photos --as copy")
        self.assertEqual(pathlib.Path(self.volume(old, "copy")["spec"]["hostPath"]["path"], "file").read_text(), "wedding")
        (photos / "file").unlink()
        _, said = restore_site(self, old, destination)
        self.assertIn("warning: volume claim default/other: the backup lacks it", said)
        self.assertEqual(eventually((photos / "file").read_text, 120), "wedding")


@long
@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class Csi(BackupCase):
    def test_it_is_saved_while_a_pod_mounts_it_and_restored_to_a_new_claim(self):
        cluster = self.site(self.directory())
        store = pathlib.Path(cluster.host.folder, "store")
        store.mkdir()
        (store / "disk").touch()
        cluster.api.create("/apis/storage.k8s.io/v1/csidrivers",
                           {"metadata": {"name": DRIVER}, "spec": {"attachRequired": False}})
        cluster.host.start(cluster.host.folder + "/driver.log", sys.executable, DRIVER_PROGRAM,
                           cluster.data + "/agent", DRIVER, str(store))
        self.addCleanup(os.system, f"losetup --noheadings --output NAME --associated {store}/disk | xargs -r losetup --detach")
        bind(cluster, "disk", {"csi": {"driver": DRIVER, "volumeHandle": "disk", "fsType": "ext4"}})
        run_user(cluster, "user", data=claim("disk"))
        cluster.exec("default", "user", "sh", "-c", "echo kept > /data/file")
        cluster.mk_kubectl("annotate", "pv", "disk", "mk.io/backup=true")
        self.back_up(cluster)

        # tmpfs stands for a file system whose change times mk cannot rely on, as on NFS.
        [mount] = glob.glob(f"{cluster.data}/agent/pods/*/volumes/*/disk/mount")
        cluster.host.run("sh", "-ec", 'mount -t tmpfs share "$0"; echo kept > "$0/file"', mount)
        writer = cluster.host.start(cluster.host.folder + "/writer.log", "sh", "-c",
                                    'while sleep 0.05; do echo more >> "$0/log"; done', mount)
        self.assertIn("changed while it was read", self.back_up(cluster, 1)["disk"]["inconsistency"])
        writer.kill()
        entry = self.back_up(cluster)["disk"]
        self.assertNotIn("fingerprint", entry)
        snapshot = entry["snapshot"]
        cluster.host.run("umount", mount)

        cluster.mk_kubectl("delete", "pod", "user", "--grace-period=1")
        entry = self.back_up(cluster, 1)["disk"]
        self.assertEqual((entry["error"], entry["snapshot"]), ("no running pod mounts it", snapshot))
        self.assertIn("restore it under another name", self.refusal(cluster, "mk backup restore --claim disk --in-place"))
        said = shell(cluster, f"mk backup restore --node {cluster.host.name}", check=False).stdout
        self.assertIn("claim default/disk", said)
        shell(cluster, said.split("`")[1])
        self.assertEqual((self.path(cluster, "disk-restored") / "file").read_text(), "kept\n")
