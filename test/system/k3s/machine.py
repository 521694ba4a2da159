"""Runs `mk migrate` on a host of the laboratory."""

import os

from k3s import K3s
from lab import fixture
from lab.wait import eventually


def snapshot_of(folder):
    """Every file below it, with its content and mode."""
    out = {}
    for where, _, names in os.walk(folder):
        for name in names:
            path = os.path.join(where, name)
            with open(path, "rb") as opened:
                out[path] = (opened.read(), os.stat(path).st_mode)
    return out


class Machine:
    """One that ran k3s; its folders are at `root`."""

    def __init__(self, cluster, host, data):
        self.cluster, self.host, self.data = cluster, host, data
        self.k3s = K3s(host.folder + "/root")

    def migrate(self, *words, check=True):
        if check and "--undo" in words:  # A child of a stopped mk has mk's command line until it executes its program.
            eventually(lambda: self.host.run("pgrep", "-f", "^[^ ]*/mk[^ /]* (server|agent)", check=False).returncode == 1)
        flags = self.cluster.node_flags(self.host, self.data)
        return self.host.run(fixture.lab.mk, "migrate", "--no-start", *words, *flags, check=check, timeout=120)

    def take(self, *words, check=True):
        return self.migrate("--from", "k3s", "--k3s-root", self.k3s.root, *words, check=check)
