"""A root file system in memory, for a host whose mk may write and delete anywhere.

The machine's root is not mounted in such a host. Its programs are visible read-only, and so are the kernel's settings that no
namespace separates. This contains a mistaken path. It does not contain a program that remounts or creates devices on purpose.
"""

import os
import shutil
import stat
import subprocess

SOURCE = "disposable"  # of each tmpfs
PROGRAMS = ("/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/alternatives")
SETTINGS = ("/etc/ld.so.cache", "/etc/passwd", "/etc/group", "/etc/protocols", "/etc/os-release")
DEVICES = ("null", "zero", "full", "random", "urandom")
OF_THE_KERNEL = ("/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus", "/proc/fs")


def mount(*words):
    subprocess.run(["mount", "--no-mtab", *words], check=True)


def mounts_of(pid):
    """For each mount: the directory of its file system, its place, whether it is writable, its type and its source."""
    with open(f"/proc/{pid}/mountinfo", encoding="utf-8", errors="replace", newline="\n") as opened:
        lines = [line.split(" ") for line in opened]
    return [(words[3], words[4], words[5].startswith("rw"), *words[words.index("-", 6) + 1:][:2]) for words in lines]


def enter(folder, cgroup, *files):
    """For the first process of a new mount namespace. `folder` and the read-only `files` keep their paths."""
    root = folder + ".root"

    def bind(path, access, source=None):
        if os.path.isdir(path):
            os.makedirs(root + path, exist_ok=True)
        elif not os.path.exists(root + path):
            os.makedirs(os.path.dirname(root + path), exist_ok=True)
            os.mknod(root + path)
        mount("--bind", source or path, root + path)
        mount("-o", "remount,bind," + access, root + path)

    os.mkdir(root)
    mount("-t", "tmpfs", "-o", "mode=755,size=2g", SOURCE, root)
    for name in ("dev/shm", "etc", "proc", "root", "run/mount", "sys", "tmp", "var/lib", "var/log", "former"):
        os.makedirs(f"{root}/{name}")
    for path in filter(os.path.exists, PROGRAMS):
        if os.path.islink(path):
            os.symlink(os.readlink(path), root + path)
        else:
            bind(path, "ro")
    for path in filter(os.path.exists, SETTINGS):
        shutil.copy(path, root + path)
    for name in DEVICES:
        os.mknod(f"{root}/dev/{name}", stat.S_IFCHR, os.stat("/dev/" + name).st_rdev)
        os.chmod(f"{root}/dev/{name}", 0o666)
    for path in files:
        bind(path, "ro")
    bind(folder, "rw")
    mount("-t", "proc", "proc", root + "/proc")
    for path in filter(os.path.exists, OF_THE_KERNEL):
        bind(path, "ro", root + path)
    bind("/proc/sys/net", "rw", root + "/proc/sys/net")
    mount("-t", "sysfs", "-o", "ro", "sysfs", root + "/sys")
    mount("-t", "tmpfs", "-o", "mode=755", SOURCE, root + "/sys/fs/cgroup")
    for _, place, _, kind, _ in mounts_of("self"):
        if kind in ("cgroup", "cgroup2") and place.startswith("/sys/fs/cgroup"):
            make_cgroup(place, cgroup)
            bind(place, "ro")
            bind(place + cgroup, "rw")
    os.chdir(root)
    subprocess.run(["pivot_root", ".", "former"], check=True)
    subprocess.run(["umount", "--no-mtab", "--lazy", "/former"], check=True)
    os.rmdir("/former")


def make_cgroup(parent, cgroup):
    """Prepares the ancestors as mk would, for which they are read-only."""
    for name in cgroup.strip("/").split("/"):
        os.makedirs(f"{parent}/{name}", exist_ok=True)
        if os.path.exists("/sys/fs/cgroup/cgroup.controllers"):
            subprocess.run(r"sed 's/\w\+/+&/g' cgroup.controllers > cgroup.subtree_control", shell=True, cwd=parent, check=True)
        elif os.path.exists(parent + "/cpuset.cpus"):
            subprocess.run(["cp", "cpuset.cpus", "cpuset.mems", name], cwd=parent, check=True)
        parent += "/" + name


def verify(host):
    """Fails unless all that a process of the host can write by a path ends with the host."""
    for directory, place, is_writable, kind, source in mounts_of(host.first_pid):
        is_own = ((kind, source) == ("tmpfs", SOURCE) or (kind == "proc" and place in ("/proc", "/proc/sys/net"))
                  or (kind.startswith("cgroup") and directory.endswith(host.cgroup)))
        assert is_own or not is_writable, f"{place} ({kind} {source}) is writable"
    root = os.stat(f"/proc/{host.first_pid}/root").st_dev
    assert root != os.stat("/").st_dev
    ways_up = ("/", ".", "/proc/1/root", "/proc/1/cwd", "/usr", host.folder)
    reached = host.run("stat", "-c", "%d", *(each + "/.." * 32 for each in ways_up)).stdout.split()
    assert reached == [str(root)] * len(ways_up), reached
    assert host.run("find", "/dev", "-type", "b").stdout == ""
    assert host.run("find", "-L", "/proc/1/fd", "-mindepth", "1", "-maxdepth", "1", "!", "-type", "p").stdout == ""
