"""A cgroup that stands for a small machine: it holds a host's pods, and the programs that are started through it."""

import pathlib
import threading

ROOT = pathlib.Path("/sys/fs/cgroup")
UNIFIED = (ROOT / "cgroup.controllers").exists()
WEIGHT = 10  # times that of another cgroup or session, so that other work disturbs a measurement less


class SmallMachine:
    def __init__(self, cgroup: str, memory_bytes: int) -> None:
        """`cgroup` is the host's --root-cgroup, whose parent the laboratory removes. The limit includes the page cache."""
        self._memory, cpu, self._usage = (ROOT / ("" if UNIFIED else name) / cgroup.lstrip("/")
                                          for name in ("memory", "cpu", "cpuacct"))
        self._services = {each / "services" for each in (self._memory, cpu, self._usage)}
        for folder in self._services:
            folder.mkdir(parents=True, exist_ok=True)
        if UNIFIED:
            for folder in (ROOT, cpu.parent):
                (folder / "cgroup.subtree_control").write_text("+memory +cpu")
        (cpu.parent / ("cpu.weight" if UNIFIED else "cpu.shares")).write_text(str(WEIGHT * (100 if UNIFIED else 1024)))
        (self._memory / ("memory.max" if UNIFIED else "memory.limit_in_bytes")).write_text(str(memory_bytes))
        swap = self._memory / ("memory.swap.max" if UNIFIED else "memory.memsw.limit_in_bytes")
        if swap.exists():
            swap.write_text("0" if UNIFIED else str(memory_bytes))

    def enter(self, *words: object) -> list[str]:
        """The command that runs `words` on this machine."""
        moves = "".join(f"echo 0 > {each}/cgroup.procs; " for each in self._services)
        return ["sh", "-ec", moves + 'exec "$@"', "-", *map(str, words)]

    def processor_seconds(self) -> float:
        return read_processor_seconds(self._usage)

    def service_seconds(self) -> float:
        """The processor time of the programs, without that of the pods."""
        return read_processor_seconds(self._usage / "services")

    def service_pids(self) -> list[int]:
        return [int(each) for each in (self._usage / "services/cgroup.procs").read_text().split()]

    def anonymous_bytes(self) -> int:
        return read_counter(self._memory / "memory.stat", "anon" if UNIFIED else "total_rss")

    def oom_kills(self) -> int:
        files = [self._memory / "memory.events"] if UNIFIED else self._memory.rglob("memory.oom_control")
        return sum(read_counter(each, "oom_kill") for each in files)


class PeakMemory(threading.Thread):
    """Samples a machine's anonymous memory until finish()."""

    def __init__(self, machine: SmallMachine) -> None:
        super().__init__(daemon=True)
        self._machine, self._peak, self._ended = machine, 0, threading.Event()

    def run(self) -> None:
        while not self._ended.wait(0.2):
            self._peak = max(self._peak, self._machine.anonymous_bytes())

    def finish(self) -> float:
        """Returns the peak in MiB."""
        self._ended.set()
        return self._peak / (1 << 20)


def read_counter(file: pathlib.Path, name: str) -> int:
    return int(dict(line.split() for line in file.read_text().splitlines())[name])


def read_processor_seconds(cgroup: pathlib.Path) -> float:
    if UNIFIED:
        return read_counter(cgroup / "cpu.stat", "usage_usec") / 1e6
    return int((cgroup / "cpuacct.usage").read_text()) / 1e9
