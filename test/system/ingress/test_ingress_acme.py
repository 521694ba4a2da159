"""Certificates from Pebble, the ACME server that Let's Encrypt publishes for tests. It validates the challenges for real."""

import base64
import json
import os
import ssl
import subprocess

from lab import programs
from lab.gateway import certificate_secret
from lab.wait import eventually
from lab.web import NGINX, OnOwnGateway, fetch

SECRETS = "/api/v1/namespaces/kube-system/secrets"


class Acme(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        pebble = programs.need("pebble")
        super().setUpClass()
        folder = cls.host.folder
        _, certificate = certificate_secret(cls.host, "pebble", "pebble.example")
        with open(certificate, encoding="utf-8") as opened:
            cls.acme = {"acme_email": "ops@shop.example", "acme_server": "https://pebble.example:14000/dir",
                        "acme_ca": opened.read()}
        with open(folder + "/pebble.json", "w", encoding="utf-8") as out:
            json.dump({"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": ":15000", "httpPort": 80,
                                  "tlsPort": 443, "certificate": certificate, "privateKey": folder + "/pebble.key"}}, out)
        with open(folder + "/hosts", "w", encoding="utf-8") as out:  # no gateway answers at the laboratory's address
            out.write(f"127.0.0.1 pebble.example\n{cls.own} elsewhere.example\n"
                      f"{cls.host.address} by-http.example by-alpn.example renewed.example\n")
        cls.host.run("mount", "--bind", folder + "/hosts", "/etc/hosts")
        cls.host.start(folder + "/pebble.log", pebble, "-config", folder + "/pebble.json", environment={
            "PATH": os.environ["PATH"], "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "5", "PEBBLE_AUTHZREUSE": "0"})
        root = eventually(lambda: fetch(cls.host.address, "https://pebble.example/roots/0", ports=(0, 15000)).body, 60, "Pebble")
        cls.trusting = ssl.create_default_context(cadata=root.decode())

    def wants_certificate(self, name, annotations=None):
        self.ingress(name, annotations, tls=[{"hosts": [name + ".example"], "secretName": name}])

    def is_issued(self, name):
        self.sees_event(name, "CertificateIssued", name + ".example", seconds=90)
        self.answers(f"https://{name}.example/", tls=self.trusting)

    def test_http_01_passes_a_redirect_and_an_address_list(self):
        self.settings(**self.acme, redirect_to_https="true")
        self.wants_certificate("by-http", {NGINX + "allowlist-source-range": self.own})
        self.is_issued("by-http")
        self.assertEqual(self.api.get(SECRETS + "/mk-acme-by-http.example")["type"], "kubernetes.io/tls")

    def test_tls_alpn_01(self):
        self.settings(**self.acme, acme_challenge="tls-alpn-01")
        self.wants_certificate("by-alpn")
        self.is_issued("by-alpn")

    def test_a_certificate_in_its_last_third_is_renewed(self):
        files = [f"{self.host.folder}/old.{part}" for part in ("key", "csr", "pem")]
        subprocess.run(["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
                        "/CN=old", "-addext", "subjectAltName=DNS:renewed.example", "-keyout", files[0], "-out", files[1]],
                       check=True, capture_output=True)
        subprocess.run(["openssl", "x509", "-req", "-in", files[1], "-signkey", files[0], "-days", "0",
                        "-copy_extensions", "copy", "-out", files[2]], check=True, capture_output=True)
        data = {}
        for key, path in (("tls.key", files[0]), ("tls.crt", files[2])):
            with open(path, "rb") as opened:
                data[key] = base64.b64encode(opened.read()).decode()
        self.api.create(SECRETS, {"metadata": {"name": "mk-acme-renewed.example", "labels": {"mk.io/acme": "certificate"}},
                                  "type": "kubernetes.io/tls", "data": data})
        self.settings(**self.acme)
        self.wants_certificate("renewed")
        self.is_issued("renewed")

    def test_a_challenge_is_answered_on_both_ports(self):
        """A CDN may redirect the ACME server to HTTPS."""
        self.settings(**self.acme)
        self.ingress("behind-cdn")
        data = {"host": "behind-cdn.example", "token": "t", "authorization": "t.key"}
        secret = {"metadata": {"name": "mk-acme-challenge"}, "stringData": data}
        eventually(lambda: self.api.request("POST", SECRETS, secret).status == 201, 90, "the lock")
        self.addCleanup(self.api.delete, SECRETS + "/mk-acme-challenge")
        url = "://behind-cdn.example/.well-known/acme-challenge/t"
        eventually(lambda: [self.ask(each + url).body for each in ("http", "https")] == [b"t.key"] * 2, 30, "the challenge")

    def test_an_event_gives_the_cause_of_a_failure(self):
        self.settings(**self.acme)
        self.wants_certificate("elsewhere")
        self.sees_event("elsewhere", "CertificateFailed", "connection refused.*next attempt is in 5 minutes", seconds=90)
        self.api.delete("/apis/networking.k8s.io/v1/namespaces/default/ingresses/elsewhere")
        eventually(lambda: self.api.request("GET", SECRETS + "/mk-acme-challenge").status == 404, 30, "the end of the lock")
