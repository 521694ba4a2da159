"""`mk migrate` on what Kubernetes' own programs have written and started."""

import base64
import json
import os
import shutil
import unittest
from pathlib import Path

from differential.comparison import load
from differential.kinds import seeds
from k3s import read_bytes
from k3s.donor import definition
from k3s.machine import Machine, snapshot_of
from k3s.upstream import Upstream
from lab import fixture
from lab.client import Client
from lab.cluster import Cluster, must_be_ready
from lab.fixture import container, deployment, pod
from lab.laboratory import tools_image, tools_layer
from lab.wait import eventually
from oci_image import Image, write_tarball

KEYS = (("aescbc", "aescbckey-2026-03-01T10:20:30+01:00"), ("secretbox", "secretboxkey-2026-04-01T10:20:30Z"))
PODS = "/api/v1/namespaces/default/pods"


def normalized(stored):
    """Without the resourceVersion, and without the nulls that kube-apiserver writes for some absent lists."""
    return json.loads(json.dumps(stored), object_hook=lambda fields: {
        name: value for name, value in fields.items() if value is not None and name != "resourceVersion"})


class StoredObjects(unittest.TestCase):
    """kube-apiserver stores every kind in etcd, and mk must return the same objects."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "stored", agent=False)
        cls.addClassCleanup(cls.cluster.host.end)
        cls.machine = Machine(cls.cluster, cls.cluster.host, cls.cluster.data)
        cls.machine.k3s.authorities()
        cls.machine.k3s.service("k3s", "server", "--disable-agent", "--disable=local-storage")
        upstream = cls.upstream = Upstream(cls.cluster.host, cls.machine.k3s)
        upstream.start_etcd()
        paths = []
        for provider, name in (("plain", ""), *KEYS):
            if name:
                upstream.stop("kube-apiserver")
                upstream.rotate_key(provider, name)
            upstream.start_apiserver("--feature-gates=MaxUnavailableStatefulSet=true")  # mk's release has this default
            paths.append(upstream.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": provider},
                                          "stringData": {"code": provider}}))
        paths += cls.store_all_kinds() + cls.store_two_versions()
        cls.deleted = upstream.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "deleted"}})
        upstream.api.delete(cls.deleted)
        cls.objects = {path: upstream.api.get(path) for path in paths}
        upstream.stop("kube-apiserver")
        upstream.etcdctl("put", "/registry/masterleases/" + cls.cluster.host.address, "-")  # or it expires between the copies
        cls.entries = upstream.entries()
        cls.snapshot = cls.cluster.host.folder + "/snapshot"
        upstream.etcdctl("snapshot", "save", cls.snapshot)
        upstream.stop()

    @classmethod
    def store_all_kinds(cls):
        create = cls.upstream.create
        create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}})
        paths = [create({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", **each})
                 for each in load("seeds", "custom.yaml")["definitions"]]
        request = base64.b64encode(read_bytes(cls.machine.k3s.tls + "client-admin.csr")).decode()
        for index, (_, number, seed) in enumerate(seeds()):
            kind = seed["kind"]
            if kind.endswith(("Review", "Event")) or kind == "Binding" or (kind == "ResourceSlice" and number > 0):
                continue  # these are not stored, are not migrated, or need feature gates
            seed = json.loads(json.dumps(seed).replace("<certificate request>", request))
            # The finalizer keeps an object that a controller deletes, such as a pod whose node does not exist.
            seed["metadata"] = {"name": f"seed-{index}", "finalizers": ["a.test/keep"], **seed.get("metadata", {})}
            paths.append(create(seed))
        return paths

    @classmethod
    def store_two_versions(cls):
        wards = definition("healthcare.test", "wards", "Ward")
        first = wards["spec"]["versions"][0]
        second = dict(first, name="v2", storage=False, subresources={"status": {}})
        wards["spec"]["versions"].append(second)
        paths = [cls.upstream.create(wards)]
        ward = {"apiVersion": "healthcare.test/v2", "kind": "Ward", "beds": 3}
        paths.append(cls.upstream.create({**ward, "metadata": {"name": "old"}}))
        cls.upstream.api.patch("merge", paths[0], {"spec": {"versions": [
            dict(first, storage=False, served=False), dict(second, storage=True)]}})
        return [*paths, cls.upstream.create({**ward, "metadata": {"name": "new"}})]

    def check_migration(self, machine, *words):
        cluster = machine.cluster
        said = machine.take("--list-keys", *words).stdout
        self.assertEqual({line.split("\t")[0] for line in said.splitlines() if "\t" in line} - {"compact_rev_key"},
                         set(self.entries) - {"compact_rev_key"})
        cluster.start()
        api = Client(cluster.host.address, 6443, self.upstream.api.credentials)
        self.assertEqual(api.request("GET", self.deleted).status, 404)
        for path, before in self.objects.items():
            with self.subTest(path):
                after = eventually(lambda: api.get(path), 20, path)  # noqa: B023
                self.assertEqual(*self.comparable(normalized(before), normalized(after)))
        self.assertIn("the migration is verified", machine.migrate("--verify", "--verify-timeout=100").stdout)
        cluster.stop()

    @staticmethod
    def comparable(before, after):
        """mk's controllers maintain the status and the metadata of objects that have a spec, and add taints."""
        if "spec" not in before:
            return before, after
        return [{**each, "status": None, "spec": {**each["spec"], "taints": None},
                 "metadata": [each["metadata"].get(field) for field in ("uid", "creationTimestamp", "labels")]}
                for each in (before, after)]

    def other_machine(self):
        cluster = Cluster(fixture.lab, "copy", agent=False)
        self.addCleanup(cluster.host.end)
        machine = Machine(cluster, cluster.host, cluster.data)
        shutil.copytree(self.machine.k3s.root, machine.k3s.root, ignore=shutil.ignore_patterns("db"))
        return machine

    def test_from_the_database_of_etcd_and_back(self):
        for provider, name in KEYS:
            self.assertIn(f"k8s:enc:{provider}:v1:{name}:".encode(), self.entries["/registry/secrets/default/" + provider])
        files = snapshot_of(self.machine.k3s.root)
        self.check_migration(self.machine)
        self.machine.migrate("--undo")
        self.assertTrue(snapshot_of(self.machine.k3s.root) == files, "a file of k3s has changed")

    def test_from_a_snapshot_of_etcd(self):
        self.check_migration(self.other_machine(), "--k3s-snapshot", self.snapshot)

    def test_from_sqlite(self):
        machine = self.other_machine()
        machine.k3s.sqlite(self.entries)
        self.check_migration(machine)


@fixture.long
class RunningPods(unittest.TestCase):
    """The kubelet and containerd run the pods, and kube-controller-manager has made them."""

    QUITTING = "docker.io/rancher/mirrored-quitting:1"  # its STOPSIGNAL is SIGUSR1

    def setUp(self):
        self.cluster = Cluster(fixture.lab, "running")
        self.host = self.cluster.host
        self.addCleanup(self.host.end)
        self.machine = Machine(self.cluster, self.host, self.cluster.data)
        self.machine.k3s.authorities()
        self.machine.k3s.node(self.host.name, "0123456789abcdef0123456789abcdef")
        self.upstream = Upstream(self.host, self.machine.k3s)
        self.upstream.isolate_node()
        self.journal = Path(self.machine.k3s.write("/var/lib/rancher/k3s/storage/shared/journal", "", 0o666))
        self.images = self.host.folder + "/images.tar"
        write_tarball(self.images, [tools_image(), Image(self.QUITTING, [tools_layer()],
                                                         {"Env": ["PATH=/bin"], "StopSignal": "SIGUSR1"})])

    def start_k3s(self, root="/var/lib/rancher/k3s/agent/containerd", state="/run/k3s/containerd"):
        self.upstream.start_etcd()
        self.upstream.start_apiserver()
        self.upstream.start_controllers()
        self.upstream.start_containerd(root, state)
        self.upstream.ctr("images", "import", self.images)
        self.upstream.start_kubelet()

    def create_journaling_pods(self):
        """Each container notes its end. Those that must end earlier take longer."""
        def journaling(name, delay, signal="TERM", first="", **more):
            script = f"{first}trap 'sleep {delay}; echo {name} >> /s/journal; exit' {signal}; sleep 9999 & touch /tmp/up; wait"
            return container(["sh", "-c", script], name=name, volumeMounts=[{"name": "s", "mountPath": "/s"}],
                             startupProbe={"exec": {"command": ["ls", "/tmp/up"]}, "periodSeconds": 1, "failureThreshold": 99},
                             **more)

        hook = {"preStop": {"exec": {"command": ["sh", "-c", "sleep 1; echo $WORD >> /s/journal"]}}}
        server = ("mkdir -p /tmp/cgi-bin; printf '#!/bin/sh\\necho http-hook >> /s/journal; echo' > /tmp/cgi-bin/stop; "
                  "chmod +x /tmp/cgi-bin/stop; httpd -p 8080 -h /tmp; ")
        specs = {
            "app": {"containers": [journaling("app", 1, "USR1", image=self.QUITTING, lifecycle=hook,
                                              env=[{"name": "WORD", "value": "exec-hook"}])],
                    "initContainers": [journaling("sidecar", 0, restartPolicy="Always")]},
            "critical": {"priorityClassName": "system-cluster-critical", "containers": [journaling(
                "critical", 0, first=server, ports=[{"name": "web", "containerPort": 8080}],
                lifecycle={"preStop": {"httpGet": {"port": "web", "path": "/cgi-bin/stop"}}})]},
            "storage": {"containers": [journaling("storage", 0, securityContext={"privileged": True})]},
            "stubborn": {"containers": [container(["sleep", "9999"])], "terminationGracePeriodSeconds": 1}}
        for name, spec in specs.items():
            self.upstream.create(pod(name, spec={"nodeName": self.host.name, "terminationGracePeriodSeconds": 60, "volumes": [
                {"name": "s", "hostPath": {"path": str(self.journal.parent)}}], **spec}))

    def create_workloads(self):
        create, api = self.upstream.create, self.upstream.api
        serve = ["sh", "-c", "echo hello > /tmp/index.html; httpd -p 8080 -h /tmp; exec serve"]
        for kind in ("Deployment", "StatefulSet", "DaemonSet"):
            path = create(dict(deployment(kind.lower(), command=serve, spec={"nodeName": self.host.name}), kind=kind))
            eventually(lambda: 1 in map(api.get(path)["status"].get, ("readyReplicas", "numberReady")), 60, kind)  # noqa: B023
        create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
                "spec": {"selector": {"app": "deployment"}, "ports": [{"port": 80, "targetPort": 8080}]}})
        eventually(lambda: "deployment-" in str(api.get("/apis/discovery.k8s.io/v1/endpointslices")), 30, "the endpoints")
        ingress = create({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "web"}, "spec": {
            "ingressClassName": "traefik", "rules": [{"host": "web.test", "http": {"paths": [
                {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}]}}]}})
        api.patch("merge", ingress + "/status", {"status": {"loadBalancer": {"ingress": [{"ip": self.host.address}]}}})

    def ready_pods(self, api, restarts=0):
        def uids():
            pods = api.get(PODS)["items"]
            assert all(must_be_ready(each) and each["status"]["containerStatuses"][0]["restartCount"] >= restarts
                       for each in pods)
            return {each["metadata"]["uid"] for each in pods}

        return eventually(uids, 60, "Ready pods")

    def migrate(self, *words):
        said = self.machine.take(*words).stdout
        self.assertEqual(self.journal.read_text().split(), ["exec-hook", "app", "sidecar", "http-hook", "critical", "storage"],
                         said)
        self.assertIn("pod default/stubborn is killed at the end of its grace period", said)
        self.assertNotIn("kubepods", self.host.run("sh", "-c", "cat /proc/[0-9]*/cgroup", check=False).stdout.replace(
            self.host.run("cat", "/proc/self/cgroup").stdout, ""))

    def test_workloads_move_to_mk_and_back(self):
        self.start_k3s()
        self.create_journaling_pods()
        digest = next(line.split()[2] for line in self.upstream.ctr("images", "ls").splitlines() if self.QUITTING in line)
        for name, repository in (("untagged", "a.test/untagged"), ("tagged", self.QUITTING.removesuffix(":1"))):
            self.upstream.ctr("images", "tag", self.QUITTING, f"{repository}@{digest}")
            self.upstream.create(pod(name, ["serve"], spec={"nodeName": self.host.name}, image=f"{repository}@{digest}"))
        self.create_workloads()
        pods = self.ready_pods(self.upstream.api)
        self.upstream.stop()
        self.migrate()
        self.cluster.start()
        said = self.machine.migrate("--verify", "--verify-timeout=100").stdout
        for line in ("Ready again: 9", "workloads that are Ready: 3", "Service ports that answer: 1", "default/web answers 200"):
            self.assertIn(line, said)
        self.assertEqual(self.ready_pods(self.cluster.api), pods)
        self.cluster.stop()
        self.machine.migrate("--undo")
        self.start_k3s()
        self.assertEqual(self.ready_pods(self.upstream.api, restarts=1), pods)

    def test_pods_of_an_external_runtime_stop_and_its_other_containers_do_not(self):
        self.machine.k3s.service("k3s", "server", "--container-runtime-endpoint", "/run/containerd/containerd.sock")
        self.start_k3s("/var/lib/containerd", "/run/containerd")
        self.create_journaling_pods()
        self.upstream.ctr("run", "--detach", "--null-io", "--cgroup", os.path.dirname(self.host.cgroup) + "/other",
                          self.QUITTING, "other", "serve")
        self.ready_pods(self.upstream.api)
        self.upstream.stop("kubelet", "kube-controller-manager", "kube-apiserver", "etcd")
        self.migrate("--accept-losses")  # the runtime's images
        self.assertRegex(self.upstream.ctr("tasks", "ls"), r"other +\d+ +RUNNING")
        self.cluster.start()
        failed = self.machine.migrate("--verify", "--verify-timeout=0", check=False)  # no registry has the images
        self.assertIn("FAILED: pod default/app is not Ready", failed.stdout)
