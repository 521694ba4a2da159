"""The processor time of traffic between two pods. One thread has both ends, so its time includes all of the kernel's work."""

import ctypes
import os
import socket
import struct
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import processes
from lab.wait import eventually
from lived_in import CORE, container, start_pod
from metered_node import MeteredNode

PORT, ROUND_TRIPS, CONNECTIONS = 9000, 2000, 100
Made = TypeVar("Made")


def call_in(namespace: str, make: Callable[[], Made]) -> Made:
    def enter(opened: int) -> None:
        if ctypes.CDLL(None, use_errno=True).setns(opened, 0) != 0:
            raise OSError(ctypes.get_errno(), "setns")

    with open("/proc/thread-self/ns/net", "rb") as home, open(namespace, "rb") as target:
        enter(target.fileno())
        try:
            return make()
        finally:
            enter(home.fileno())


class PodTraffic:
    WAYS = ("between pods", "through a Service")

    def __init__(self, node: MeteredNode) -> None:
        self._node = node
        self._client, _ = self._start("client", 86401)
        server, address = self._start("server", 86402)
        self._listener = call_in(server, lambda: socket.create_server(("", PORT)))
        service = node.api.create(CORE + "/services", {"metadata": {"name": "server"},
                                                       "spec": {"selector": {"app": "server"}, "ports": [{"port": PORT}]}})
        self._addresses = dict(zip(self.WAYS, (address, service["spec"]["clusterIP"]), strict=True))

    def _start(self, name: str, seconds: int) -> tuple[str, str]:
        """Returns the pod's network namespace and address."""
        address = start_pod(self._node, name, container(f"exec sleep {seconds}"))["status"]["podIP"]
        pid = eventually(lambda: next(pid for pid in processes.descendants(self._node.host.first_pid)
                                      if Path(f"/proc/{pid}/cmdline").read_bytes() == f"sleep\0{seconds}\0".encode()), 10, name)
        return os.path.join("/proc", str(pid), "ns/net"), address

    def seconds_per_packet(self, way: str) -> float:
        target = (self._addresses[way], PORT)
        near = eventually(lambda: call_in(self._client, lambda: socket.create_connection(target, 1)), 30, way)
        near.setblocking(True)
        packet = bytes(100)
        with near, self._listener.accept()[0] as far:
            began = time.thread_time()
            for _ in range(ROUND_TRIPS):
                near.send(packet)
                far.recv(200)
                far.send(packet)
                near.recv(200)
            return (time.thread_time() - began) / (2 * ROUND_TRIPS)

    def seconds_per_connection(self, way: str) -> float:
        """Each connection ends with a reset, so that it keeps no port."""
        def connect() -> float:
            began = time.thread_time()
            for _ in range(CONNECTIONS):
                with socket.socket() as near:
                    near.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    near.connect((self._addresses[way], PORT))
                    far = self._listener.accept()[0]
                far.close()
            return (time.thread_time() - began) / CONNECTIONS

        return call_in(self._client, connect)

    def stop(self) -> None:
        self._listener.close()
        for path in ("pods/client", "pods/server", "services/server"):
            self._node.api.delete(f"{CORE}/{path}")
