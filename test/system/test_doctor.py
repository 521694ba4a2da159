"""mk doctor: what is wrong with a cluster, and what to type."""

import base64
import os
import re
import tarfile
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import deployment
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
        eventually(lambda: self.ask().stdout == "nothing is wrong\n", 30, "a healthy cluster")
        self.assertEqual(self.ask().returncode, 0)
        space = self.cluster.namespace()
        self.addCleanup(self.cluster.api.request, "DELETE", f"/api/v1/namespaces/{space}")
        broken = deployment("web", 2, ["/bin/sh", "-c", "exit 3"])
        self.cluster.api.create(f"/apis/apps/v1/namespaces/{space}/deployments", broken)
        told = "container main ends again and again, last with exit code 3\n    mk kubectl logs --previous -c main -n "
        eventually(lambda: " and 1 like it: " + told + space in self.ask().stdout, 60, "both pods in one sentence")
        self.assertEqual(self.ask().returncode, 1)

    def test_a_server_that_does_not_answer_is_named(self):
        config = f"{self.cluster.host.folder}/nowhere.yaml"
        with open(config, "w", encoding="ascii") as opened:
            opened.write("clusters: [{name: a, cluster: {server: 'https://127.0.0.1:9'}}]\n"
                         "contexts: [{name: a, context: {cluster: a}}]\ncurrent-context: a\n")
        done = self.ask(config)
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("https://127.0.0.1:9", done.stderr)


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
