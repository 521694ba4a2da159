"""Generated Ingresses, IngressRoutes and Middlewares of several tenants, and requests in many spellings (routing/README.md)."""

import itertools
import os
import time

from lab.fixture import long
from routing import stage


class Routes(stage.Stage):
    def test_fixed_seeds(self):
        for seed in (4, 10, 12, 20, 1, 5, 1001, 5125):  # each has found a fault or a difference
            if report := self.play(seed):
                self.fail(report)
        for kind in ("Protections", "Comparison"):  # a gateway that refuses everything must not pass
            self.assertGreater(self.counts[kind, 200], 40, self.counts)
        self.assertGreater(self.counts["Protections", 401] + self.counts["Protections", 403], 40, self.counts)

    @long
    def test_many_seeds(self):
        first, step = (int(each) for each in os.environ.get("MK_ROUTING_SEEDS", "1000,1").split(","))
        began, reports = time.monotonic(), []
        for seed in itertools.count(first, step):
            reports += filter(None, [self.play(seed, shrinks=os.environ.get("MK_ROUTING_SHRINK") != "false")])
            if len(reports) == 20 or time.monotonic() - began > 60 * float(os.environ.get("MK_ROUTING_MINUTES", "2")):
                break
        summary = f"seeds {first} to {seed}: {dict(sorted(self.counts.items(), key=str))}"
        print(summary, flush=True)
        if reports:
            self.fail("\n\n".join([*reports, summary]))
