"""Backups and restores of 1 GB in 10,000 files and of 10 GB in 100,000, beside restic alone."""

import importlib
import json
import os
import pathlib
import shutil
import threading
import time
from collections.abc import Callable
from typing import Any

# The laboratory has no type annotations.
backups: Any = importlib.import_module("lab.backups")
ready_cluster: Any = importlib.import_module("cluster").ready_cluster
FILE_BYTES = 100_000
WRITER = "until [ -e /app/go ]; do sleep 1; done; while :; do head -c 100000 /dev/urandom >> /app/log; sleep 0.1; done"


def run(bench: Any) -> None:
    for files in (1000,) if bench.quick else (10_000, 100_000):
        measure(bench, files)
        bench.lab.end_hosts()


def timed(work: Callable[[], object]) -> float:
    os.sync()
    began = time.monotonic()
    work()
    os.sync()
    return time.monotonic() - began


def size_of(folder: pathlib.Path) -> int:
    return sum(each.stat().st_size for each in folder.rglob("*") if each.is_file())


class PeakMemory(threading.Thread):
    """The largest sum of the anonymous memory of a process and its children, in MiB."""

    def __init__(self, pid: int) -> None:
        super().__init__(daemon=True)
        self.process, self.peak, self.ended = pathlib.Path(f"/proc/{pid}"), 0.0, threading.Event()

    def run(self) -> None:
        while not self.ended.wait(0.2):
            try:
                children = [pid for each in self.process.glob("task/*/children") for pid in each.read_text().split()]
                texts = [pathlib.Path("/proc", pid, "status").read_text() for pid in [self.process.name, *children]]
            except OSError:  # a child has ended
                continue
            kib = sum(int(line.split()[1]) for text in texts for line in text.splitlines() if line.startswith("RssAnon"))
            self.peak = max(self.peak, kib / 1024)


def measure(bench: Any, files: int) -> None:
    folder = pathlib.Path(bench.lab.folder, f"backup-{files}")
    (folder / "mk").mkdir(parents=True)
    (folder / "mk/.mk-backup").touch()
    cluster = ready_cluster(bench, "backup", ["--backup-destination", str(folder / "mk"), "--backup-schedule-cron="])
    site = backups.BackupCase()
    site.run_app(cluster, "app", command=["sh", "-c", WRITER])
    site.back_up(cluster)  # creates the repositories, as `restic init` does below
    volume = site.path(cluster, "app")
    for number in range(files):
        (volume / str(number // 100)).mkdir(exist_ok=True)
        (volume / str(number // 100) / str(number)).write_bytes(os.urandom(FILE_BYTES))
    time.sleep(3)  # a file that has just changed counts as being written

    def command(*words: object) -> str:
        return str(cluster.host.run(*map(str, words), timeout=3600).stdout)

    def restic(*words: object) -> str:
        return command("env", "RESTIC_PASSWORD=x", f"HOME={folder}", "restic", "-q", "-r", folder / "alone", *words)

    def mk(*words: str) -> str:
        return command(cluster.mk, "backup", *words, "--data-dir", cluster.data, "--config", "/nonexistent")

    def add(name: str, unit: str, value: float) -> None:
        bench.report.add(f"backup, {files} files: {name}", unit, value)

    restic("init")
    alone = timed(lambda: restic("backup", volume)), timed(lambda: restic("restore", "latest", "-t", folder / "restored"))
    for name in ("restored", "alone"):
        shutil.rmtree(folder / name)
    memory = PeakMemory(cluster.server.find())
    memory.start()
    first = timed(lambda: mk("now"))
    before = size_of(folder / "mk/volumes")
    add("backup without a change", "s", timed(lambda: mk("now")))
    add("upload without a change", "kB", (size_of(folder / "mk/volumes") - before) / 1000)
    (volume / "go").touch()
    time.sleep(3)
    entries = json.loads(mk("now", "-o", "json"))["items"]
    add("pause of a pod that writes 1 MB/s", "s", max(each.get("pausedMilliseconds", 0) for each in entries) / 1000)
    # The restore comes last, because its claim is a new volume that the next backup would save.
    own = first, timed(lambda: mk("restore", "--claim", "app", "--as", "copy"))
    for name, seconds, reference in zip(("first backup", "restore"), own, alone, strict=True):
        add(name, "s", seconds)
        add(f"{name}, to restic alone", "times", seconds / reference)
    memory.ended.set()
    add("peak anonymous memory of mk and restic", "MiB", memory.peak)
    cluster.host.end()
    for path in (folder, cluster.data):
        shutil.rmtree(path)
