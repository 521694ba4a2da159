"""mk doctor: what is wrong with a cluster, and what to type."""

import base64
import json
import os
import pathlib
import re
import tarfile
import unittest

from clock import Clock
from lab import fixture
from lab.client import Client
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

    def test_a_note_is_printed_and_does_not_fail(self):
        space = self.cluster.namespace()
        self.addCleanup(self.cluster.api.request, "DELETE", f"/api/v1/namespaces/{space}")
        self.cluster.api.create(f"/apis/apps/v1/namespaces/{space}/deployments", deployment("web", 0))
        self.cluster.api.create(f"/api/v1/namespaces/{space}/services",
                                {"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}})
        words = [fixture.lab.mk, "doctor", "--kubeconfig", self.cluster.kubeconfig]
        later = Clock(self.cluster.host.folder, 90).environment()
        said = eventually(lambda: self.cluster.host.run(*words, environment=later).stdout, 60, "the exit code 0")
        self.assertRegex(said, f"\nnote: service {space}/web: NoEndpoints: .*\n  decision: .*\n    mk kubectl scale [^#]*$")

    def test_a_server_that_does_not_answer_is_named(self):
        config = f"{self.cluster.host.folder}/nowhere.yaml"
        with open(config, "w", encoding="ascii") as opened:
            opened.write("clusters: [{name: a, cluster: {server: 'https://127.0.0.1:9'}}]\n"
                         "contexts: [{name: a, context: {cluster: a}}]\ncurrent-context: a\n")
        done = self.ask(config)
        self.assertEqual(done.returncode, 1)
        self.assertIn("cluster: APIUnavailable: ", done.stdout)
        self.assertIn("https://127.0.0.1:9", done.stderr)

    def test_an_examination_of_nothing_fails(self):
        done = self.ask("/nonexistent/shpo.yaml")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, "NoCluster: .*shpo.yaml")
        config = f"{self.cluster.host.folder}/guest.yaml"
        with open(self.cluster.kubeconfig, encoding="ascii") as own, open(config, "w", encoding="ascii") as out:
            out.write(re.sub("( +)client-key-data:", r"\1as: guest\n\g<0>", own.read()))
        done = self.ask(config)
        self.assertEqual(done.returncode, 1)
        self.assertIn("you may list nothing", done.stdout)

    def test_only_users_with_access_to_the_kubelet_read_its_diagnosis(self):
        own = self.cluster.credentials()
        token = self.cluster.mk_kubectl("create", "token", "default", "-n", self.cluster.namespace()).stdout.strip()
        for credentials, status in ((own, 200), (own.with_token(token), 403), (own.nobody(), 401)):
            self.assertEqual(Client(self.cluster.host.address, 10250, credentials).request("GET", "/diagnosis").status, status)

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
        self.host.run("sh", "-c", f"mkdir -p {folder} && mount -t tmpfs -o size=8k small {folder}")
        self.cluster.flags += ["--snapshot-dir", folder, "--snapshot-schedule-cron", "* * * * *"]
        self.cluster.with_clock().start()
        self.cluster.clock.hurry(lambda: self.reasons() == ["SnapshotFailed", "SnapshotOld"], 120, "both findings")
        self.host.run("mount", "-o", "remount,size=200m", folder)
        self.host.run(fixture.lab.mk, "snapshot", "save", "--data-dir", self.data)
        eventually(lambda: self.reasons() == [], 20, "the end of both")


class LastingProblems(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "retrying", agent=False).with_clock()
        self.addCleanup(self.cluster.host.end)

    def wait(self, reason, present=True):
        def look():
            found = [each for each in self.cluster.doctor() if each["reason"] == reason]
            return found[0] if present else not found

        return self.cluster.clock.hurry(look, 60, f"{reason} present: {present}")

    def test_a_failing_manifest_is_in_the_log_the_findings_and_the_metrics_until_it_is_removed(self):
        environment = dict(self.cluster.environment(), RC_SVCNAME="mk")
        self.cluster.environment = lambda: environment
        manifest = pathlib.Path(self.cluster.start().data, "server/manifests/till.yaml")
        manifest.write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: Till}}")
        found = self.wait("ManifestFailed")
        self.assertEqual(found["about"], "manifest till.yaml")
        self.assertIn("/var/log/mk.log", found["cure"])
        self.assertIn('mk_problems{reason="ManifestFailed"} 1', self.cluster.api.request("GET", "/metrics").text)
        self.assertEqual(pathlib.Path(self.cluster.log).read_text().count("cannot apply a manifest, will retry"), 1)
        manifest.unlink()
        self.wait("ManifestFailed", False)

    def test_the_problem_of_an_agent_is_seen_from_the_server(self):
        agent = self.cluster.start().join("van")
        self.addCleanup(agent.host.end)
        manifest = pathlib.Path(agent.data, "agent/pod-manifests/till.yaml")
        manifest.write_text(json.dumps({**fixture.pod("till"), "metadata": {"name": "till", "namespace": "later"}}))
        self.assertEqual(self.wait("StaticPodFailed")["about"], "node " + agent.host.name)
        self.cluster.api.create("/api/v1/namespaces", {"metadata": {"name": "later"}})
        self.wait("StaticPodFailed", False)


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
        with open(cluster.data + "/server/token", encoding="ascii") as opened:
            token = opened.read().strip().rpartition(":")[2]
        # Labels are collected, so only the search removes these values.
        cluster.api.create(f"/api/v1/namespaces/{space}/configmaps",
                           {"metadata": {"name": "labelled", "labels": {"a": "hunter2", "b": token[:63]}}})
        path = f"{cluster.host.folder}/bundle.tar.gz"
        config = f"{cluster.host.folder}/bundled.yaml"
        with open(config, "w", encoding="utf-16") as out:
            out.write(f"etcd-s3-secret-key: hunter2\ns3-bucket: shop\nprivate-registry: {config}.registries\n")
        with open(config + ".registries", "w", encoding="ascii") as out:
            out.write("configs: {registry.example: {auth: {auth: hunter2, password: 'two hunter2'}}}\n")
        words = [fixture.lab.mk, "support-bundle", "--kubeconfig", cluster.kubeconfig, "--config", config,
                 "--data-dir", cluster.data, path]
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
            for each in ("hunter2", encoded, key, token[:63], "PRIVATE KEY"):
                self.assertNotIn(each, text, name)
        again = cluster.host.run(*words, check=False)
        self.assertEqual(again.returncode, 1, "a file that is there is never written over")
