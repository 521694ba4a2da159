"""A laboratory that needs no privileges: a host is an address of 127.0.0.0/8, and runs a single server without a node.

Nothing hides the machine here, so only the tests that are marked `unprivileged` run in it.
"""

import ctypes
import os
import socket

from lab.cluster import PORT, PORT_VARIABLE
from lab.host import Host, Process
from lab.laboratory import Laboratory

# mk refuses to advertise a loopback address. The kernel refuses TCP to this multicast address without sending anything.
UNUSED_ADDRESS = "233.252.0.1"
USER_VARIABLES = ("MK_DATA_DIR", "MK_JOIN", "MK_URL", "MK_TOKEN", "K3S_", "XDG_", "KUBE")  # They may lead to a real cluster.


def reserve_api_port():
    """For the runner. The machine's own cluster may have port 6443 on all addresses. Returns the socket that holds another."""
    holder = socket.socket()
    holder.bind(("127.0.0.1", 0))
    os.environ[PORT_VARIABLE] = str(holder.getsockname()[1])
    return holder


class LoopbackProcess(Process):
    def find(self):
        self.pid = self._entered.pid
        return self.pid


class LoopbackHost(Host):
    def _boot(self, lab):
        self.addresses, self._ended = [UNUSED_ADDRESS], False

    def keep(self, families):
        assert families == "4", "IPv6 has only one loopback address"

    def api_flags(self):
        return ["--bind-address", self.address, "--https-listen-port", str(PORT)]

    def enter(self, *words):
        return ["setpriv", "--pdeathsig", "KILL", "--", *words]

    def _track(self, entered):
        return LoopbackProcess(entered)

    def running(self):
        return not self._ended

    def end(self):
        for process in self._processes:
            process.forget()
        self._ended = True


class LoopbackLaboratory(Laboratory):
    HAS_NODES = False

    def __init__(self, mk, folder, cgroup):
        super().__init__(mk, folder, cgroup)
        drop_capabilities()
        for name in list(os.environ):
            if name.startswith(USER_VARIABLES) or name.lower().endswith("_proxy"):
                del os.environ[name]
        os.environ.update(HOME=folder, MK_CONFIG=os.devnull)

    def _make_network(self):
        """No other laboratory can hold the same port, so its number names the network."""
        self._holder = socket.socket()
        self._holder.bind(("127.0.0.1", 0))
        self.NETWORK = "127.{}.{}".format(*divmod(self._holder.getsockname()[1], 256))

    def host(self, name, kind=Host):
        assert kind is Host, f"a {kind.__name__} needs privileges"
        return super().host(name, LoopbackHost)


def drop_capabilities():
    """Root gets here on a kernel that lacks a feature, and its programs must not change the machine's network or mounts.
    The call fails for other users, who have nothing to drop."""
    pr_capbset_drop, net_admin, sys_admin = 24, 12, 21
    for capability in (net_admin, sys_admin):
        ctypes.CDLL(None).prctl(pr_capbset_drop, capability, 0, 0, 0)
