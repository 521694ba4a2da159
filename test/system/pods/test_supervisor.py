"""The protocol between mk and pod supervisors, which outlive upgrades and downgrades of mk."""

import contextlib
import os
import select
import socket
import threading
import unittest
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually


class OtherRelease:
    """A proxy in front of a real supervisor. It replaces the version in its answers."""

    def __init__(self, folder):
        self.folder, self.version = folder, b""
        os.rename(f"{folder}/s", f"{folder}/real")
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(f"{folder}/s")
        self.listener.listen()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.relay, args=(self.listener.accept()[0],), daemon=True).start()

    def relay(self, agent):
        with agent, socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as real, contextlib.suppress(OSError):
            real.connect(f"{self.folder}/real")
            while True:
                source = select.select([agent, real], [], [])[0][0]
                packet = source.recv(8192)
                if not packet:
                    return
                (real if source is agent else agent).send(packet.replace(b"\0ok\0" + b"2\0", b"\0ok\0" + self.version))


class Versions(unittest.TestCase):
    def test_older_and_newer_supervisors_are_adopted(self):
        cluster = Cluster(fixture.lab, "adopter").start().with_node()
        self.addCleanup(cluster.host.end)
        space = cluster.namespace()
        cluster.api.create(f"/api/v1/namespaces/{space}/pods", fixture.pod("p", ["sleep", "98765"]))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 60, "the pod")
        pid = cluster.host.run("pgrep", "-xf", "sleep 98765").stdout
        [path] = cluster.host.run("find", "/run/mk", cluster.data, "-type", "s", "-name", "s", check=False).stdout.split()
        folder = os.open(f"/proc/{cluster.host.first_pid}/root{os.path.dirname(path)}", os.O_PATH)
        self.addCleanup(os.close, folder)
        proxy = OtherRelease(f"/proc/self/fd/{folder}")  # the full path is too long for a socket address
        self.addCleanup(proxy.listener.shutdown, socket.SHUT_RDWR)
        log = f"/api/v1/namespaces/{space}/pods/p/log"
        for fields, version in ((b"", 1), (b"3\0more\0", 3)):
            cluster.kill()
            proxy.version = fields
            cluster.start()
            eventually(lambda: cluster.api.request("GET", log).status == 200, 60, "the kubelet")
            wanted = f'protocol="{version}"'.encode()
            eventually(lambda wanted=wanted: wanted in Path(cluster.log).read_bytes(), 60, "the version in the log")
            self.assertEqual(cluster.host.run("pgrep", "-xf", "sleep 98765").stdout, pid)
