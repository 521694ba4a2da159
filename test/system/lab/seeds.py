"""The command line of a seeded test whose every seed has a laboratory of its own, as one has few addresses."""

import argparse
import itertools
import os
import signal
import sys
import time

from lab.crew import laboratories
from lab.laboratory import Laboratory

MK = os.path.join(os.path.dirname(__file__), "..", "..", "..", "build", "dev", "mk")


def run_seeds(description, rounds, play):
    """`play(lab, seed, rounds, show)` returns the report of a failure or "", and a summary. Returns the exit code."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--mk", default=MK)
    parser.add_argument("--minutes", type=float, default=0, help="continue with the following seeds for this long")
    parser.add_argument("--rounds", type=int, default=rounds, help=f"of each seed, {rounds}")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at the first failure")
    parser.add_argument("--verbose", action="store_true", help="print each step when it happens")
    for name in ("--inside", "--queue", "--reports"):  # every laboratory gets them
        parser.add_argument(name, help=argparse.SUPPRESS)
    parser.add_argument("seeds", nargs="*", type=int, default=[1])
    arguments = parser.parse_args()
    return _run_inside(arguments, play) if arguments.inside else _run_outside(arguments)


def _run_inside(arguments, play):
    lab = Laboratory(os.path.abspath(arguments.mk), arguments.inside, os.path.basename(arguments.inside))
    [seed], began = arguments.seeds, time.monotonic()
    report, summary = play(lab, seed, arguments.rounds, lambda line: arguments.verbose and print(line, flush=True))
    print(f"{'FAIL' if report else 'ok':4} {time.monotonic() - began:6.1f}s seed {seed}: {report or summary}", flush=True)
    return int(bool(report))


def _run_outside(arguments):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the laboratory is removed then too
    began, passed, failed = time.monotonic(), 0, []
    deadline = began + 60 * arguments.minutes
    words = [sys.argv[0], "--mk", arguments.mk, "--rounds", str(arguments.rounds), *["--verbose"] * arguments.verbose]
    later = itertools.takewhile(lambda _: time.monotonic() < deadline, itertools.count(arguments.seeds[-1] + 1))
    for seed in itertools.chain(arguments.seeds, later):
        with laboratories(1, [*words, str(seed)], (), keep=False) as (laboratory,):
            code = laboratory.process.wait()
        passed, failed = passed + (code == 0), failed + [seed] * (code != 0)
        if failed and not arguments.keep_going:
            break
    print(f"{passed} passed, {len(failed)} failed in {(time.monotonic() - began) / 60:.1f} minutes", *failed)
    return int(bool(failed))
