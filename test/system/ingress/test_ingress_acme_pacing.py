"""How the ACME client reaches its server, and when it orders. Pebble 2.4 has neither rate limits nor renewal information, so
the server here is a mock that never issues a certificate."""

import base64
import http.server
import json
import ssl
import subprocess
import threading
import time

from lab import programs
from lab.connect_proxy import relay_tunnel
from lab.gateway import certificate_secret
from lab.laboratory import Laboratory
from lab.wait import BUSY, eventually
from lab.web import OnOwnGateway, basic

SECRETS = "/api/v1/namespaces/kube-system/secrets"
PROXY_PORT = 3128
# The key identifier and the serial number of the example in RFC 9773, and the identifier that they give.
KEY_ID, SERIAL = "69:88:5B:6B:87:46:40:41:E1:B3:7B:84:7B:A0:AE:2C:DE:01:C8:D4", "0x87654321"
RENEWAL_ID = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE"


class Quiet(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass


class Authority(Quiet):
    def answer(self, status, body, **headers):
        text = json.dumps(body).encode()
        self.send_response(status)
        for name, value in {"Replay_Nonce": "n", "Content_Length": len(text), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(text)

    def do_GET(self):
        base = "https://" + self.headers["Host"]
        if self.path == "/info/" + RENEWAL_ID:
            return self.answer(200, {"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}})
        return self.answer(200, {"newOrder": base + "/order", "newAccount": base + "/account", "renewalInfo": base + "/info"})

    def do_POST(self):
        payload = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["payload"]
        if self.path == "/account":
            return self.answer(201, {}, Location="https://" + self.headers["Host"] + "/account/1")
        order = json.loads(base64.urlsafe_b64decode(payload + "=="))
        host = order["identifiers"][0]["value"]
        self.server.orders.append((host, order.get("replaces")))
        if host == "slow.example":
            self.server.release.wait(60 * BUSY)
        if "replaces" in order:
            return self.answer(409, {"type": "urn:ietf:params:acme:error:alreadyReplaced"})
        return self.answer(429, {"detail": "too many"}, Retry_After=86400)


class Proxy(Quiet):
    """Only it knows the name proxied.example."""

    def do_CONNECT(self):
        host, port = self.path.split(":")
        if self.headers["Proxy-Authorization"] != basic("ada", "win@ter")["Authorization"] or host != "proxied.example":
            return self.send_error(403)
        return relay_tunnel(self, (self.server.server_address[0], int(port)))


class Server(http.server.ThreadingHTTPServer):
    def server_bind(self):
        """Without the base class's look-up of its own name."""
        self.socket.bind(self.server_address)
        self.server_address = self.socket.getsockname()

    def handle_error(self, *_):
        """The client stops while it waits."""


class Pacing(OnOwnGateway):
    variables = {"HTTPS_PROXY": f"http://ada:win%40ter@{Laboratory.NETWORK}.1:{PROXY_PORT}",
                 "NO_PROXY": f"direct.example,dual.example,{Laboratory.NETWORK}.0/24"}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        names = f"{Laboratory.NETWORK6}dead dual.example\n{cls.own} direct.example dual.example\n"
        cls.host.run("sh", "-c", f"echo '{names}' > /run/hosts; mount --bind /run/hosts /etc/hosts")
        _, certificate = certificate_secret(cls.host, "ca", ",DNS:".join(
            name + ".example" for name in ("direct", "dual", "proxied")))
        with open(certificate, encoding="utf-8") as opened:
            cls.ca = opened.read()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, cls.host.folder + "/ca.key")
        cls.authority = Server((cls.own, 0), Authority)
        cls.authority.socket = context.wrap_socket(cls.authority.socket, server_side=True)
        cls.authority.orders, cls.authority.release = [], threading.Event()
        for server in (cls.authority, Server((cls.own, PROXY_PORT), Proxy)):
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            cls.addClassCleanup(server.server_close)
            cls.addClassCleanup(server.shutdown)
        cls.addClassCleanup(cls.authority.release.set)

    def use(self, server, **more):
        self.settings(acme_email="ops@shop.example", acme_ca=self.ca,
                      acme_server=f"https://{server}.example:{self.authority.server_address[1]}/dir", **more)

    def wants_certificate(self, name):
        self.ingress(name, tls=[{"hosts": [name + ".example"]}])
        self.addCleanup(lambda: self.api.request("DELETE", "/apis/networking.k8s.io/v1/namespaces/default/ingresses/" + name))

    def orders(self, name):
        return [replaces for host, replaces in self.authority.orders if host == name + ".example"]

    def test_the_proxy_of_the_environment_is_used(self):
        self.use("proxied")
        self.wants_certificate("far")
        self.sees_event("far", "CertificateFailed", "429", seconds=90)
        self.use("forbidden")
        self.sees_event("far", "CertificateFailed", "proxy 10.99.0.1:3128 refused .*forbidden.example.* 403", seconds=90)
        with open(self.cluster.log, encoding="utf-8") as log:
            self.assertNotRegex(log.read() + self.api.request("GET", "/api/v1/events").text, "win(@|%40)ter")

    def test_ipv4_is_used_when_ipv6_drops_packets(self):
        dropping = Laboratory.NETWORK6 + "dead"
        self.host.run("ip", "addr", "replace", Laboratory.NETWORK6 + "beef/64", "dev", "eth0", "nodad")
        self.host.run("ip", "neigh", "replace", dropping, "lladdr", "02:00:00:00:de:ad", "dev", "eth0")
        self.host.run("sh", "-c", "echo 'precedence fd00::/8 100' > /run/gai.conf; mount --bind /run/gai.conf /etc/gai.conf")
        self.assertEqual(self.host.run("getent", "ahosts", "dual.example").stdout.split()[0], dropping)
        self.use("dual")
        self.wants_certificate("rural")
        self.sees_event("rural", "CertificateFailed", "429", seconds=90)

    def test_renewal_information_brings_a_renewal_forward(self):
        files = [f"{self.host.folder}/revoked.{part}" for part in ("pem", "key")]
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                        "-days", "90", "-subj", "/CN=revoked", "-set_serial", SERIAL, "-out", files[0], "-keyout", files[1],
                        "-addext", "subjectAltName=DNS:revoked.example", "-addext", "subjectKeyIdentifier=" + KEY_ID,
                        "-addext", "authorityKeyIdentifier=keyid:always"], check=True, capture_output=True)
        with open(files[0], encoding="utf-8") as certificate, open(files[1], encoding="utf-8") as key:
            self.api.create(SECRETS, {"metadata": {"name": "revoked", "labels": {"mk.io/acme": "certificate"}},
                                      "type": "kubernetes.io/tls",
                                      "stringData": {"tls.crt": certificate.read(), "tls.key": key.read()}})
        self.use("direct")
        self.wants_certificate("revoked")
        self.sees_event("revoked", "CertificateFailed", "429", seconds=90)
        self.assertEqual(self.orders("revoked")[-2:], [RENEWAL_ID, None])

    def test_a_rate_limit_of_dns_01_pauses_only_its_name(self):
        """A current lego would sleep for the whole time, so mk must meet the limit before it."""
        programs.need("lego")
        self.api.create(SECRETS, {"metadata": {"name": "dns"}, "stringData": {"RFC2136_NAMESERVER": "127.0.0.1"}})
        self.addCleanup(self.api.delete, "/api/v1/namespaces/kube-system/configmaps/mk-gateway")
        self.use("direct", acme_dns_provider="rfc2136", acme_dns_secret="dns", acme_dns_domains="*.first.example")
        self.wants_certificate("second")
        self.sees_event("mk-gateway", "CertificateFailed", "first.example: .*429.*next attempt is in 1440 minutes",
                        namespace="kube-system", seconds=90)
        eventually(lambda: self.orders("second"), 60, "the next order")

    def test_a_stop_releases_the_lock_and_retry_after_outlasts_it(self):
        self.use("direct")
        self.wants_certificate("limited")
        self.sees_event("limited", "CertificateFailed", "429.*next attempt is in 1440 minutes", seconds=90)
        self.wants_certificate("slow")
        eventually(lambda: self.orders("slow"), 60, "the order that holds the lock")
        self.cluster.stop()
        self.authority.release.set()
        self.cluster.start()
        type(self).api = self.cluster.api
        eventually(lambda: len(self.orders("slow")) > 1, 60, "an order long before the lock would have expired")
        self.assertEqual(len(self.orders("limited")), 1)  # hosts are ordered by name, so a second one would have come first

    def test_the_orders_of_other_servers_count_for_a_namespace(self):
        self.api.create("/api/v1/namespaces", {"metadata": {"name": "busy"}})
        eventually(lambda: self.api.request("GET", SECRETS + "/mk-acme-challenge").status == 404, 60, "a free lock")
        self.api.request("DELETE", SECRETS + "/mk-acme-pauses")
        self.api.create(SECRETS, {"metadata": {"name": "mk-acme-pauses"},
                                  "stringData": {"orders": f"busy {int(time.time())}\n" * 19}})
        self.use("direct")
        self.addCleanup(self.api.delete, "/apis/networking.k8s.io/v1/namespaces/busy/ingresses/two")
        self.ingress("two", namespace="busy", tls=[{"hosts": ["a-busy.example", "b-busy.example"]}])
        self.sees_event("two", "CertificatesDelayed", "20 new certificates", namespace="busy", seconds=90)
        self.assertEqual((self.orders("a-busy"), self.orders("b-busy")), ([None], []))
