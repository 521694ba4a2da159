#!/usr/bin/env python3
"""Cuts the power of three servers again and again, and looks for what was lost. As root:

  sudo bench/kills.py [--binary build/release/mk] [--cuts 200] [--seed N]

Clients write through all servers and note what was acknowledged. After each cut the disks have lost what was not synced.
The exit code is 1 if anything acknowledged is gone, or anything happened twice. test/system/history has the other faults.
"""

import argparse
import os
import random
import sys
import time

import run as bench_run  # the namespaces, and the way to the laboratory


def parse():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default=os.path.join(bench_run.ROOT, "build", "release", "mk"))
    parser.add_argument("--cuts", type=int, default=200, help="of the power of all three servers")
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--keep", action="store_true", help="keep the run's folder (logs, data directories)")
    parser.add_argument("--inside", metavar="FOLDER", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    arguments.binary = os.path.abspath(arguments.binary)
    return arguments


def say(text):
    print(f"[{time.strftime('%H:%M:%S')}] {text}", flush=True)


def run_inside(arguments):
    from cluster import BenchLaboratory
    from lab.servers import three
    from lab.torment import Torment, supply_power

    lab = BenchLaboratory(arguments.binary, arguments.inside, os.path.basename(arguments.inside))
    chance = random.Random(arguments.seed)
    say(f"seed {arguments.seed}")
    try:
        torment = Torment(three(lab, lambda end: None, "p", supply_power), chance)
        while torment.cuts < arguments.cuts:
            torment.round(min(10, arguments.cuts - torment.cuts))
            say(f"{torment.cuts} power cuts that lost {torment.lost_sectors} sectors, {torment.acknowledged} writes "
                "acknowledged, none lost")
    finally:
        lab.end()
    return 0


def main():
    arguments = parse()
    if arguments.inside:
        return run_inside(arguments)
    if os.geteuid() != 0:
        raise SystemExit("needs root: it makes namespaces")
    if not os.access(arguments.binary, os.X_OK):
        raise SystemExit(f"no mk at {arguments.binary}; scripts/build.sh release builds it, --binary names another")
    return bench_run.run_outside(arguments, __file__)


if __name__ == "__main__":
    sys.exit(main())
