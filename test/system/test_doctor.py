"""mk doctor: what is wrong with a cluster, and what to type."""

import base64
import json
import os
import re
import tarfile
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import deployment, long
from lab.wait import eventually


class Doctor(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "patient").start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)

    def ask(self, kubeconfig=None):
        words = [fixture.lab.mk, "doctor", "--kubeconfig", kubeconfig or self.cluster.kubeconfig]
        return self.cluster.host.run(*words, check=False)

    def test_it_says_when_nothing_is_wrong_and_what_is(self):
        eventually(lambda: self.ask().stdout.startswith("no problem found\nchecked: servers, nodes"), 30, "a healthy cluster")
        self.assertEqual(self.ask().returncode, 0)
        space = self.cluster.namespace()
        self.addCleanup(self.cluster.api.request, "DELETE", f"/api/v1/namespaces/{space}")
        broken = deployment("web", 2, ["/bin/sh", "-c", "exit 3"])
        self.cluster.api.create(f"/apis/apps/v1/namespaces/{space}/deployments", broken)
        told = "container main keeps crashing, last with exit code 3\n    mk kubectl logs --previous -c main -n "
        eventually(lambda: " and 1 like it: CrashLoopBackOff: " + told + space in self.ask().stdout, 60, "both pods at once")
        self.assertEqual(self.ask().returncode, 1)

    def test_a_server_that_does_not_answer_is_named(self):
        config = f"{self.cluster.host.folder}/nowhere.yaml"
        with open(config, "w", encoding="ascii") as opened:
            opened.write("clusters: [{name: a, cluster: {server: 'https://127.0.0.1:9'}}]\n"
                         "contexts: [{name: a, context: {cluster: a}}]\ncurrent-context: a\n")
        done = self.ask(config)
        self.assertEqual(done.returncode, 1)
        self.assertIn("cluster: APIUnavailable: ", done.stdout)
        self.assertIn("https://127.0.0.1:9", done.stderr)

    def test_lists_are_printed_as_json(self):
        def run(*words):
            return self.cluster.host.run(fixture.lab.mk, *words, *self.cluster.node_flags(self.cluster.host, self.cluster.data),
                                         check=False)

        saved = run("snapshot", "save")
        self.assertEqual(saved.returncode, 0, saved.stderr)
        for verb, field in (("members", "version"), ("snapshot list", "created"), ("images list", "names"), ("check", "status")):
            self.assertTrue(json.loads(run(*verb.split(), "-o", "json").stdout)["items"][0][field], verb)
        self.assertEqual(run("members", "-o", "xml").returncode, 2)


class DoctorOfMachines(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "ailing", agent=False)
        self.host, self.data = self.cluster.host, self.cluster.data
        self.addCleanup(self.host.end)

    def reasons(self):
        done = self.host.run(fixture.lab.mk, "doctor", "--data-dir", self.data, "-o", "json", check=False)
        return [each["reason"] for each in json.loads(done.stdout)["items"]]

    def test_disks_damage_and_a_failed_start_are_reported_without_the_api(self):
        self.host.run("sh", "-c", f"mkdir -p {self.data} && mount -t tmpfs -o size=300m small {self.data}")
        self.cluster.start()
        self.host.run("sh", "-c", f"cd {self.data}; fallocate -l $(($(df -m --output=avail . | tail -1) - 40))M filler")
        self.assertEqual(self.reasons(), ["DiskFull"])
        self.cluster.kill()
        self.host.run("sh", "-c", f"cd {self.data}; rm filler; mkdir -p server/damaged/1; echo bit > server/damaged/1/reason")
        self.assertEqual(self.reasons(), ["NotRunning", "StoreDamaged", "APIUnavailable"])
        self.host.run(*self.cluster.server_words(), "--cluster-cidr", "nonsense", check=False)
        self.host.run("mount", "-o", "remount,ro", self.data)
        self.assertEqual(self.reasons(), ["DiskReadOnly", "Failed", "StoreDamaged", "APIUnavailable"])
        self.host.run("mount", "-o", "remount,rw", self.data)
        self.cluster.start()
        eventually(lambda: self.reasons() == ["StoreDamaged"], 20, "the end of the failure")

    def test_a_changed_configuration_is_reported_until_mk_restarts(self):
        self.cluster.start()
        self.assertEqual(self.reasons(), [])
        with open(self.host.folder + "/config.yaml", "w", encoding="ascii") as out:
            out.write("debug: true\n")
        self.assertIn("config.yaml", self.cluster.wait_finding("RestartDue")["what"])
        self.cluster.stop()
        self.cluster.start()
        self.assertEqual(self.reasons(), [])

    @long
    def test_failed_and_old_snapshots_are_reported_until_one_is_saved(self):
        folder = self.host.folder + "/snapshots"
        self.host.run("sh", "-c", f"mkdir -p {folder} && mount -t tmpfs -o size=1m small {folder}")
        self.cluster.flags += ["--snapshot-dir", folder, "--snapshot-schedule-cron", "* * * * *"]
        self.cluster.with_clock().start()
        self.cluster.clock.hurry(lambda: self.reasons() == ["SnapshotFailed", "SnapshotOld"], 120, "both findings")
        self.host.run("mount", "-o", "remount,size=200m", folder)
        self.host.run(fixture.lab.mk, "snapshot", "save", "--data-dir", self.data)
        eventually(lambda: self.reasons() == [], 20, "the end of both")


class Clocks(unittest.TestCase):
    def test_an_agent_whose_clock_is_ahead_is_named(self):
        cluster = Cluster(fixture.lab, "punctual", agent=False).start()
        self.addCleanup(cluster.host.end)
        cluster.with_clock()  # only the agent starts with it
        agent = cluster.join("early")
        self.addCleanup(agent.host.end)
        clock, cluster.clock = cluster.clock, None
        clock.advance(1800)
        self.assertRegex(cluster.wait_finding("ClockSkew", "early")["what"], "its clock is (29|30)m.* ahead of")


class SupportBundle(unittest.TestCase):
    def test_it_has_the_objects_and_no_secret(self):
        cluster = Cluster(fixture.lab, "asked").start()
        self.addCleanup(cluster.host.end)
        space = cluster.namespace()
        secret = {"metadata": {"name": "pin"}, "stringData": {"pin": "hunter2"}}
        cluster.api.create(f"/api/v1/namespaces/{space}/secrets", secret)
        cluster.api.create(f"/api/v1/namespaces/{space}/configmaps",
                           {"metadata": {"name": "settings"}, "data": {"url": "http://me:hunter2@db"}})
        path = f"{cluster.host.folder}/bundle.tar.gz"
        config = f"{cluster.host.folder}/bundled.yaml"
        with open(config, "w", encoding="utf-16") as out:
            out.write(f"etcd-s3-secret-key: hunter2\ns3-bucket: shop\nprivate-registry: {config}.registries\n")
        with open(config + ".registries", "w", encoding="ascii") as out:
            out.write("configs: {registry.example: {auth: {auth: hunter2, password: 'two hunter2'}}}\n")
        words = [fixture.lab.mk, "support-bundle", "--kubeconfig", cluster.kubeconfig, "--config", config, path]
        self.assertEqual(cluster.host.run(*words).stdout, path + "\n")
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        with tarfile.open(path) as opened:
            files = {each.name: opened.extractfile(each).read().decode("utf-8", "replace") for each in opened}
        self.assertIn("name: settings", files["objects/v1/configmaps.yaml"])
        self.assertIn("name: pin", files["objects/v1/secrets.yaml"])
        self.assertIn("kind: ClusterRole", files["objects/rbac.authorization.k8s.io/v1/clusterroles.yaml"])
        self.assertIn("Linux", files["machine/kernel"])
        self.assertIn("s3-bucket: shop", files["machine/config.yaml"])
        self.assertIn("registry.example", files["machine/registries.yaml"])
        self.assertEqual(files["problems.txt"], "")
        encoded = base64.b64encode(b"hunter2").decode()
        with open(cluster.kubeconfig, encoding="ascii") as opened:
            key = re.search(r"client-key-data: (\S+)", opened.read()).group(1)
        for name, text in files.items():
            for each in ("hunter2", encoded, key, "PRIVATE KEY"):
                self.assertNotIn(each, text, name)
        again = cluster.host.run(*words, check=False)
        self.assertEqual(again.returncode, 1, "a file that is there is never written over")
