"""A host: network, mount, UTS, IPC and PID namespaces of its own, and a leg in the laboratory's LAN.

Ending a host's first process is like pulling its plug: every process, mount and interface in it is gone at once.
"""

import contextlib
import glob
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys

from lab import disposable_root
from lab.wait import BUSY, eventually

INIT = os.path.join(os.path.dirname(__file__), "host_init.py")


def run(*words, check=True, timeout=60, environment=None):
    done = subprocess.run(words, capture_output=True, text=True, timeout=timeout * BUSY, check=False, env=environment)
    if check and done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)}: exit {done.returncode}: {done.stdout}{done.stderr}")
    return done


class Host:
    def __init__(self, lab, name, slot):
        self.name, self.folder, self.slot = name, os.path.join(lab.folder, name), slot
        self.address, self.address6 = f"{lab.NETWORK}.{10 + slot}", f"{lab.NETWORK6}{10 + slot}"
        self.addresses = [self.address]  # its node's
        self.cgroup = f"/{lab.cgroup}/{name}"
        self._leg, self._mac = f"{lab.BRIDGE}{slot}", f"02:00:00:00:01:{slot:02x}"  # a reboot keeps both
        self._processes = []
        os.makedirs(self.folder, exist_ok=True)
        open(os.path.join(self.folder, "config.yaml"), "a", encoding="utf-8").close()  # a new node needs the file that it is given
        self._boot(lab)

    def _boot(self, lab, plugged=True, root=(), **streams):
        self._init = subprocess.Popen(
            ["unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc",
             "--propagation", "private", sys.executable, "-BS", INIT, self.name, lab.resolv_conf, *root],
            stdout=subprocess.PIPE, **streams)
        if (said := self._init.stdout.readline()) != b"ready\n":
            raise RuntimeError(f"cannot make namespaces for host {self.name}: {said.decode()}")
        self._pid = children(self._init.pid)[0]
        self._connect(lab, plugged)
        if os.environ.get("MK_PREFER_BUNDLED_BIN"):
            self.prepare_for_crun()

    def reboot(self, lab, plugged=True):
        """Only files remain: processes, mounts, interfaces and rules are gone, and the boot id is new."""
        run("ip", "link", "delete", self._leg)
        for process in self._processes:
            process.kill()
        first = os.pidfd_open(self._pid)
        self.end()
        select.select([first], [], [], 30 * BUSY)  # the first process ends after all others
        os.close(first)
        self._boot(lab, plugged)
        self.run("sh", "-c", "cd /proc/sys/kernel/random; cat uuid > /run/boot_id; mount --bind /run/boot_id boot_id")

    def _connect(self, lab, plugged):
        run("ip", "link", "add", self._leg, "type", "veth", "peer", "name", "eth0", "address", self._mac, "netns", str(self._pid))
        run("ip", "link", "set", self._leg, "master", lab.BRIDGE, "up" if plugged else "down")
        for words in (("addr", "add", self.address + "/24", "dev", "eth0"), ("link", "set", "eth0", "up"),
                      ("link", "set", "lo", "up"), ("route", "add", "default", "via", lab.NETWORK + ".1"),
                      ("addr", "add", self.address6 + "/64", "dev", "eth0", "nodad"),
                      ("route", "add", "default", "via", lab.NETWORK6 + "1")):
            run("nsenter", "-t", str(self._pid), "-n", "ip", *words)

    def keep(self, families):
        """Has addresses of "4", "6" or "46" alone; the first is what others know it by."""
        known = {"4": self.address, "6": self.address6}
        self.addresses = [known[each] for each in families]
        self.address = self.addresses[0]
        if "4" not in families:
            self.run("ip", "-4", "addr", "flush", "dev", "eth0")

    def at(self, port):
        """As URLs have it."""
        return f"[{self.address}]:{port}" if ":" in self.address else f"{self.address}:{port}"

    @property
    def first_pid(self):
        """Of the host's first process, as the laboratory sees it; all others of the host descend from it."""
        return self._pid

    def enter(self, *words):
        return ["nsenter", "-t", str(self._pid), "-n", "-m", "-u", "-i", "-p", "--", *words]

    def run(self, *words, **options):
        return run(*self.enter(*words), **options)

    def start(self, log, *words, environment=None):
        """A process on this host; its output goes to `log`."""
        with open(log, "ab") as out:
            process = self._track(subprocess.Popen(self.enter(*words), stdout=out, stderr=out, stdin=subprocess.DEVNULL,
                                                   env=environment))
        self._processes.append(process)
        return process

    def _track(self, entered):
        return Process(entered)

    def running(self):
        return self._init.poll() is None

    def api_flags(self):
        return ["--advertise-address", self.address]

    def prepare_for_crun(self):
        """It takes a tree of cgroup v2 beside those of v1 only if that has no controllers; mk uses none of them."""
        self.run("umount", "/sys/fs/cgroup/unified", check=False)

    def hide(self, *programs):
        """This host has them no more; what they are links to neither."""
        for path in filter(None, map(shutil.which, programs)):
            self.run("mount", "--bind", "/dev/null", os.path.realpath(path))

    def unplug(self):
        """Cuts the host off the LAN."""
        run("ip", "link", "set", self._leg, "down")

    def plug(self):
        run("ip", "link", "set", self._leg, "up")

    def end(self):
        """The kernel kills the processes after `unshare` has ended, and until then they still write files."""
        namespace = mount_namespace(f"/proc/{self._pid}") if self.running() else None
        for process in self._processes:
            process.forget()
        if self._init.poll() is None:
            self._init.kill()
        self._init.wait()
        self._init.stdout.close()
        if namespace:
            with contextlib.suppress(AssertionError):  # A process that waits for a hung device writes nothing.
                eventually(lambda: namespace not in map(mount_namespace, glob.glob("/proc/[0-9]*/task/*")), 5)


class DisposableHost(Host):
    """Its root and its folder are in memory, and it can write no file of the machine (disposable_root.py). It boots once."""

    def _boot(self, lab, plugged=True):
        disposable_root.mount("-t", "tmpfs", "-o", "mode=755,size=4g", disposable_root.SOURCE, self.folder)
        os.mknod(os.path.join(self.folder, "config.yaml"))
        # /proc/1/fd would lead to the runner's streams, which may be files of the machine.
        super()._boot(lab, plugged, (self.folder, self.cgroup, lab.mk, lab.images(), lab.resolv_conf),
                      stdin=subprocess.PIPE, stderr=subprocess.STDOUT)
        self._init.stdin.close()
        self.root = f"/proc/{self._pid}/root"
        disposable_root.verify(self)

    def start(self, log, *words, environment=None):
        """The process gets the host's own /dev/null."""
        return super().start(log, "sh", "-c", 'exec "$@" < /dev/null', "sh", *words, environment=environment)

    def end(self):
        """Only the logs remain."""
        super().end()
        if os.path.ismount(self.folder):
            logs = {path: path.read_bytes() for path in pathlib.Path(self.folder).glob("*.log") if not path.is_symlink()}
            run("umount", "--lazy", self.folder)
            for path, text in logs.items():
                path.write_bytes(text)


class Process:
    """A program that nsenter started: `pid` is the program's, as the laboratory sees it."""

    def __init__(self, entered):
        self._entered = entered
        self.pid = None

    def find(self):
        if self.pid is None and self.running():
            self.pid = eventually(lambda: children(self._entered.pid) if self.running() else [None], 5, "the started process")[0]
        return self.pid

    def running(self):
        return self._entered.poll() is None

    @property
    def exit_code(self):
        return self._entered.poll()

    def signal(self, number):
        if self.running() and self.find():
            with contextlib.suppress(ProcessLookupError):  # it has just ended
                os.kill(self.pid, number)

    def kill(self):
        """kill -9, and wait until it is gone."""
        self.signal(signal.SIGKILL)
        self._entered.wait(30)

    def pause(self):
        self.signal(signal.SIGSTOP)

    def resume(self):
        """nsenter stops with the program it started, and has to wake up first."""
        self._entered.send_signal(signal.SIGCONT)
        self.signal(signal.SIGCONT)

    def stop(self, seconds=30):
        self.signal(signal.SIGTERM)
        return self.wait(seconds)

    def wait(self, seconds=30):
        return self._entered.wait(seconds)

    def forget(self):
        if self._entered.poll() is None:
            self._entered.kill()
        self._entered.wait()


def mount_namespace(task):
    """None for a task that has ended, also if it is still a zombie."""
    try:
        return os.readlink(task + "/ns/mnt")
    except OSError:
        return None


def children(pid):
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as opened:
        return [int(word) for word in opened.read().split()]
