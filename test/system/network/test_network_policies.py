"""NetworkPolicies on two nodes, with real packets: to pods and through Services, allowed and refused."""

import unittest

from lab import fixture
from lab.cluster import Cluster, is_ready
from lab.fixture import pod
from lab.wait import eventually

WEB = ["sh", "-c", "cd /tmp; echo hello > index.html; httpd -p 9090 -h /tmp; exec httpd -f -p 8080 -h /tmp"]
WAIT = ["sleep", "1000"]


def ask(address, port=8080):
    return f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {address} {port}"


class NetworkPolicies(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "first").start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agent = cls.cluster.join("second")
        cls.addClassCleanup(cls.agent.host.end)
        cls.api = cls.cluster.api

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.policies = f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies"
        self.addCleanup(self.api.request, "DELETE", f"/api/v1/namespaces/{self.space}")

    def start(self, name, command, host, **more):
        body = pod(name, command, spec={"nodeName": host.name}, **more)
        self.api.create(self.core + "/pods", body)
        eventually(lambda: is_ready(self.cluster.pod(self.space, name)), 40, f"pod {name}")
        return self.cluster.pod(self.space, name)["status"]["podIP"]

    def policy(self, name, **spec):
        self.api.create(self.policies, {"metadata": {"name": name}, "spec": spec})

    def reaches(self, name, address, port=8080):
        return "hello" in self.cluster.exec(self.space, name, "sh", "-c", ask(address, port), check=False).stdout

    def test_policies_hold_between_nodes_and_through_services(self):
        web = self.start("web", WEB, self.agent.host, ports=[{"name": "http", "containerPort": 8080}])
        self.start("shop", WAIT, self.cluster.host)
        self.start("other", WAIT, self.agent.host)
        service = self.api.create(self.core + "/services", {
            "metadata": {"name": "web"}, "spec": {"selector": {"app": "web"}, "ports": [{"port": 8080}]}})
        front = service["spec"]["clusterIP"]
        eventually(lambda: all(self.reaches(each, front) for each in ("shop", "other", "web")), 20, "answers to all")

        self.policy("shops", podSelector={"matchLabels": {"app": "web"}}, policyTypes=["Ingress"],
                    ingress=[{"from": [{"podSelector": {"matchLabels": {"app": "shop"}}}], "ports": [{"port": "http"}]}])
        for name, address, port in (("other", web, 8080), ("other", front, 8080), ("shop", web, 9090)):
            eventually(lambda: not self.reaches(name, address, port), 20, f"{name} kept from {address}:{port}")  # noqa: B023
        # No policy keeps a pod from itself.
        for name, address in (("shop", web), ("shop", front), ("web", front)):
            eventually(lambda: self.reaches(name, address), 20, f"{name} to reach {address}")  # noqa: B023
        health = self.agent.host.run("curl", "-s", "-m", "2", f"http://{web}:8080/", check=False)
        self.assertEqual(health.stdout, "hello\n")  # nor its node from it, whose kubelet probes it

        self.api.delete(self.policies + "/shops")
        eventually(lambda: self.reaches("other", front), 20, "an answer without the policy")

    def test_a_pod_is_closed_before_its_first_packet(self):
        web = self.start("web", WEB, self.cluster.host)
        self.policy("closed", podSelector={"matchLabels": {"app": "hasty"}}, policyTypes=["Egress"])
        for host in (self.cluster.host, self.agent.host):
            self.assertIn("hello", self.first_words(host, "free", web))
            log = self.first_words(host, "hasty", web)
            self.assertNotIn("hello", log)
            self.assertIn("10.43.0.1", log)  # the node's DNS answers

    def test_a_pod_without_an_address_in_its_status_stays_closed_after_a_restart(self):
        hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
        self.api.create(hooks, {"metadata": {"name": "down"}, "webhooks": [{
            "name": "down.shop.example", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": "https://127.0.0.1:1/"}, "objectSelector": {"matchLabels": {"app": "silent"}},
            "rules": [{"operations": ["UPDATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods/status"]}]}]})
        self.addCleanup(self.api.delete, hooks + "/down")
        self.policy("closed", podSelector={"matchLabels": {"app": "silent"}}, policyTypes=["Ingress"])
        self.start("shop", WAIT, self.agent.host)
        self.api.create(self.core + "/pods", pod("silent", WEB, spec={"nodeName": self.agent.host.name}))
        web = eventually(lambda: self.cluster.exec(self.space, "silent", "hostname", "-i", check=False).stdout.strip(), 40)
        self.agent.process.stop()
        self.agent.start()
        self.start("later", WAIT, self.agent.host)  # it starts only after the new rules
        self.assertNotIn("podIP", self.cluster.pod(self.space, "silent")["status"])
        self.assertFalse(self.reaches("shop", web))
        self.api.delete(self.policies + "/closed")
        eventually(lambda: self.reaches("shop", web), 20, "an answer without the policy")

    def first_words(self, host, app, address):
        """What a pod hears that asks at once."""
        name = f"{app}-{host.name}"
        command = ["sh", "-c", ask(address) + "; nslookup kubernetes.default.svc.cluster.local"]
        body = pod(name, command, {"app": app}, {"nodeName": host.name, "restartPolicy": "Never"})
        self.api.create(self.core + "/pods", body)
        eventually(lambda: self.cluster.pod(self.space, name)["status"]["phase"] in ("Succeeded", "Failed"), 40, name)
        return self.api.request("GET", f"{self.core}/pods/{name}/log").text
