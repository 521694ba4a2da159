"""Certificates by DNS-01: lego updates a zone of BIND, and Pebble validates the record."""

import base64
import json
import os
import pathlib
import re
import shutil
import time

from lab import fixture, route53
from lab.dns01 import CREDENTIALS, SERVER, TSIG_SECRET, Authority
from lab.gateway import certificate_secret
from lab.manual import page_blocks, shell
from lab.wait import eventually
from lab.web import OnOwnGateway

SECRETS = "/api/v1/namespaces/kube-system/secrets"
LOCK = SECRETS + "/mk-acme-challenge"
CHART = "/apis/helm.cattle.io/v1/namespaces/kube-system/helmchartconfigs/traefik"

ASK_TXT = r"""
import socket, sys
asking = socket.socket(type=socket.SOCK_DGRAM)
asking.settimeout(30)
asking.sendto(b"\0\1\1\0\0\1" + bytes(6) + bytes.fromhex(sys.argv[1]) + b"\0\x10\0\1", ("127.0.0.1", 53))
print(asking.recv(512))
"""


class WithLego(OnOwnGateway):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.authority = Authority(cls.host)
        cls.acme = {"acme_server": SERVER, "acme_ca": cls.authority.ca}

    def setUp(self):
        self.api.request("DELETE", "/apis/networking.k8s.io/v1/namespaces/default/ingresses")
        self.api.request("DELETE", "/api/v1/namespaces/kube-system/configmaps/mk-gateway")
        self.api.request("DELETE", SECRETS + "/dns-credentials")
        self.settings(**self.acme)

    def credentials(self, **changed):
        data = {name: base64.b64encode(value.encode()).decode() for name, value in (CREDENTIALS | changed).items()}
        answer = self.api.apply(SECRETS + "/dns-credentials",
                                {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "dns-credentials"}, "data": data})
        self.assertIn(answer.status, (200, 201), answer)

    def use_dns(self, **more):
        self.settings(**self.acme, acme_dns_provider="rfc2136", acme_dns_secret="dns-credentials", **more)

    def publish(self, host):
        self.ingress(host.split(".")[0], host=host, tls=[{"hosts": [host]}])

    def txt(self, name):
        return self.host.run("/usr/bin/python3", "-c", ASK_TXT, route53.wire_name(name).hex()).stdout

    def check(self):
        return self.host.run(fixture.lab.mk, "check", "--data-dir", self.cluster.data, "--root-cgroup", self.host.cgroup,
                             check=False).stdout

    def is_served(self, host):
        eventually(lambda: self.ask(f"https://{host}/", tls=self.authority.trusting), 90, "a valid certificate for " + host)


class AcmeDns(WithLego):
    def test_the_manual_orders_one_wildcard_for_all_names(self):
        configure, wait = page_blocks("dns-01.md")
        before = self.authority.validations()
        shell(self.cluster, configure, TSIG_SECRET=TSIG_SECRET)
        self.publish("wiki.home.example")
        self.assertEqual(shell(self.cluster, wait).stdout, "secret/mk-acme.wildcard.home.example condition met\n")
        self.is_served("nas.home.example")
        self.is_served("wiki.home.example")
        self.assertEqual(self.authority.validations() - before, 1)
        self.assertEqual(self.api.get("/api/v1/namespaces/default/secrets")["items"], [])
        self.api.delete(SECRETS + "/mk-acme.wildcard.home.example")

    def test_the_chart_of_the_manual_renews_a_delegated_wildcard(self):
        secret, file = certificate_secret(self.host, "imported", "*.shop.example")
        expired = self.host.run("openssl", "x509", "-in", file, "-signkey", self.host.folder + "/imported.key", "-days", "0")
        secret["data"]["tls.crt"] = base64.b64encode(expired.stdout.encode()).decode()
        secret["metadata"]["labels"] = {"mk.io/acme": "certificate"}
        self.api.create(SECRETS, secret)
        self.credentials()
        self.settings(**self.acme, acme_dns_delegated="*.shop.example")
        chart, = page_blocks("dns-01.md", "yaml")
        self.addCleanup(self.api.delete, CHART)
        shell(self.cluster, "kubectl apply -f - <<'END'\n" + chart.replace("*.home.example", "*.shop.example") + "END")
        self.ingress("till", host="till.shop.example")
        self.is_served("till.shop.example")

    def refuses(self, host, why):
        self.sees_event("mk-gateway", "CertificateFailed", f"for {host}: .*{why}", namespace="kube-system", seconds=90)

    def test_no_order_changes_other_records(self):
        self.credentials(LEGO_DISABLE_CNAME_SUPPORT="false")
        self.ingress("plain", host="plain.example")
        refused = {"apex.shop.example": "end at home.example, the apex", "blog.shop.example": "acme-dns-delegated",
                   "mail.shop.example": "key.home.example has a TXT record", "noted.home.example": "has a TXT record"}
        self.use_dns(acme_dns_domains=",".join([*refused, "*.wild.home.example", "*.spf.home.example"]),
                     acme_dns_delegated="apex.shop.example, mail.shop.example")
        for host, why in refused.items():
            self.refuses(host, why)
        for label in ("wild", "spf"):  # below a wildcard CNAME, and a wildcard TXT record
            self.api.get(f"{SECRETS}/mk-acme.wildcard.{label}.home.example")
        for name, value in (("", "v=spf1"), ("key.", "v=DKIM1"), ("_acme-challenge.noted.", "a note"), ("a.spf.", "v=spf1")):
            self.assertIn(value, self.txt(name + "home.example"))

    def test_a_lookup_that_fails_refuses_the_order(self):
        self.credentials(RFC2136_NAMESERVER="127.0.0.1:54")
        self.use_dns(acme_dns_resolvers="ns.home.example:54")
        self.publish("blind.home.example")
        self.refuses("blind.home.example", "mk cannot tell which records lego would replace")

    def test_a_provider_that_lego_lacks_is_reported_before_any_order(self):
        """Debian's lego lists Cloudflare in its help."""
        self.credentials()
        self.ingress("plain", host="plain.example")
        self.settings(**self.acme, acme_dns_provider="cloudflare")
        advice = "lacks the provider cloudflare.*github.com/go-acme/lego/releases"
        eventually(lambda: re.search(advice, self.cluster.wait_finding("CertificateFailed", "mk-gateway")["what"]), 40, advice)
        self.assertRegex(self.check(), "note +DNS-01 .*" + advice)
        self.settings(**self.acme, acme_dns_provider="duckdns")
        self.sees_event("mk-gateway", "CertificateFailed", "cannot set up .*DUCKDNS_TOKEN", namespace="kube-system")
        self.use_dns()
        self.assertRegex(self.check(), "ok +DNS-01 +lego has the provider rfc2136")
        eventually(lambda: "CertificateFailed" not in str(self.cluster.doctor()), 30, "the end of the finding")

    def test_a_lego_that_sleeps_through_a_rate_limit_is_ended(self):
        """The script plays lego 4.35, when only its own request meets the limit."""
        script, lego = pathlib.Path(self.host.folder, "lego"), os.path.realpath(shutil.which("lego"))
        script.write_text('#!/bin/sh\n[ "$2" = --help ] && exit\necho "2027/01/05 11:00:00 [WARN] retry: acme: error: 429 :: '
                          'urn:ietf:params:acme:error:rateLimited :: too many" >&2\nexec /bin/sleep 3600\n', encoding="utf-8")
        script.chmod(0o755)
        self.host.run("mount", "--bind", str(script), lego)
        self.addCleanup(self.host.run, "umount", "--lazy", lego)
        self.credentials()
        self.use_dns()
        self.publish("limited.home.example")
        self.refuses("limited.home.example", "too many. The next attempt is in 60 minutes")

    def test_the_delay_leaves_a_provider_its_wait_for_an_asynchronous_api(self):
        _, certificate = certificate_secret(self.host, "amazon", "route53.amazonaws.com")
        log = pathlib.Path(self.host.folder, "route53.log")
        self.host.start(str(log), "/usr/bin/python3", route53.__file__, certificate, self.host.folder + "/amazon.key")
        self.host.run("install", "-m", "644", certificate, "/run/amazon.pem")
        eventually(lambda: "listening" in log.read_text(encoding="utf-8"), 60, "the mock")
        self.credentials(AWS_ACCESS_KEY_ID="key", AWS_SECRET_ACCESS_KEY="secret", AWS_REGION="us-east-1", AWS_HOSTED_ZONE_ID="Z",
                         AWS_EC2_METADATA_DISABLED="true", AWS_CA_BUNDLE="/run/amazon.pem", AWS_POLLING_INTERVAL="1",
                         AWS_PROPAGATION_TIMEOUT="10", HTTPS_PROXY=f"http://127.0.0.1:{route53.PORT}", NO_PROXY="pebble.example")
        began = time.monotonic()
        self.settings(**self.acme, acme_dns_provider="route53", acme_dns_secret="dns-credentials", acme_dns_delay="11s")
        self.publish("late.cloud.example")
        self.is_served("late.cloud.example")
        self.assertGreater(time.monotonic() - began, 11)

    def test_only_the_administrator_reads_why_the_credentials_failed(self):
        wrong = base64.b64encode(b"not the key of the zone").decode()
        self.credentials(RFC2136_TSIG_SECRET=wrong)
        self.use_dns()
        self.publish("wrong.home.example")
        self.sees_event("wrong", "CertificateFailed", "events of the ConfigMap kube-system/mk-gateway", seconds=90)
        self.assertRegex(self.cluster.wait_finding("CertificateFailed", "mk-gateway")["what"],
                         "lego ended with status 1: .*DNS update failed.*next attempt is in 5 minutes")
        self.assertNotIn("DNS update", self.api.request("GET", "/api/v1/namespaces/default/events").text)
        told = self.api.request("GET", "/api/v1/events").text + json.dumps(self.cluster.doctor())
        self.assertNotIn(wrong, told + pathlib.Path(self.cluster.log).read_text(encoding="utf-8"))

        self.credentials(LD_PRELOAD="/nonexistent.so")
        self.sees_event("mk-gateway", "CertificateFailed", "LD_PRELOAD is not a variable", namespace="kube-system")
        self.credentials()
        self.is_served("wrong.home.example")
        eventually(lambda: "CertificateFailed" not in str(self.cluster.doctor()), 30, "the end of the finding")


class LegoFaults(WithLego):
    has_clock = True

    def legos(self):
        """The folders in the host's /proc of those that order."""
        found = self.host.run("sh", "-c", "grep -las -e '--serve[r]=https://pebble' /proc/[0-9]*/cmdline", check=False).stdout
        return [os.path.dirname(each) for each in found.split()]

    def answer(self):
        return re.findall(r"\+([\w-]{43})", self.txt("_acme-challenge.again.home.example"))

    def want_slowly(self, host):
        self.credentials(RFC2136_POLLING_INTERVAL="7200")
        self.use_dns()
        self.publish(host)

    def test_a_lego_that_comes_late_and_hangs_is_confined_keeps_the_lock_and_is_ended(self):
        self.host.hide("lego")
        self.want_slowly("slow.home.example")
        self.assertIn("needs the program lego", self.cluster.wait_finding("CertificateFailed", "mk-gateway")["what"])
        self.host.run("umount", os.path.realpath(shutil.which("lego")))
        self.cluster.clock.advance(10)
        lego, = eventually(self.legos, 60, "lego")
        status = self.host.run("cat", lego + "/status").stdout
        for line in (r"Uid:(\t65533){4}", r"Gid:(\t65533){4}", r"CapEff:\t0+", r"CapBnd:\t0+", r"NoNewPrivs:\t1"):
            self.assertRegex(status, f"(?m)^{line}$")
        self.assertNotIn(TSIG_SECRET, self.host.run("cat", lego + "/cmdline").stdout)
        names = re.findall(r"(?:^|\0)(\w+)=", self.host.run("cat", lego + "/environ").stdout)
        self.assertEqual({each for each in names if not each.lower().endswith("_proxy")},
                         {"HOME", "LEGO_CA_CERTIFICATES", "LEGO_DISABLE_CNAME_SUPPORT", *CREDENTIALS})
        for path in (lego + "/environ", lego + "/cwd/accounts/pebble.example_14000/mk/mk.key"):
            self.host.run("cat", path)
            read = self.host.run("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "cat", path, check=False)
            self.assertIn("Permission denied", read.stderr)

        self.cluster.clock.advance(60)
        eventually(lambda: self.api.get(LOCK)["data"]["renewed"], 30, "the renewal of the lock")
        self.cluster.clock.advance(1800)
        self.sees_event("mk-gateway", "CertificateFailed", "longer than 30 minutes", namespace="kube-system")
        eventually(lambda: not self.legos(), 30, "the end of lego")

    def test_an_order_ends_with_its_lock_its_settings_and_its_server(self):
        self.want_slowly("again.home.example")
        first, = eventually(self.legos, 60, "lego")
        self.credentials(RFC2136_POLLING_INTERVAL="7201")
        eventually(lambda: self.legos() not in ([], [first]) and first not in self.legos(), 60, "a lego with the new variables")
        self.api.delete(LOCK)
        self.api.create(SECRETS, {"metadata": {"name": "mk-acme-challenge"}})  # as another server would
        self.cluster.clock.advance(60)
        self.sees_event("mk-gateway", "CertificateFailed", "lost its lock", namespace="kube-system")
        eventually(lambda: not self.legos(), 30, "the end of lego")
        self.assertNotIn("data", self.api.get(LOCK))
        self.api.delete(LOCK)

        self.credentials(RFC2136_POLLING_INTERVAL="7202")
        eventually(self.legos, 60, "another lego")
        eventually(self.answer, 60, "the record")
        self.cluster.kill()
        eventually(lambda: not self.legos(), 30, "the end of lego")
        left = self.answer()
        self.cluster.clock.advance(300)  # the lock expires
        type(self).api = self.cluster.start().api

        # The new process cannot tell its own answer from that of another client, so it waits before it replaces it.
        self.cluster.clock.hurry(lambda: "another ACME client" in self.api.request("GET", "/api/v1/events").text, 60, "the wait")
        self.assertEqual(self.answer(), left)
        self.cluster.clock.advance(300)
        eventually(lambda: self.answer() not in ([], left), 60, "the answer of a new order")
