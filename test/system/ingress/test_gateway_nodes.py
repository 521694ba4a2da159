"""The gateway on several nodes: relays, its Service, its addresses, and NetworkPolicies."""

import json
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.servers import join, roles
from lab.wait import eventually, stays

NETWORKING = "/apis/networking.k8s.io/v1/namespaces/default"
CORE = "/api/v1/namespaces/default"
SERVICE = "/api/v1/namespaces/kube-system/services/mk-gateway"
SLICES = "/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices?labelSelector=kubernetes.io/service-name%3Dmk-gateway"
DUAL_STACK = ["--cluster-cidr", "10.42.0.0/16,fd42::/56", "--service-cidr", "10.43.0.0/16,fd43::/112"]
# Answers with the client's address as the gateway reports it.
WEB = ["sh", "-c", "mkdir /tmp/cgi-bin; cd /tmp/cgi-bin; echo '#!/bin/sh' > who; chmod +x who; "
       "echo 'echo Content-Type: text/plain; echo; echo from $HTTP_X_REAL_IP' >> who; exec httpd -f -p 8080 -h /tmp"]
TRAEFIK = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-system"}},
           "podSelector": {"matchLabels": {"app.kubernetes.io/name": "traefik"}}}


class WithIngress(unittest.TestCase):
    @classmethod
    def start_cluster(cls, name, **options):
        cls.cluster = Cluster(fixture.lab, name, **options)
        cls.addClassCleanup(cls.cluster.host.end)
        cls.api = cls.cluster.start().api
        cls.visitor = fixture.lab.host("visitor")
        cls.addClassCleanup(cls.visitor.end)

    @classmethod
    def add_agent(cls, name, *flags):
        agent = cls.cluster.join(name, flags)
        cls.addClassCleanup(agent.host.end)
        return agent

    @classmethod
    def start_pod(cls, name, command, host):
        eventually(lambda: cls.api.get(CORE + "/serviceaccounts/default"))
        cls.api.create(CORE + "/pods", pod(name, command, spec={"nodeName": host.name}))
        eventually(lambda: must_be_ready(cls.cluster.pod("default", name)), 40, f"pod {name}")

    @classmethod
    def publish(cls, host):
        cls.start_pod("web", WEB, host)
        cls.web = cls.api.create(CORE + "/services", {"metadata": {"name": "web"}, "spec": {
            "type": "NodePort", "selector": {"app": "web"}, "ports": [{"port": 8080}]}})
        cls.api.create(NETWORKING + "/ingresses", {"metadata": {"name": "web"}, "spec": {
            "ingressClassName": "mk", "defaultBackend": {"service": {"name": "web", "port": {"number": 8080}}}}})

    def ask(self, address, *words, scheme="http", port="", client=None):
        at = f"[{address}]" if ":" in address else address
        url = f"{scheme}://{at}{port}/cgi-bin/who"
        return (client or self.visitor).run("curl", "-sgk", "-m", "3", *words, url, check=False).stdout.strip()

    def sees_visitor(self, address, *words, **options):
        own = self.visitor.address6 if ":" in address else self.visitor.address
        eventually(lambda: self.assertEqual(self.ask(address, *words, **options), "from " + own) is None, 30, address)

    def ingress(self):
        return self.api.get(NETWORKING + "/ingresses/web")

    def has_addresses(self, *wanted):
        def given():
            return [each["ip"] for each in self.ingress()["status"]["loadBalancer"].get("ingress", [])]
        eventually(lambda: self.assertCountEqual(given(), wanted) is None, 30, "the addresses of the Ingress")

    def gateways(self):
        return {each["nodeName"]: each["conditions"]["ready"] for one in self.api.get(SLICES)["items"]
                for each in one["endpoints"]}


class Relays(WithIngress):
    @classmethod
    def setUpClass(cls):
        cls.start_cluster("relays", flags=[*DUAL_STACK, "--load-balancer-pool", "10.99.0.246,fd99::f8"], families="46")
        cls.cluster.with_node()
        cls.agent = cls.add_agent("relay")
        cls.publish(cls.agent.host)

    def test_an_agent_answers_with_the_clients_address_and_outlives_mk(self):
        for address in self.agent.host.addresses:
            for scheme in ("http", "https"):
                self.sees_visitor(address, scheme=scheme)
        self.agent.process.kill()
        self.addCleanup(self.agent.start)
        self.sees_visitor(self.agent.host.address)

    def test_the_service_has_endpoints_that_are_not_mirrored(self):
        subsets = eventually(lambda: self.api.get(SERVICE.replace("/services/", "/endpoints/"))["subsets"])
        self.assertEqual([(each["ip"], "targetRef" in each) for one in subsets for each in one["addresses"]],
                         [(self.cluster.host.address, False)])
        self.assertNotIn("mirroring", str(self.api.get(SLICES)))

    def test_only_relays_and_listed_proxies_may_name_the_client(self):
        for host in (self.cluster.host, self.agent.host):
            self.sees_visitor(host.address)
            self.assertNotIn("from", self.ask(host.address, "--haproxy-protocol"))
        self.assertNotIn("from", self.ask(self.cluster.host.address, "--haproxy-protocol", client=self.agent.host))
        maps = "/api/v1/namespaces/kube-system/configmaps"
        self.api.create(maps, {"metadata": {"name": "mk-gateway"}, "data": {"proxy-protocol": self.visitor.address + "/32"}})
        self.addCleanup(self.api.delete, maps + "/mk-gateway")
        self.sees_visitor(self.agent.host.address, "--haproxy-protocol")

    def test_a_relay_follows_the_charts_values_for_each_port(self):
        configs = "/apis/helm.cattle.io/v1/namespaces/kube-system/helmchartconfigs"
        ports = {"web": {"expose": {"default": False}}, "websecure": {"proxyProtocol": {"trustedIPs": [self.visitor.address]}}}
        self.api.create(configs, {"metadata": {"name": "traefik"}, "spec": {"values": {"ports": ports}}})
        self.addCleanup(self.sees_visitor, self.agent.host.address)
        self.addCleanup(self.api.delete, configs + "/traefik")
        self.sees_visitor(self.agent.host.address, "--haproxy-protocol", scheme="https")
        eventually(lambda: self.ask(self.agent.host.address, "-w%{time_connect}") == "0.000000", 30, "a closed port")

    def test_the_service_takes_pool_addresses_and_keeps_the_clients_address(self):
        eventually(lambda: self.api.get(SERVICE))
        spec = self.api.patch("merge", SERVICE, {"spec": {"type": "LoadBalancer"}})["spec"]
        self.has_addresses("10.99.0.246", "fd99::f8")
        for address in ("10.99.0.246", "fd99::f8"):
            self.sees_visitor(address, scheme="https")
        for host in (self.cluster.host, self.agent.host):
            self.sees_visitor(host.address, port=f":{spec['ports'][0]['nodePort']}")
        said = self.cluster.run_tool([fixture.lab.mk, "doctor", "-o", "json"], check=False).stdout
        self.assertNotIn("takes port 80", str(json.loads(said)["items"]))
        self.api.patch("merge", SERVICE, {"spec": {"type": "ClusterIP"}})
        self.has_addresses(*self.cluster.host.addresses)


class Policies(WithIngress):
    @classmethod
    def setUpClass(cls):
        cls.start_cluster("guarded")
        cls.cluster.with_node()
        cls.agent = cls.add_agent("far")
        cls.publish(cls.agent.host)

    def policy(self, app, direction, rules):
        path = f"{NETWORKING}/networkpolicies/{app}"
        body = {"metadata": {"name": app}, "spec": {"podSelector": {"matchLabels": {"app": app}},
                                                    "policyTypes": [direction.title()], direction: rules}}
        if self.api.request("PUT", path, body).status == 404:
            self.api.create(NETWORKING + "/networkpolicies", body)
            self.addCleanup(self.api.delete, path)

    def test_ingress_rules_select_the_gateway_but_not_what_its_node_masquerades(self):
        server, node_port = self.cluster.host.address, f":{self.web['spec']['ports'][0]['nodePort']}"
        eventually(lambda: self.ask(server, port=node_port) == "from", 30, "the node port")
        for peer in (TRAEFIK, {"ipBlock": {"cidr": server + "/32"}}):
            self.sees_visitor(server)
            self.policy("web", "ingress", [{"from": [{"podSelector": TRAEFIK["podSelector"]}]}])
            eventually(lambda: "from" not in self.ask(server), 30, "the policy to refuse the gateway")
            self.policy("web", "ingress", [{"from": [peer], "ports": [{"port": 8080}]}])
            self.sees_visitor(server)
            self.assertEqual(self.ask(server, port=node_port), "")

    def test_the_gateway_of_the_pods_own_node_needs_a_rule_too_and_the_doctor_prints_it(self):
        host = self.cluster.host
        self.start_pod("near", WEB, host)
        self.api.create(CORE + "/services", {"metadata": {"name": "near"}, "spec": {
            "selector": {"app": "near"}, "ports": [{"port": 8080}]}})
        self.api.create(NETWORKING + "/ingresses", {"metadata": {"name": "near"}, "spec": {"rules": [{
            "host": "near.example", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": {
                "service": {"name": "near", "port": {"number": 8080}}}}]}}]}})
        self.sees_visitor(host.address, "-HHost:near.example")
        self.policy("near", "ingress", [])
        for each in (host, self.agent.host):
            eventually(lambda at=each.address: "from" not in self.ask(at, "-HHost:near.example"), 30, "a refusal")
        address = self.cluster.pod("default", "near")["status"]["podIP"]
        for user in (0, 65534):
            host.run("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups",
                     "curl", "-sf", "--noproxy", "*", f"http://{address}:8080/cgi-bin/who")
        said = self.cluster.run_tool([fixture.lab.mk, "doctor", "-o", "json"], check=False).stdout
        [cure] = [each["cure"] for each in json.loads(said)["items"] if "NetworkPolicy near" in each["what"]]
        self.cluster.run_tool(["sh", "-c", f'mk() {{ {fixture.lab.mk} "$@"; }}; {cure}'])
        for each in (host, self.agent.host):
            self.sees_visitor(each.address, "-HHost:near.example")

    def test_egress_rules_cover_the_node_the_api_and_the_gateway(self):
        server = self.cluster.host.address
        self.start_pod("client", ["sleep", "1000"], self.cluster.host)
        targets = {"api": "10.43.0.1 443", "kubelet": server + " 10250", "node": server + " 80",
                   "service": "mk-gateway.kube-system 80"}
        script = "".join(f"(printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {target} | grep -q HTTP && echo {name}) & "
                         for name, target in targets.items()) + "wait"

        def reaches(*wanted):
            def reached():
                return self.cluster.exec("default", "client", "sh", "-c", script).stdout.split()
            eventually(lambda: self.assertCountEqual(reached(), wanted) is None, 30, f"only {wanted}")

        reaches(*targets)
        self.policy("client", "egress", [{"to": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}}]}])
        reaches()
        self.policy("client", "egress", [{"to": [{"ipBlock": {"cidr": server + "/32"}}], "ports": [{"port": 6443}]}])
        reaches("api")
        for ports in ([{"port": 8000}], [{"port": "websecure"}], []):
            self.policy("client", "egress", [{"to": [TRAEFIK], "ports": ports}])
            reaches(*([] if "websecure" in str(ports) else ["node", "service"]))


class ServersWithoutPods(WithIngress):
    def test_an_agent_runs_the_gateway_once_it_has_the_role(self):
        self.start_cluster("bare", agent=False)
        edge = self.add_agent("edge", "--gateway", "full", "--node-external-ip", "192.0.2.7")
        other = self.add_agent("other")
        self.publish(other.host)
        self.assertEqual(self.ask(edge.host.address), "")
        self.cluster.mk_kubectl("create", "clusterrolebinding", "gateway", "--clusterrole", "mk:gateway",
                                "--user", "system:node:" + edge.host.name)
        for agent in (edge, other):
            self.sees_visitor(agent.host.address, scheme="https")
        self.has_addresses("192.0.2.7")
        accepted = "/apis/gateway.networking.k8s.io/v1/gatewayclasses/mk"
        eventually(lambda: self.api.get(accepted)["status"]["conditions"][0]["status"] == "True", 30, "the GatewayClass")
        edge.process.stop()
        edge.flags = ["--gateway", "off"]
        edge.start()
        for agent in (edge, other):
            eventually(lambda: not agent.host.run("ss", "-Hltn", "sport = :80").stdout, 30, "a free port")  # noqa: B023
        self.assertEqual(self.gateways(), {})


class SeveralServers(WithIngress):
    def test_the_gateways_agree_and_drop_a_server_that_is_not_ready(self):
        self.start_cluster("gateway1")
        self.publish(self.cluster.with_node().host)
        others = [join(self.cluster, name) for name in ("gateway2", "gateway3")]
        for server in others:
            self.addCleanup(server.host.end)
            server.agent = True
            server.start()
        hosts = [each.host for each in (self.cluster, *others)]
        self.has_addresses(*(host.address for host in hosts))

        def settles():
            version = self.ingress()["metadata"]["resourceVersion"]
            return stays(lambda: self.ingress()["metadata"]["resourceVersion"] == version, 2) is None

        eventually(settles, 10)
        eventually(lambda: self.gateways() == {host.name: True for host in hosts})
        eventually(lambda: roles(self.cluster) == ["leader", "voter", "voter"])
        others[1].stop()
        eventually(lambda: self.api.patch("merge", f"/api/v1/nodes/{hosts[2].name}/status", {
            "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}))
        self.has_addresses(hosts[0].address, hosts[1].address)
        eventually(lambda: self.gateways()[hosts[2].name] is False)
