#!/usr/bin/python3
"""Plays seeded faults and operator actions on real servers, and judges what the clients saw. See README.md."""

import os
import sys

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from history.schedule import ROUNDS, generate  # noqa: E402
from history.trial import PREVIOUS_RELEASE, Trial  # noqa: E402
from lab.seeds import run_seeds  # noqa: E402


def play(lab, seed, rounds, show):
    trial = Trial(lab, generate(seed, rounds, mixed=bool(PREVIOUS_RELEASE)), show)
    report = trial.run()
    return report, "" if report else trial.summary()


if __name__ == "__main__":
    sys.exit(run_seeds(__doc__, ROUNDS, play))
