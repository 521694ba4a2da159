"""What test cases share: the laboratory of this run, and one cluster for the tests that do no harm to theirs."""

import os
import re
import unittest

from lab import programs
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

CONTROLLERS = "cgroup v1, whose controllers can be taken away one by one"
LONG = "take long; --long runs them too"
KERNEL = tuple(int(part) for part in re.match(r"(\d+)\.(\d+)", os.uname().release).groups())

# Answers at port 8080, path /cgi-bin/who, with the address that it is asked from.
SEES = ["sh", "-c", "mkdir -p /tmp/cgi-bin; cd /tmp; printf '#!/bin/sh\\necho; echo $REMOTE_ADDR\\n' > cgi-bin/who; "
                    "chmod +x cgi-bin/who; exec httpd -f -p 8080 -h /tmp"]

lab = None
_shared = None


def shared_cluster():
    """One server, with its node and the images where privileges allow; made at the first call, ended with the laboratory."""
    global _shared
    if _shared is None or not _shared.server.running():
        _shared = Cluster(lab, "shared").start().with_node() if lab.HAS_NODES else Cluster(lab, "shared", agent=False).start()
    return _shared


class OnSharedCluster(unittest.TestCase):
    """A namespace of its own on the shared cluster."""

    maxDiff = 4000

    @classmethod
    def setUpClass(cls):
        cls.cluster = shared_cluster()

    def setUp(self):
        self.api = self.cluster.api
        self.namespace = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.namespace}"
        self.apps = f"/apis/apps/v1/namespaces/{self.namespace}"
        self.addCleanup(self.cluster.api.request, "DELETE", f"/api/v1/namespaces/{self.namespace}")


class PodsOnSharedCluster(OnSharedCluster):
    """What tests of pods' behaviour ask again and again."""

    def create(self, body):
        return self.api.create(self.core + "/pods", body)

    def read(self, name):
        return self.cluster.pod(self.namespace, name)

    def start(self, body, seconds=40):
        """Returns when it is ready."""
        name = self.create(body)["metadata"]["name"]
        eventually(lambda: must_be_ready(self.read(name)), seconds, f"pod {name} ready")
        return self.read(name)

    def finish(self, body, seconds=40):
        """Returns when its containers have ended for good."""
        name = self.create(body)["metadata"]["name"]
        eventually(lambda: self.read(name)["status"]["phase"] in ("Succeeded", "Failed"), seconds, f"the end of pod {name}")
        return self.read(name)

    def remove(self, name, seconds=40):
        self.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, seconds, f"pod {name} gone")

    def log(self, name, container="main", **query):
        words = "".join(f"&{key}={value}" for key, value in query.items())
        return self.api.request("GET", f"{self.core}/pods/{name}/log?container={container}{words}").text

    def shell(self, name, text, container="main", check=True):
        return self.cluster.exec(self.namespace, name, "sh", "-c", text, container=container, check=check).stdout.strip()

    def events(self, name):
        found = self.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3D{name}")["items"]
        return {reason: "\n".join(each["message"] for each in found if each["reason"] == reason)
                for reason in {each["reason"] for each in found}}


def long(test):
    """A class or a test that runs with --long only: a storm that many short tests have parts of."""
    test.left_out = LONG
    return test


def unprivileged(test):
    """A class or a test that needs neither a node nor namespaces (loopback.py). It runs on the user's machine itself, so it
    must use no fixed port or path. A subclass needs its own mark."""
    test.needs_privileges = False
    return test


def privileged(test):
    """The exception in an `unprivileged` class."""
    test.needs_privileges = True
    return test


def needs_privileges(test):
    return getattr(getattr(test, test._testMethodName), "needs_privileges", vars(type(test)).get("needs_privileges", True))


def for_machines(has, what):
    """Tests of what a kernel has or has not, which nobody can install: left out elsewhere, rather than skipped."""
    def mark(test):
        if not has:
            test.left_out = "are for machines with " + what
        return test

    return mark


def need_kubectl():
    programs.need("kubectl")


def container(command=None, **more):
    from lab.laboratory import TOOLS

    out = {"name": "main", "image": TOOLS, "imagePullPolicy": "Never", **more}
    if command:
        out["command"] = command
    return out


def seen(answer):
    """The address in an answer of SEES."""
    return answer.strip().strip("[]").removeprefix("::ffff:")


def pod(name, command=None, labels=None, spec=None, **more):
    """A pod of the test image; more goes into its container, spec into the pod."""
    metadata = {"name": name, "labels": labels or {"app": name}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata,
            "spec": {"terminationGracePeriodSeconds": 5, "containers": [container(command, **more)], **(spec or {})}}


def deployment(name, replicas=1, command=None, spec=None, **more):
    made = pod(name, command, {"app": name}, spec, **more)
    template = {"metadata": {"labels": {"app": name}}, "spec": made["spec"]}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}}
