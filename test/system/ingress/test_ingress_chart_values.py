"""The values of Traefik's chart are applied for their own port, or they close it. The test's client is outside the cluster."""

import json
import socket

from lab import fixture, programs
from lab.wait import eventually
from lab.web import TRAEFIK_PORTS, OnOwnGateway, fetch, start_traefik

CONFIG = "/apis/helm.cattle.io/v1/namespaces/kube-system/helmchartconfigs/traefik"
SERVICE = "/api/v1/namespaces/kube-system/services/mk-gateway"
HTTP, HTTPS = "http://shop.example/", "https://shop.example/"
OFFICE = "192.0.2.0/24"
CLOSED = None  # the port neither answers nor is listed
HEADER = b"PROXY TCP4 192.0.2.7 10.0.0.1 4000 80\r\n"


class ChartValues(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.ingress("shop", {"kubernetes.io/ingress.class": "traefik"})

    def setUp(self):
        self.values()
        self.statuses(200, 200)

    def values(self, **values):
        answer = self.api.apply(CONFIG, {"apiVersion": "helm.cattle.io/v1", "kind": "HelmChartConfig",
                                         "metadata": {"name": "traefik"}, "spec": {"values": values}})
        self.assertIn(answer.status, (200, 201), answer)

    def status(self, url, port):
        said = self.host.run(fixture.lab.mk, "status", "--ports", "-o", "json", "--data-dir", self.cluster.data).stdout
        if any((each["address"], each["port"]) == (self.host.address, port) for each in json.loads(said)["ports"]):
            socket.create_connection((self.host.address, port), 3).close()
            return self.ask(url).status
        with self.assertRaises(TimeoutError):
            socket.create_connection((self.host.address, port), 0.5).close()
        return CLOSED

    def statuses(self, *wanted):
        eventually(lambda: (self.status(HTTP, 80), self.status(HTTPS, 443)) == wanted, 30, f"the statuses {wanted}")

    def test_an_unknown_value_closes_its_port_until_it_is_removed(self):
        self.values(ports={"web": {"hostIP": "127.0.0.1"}}, resources={"limits": {"cpu": 1}})
        self.statuses(CLOSED, 200)
        self.sees_event("traefik", "ProtectionNotEnforced", "refuses all clients of web.*hostip.*remove them", "kube-system")
        self.values(resources={"limits": {"cpu": 1}})
        self.statuses(200, 200)

    def test_source_ranges_and_a_closed_service_hold_at_the_ports_of_the_node(self):
        self.values(service={"type": "ClusterIP"})
        self.statuses(CLOSED, CLOSED)
        address = self.api.get(SERVICE)["spec"]["clusterIP"]
        self.host.run("curl", "-sf", "--noproxy", "*", "-HHost:shop.example", address)
        self.values(service={"loadBalancerSourceRanges": [self.own + "/32"]})
        self.statuses(200, 200)
        self.values(service={"loadBalancerSourceRanges": [OFFICE]}, ports={"web": {"proxyProtocol": {"insecure": True}}})
        self.statuses(403, 403)
        self.assertEqual(self.ask(HTTP, preface=HEADER).status, 400)
        self.values()
        self.statuses(200, 200)
        self.addCleanup(self.api.patch, "merge", SERVICE, {"spec": {"loadBalancerSourceRanges": None}})
        # With another class, the node's address is not one of the Service, so only the gateway can refuse.
        self.api.patch("merge", SERVICE, {"spec": {"type": "LoadBalancer", "loadBalancerClass": "example.com/other",
                                                   "loadBalancerSourceRanges": [OFFICE]}})
        self.statuses(403, 403)

    def test_a_proxy_header_is_accepted_only_at_the_port_that_trusts_the_proxy(self):
        self.values(ports={"websecure": {"proxyProtocol": {"trustedIPs": [self.own]}}})
        self.assertIn("192.0.2.7", str(self.answers(HTTPS, preface=HEADER).seen))
        self.assertEqual(self.ask(HTTP, preface=HEADER).status, 400)

    def test_the_tls_options_of_the_chart_are_applied(self):
        self.values(tlsOptions={"default": {"clientAuth": {"clientAuthType": "RequireAnyClientCert"}}})
        self.answers(HTTPS, 400)

    def test_middlewares_and_redirects_equal_those_of_a_real_traefik(self):
        for name in ("web", "websecure"):
            self.traefik_object("Middleware", name, {"addPrefix": {"prefix": "/" + name}})
        lists = [f"--entrypoints.{name}.http.middlewares=default-{name}@kubernetescrd" for name in ("web", "websecure")]

        def redirect(name):
            return [f"--entrypoints.{name}.http.redirections.entrypoint.{each}" for each in ("to=:8444", "permanent=false")]

        def targets(ports):
            return [(fetch(self.host.address, url + "a", ports=ports).seen or {}).get("target") for url in (HTTP, HTTPS)]

        def redirects(port):
            replies = [fetch(self.host.address, HTTP + "a?b", method, ports=(port, 0)) for method in ("GET", "POST")]
            return [(each.status, each.headers.get("location")) for each in replies]

        start_traefik(self, programs.need("traefik"), *lists, "--entrypoints.old.address=:8081", *redirect("old"))
        self.values(additionalArguments=lists)
        for ports in (TRAEFIK_PORTS, (80, 443)):
            eventually(lambda ports=ports: targets(ports) == ["/web/a", "/websecure/a"], 90, f"the prefixes at {ports}")
        self.values(additionalArguments=redirect("web"))
        self.answers(HTTP, 302)
        self.assertEqual(redirects(80), redirects(8081))
