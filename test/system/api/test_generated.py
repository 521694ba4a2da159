"""Generated scenarios with fixed seeds. generated/README.md describes them."""

import glob
import json
import os
import re
import unittest

from generated import annotations, mutations
from generated.confinement import FORBIDDEN, confine, outside_addresses
from generated.scenario import Scenario
from generated.shrinking import shrink
from generated.subject import Violation
from generated.trial import Trial
from lab import fixture

SOURCES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "src")
SEEDS = (1, 6, 8, 19)  # together they have every theme
SHRINK_SECONDS = 120


class Scenarios(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.trial = Trial(fixture.lab)
        cls.addClassCleanup(cls.trial.close)

    @fixture.long  # CI runs it under the sanitizers
    def test_a_careless_user_violates_no_invariant(self):
        for seed in SEEDS:
            steps = self.trial.steps(seed)
            if violation := self.trial.play(steps):
                self.fail(self.trial.report(f"seed-{seed}", steps, violation, SHRINK_SECONDS))
        counts = self.trial.player.counts
        self.assertGreater(counts[200] + counts[201], counts.total() * 0.6, f"too few objects are valid: {counts}")

    def test_the_seeds_have_every_theme_and_the_themes_every_kind(self):
        catalog = self.trial.catalog
        self.assertEqual({theme for seed in SEEDS for theme in Scenario(seed, catalog).themes}, set(catalog.themes))
        seeded = {body["kind"] for theme in catalog.themes.values() for body in theme}
        self.assertEqual({kind.name for kind in catalog.kinds.values()} - seeded, set())

    def test_a_seed_gives_the_same_steps_and_they_stay_in_the_laboratory(self):
        self.assertEqual(self.trial.steps(1), self.trial.steps(1))
        for seed in range(10):
            for step in self.trial.steps(seed):
                if step["do"] == "create":
                    text = json.dumps(confine(mutations.apply(step["object"], step["edits"])), ensure_ascii=False)
                    self.assertEqual(outside_addresses(text) + [name for name in FORBIDDEN if f'"{name}":' in text], [])

    def test_a_report_in_the_log_is_a_violation(self):
        subject = self.trial.subject
        for line in ("==7==ERROR: AddressSanitizer: heap-use-after-free", "a.cc:1:2: runtime error: signed integer overflow",
                     "E controller: an internal error was contained"):
            with open(subject.log, "a", encoding="ascii") as log:
                print(line, file=log)
            with self.assertRaisesRegex(Violation, re.escape(line)):
                subject.check_log()


@fixture.unprivileged
class Parts(unittest.TestCase):
    def test_shrinking_keeps_only_the_steps_and_edits_that_fail(self):
        steps = [{"do": "create", "name": name, "edits": [[["a"], number] for number in range(9)], "raw": True}
                 for name in range(40)]

        def fails(candidate):
            edits = {step["name"]: step["edits"] for step in candidate}
            return 7 in edits and [["a"], 5] in edits.get(31, [])

        self.assertEqual(shrink(steps, fails),
                         [{"do": "create", "name": 7, "edits": []}, {"do": "create", "name": 31, "edits": [[["a"], 5]]}])

    def test_outside_addresses_are_noticed(self):
        text = "http://10.99.0.1/ 10.42.0.7 0.0.0.0/0 https://a.test/ 192.0.2.1 https://a.invalid/"
        self.assertEqual(outside_addresses(text), ["192.0.2.1", "a.invalid"])

    def test_annotations_that_the_sources_name_are_generated(self):
        known = {key for keys in annotations.table().values() for key in keys}
        read = set()
        for path in glob.glob(SOURCES + "/**/*.cc", recursive=True):
            if not re.search(r"_(test|fuzz)\.cc$|/migration/", path):
                with open(path, encoding="utf-8") as opened:
                    text = opened.read()
                read |= set(re.findall(r'\b(?:find_)?annotation\("([^"]+)"\)', text))
                if "nginx" in os.path.basename(path):
                    read |= {"nginx.ingress.kubernetes.io/" + name
                             for name in re.findall(r'\b(?:take|flag|number|list)\("([^"]+)"', text)}
        self.assertGreater(len(read), 50)
        self.assertEqual(read - known, set(), "add them to generated/annotations.yaml")
        self.assertNotIn("allowUnsafePathPattern", known)  # it would let a volume leave the laboratory's directory
