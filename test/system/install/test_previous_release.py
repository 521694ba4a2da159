"""A cluster of the previous release is upgraded by a Plan and rolled back as the manual says, while its pods run.

    sudo MK_OTHER_RELEASE=/path/to/mk test/system/run.py previous_release

For the Plan, that program must name a commit of this repository, whose install script the test uses.
"""

import os
import re
import shutil
import subprocess
import types
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import SEES, for_machines, pod, seen
from lab.wait import eventually
from test_install import PACKAGING
from test_upgrade_plans import PLANS, Releases, plan

OTHER = os.environ.get("MK_OTHER_RELEASE")


def version_and_commit(program):
    said = subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
    return re.match(r"mk (\S+)(?: \(commit (\w+))?", said).groups()


class RunningPods:
    """For a test with a `cluster` and its two `hosts`."""

    def use_namespace(self):
        self.space, self.identities = self.cluster.namespace(), {}
        self.core = f"/api/v1/namespaces/{self.space}"

    def start_pod(self, name, host, **more):
        self.cluster.api.create(self.core + "/pods", pod(name, SEES, spec={"nodeName": host.name}, **more))
        self.cluster.api.create(self.core + "/services", {"metadata": {"name": name},
                                                          "spec": {"selector": {"app": name}, "ports": [{"port": 8080}]}})
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 60, f"pod {name}")

    def identity(self, name):
        """What changes when a pod or its container is replaced."""
        status = self.cluster.pod(self.space, name)["status"]
        [container] = status["containerStatuses"]
        started = self.cluster.exec(self.space, name, "cut", "-d", " ", "-f", "22", "/proc/1/stat").stdout
        return status["podIP"], container["containerID"], container["restartCount"], started

    def check(self, versions, generation):
        """The earlier pods are untouched, and exchange requests with a new pod on the other node through Services and DNS."""
        def runs(host, version):
            return self.cluster.api.get("/api/v1/nodes/" + host.name)["status"]["nodeInfo"]["kubeletVersion"] == version

        def ask(client, service):
            said = self.cluster.exec(self.space, client, "timeout", "5", "wget", "-qO-", f"http://{service}:8080/cgi-bin/who")
            return seen(said.stdout) == self.identities[client][0]

        for host, version in zip(self.hosts, versions, strict=True):
            eventually(lambda: runs(host, version) and self.cluster.is_ready(host.name), 60, f"{version} on {host.name}")
        for name, before in self.identities.items():
            self.assertEqual(eventually(lambda: self.identity(name), 30, f"a command in {name}"), before, name)
        for host in self.hosts:
            name = f"{host.name}-{generation}"
            self.start_pod(name, host)
            self.identities[name] = self.identity(name)
        for client in self.identities:
            for host in self.hosts:
                if not client.startswith(host.name):
                    for service in (f"{host.name}-first", f"{host.name}-{generation}"):
                        eventually(lambda: ask(client, service), 30, f"{service} answers {client}")


@for_machines(OTHER, "another release, named by MK_OTHER_RELEASE")
class PreviousRelease(RunningPods, Releases):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "shop")
        self.hosts = [self.cluster.host, fixture.lab.host("till")]
        for host in self.hosts:
            self.addCleanup(host.end)
            self.prepare(host)
        self.releases = os.path.join(self.cluster.host.folder, "releases")
        os.mkdir(self.releases)
        self.url = self.serve(self.releases)
        self.old, commit = version_and_commit(OTHER)
        self.old_url = self.release(self.old, lambda path: shutil.copy(OTHER, path))
        self.old_script = os.path.join(self.releases, "install.sh")
        with open(self.old_script, "wb") as out:
            subprocess.run(["git", "show", f"{commit}:packaging/install.sh"], cwd=PACKAGING, stdout=out, check=True)

    def install_previous_release(self):
        server, agent = self.hosts
        server.run("env", "INSTALL_MK_URL=" + self.old_url, "sh", self.old_script, *self.cluster.server_words()[1:], timeout=120)
        self.cluster.server = types.SimpleNamespace(running=lambda: True)  # the service manager owns the process
        self.cluster.wait_started()
        self.install_agent(self.cluster, agent, self.old_url, self.old_script)
        for host in self.hosts:
            self.cluster.wait_ready(host.name)
            host.run(OTHER, "images", "import", fixture.lab.images(), "--data-dir", host.folder + "/data",
                     "--config", "/nonexistent")

    def test_pods_keep_running_through_an_upgrade_by_a_plan_and_a_rollback(self):
        self.install_previous_release()
        self.use_namespace()
        self.check([self.old] * 2, "first")

        new, _ = version_and_commit(fixture.lab.mk)
        self.assertNotEqual(new, self.old, "raise the version in include/mk/base/version.h")
        url = self.release(new, self.program)
        key, public = self.keys("release")
        self.sign(new, key)
        self.cluster.api.create(PLANS, plan("all", version=new, url=url, publicKey=public))
        complete = lambda: self.cluster.api.get(PLANS + "/all")["status"]["conditions"][0]  # noqa: E731
        eventually(lambda: complete()["status"] == "True" or complete()["reason"] == "WentBack", 180, "the end of the Plan")
        self.assertEqual(complete()["message"], f"2 of 2 nodes run {new}")
        self.check([new] * 2, "upgraded")
        self.cluster.api.create(PLANS + "?dryRun=All", plan("next", channel="https://releases.example/stable"))

        self.cluster.api.delete(PLANS + "/all")
        for host in reversed(self.hosts):
            eventually(lambda: not os.path.exists(host.folder + "/data/agent/upgrade"), 60, "the end of the install script")
            host.run("env", "INSTALL_MK_URL=" + self.old_url, "sh", self.old_script, timeout=120)
        self.check([self.old] * 2, "back")
        self.cluster.api.delete(self.core + "/pods")
        eventually(lambda: not self.cluster.pods(self.space), 60, "the previous release removes the pods of both")


@for_machines(OTHER, "another release, named by MK_OTHER_RELEASE")
class EarlierAgent(RunningPods, unittest.TestCase):
    def test_it_joins_this_release_and_keeps_its_pods_through_its_upgrade(self):
        self.cluster = Cluster(fixture.lab, "newer")
        self.addCleanup(self.cluster.host.end)
        agent = self.cluster.start().with_node().join("older", mk=OTHER)
        self.addCleanup(agent.host.end)
        self.hosts = [self.cluster.host, agent.host]
        old, new = (version_and_commit(each)[0] for each in (OTHER, fixture.lab.mk))
        self.use_namespace()
        self.check([new, old], "first")
        self.start_pod("probed", agent.host, livenessProbe={"exec": {"command": ["test", "!", "-e", "/tmp/fail"]},
                                                            "periodSeconds": 1, "failureThreshold": 1})

        agent.process.stop()
        agent.mk = None
        agent.start()
        self.check([new, new], "upgraded")
        # The pod's supervisor is still that of the earlier release, and must start the next container.
        self.cluster.exec(self.space, "probed", "touch", "/tmp/fail")
        eventually(lambda: self.identity("probed")[2] == 1, 60, "a command in the restarted container")
