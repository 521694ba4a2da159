"""Power cuts that lose what was not synced. bench/kills.py does more of them, and test_history.py has the other faults."""

import os
import random
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import long
from lab.servers import three
from lab.torment import Torment, supply_power


@fixture.unprivileged
class PowerCuts(unittest.TestCase):
    """The real process on a disk that loses what was not synced. MK_CUTS=200 for that many."""

    def cut(self, clusters, count):
        torment = Torment(clusters, random.Random(1))
        count = int(os.environ.get("MK_CUTS", count))
        while torment.cuts < count:
            torment.round(min(4, count - torment.cuts))
        self.assertGreater(torment.lost_sectors, 0, "nothing was ever lost: that was no power cut")

    def test_one_server_keeps_what_it_acknowledged(self):
        cluster = Cluster(fixture.lab, "power", agent=False)
        self.addCleanup(cluster.host.end)
        supply_power(cluster)
        self.cut([cluster.start()], 4)

    @long
    @fixture.privileged
    def test_three_servers_that_lose_power_at_once_keep_it_too(self):
        self.cut(three(fixture.lab, self.addCleanup, "p", supply_power), 8)
