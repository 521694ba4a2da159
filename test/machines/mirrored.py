#!/usr/bin/env python3
"""Mirrored volumes on Debian's DRBD, on two virtual machines whose disks lose their caches. As root, after packaging/build.sh:

  test/machines/mirrored.py                          all steps, and the seeds 0 to 49
  test/machines/mirrored.py grow power_cut 30-39     a step, the first seed of a kind of fault, and ten seeds
  test/machines/mirrored.py 0-49 --part 1/2 --name first

After each case, both copies must have every acknowledged row. A case that fails leaves its logs in
build/machines/drbd/NAME/failed, and the next one gets a new site. README.md has more.
"""

import argparse
import functools
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import comparison_steps
import disk_faults
import history_faults
import node_faults
import volume_steps
from hardware import HARDWARE, USUAL_HARDWARE
from lab import Story, enter_namespaces
from mirror_faults import KINDS, Fault
from pair import SYSTEM
from scenario import Site, read_site_arguments
from upgrade_step import upgrade


@dataclass(frozen=True)
class Case:
    name: str
    summary: str
    play: Callable[[Site], str | None]
    hardware: str
    disks: tuple[int, ...]
    needs_agents: bool

    def __str__(self) -> str:
        return f"{self.name} ({self.hardware}): {self.summary}"


def step(play: Callable[[Site], str | None], disks: tuple[int, ...] = (1, 2), needs_agents: bool = False) -> Case:
    return Case(play.__name__, play.__doc__ or "", play, USUAL_HARDWARE, disks, needs_agents)


def seeded(seed: int) -> Case:
    fault = Fault(seed)
    return Case(f"seed-{seed}", str(fault), fault.play, fault.hardware, fault.kind.disks, fault.kind.needs_agents)


STEPS = [
    step(volume_steps.lost_cache),
    step(comparison_steps.verify_busy),
    step(comparison_steps.cut_in_comparison),
    step(comparison_steps.disk_failure_in_comparison),
    step(comparison_steps.deadlock_while_connected),
    step(comparison_steps.damaged_secondary),
    step(comparison_steps.damaged_primary),
    step(comparison_steps.damaged_by_power_cut),
    step(disk_faults.moved_files),
    step(disk_faults.stale_image, disks=(2,)),
    step(comparison_steps.damaged_and_restored, needs_agents=True),
    step(volume_steps.keep_others_out),
    step(volume_steps.service_on_the_port),
    step(volume_steps.file_system_error),
    step(volume_steps.grow),
    step(volume_steps.grow_unused),
    step(node_faults.hung_node),
    step(volume_steps.restore_backup),
    step(volume_steps.undelete),
    step(volume_steps.delete_on_hung_node, needs_agents=True),
    step(volume_steps.lost_current_copy, disks=(2,)),
    step(volume_steps.left_over_copy),
    step(volume_steps.lost_copies, disks=(2,)),
    step(volume_steps.guestbook),
    step(volume_steps.convert),
    step(history_faults.server_image, needs_agents=True),
    step(history_faults.snapshot_before_third_node, needs_agents=True),
    step(upgrade, needs_agents=True),
]


def cases_named(word: str) -> list[Case]:
    named = {"steps": STEPS, **{case.name: [case] for case in STEPS},
             **{kind.strike.__name__: [seeded(seed)] for seed, kind in enumerate(KINDS)}}
    if seeds := re.fullmatch(r"(\d+)(?:-(\d+))?", word):
        return [seeded(seed) for seed in range(int(seeds[1]), int(seeds[2] or seeds[1]) + 1)]
    if word not in named:
        raise argparse.ArgumentTypeError(f"{word} is none of {', '.join(named)}")
    return named[word]


def read_part(word: str) -> tuple[int, int]:
    part, parts = map(int, word.split("/"))
    if not 1 <= part <= parts:
        raise argparse.ArgumentTypeError(f"there is no part {part} of {parts}")
    return part, parts


def choose(arguments: argparse.Namespace) -> list[Case]:
    """Cases with the same hardware follow each other, because they share a site."""
    cases = [replace(case, hardware=arguments.hardware or case.hardware) for named in arguments.cases for case in named]
    cases.sort(key=lambda case: list(HARDWARE).index(case.hardware))
    part, parts = arguments.part
    return cases[len(cases) * (part - 1) // parts:len(cases) * part // parts]


def obstacle(case: Case, arguments: argparse.Namespace) -> str:
    if case.play is upgrade and not arguments.earlier:
        return "it needs --earlier"
    if case.needs_agents and arguments.servers:
        return "it needs the server on this host"
    return "" if HARDWARE[case.hardware].disks in case.disks else "it needs another number of disks"


def play(site: Site, case: Case) -> str:
    return f"{(case.play(site) or '').strip()}\n{site.check()}"


def run(site: Site, cases: list[Case], earlier: Path | None) -> list[str]:
    """Returns the names of the cases that have failed."""
    story, installed, failed = Story(), "", []
    for case in cases:
        executable = earlier if case.play is upgrade else None
        if installed != case.hardware or executable:
            installed = case.hardware
            story.step(f"a new site ({installed})", functools.partial(site.install, installed, executable))
        story.step(str(case), functools.partial(play, site, case))
        if story.failed:
            logs = site.pair.folder / "failed" / case.name
            site.pair.save_logs(logs)
            print(f"        The logs are in {logs}.", flush=True)
            failed.append(case.name)
            story.failed, installed = 0, ""
    return failed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", type=cases_named, default=[STEPS, cases_named("0-49")], metavar="CASE",
                        help="a step, `steps`, a kind of fault, a seed, or a range of seeds")
    parser.add_argument("--part", type=read_part, default=(1, 1), metavar="N/M", help="run only this share of the cases")
    parser.add_argument("--earlier", type=Path, metavar="FILE", help="the executable with which the step `upgrade` begins")
    parser.add_argument("--list", action="store_true", help="print the cases, and run none")
    arguments = read_site_arguments(parser, "mirrored")
    chosen = choose(arguments)
    if arguments.list:
        print(*chosen, sep="\n")
        return 0
    enter_namespaces(SYSTEM)
    cases = []
    for case in chosen:
        if reason := obstacle(case, arguments):
            print(f"NOT RUN, because {reason}: {case}")
        else:
            cases.append(case)
    if not cases:
        parser.error("no case can run")
    site = Site(arguments)
    try:
        failed = run(site, cases, arguments.earlier)
    finally:
        site.pair.switch_off()
    if failed:
        print("These cases have failed:", *failed)
    print(f"{len(cases) - len(failed)} passed, {len(failed)} failed"
          + (f", {len(chosen) - len(cases)} not run" if chosen != cases else ""))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
