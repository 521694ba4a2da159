"""The gateway's ports beside other programs, its entry points for TCP and UDP, and what it reports about failing routes."""

import json
import os
import socket
import socketserver
import ssl
import threading

from lab import fixture
from lab.gateway import certificate_secret
from lab.wait import BUSY, eventually
from lab.web import NGINX, OnOwnGateway, connect, fetch

SERVICE = "/api/v1/namespaces/kube-system/services/mk-gateway"


class WithDoctor(OnOwnGateway):
    def diagnosis(self):
        return self.cluster.run_tool([fixture.lab.mk, "doctor"], check=False).stdout

    def doctor_says(self, text):
        eventually(lambda: self.assertRegex(self.diagnosis(), text) is None, 30, "the finding " + text)


class TakenPorts(WithDoctor):
    def test_the_gateway_serves_beside_a_web_server_and_moves_to_another_port(self):
        os.mkdir(site := self.host.folder + "/site")
        for name in ("index.html", "verify"):
            with open(f"{site}/{name}", "w", encoding="utf-8") as out:
                out.write("the host's site")
        self.host.start(os.devnull, "busybox", "httpd", "-f", "-p", "80", "-h", site)
        self.answers("http://shop.example/")
        self.ingress("shop")
        self.ingress("admin", {NGINX + "auth-url": "http://$host/verify"}, host="shop.example", path="/admin")
        self.assertTrue(self.answers("https://shop.example/").seen)
        self.assertEqual(self.ask("http://shop.example/").body, b"the host's site")
        self.answers("https://shop.example/admin", 401)  # the host's 200 for /verify is no login
        self.sees_event("shop", "PortUnavailable", "port 80: another program has it.*http-port")
        self.doctor_says("mk-gateway.*cannot use TCP port 80")

        def reaches(address):
            seen = self.host.run("curl", "-s", "-m", "3", "-H", "Host: shop.example", f"http://{address}/").stdout
            return json.loads(seen)["backend"] == "one"

        address = eventually(lambda: self.api.get(SERVICE))["spec"]["clusterIP"]
        eventually(lambda: reaches(address), 30, "the Service")
        self.settings(http_port="81")
        self.assertEqual(self.answers("http://shop.example/", ports=(81, 0)).seen["headers"]["x-forwarded-port"], "80")
        self.answers("https://shop.example/admin", 401)
        eventually(lambda: reaches(address), 30, "the Service at the new port")
        eventually(lambda: "cannot use" not in self.diagnosis(), 30, "the end of the finding")
        self.assertEqual(self.host.run("ss", "-Hltn", "sport >= :29000 and sport < :30000").stdout, "")


class Greeter(socketserver.BaseRequestHandler):
    """It speaks first, as SSH does, and then returns what it gets."""

    def handle(self):
        self.request.sendall(b"hello\n")
        while data := self.request.recv(4096):
            self.request.sendall(data)


class Shouter(socketserver.BaseRequestHandler):
    def handle(self):
        data, reply = self.request
        reply.sendto(data.upper(), self.client_address)


def received(connection, size):
    out = b""
    try:
        while len(out) < size and (more := connection.recv(size - len(out))):
            out += more
    except ConnectionResetError:
        pass
    return out


class EntryPoints(WithDoctor):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.agent = cls.cluster.join("relay", ())
        cls.addClassCleanup(cls.agent.host.end)
        eventually(lambda: cls.api.get("/apis/traefik.io/v1alpha1/ingressrouteudps"), 30, "the last of Traefik's kinds")
        ports = []
        for protocol, server in (("TCP", socketserver.ThreadingTCPServer((cls.own, 0), Greeter)),
                                 ("UDP", socketserver.UDPServer((cls.own, 0), Shouter))):
            server.daemon_threads = True
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            cls.addClassCleanup(server.server_close)
            cls.addClassCleanup(server.shutdown)
            ports.append({"name": protocol.lower(), "protocol": protocol, "port": server.server_address[1]})
        cls.api.create("/api/v1/namespaces/default/services", {"metadata": {"name": "echo"}, "spec": {
            "ports": [{**each, "port": 7} for each in ports]}})
        cls.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
            "metadata": {"name": "echo", "labels": {"kubernetes.io/service-name": "echo"}}, "addressType": "IPv4",
            "ports": ports, "endpoints": [{"addresses": [cls.own]}]})
        cls.settings(entry_points="ssh=22,office=2201,closed=2202,first=2203,second=2204,secure=8883,dns=53/udp,unused=2299")
        cls.nodes = (cls.host.address, cls.agent.host.address)

    def route(self, name, entry_point=None, match="HostSNI(`*`)", service=None, middlewares=(), **spec):
        self.traefik_object("IngressRouteTCP", name, {"entryPoints": [entry_point or name], **spec, "routes": [
            {"match": match, "middlewares": list(middlewares), "services": [{"name": "echo", "port": 7, **(service or {})}]}]})

    @staticmethod
    def greeting(address, port, size=6):
        with socket.create_connection((address, port), 5 * BUSY) as connection:
            return received(connection, size)

    def test_tcp_at_a_low_port_of_every_node_and_of_the_service(self):
        self.route("ssh")
        for address in self.nodes:
            eventually(lambda: self.greeting(address, 22) == b"hello\n", 60, address)  # noqa: B023
        eventually(lambda: {"ssh": 22}.items() <= {each["name"]: each["port"] for each in
                                                   self.api.get(SERVICE)["spec"]["ports"]}.items(), 30, "the Service's port")
        address = self.api.get(SERVICE)["spec"]["clusterIP"]
        for host in (self.host, self.agent.host):
            eventually(lambda: "hello" in host.run(  # noqa: B023
                "curl", "-s", "--http0.9", "-m", "1", f"http://{address}:22/", check=False).stdout, 30, "the Service")
        self.assertRaises(ConnectionRefusedError, self.greeting, self.host.address, 2299)
        self.api.delete("/apis/traefik.io/v1alpha1/namespaces/default/ingressroutetcps/ssh")
        for host in (self.host, self.agent.host):
            eventually(lambda: not host.run("ss", "-Hltn", "sport = :22").stdout, 30, "a free port")  # noqa: B023

    def test_an_address_list_sees_the_client_behind_a_relay(self):
        for name, allowed in (("office", self.own), ("closed", "192.0.2.0/24")):
            self.traefik_object("MiddlewareTCP", name, {"ipAllowList": {"sourceRange": [allowed]}})
        for name in ("closed", "office"):
            self.route(name, middlewares=[{"name": name}])
        for address in self.nodes:
            eventually(lambda: self.greeting(address, 2201) == b"hello\n", 60, address)  # noqa: B023
            self.assertEqual(self.greeting(address, 2202), b"")

    def test_the_proxy_protocol_names_the_client(self):
        second = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + socket.inet_aton(self.own) + bytes(6) + (2204).to_bytes(2, "big")
        for name, port, version, header in (("first", 2203, {"version": 1}, f"PROXY TCP4 {self.own} 0.0.0.0 0 2203\r\n".encode()),
                                            ("second", 2204, {}, second)):
            self.route(name, service={"proxyProtocol": version})
            eventually(lambda: self.greeting(self.nodes[1], port, 6 + len(header)) == b"hello\n" + header, 60, name)  # noqa: B023

    def test_tls_ends_at_the_gateway_or_passes_it(self):
        secret, certificate = certificate_secret(self.host, "broker", "broker.example")
        self.api.create("/api/v1/namespaces/default/secrets", secret)
        self.route("broker", "secure", "HostSNI(`broker.example`)", tls={"secretName": "broker"})

        def greets():
            context = ssl.create_default_context(cafile=certificate)
            with connect(self.host.address, "https://broker.example/", (0, 8883), context).sock as connection:
                return received(connection, 6) == b"hello\n"

        eventually(greets, 60, "the decrypted stream")
        _, inner = certificate_secret(self.host, "inner", "inner.example")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(inner, self.host.folder + "/inner.key")
        self.backend("inner", tls=context)
        self.ingress("shop")
        self.route("inner", "websecure", service={"name": "inner", "port": 80}, tls={"passthrough": True})
        self.answers("https://inner.example/", tls=ssl.create_default_context(cafile=inner))
        self.assertEqual(self.answers("https://shop.example/").seen["backend"], "one")

    def test_udp_at_every_node(self):
        self.traefik_object("IngressRouteUDP", "dns", {"routes": [{"services": [{"name": "echo", "port": 7}]}]})

        def answers(address):
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                client.settimeout(1)
                client.connect((address, 53))
                client.send(b"question")
                return client.recv(100) == b"QUESTION"

        for address in self.nodes:
            eventually(lambda: answers(address), 60, address)  # noqa: B023

    def test_an_unknown_entry_point_is_reported(self):
        self.route("postgres")
        self.sees_event("postgres", "NotServed", "no TCP entry point postgres")
        self.doctor_says("ingressroutetcp default/postgres")


class FailingRoutes(WithDoctor):
    def test_errors_of_the_gateway_have_an_event_and_a_finding_while_they_last(self):
        self.service("late", [])
        self.ingress("shop", service="late")
        self.ingress("admin", {NGINX + "auth-url": f"http://{self.own}:1/verify"})
        self.answers("http://admin.example/", 500)
        self.answers("http://shop.example/", 503)
        self.sees_event("admin", "AuthServerFailed", "connection refused")
        self.sees_event("shop", "BackendFailed", "Service late: it has no ready endpoint")
        self.doctor_says("ingress default/shop.*\n?.*cannot reach the backend")
        self.api.delete("/api/v1/namespaces/default/services/late")
        self.service("late", [self.one])
        self.answers("http://shop.example/")
        eventually(lambda: "cannot reach the backend" not in self.diagnosis(), 40, "the end of the finding")
        self.assertIn("cannot ask the authentication server", self.diagnosis())

    def test_a_route_that_no_listener_accepts_and_a_class_that_nobody_serves(self):
        group = "/apis/gateway.networking.k8s.io/v1/namespaces/default"
        eventually(lambda: self.api.get(group + "/tcproutes"), 30, "the kinds of the Gateway API")
        self.api.create(group + "/gateways", {"metadata": {"name": "front"}, "spec": {
            "gatewayClassName": "mk", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}})
        self.api.create(group + "/tcproutes", {"metadata": {"name": "database"}, "spec": {
            "parentRefs": [{"name": "front"}], "rules": [{"backendRefs": [{"name": "one", "port": 80}]}]}})
        self.ingress("grafana", ingressClassName="nginx")
        self.sees_event("database", "NotServed", "no listener allows a TCPRoute")
        self.sees_event("grafana", "NotServed", "nginx-class")
        self.doctor_says("tcproute default/database")
        self.assertEqual(fetch(self.host.address, "http://grafana.example/").status, 404)
