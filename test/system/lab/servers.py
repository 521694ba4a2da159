"""Several servers of one cluster, and clients who remember what they were told."""

import http.client
import os
import shutil
import threading
import time

from lab.cluster import PORT, Cluster
from lab.wait import eventually

MAPS = "/api/v1/namespaces/default/configmaps"


def join(first, name, token=None):
    """Another server of that cluster, not yet started."""
    flags = ("--join", f"https://{first.host.at(PORT)}", "--token", token or server_token(first))
    return Cluster(first.lab, name, agent=False, flags=flags, families=first.families)


def server_token(cluster):
    return cluster.host.run("cat", os.path.join(cluster.data, "server", "server-token")).stdout.strip()


def servers(cluster):
    return cluster.api.get("/mk/v1/servers")["items"]


def roles(cluster):
    return sorted(each["role"] for each in servers(cluster))


def three(lab, add_cleanup, prefix, prepare=lambda cluster: None):
    """`prepare` is called with each before it starts."""
    out = []
    for number in (1, 2, 3):
        server = join(out[0], f"{prefix}{number}") if out else Cluster(lab, prefix + "1", agent=False)
        add_cleanup(server.host.end)
        prepare(server)
        out.append(server.start())
    first = out[0]
    eventually(lambda: roles(first) == ["leader", "voter", "voter"], 30, "three voters")
    return out


def leader_of(clusters):
    """The one that most recently leads, by what any that answers says."""
    for cluster in clusters:
        try:
            lead = next((each for each in servers(cluster) if each["role"] == "leader"), None)
        except (OSError, http.client.HTTPException, AssertionError):
            continue
        if lead is not None:
            return next((each for each in clusters if lead["apiAddress"].startswith(each.host.address + ":")), None)
    return None


def small_disk(cluster, mebibytes=256):
    """For a server that has not started: its data directory is a file system of its own, which can be full."""
    shutil.rmtree(cluster.data, ignore_errors=True)
    os.makedirs(cluster.data)
    cluster.host.run("mount", "-t", "tmpfs", "-o", f"size={mebibytes}m", "disk", cluster.data)


class Writers:
    """Clients that write through every server, go on with the next when one fails, and keep a ledger."""

    def __init__(self, clusters, name, count=3):
        self.clusters, self.ledger, self.unknown, self.stopping = clusters, {}, set(), False
        self._threads = [threading.Thread(target=self._write, args=(f"{name}-{number}", number)) for number in range(count)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        for thread in self._threads:
            thread.join()

    def _write(self, prefix, first):
        clients = [each.client() for each in self.clusters]
        turn, number = first, 0
        while not self.stopping:
            name = f"{prefix}-{number}"
            try:
                made = clients[turn % len(clients)].request("POST", MAPS, {"metadata": {"name": name}}, timeout=5)
            except (OSError, http.client.HTTPException):
                self.unknown.add(name)
                turn, number = turn + 1, number + 1
                continue
            number += 1
            if made.status == 201:
                self.ledger[name] = int(made.json["metadata"]["resourceVersion"])
            else:
                self.unknown.add(name)
                turn += 1
                time.sleep(0.05)
