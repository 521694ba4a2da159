"""A machine that is switched off often, and so never runs long."""

import base64
import os
import pathlib
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.wait import eventually

MAP = "/api/v1/namespaces/default/configmaps/sales"


class ShortRuns(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "till", agent=False)
        self.addCleanup(self.cluster.host.end)

    def write(self):
        content = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "sales"},
                   "binaryData": {"day": base64.b64encode(os.urandom(700_000)).decode()}}
        return self.cluster.api.apply(MAP, content).json["metadata"]["resourceVersion"]

    def test_the_log_is_trimmed_although_no_run_writes_enough_for_that(self):
        for _ in range(7):
            self.cluster.start()
            for _ in range(5):
                self.write()
            self.cluster.stop()
        self.cluster.start()
        self.write()
        checkpoint = pathlib.Path(self.cluster.data, "server/db/checkpoint.db")
        eventually(checkpoint.exists, 30, "the checkpoint that replaces the start of the log")

    @fixture.long
    def test_the_versions_of_earlier_runs_are_compacted_after_a_minute(self):
        self.cluster.start()
        old = f"/api/v1/namespaces/default/configmaps?resourceVersionMatch=Exact&resourceVersion={self.write()}"
        self.write()
        self.cluster.stop()
        self.cluster.start()
        self.cluster.api.get(old)
        eventually(lambda: self.cluster.api.request("GET", old).status == 410, 120, "the compaction")
