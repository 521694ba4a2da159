"""generate.py, and the series of seeds that its generators share."""

import argparse
import contextlib
import importlib
import io
import pathlib
import re
import subprocess
import unittest

from lab import fixture, seeds

GENERATE = pathlib.Path(__file__).resolve().parents[1] / "generate.py"
GENERATORS = ["differential", "exposure", "floods", "generated", "growth", "history", "life", "node_differential", "pairs",
              "routing", "strings"]


def generate(*words):
    return subprocess.run([GENERATE, *words], capture_output=True, text=True, check=False)


@fixture.unprivileged
class Command(unittest.TestCase):
    def test_it_lists_the_generators_and_their_options(self):
        self.assertEqual(re.findall(r"^    (\w+)", generate().stdout, re.MULTILINE), GENERATORS)
        for name in GENERATORS:
            self.assertIn("--mk", generate(name, "--help").stdout, name)

    def test_bad_arguments_are_refused(self):
        for words in (["unknown"], ["history", "5-3"], ["life", "a"], ["pairs", "--minutes", "1"]):
            self.assertEqual(generate(*words).returncode, 2, words)

    def test_the_tests_that_generators_run_exist_and_are_long(self):
        for name in ("floods", "growth", "pairs", "routing", "strings"):
            module, case, method = importlib.import_module(name + ".command").TEST.split(".")
            self.assertEqual(getattr(getattr(importlib.import_module(module), case), method).left_out, fixture.LONG)


@fixture.unprivileged
class Series(unittest.TestCase):
    def play(self, *words):
        """Returns the exit code and the seeds that were tried. Seed 5 fails."""
        parser, tried = argparse.ArgumentParser(), []
        seeds.add_series_options(parser)
        with contextlib.redirect_stdout(io.StringIO()):
            return seeds.run_series(parser.parse_args(words), lambda seed: tried.append(seed) or seed == 5), tried

    def test_a_series_ends_with_its_seeds_or_its_first_failure(self):
        self.assertEqual(self.play(), (0, [1]))
        self.assertEqual(self.play("7", "2-3"), (0, [7, 2, 3]))
        self.assertEqual(self.play("4-6"), (1, [4, 5]))
        self.assertEqual(self.play("--keep-going", "4-6"), (1, [4, 5, 6]))
        self.assertEqual(self.play("--minutes", "60", "2"), (1, [2, 3, 4, 5]))
