"""A machine with mk as its service, a disk that can fill or fail, a clock that can jump, and a packet filter."""

import os
import shutil
import signal
import time
from pathlib import Path

from clock import Clock
from lab.cluster import PORT, Cluster
from lab.host import run
from lab.preload import build_preload
from lab.supervised import Supervised
from lab.wait import BUSY, eventually

PEER_PORT = 2380
DISK_MEBIBYTES = 256
FLAGS = ["--disable", "coredns,gateway,local-storage,servicelb", "--disable-helm-controller",
         "--service-cidr", "10.43.0.0/27", "--service-node-port-range", "30000-30011"]


def kill(process):
    """Also ends a paused process. Returns whether it has ended."""
    process.signal(signal.SIGKILL)
    process.resume()
    return not process.running()


class Machine(Cluster, Supervised):
    """`role` is "server", "witness" or "agent". mk runs whenever nothing holds it."""

    def __init__(self, lab, role):
        Cluster.__init__(self, lab, role)
        Supervised.__init__(self)
        self.role, self.name, self.address = role, self.host.name, self.host.address
        self.clock = Clock(self.host.folder)
        self.files = Path(self.data, "server")
        self.disk_fault = Path(self.host.folder, "disk.fault")
        self.membership = "none"  # or "member", or "undecided" while the machine joins or is being removed
        self.leaving = False  # the operator has asked for its removal, or a recovery has left it out
        self.holds = {"not installed"}  # why mk must stay stopped
        self.faults = []  # why the machine is not healthy although mk may run
        self.damaged = False  # its files were damaged in this round
        self.lost_link = False  # an agent lost its connections in this round, and no server could tell it
        self.dropped = []  # (machine, iptables match) for packets that do not arrive
        self.free_bytes = None  # set while another program keeps the disk full
        self.starts, self.unexpected_exits = 0, []
        if role != "agent":
            self.files.mkdir(parents=True, mode=0o700)
            run("mount", "-t", "tmpfs", "-o", f"size={DISK_MEBIBYTES}m,mode=700", "disk", str(self.files))
            self.host.reboot(lab)  # a host has the mounts that the laboratory had when it booted

    def __repr__(self):
        return self.name

    @property
    def healthy(self):
        return self.membership == "member" and not self.holds and not self.faults and not self.damaged

    @property
    def in_use(self):
        """Whether clients try it."""
        return self.role == "server" and self.membership != "none" and not self.holds

    @property
    def previous_release(self):
        return self.mk != self.lab.mk

    @property
    def pid(self):
        with self._lock:
            return self.server.pid if self.server and self.server.running() else None

    def launch(self):
        self.begin()
        self.starts += 1
        self.server.find()

    def has_started(self):
        return ": mk started" in self.own_log()

    def configure(self, through=None, token=None):
        self.flags = list(FLAGS) if self.role == "server" else []
        if through:
            self.flags += ["--join", f"https://{through.host.at(PORT)}"]
        if token:
            Path(self.host.folder, "token").touch(mode=0o600)
            Path(self.host.folder, "token").write_text(token)
            self.flags += ["--token-file", self.host.folder + "/token"]

    def server_words(self):
        if self.role == "agent":
            return [self.mk, "agent", *self.node_flags(self.host, self.data), "--gateway", "off", *self.flags]
        if self.role == "witness":
            return [self.mk, "server", "--witness", "--data-dir", self.data, "--config", "/dev/null", *self.flags]
        return super().server_words()

    def environment(self):
        disk = build_preload(self.lab.folder, os.path.join(os.path.dirname(__file__), "disk.cc"))
        return dict(self.clock.environment(), LD_PRELOAD=f"{self.clock.library} {disk}", MK_DISK_FAULT=str(self.disk_fault))

    def command(self, *words, check=True):
        return self.host.run(self.mk, *words, "--data-dir", self.data, "--config", "/dev/null", check=check)

    def restart_with(self, mk):
        self.hold("upgrade", orderly=True)
        self.mk = mk
        self.release("upgrade")

    def hold(self, reason, orderly=False):
        with self._lock:
            self.holds.add(reason)
            process, self.server = self.server, None
        if process and orderly and not self.faults:
            process.stop(30 * BUSY)
        elif process:
            eventually(lambda: kill(process), 30, f"the end of mk on {self}")

    def release(self, reason):
        with self._lock:
            self.holds.discard(reason)
            if not self.holds and not self.server:
                self._start_process()

    def supervise(self):
        """One step of the service manager, and of the program that fills the disk."""
        with self._lock:
            self._fill()
            super().supervise()

    def note_exit(self, code):
        if self.healthy or code not in (0, 1):
            self.unexpected_exits.append(code)

    def _fill(self):
        if self.free_bytes is not None:
            assert os.path.ismount(self.files)  # never fill the disk of the real machine
            space = os.statvfs(self.files)
            if (excess := space.f_bavail * space.f_frsize - self.free_bytes) > 0:
                run("fallocate", "-l", str(excess), str(self.files / f"filler-{time.monotonic_ns()}"), check=False)

    def fill_disk(self, free_bytes):
        """None frees the space again."""
        with self._lock:
            self.free_bytes = free_bytes
            for path in self.files.glob("filler-*"):
                path.unlink()
            self._fill()

    def filter_packets(self):
        rules = "".join(f"-A PREROUTING -s {each.address} {match} -j DROP\n" for each, match in self.dropped)
        Path(self.host.folder, "filter").write_text(f"*raw\n{rules}COMMIT\n")
        self.host.run("iptables-restore", self.host.folder + "/filter")
        assert self.host.run("iptables", "-w", "-t", "raw", "-S").stdout.count("DROP") == len(self.dropped)

    def power_off(self, reason):
        self.host.unplug()
        self.hold(reason)
        with self._lock:
            self.host.reboot(self.lab, plugged=False)

    def power_on(self, reason):
        self.filter_packets()
        self.host.plug()
        self.release(reason)

    def erase_server_state(self):
        for path in list(self.files.iterdir()):
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def end(self):
        self.host.end()
        if os.path.ismount(self.files):
            run("umount", "--lazy", str(self.files))
