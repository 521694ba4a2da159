#!/usr/bin/python3
"""Plays the seeded life of a site, and judges what its owner sees. See README.md."""

import os
import sys

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from lab.seeds import run_seeds  # noqa: E402
from life.trial import STEPS, Trial, plan  # noqa: E402


def play(lab, seed, rounds, show):
    layout, events = plan(seed, rounds)
    trial = Trial(lab, seed, layout, events, show)
    return trial.run(), f"{' '.join(layout)}: {' '.join(events)}; {len(trial.operator.followed)} commands followed"


if __name__ == "__main__":
    sys.exit(run_seeds(__doc__, STEPS, play))
