"""The files of a backup destination, and restic as the judge of what they still hold."""

import hashlib
import os
import pathlib
import subprocess
import tempfile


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
    with tempfile.TemporaryFile() as output:
        with subprocess.Popen([program, "--no-cache", "--no-lock", "dump", snapshot, path], env=os.environ | variables,
                              stdout=output, stderr=subprocess.PIPE) as process:
            # restic would repeat a failed read for up to 15 minutes.
            if any(b"returned error, retrying" in line for line in process.stderr):
                process.kill()
        output.seek(0)
        return output.read() if process.returncode == 0 else None
