"""Power cuts of all servers while clients write through them, and whether anything acknowledged was lost."""

import os
import signal
import time

from lab.servers import MAPS, Writers, roles
from lab.wait import eventually
from power import Power, build_library


def supply_power(cluster):
    """For a server that has not started: its store loses at a cut what it has not synced."""
    folder = os.path.join(cluster.data, "server", "db")
    cluster.power = Power(build_library(cluster.lab.folder), folder, os.path.join(cluster.host.folder, "power.journal"))


class Torment:
    def __init__(self, clusters, random):
        self.clusters, self.random = clusters, random
        self.cuts = self.lost_sectors = self.acknowledged = 0
        self._rounds = 0
        self._whole = ["leader"] + ["voter"] * (len(clusters) - 1)

    def round(self, cuts):
        """After this many cuts under load, all servers must have what was acknowledged."""
        self._rounds += 1
        with Writers(self.clusters, f"r{self._rounds}") as writers:
            for _ in range(cuts):
                before = len(writers.ledger)
                self.cut_power()
                self.heal()
                eventually(lambda: len(writers.ledger) >= before + 20, 60, "writes after a power cut")  # noqa: B023
        self.check(writers)

    def cut_power(self):
        for each in self.clusters:
            each.server.signal(signal.SIGKILL)
        for each in self.clusters:
            each.server.wait()
        time.sleep(self.random.random())
        for each in self.clusters:
            self.lost_sectors += each.power.cut(self.random)[0]
        self.cuts += 1

    def heal(self):
        for each in self.clusters:
            if not each.server.running():
                each.begin()
        for each in self.clusters:
            each.wait_started(120)
        eventually(lambda: roles(self.clusters[0]) == self._whole, 60, "a leader, and voters")

    def check(self, writers):
        revisions = sorted(writers.ledger.values())
        assert len(revisions) == len(set(revisions)), "a revision was given twice"
        for server in self.clusters:
            listed = server.api.get(MAPS, timeout=30)["items"]
            there = {each["metadata"]["name"]: int(each["metadata"]["resourceVersion"]) for each in listed}
            lost = {name: revision for name, revision in writers.ledger.items() if there.get(name) != revision}
            assert not lost, f"{len(lost)} acknowledged writes are lost or changed on {server.host.name}: {list(lost)[:5]}"
            made_up = [name for name in there if name.startswith(f"r{self._rounds}-") and name not in writers.ledger
                       and name not in writers.unknown]
            assert not made_up, f"nobody wrote {made_up[:5]}"
        self.acknowledged += len(writers.ledger)
        self.clusters[0].api.expect(200, "DELETE", MAPS, timeout=300)
