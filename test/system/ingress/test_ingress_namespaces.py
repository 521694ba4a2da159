"""What the Ingresses of one namespace can do to those of another, and what the operator is told."""

import base64

from lab import fixture
from lab.wait import eventually
from lab.web import TRAEFIK, OnOwnGateway


class Namespaces(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.api.create("/api/v1/namespaces", {"metadata": {"name": "team"}})
        cls.service("one", [cls.two], namespace="team")

    def setUp(self):
        self.addCleanup(self.settings)

    def doctor_says(self, text, wanted=True):
        words = (fixture.lab.mk, "doctor", "--kubeconfig", self.cluster.kubeconfig)
        eventually(lambda: (text in self.host.run(*words, check=False).stdout) == wanted, 30, f"mk doctor about {text}")

    def test_a_foreign_middleware_needs_a_setting_unless_the_cluster_was_upgraded(self):
        self.traefik_object("Middleware", "mark", {"headers": {"customRequestHeaders": {"X-Mark": "1"}}})
        self.ingress("user", {TRAEFIK + "router.middlewares": "default-mark@kubernetescrd"}, namespace="team")
        self.answers("http://user.example/", 403)
        self.doctor_says("shared-objects")

        # Without its class, the gateway starts as it does after a migration from another controller.
        eventually(lambda: self.api.get("/apis/networking.k8s.io/v1/namespaces/team/ingresses/user")["status"]["loadBalancer"],
                   30, "the address of the Ingress")
        self.api.delete("/apis/networking.k8s.io/v1/ingressclasses/mk")
        self.cluster.stop()
        self.cluster.start()
        type(self).api = self.cluster.api
        self.answers("http://user.example/")
        self.sees_event("user", "IsolationNotEnforced", "default/mark", "team")
        self.doctor_says("namespace-isolation is warn")

        self.settings(namespace_isolation="enforce", shared_objects="default")
        self.doctor_says("ingress team/user", False)
        self.assertEqual(self.ask("http://user.example/").seen["headers"]["x-mark"], "1")

    def test_an_older_ingress_cannot_be_moved_to_a_reserved_host(self):
        self.settings(reserve_hosts="true")
        self.ingress("a-early", path="/login", namespace="team")
        self.ingress("z-shop")

        def reservations():
            return base64.b64decode(self.api.get("/api/v1/namespaces/kube-system/secrets/mk-gateway-hosts")["data"]["hosts"])

        eventually(lambda: b"z-shop.example default" in reservations(), 30, "the reservation")
        path = "/apis/networking.k8s.io/v1/namespaces/team/ingresses/a-early"
        rules = self.api.get(path)["spec"]["rules"]
        self.api.patch("merge", path, {"spec": {"rules": [{**rules[0], "host": "z-shop.example"}]}})
        self.sees_event("a-early", "HostConflict", "reserve-hosts", "team")
        self.assertEqual(self.answers("http://z-shop.example/login").seen["backend"], "one")
        self.api.delete("/apis/networking.k8s.io/v1/namespaces/default/ingresses/z-shop")
        eventually(lambda: b"z-shop.example team" in reservations(), 30, "the released host")
        self.assertEqual(self.answers("http://z-shop.example/login").seen["backend"], "two")

    def test_a_load_balancer_takes_port_80_only_if_it_is_trusted_or_no_host_is_reserved(self):
        self.settings(reserve_hosts="true")
        self.ingress("kept")
        self.answers("http://kept.example/")
        path = "/api/v1/namespaces/team/services"
        self.api.create(path, {"metadata": {"name": "lb"}, "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}})
        self.addCleanup(self.api.delete, path + "/lb")
        status = lambda: self.api.get(path + "/lb")["status"]  # noqa: E731
        eventually(lambda: "reserve-hosts" in status()["conditions"][0]["message"], 30, "the refusal")
        self.assertEqual(self.answers("http://kept.example/").seen["backend"], "one")
        self.settings(reserve_hosts="true", trusted_namespaces="team")
        eventually(lambda: status()["loadBalancer"]["ingress"], 30, "the address of a trusted namespace")

    def test_an_external_name_does_not_reach_a_node(self):
        self.settings(namespace_isolation="enforce")
        self.service("node", [], namespace="team", type="ExternalName", externalName=self.host.address, port=6443)
        self.ingress("node", service="node", port=6443, namespace="team")
        self.sees_event("node", "BrokenReference", "belongs to a node", "team")
        self.answers("http://node.example/", 503)
