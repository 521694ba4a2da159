"""--profile cis: each control of the CIS Kubernetes Benchmark that a default cluster fails, judged by behaviour."""

import base64
import json
import socket
import unittest

from lab import fixture
from lab.client import Credentials
from lab.cluster import Cluster
from lab.fixture import pod
from lab.wait import eventually

RESTRICTED = {"runAsNonRoot": True, "runAsUser": 1000, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
              "seccompProfile": {"type": "RuntimeDefault"}}


class Profile(fixture.PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        # The test images are imported and have no registry.
        flags = ["--profile", "cis", "--kube-apiserver-arg", "disable-admission-plugins=AlwaysPullImages"]
        cls.cluster = Cluster(fixture.lab, "cis", flags=flags)
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()

    def test_pods_must_be_restricted(self):
        for spec, context in (({"hostPID": True}, RESTRICTED), ({}, {}), ({}, {**RESTRICTED, "runAsUser": 0})):
            answer = self.api.request("POST", self.core + "/pods", pod("refused", spec=spec, securityContext=context))
            self.assertEqual(answer.status, 403)
            self.assertIn("restricted", answer.json["message"])

    def test_a_pod_has_no_token_and_its_namespace_a_network_policy(self):
        eventually(lambda: self.api.get(self.core + "/serviceaccounts/default").get("automountServiceAccountToken") is False)
        self.start(pod("plain", securityContext=RESTRICTED))
        self.assertEqual(self.shell("plain", "test -e /var/run/secrets/kubernetes.io || echo none"), "none")
        policies = f"/apis/networking.k8s.io/v1/namespaces/{self.namespace}/networkpolicies"
        [policy] = eventually(lambda: self.api.get(policies)["items"])
        self.assertEqual(policy["spec"]["ingress"], [{"from": [{"podSelector": {}}]}])

    def test_an_agent_joins_and_limits_its_pods(self):
        agent = self.cluster.join("cisagent", flags=["--profile", "cis"])
        self.addCleanup(self.api.request, "DELETE", "/api/v1/nodes/" + agent.host.name)
        self.addCleanup(agent.host.end)
        for node in (self.cluster.host.name, agent.host.name):
            settings = self.api.get(f"/api/v1/nodes/{node}/proxy/configz")["kubeletconfig"]
            self.assertEqual((settings["seccompDefault"], settings["podPidsLimit"], settings["streamingConnectionIdleTimeout"]),
                             (True, 4096, "5m0s"))

    def test_component_ports_listen_on_loopback_only(self):
        listeners = self.cluster.host.run("ss", "-Hltn").stdout.split()
        self.assertEqual(sorted(each for each in listeners if each.endswith((":10257", ":10259"))),
                         ["127.0.0.1:10257", "127.0.0.1:10259"])


class Api(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        flags = ["--profile", "cis", "--kube-apiserver-arg", "request-timeout=8s"]
        cls.cluster = Cluster(fixture.lab, "cisapi", agent=False, flags=flags)
        cls.addClassCleanup(cls.cluster.host.end)
        cls.api = cls.cluster.start().api
        cls.core = "/api/v1/namespaces/" + cls.cluster.namespace()

    def test_anonymous_requests_are_refused(self):
        anonymous = self.cluster.client(Credentials(self.cluster.credentials().ca))
        self.assertEqual(anonymous.request("GET", "/version").status, 401)

    def test_the_administrator_is_outside_system_masters(self):
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
        user = self.api.create("/apis/authentication.k8s.io/v1/selfsubjectreviews", review)["status"]["userInfo"]
        self.assertEqual(sorted(user["groups"]), ["system:authenticated", "system:mk:cluster-admins"])

    def test_admission_plugins_are_enabled(self):
        made = self.api.create(self.core + "/pods", pod("pulled", securityContext=RESTRICTED))
        self.assertEqual(made["spec"]["containers"][0]["imagePullPolicy"], "Always")
        service = {"metadata": {"name": "external"}, "spec": {"externalIPs": ["192.0.2.1"], "ports": [{"port": 80}]}}
        self.assertEqual(self.api.request("POST", self.core + "/services", service).status, 403)

    def test_secrets_are_encrypted_and_audited_without_their_values(self):
        self.api.create(self.core + "/secrets", {"metadata": {"name": "pin"}, "stringData": {"pin": "marker-4711"}})
        encoded = base64.b64encode(b"marker-4711").decode()

        def audited():
            with open(self.cluster.data + "/server/logs/audit.log", encoding="utf-8") as log:
                events = [json.loads(line) for line in log if '"secrets"' in line and line.endswith("\n")]
            return [each for each in events if each["verb"] == "create" and each["user"]["username"] == "mk-admin"]

        self.assertEqual(eventually(audited)[0]["level"], "Metadata")
        found = self.cluster.host.run("grep", "-rlE", f"marker-4711|{encoded}", self.cluster.data, check=False)
        self.assertEqual(found.stdout, "")
        status = self.cluster.host.run(fixture.lab.mk, "secrets-encrypt", "status", "--data-dir", self.cluster.data)
        self.assertRegex(status.stdout, r"(?i)\benabled\b")

    def test_the_token_of_a_pod_is_not_extended(self):
        bound = self.api.create(self.core + "/pods", pod("bound", securityContext=RESTRICTED))["metadata"]
        request = {"spec": {"expirationSeconds": 3607,
                            "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "bound", "uid": bound["uid"]}}}
        token = self.api.create(self.core + "/serviceaccounts/default/token", request)["status"]["token"]
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        self.assertEqual(claims["exp"] - claims["iat"], 3607)

    def test_a_request_that_takes_too_long_gets_504(self):
        hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
        with socket.create_server((f"{fixture.lab.NETWORK}.1", 0)) as silent:
            self.api.create(hooks, {"metadata": {"name": "silent"}, "webhooks": [{
                "name": "silent.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
                "failurePolicy": "Ignore", "clientConfig": {"url": "https://%s:%d" % silent.getsockname()},
                "objectSelector": {"matchLabels": {"slow": "yes"}},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}]}]})
            for name, query in (("slow", ""), ("patient", "?timeout=1h")):
                slow = {"metadata": {"name": name, "labels": {"slow": "yes"}}}
                answer = self.cluster.client().request("POST", self.core + "/configmaps" + query, slow, timeout=30)
                self.assertEqual((answer.status, answer.json["reason"]), (504, "Timeout"))
        self.api.expect(404, "GET", self.core + "/configmaps/slow")

    def test_an_unknown_profile_is_refused(self):
        done = self.cluster.host.run(fixture.lab.mk, "server", "--profile", "cis-1.5", check=False)
        self.assertEqual((done.returncode, "the only profile is cis" in done.stderr), (2, True))
