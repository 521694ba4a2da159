"""First starts on a machine that is so busy that mk's timers end in the middle of them. Best with a build of the preset asan."""

import random
import signal
import time
import unittest

from lab import fixture
from lab.cluster import Cluster, tail
from lab.fixture import long
from lab.wait import BUSY


@long
class SlowStart(unittest.TestCase):
    def start_haltingly(self, seed):
        chance = random.Random(seed)
        cluster = Cluster(fixture.lab, f"slow-{seed}")
        self.addCleanup(cluster.host.end)
        cluster.begin()
        running, standing = chance.choice((0.005, 0.02, 0.08)), chance.choice((0.05, 0.3, 1.2))
        end = time.monotonic() + 60 * BUSY
        while cluster.server.running() and time.monotonic() < end and "mk started" not in tail(cluster.log):
            time.sleep(running * chance.random())
            cluster.server.signal(signal.SIGSTOP)
            time.sleep(standing * chance.random() if "kubelet" in tail(cluster.log) else 0)
            cluster.server.resume()
        cluster.wait_started().wait_ready(cluster.host.name)
        self.assertEqual(cluster.stop(), 0, tail(cluster.log))

    def test_the_node_becomes_ready(self):
        for seed in range(10):
            with self.subTest(seed=seed):
                self.start_haltingly(seed)
