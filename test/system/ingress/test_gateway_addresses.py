"""Gateways with their own addresses. The first two tests follow HTTPRouteMultipleGateways and TLSRouteHostnameIntersection of the
Gateway API's conformance suite."""

import ssl

from lab.gateway import GROUP, certificate_secret
from lab.wait import eventually
from lab.web import OnOwnGateway, fetch

OBJECTS = GROUP + "/namespaces/default"
SERVICES = "/api/v1/namespaces/default/services"
HTTP = {"name": "http", "port": 80, "protocol": "HTTP"}


class WithGateways(OnOwnGateway):
    def setUp(self):
        eventually(lambda: self.api.get(GROUP + "/gatewayclasses/mk"), 30, "the GatewayClass")

    def make(self, resource, name, spec):
        self.api.create(f"{OBJECTS}/{resource}", {"metadata": {"name": name}, "spec": spec})
        self.addCleanup(lambda: self.api.request("DELETE", f"{OBJECTS}/{resource}/{name}"))

    def gateway(self, name, listener, **spec):
        self.make("gateways", name, {"gatewayClassName": "mk", "listeners": [listener], **spec})

    def route(self, name, gateways, service, path="/"):
        self.make("httproutes", name, {"parentRefs": [{"name": each} for each in gateways], "rules": [
            {"matches": [{"path": {"value": path}}], "backendRefs": [{"name": service, "port": 80}]}]})

    def address(self, gateway):
        return eventually(lambda: self.api.get(f"{OBJECTS}/gateways/{gateway}")["status"]["addresses"][0]["value"], 30, gateway)

    def reaches(self, address, url, backend, **options):
        def attempt():
            seen = fetch(address, url, **options).seen
            return seen["backend"] == backend and seen

        return eventually(attempt, 30, f"{backend} for {url} at {address}")

    def is_not_programmed(self, gateway, reason):
        eventually(lambda: [each["reason"] for each in self.api.get(f"{OBJECTS}/gateways/{gateway}")["status"]["conditions"]
                            if each["type"] == "Programmed"] == [reason], 30, reason)


class FromPool(WithGateways):
    flags = ("--load-balancer-pool", "10.99.0.230-10.99.0.245")

    def setUp(self):
        super().setUp()
        self.settings(own_addresses="true")

    def test_a_route_is_served_only_by_its_own_gateways(self):
        self.backend("three")
        for name, service in (("same", "two"), ("all", "three")):
            self.gateway(name, HTTP)
            self.route(name, [name], service)
        self.route("shared", ["same", "all"], "one", "/shared")
        self.ingress("shop")
        for name, service in (("same", "two"), ("all", "three")):
            seen = self.reaches(self.address(name), "http://shop.example/", service)
            self.assertEqual((seen["headers"]["x-real-ip"], seen["headers"]["x-forwarded-port"]), (self.own, "80"))
            self.reaches(self.address(name), "http://any.example/shared", "one")
        self.reaches(self.host.address, "http://shop.example/", "one")
        self.assertEqual(self.ask("http://any.example/shared").status, 404)

    def test_tls_routes_serve_the_intersection_with_their_listener(self):
        _, certificate = certificate_secret(self.host, "inner", "abc.example.com,DNS:other.example.com")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, self.host.folder + "/inner.key")
        for name in ("first", "second"):
            self.backend(name, tls=context)
        cases = {"exact": ("abc.example.com", ["*.example.com"]), "narrow": ("*.example.com", ["abc.example.com", "*.com"]),
                 "wide": ("*.com", ["abc.example.com", "*.example.com"]), "any": (None, ["abc.example.com", "*.com"])}
        for name, (hostname, routes) in cases.items():
            self.gateway(name, {"name": "tls", "port": 443, "protocol": "TLS", "tls": {"mode": "Passthrough"},
                                "hostname": hostname})
            for host, service in zip(routes, ("first", "second")):
                self.make("tlsroutes", f"{name}-{service}", {"parentRefs": [{"name": name}], "hostnames": [host],
                                                             "rules": [{"backendRefs": [{"name": service, "port": 80}]}]})
        trusting = ssl.create_default_context(cafile=certificate)
        for name, (hostname, routes) in cases.items():
            for host, service in list(zip(("abc.example.com", "other.example.com"), ("first", "second")))[:len(routes)]:
                self.reaches(self.address(name), f"https://{host}/", service, tls=trusting)
            stranger = "https://non.matching.com/" if hostname else "https://non.matching.org/"
            self.assertRaises((ssl.SSLError, ConnectionResetError), fetch, self.address(name), stranger)

    def test_a_requested_address_and_a_low_port(self):
        self.settings()
        self.gateway("fixed", {**HTTP, "port": 81}, addresses=[{"value": "10.99.0.245"}])
        self.route("fixed", ["fixed"], "one")
        self.assertEqual(self.address("fixed"), "10.99.0.245")
        self.reaches("10.99.0.245", "http://any.example/", "one", ports=(81, 0))
        self.api.patch("merge", OBJECTS + "/gateways/fixed", {"spec": {"addresses": [{"value": "10.99.0.99"}]}})
        self.is_not_programmed("fixed", "AddressNotUsable")
        self.sees_event("fixed", "NotServed", "not an address of the pool")
        self.api.patch("merge", OBJECTS + "/gateways/fixed", {"spec": {"addresses": None, "listeners": [HTTP]}})
        eventually(lambda: self.api.request("GET", SERVICES + "/mk-gw-fixed").status == 404, 30, "the end of the Service")
        self.reaches(self.host.address, "http://any.example/", "one")


class WithoutPool(WithGateways):
    def test_a_gateway_cannot_take_the_nodes_addresses_or_another_service(self):
        self.ingress("shop")
        self.service("mk-gw-squatter", [self.two])
        for name in ("greedy", "squatter"):
            self.gateway(name, HTTP, addresses=[{"value": self.host.address}])
            self.route(name, [name], "two")
        self.sees_event("greedy", "NotServed", "no --load-balancer-pool")
        self.sees_event("squatter", "NotServed", "does not belong to this Gateway")
        self.assertEqual(self.api.get(SERVICES + "/mk-gw-squatter")["spec"]["type"], "ClusterIP")
        self.reaches(self.host.address, "http://shop.example/", "one")
