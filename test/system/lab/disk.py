"""mk removes images below 15 % of free disk space and evicts pods below 5 %, however large the disk is."""

import contextlib
import glob
import os
import pathlib
import shutil

from lab.host import run

FREE_SHARE_MIN = 0.15
WRITTEN_BYTES_MAX = 10 << 30  # by all laboratories of a run
OWN_DISK_BYTES = 64 << 30


@contextlib.contextmanager
def roomy_disk(folder):
    """Inside a laboratory: a sparse file becomes the disk of `folder` if the machine's may get too full, or is an overlay."""
    usage = shutil.disk_usage(folder)
    is_overlay = run("stat", "--file-system", "--format=%T", folder).stdout.strip() == "overlayfs"
    if not is_overlay and usage.free - WRITTEN_BYTES_MAX > FREE_SHARE_MIN * usage.total:
        yield
        return
    covered = os.open(folder, os.O_RDONLY)
    image = os.path.join(folder, "disk.img")
    run("truncate", "--size", str(OWN_DISK_BYTES), image)
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init,lazy_journal_init", image)
    run("mount", "-o", "loop,discard,noinit_itable", image, folder)
    try:
        yield
    finally:
        for log in glob.glob("*/*.log", root_dir=folder):  # The runner does not see the mount.
            copy = pathlib.Path(f"/proc/self/fd/{covered}", log)
            copy.parent.mkdir(exist_ok=True)
            shutil.copy(os.path.join(folder, log), copy)
        os.close(covered)
