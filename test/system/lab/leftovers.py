"""What a laboratory leaves that goes with no namespace: cgroups, loop devices, its folder."""

import fcntl
import glob
import os
import shutil
import subprocess
import tempfile

from lab.cgroups import remove_cgroups

PLACE = "/var/tmp/mklab-"


def make_folder():
    """A new laboratory's folder, and the file descriptor that marks it as in use until it is closed."""
    while True:
        folder = tempfile.mkdtemp(prefix=os.path.basename(PLACE), dir=os.path.dirname(PLACE))
        os.chmod(folder, 0o755)
        if (mark := claim(folder)) is not None:  # else a run that begins right now took it for abandoned
            return folder, mark


def claim(folder):
    """None if another process has it, or it is gone."""
    try:
        mark = os.open(folder, os.O_RDONLY)
    except FileNotFoundError:
        return None
    try:
        fcntl.flock(mark, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return mark
    except BlockingIOError:
        os.close(mark)
        return None


def remove_leftovers(folder, keep_files=False):
    """Of the laboratory in this folder, whose processes have ended or are just ending."""
    remove_cgroups(os.path.basename(folder))
    for path in glob.glob("/sys/block/loop*/loop/backing_file"):
        try:
            with open(path, encoding="utf-8") as opened:
                ours = opened.read().startswith(folder + "/")
        except OSError:  # it was just detached
            continue
        if ours:
            subprocess.run(["losetup", "--detach", "/dev/" + path.split("/")[3]], check=False)
    if not keep_files:
        shutil.rmtree(folder, ignore_errors=True)


def remove_abandoned():
    """Of runs whose runner was killed before it could tidy up, or was to keep its files."""
    for folder in glob.glob(PLACE + "*"):
        if os.access(folder, os.W_OK) and (mark := claim(folder)) is not None:
            remove_leftovers(folder)
            os.close(mark)
