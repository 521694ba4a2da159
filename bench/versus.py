#!/usr/bin/env python3
"""Gives the same work to mk and to Kubernetes' control plane, in turn, and prints both costs and their ratio. As root:

  sudo bench/versus.py cluster 300 3000 9000 --mk-alone 30000 --plot cost.svg     sizes in pods
  sudo bench/versus.py writes 2400 --replicas 12                                  sizes in pods
  sudo bench/versus.py scheduling 600 2000 6000                                   sizes in pods
  sudo bench/versus.py requests 100 1000 10000                                    sizes in listed pods
  sudo bench/versus.py replicated 16                                              sizes in connections
  sudo bench/versus.py operator 1000                                              sizes in custom resources
"""

import argparse
import asyncio
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

import run  # first, because it puts the laboratory on the path
import cluster_work as work
import control_planes as planes
import operator_work
import request_work
from cost_plot import cluster_plot
from lab import programs
from peer_etcd import etcd_program


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("work", choices=("cluster", "writes", "scheduling", "requests", "replicated", "operator"))
    parser.add_argument("sizes", type=int, nargs="*", metavar="SIZE")
    parser.add_argument("--mk-alone", type=int, nargs="+", default=[], metavar="SIZE", help="further sizes, without Kubernetes")
    parser.add_argument("--replicas", type=int, default=30, help="for cluster and writes: the pods of a Deployment (30)")
    parser.add_argument("--binary", default=os.path.join(run.ROOT, "build", "release", "mk"))
    parser.add_argument("--runs", type=int, default=1, help="the figures are medians of so many runs (1)")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="for cluster: write the cost of a pod against the size, as SVG")
    parser.add_argument("--json", type=Path, metavar="FILE", help="also write the medians there, by size and figure")
    parser.add_argument("--keep", action="store_true", help="keep the run's folder (logs, data directories)")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    arguments.binary = os.path.abspath(arguments.binary)
    if min(arguments.sizes + arguments.mk_alone, default=0) < 1 or min(arguments.runs, arguments.replicas) < 1:
        parser.error("give at least one size; sizes, --runs and --replicas must be 1 or more")
    if arguments.plot and arguments.work != "cluster":
        parser.error("--plot needs the work 'cluster'")
    return arguments


def measure(arguments: argparse.Namespace, size: int) -> dict[str, dict[str, float]]:
    """The medians, by figure and by control plane."""
    values: dict[str, dict[str, list[float]]] = {}
    module = {"operator": operator_work, "requests": request_work, "replicated": request_work}.get(arguments.work, work)
    shape = [arguments.replicas] if arguments.work in ("cluster", "writes") else []
    for kind in ([planes.Mk, planes.Kubernetes] if size in arguments.sizes else [planes.Mk]) * arguments.runs:
        plane = kind(Path(tempfile.mkdtemp(prefix=f"{kind.name}-{size}-", dir=arguments.inside)), arguments.binary)
        try:
            for name, value in asyncio.run(getattr(module, arguments.work)(plane, size, *shape)).items():
                values.setdefault(name, {}).setdefault(kind.name, []).append(value)
        finally:
            plane.stop()
    return {name: {side: statistics.median(each) for side, each in sides.items()} for name, sides in values.items()}


def run_inside(arguments: argparse.Namespace) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    by_size = {}
    print(f"{'size':>7}  {'':48}{'mk':>10}{'Kubernetes':>12}{'ratio':>8}")
    for size in arguments.sizes + arguments.mk_alone:
        figures = by_size[size] = measure(arguments, size)
        for name, sides in figures.items():
            ours, theirs = sides.get("mk", 0.0), sides.get("Kubernetes")
            compared = (f"{theirs:12.2f}" if theirs else "") + (f"{theirs / ours:8.1f}" if theirs and ours else "")
            print(f"{size:7}  {name:48}{ours:10.2f}{compared}", flush=True)
    if arguments.json:
        arguments.json.write_text(json.dumps(by_size, indent=1))
    if arguments.plot:
        arguments.plot.write_text(cluster_plot(by_size))


def main() -> int:
    arguments = parse()
    if arguments.inside:
        run_inside(arguments)
        return 0
    if os.geteuid() != 0 or not os.access(arguments.binary, os.X_OK):
        raise SystemExit(f"the benchmark needs root, and mk at {arguments.binary} (--binary names another)")
    if arguments.work in ("requests", "replicated") and shutil.which("wrk") is None:
        raise SystemExit("wrk is missing; as root: apt-get install wrk")
    if arguments.sizes:
        etcd_program()
    programs.install()
    return int(run.run_outside(arguments, __file__))


if __name__ == "__main__":
    sys.exit(main())
