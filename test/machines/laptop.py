#!/usr/bin/env python3
"""What a developer without sudo meets on a Debian 13 machine with Docker and Podman.

  sudo test/machines/laptop.py [--release FOLDER] [PART...]

Without a PART, all parts run. FOLDER (build/dist) is what packaging/build.sh made. Prints a line for each step with its time; the
last line is "N passed, N failed". Without KVM a run takes minutes, so it is run by hand and before a release.
"""

import argparse
import sys
from collections.abc import Callable
from pathlib import Path

import container_steps
import rootless_steps
from lab import ROOT, Story, as_user, enter_namespaces, make_machine
from machine import Machine

SYSTEM = "laptop"
PARTS: dict[str, Callable[[Machine, Story], None]] = {
    "rootless": rootless_steps.tell_of_rootless, "container": container_steps.tell_of_container,
    "compose": container_steps.tell_of_compose, "podman": container_steps.tell_of_podman}


def boot(machine: Machine) -> str:
    machine.make_disk()
    machine.start(memory_mb=2048)
    # The user stays logged in, as at a desktop.
    machine.run(as_user("sleep infinity") + " > /dev/null 2>&1 &")
    return machine.run(as_user("id; uname -r; systemctl --user is-active default.target; stat -fc %T /sys/fs/cgroup"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--release", type=Path, default=ROOT / "build" / "dist")
    parser.add_argument("parts", nargs="*", metavar="PART", help=", ".join(PARTS))
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error("there is no part " + ", ".join(unknown))
    enter_namespaces(SYSTEM)
    machine = make_machine("laptop", arguments.release, SYSTEM)
    story = Story()
    try:
        story.step("the machine boots, and the user logs in", lambda: boot(machine))
        for name in arguments.parts or PARTS:
            PARTS[name](machine, story)
    finally:
        machine.pull_the_plug()
    print(f"{story.passed} passed, {story.failed} failed")
    return 1 if story.failed else 0


if __name__ == "__main__":
    sys.exit(main())
