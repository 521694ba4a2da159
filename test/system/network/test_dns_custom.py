"""Cluster DNS beside real CoreDNS with k3s' configuration: both get the same ConfigMap and the same questions."""

import json
import sys
import unittest
from pathlib import Path

from lab import fixture, programs
from lab.cluster import Cluster, must_be_ready
from lab.wait import eventually

SYSTEM = "/api/v1/namespaces/kube-system"
ADDRESS = "10.43.0.10"

ASK = """
import json, sys, dns.message, dns.query, dns.rcode
out = {}
for question in sys.argv[3:]:
    try:
        reply = dns.query.udp(dns.message.make_query(*question.split()), sys.argv[1], 5, int(sys.argv[2]))
        out[question] = [dns.rcode.to_text(reply.rcode()), *sorted(l for r in reply.answer for l in str(r).lower().splitlines())]
    except (OSError, dns.exception.Timeout):
        out[question] = ["no reply"]
print(json.dumps(out))
"""

# The TTL of 0 keeps caches out of the comparison.
UPSTREAM = """
.:53 {
  template IN A {
    answer "{{ .Name }} 0 IN A 198.51.100.1"
  }
}
.:5301 {
  template IN A {
    answer "{{ .Name }} 0 IN A 198.51.100.2"
  }
  template IN PTR {
    answer "{{ .Name }} 0 IN PTR printer.corp.example."
  }
}
"""

# Every rule restores the names in the answer, because CoreDNS 1.8.4 otherwise replies to the rewritten question.
OVERRIDE = r"""
rewrite name shop.example db.default.svc.cluster.local
rewrite name outside.example target.example
rewrite name suffix .auto.example .default.svc.cluster.local answer auto
rewrite name prefix old new answer auto
rewrite name substring middle.example other.example answer auto
rewrite stop {
  name regex (.*)\.regex\.example\.$ {1}.default.svc.cluster.local
  answer name (.*)\.default\.svc\.cluster\.local\.$ {1}.regex.example
}
template ANY AAAA v4.example {
  rcode NOERROR
}
template ANY ANY blocked.example {
  rcode NXDOMAIN
  authority "blocked.example. 60 {{ .Class }} SOA ns.example. hostmaster.example. (1 60 60 60 60)"
}
"""

SERVER = r"""
nas.example {
  hosts {
    192.0.2.10 nas.example Files.nas.example elsewhere.example  # a comment
    192.0.2.11 nas.example
    fd00::10 nas.example
  }
}
corp.example, 172.16.0.0/23 {
  errors
  hosts {
    172.16.0.5 fixed.corp.example
    ttl 7
    fallthrough
  }
  forward . STUB:5301 {
    except secret.corp.example
    force_tcp
  }
}
made.example {
  template IN A {
    match ^ip-(?P<a>[0-9]*)-([0-9]*)[.]made[.]example[.]$
    answer "{{ .Name }} 60 IN A 10.0.{{ .Group.a }}.{{ index .Match 2 }}"
    fallthrough
  }
  template IN A alias.made.example {
    answer "{{ .Name }} 60 IN CNAME db.default.svc.cluster.local."
  }
  template IN MX {
    match ^made
    answer "{{ .Name }} IN MX 10 mail.{{ .Zone }}"
  }
  template IN TXT {
    answer "{{ .Name }} 9 IN TXT \"a b\" {{ .Type }}"
  }
  template IN SRV {
    answer "{{ .Name }} 9 IN SRV 1 2 443 a.example."
  }
}
"""

QUESTIONS = [f"{name} A" for name in """
    shop.example SHOP.example outside.example db.auto.example no.auto.example old.a.example a.middle.example
    db.regex.example a.v4.example a.blocked.example nas.example files.nas.example no.nas.example elsewhere.example
    fixed.corp.example a.corp.example a.secret.corp.example ip-3-4.made.example ip-3-999.made.example no.made.example
    alias.made.example db.default.svc.cluster.local db-0.db.default.svc.cluster.local 10-42-9-3.db.default.svc.cluster.local
    db-9.db.default.svc.cluster.local external.default.svc.cluster.local""".split()] + [
    "a.v4.example AAAA", "nas.example AAAA", "files.nas.example AAAA", "nas.example MX", "5.0.16.172.in-addr.arpa PTR",
    "9.1.16.172.in-addr.arpa PTR", "2.9.42.10.in-addr.arpa PTR", "made.example MX", "made.example TXT",
    "made.example SRV"]


def ask(host, *questions, address=ADDRESS, port=53):
    return json.loads(host.run(sys.executable, "-c", ASK, address, str(port), *questions).stdout)


def start_coredns(host, corefile, port=53):
    path = Path(host.folder, "Corefile")
    path.write_text(corefile)
    host.start(path.with_name("coredns.log"), programs.need("coredns"), "-conf", path, "-dns.port", str(port))
    eventually(lambda: f":{port} " in host.run("ss", "-lnu").stdout, 60, "CoreDNS")


def add_service(api, namespace, name, port, endpoints, **spec):
    api.create(f"/api/v1/namespaces/{namespace}/services", {
        "metadata": {"name": name}, "spec": {"ports": [{"port": 53, "protocol": "UDP"}], **spec}})
    api.create(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices", {
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}}, "addressType": "IPv4",
        "ports": [{"name": "", "port": port, "protocol": "UDP"}], "endpoints": endpoints})


class CustomDns(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.upstream = fixture.lab.host("upstream")
        cls.addClassCleanup(cls.upstream.end)
        start_coredns(cls.upstream, UPSTREAM)
        resolv_conf = Path(cls.upstream.folder, "resolv.conf")
        resolv_conf.write_text(f"nameserver {cls.upstream.address}\n")
        cls.cluster = Cluster(fixture.lab, "names", flags=[
            "--disable=coredns", f"--kubelet-arg=resolv-conf={resolv_conf}", "--kubelet-arg=cluster-dns=192.0.2.53"])
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()
        cls.api, cls.host = cls.cluster.api, cls.cluster.host

    def wait_for(self, name, wanted, **server):
        def answered():
            self.assertIn(f" a {wanted}'", str(ask(self.host, f"{name} A", **server)))
            return True

        eventually(answered, 60, f"{name} at {wanted}")

    def configure(self, data):
        self.api.create(SYSTEM + "/configmaps", {"metadata": {"name": "coredns-custom"}, "data": data})
        self.addCleanup(self.api.request, "DELETE", SYSTEM + "/configmaps/coredns-custom")

    def test_answers_equal_those_of_coredns(self):
        server = SERVER.replace("STUB", self.upstream.address)
        self.api.create("/api/v1/namespaces/default/services", {
            "metadata": {"name": "external"}, "spec": {"type": "ExternalName", "externalName": "a.corp.example"}})
        add_service(self.api, "default", "db", 80,
                    [{"addresses": ["10.42.9.2"], "hostname": "db-0"}, {"addresses": ["10.42.9.3"]}])
        self.configure({"a.server": server, "a.override": OVERRIDE})
        start_coredns(self.host, f""". {{
            kubernetes cluster.local in-addr.arpa ip6.arpa {{
              kubeconfig {self.cluster.kubeconfig}
              fallthrough in-addr.arpa ip6.arpa
            }}
            hosts /dev/null {{
              {self.host.address} {self.host.name}
              ttl 60
              fallthrough
            }}
            {OVERRIDE}
            forward . {self.upstream.address}
            }}\n{server}""", 1053)
        coredns = {"address": "127.0.0.1", "port": 1053}
        for side in ({}, coredns):
            self.wait_for("db-0.db.auto.example", "10.42.9.2", **side)
            self.wait_for(self.host.name, self.host.address, **side)
        reverse = ".".join(reversed(self.host.address.split("."))) + ".in-addr.arpa"
        questions = [*QUESTIONS, f"{self.host.name} A", f"{self.host.name} AAAA", f"{reverse} PTR"]
        ours, theirs = ask(self.host, *questions), ask(self.host, *questions, **coredns)
        self.assertEqual({each: (ours[each], theirs[each]) for each in questions if ours[each] != theirs[each]}, {})
        self.assertNotIn(["no reply"], theirs.values())

    def test_an_event_names_an_unsupported_directive(self):
        self.configure({"b.server": "b.example {\n whoami\n hosts {\n 192.0.2.7 b.example\n }\n}"})
        self.wait_for("b.example", "192.0.2.7")
        eventually(lambda: "b.server:2: whoami" in str(self.api.get(SYSTEM + "/events")), 30, "the event")
        self.api.delete(SYSTEM + "/configmaps/coredns-custom")
        self.wait_for("b.example", "198.51.100.1")

    def test_only_a_service_of_kube_system_replaces_cluster_dns(self):
        endpoints = [{"addresses": [self.upstream.address]}]
        add_service(self.api, "default", "thief", 5301, endpoints, clusterIP=ADDRESS)
        add_service(self.api, "default", "witness", 5301, endpoints, clusterIP="10.43.0.11")
        self.wait_for("c.example", "198.51.100.2", address="10.43.0.11")
        self.wait_for("c.example", "198.51.100.1")
        self.api.delete("/api/v1/namespaces/default/services/thief")
        add_service(self.api, "kube-system", "kube-dns", 5301, endpoints, clusterIP=ADDRESS)
        self.wait_for("c.example", "198.51.100.2")
        self.api.delete(SYSTEM + "/services/kube-dns")
        self.wait_for("c.example", "198.51.100.1")

    def test_the_kubelet_argument_names_the_server_of_pods(self):
        namespace = self.cluster.namespace()
        self.api.create(f"/api/v1/namespaces/{namespace}/pods", fixture.pod("p"))
        eventually(lambda: must_be_ready(self.cluster.pod(namespace, "p")), 60, "the pod")
        self.assertIn("nameserver 192.0.2.53\n", self.cluster.exec(namespace, "p", "cat", "/etc/resolv.conf").stdout)

    def test_nodes_may_only_read_the_two_config_maps(self):
        for verb, name, allowed in (("watch", "coredns-custom", True), ("list", "mk-node-hosts", True), ("list", "", False),
                                    ("get", "other", False), ("update", "mk-node-hosts", False)):
            review = self.api.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": {
                "user": "system:node:a", "groups": ["system:nodes"],
                "resourceAttributes": {"namespace": "kube-system", "resource": "configmaps", "verb": verb, "name": name}}})
            self.assertEqual(review["status"]["allowed"], allowed, (verb, name))
