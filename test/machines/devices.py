#!/usr/bin/env python3
"""Unplugs a USB serial adapter from a virtual machine and plugs it in again, while pods use it.

  sudo test/machines/devices.py [--mk build/dev/mk]

QEMU emulates FTDI adapters, and the machine has Debian's kernel, udev and cgroup v2. One pod is examples/serial-logger. Two
others, under runc and crun, keep running without the device and show that they cannot open the adapter that takes its number.
"""

import argparse
import socket
import subprocess
import sys
from pathlib import Path

from kernel import pack
from lab import IMAGE, IMAGES, ROOT, USUAL, WEB, WEB_PORT, Story, apply_pod, enter_namespaces, serve, wait_for
from machine import CommandFailed, Machine

RESOURCE = "devices.mk.io/sensor"
HOLDERS = {"runc": None, "crun": "crun"}  # the name of the pod, and its RuntimeClass
INSTALL = """set -e
apt-get -o Acquire::Check-Valid-Until=false update > /dev/null
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends runc crun iptables > /dev/null
mkdir -p /work /etc/mk; cd /work; curl -sf http://10.0.2.100/work.tgz | tar xz; curl -sfO http://10.0.2.100/images.tar
echo /work/lib > /etc/ld.so.conf.d/work.conf; ldconfig
ln -s /work/mk /usr/local/bin/mk
printf '#!/bin/sh\\nexec mk kubectl "$@"\\n' > /usr/local/bin/kubectl; chmod +x /usr/local/bin/kubectl"""
CONFIGURE = ("mk devices list | tee /tmp/list; "
             "sed -n '/^device:/p; /serial=SENSOR/ s/name=[^,]*/name=sensor,shared=3/p' /tmp/list > /etc/mk/config.yaml")
START = ("systemd-run -q --unit mk -p KillMode=process -p Restart=always -p Delegate=yes /usr/local/bin/mk server; "
         + wait_for("kubectl get serviceaccount default > /dev/null 2>&1", 200) + "; mk images import /work/images.tar")
LOGGER = (f"sed 's|docker.io/library/busybox:.*|{IMAGE}|' /work/examples/serial-logger/logger.yaml | kubectl apply -f - && "
          "kubectl rollout status deployment serial-logger --timeout=300s")


class Bench:
    """The machine, and the other ends of its adapters' cables."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.cables: dict[str, socket.socket] = {}
        self.plugged = 0

    def boot(self) -> str:
        self.machine.make_disk()
        self.machine.start()
        return self.machine.run("uname -r; stat -fc %T /sys/fs/cgroup")

    def plug(self, serial: str, node: str) -> str:
        self.plugged += 1
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.machine.switch(f"chardev-add socket,id=cable{self.plugged},host=127.0.0.1,port={listener.getsockname()[1]}")
            self.cables[serial] = listener.accept()[0]
        self.machine.switch(f"device_add usb-serial,id={serial},serial={serial},chardev=cable{self.plugged}")
        return self.machine.run(wait_for(f"readlink /dev/serial/by-id/*{serial}* | grep -q {node}", 60) + f"; ls -l /dev/{node}")

    def unplug(self, serial: str) -> str:
        self.machine.switch(f"device_del {serial}")
        return self.machine.run(wait_for("kubectl get pods | grep -q DeviceUnavailable", 120) + "; kubectl get pods")

    def send(self, line: str) -> str:
        """The logger's current container must log the line."""
        logs = "kubectl logs deployment/serial-logger 2> /dev/null"
        self.machine.run(wait_for(f"{logs} | tail -1 | grep -q reading", 120))
        self.cables["SENSOR"].sendall(f"{line}\r\n".encode())
        return self.machine.run(wait_for(f"{logs} | grep ' {line}$'", 60))

    def start_holders(self) -> str:
        for name, runtime in HOLDERS.items():
            container = {"name": "main", "image": IMAGE, "command": ["sh", "-c", "trap exit TERM; sleep 9999 & wait"],
                         "resources": {"limits": {RESOURCE: 1}}}
            self.machine.run(apply_pod(name, {"runtimeClassName": runtime, "containers": [container]}))
        return self.holders_see("open")

    def holders_see(self, word: str) -> str:
        look = "sh -c 'id; ls -l /dev/sensor; true < /dev/sensor && echo open' 2>&1"
        return "".join(self.machine.run(wait_for(f"kubectl exec {name} -- {look} | tee /tmp/seen | grep -q '{word}$'", 60)
                                        + "; cat /tmp/seen") for name in HOLDERS)


def tell(bench: Bench, story: Story) -> None:
    run = bench.machine.run
    story.step("the machine boots", bench.boot)
    story.step("it gets mk", lambda: run(INSTALL, 1200))
    story.step("an adapter is plugged in", lambda: bench.plug("SENSOR", "ttyUSB0"))
    story.step("mk devices list gives its setting", lambda: run(CONFIGURE))
    story.step("mk starts", lambda: run(START))
    story.step("the example starts", lambda: run(LOGGER))
    story.step("it logs a line", lambda: bench.send("21.5 C"))
    story.step("two more pods share the adapter", bench.start_holders)
    story.step("the adapter is unplugged", lambda: bench.unplug("SENSOR"))
    story.step("another adapter takes its number", lambda: bench.plug("OTHER", "ttyUSB0"))
    story.step("the running pods cannot open that one", lambda: bench.holders_see("not permitted"))
    story.step("the list shows both", lambda: run("mk devices list"))
    story.step("the first adapter returns under another number", lambda: bench.plug("SENSOR", "ttyUSB1"))
    story.step("the example logs again", lambda: bench.send("22.0 C"))
    story.step("the other pods have it again", lambda: bench.holders_see("open"))
    story.step("the list shows its pods", lambda: run("mk devices list; kubectl get pods"))
    if story.failed:
        print(run("journalctl -u mk -n 40 --no-pager; kubectl get pods; kubectl get events | tail -20", check=False))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mk", type=Path, default=ROOT / "build/dev/mk")
    arguments = parser.parse_args()
    enter_namespaces()
    pack(arguments.mk)
    web = IMAGES / "web"
    subprocess.run([sys.executable, str(ROOT / "scripts/guestbook_images.py"), "--tarball", str(web / "images.tar")], check=True)
    (web / "packages").unlink(missing_ok=True)
    (web / "packages").symlink_to(IMAGES / USUAL / "packages")
    serve(web)
    machine = Machine(IMAGES / USUAL, IMAGES / USUAL / "devices", {WEB: WEB_PORT})
    machine.usb = True
    story = Story()
    try:
        tell(Bench(machine), story)
    finally:
        machine.pull_the_plug()
    return 1 if story.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except CommandFailed as error:
        sys.exit(str(error))
