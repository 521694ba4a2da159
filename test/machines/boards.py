#!/usr/bin/env python3
"""Boots a bare machine of each processor that a release is for, and runs a pod on it.

  sudo test/machines/boards.py [--release FOLDER] [amd64] [arm64] [arm]

Each has a kernel of Debian 12 with its modules, a busybox, the files that the release's installer writes for such a machine,
and nothing else: no package, no service manager, no shared library. FOLDER (build/dist) is what `packaging/build.sh URL` made.
QEMU emulates other processors, and one machine takes some minutes. The last line is "N passed, N failed"; the console's log
stays in build/machines/boards.
"""

import argparse
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "build" / "machines" / "boards"
SECONDS = 1500
APPLETS = ["sh", "httpd", "mkdir", "sleep", "uname", "wget"]
IMAGE = "registry.example/board:1"

sys.path.insert(0, str(ROOT / "scripts/lib"))
from oci_image import Image, Layer, write_tarball  # noqa: E402 (its folder is named above)


@dataclass
class Board:
    debian: str  # what Debian calls the processor
    kernel: str
    qemu: list[str]
    console: str


BOARDS = {
    "amd64": Board("amd64", "linux-image-amd64", ["qemu-system-x86_64", "-machine", "q35", "-cpu", "Westmere"], "ttyS0"),
    "arm64": Board("arm64", "linux-image-arm64", ["qemu-system-aarch64", "-machine", "virt", "-cpu", "cortex-a72"], "ttyAMA0"),
    "arm": Board("armhf", "linux-image-armmp-lpae", ["qemu-system-arm", "-machine", "virt", "-cpu", "cortex-a15"], "ttyAMA0"),
}

# Modules that pods, Services and QEMU's devices need; a whole kernel would take minutes to unpack.
MODULES = ["kernel/arch", "kernel/crypto", "kernel/lib", "kernel/fs/overlayfs", "kernel/drivers/virtio", "kernel/net/802",
           "kernel/net/bridge", "kernel/net/core", "kernel/net/ipv4", "kernel/net/ipv6", "kernel/net/llc", "kernel/net/netfilter",
           "kernel/drivers/net/veth.ko", "kernel/drivers/net/virtio_net.ko", "kernel/drivers/net/net_failover.ko",
           "kernel/drivers/net/vxlan", "kernel/drivers/net/dummy.ko"]

# From the memory that the kernel unpacked it into to one where containers can have a root of their own.
INIT = """#!/bin/busybox sh
/bin/busybox mkdir -p /new
/bin/busybox mount -t tmpfs -o size=80% none /new
for each in /*; do [ "$each" = /new ] || /bin/busybox cp -a "$each" /new/; done
exec /bin/busybox switch_root /new /boot.sh
"""

BOOT = """#!/bin/sh
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root KUBECONFIG=/etc/mk/mk.yaml
mkdir -p /proc /sys /dev /run /tmp /root /var/log
mount -t proc none /proc; mount -t sysfs none /sys; mount -t devtmpfs none /dev
mkdir -p /dev/pts; mount -t devpts none /dev/pts
mount -t cgroup2 none /sys/fs/cgroup
modprobe -a virtio_pci virtio_net; ip link set lo up; ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0; ip route add default via 10.0.2.2
hostname board

try() {
  name=$1; shift
  if said=$("$@" 2>&1); then word=ok; else word=FAIL; fi
  echo "board: [$(cut -d. -f1 /proc/uptime) s] $word $name"
  echo "$said" | tail -n 25 | sed 's/^/board:         /'
  [ $word = ok ] || { tail -n 25 /var/log/mk.log | sed 's/^/board:         /'; end; }
}
until_true() {
  n=0
  until "$@" > /tmp/said 2>&1; do n=$((n+1)); [ $n -lt 300 ] || { cat /tmp/said; return 1; }; sleep 1; done
  cat /tmp/said
}
end() { echo "board: end"; sync; sleep 1; poweroff -f; }
node_is_ready() { kubectl get nodes -o wide | grep -w Ready; }
pod_runs() { kubectl get pods -o wide | grep -w Running; }
service_answers() { wget -q -O - "http://$(kubectl get service web -o 'jsonpath={.spec.clusterIP}')/machine"; }
memory() { free -m | sed -n 2p; grep -h VmRSS /proc/$(grep -lx mk /proc/[0-9]*/comm | cut -d/ -f3 | sed -n 1p)/status; }

try "the machine" uname -a
try "mk version" mk version
try "mk check" mk check
echo 1 > /proc/sys/kernel/print-fatal-signals  # where it was, into the kernel's log
(mk server > /var/log/mk.log 2>&1; echo "mk ended with $?" >> /var/log/mk.log; busybox dmesg | tail -n 16 >> /var/log/mk.log) &
try "the node is Ready" until_true node_is_ready
try "an image is imported" mk images import /board.tar
try "a pod is made" kubectl run web --image=@IMAGE@ --port=80
try "it runs" until_true pod_runs
try "a Service leads to it" kubectl expose pod web --port=80
try "the Service answers" until_true service_answers
try "the pod finds the Service by its name" kubectl exec web -- /bin/wget -q -O - http://web/machine
try "the pod's log" kubectl logs web
try "what it takes" memory
end
"""


def run(*words: str | Path, folder: Path = ROOT, **variables: str) -> str:
    return subprocess.run(words, cwd=folder, env=os.environ | variables, check=True, stdout=subprocess.PIPE, text=True).stdout


def unpack_packages(board: Board, folder: Path) -> Path:
    """The newest kernel and busybox of Debian, unpacked."""
    variables = {"APT_CONFIG": str(ROOT / "build" / f"packages-{board.debian}" / "apt.conf")}
    depends = run("apt-cache", "depends", "--important", board.kernel, **variables)
    kernel = next(line.split()[-1] for line in depends.splitlines() if "Depends: linux-image-" in line)
    run("apt-get", "-q", "download", kernel, "busybox-static", folder=folder, **variables)
    unpacked = folder / "packages"
    for package in folder.glob("*.deb"):
        run("dpkg-deb", "-x", package, unpacked)
    return unpacked


def copy_modules(unpacked: Path, root: Path) -> None:
    source = next((unpacked / "lib/modules").iterdir())
    target = root / "lib/modules" / source.name
    for name in MODULES:
        if (source / name).is_dir():
            shutil.copytree(source / name, target / name)
        elif (source / name).exists():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source / name, target / name)
    for name in ("modules.builtin", "modules.order", "modules.builtin.modinfo"):
        shutil.copy(source / name, target)
    run("depmod", "-b", root, source.name)


def write_program(path: Path, text: str) -> None:
    path.write_text(text, encoding="utf-8")
    path.chmod(0o755)


def make_image(path: Path, busybox: Path, architecture: str) -> None:
    layer = Layer()
    layer.file("/bin/busybox", str(busybox), 0o755)
    for applet in APPLETS:
        layer.symlink("/bin/" + applet, "busybox")
    layer.directory("/tmp", 0o1777)
    script = "mkdir -p /tmp/web; uname -m > /tmp/web/machine; echo serving; exec httpd -f -v -p 80 -h /tmp/web"
    config = {"Cmd": ["/bin/sh", "-c", script], "Env": ["PATH=/bin"]}
    write_tarball(str(path), [Image(IMAGE, [layer], config, architecture)])


def make_machine(name: str, board: Board, release: Path) -> Path:
    """A folder with its kernel and what is in its memory at start."""
    folder = FOLDER / name
    shutil.rmtree(folder, ignore_errors=True)
    root = folder / "root"
    (root / "bin").mkdir(parents=True)
    unpacked = unpack_packages(board, folder)
    shutil.copy(next((unpacked / "boot").glob("vmlinuz-*")), folder / "vmlinuz")
    busybox = unpacked / "bin/busybox"
    shutil.copy(busybox, root / "bin/busybox")
    # Its own list of what it can do is not to be had on another processor; mk and the scripts need these.
    applets = APPLETS + ["mount", "umount", "cp", "ip", "hostname", "modprobe", "cut", "tail", "sed", "grep", "free",
                         "sync", "poweroff", "pidof", "cat", "ls", "ps"]
    (root / "sbin").mkdir()
    for applet in applets:
        (root / "bin" / applet).symlink_to("busybox")
    (root / "sbin/modprobe").symlink_to("/bin/busybox")
    copy_modules(unpacked, root)
    run("sh", release / "install.sh", INSTALL_MK_ROOT=str(root), INSTALL_MK_URL=str(release), INSTALL_MK_ARCHITECTURE=name)
    make_image(root / "board.tar", busybox, name)
    write_program(root / "init", INIT)
    write_program(root / "boot.sh", BOOT.replace("@IMAGE@", IMAGE))
    with (folder / "initrd").open("wb") as out:
        subprocess.run("find . | cpio -o -H newc --quiet | gzip -1", shell=True, cwd=root, stdout=out, check=True)
    return folder


def boot(board: Board, folder: Path) -> bool:
    command = [*board.qemu, "-smp", "1", "-m", "1024", "-kernel", folder / "vmlinuz", "-initrd", folder / "initrd",
               "-append", f"console={board.console} quiet panic=-1 mitigations=off net.ifnames=0",
               "-netdev", "user,id=net,restrict=on", "-device", "virtio-net-pci,netdev=net", "-device", "virtio-rng-pci",
               "-display", "none", "-monitor", "none", "-serial", "stdio", "-no-reboot"]
    well = ended = False
    with subprocess.Popen(["timeout", str(SECONDS), *command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as machine, \
            (folder / "console.log").open("wb") as log:
        assert machine.stdout is not None
        well = True
        for line in machine.stdout:
            log.write(line)
            if line.startswith(b"board: "):
                said = line.decode(errors="replace")[7:].rstrip()
                well = well and "] FAIL " not in said
                ended = ended or said == "end"
                print("  " + said, flush=True)
    return well and ended


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--release", type=Path, default=ROOT / "build" / "dist")
    parser.add_argument("names", nargs="*", metavar="NAME", choices=[[], *BOARDS], help=", ".join(BOARDS))
    arguments = parser.parse_args()
    run("scripts/install_packages.sh", "machines")
    failed = []
    names = arguments.names or list(BOARDS)
    for name in names:
        print(f"== {name}", flush=True)
        if not boot(BOARDS[name], make_machine(name, BOARDS[name], arguments.release.resolve())):
            failed.append(name)
            print(f"  {name} failed: {FOLDER / name / 'console.log'}")
    print(f"{len(names) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
