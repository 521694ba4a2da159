"""The container image of a release under real Podman. scripts/test_release.sh names the archive in MK_IMAGE_ARCHIVE."""

import filecmp
import glob
import json
import os
import socket
import stat
import subprocess
import tarfile
import tempfile
import unittest

from lab import fixture
from lab.cluster import must_be_ready
from lab.fixture import pod
from lab.podman import Podman
from lab.wait import eventually

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))
ARCHIVE = os.environ.get("MK_IMAGE_ARCHIVE", "")
IMAGE = "localhost/mk"
NOTES = "/var/lib/mk/notes"  # in the container's volume
needs_archive = fixture.for_machines(ARCHIVE, "the container image of a release (scripts/test_release.sh)")


@needs_archive
class Archive(unittest.TestCase):
    def test_the_same_files_give_the_same_archive(self):
        architecture = os.path.basename(ARCHIVE).removeprefix("mk-image-").removesuffix(".tar")
        with tempfile.TemporaryDirectory() as folder:
            for path in glob.glob(f"{os.path.dirname(ARCHIVE)}/*-linux-{architecture}"):
                subprocess.run(["install", "-m", "700", path, folder], check=True)
            subprocess.run([ROOT + "/packaging/image.py", folder, architecture], check=True)
            self.assertTrue(filecmp.cmp(ARCHIVE, os.path.join(folder, os.path.basename(ARCHIVE)), shallow=False))

    def test_the_bill_of_materials_covers_its_files(self):
        with tarfile.open(ARCHIVE) as archive:
            [layer] = json.load(archive.extractfile("manifest.json"))[0]["Layers"]
            with tarfile.open(fileobj=archive.extractfile(layer)) as files:
                names = {each.name for each in files if each.isfile()}
        self.assertEqual(names, {"usr/bin/mk", "usr/lib/mk/crun", "usr/lib/mk/xtables/iptables", "etc/passwd", "etc/group",
                                 "etc/os-release", "etc/ssl/certs/ca-certificates.crt"})
        with open(ARCHIVE.replace("mk-image-", "sbom-").removesuffix(".tar") + ".json", encoding="utf-8") as opened:
            parts = {each["ref"]: each["dependsOn"] for each in json.load(opened)["dependencies"]}
        self.assertRegex(" ".join(parts[os.path.basename(ARCHIVE)]),
                         r"^mk-linux-\w+ crun-linux-\w+ iptables-linux-\w+ pkg:deb/debian/ca-certificates@\S+$")


@needs_archive
class InPodman(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.host = fixture.lab.host("podman")
        cls.addClassCleanup(cls.host.end)
        cls.podman = Podman(cls.host)
        cls.podman("load", "--input", ARCHIVE)
        cls.kubeconfig = os.path.join(cls.host.folder, "mk.yaml")

    def start(self, name, *words):
        self.podman.run("--detach", "--name", name, *words)
        self.addCleanup(self.remove, name)

    def remove(self, name):
        with open(os.path.join(self.host.folder, name + ".log"), "a", encoding="utf-8") as out:
            out.write(self.podman.log(name))
        self.podman("rm", "--force", "--ignore", "--time", "0", name)

    def start_server(self, *options, flags=()):
        self.start("server", "--publish", "127.0.0.1:6443:6443", *options, IMAGE, "server", *flags)
        eventually(lambda: "mk started" in self.podman.log("server"), 30, "the start of the server")
        self.podman("cp", "server:/etc/mk/mk.yaml", self.kubeconfig)

    def kubectl(self, *words):
        return self.host.run(fixture.lab.mk, "kubectl", "--kubeconfig", self.kubeconfig, *words).stdout

    def get(self, *words):
        return json.loads(self.kubectl("get", "-o", "json", *words))

    def import_images(self, name):
        self.podman("exec", "--interactive", name, "mk", "images", "import", "-", stdin=fixture.lab.images())

    def start_pods(self, *pods):
        path = os.path.join(self.host.folder, "pods.json")
        with open(path, "w", encoding="utf-8") as out:
            json.dump({"apiVersion": "v1", "kind": "List", "items": pods}, out)
        eventually(lambda: self.kubectl("apply", "-f", path), 20, "the default service account")
        for each in pods:
            eventually(lambda: must_be_ready(self.get("pod", each["metadata"]["name"])), 40, "a ready pod")  # noqa: B023

    def node_addresses(self):
        return {node["metadata"]["name"]: node["status"]["addresses"][0]["address"] for node in self.get("nodes")["items"]}

    def test_a_server_and_an_agent_run_pods_that_reach_each_other(self):
        self.start_server("--privileged", "--hostname", "server", "--publish", "127.0.0.1:30080:30080")
        token = os.path.join(self.host.folder, "token")
        self.podman("cp", "server:/var/lib/mk/server/node-token", token)
        # Podman's default is the host's cgroup namespace with cgroup v1, and a private one with v2.
        self.start("agent", "--privileged", "--hostname", "agent", "--cgroupns", "private", "--volume", token + ":/run/token:ro",
                   IMAGE, "agent", "--join", f"https://{self.podman.address('server')}:6443", "--token-file", "/run/token")
        for name in ("server", "agent"):
            self.import_images(name)
        limited = {"resources": {"limits": {"memory": "32Mi"}}}
        shares = {"securityContext": {"privileged": True},
                  "volumeMounts": [{"name": "run", "mountPath": "/host", "mountPropagation": "Bidirectional"}]}
        volumes = [{"name": "run", "hostPath": {"path": "/run"}}]
        self.start_pods(pod("web", fixture.SEES, spec={"nodeName": "agent"}, **limited),
                        pod("client", spec={"nodeName": "server", "volumes": volumes}, **shares))
        self.kubectl("create", "service", "nodeport", "web", "--tcp", "80:8080", "--node-port", "30080")
        asked = ("exec", "client", "--", "timeout", "2", "wget", "-qO-", "http://web/cgi-bin/who")
        answer = eventually(lambda: self.kubectl(*asked), 20, "an answer from the other node")
        self.assertEqual(fixture.seen(answer), self.get("pod", "client")["status"]["podIP"])
        eventually(lambda: self.host.run("curl", "-sf", "-m", "2", "http://127.0.0.1:30080/cgi-bin/who"), 20, "the node port")
        for name, pod_name in (("server", "client"), ("agent", "web")):
            container, uid = self.podman.inspect(name)["Id"], self.get("pod", pod_name)["metadata"]["uid"]
            below = f"{self.host.cgroup}/*{container}/kubepods/*/pod{uid}"
            self.assertTrue(glob.glob("/sys/fs/cgroup" + below) + glob.glob("/sys/fs/cgroup/memory" + below), name)

    def test_a_stop_ends_the_pods_and_a_new_container_keeps_the_cluster(self):
        self.start_server("--privileged", "--volume", "state:/var/lib/mk", "--env", "MK_SHUTDOWN_SECONDS=3")
        self.import_images("server")
        notes = {"spec": {"terminationGracePeriodSeconds": 600,
                          "volumes": [{"name": "notes", "hostPath": {"path": NOTES, "type": "DirectoryOrCreate"}}]},
                 "volumeMounts": [{"name": "notes", "mountPath": "/notes"}]}
        # It notes the signal, and does not end.
        script = "trap 'echo signalled >> /notes/log' TERM; echo started >> /notes/log; while :; do sleep 1000 & wait; done"
        self.start_pods(pod("stubborn", ["sh", "-c", script], **notes))

        def wait_for_notes(*lines):
            eventually(lambda: self.kubectl("exec", "stubborn", "--", "cat", "/notes/log").split() == list(lines), 40, str(lines))

        wait_for_notes("started")
        [(node, first_address)] = self.node_addresses().items()
        self.check_that_orphans_are_reaped("server")

        self.podman("stop", "--time", "50", "server")
        self.assertEqual(self.podman.inspect("server")["State"]["ExitCode"], 0, self.podman.log("server"))
        self.podman("start", "server")
        self.assertNotEqual(self.podman.address("server"), first_address)
        wait_for_notes("started", "signalled", "started")
        self.assertEqual(self.node_addresses(), {node: self.podman.address("server")})

        self.podman("kill", "server")
        self.remove("server")
        self.start("server", "--privileged", "--volume", "state:/var/lib/mk", "--publish", "127.0.0.1:6443:6443", IMAGE)
        self.assertNotEqual(self.podman.inspect("server")["Config"]["Hostname"], node)
        eventually(lambda: self.node_addresses() == {node: self.podman.address("server")}, 30, "the same node at a new address")
        wait_for_notes("started", "signalled", "started", "started")

    def check_that_orphans_are_reaped(self, name):
        first = str(self.podman.inspect(name)["State"]["Pid"])

        def children():
            return set(self.host.run("cat", f"/proc/{first}/task/{first}/children").stdout.split())

        before = children()
        self.host.run("nsenter", "--target", first, "--pid", "sh", "-c", "sleep 1000 > /dev/null 2>&1 &")
        [orphan] = children() - before
        self.host.run("sh", "-c", "kill " + orphan)
        eventually(lambda: orphan not in children(), 10, "the orphan to be reaped")

    def test_without_privileges_only_a_control_plane_runs_and_only_for_the_kubeconfig(self):
        refused = self.podman.run("--rm", IMAGE, "server", check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "cannot run pods .* --privileged, .* --disable-agent")
        self.assertEqual(self.podman.run("--rm", IMAGE, "server", "--shutdown-seconds", "0", check=False).returncode, 2)

        self.start_server(flags=["--disable-agent"])
        self.assertEqual(stat.S_IMODE(os.stat(self.kubeconfig).st_mode), 0o600)
        self.assertIn("kube-system", self.kubectl("get", "namespaces"))
        anonymous = self.host.run("curl", "-sk", "-m", "20", "https://127.0.0.1:6443/api/v1/namespaces").stdout
        self.assertEqual(json.loads(anonymous)["code"], 403)
        with self.assertRaises(ConnectionRefusedError):  # from another machine
            socket.create_connection((self.host.address, 6443), 20)
        other_user = self.podman("exec", "--user", "1000", "server", "kubectl", "--kubeconfig", "/etc/mk/mk.yaml", "get", "nodes",
                                 check=False)
        self.assertIn("Permission denied", other_user.stderr)
        self.podman("stop", "--time", "50", "server")
        self.assertEqual(self.podman.inspect("server")["State"]["ExitCode"], 0)
