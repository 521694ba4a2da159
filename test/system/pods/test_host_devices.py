"""Devices of the setting `device`: a pod without privileges has one, loses its number when it goes, and gets it back.

The adapters are device nodes with the numbers of two harmless drivers, and entries in a /sys/dev of the host's own.
test/machines/devices.py does the same with a real USB driver.
"""

import json
import os
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.wait import eventually

METER = "devices.mk.io/meter"
FUSE, LOOP_CONTROL = 229, 237  # minor numbers of the major 10
DIALOUT = 20
UNPRIVILEGED = {"runAsUser": 1000, "runAsGroup": 1000, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}


class HostDevices(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "bench")
        self.host = self.cluster.host
        self.addCleanup(self.host.end)
        self.dev = os.path.join(self.host.folder, "dev")
        self.host.run("sh", "-ec", f"mkdir {self.dev}; mount -t tmpfs none {self.dev}; mount -t tmpfs none /sys/dev; "
                      "mkdir /sys/dev/char")
        self.plugged = 0

    def plug(self, name, minor, serial):
        self.plugged += 1
        usb = f"/sys/dev/usb/1-{self.plugged}"
        self.host.run("sh", "-ec", f"mkdir -p {usb}/tty; cd {usb}; echo 0403 > idVendor; echo 6001 > idProduct; "
                      f"echo {serial} > serial; ln -s {usb}/tty /sys/dev/char/10:{minor}; cd {self.dev}; "
                      f"mknod -m 660 new c 10 {minor}; chgrp {DIALOUT} new; mv new {name}")

    def unplug(self, name, minor):
        self.host.run("rm", f"{self.dev}/{name}", f"/sys/dev/char/10:{minor}")

    def listed(self):
        said = self.host.run(self.cluster.mk, "devices", "list", "-o", "json", "--data-dir", self.cluster.data).stdout
        return [(each["path"], each["serial"], each["pods"]) for each in json.loads(said)["items"] if each["resource"] == METER]

    def shell(self, text):
        return self.cluster.exec(self.space, "p", "sh", "-c", text, check=False).stdout.split()

    def opens(self):
        return self.shell("if (: <> /dev/meter); then echo open; else echo denied; fi")

    def until_started(self, restarts):
        def condition():
            found = self.cluster.pod(self.space, "p")
            return must_be_ready(found) and found["status"]["containerStatuses"][0]["restartCount"] == restarts

        eventually(condition, 40, f"the container after {restarts} restarts")

    def test_a_pod_follows_its_device_and_never_gets_another(self):
        self.cluster.flags = ["--device", f"name=meter,usb=0403:6001,serial=A1,path={self.dev}/tty*"]
        self.space = self.cluster.start().with_node().namespace()
        self.cluster.api.create(f"/api/v1/namespaces/{self.space}/pods",
                                pod("p", resources={"limits": {METER: "1"}}, securityContext=UNPRIVILEGED))
        eventually(lambda: "Insufficient " + METER in str(self.cluster.pod(self.space, "p")["status"]), 20, "no device")
        self.plug("tty0", FUSE, "A1")
        self.until_started(0)
        self.assertEqual(self.shell("stat -c %T:%g /dev/meter; id -G"), [f"{FUSE:x}:{DIALOUT}", "1000", str(DIALOUT)])
        self.assertEqual(self.opens(), ["open"])
        self.assertEqual(self.listed(), [(self.dev + "/tty0", "A1", [self.space + "/p"])])

        self.unplug("tty0", FUSE)
        self.plug("tty0", FUSE, "another")
        eventually(lambda: self.opens() == ["denied"], 20, "the revoked number")
        self.assertEqual(self.listed(), [("", "", [self.space + "/p"])])

        self.cluster.kill()
        self.plug("tty1", LOOP_CONTROL, "A1")
        self.cluster.start()
        self.until_started(1)
        self.assertEqual(self.shell("stat -c %T /dev/meter"), [f"{LOOP_CONTROL:x}"])
        self.assertEqual(self.opens(), ["open"])

    def test_a_malformed_setting_is_refused(self):
        done = self.host.run(*self.cluster.server_words(), "--device", "name=meter,usb=403", check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("usb must be a vendor and a product", done.stderr)
