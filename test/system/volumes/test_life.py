"""The life of a site, as its owner sees it. life/README.md describes the test."""

import unittest

from lab import fixture
from lab.fixture import long
from life.events import EVENTS
from life.trial import LAYOUTS, Trial, plan

SHORT_SEED, SHORT_STEPS = 2, 3


class Lives(unittest.TestCase):
    def play(self, seed, layout, events):
        trial = Trial(fixture.lab, seed, layout, events)
        if report := trial.run():
            self.fail(report)
        self.assertGreater(len(trial.site.writes), 0)
        return trial


@long
class ShortSeed(Lives):
    def test_a_server_and_an_agent(self):
        self.assertTrue(self.play(SHORT_SEED, *plan(SHORT_SEED, SHORT_STEPS)).operator.followed)


@long
class EveryEvent(Lives):
    def test_each_event_in_the_smallest_layout_that_has_it(self):
        left = dict(EVENTS)
        for layout in (*LAYOUTS, LAYOUTS[0] + ("backups",), LAYOUTS[1] + ("alerts",)):
            events = [name for name, (_, _, needs) in left.items() if needs(layout)]
            for name in events:
                del left[name]
            with self.subTest(layout=layout):
                self.play(1, layout, events)
        self.assertEqual(left, {})
