#!/usr/bin/env python3
"""Unplugs a USB serial adapter from a virtual machine and plugs it in again, while pods use it.

  sudo test/machines/devices.py [--mk build/dev/mk]

QEMU emulates FTDI adapters, and the machine has Debian's kernel, udev and cgroup v2. One pod is examples/serial-logger. Two
others, under runc and crun, keep running without the device and show that they cannot open the adapter that takes its number.
The machine is an agent. Its server and kubectl run outside it, where they are many times faster.
"""

import argparse
import json
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

from kernel import pack
from lab import IMAGE, IMAGES, ROOT, USUAL, WEB, WEB_PORT, Story, enter_namespaces, serve, wait_for
from machine import CommandFailed, Machine

SERVER = "10.0.2.2"  # under this address, QEMU leads the machine to the loopback of this host
PATIENCE = 600
HOLDERS = {"runc": None, "crun": "crun"}  # the name of the pod, and its RuntimeClass
INSTALL = """set -e
apt-get -o Acquire::Check-Valid-Until=false update > /dev/null
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends runc crun iptables > /dev/null
mkdir -p /work /etc/mk; cd /work; curl -sf http://10.0.2.100/work.tgz | tar xz
echo /work/lib > /etc/ld.so.conf.d/work.conf; ldconfig
ln -s /work/mk /usr/local/bin/mk"""
CONFIGURE = ("mk devices list | tee /tmp/list; "
             "sed -n '/^device:/p; /serial=SENSOR/ s/name=[^,]*/name=sensor,shared=3/p' /tmp/list > /etc/mk/config.yaml")
MAKE_IMAGE = "from guestbook_images import *; write_tarball(sys.argv[1], [front_image(base_layer())])"


class Server:
    """It ends with this program's PID namespace."""

    def __init__(self, mk: Path, folder: Path) -> None:
        self.mk, self.folder = str(mk), folder
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        subprocess.run(["ip", "address", "add", SERVER + "/32", "dev", "lo"], check=True)
        self.flags = ["--data-dir", str(folder / "data"), "--config", "/dev/null"]
        with open(folder / "log", "wb") as log:
            subprocess.Popen([self.mk, "server", *self.flags, "--disable-agent", "--node-ip", SERVER, "--advertise-address",
                              SERVER, "--write-kubeconfig", str(folder / "kubeconfig")], stdout=log, stderr=log)

    def kubectl(self, *words: str, until: str = "", manifest: str = "") -> str:
        """Repeats the command until it prints `until`, or else until it succeeds."""
        deadline = time.monotonic() + PATIENCE
        while True:
            done = subprocess.run([self.mk, "kubectl", "--kubeconfig", str(self.folder / "kubeconfig"), *words], input=manifest,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            if (until in done.stdout) if until else done.returncode == 0:
                return done.stdout
            if time.monotonic() > deadline:
                raise CommandFailed(f"kubectl {' '.join(words)}: {done.stdout}")
            time.sleep(3)

    def token(self) -> str:
        self.kubectl("get", "serviceaccount", "default")
        return subprocess.check_output([self.mk, "token", "create", *self.flags], text=True).strip()


class Bench:
    """The machine, and the other ends of its adapters' cables."""

    def __init__(self, machine: Machine, server: Server) -> None:
        self.machine, self.server = machine, server
        self.cables: dict[str, socket.socket] = {}
        self.plugged = 0

    def install(self) -> str:
        self.machine.make_disk()
        self.machine.start()
        return self.machine.run(INSTALL + "; uname -r; stat -fc %T /sys/fs/cgroup", 1800)

    def join(self) -> str:
        self.machine.run("set -e; curl -sfo /work/front.tar http://10.0.2.100/front.tar; mk images import /work/front.tar; "
                         f"MK_TOKEN={self.server.token()} mk agent --join https://{SERVER}:6443 > /work/log 2>&1 &")
        return self.server.kubectl("get", "nodes", until=" Ready ")

    def start_pods(self) -> str:
        example = (ROOT / "examples/serial-logger/logger.yaml").read_text(encoding="utf-8")
        self.server.kubectl("apply", "-f", "-", manifest=example.replace("docker.io/library/busybox:1.37", IMAGE))
        container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", "trap exit TERM; sleep 9999 & wait"],
                     "resources": {"limits": {"devices.mk.io/sensor": 1}}}
        for name, runtime in HOLDERS.items():
            self.server.kubectl("apply", "-f", "-", manifest=json.dumps({
                "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
                "spec": {"runtimeClassName": runtime, "automountServiceAccountToken": False, "containers": [container]}}))
        return self.holders_see("is open")

    def plug(self, serial: str, node: str) -> str:
        self.plugged += 1
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.machine.switch(f"chardev-add socket,id=cable{self.plugged},host=127.0.0.1,port={listener.getsockname()[1]}")
            self.cables[serial] = listener.accept()[0]
        self.machine.switch(f"device_add usb-serial,id={serial},serial={serial},chardev=cable{self.plugged}")
        is_there = f"readlink /dev/serial/by-id/*{serial}* | grep -q {node}"
        return self.machine.run(wait_for(is_there, 200) + f"; ls -l /dev/{node}")

    def unplug(self, serial: str) -> str:
        self.machine.switch(f"device_del {serial}")
        return self.server.kubectl("get", "pods", until="DeviceUnavailable")

    def send(self, line: str) -> str:
        self.server.kubectl("logs", "deployment/serial-logger", "--tail=1", until="reading /dev/sensor")
        self.cables["SENSOR"].sendall(f"{line}\r\n".encode())
        return self.server.kubectl("logs", "deployment/serial-logger", until=f" {line}\n")

    def holders_see(self, text: str) -> str:
        look = "id; ls -l /dev/sensor; true < /dev/sensor && echo it is open"
        return "".join(self.server.kubectl("exec", name, "--", "sh", "-c", look, until=text) for name in HOLDERS)


def tell(bench: Bench, story: Story) -> None:
    run = bench.machine.run
    story.step("the machine boots and gets mk", bench.install)
    story.step("an adapter is plugged in", lambda: bench.plug("SENSOR", "ttyUSB0"))
    story.step("mk devices list gives its setting", lambda: run(CONFIGURE))
    story.step("the machine joins", bench.join)
    story.step("three pods share the adapter", bench.start_pods)
    story.step("the example logs a line", lambda: bench.send("21.5 C"))
    story.step("the adapter is unplugged", lambda: bench.unplug("SENSOR"))
    story.step("another adapter takes its number", lambda: bench.plug("OTHER", "ttyUSB0"))
    story.step("the running pods cannot open that one", lambda: bench.holders_see("Operation not permitted"))
    story.step("the first adapter returns under another number", lambda: bench.plug("SENSOR", "ttyUSB1"))
    story.step("the example logs again", lambda: bench.send("22.0 C"))
    story.step("the other pods have it again", lambda: bench.holders_see("is open"))
    story.step("the list shows its pods", lambda: run("mk devices list") + bench.server.kubectl("get", "pods"))
    if story.failed:
        print(run("tail -40 /work/log", check=False))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mk", type=Path, default=ROOT / "build/dev/mk")
    arguments = parser.parse_args()
    enter_namespaces()
    pack(arguments.mk)
    web, folder = IMAGES / "web", IMAGES / USUAL / "devices"
    subprocess.run([sys.executable, "-c", MAKE_IMAGE, str(web / "front.tar")], cwd=ROOT / "scripts", check=True)
    (web / "packages").unlink(missing_ok=True)
    (web / "packages").symlink_to(IMAGES / USUAL / "packages")
    serve(web)
    machine = Machine(IMAGES / USUAL, folder, {WEB: WEB_PORT})
    machine.usb = True
    story = Story()
    try:
        tell(Bench(machine, Server(arguments.mk, folder / "server")), story)
    finally:
        machine.pull_the_plug()
    return 1 if story.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CommandFailed as error:
        sys.exit(str(error))
