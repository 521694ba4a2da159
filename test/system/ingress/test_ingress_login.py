"""A real browser logs in to an application through an HTTPS Ingress."""

import os

from lab import fixture
from lab.browser import Browser
from lab.gateway import RSA_KEY, OnGateways, certificate_secret
from lab.wait import eventually

APPLICATION = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins", "login_app.py")
PORT = 9471


class IngressLogin(OnGateways):
    def test_chromium_logs_in_with_several_cookies_and_a_pinned_rsa_certificate(self):
        shop, other = (f"{name}.{self.namespace}.example" for name in ("shop", "other"))
        application = self.host.start(f"{self.host.folder}/login_app.log", "/usr/bin/python3", APPLICATION, str(PORT))
        self.addCleanup(application.kill)
        self.serve_host("shop", PORT)
        secret, certificate = certificate_secret(self.host, "shop", shop, RSA_KEY)
        self.api.create(self.core + "/secrets", secret)
        paths = [{"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "shop", "port": {"number": PORT}}}}]
        self.api.create(f"/apis/networking.k8s.io/v1/namespaces/{self.namespace}/ingresses", {
            "metadata": {"name": "shop"},
            "spec": {"tls": [{"hosts": [shop], "secretName": "shop"}], "rules": [{"host": shop, "http": {"paths": paths}}]}})
        eventually(lambda: "Log in" in self.curl("--cacert", certificate, *self.url("shop", 443)), 30, "the login form")

        # On the cluster's host, Chromium would take the interfaces of new pods for a change of the network.
        desk = fixture.lab.host("customer")
        self.addCleanup(desk.end)
        browser = Browser(desk, pinned=certificate, addresses={shop: self.host.address, other: self.host.address})
        self.addCleanup(browser.end)
        page = browser.open(f"https://{shop}/")
        self.assertEqual(page.run("performance.getEntriesByType('navigation')[0].nextHopProtocol"), "h2")
        page.run("document.querySelector('[name=password]').focus()")
        page.type("winter\n")
        page.sees("Logged in with csrf, session, theme")
        # The pin is in force: the browser refuses the gateway's default certificate.
        self.assertIn("ERR_CERT", page.call("Page.navigate", url=f"https://{other}/").get("errorText", ""))
