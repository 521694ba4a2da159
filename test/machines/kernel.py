#!/usr/bin/env python3
"""Runs system tests and unit tests on the kernel of Debian 12, for what the host's lacks: WireGuard, AppArmor, NFS, cgroup v2.

  sudo test/machines/kernel.py [--mk build/dev/mk] WORD...
  sudo test/machines/kernel.py --unit build/dev/src/podnetwork/podnetwork_test PATTERN...

The programs run in a whole virtual machine (make_image.sh) with the libraries that they have here. Without KVM it is many times
slower than this one, and the tests are given as much longer. The exit code is that of the tests.
"""

import argparse
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from lab import IMAGES, ROOT, USUAL, WEB, WEB_PORT, Story, enter_namespaces, serve
from machine import CommandFailed, Machine

PREPARED = "prepared"  # what QEMU calls the saved machine
PACKAGES = ("runc iptables iproute2 nftables conntrack python3 busybox-static redis-server curl procps apparmor crun "
            "nfs-common nfs-ganesha nfs-ganesha-vfs xfsprogs restic")
PREPARE = (f"set -o pipefail; apt-get -o Acquire::Check-Valid-Until=false update > /dev/null; "
           f"DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends {PACKAGES} 2>&1 | tail -3")


def pack(program: Path) -> None:
    """What the machine gets: the tests, the program and its libraries."""
    folder = IMAGES / "kernel" / "work"
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "lib").mkdir(parents=True)
    subprocess.run(["strip", "-o", str(folder / program.name), str(program)], check=True)
    listed = subprocess.run(["ldd", str(program)], check=False, capture_output=True, text=True).stdout  # fails if it is static
    for path in re.findall(r"=> (/\S+)", listed):
        if not re.search(r"/lib(c|m)\.so", path):
            shutil.copy(path, folder / "lib")
    for name in ("test/system", "scripts", "examples", "include", "src/api/data"):
        shutil.copytree(ROOT / name, folder / name, ignore=shutil.ignore_patterns("__pycache__", "node_modules"))
    (IMAGES / "web").mkdir(exist_ok=True)
    subprocess.run(["tar", "-C", str(folder), "-czf", str(IMAGES / "web/work.tgz"), "."], check=True)


def prepare(machine: Machine, story: Story) -> None:
    """Once: a machine with what tests need of Debian, saved."""
    def boot() -> str:
        machine.make_disk()
        machine.start(memory_mb=2048, cpus=2)
        return machine.run("uname -r")

    mark = machine.folder / "saved"
    if mark.exists() and mark.read_text() == PACKAGES:
        return
    story.step("the machine boots", boot)
    story.step("it gets what tests need", lambda: machine.run(PREPARE, 3600))
    story.step("it is saved", lambda: machine.switch(f"savevm {PREPARED}"))
    machine.pull_the_plug()
    if not story.failed:
        mark.write_text(PACKAGES)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mk", type=Path, default=ROOT / "build/dev/mk")
    parser.add_argument("--unit", type=Path, help="a program of unit tests")
    parser.add_argument("words", nargs="+", metavar="WORD")
    arguments = parser.parse_args()
    enter_namespaces()
    pack(arguments.unit or arguments.mk)
    packages = IMAGES / "web/packages"
    packages.unlink(missing_ok=True)
    packages.symlink_to(IMAGES / USUAL / "packages")
    serve(IMAGES / "web")
    machine = Machine(IMAGES / USUAL, IMAGES / USUAL / "kernel", {WEB: WEB_PORT})
    story = Story()
    command = f"./{arguments.unit.name}" if arguments.unit else f"python3 test/system/run.py --jobs 1 --mk ./{arguments.mk.name}"
    words = " ".join(map(shlex.quote, arguments.words))
    try:
        prepare(machine, story)
        story.step("the machine", lambda: machine.start(saved=PREPARED, memory_mb=2048, cpus=2))
        story.step("the tests are there", lambda: machine.run(
            "mkdir -p /work && cd /work && curl -sf http://10.0.2.100/work.tgz | tar xz"))
        story.step("it has swap", lambda: machine.run("fallocate -l 256M /swap && mkswap -q /swap && swapon /swap"))
        story.step("they run", lambda: machine.run(  # which the console's log shows meanwhile
            "set -o pipefail; cd /work; export MK_TEST_BUSY=20 LD_LIBRARY_PATH=/work/lib; "
            f"{command} {words} 2>&1 | tee /dev/console", 3600))
    finally:
        machine.pull_the_plug()
    return 1 if story.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CommandFailed as error:
        sys.exit(str(error))
