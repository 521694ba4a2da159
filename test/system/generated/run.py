#!/usr/bin/python3
"""Drives a real mk with generated scenarios, and shrinks those that violate an invariant. See README.md."""

import argparse
import itertools
import json
import os
import signal
import sys
import time

SYSTEM = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[0] = SYSTEM
sys.dont_write_bytecode = True

from generated.trial import STEPS, Trial  # noqa: E402
from lab.crew import laboratories  # noqa: E402
from lab.laboratory import Laboratory  # noqa: E402


def parse():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mk", default=os.path.join(SYSTEM, "..", "..", "build", "dev", "mk"))
    parser.add_argument("--minutes", type=float, help="go on with the seeds after the last one until this time has passed")
    parser.add_argument("--steps", type=int, default=STEPS, help=f"of each scenario, {STEPS}")
    parser.add_argument("--shrink-seconds", type=float, default=600, help="for each failure, 600")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at the first failure")
    parser.add_argument("--replay", metavar="FILE", help="play the steps that a failure has saved")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    for name in ("--queue", "--reports"):  # every laboratory gets them
        parser.add_argument(name, help=argparse.SUPPRESS)
    parser.add_argument("seeds", nargs="*", type=int, default=[1])
    return parser.parse_args()


def scenarios(arguments, trial):
    """(name, steps)"""
    if arguments.replay:
        with open(arguments.replay, encoding="utf-8") as opened:
            yield "replay", json.load(opened)
        return
    deadline = time.monotonic() + 60 * (arguments.minutes or 0)
    later = itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count(arguments.seeds[-1] + 1))
    for seed in itertools.chain(arguments.seeds, later):
        yield f"seed-{seed}", trial.steps(seed, arguments.steps)


def run_inside(arguments):
    trial = Trial(Laboratory(os.path.abspath(arguments.mk), arguments.inside, os.path.basename(arguments.inside)))
    passed, failed, began = 0, 0, time.monotonic()
    for name, steps in scenarios(arguments, trial):
        started = time.monotonic()
        violation = trial.play(steps)
        print(f"{'FAIL' if violation else 'ok':4} {time.monotonic() - started:6.1f}s {name}", flush=True)
        passed, failed = passed + (not violation), failed + bool(violation)
        if violation:
            print(trial.report(name, steps, violation, arguments.shrink_seconds), flush=True)
            if not arguments.keep_going:
                break
    print(f"writes by their status: {dict(trial.player.counts.most_common())}")
    print(f"{passed} passed, {failed} failed in {(time.monotonic() - began) / 60:.1f} minutes", flush=True)
    trial.close()
    return int(failed > 0)


def main():
    arguments = parse()
    if arguments.inside:
        return run_inside(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the laboratory is removed then too
    with laboratories(1, sys.argv, (), keep=False) as (laboratory,):
        return laboratory.process.wait()


if __name__ == "__main__":
    sys.exit(main())
