"""Damaged files and bad disks: a server repairs itself, or says what would be lost."""

import os
import random
import re
import shutil
import unittest
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, tail
from lab.servers import three
from lab.wait import eventually

MAPS = "/api/v1/namespaces/default/configmaps"


def create(cluster, name, value=""):
    cluster.api.create(MAPS, {"metadata": {"name": name}, "data": {"k": value}})


def maps(cluster):
    return {each["metadata"]["name"] for each in cluster.api.get(MAPS)["items"]} - {"kube-root-ca.crt"}


def mk(cluster, *words, check=True):
    return cluster.host.run(fixture.lab.mk, *words, "--config", "/dev/null", "--node-ip", cluster.host.address,
                            "--write-kubeconfig", cluster.kubeconfig + ".local", check=check)


def flip(path, at):
    """As a disk does it: the file's times stay."""
    before = path.stat()
    with open(path, "r+b") as opened:
        os.pwrite(opened.fileno(), bytes([os.pread(opened.fileno(), 1, at)[0] ^ 4]), at)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


@fixture.unprivileged
class Damage(unittest.TestCase):
    def make(self, name, *flags):
        cluster = Cluster(fixture.lab, name, agent=False, flags=flags)
        self.addCleanup(cluster.host.end)
        return cluster, Path(cluster.data, "server")

    def refusal(self, cluster):
        self.assertEqual(cluster.host.start(cluster.log, *cluster.server_words()).wait(20), 1)
        return tail(cluster.log).splitlines()[-1]

    def follow_advice(self, cluster, command):
        advice = re.search(f"would lose every change .*`mk ({command}.*)`", said := self.refusal(cluster))
        self.assertTrue(advice, said)
        mk(cluster, *advice[1].split())
        cluster.start()

    def test_one_server_rebuilds_its_state_from_checkpoint_and_log(self):
        cluster, files = self.make("checkpoint")
        cluster.start()
        noise = random.Random(1).randbytes
        create(cluster, "big")

        def write_until_trimmed():
            for _ in range(10):
                cluster.api.request("PUT", MAPS + "/big", {"metadata": {"name": "big"}, "data": {"k": noise(400_000).hex()}})
            return not (files / "db/log/0000000000000001.log").exists()
        eventually(write_until_trimmed, 60, "a trimmed log")
        create(cluster, "last")
        cluster.kill()
        # After a kill during a commit, SQLite would restore the damaged page from its rollback journal.
        (files / "db/state.db-journal").unlink()
        flip(files / "db/state.db", 4096)
        cluster.start()
        self.assertEqual(maps(cluster), {"big", "last"})
        [reason] = files.glob("damaged/*/reason")
        self.assertIn("without loss", reason.read_text())

    def test_a_loss_needs_the_command_that_the_server_names(self):
        cluster, files = self.make("loss")
        create(cluster.start(), "saved")
        mk(cluster, "snapshot", "save", "--data-dir", cluster.data)
        create(cluster, "later")
        cluster.stop()
        shutil.rmtree(files / "db/log")  # after an orderly stop the state has everything
        create(cluster.start(), "last")
        cluster.kill()
        shutil.rmtree(files / "db/log")
        self.follow_advice(cluster, "server --cluster-reset")
        self.assertEqual(maps(cluster), {"saved", "later"})
        cluster.stop()
        shutil.rmtree(files / "db")
        self.follow_advice(cluster, "snapshot restore")
        self.assertEqual(maps(cluster), {"saved"})

    def test_auto_restore_accepts_the_loss(self):
        cluster, files = self.make("auto", "--auto-restore")
        create(cluster.start(), "saved")
        mk(cluster, "snapshot", "save", "--data-dir", cluster.data)
        cluster.stop()
        shutil.rmtree(files / "db/log")
        flip(files / "db/state.db", 4096)
        self.assertEqual(maps(cluster.start()), {"saved"})

    def test_auto_restore_does_not_separate_a_server_from_the_others(self):
        cluster, files = self.make("member", "--auto-restore")
        cluster.start()
        mk(cluster, "snapshot", "save", "--data-dir", cluster.data)
        cluster.stop()
        shutil.rmtree(files / "db")
        (files / "db-rebuilding").write_text("damaged")
        self.assertIn("mk members remove", self.refusal(cluster))

    @fixture.privileged
    def test_each_of_three_servers_rebuilds_from_the_others(self):
        clusters = three(fixture.lab, self.addCleanup, "rebuild")
        create(clusters[0], "kept")
        for cluster in clusters:
            cluster.stop()
            shutil.rmtree(Path(cluster.data, "server/db"))
            self.assertEqual(maps(cluster.start()), {"kept"})
            eventually(lambda: not Path(cluster.data, "server/db-rebuilding").exists(), 20, "its vote")  # noqa: B023

    @fixture.privileged
    def test_a_server_that_lost_its_store_and_its_members_neither_founds_nor_votes(self):
        first, second, _ = three(fixture.lab, self.addCleanup, "emptied")
        create(first, "kept")
        for cluster in (first, second):
            cluster.stop()
            shutil.rmtree(Path(cluster.data, "server/db"))
        Path(first.data, "server/db-members").unlink()
        Path(first.data, "server/store-created").unlink()  # as earlier releases left it
        Path(second.data, "server/db-members").write_text("damaged")
        first.flags += ["--auto-restore"]
        for cluster in (first, second):
            self.assertIn("has lost its store", self.refusal(cluster))
            reset = mk(cluster, "server", "--cluster-reset", "--data-dir", cluster.data, check=False)
            self.assertIn("has lost its store", reset.stderr)
            self.assertIn("mk members remove", self.refusal(cluster))

    @fixture.privileged
    def test_an_interrupted_first_start_is_completed_unless_it_is_told_to_join(self):
        cluster, files = self.make("interrupted")
        cluster.start().stop()

        def keep_only_keys_and_ids():
            shutil.rmtree(files / "db")
            for name in ("db-members", "store-created", "admin.yaml", "join-url"):
                (files / name).unlink(missing_ok=True)
        keep_only_keys_and_ids()
        create(cluster.start(), "new")
        cluster.stop()
        keep_only_keys_and_ids()
        cluster.flags += ["--join", "https://127.0.0.1:1"]
        cluster.begin()
        eventually(lambda: "cannot join the cluster yet" in tail(cluster.log), 20, "an attempt to join")

    @fixture.privileged
    def test_a_reset_is_refused_on_a_damaged_server_and_advised_on_the_intact_one(self):
        intact, *damaged = clusters = three(fixture.lab, self.addCleanup, "cut")
        for cluster in damaged:
            cluster.stop()
            cluster.start()
        create(intact, "kept")
        for cluster in damaged:
            self.assertEqual(maps(cluster), {"kept"})
        for cluster in clusters:
            cluster.kill()
        for cluster in damaged:
            shutil.rmtree(Path(cluster.data, "server/db/log"))

        def reset(cluster, *flags):
            return mk(cluster, "server", "--cluster-reset", "--data-dir", cluster.data, *flags, check=False)

        def doctor(cluster):
            return cluster.host.run(fixture.lab.mk, "doctor", "--data-dir", cluster.data, "--config", "/dev/null",
                                    check=False).stdout
        self.assertIn("would lose every change after log entry", reset(damaged[0]).stderr)
        for cluster in clusters:
            cluster.begin()
        eventually(lambda: "--cluster-reset" in doctor(intact), 30, "the advice")
        eventually(lambda: "StoreRebuilding" in doctor(damaged[0]), 20, "the finding")
        self.assertNotIn("--cluster-reset", doctor(damaged[0]))
        for cluster in clusters:
            cluster.kill()
        self.assertIn("would lose every change after log entry", reset(damaged[0]).stderr)
        self.assertEqual(reset(damaged[1], "--cluster-reset-accept-losses").returncode, 0)
        self.assertEqual(reset(intact).returncode, 0)
        self.assertEqual(maps(intact.start()), {"kept"})

    def test_keys_and_ids_come_back_and_are_never_generated_again(self):
        cluster, files = self.make("keycopies")
        cluster.start().stop()
        names = ("tls/ca.key", "tls/peer-ca.crt", "tls/service-account.key", "tls/encryption.key",
                 "cluster-id", "server-id", "token")
        before = [(files / name).read_bytes() for name in names]
        shutil.rmtree(files / "tls")
        (files / "cluster-id").write_text("")
        (files / "server-id").unlink()
        flip(files / "token", 3)
        cluster.start().stop()
        self.assertEqual([(files / name).read_bytes() for name in names], before)
        (files / "key-copies").unlink()
        (files / "tls/ca.key").unlink()
        self.assertIn("ca.key is missing", self.refusal(cluster))

    @fixture.privileged
    def test_deletions_and_updates_pass_on_a_full_disk(self):
        cluster, files = self.make("reserve")
        os.makedirs(cluster.data)
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=64m", "disk", cluster.data)
        create(cluster.start(), "old")
        eventually(lambda: cluster.host.run("test", "-s", f"{files}/db/disk-reserve", check=False).returncode == 0,
                   10, "the reserve")
        cluster.host.run("sh", "-c", f"fallocate -l $(($(df -k --output=avail {files} | tail -1) - 1024))K {files}/filler")
        refused = cluster.api.request("POST", MAPS, {"metadata": {"name": "new"}})
        self.assertEqual(refused.status, 503)
        self.assertIn("the disk is full", refused.text)
        cluster.wait_diagnosis("DiskFull")
        self.assertEqual(cluster.api.request("PUT", MAPS + "/old", {"metadata": {"name": "old"}}).status, 200)
        self.assertEqual(cluster.api.request("DELETE", MAPS + "/old").status, 200)
