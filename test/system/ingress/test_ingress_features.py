"""Features of the gateway that Traefik cannot judge: mk's own settings, its refusals, and what needs several steps."""

import concurrent.futures
import os
import socket
import ssl
import struct
import zlib

from lab import fixture
from lab.browser import Browser
from lab.gateway import certificate_secret
from lab.wait import eventually
from lab.web import NGINX, TRAEFIK, OnOwnGateway, basic, connect, insecure_tls

ADA = "ada:{SHA}HvQa9Bdf4WS/FKJg/fImIYlhwQY=\n"  # the password is "winter"


def nginx(**annotations):
    return {NGINX + key.replace("_", "-"): value for key, value in annotations.items()}


def read(path):
    with open(path, encoding="utf-8") as opened:
        return opened.read()


class WithCertificates(OnOwnGateway):
    def pair(self, name, hostname):
        """The files of a self-signed certificate and its key, which are also the Opaque Secret `name`."""
        files = certificate_secret(self.host, name, hostname)[1], os.path.join(self.host.folder, name + ".key")
        self.secret(name, {"tls.crt": read(files[0]), "tls.key": read(files[1]), "ca.crt": read(files[0])})
        return files


class Routes(WithCertificates):
    def test_a_protection_follows_its_secret_and_never_opens(self):
        self.ingress("open", host="shop.example")
        self.ingress("admin", nginx(auth_type="basic", auth_secret="people"), host="shop.example", path="/admin")
        self.answers("http://shop.example/admin", 403)
        self.sees_event("admin", "ProtectionNotEnforced", "Secret default/people does not exist")
        self.secret("people", {"auth": "\ufeff# staff\r\n" + ADA.replace("\n", "\r\n")})
        self.answers("http://shop.example/admin", headers=basic("ada", "winter"))
        for path in ("/admin", "//admin/", "/%61dmin", "/admin%2Fx", "/admin;x", "/x/../admin"):
            self.assertEqual(self.ask("http://shop.example" + path).status, 401, path)
        self.assertEqual(self.ask("http://shop.example/").status, 200)
        self.secret("people", {"auth": ADA.replace("ada", "bob")})
        self.answers("http://shop.example/admin", 401, headers=basic("ada", "winter"))
        self.api.delete("/api/v1/namespaces/default/secrets/people")
        self.answers("http://shop.example/admin", 403, headers=basic("bob", "winter"))
        self.assertNotIn("HvQa9", read(self.cluster.log))

    def test_the_middlewares_of_traefiks_chart_follow_a_secret_with_values(self):
        configs = "/apis/helm.cattle.io/v1/namespaces/kube-system/helmchartconfigs"
        self.traefik_object("Middleware", "all", {"addPrefix": {"prefix": "/all"}})
        self.ingress("chart")
        self.answers("http://chart.example/")
        self.api.create(configs, {"apiVersion": "helm.cattle.io/v1", "kind": "HelmChartConfig", "metadata": {"name": "traefik"},
                                  "spec": {"valuesSecrets": [{"name": "values", "keys": ["a"]}]}})
        self.addCleanup(eventually, lambda: self.answers("http://chart.example/x").seen["target"] == "/x")
        self.addCleanup(self.api.delete, configs + "/traefik")
        self.answers("http://chart.example/", 403)
        self.sees_event("traefik", "ProtectionNotEnforced", "Secret kube-system/values: it does not exist", "kube-system")
        self.api.create("/api/v1/namespaces/kube-system/secrets", {"metadata": {"name": "values"}, "stringData": {
            "a": "ports: {web: {middlewares: [default-all@kubernetescrd]}}"}})
        self.assertEqual(self.answers("http://chart.example/x").seen["target"], "/all/x")

    def test_a_stripped_prefix_cannot_leave_a_dot_segment(self):
        self.traefik_object("Middleware", "strip", {"stripPrefix": {"prefixes": ["/app"]}})
        self.ingress("strip", {TRAEFIK + "router.middlewares": "default-strip@kubernetescrd"})
        self.assertEqual(self.answers("http://strip.example/app/x").seen["target"], "/x")
        self.assertEqual(self.ask("http://strip.example/app../x").status, 400)

    def test_client_certificates(self):
        good, other = self.pair("staff", "staff"), self.pair("stranger", "stranger")
        self.ingress("mutual", nginx(auth_tls_secret="default/staff", auth_tls_pass_certificate_to_upstream="true"))
        self.traefik_object("TLSOption", "strict", {"minVersion": "VersionTLS13", "clientAuth": {
            "secretNames": ["staff"], "clientAuthType": "RequireAndVerifyClientCert"}})
        self.ingress("option", {TRAEFIK + "router.tls.options": "default-strict@kubernetescrd"})

        def showing(files):
            context = insecure_tls()
            context.load_cert_chain(*files)
            return context

        for url in ("https://mutual.example/", "https://option.example/"):
            self.answers(url, tls=showing(good))
            self.assertEqual([self.ask(url).status, self.ask(url, tls=showing(other)).status], [400, 400])
            fronted = self.ask("https://elsewhere.example/", headers={"Host": url.split("/")[2]})
            self.assertEqual(fronted.status, 421)
        self.assertEqual(self.ask("http://mutual.example/").status, 400)
        forged = {"Ssl_Client_Subject_Dn": "CN=root"}
        seen = self.ask("https://mutual.example/", tls=showing(good), headers=forged).seen["headers"]
        self.assertEqual((seen["ssl-client-verify"], seen["ssl-client-subject-dn"]), ("SUCCESS", "CN=shop"))
        self.assertTrue(seen["ssl-client-cert"].startswith("-----BEGIN%20CERTIFICATE"), seen)
        self.assertNotIn("ssl_client_subject_dn", seen)
        old = showing(good)
        old.maximum_version = ssl.TLSVersion.TLSv1_2
        self.assertEqual(self.ask("https://mutual.example/", tls=old).status, 200)
        self.assertRaises(ssl.SSLError, self.ask, "https://option.example/", tls=old)

    def test_backends_with_tls_and_passthrough(self):
        files = self.pair("inner", "inner.example")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*files)
        self.backend("secure", context, port=443, port_name="https")
        target = {"service": "secure", "port": 443}
        verified = {"backend_protocol": "HTTPS", "proxy_ssl_verify": "on", "proxy_ssl_secret": "default/inner"}
        self.ingress("by-port", **target)
        self.ingress("right", nginx(**verified, proxy_ssl_name="inner.example"), **target)
        self.ingress("wrong", nginx(**verified, proxy_ssl_name="other.example"), **target)
        self.ingress("inner", nginx(ssl_passthrough="true"), **target)
        for name in ("by-port", "right"):
            self.assertEqual(self.answers(f"http://{name}.example/").seen["backend"], "secure")
        self.answers("http://wrong.example/", 502)
        self.answers("http://inner.example/", 308)
        reply = self.answers("https://inner.example/", tls=ssl.create_default_context(cafile=files[0]))
        self.assertNotIn("x-forwarded-for", reply.seen["headers"])

    def test_external_names_reach_services_and_machines_but_not_loopback(self):
        self.host.run("sh", "-c", f"echo '{self.own} nas.example' > /run/hosts; echo '127.0.0.1 localhost' >> /run/hosts; "
                                  "echo '10.42.0.9 pod.example' >> /run/hosts; echo '10.43.0.9 service.example' >> /run/hosts; "
                                  "mount --bind /run/hosts /etc/hosts")
        for name, target, port in (("alias", "two.default.svc.cluster.local", 80), ("nas", "nas.example", self.one.port),
                                   ("local", "localhost", 6443), ("pod", "pod.example", 80), ("service", "service.example", 80)):
            self.service(name, [], port=port, type="ExternalName", externalName=target)
            self.ingress("to-" + name, service=name, port=port)
        self.assertEqual(self.answers("http://to-alias.example/").seen["backend"], "two")
        self.assertEqual(self.answers("http://to-nas.example/").seen["backend"], "one")
        self.answers("http://to-local.example/", 503)
        self.sees_event("to-local", "BrokenReference", "loopback")
        for name in ("to-pod", "to-service"):
            self.sees_event(name, "BrokenReference", "belongs to a pod or a Service")
            self.answers(f"http://{name}.example/", 503)

    def test_any_upgrade_passes(self):
        self.ingress("derp", nginx(limit_connections="5"))
        self.answers("http://derp.example/")
        with socket.create_connection((self.host.address, 80), timeout=30) as raw, raw.makefile("rb") as lines:
            raw.sendall(b"POST /ts2021 HTTP/1.1\r\nHost: derp.example\r\nConnection: upgrade\r\nUpgrade: tailscale\r\n\r\n")
            self.assertIn(b" 101 ", lines.readline())
            self.assertIn(b"Upgrade: tailscale\r\n", list(iter(lines.readline, b"\r\n")))
            raw.sendall(b"ping\n")
            self.assertEqual(lines.readline(), b"PING\n")

    def test_limits_of_bodies_requests_and_time(self):
        slow = self.backend("slow")
        self.ingress("small", nginx(proxy_body_size="1k"))
        self.ingress("single", nginx(limit_connections="1"), service="slow")
        self.ingress("hasty", nginx(proxy_read_timeout="1"), service="slow")
        self.answers("http://hasty.example/")
        self.assertEqual(self.ask("http://small.example/", method="POST", body=iter([b"x" * 512] * 2)).seen["body"], 1024)
        chunked = connect(self.host.address, "http://small.example/")
        self.addCleanup(chunked.close)
        chunked.request("POST", "/", b"401\r\n" + b"x" * 1025 + b"\r\n", {"Transfer-Encoding": "chunked"})
        self.assertEqual(chunked.getresponse().status, 413)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.ask, "http://single.example/wait")
            eventually(lambda: slow.asked, 30, "the first request at the backend")
            self.assertEqual(self.ask("http://single.example/").status, 429)
            self.assertEqual(self.ask("http://hasty.example/wait").status, 504)
            slow.release.set()
            self.assertEqual(waiting.result().status, 200)
        self.answers("http://single.example/")

    def test_a_compressed_stream_arrives_piece_by_piece(self):
        source = self.backend("source")
        self.traefik_object("Middleware", "gzip", {"compress": {}})
        self.ingress("stream", {TRAEFIK + "router.middlewares": "default-gzip@kubernetescrd"}, service="source")
        self.answers("http://stream.example/")
        connection = connect(self.host.address, "http://stream.example/")
        self.addCleanup(connection.close)
        connection.request("GET", "/stream", headers={"Accept-Encoding": "gzip"})
        response, reader, text = connection.getresponse(), zlib.decompressobj(31), b""
        while len(text) < 5:
            text += reader.decompress(response.read1() or b"the stream has ended")
        self.assertEqual(text, b"first")
        source.release.set()
        self.assertEqual((reader.decompress(response.read()), reader.eof), (b"last", True))

    def test_canary_weights_and_affinity_by_address(self):
        self.service("pinned", [self.one, self.two], sessionAffinity="ClientIP")
        self.ingress("main")
        self.ingress("next", nginx(canary="true", canary_weight="25"), host="main.example", service="two")
        self.ingress("pinned", service="pinned")
        self.answers("http://pinned.example/")
        self.assertAlmostEqual([self.ask("http://main.example/").seen["backend"] for _ in range(40)].count("two"), 10, delta=2)
        self.assertEqual(len({self.ask("http://pinned.example/").seen["backend"] for _ in range(8)}), 1)

    def test_chromium_logs_in_keeps_its_pod_and_opens_a_websocket(self):
        """As with oauth2-proxy: the authentication server has a path on the application's host."""
        certificate, _ = self.pair("app", "app.example")
        tls = {"host": "app.example", "tls": [{"hosts": ["app.example"], "secretName": "app"}]}
        self.ingress("login", path="/verify", service="two", **tls)
        self.ingress("sign-in", path="/sign-in", **tls)
        self.ingress("app", nginx(auth_url="https://$host/verify", auth_signin="https://$host/sign-in", ssl_redirect="true",
                                  auth_response_headers="X-User", affinity="cookie"), service="both", **tls)
        self.answers("https://app.example/", 302)
        desk = fixture.lab.host("visitor")
        self.addCleanup(desk.end)
        browser = Browser(desk, pinned=certificate, addresses={"app.example": self.host.address})
        self.addCleanup(browser.end)
        page = browser.open("https://app.example/sign-in")
        page.call("Page.navigate", url="http://app.example/orders?x=1")
        page.sees("/sign-in?rd=https://app.example%2Forders%3Fx%3D1")
        page.run("document.cookie = 'session=good'")
        page.go("https://app.example/orders")
        page.sees('"x-user": "ada"')
        pods = page.run("Promise.all([1, 2, 3, 4, 5, 6].map(n => fetch('/' + n).then(r => r.json()).then(j => j.backend)))")
        self.assertEqual((len(pods), len(set(pods))), (6, 1))
        self.assertEqual(page.run("new Promise((done, fail) => { const s = new WebSocket('wss://app.example/live');"
                                  "s.onmessage = m => done(m.data); s.onerror = fail })"), "hello")


class Settings(WithCertificates):
    def setUp(self):
        self.addCleanup(self.settings)

    def test_trusted_proxies_and_the_redirect_of_all_hosts(self):
        self.ingress("behind", nginx(allowlist_source_range="192.0.2.7"))
        told = {"X-Forwarded-For": "203.0.113.1, 192.0.2.7", "X-Forwarded-Proto": "https"}
        self.answers("http://behind.example/", 403, headers=told)
        self.settings(trusted_proxies=self.own, redirect_to_https="true", colour="blue")
        seen = self.answers("http://behind.example/", headers=told).seen["headers"]
        self.assertEqual((seen["x-forwarded-for"], seen["x-forwarded-proto"]), (f"203.0.113.1, 192.0.2.7, {self.own}", "https"))
        forged = {**told, "X-Forwarded-For": "192.0.2.7, 203.0.113.1"}
        self.assertEqual(self.ask("http://behind.example/", headers=forged).status, 403)
        self.assertEqual(self.ask("http://any.example/a?b").headers["location"], "https://any.example/a?b")
        self.assertEqual(self.ask("http://any.example/.well-known/acme-challenge/x").status, 404)
        self.sees_event("mk-gateway", "SettingIgnored", "colour", "kube-system")

    def test_the_proxy_protocol_is_read_only_from_listed_addresses(self):
        self.ingress("proxied")
        first = b"PROXY TCP4 192.0.2.7 10.0.0.1 4000 80\r\n"
        second = b"\r\n\r\n\0\r\nQUIT\n\x21\x11" + struct.pack("!H4B4BHH", 12, 192, 0, 2, 7, 10, 0, 0, 1, 4000, 80)
        self.settings(proxy_protocol="192.0.2.0/24")
        self.answers("http://proxied.example/")
        self.assertEqual(self.ask("http://proxied.example/", preface=first).status, 400)
        self.settings(proxy_protocol=self.own)
        for url in ("http://proxied.example/", "https://proxied.example/"):
            for preface, client in ((first, "192.0.2.7"), (second, "192.0.2.7"), (b"", self.own)):
                self.assertEqual(self.answers(url, preface=preface).seen["headers"]["x-forwarded-for"], client)

    def test_wildcard_and_default_certificates(self):
        wildcard, default = self.pair("wildcard", "*.corp.example"), self.pair("fallback", "unknown.example")
        self.ingress("first", host="a.corp.example", tls=[{"hosts": ["a.corp.example"], "secretName": "wildcard"}])
        self.ingress("second", host="b.corp.example")
        self.answers("https://b.corp.example/", tls=ssl.create_default_context(cafile=wildcard[0]))
        self.settings(default_certificate="default/fallback")
        self.answers("https://unknown.example/", 404, tls=ssl.create_default_context(cafile=default[0]))

    def test_a_default_wildcard_certificate_may_come_late_and_be_renewed(self):
        """The manual's recipe, with the test in the place of cert-manager."""
        self.settings(default_certificate="kube-system/wildcard")
        self.ingress("nas", host="nas.home.example")
        self.answers("https://nas.home.example/")
        for _ in range(2):
            secret, certificate = certificate_secret(self.host, "wildcard", "home.example,DNS:*.home.example")
            self.api.apply("/api/v1/namespaces/kube-system/secrets/wildcard", {"apiVersion": "v1", "kind": "Secret", **secret})
            self.answers("https://nas.home.example/", tls=ssl.create_default_context(cafile=certificate))

    def test_access_log_and_who_may_read_the_metrics(self):
        self.settings(access_log="true", metrics_port="9100")
        self.ingress("counted")
        self.answers("http://any.example/metrics", 403, ports=(9100, 0))
        self.answers("http://counted.example/cart?token=secret")
        line = 'mk_gateway_requests_total{code="200",route="ingress/default/counted"} 1'
        eventually(lambda: line in self.host.run("curl", "-s", "http://127.0.0.1:9100/metrics").stdout, 10, "the counter")
        self.assertRegex(read(self.cluster.log), r'host="counted.example" path="/cart" status="200".*ingress/default/counted')
        self.assertNotIn("token=secret", read(self.cluster.log))
        self.settings(metrics_port="9100", metrics_clients=self.own)
        self.assertIn(line.encode(), self.answers("http://any.example/metrics", ports=(9100, 0)).body)

    def test_the_class_nginx_needs_the_setting_and_no_other_controller(self):
        self.ingress("always")
        self.ingress("retired", ingressClassName="nginx")
        self.answers("http://always.example/")
        self.answers("http://retired.example/", 404)
        self.settings(nginx_class="true")
        self.answers("http://retired.example/")
        self.api.create("/apis/networking.k8s.io/v1/ingressclasses",
                        {"metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}})
        self.answers("http://retired.example/", 404)
