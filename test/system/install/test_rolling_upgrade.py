"""Three servers of another release are upgraded one by one while clients write, and one of them goes back.

    sudo MK_OTHER_RELEASE=/path/to/mk test/system/run.py rolling
"""

import os
import unittest

from lab import fixture
from lab.cluster import Cluster, tail
from lab.fixture import for_machines
from lab.host import run
from lab.servers import MAPS, Writers, join, leader_of, roles, three
from lab.wait import eventually
from lab.witness import Witness
from test_revocation import accepts, new_token
from test_snapshots import run as run_mk

OTHER = os.environ.get("MK_OTHER_RELEASE")
IS_MK_2 = bool(OTHER) and "v1.37.3+mk.2 " in run(OTHER, "version").stdout


class RollingUpgrade(unittest.TestCase):
    @for_machines(OTHER, "another release, named by MK_OTHER_RELEASE")
    def test_servers_of_two_releases_are_one_cluster(self):
        clusters = three(fixture.lab, self.addCleanup, "u", lambda cluster: setattr(cluster, "mk", OTHER))

        def whole():
            eventually(lambda: roles(clusters[0]) == ["leader", "voter", "voter"], 30, "a leader and two voters")

        def restart(cluster, mk):
            cluster.stop()
            cluster.mk = mk
            cluster.start()
            whole()

        def lose_leader():
            """Whoever leads is gone without a word: servers of both releases elect another one."""
            leader = leader_of(clusters)
            leader.kill()
            wanted = len(writers.ledger) + 40
            eventually(lambda: len(writers.ledger) >= wanted, 40, "writes without it")
            leader.start()
            whole()

        with Writers(clusters, "upgrade") as writers:
            for cluster in clusters:
                restart(cluster, fixture.lab.mk)
                for _ in range(2):
                    lose_leader()
            restart(clusters[0], OTHER)
            lose_leader()
        self.assertGreater(len(writers.ledger), 280)
        for server in clusters:
            there = {each["metadata"]["name"]: int(each["metadata"]["resourceVersion"]) for each in server.api.get(MAPS)["items"]}
            for name, revision in writers.ledger.items():
                self.assertEqual(there.get(name), revision, f"{name} on {server.host.name}")


@for_machines(IS_MK_2, "the release v1.37.3+mk.2, named by MK_OTHER_RELEASE")
class JoinedByEarlierRelease(unittest.TestCase):
    def setUp(self):
        self.first = Cluster(fixture.lab, "new", agent=False)
        self.addCleanup(self.first.host.end)
        self.second = join(self.first.start(), "old")
        self.addCleanup(self.second.host.end)
        self.second.mk = OTHER

    def rotate(self, algorithm, check=True):
        return run_mk(self.first, "certificate", "rotate-service-account-key", algorithm, check=check)

    def start_second(self):
        self.second.start()
        eventually(lambda: roles(self.first) == ["leader", "voter"], 30, "two voters")
        self.assertTrue(accepts(self.first, eventually(lambda: new_token(self.second), 30, "a token")))

    def start_witness(self, mk):
        witness = Witness(self.first)
        self.addCleanup(witness.host.end)
        witness.mk = mk
        witness.start()
        eventually(lambda: roles(self.first) == ["leader", "voter", "voter"], 30, "three voters")

    def test_a_server_that_cannot_sign_with_the_clusters_key_joins_only_after_its_upgrade(self):
        self.second.begin()
        self.assertEqual(self.second.server.wait(60), 1)
        self.assertIn("cannot sign service account tokens", tail(self.second.log))
        self.assertEqual(roles(self.first), ["leader"])
        self.second.mk = fixture.lab.mk
        self.start_second()
        self.start_witness(OTHER)  # a witness signs no tokens

    def test_the_algorithm_changes_to_rs256_only_after_the_upgrade_of_a_server_without_a_node(self):
        self.rotate("ES256")
        self.start_second()
        self.assertIn(self.second.host.address, self.rotate("RS256", check=False).stderr)
        self.second.stop()
        self.second.mk = fixture.lab.mk
        self.start_second()
        eventually(lambda: self.rotate("RS256"), 30, "the change to RS256")

    def test_a_witness_joins_beside_a_server_that_sends_no_version(self):
        self.rotate("ES256")
        self.start_second()
        self.start_witness(fixture.lab.mk)
