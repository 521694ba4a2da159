"""Snapshots: saved while the cluster works, restored on a machine that has lost everything, in a folder and in S3."""

import base64
import hashlib
import os
import random
import shutil
import sys
import unittest

from lab import fixture, s3
from lab.cluster import Cluster, is_ready, tail
from lab.fixture import deployment
from lab.manual import shell
from lab.redirector import Redirector
from lab.servers import small_disk
from lab.wait import eventually

MAPS = "/api/v1/namespaces/default/configmaps"
SECRETS = "/api/v1/namespaces/default/secrets"


def run(cluster, *words, check=True):
    """`mk WORDS` beside the server."""
    return cluster.host.run(fixture.lab.mk, *words, "--data-dir", cluster.data, "--config", "/dev/null",
                            "--write-kubeconfig", cluster.kubeconfig + ".local", "--node-name", cluster.host.name,
                            "--node-ip", cluster.host.address, check=check)


def saved_name(done):
    return done.stdout.split()[1]


def names(cluster, *flags):
    return [line.split()[0] for line in run(cluster, "snapshot", "list", *flags).stdout.splitlines()[1:]]


def token(cluster):
    with open(os.path.join(cluster.data, "server", "token"), encoding="ascii") as opened:
        return opened.read().strip()


def maps(api):
    return {each["metadata"]["name"] for each in api.get(MAPS)["items"]} - {"kube-root-ca.crt"}


@fixture.unprivileged
class Snapshots(unittest.TestCase):
    def start(self, name, *flags, **options):
        cluster = Cluster(fixture.lab, name, agent=False, flags=flags, **options)
        self.addCleanup(cluster.host.end)
        return cluster.start()

    @fixture.privileged
    def test_a_fresh_machine_goes_on_with_agents_and_kubeconfigs(self):
        cluster = self.start("lost")
        agent = cluster.join("worker")
        self.addCleanup(agent.host.end)
        space = cluster.namespace()
        cluster.api.create(f"/apis/apps/v1/namespaces/{space}/deployments", deployment("d", 1))
        ready = lambda: [each for each in cluster.pods(space, "app=d") if is_ready(each)]  # noqa: E731
        eventually(lambda: len(ready()) == 1, 40, "a pod")
        cluster.api.create(MAPS, {"metadata": {"name": "before"}})
        saved = os.path.join(cluster.data, "server", "snapshots", saved_name(run(cluster, "snapshot", "save")))
        late = int(cluster.api.create(MAPS, {"metadata": {"name": "after"}})["metadata"]["resourceVersion"])
        kept, secret, old = os.path.join(cluster.host.folder, "kept"), token(cluster), cluster.client()
        shutil.copy(saved, kept)
        cluster.kill()
        shutil.rmtree(cluster.data)

        refused = run(cluster, "snapshot", "restore", kept, check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("--token", refused.stderr)
        refused = run(cluster, "snapshot", "restore", kept, "--token", "wrong", check=False)
        self.assertIn("not the one", refused.stderr)
        run(cluster, "snapshot", "restore", kept, "--token", secret)
        cluster.start()
        self.assertEqual(maps(old), {"before"})  # with the old kubeconfig
        made = int(old.create(MAPS, {"metadata": {"name": "new"}})["metadata"]["resourceVersion"])
        self.assertGreater(made, late)
        event = next(cluster.api.watch(MAPS, resourceVersion=str(late)))
        self.assertEqual((event["type"], event["object"]["code"]), ("ERROR", 410))
        cluster.wait_ready(agent.host.name)
        scale = f"/apis/apps/v1/namespaces/{space}/deployments/d/scale"
        cluster.api.patch("merge", scale, {"spec": {"replicas": 2}})
        eventually(lambda: len(ready()) == 2, 60, "the agent runs a second pod")

    @fixture.privileged
    def test_an_agent_corrects_the_status_that_a_restore_brings_back(self):
        cluster = self.start("rewound")
        agent = cluster.join("knows")
        self.addCleanup(agent.host.end)
        pods, body = "/api/v1/namespaces/default/pods", fixture.pod("late")
        body["spec"].update(nodeName=agent.host.name, volumes=[{"name": "v", "hostPath": {"path": agent.host.folder}}])
        body["spec"]["containers"][0].update(volumeMounts=[{"name": "v", "mountPath": "/v"}], readinessProbe={
            "exec": {"command": ["sh", "-c", "test -e /v/ready"]}, "periodSeconds": 1})
        eventually(lambda: cluster.api.create(pods, body))
        eventually(lambda: cluster.pod("default", "late")["status"]["phase"] == "Running", 40, "the pod")
        saved = saved_name(run(cluster, "snapshot", "save"))
        agent.host.run("touch", agent.host.folder + "/ready")
        eventually(lambda: is_ready(cluster.pod("default", "late")), 20, "its readiness")
        cluster.stop()
        run(cluster, "snapshot", "restore", saved)
        cluster.start()
        eventually(lambda: is_ready(cluster.pod("default", "late")), 40, "its readiness after the restore")

    def test_they_are_saved_by_schedule_and_the_oldest_go(self):
        cluster = self.start("scheduled", "--snapshot-schedule-cron", "@every 1s", "--snapshot-retention", "2",
                             "--snapshot-compress")
        eventually(lambda: len(names(cluster)) == 2, 20, "two snapshots")
        first = names(cluster)
        eventually(lambda: not set(first) & set(names(cluster)), 20, "newer ones")
        self.assertEqual(len(names(cluster)), 2)
        mine = saved_name(run(cluster, "snapshot", "save", "--name", "mine"))
        self.assertIn(mine, names(cluster))
        run(cluster, "snapshot", "delete", mine)
        self.assertNotIn(mine, names(cluster))

    def test_a_damaged_state_replaces_no_snapshot_and_is_reported(self):
        cluster = self.start("damaged", "--snapshot-retention", "1", "--snapshot-name", "kept", "--disable-snapshots")
        noise = random.Random(1).randbytes
        for number in range(20):  # much more than SQLite's cache holds
            cluster.api.create(MAPS, {"metadata": {"name": f"c{number}"}, "data": {"k": noise(200_000).hex()}})
        good = saved_name(run(cluster, "snapshot", "save", "--name", "kept"))
        with open(os.path.join(cluster.data, "server", "db", "state.db"), "r+b") as state:
            at = state.seek(0, os.SEEK_END) // 2 // 4096 * 4096 + 2000  # inside one of the values
            byte = os.pread(state.fileno(), 1, at)[0]
            os.pwrite(state.fileno(), bytes([byte ^ 4]), at)
        doctor = lambda: cluster.host.run(fixture.lab.mk, "doctor", "--kubeconfig", cluster.kubeconfig, check=False)  # noqa: E731
        refused = run(cluster, "snapshot", "save", "--name", "kept", check=False)
        self.assertIn("failed verification", refused.stderr)
        self.assertEqual(names(cluster), [good])
        self.assertIn("state is damaged", tail(cluster.log))
        self.assertIn("its state is damaged", doctor().stdout)

        cluster.stop()
        cluster.start()
        self.assertEqual(len(maps(cluster.api)), 20)
        eventually(lambda: "its state is damaged" not in doctor().stdout, 20, "the end of the report")
        newer = saved_name(run(cluster, "snapshot", "save", "--name", "kept"))
        self.assertEqual(names(cluster), [newer])
        self.assertIn("StoreDamaged", doctor().stdout)  # until the files that were set aside are removed

    def test_a_bucket_that_is_away_costs_no_snapshot_and_no_disk(self):
        cluster = self.start("away", "--snapshot-schedule-cron", "@every 1s", "--snapshot-retention", "2", "--s3",
                             "--s3-endpoint", "127.0.0.1:1", "--s3-bucket", "b", "--s3-access-key", "a",
                             "--s3-secret-key", "s")
        seen = set()

        def several():
            there = names(cluster)
            self.assertLessEqual(len(there), 3)  # the newest comes before the oldest goes
            seen.update(there)
            return len(seen) > 2

        eventually(several, 60, "three snapshots, one after another")
        refused = run(cluster, "snapshot", "save", check=False)
        self.assertIn("but not in the bucket", refused.stderr)

    @fixture.privileged
    def test_a_full_disk_is_told_and_keeps_nothing_half(self):
        cluster = Cluster(fixture.lab, "full", agent=False)
        self.addCleanup(cluster.host.end)
        folder = os.path.join(cluster.host.folder, "small")
        os.makedirs(folder)
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=8m", "small", folder)
        cluster.flags += ["--snapshot-dir", folder, "--disable-snapshots"]
        cluster.start()
        cluster.host.run("fallocate", "-l", "8100K", folder + "/filler")
        refused = run(cluster, "snapshot", "save", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, f"the disk of {folder} has 92 KiB free, .* a reserve of 163 KiB for the store")
        self.assertEqual(cluster.host.run("find", folder, "-type", "f").stdout, folder + "/filler\n")
        cluster.api.create(MAPS, {"metadata": {"name": "goes-on"}})

    @fixture.privileged
    def test_a_snapshot_of_a_store_on_a_full_disk_loses_no_write(self) -> None:
        cluster = Cluster(fixture.lab, "full-store", agent=False)
        self.addCleanup(cluster.host.end)
        small_disk(cluster, 64)
        cluster.flags += ["--snapshot-dir", os.path.join(cluster.host.folder, "elsewhere")]
        cluster.start().api.create(MAPS, {"metadata": {"name": "before"}})
        cluster.kill()
        cluster.host.run("sh", "-c", 'rm -f "$0/server/db/disk-reserve"; cat /dev/zero > "$0/filler"', cluster.data, check=False)
        self.assertRegex(run(cluster.start(), "snapshot", "save", check=False).stderr, "has 0 KiB free.*; free some space")
        cluster.host.run("rm", cluster.data + "/filler")
        eventually(lambda: cluster.api.request("POST", MAPS, {"metadata": {"name": "after"}}).status in (201, 409), 30, "a write")
        run(cluster, "snapshot", "save")
        cluster.stop()
        self.assertEqual(maps(cluster.start().api), {"before", "after"})

    def test_a_running_server_is_not_restored_over(self):
        cluster = self.start("busy")
        name = saved_name(run(cluster, "snapshot", "save"))
        refused = run(cluster, "snapshot", "restore", name, check=False)
        self.assertEqual(refused.returncode, 1, refused.stdout)
        self.assertIn("in use by another mk server", refused.stderr)
        cluster.kill()
        cluster.start()
        cluster.stop()
        run(cluster, "snapshot", "restore", name)
        cluster.start()

    def test_a_directory_with_the_name_of_a_snapshot_does_not_hide_it(self):
        cluster = self.start("hidden")
        name = saved_name(run(cluster, "snapshot", "save"))
        cluster.api.create(MAPS, {"metadata": {"name": "later"}})
        cluster.stop()
        shell(cluster, f"cd && mkdir {name} && mk snapshot restore {name}")
        cluster.start()
        self.assertNotIn("later", [each["metadata"]["name"] for each in cluster.api.get(MAPS)["items"]])


class InABucket(unittest.TestCase):
    """lab/s3.py checks the signature of every request."""

    def setUp(self):
        self.store = fixture.lab.host("bucket")
        self.addCleanup(self.store.end)
        log = os.path.join(self.store.folder, "s3.log")
        self.store.start(log, sys.executable, s3.__file__, "4568", "backups", "it-is-me", "secret", "1")
        eventually(lambda: "listening" in tail(log), 20, "the S3 server")

    def flags(self, secret="secret"):
        return ["--s3", "--s3-endpoint", self.store.address + ":4568", "--s3-insecure", "--s3-bucket", "backups",
                "--s3-folder", "edge/one two", "--s3-access-key", "it-is-me", "--s3-secret-key", secret]

    def test_a_redirect_from_https_to_http_is_refused(self):
        front = Redirector(self, f"{fixture.lab.NETWORK}.1", f"http://{self.store.address}:4568")
        flags = ["--s3", "--s3-endpoint", front.endpoint, "--s3-endpoint-ca", front.certificate, "--s3-bucket", "backups",
                 "--s3-access-key", "it-is-me", "--s3-secret-key", "secret"]
        cluster = Cluster(fixture.lab, "lister", agent=False)
        self.addCleanup(cluster.host.end)
        self.assertIn("redirects to an address without TLS", run(cluster, "snapshot", "list", *flags, check=False).stderr)

    def test_a_wrong_region_is_named(self):
        cluster = Cluster(fixture.lab, "lister", agent=False)
        self.addCleanup(cluster.host.end)
        refused = run(cluster, "snapshot", "list", *self.flags(), "--s3-region", "eu-west-1", check=False)
        self.assertIn("needs --s3-region us-east-1", refused.stderr)

    def test_keys_with_two_slashes_from_earlier_releases_stay_usable(self):
        cluster = Cluster(fixture.lab, "slashes", agent=False, flags=["--disable-snapshots"])
        self.addCleanup(cluster.host.end)
        flags = [*self.flags(), "--s3-folder", "edge/"]
        saved = run(cluster.start(), "snapshot", "save", *flags)
        self.assertIn("s3://backups/edge/" + saved_name(saved), saved.stdout)
        cluster.stop()
        path = os.path.join(cluster.data, "server", "snapshots", saved_name(saved))
        with open(path, "rb") as opened:
            content = opened.read()
        digest, checksum = hashlib.sha256(content).hexdigest(), base64.b64encode(hashlib.md5(content).digest()).decode()
        cluster.host.run("curl", "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "it-is-me:secret",
                         "-H", "x-amz-content-sha256: " + digest, "-H", "Content-MD5: " + checksum,
                         "-T", path, f"http://{self.store.at(4568)}/backups/edge//old")
        run(cluster, "snapshot", "restore", "old", *flags)
        run(cluster, "snapshot", "delete", "old", *flags)
        self.assertNotIn("old", names(cluster, *flags))

    def test_pruning_goes_on_past_an_archived_snapshot(self):
        cluster = Cluster(fixture.lab, "archive", agent=False, flags=["--disable-snapshots"])
        self.addCleanup(cluster.host.end)
        cluster.start()
        flags = [*self.flags(), "--s3-folder", "edge"]
        saved = [saved_name(run(cluster, "snapshot", "save", *flags)) for _ in range(2)]
        archived = saved[0].rpartition("-")[0] + "-1"
        digest, checksum = hashlib.sha256(b"x" * 99).hexdigest(), base64.b64encode(hashlib.md5(b"x" * 99).digest()).decode()
        cluster.host.run("curl", "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "it-is-me:secret",
                         "-H", "x-amz-content-sha256: " + digest, "-H", "Content-MD5: " + checksum, "-X", "PUT", "-d", "x" * 99,
                         f"http://{self.store.at(4568)}/backups/edge/{archived}")
        run(cluster, "snapshot", "prune", "--snapshot-retention", "1", *flags)
        self.assertEqual(set(names(cluster, *flags)), {archived, saved[1]})
        cluster.stop()
        said = run(cluster, "snapshot", "restore", archived, *flags, check=False).stderr
        self.assertIn("the object is archived", said)
        self.assertNotIn("--s3-access-key", said)

    def test_a_snapshot_goes_there_and_comes_back_to_another_machine(self):
        cluster = Cluster(fixture.lab, "first", agent=False, flags=["--disable-snapshots", "--secrets-encryption"])
        self.addCleanup(cluster.host.end)
        cluster.start()
        cluster.api.create(SECRETS, {"metadata": {"name": "s"}, "data": {"k": "djE="}})
        # More than one part of an upload.
        for number in range(30):
            noise = random.Random(number).randbytes(400_000)
            cluster.api.create(MAPS, {"metadata": {"name": f"m{number}"}, "data": {"k": noise.hex()}})
        refused = run(cluster, "snapshot", "save", *self.flags("wrong"), check=False)
        self.assertIn("SignatureDoesNotMatch", refused.stderr)
        kept = [saved_name(run(cluster, "snapshot", "save", "--name", "big", *self.flags())) for _ in range(3)]
        listed = run(cluster, "snapshot", "list", *self.flags()).stdout
        for name in kept:
            self.assertIn("s3://backups/edge/one two/" + name, listed)
        run(cluster, "snapshot", "prune", "--name", "big", "--snapshot-retention", "1", *self.flags())
        cluster.stop()

        other = Cluster(fixture.lab, "other", agent=False)
        self.addCleanup(other.host.end)
        self.assertEqual(names(other, *self.flags()), kept[2:])
        run(other, "snapshot", "restore", kept[2], "--token", token(cluster), *self.flags())
        other.start()
        self.assertEqual(len(maps(other.api)), 30)
        self.assertEqual(other.api.get(SECRETS + "/s")["data"], {"k": "djE="})  # the key came along
        run(other, "snapshot", "delete", kept[2], *self.flags())
        self.assertEqual(names(other, *self.flags()), [])
