"""`mk backup history`, `ls` and `get`."""

import hashlib
import io
import json
import os
import pathlib
import re
import shutil
import stat
import tarfile

from lab.backups import CLAIMS, BackupCase, debian_restic, fill_with_odd_files, newest_restic
from lab.fixture import long
from lab.manual import section_blocks, shell
from lab.wait import eventually

# The real restic, unless the test has prepared the output of `dump`.
MOCK = """#!/bin/sh
case " $* " in *" dump "*" /data"*) [ ! -e {folder}/dump ] || {{ cat {folder}/dump; exit $(cat {folder}/code); }} ;; esac
exec {folder}/restic "$@"
"""


def items(cluster, command):
    return json.loads(shell(cluster, command + " -o json").stdout)["items"]


def archive(*members):
    """Each member is a name and either its content or the target of a link."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, content in members:
            info = tarfile.TarInfo(name)
            if isinstance(content, bytes):
                info.size = len(content)
            else:
                info.type, info.linkname = tarfile.SYMTYPE, content
            tar.addfile(info, io.BytesIO(content) if info.isfile() else None)
    return out.getvalue()


class Browsing(BackupCase):
    def test_the_files_of_a_deleted_claim_are_listed_and_downloaded(self):
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        volume, home = self.path(cluster, "db"), pathlib.Path(cluster.host.folder)
        fill_with_odd_files(volume / "odd")
        (volume / "odd/\x1b[2Jclear").write_text("")
        os.symlink("a/b c/plain", volume / "odd/inside")
        (volume / "one").mkdir()
        (volume / "one/day").write_text("monday")
        self.back_up(cluster)
        (volume / "one/day").write_text("friday")
        self.back_up(cluster)
        cluster.mk_kubectl("delete", "deployment/db", "pvc/db")
        eventually(lambda: not cluster.api.get(CLAIMS.format("default"))["items"])

        # Another server seems to have the turn, so this backup holds the queue.
        cluster.mk_kubectl("patch", "-n", "kube-system", "lease/mk-backup", "-p", '{"spec": {"holderIdentity": "other"}}')
        job = "/mk/v1/backup/" + cluster.api.expect(200, "POST", "/mk/v1/backup/now", {}).json["id"]
        self.assertEqual([(each["number"], each["state"]) for each in items(cluster, "mk backup history db")],
                         [(1, "consistent"), (2, "consistent")])
        self.assertFalse(cluster.api.get(job)["finished"])
        self.assertEqual(shell(cluster, "mk backup get default/db /one/day - --number 1").stdout, "monday")
        listing = shell(cluster, "mk backup ls db odd").stdout
        self.assertRegex(listing, r"file +0750 +1234:5678 +7 .* /odd/private\n")
        self.assertIn("/odd/^[[2Jclear\n", listing)
        self.assertIn("\\n*\n", listing)
        self.assertNotIn("plain", listing)
        self.assertIn("NUMBER", shell(cluster, "mk backup ls").stdout)

        got = shell(cluster, "mk backup get db odd -o json")
        self.assertEqual(json.loads(got.stdout)["leftOut"], 2, got.stderr)
        self.assertFalse({"outside", "pipe"} & set(os.listdir(home / "odd")))
        self.assertEqual((home / "odd/inside").read_text(), "plain")
        self.assertEqual((home / "odd" / os.fsdecode(b"latin-\xe9\n*")).read_text(), "name")
        self.assertEqual(stat.S_IMODE((home / "odd/private").stat().st_mode), 0o700)
        self.assertIn("not overwritten", self.refusal(cluster, "mk backup get db one/day odd/private"))
        self.assertIn("has no /none", self.refusal(cluster, "mk backup get db none"))
        self.assertIn("PATH must not", self.refusal(cluster, "mk backup ls db ../x"))
        self.check_only_administrators(cluster)

    def check_only_administrators(self, cluster):
        shell(cluster, "kubectl create serviceaccount tenant; "
                       "kubectl create rolebinding tenant --clusterrole=admin --serviceaccount=default:tenant; "
                       "kubectl create clusterrole reader --verb=get --non-resource-url='*'; "
                       "kubectl create clusterrolebinding reader --clusterrole=reader --serviceaccount=default:tenant")
        tenant = cluster.client(cluster.credentials().with_token(shell(cluster, "kubectl create token tenant").stdout.strip()))
        self.addCleanup(tenant.close)
        for verb in ("read", "read-next", "read-close", "restore-namespace", "plan-restore-namespace"):
            tenant.expect(403, "POST", "/mk/v1/backup/" + verb, {"verb": "history", "namespace": "default", "claim": "db"})
        tenant.expect(404, "GET", "/mk/v1/backup/read", {"verb": "history", "namespace": "default", "claim": "db"})

    @long
    def test_a_short_or_hostile_transfer_leaves_nothing(self):
        cluster = self.site(self.directory())
        self.run_app(cluster, "db")
        volume, home = self.path(cluster, "db"), pathlib.Path(cluster.host.folder)
        (volume / "one").mkdir()
        (volume / "one/day").write_text("friday")
        self.back_up(cluster)
        folder = home / "mock"
        folder.mkdir()
        shutil.copy(self.restic(), folder / "restic")
        (folder / "wrapper").write_text(MOCK.format(folder=folder))
        (folder / "wrapper").chmod(0o755)
        cluster.host.run("mount", "--bind", str(folder / "wrapper"), debian_restic())
        (home / "laptop").mkdir()
        day = ("data/one/day", b"friday")
        for path, dump, code, why in (
                ("one/day", b"fri", 0, "3 bytes have arrived"),
                ("one", archive(day), 1, "restic dump failed"),
                ("one", archive(), 0, "0 files have arrived"),
                ("one", archive(day, ("data/one/../../../escaped", b"")), 0, "not inside the directory"),
                ("one", archive(("data/one/up", str(home)), ("data/one/up/escaped", b"friday")), 0, "cannot write")):
            (folder / "dump").write_bytes(dump)
            (folder / "code").write_text(str(code))
            self.assertIn(why, self.refusal(cluster, f"mk backup get db {path} laptop/got"))
            self.assertEqual(os.listdir(home / "laptop"), [])
        self.assertFalse((home / "escaped").exists())


@long
class BrowsingWithNewestRestic(Browsing):
    restic = staticmethod(newest_restic)


@long
class LargeDownload(BackupCase):
    def test_a_large_file_is_streamed_to_a_user_without_root_and_restic(self):
        def peak_kib():
            status = pathlib.Path(f"/proc/{cluster.server.find()}/status").read_text()
            return int(re.search(r"VmHWM:\s*(\d+)", status)[1])

        destination = pathlib.Path(self.directory())
        cluster = self.site(str(destination))
        cluster.mk_kubectl("create", "namespace", "shop")
        self.run_app(cluster, "db", namespace="shop")
        volume, home = self.path(cluster, "db", "shop"), pathlib.Path(cluster.host.folder)
        content = os.urandom(1 << 20) * 200
        (volume / "large").write_bytes(content)
        (volume / "reports").mkdir()
        (volume / "reports/march.csv").write_text("sales")
        self.back_up(cluster)
        shell(cluster, section_blocks("recovery.md", "Restoring one file")[0])
        self.assertEqual((home / "march.csv").read_text(), "sales")

        before = peak_kib()
        laptop = ("mount -t tmpfs laptop /mnt; cp $KUBECONFIG /mnt/config; cp -L bin/mk /mnt; chmod -R a+rX /mnt; cd /mnt; "
                  "ulimit -d 150000; setpriv --reuid=1234 --regid=1234 --clear-groups env -i "
                  "./mk backup get shop/db large - --kubeconfig config | sha256sum")
        self.assertIn(hashlib.sha256(content).hexdigest(), shell(cluster, f"unshare --mount sh -ec '{laptop}'").stdout)
        self.assertLess(peak_kib() - before, 50 << 10)

        # A reader that ends early frees its stream, or the fifth would be refused.
        for _ in range(5):
            self.assertEqual(shell(cluster, "mk backup get shop/db large - | head -c 10 | wc -c").stdout.strip(), "10")

        max(destination.glob("volumes/*/data/*/*"), key=lambda pack: pack.stat().st_size).write_bytes(b"")
        self.assertIn("restic dump failed", self.refusal(cluster, "mk backup get shop/db /"))
        self.assertEqual([name for name in os.listdir(home) if name == "db" or name.startswith(".mk-download")], [])
