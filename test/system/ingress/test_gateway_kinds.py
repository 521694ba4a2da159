"""The Gateway API beside HTTP: calls of gRPC, connections with TLS and without, listeners of one's own, pods that prove
who they are."""

import json
import os

from lab.gateway import GROUP, OnGateways, certificate_secret
from lab.wait import eventually

ECHO = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins", "echo.py")
GRPC_PORT, API_PORT = 9123, 6443
SAID = "re: one\nre: two\nre: three\nOK "
GOOD = {"Accepted": ("True", "Accepted"), "ResolvedRefs": ("True", "ResolvedRefs")}


class GatewayKinds(OnGateways):
    def start_here(self, *words):
        """A program of Python's on the host, for the time of the test."""
        started = self.host.start(os.path.join(self.host.folder, "python.log"), "/usr/bin/python3", *words)
        self.addCleanup(started.kill)

    def test_calls_of_grpc_pass_in_clear_text_and_over_tls(self):
        host = f"calls.{self.namespace}.example"
        secret, ca = certificate_secret(self.host, "calls", host)
        self.api.create(self.core + "/secrets", secret)
        listeners = [{"name": "plain", "port": 80, "protocol": "HTTP", "hostname": host},
                     {"name": "tls", "port": 443, "protocol": "HTTPS", "hostname": host,
                      "tls": {"certificateRefs": [{"name": "calls"}]}}]
        self.make("gateways", "front", {"gatewayClassName": "mk", "listeners": listeners})
        self.start_here(ECHO, "serve", str(GRPC_PORT))
        self.serve_host("calls", GRPC_PORT)
        self.make("grpcroutes", "calls", {"parentRefs": [{"name": "front"}], "rules": [
            {"matches": [{"method": {"service": "echo.Echo"}}], "backendRefs": [{"name": "calls", "port": GRPC_PORT}]}]})

        def call(port, method, *ca):
            return self.host.run("/usr/bin/python3", ECHO, "call", f"{self.host.address}:{port}", host, method, *ca,
                                 check=False).stdout.strip()

        eventually(lambda: call(80, "/echo.Echo/Talk") == SAID + host, 30, "the answers in clear text")
        self.assertEqual(call(443, "/echo.Echo/Talk", ca), SAID + host)
        self.assertEqual(call(80, "/echo.Echo/None"), "UNIMPLEMENTED")
        self.assertEqual(call(80, "/other.Echo/Talk"), "UNIMPLEMENTED")  # the gateway's own answer
        self.assertEqual(self.conditions("grpcroutes", "calls"), GOOD)

    def test_connections_pass_whole_through_listeners_of_a_set(self):
        """Everybody who reaches the host may use their ports, as 80 and 443; they are closed with the last listener."""
        self.serve("web")
        self.serve_host("api", API_PORT)
        whole, plain = (f"{name}.{self.namespace}.example" for name in ("whole", "plain"))
        secret, ca = certificate_secret(self.host, "plain", plain)
        self.api.create(self.core + "/secrets", secret)
        self.make("gateways", "front", {"gatewayClassName": "mk", "allowedListeners": {"namespaces": {"from": "Same"}},
                                        "listeners": [{"name": "http", "port": 80, "protocol": "HTTP", "hostname": "a.test"}]})
        self.make("listenersets", "more", {"parentRef": {"name": "front"}, "listeners": [
            {"name": "whole", "port": 9443, "protocol": "TLS", "hostname": whole, "tls": {"mode": "Passthrough"}},
            {"name": "plain", "port": 9443, "protocol": "TLS", "hostname": plain,
             "tls": {"mode": "Terminate", "certificateRefs": [{"name": "plain"}]}},
            {"name": "tcp", "port": 9480, "protocol": "TCP"}]})

        def lead(kind, section, service, port, **more):
            parent = {"kind": "ListenerSet", "name": "more", "sectionName": section}
            rule = {"backendRefs": [{"name": service, "port": port}]}
            self.make(kind, section, {"parentRefs": [parent], **more, "rules": [rule]})

        lead("tlsroutes", "whole", "api", API_PORT, hostnames=[whole])
        lead("tlsroutes", "plain", "web", 8080, hostnames=[plain])
        lead("tcproutes", "tcp", "web", 8080)
        eventually(lambda: self.curl("--cacert", ca, *self.url("plain", 9443)) == "web", 30, "the page, encrypted up to here")
        # Whose certificate this is tells who has spoken TLS.
        own = self.host.run("sh", "-c", f"openssl s_client -connect {self.host.address}:9443 -servername {whole} < /dev/null "
                            "2> /dev/null | openssl x509 -noout -ext subjectAltName").stdout
        self.assertIn("kubernetes.default.svc", own)
        self.assertIn("gitVersion", self.curl("-k", *self.url("whole", 9443, "/version")))
        self.assertEqual(self.curl(f"http://{self.host.address}:9480/"), "web")
        self.assertEqual(self.curl("-k", "-o", "/dev/null", "-w", "%{http_code}", *self.url("nobody", 9443)), "000")
        self.assertEqual(self.conditions("listenersets", "more"),
                         {"Accepted": ("True", "Accepted"), "Programmed": ("True", "Programmed")})
        self.api.delete(f"{GROUP}/namespaces/{self.namespace}/listenersets/more")
        eventually(lambda: not self.host.run("ss", "-Hltn", "sport = :9443 or sport = :9480").stdout, 10, "the ports closed")

    def test_a_port_that_somebody_else_has_is_not_promised(self):
        self.start_here("-m", "http.server", "9555")
        eventually(lambda: self.host.run("ss", "-Hltn", "sport = :9555").stdout, 10, "the other program")
        self.front(port=9555)
        taken = ("False", "AddressNotAssigned")
        eventually(lambda: self.conditions("gateways", "front").get("Programmed") == taken, 20, "the reason")
        # The cluster's own ports are given to nobody, whoever might be there first.
        self.make("gateways", "own", {"gatewayClassName": "mk", "listeners": [{"name": "a", "port": 10250, "protocol": "HTTP"}]})
        refused = ("False", "ListenersNotValid")
        eventually(lambda: self.conditions("gateways", "own").get("Accepted") == refused, 10, "the refusal")

    def test_pods_prove_who_they_are(self):
        self.front()
        self.serve_host("api", API_PORT)
        self.make("httproutes", "api", {"parentRefs": [{"name": "front"}], "rules": [
            {"backendRefs": [{"name": "api", "port": API_PORT}]}]})
        self.make("backendtlspolicies", "api", {
            "targetRefs": [{"group": "", "kind": "Service", "name": "api"}],
            "validation": {"hostname": "kubernetes.default.svc",
                           "caCertificateRefs": [{"group": "", "kind": "ConfigMap", "name": "kube-root-ca.crt"}]}})
        eventually(lambda: "gitVersion" in self.ask("api", "/version"), 30, "the API server's answer")
        self.assertIn("major", json.loads(self.ask("api", "/version")))
        eventually(lambda: self.conditions("backendtlspolicies", "api") == GOOD, 10, "what the policy says")
        path = f"{GROUP}/namespaces/{self.namespace}/backendtlspolicies/api"
        policy = self.api.get(path)
        policy["spec"]["validation"]["hostname"] = "other.example"
        self.api.replace(path, policy)
        code = ("-o", "/dev/null", "-w", "%{http_code}")
        eventually(lambda: self.ask("api", "/version", *code) == "502", 10, "no answer of a stranger's")
