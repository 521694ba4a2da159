"""Settings and host traits in combination. pairs/README.md describes them."""

import os
import unittest

from lab import fixture
from pairs import trial
from pairs.catalog import CHOICES

ADDRESS_FACTORS = {"bind-address", "advertise-address", "node-ip", "flannel-iface", "virtual-ip", "ranges", "uplink"}


def may_conflict(pair):
    return "hotspot-in-pod-range" in trial.names(pair) or {choice.factor for choice in pair} <= ADDRESS_FACTORS


class Pairs(unittest.TestCase):
    def setUp(self):
        self.host = fixture.lab.host("pair")
        self.addCleanup(self.host.end)

    def test_each_choice_works_or_is_refused_by_name(self):
        if wanted := os.environ.get("MK_PAIR"):
            by_name = {each.name: each for each in CHOICES}
            print(trial.run(fixture.lab, self.host, [by_name[name] for name in wanted.split()]))
            return
        results = list(trial.cover(1, 1, lambda combination: trial.run(fixture.lab, self.host, combination)))
        refused = {trial.names(combination) for combination, refusal in results if refusal}
        self.assertLessEqual(refused, {"hotspot-in-pod-range"})

    @fixture.long
    def test_every_pair_works_or_is_refused_by_name(self):
        failures = []

        def attempt(combination):
            try:
                return trial.run(fixture.lab, self.host, combination)
            except AssertionError as failure:
                print(failure, flush=True)  # the whole test takes minutes
                failures.append(str(failure))
                return ""

        results = list(trial.cover(2, int(os.environ.get("MK_SEED", "1")), attempt))
        self.assertFalse(failures, "\n\n".join(failures))
        self.assertEqual([refusal for combination, refusal in results if refusal and not may_conflict(combination)], [])
