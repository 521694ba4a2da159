"""Reads a copy on this host, as a power cut would leave it. Neither mk nor the machine takes part."""

import re
import subprocess
from pathlib import Path

from pair import require
from resumed_pair import ResumedPair
from rows import CLAIM

BLOCK_BYTES = 4096
ROWS_FILE = "/data/appendonlydir/appendonly.aof.1.incr.aof"


def directory_of(pair: ResumedPair, node: str) -> str:
    """The directory of the node's copy, on its machine."""
    record = pair.record(CLAIM)
    return f"/data/.mirrored/{record['name']}_{record['slot']}_{record['copies'][node]['id']}"


def read_file(pair: ResumedPair, node: str, pattern: str = "data.img") -> bytes:
    """Returns a file from the directory of the node's copy."""
    disk, mount = pair.machines[node].folder / "inspected.img", pair.machines[node].folder / "inspected"
    directory = mount / Path(directory_of(pair, node)).relative_to("/data" if pair.hardware.disks == 2 else "/")
    mount.mkdir(exist_ok=True)
    pair.disk_of_copies(node).copy_to(disk)
    subprocess.run(["mount", "-t", pair.hardware.file_system, "-o", "loop", disk, mount], check=True)
    try:
        files = list(directory.glob(pattern))
        require(len(files) == 1, f"the disk of {node} has {len(files)} files {directory.name}/{pattern}")
        return files[0].read_bytes()
    finally:
        disk.unlink()
        subprocess.run(["umount", "--lazy", mount], check=True)  # A new child of another thread may have the file open.


def rows_in(image: bytes, scratch: Path) -> set[int]:
    """Replays the journal, requires a sound file system, and returns the rows in the log of Redis."""
    scratch.write_bytes(image)
    for options in (["-p", "-E", "journal_only"], ["-fn"]):
        done = subprocess.run(["e2fsck", *options, scratch], capture_output=True, text=True, check=False)
        require(done.returncode < 4, f"the file system in {scratch} is damaged:\n{done.stdout[:2000]}{done.stderr}")
    log = subprocess.run(["debugfs", "-R", f"cat {ROWS_FILE}", scratch], capture_output=True, check=True).stdout
    scratch.unlink()
    return {int(row) for row in re.findall(rb"\nrows\r\n\$\d+\r\n(\d+)\r\n", log)}


def differing_blocks(first: bytes, second: bytes) -> list[int]:
    starts = range(0, max(len(first), len(second)), BLOCK_BYTES)
    return [at // BLOCK_BYTES for at in starts if first[at:at + BLOCK_BYTES] != second[at:at + BLOCK_BYTES]]
