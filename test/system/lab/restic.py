"""The files of a backup destination, and restic as the judge of what they still hold."""

import hashlib
import os
import pathlib
import subprocess


def flip_bit(path):
    """A second call undoes it."""
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def largest_pack(repository):
    return max(repository.glob("data/*/*"), key=lambda each: each.stat().st_size)


def snapshots_of(repository):
    return {each.name[:8] for each in repository.glob("snapshots/*")}


def dump(program, destination, password, repository, snapshot, path):
    """The file's content as the manual reads it without mk, or None."""
    if not repository.startswith("site"):
        password = hashlib.sha256(f"{password}/{repository}".encode()).hexdigest()
    variables = {"RESTIC_REPOSITORY": str(pathlib.Path(destination, repository)), "RESTIC_PASSWORD": password}
    try:
        done = subprocess.run([program, "--no-cache", "--no-lock", "dump", snapshot, path], env=os.environ | variables,
                              capture_output=True, timeout=60, check=False)
    except subprocess.TimeoutExpired:  # restic 0.17 and later repeat a failed read for 15 minutes.
        return None
    return done.stdout if done.returncode == 0 else None
