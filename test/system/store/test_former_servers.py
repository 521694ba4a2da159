"""Servers from before a reset or a restore stop, and a reset says what it loses."""

import os
import shutil
import unittest

from lab import fixture
from lab.cluster import Cluster, tail
from lab.servers import MAPS, roles, server_token, three
from lab.wait import eventually
from test_snapshots import maps, run


def doctor(cluster):
    return cluster.host.run(fixture.lab.mk, "doctor", "--data-dir", cluster.data, "--config", "/nonexistent",
                            check=False).stdout


def create(cluster, name):
    eventually(lambda: cluster.api.request("POST", MAPS, {"metadata": {"name": name}}).status in (201, 409), 30, name)


class FormerServers(unittest.TestCase):
    def expect_stop(self, cluster):
        self.assertEqual(cluster.server.wait(30), 1)
        self.assertIn("by a reset or a restore", tail(cluster.log, 3))
        self.assertIn("--join", tail(cluster.log, 3))

    def test_a_reset_names_the_best_source_and_stops_the_former_members(self):
        ahead, lost, behind = three(fixture.lab, self.addCleanup, "fr")
        behind.stop()
        create(ahead, "late")
        lost.kill()
        refused = run(behind, "server", "--cluster-reset", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn(f"the member at {ahead.host.address} has later writes", refused.stderr)
        said = run(behind, "server", "--cluster-reset", "--cluster-reset-accept-losses").stderr
        self.assertIn(f"the best source is the server at {ahead.host.address}", said)
        self.assertIn(f"{lost.host.address} does not answer", said)
        record = os.path.join(behind.data, "server", "replaced-clusters.json")
        self.assertEqual(os.stat(record).st_mode & 0o777, 0o600)
        behind.start()
        self.expect_stop(ahead)
        lost.begin()
        self.expect_stop(lost)
        create(behind, "new")

        behind.stop()
        for each in (ahead, lost):  # they remember it
            each.begin()
            self.expect_stop(each)

        # Neither of two resets comes after the other, so both clusters run.
        self.assertIn("--cluster-reset-accept-losses", run(ahead, "server", "--cluster-reset", check=False).stderr)
        run(ahead, "server", "--cluster-reset", "--cluster-reset-accept-losses")
        self.assertEqual(maps(ahead.start().api), {"late"})
        behind.start()
        eventually(lambda: "still run another cluster at " + ahead.host.address in doctor(behind), 30, "the finding")
        self.assertTrue(ahead.server.running())

    def test_the_doctor_names_the_intact_server_as_the_better_source(self):
        intact, damaged, lost = three(fixture.lab, self.addCleanup, "fd")
        for each in (lost, damaged):
            each.kill()
        shutil.rmtree(os.path.join(damaged.data, "server", "db"))
        damaged.begin()
        eventually(lambda: f"the server at {intact.host.address} has an intact log" in doctor(damaged), 30, "the finding")
        self.assertNotIn("BetterResetSource", doctor(intact))
        damaged.kill()
        refused = run(damaged, "server", "--cluster-reset", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn(f"the best source is the server at {intact.host.address}", refused.stderr)

    def test_a_restore_stops_the_former_members_only_at_the_address_of_one(self):
        first, second, third = three(fixture.lab, self.addCleanup, "fs")
        snapshot = os.path.join(first.data, "server", "snapshots", run(first, "snapshot", "save").stdout.split()[1])
        token = server_token(first)
        trial = Cluster(fixture.lab, "trial", agent=False)
        self.addCleanup(trial.host.end)
        run(trial, "snapshot", "restore", snapshot, "--token", token)
        trial.start()
        self.assertIn("RunsAsCopy", doctor(trial))
        self.assertNotIn("FormerServersRunning", doctor(trial))
        create(second, "still")
        self.assertEqual(roles(second), ["leader", "voter", "voter"])

        third.kill()
        shutil.rmtree(third.data)
        third.flags = []
        run(third, "snapshot", "restore", snapshot, "--token", token)
        third.start()
        self.expect_stop(first)
        self.expect_stop(second)
