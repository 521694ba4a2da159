#!/usr/bin/python3
"""Plays seeded faults and operator actions on real servers, and judges what the clients saw. See README.md."""

import argparse
import itertools
import os
import signal
import sys
import time

SYSTEM = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[0] = SYSTEM
sys.dont_write_bytecode = True

from history.schedule import ROUNDS, generate  # noqa: E402
from history.trial import PREVIOUS_RELEASE, Trial  # noqa: E402
from lab.crew import laboratories  # noqa: E402
from lab.laboratory import Laboratory  # noqa: E402


def parse():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mk", default=os.path.join(SYSTEM, "..", "..", "build", "dev", "mk"))
    parser.add_argument("--minutes", type=float, default=0, help="continue with the following seeds for this long")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help=f"of each seed, {ROUNDS}")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at the first failure")
    parser.add_argument("--verbose", action="store_true", help="print each step when it happens")
    for name in ("--inside", "--queue", "--reports"):  # every laboratory gets them
        parser.add_argument(name, help=argparse.SUPPRESS)
    parser.add_argument("seeds", nargs="*", type=int, default=[1])
    return parser.parse_args()


def run_inside(arguments):
    lab = Laboratory(os.path.abspath(arguments.mk), arguments.inside, os.path.basename(arguments.inside))
    schedule, began = generate(arguments.seeds[0], arguments.rounds, mixed=bool(PREVIOUS_RELEASE)), time.monotonic()
    trial = Trial(lab, schedule, lambda line: arguments.verbose and print(line, flush=True))
    report = trial.run()
    took = time.monotonic() - began
    print(f"{'FAIL' if report else 'ok':4} {took:6.1f}s seed {schedule.seed}: {report or trial.summary()}", flush=True)
    return int(bool(report))


def main():
    arguments = parse()
    if arguments.inside:
        return run_inside(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the laboratory is removed then too
    began, passed, failed = time.monotonic(), 0, []
    deadline = began + 60 * arguments.minutes
    words = [sys.argv[0], "--mk", arguments.mk, "--rounds", str(arguments.rounds), *["--verbose"] * arguments.verbose]
    later = itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count(arguments.seeds[-1] + 1))
    for seed in itertools.chain(arguments.seeds, later):
        # Each seed has its own laboratory, as one has few addresses.
        with laboratories(1, [*words, str(seed)], (), keep=False) as (laboratory,):
            code = laboratory.process.wait()
        passed, failed = passed + (code == 0), failed + [seed] * (code != 0)
        if failed and not arguments.keep_going:
            break
    print(f"{passed} passed, {len(failed)} failed in {(time.monotonic() - began) / 60:.1f} minutes", *failed)
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
