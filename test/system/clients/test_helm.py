"""The real Helm with the chart that it makes for beginners, and with what charts have beside it: CRDs and hooks."""

import json
import os
import subprocess

from lab import fixture, programs
from lab.fixture import OnSharedCluster
from lab.laboratory import TOOLS

VALUES = """
fullnameOverride: web
image: {repository: registry.example/guestbook/front, tag: v1}
service: {port: 8080}
readinessProbe: {periodSeconds: 1}
volumes: [{name: page, configMap: {name: page}}]
volumeMounts: [{name: page, mountPath: /www/index.html, subPath: index.html}]
"""
PAGE = """
apiVersion: v1
kind: ConfigMap
metadata: {name: page}
data: {index.html: "Welcome to {{ .Release.Name }}"}
"""
CRD = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shops.helm.example}
spec:
  group: helm.example
  names: {kind: Shop, plural: shops, singular: shop}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""
SHOP = """
apiVersion: helm.example/v1
kind: Shop
metadata: {name: corner}
spec: {replicas: {{ .Values.replicaCount }}}
"""
HOOK = f"""
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {{helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-delete-policy: before-hook-creation}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{{name: main, image: "{TOOLS}", imagePullPolicy: Never, command: ["true"]}}]
"""


class Helm(OnSharedCluster):
    @classmethod
    def setUpClass(cls):
        programs.need("helm")
        super().setUpClass()

    def helm(self, *words, check=True):
        home = self.cluster.host.folder
        environment = {"PATH": os.environ["PATH"], "HOME": home, "KUBECONFIG": self.cluster.kubeconfig}
        done = subprocess.run([fixture.lab.helm, "-n", self.namespace, *words], capture_output=True, text=True, timeout=120,
                              env=environment, cwd=home, check=False)
        self.assertTrue(done.returncode == 0 or not check, f"helm {words}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def chart(self):
        self.helm("create", self.namespace)
        folder = os.path.join(self.cluster.host.folder, self.namespace)
        os.mkdir(os.path.join(folder, "crds"))
        for name, text in (("crds/shop.yaml", CRD), ("templates/shop.yaml", SHOP), ("templates/page.yaml", PAGE),
                           ("templates/migrate.yaml", HOOK), ("mine.yaml", VALUES)):
            with open(os.path.join(folder, name), "w", encoding="utf-8") as out:
                out.write(text)
        # Its test would pull busybox.
        path = os.path.join(folder, "templates", "tests", "test-connection.yaml")
        with open(path, encoding="utf-8") as opened:
            text = opened.read()
        self.assertIn("image: busybox", text)
        with open(path, "w", encoding="utf-8") as out:
            out.write(text.replace("image: busybox", f"image: {TOOLS}"))
        return folder

    def replicas(self):
        return [self.api.get(f"{self.apps}/deployments/web")["status"].get("readyReplicas"),
                self.api.get(f"/apis/helm.example/v1/namespaces/{self.namespace}/shops/corner")["spec"]["replicas"]]

    def test_a_chart_is_installed_tested_upgraded_rolled_back_and_removed(self):
        chart = self.chart()
        self.assertIn("STATUS: deployed", self.helm("install", "web", chart, "--wait", "-f", os.path.join(chart, "mine.yaml")))
        self.assertEqual(self.replicas(), [1, 1])
        self.assertIn("Succeeded", self.helm("test", "web"))
        self.helm("upgrade", "web", chart, "--wait", "--reuse-values", "--set", "replicaCount=2")
        self.assertEqual(self.replicas(), [2, 2])
        self.helm("rollback", "web", "1", "--wait")
        self.assertEqual(self.replicas(), [1, 1])
        history = json.loads(self.helm("history", "web", "-o", "json"))
        self.assertEqual([each["status"] for each in history], ["superseded", "superseded", "deployed"])
        self.helm("uninstall", "web", "--wait")
        self.assertEqual(self.api.get(f"{self.apps}/deployments")["items"], [])
        self.assertEqual(json.loads(self.helm("list", "-o", "json")), [])

    def test_what_the_server_refuses_fails_the_release(self):
        said = self.helm("install", "web", self.chart(), "--set", "service.type=Nonsense", check=False)
        self.assertIn('Unsupported value: "Nonsense"', said)
