"""Three servers of another release are upgraded one by one while clients write, and one of them goes back.

    sudo MK_OTHER_RELEASE=/path/to/mk test/system/run.py rolling
"""

import os
import unittest

from lab import fixture
from lab.fixture import for_machines
from lab.servers import MAPS, Writers, leader_of, roles, three
from lab.wait import eventually

OTHER = os.environ.get("MK_OTHER_RELEASE")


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
