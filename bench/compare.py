#!/usr/bin/env python3
"""Compares builds of mk: runs bench/run.py on each in turn, for several rounds, and prints ratios to the first build.

  sudo bench/compare.py --only api --only pods [--rounds 7] BASE OTHER...

A ratio is the median of the rounds' ratios, with the smallest and the largest of them in brackets.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

RUN = Path(__file__).with_name("run.py")
Figures = dict[tuple[str, str], float]  # by name and unit


def measure(binary: str, measurements: list[str]) -> Figures:
    with tempfile.TemporaryDirectory() as folder:
        output = Path(folder, "figures.json")
        command = [str(RUN), "--binary", binary, "--runs", "1", "--json", str(output)]
        done = subprocess.run(command + [f"--only={name}" for name in measurements], capture_output=True, text=True)
        if done.returncode != 0:
            raise SystemExit(f"{RUN.name} failed on {binary}:\n{done.stdout}{done.stderr}")
        return {(row["name"], row["unit"]): row["median"] for row in json.loads(output.read_text())["rows"]}


def ratio(values: list[float], bases: list[float]) -> str:
    ratios = [value / base for value, base in zip(values, bases) if base]
    return f"{statistics.median(ratios):.2f} [{min(ratios):.2f}, {max(ratios):.2f}]" if ratios else "-"


def print_table(binaries: list[str], rounds: list[list[Figures]]) -> None:
    lines = [["", *binaries]]
    for key in rounds[0][0]:
        base, *others = ([figures[number][key] for figures in rounds] for number in range(len(binaries)))
        lines.append([key[0], f"{statistics.median(base):.5g} {key[1]}",
                      *(f"{statistics.median(other):.5g}: {ratio(other, base)}" for other in others)])
    widths = [max(map(len, column)) for column in zip(*lines)]
    for line in lines:
        print("  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", required=True, help="a measurement of bench/run.py; may be repeated")
    parser.add_argument("--rounds", type=int, default=7, help="how often each build is measured (7)")
    parser.add_argument("binaries", nargs="+", metavar="BINARY")
    arguments = parser.parse_args()
    binaries: list[str] = arguments.binaries
    if len(binaries) < 2 or arguments.rounds < 1:
        parser.error("a comparison needs two builds and one round")
    rounds = []
    for number in range(arguments.rounds):
        print(f"round {number + 1} of {arguments.rounds}", file=sys.stderr)
        # Each round begins with another build, so that none always follows the same one.
        order = [(number + step) % len(binaries) for step in range(len(binaries))]
        measured = {index: measure(binaries[index], arguments.only) for index in order}
        rounds.append([measured[index] for index in range(len(binaries))])
    print_table(binaries, rounds)


if __name__ == "__main__":
    main()
