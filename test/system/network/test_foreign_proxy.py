"""--disable-kube-proxy, with Kubernetes' own kube-proxy as the program that implements Services."""

import os
import unittest

from lab import cni, fixture, programs
from lab.cluster import Cluster
from lab.fixture import pod
from lab.host import run
from lab.wait import eventually
from test_cni import PROBE, WEB, OnPlugins

FLAG = "--disable-kube-proxy"
POOL = "10.99.0.238"


def fetch(address, port=80):
    return run("curl", "-s", "-m", "2", "--noproxy", "*", f"http://{address}:{port}/name", check=False).stdout.strip()


class WithOwnNetwork(unittest.TestCase):
    def test_the_flag_is_reported_and_services_stay(self):
        cluster = Cluster(fixture.lab, "keeps", flags=[FLAG]).start()
        self.addCleanup(cluster.host.end)
        self.assertIn(FLAG, str(cluster.wait_finding("SettingIgnored")))
        ask = ("curl", "-sk", "-m", "2", "--noproxy", "*", "https://10.43.0.1/cacerts")
        eventually(lambda: cluster.host.run(*ask).stdout, 30, "the API's Service")


class KubeProxy(OnPlugins):
    def start_nodes(self):
        cluster = cni.cluster(fixture.lab, "left", flags=(*cni.FLAGS, "--load-balancer-pool", POOL)).start()
        self.use(cluster)
        cluster.import_images(cluster.host, cluster.data)
        self.agent = cni.join(cluster, "right", flags=())
        self.addCleanup(self.agent.host.end)
        self.hosts = [cluster.host, self.agent.host]
        ranges = [cluster.api.get(f"/api/v1/nodes/{host.name}")["spec"]["podCIDR"] for host in self.hosts]
        for host, own, other, via in zip(self.hosts, ranges, ranges[::-1], self.hosts[::-1]):
            host.run("ip", "route", "add", other, "via", via.address)
            cni.install(host, cni.network(host, own, ("tuning",)))
            cluster.wait_ready(host.name)

    def must_have_no_service_rules(self, host):
        rules = [line for line in host.run("iptables-save").stdout.splitlines() if line.startswith("-A MK-")]
        others = ("LOOPBACK", "EXTERNAL", "HOSTPORTS", "MK-EDGE", "MK-ROUTER", "MK-ADMITTED", "-A MK-HOLD ")
        self.assertEqual([line for line in rules if not any(each in line for each in others)], [])
        self.assertTrue([line for line in rules if "MK-LOOPBACK-PROXY" in line])  # route_localnet is still set
        self.assertNotIn("mk-services", host.run("nft", "list", "tables").stdout)
        return True

    def start_kube_proxy(self, host, program):
        host.start(os.path.join(host.folder, "kube-proxy.log"), program, "--kubeconfig", self.cluster.kubeconfig,
                   "--hostname-override", host.name, "--cluster-cidr", "10.42.0.0/16", "--conntrack-max-per-core", "0")
        ask = ("curl", "-sf", "--noproxy", "*", "http://127.0.0.1:10256/healthz")
        eventually(lambda: host.run(*ask).stdout, 30, "kube-proxy's health check")

    def test_it_takes_over_the_services_of_a_running_cluster(self):
        cni.need_plugins()
        program = programs.need("kube-proxy")
        self.start_nodes()
        cluster, agent = self.cluster, self.agent
        self.start(pod("web", WEB, spec={"nodeName": cluster.host.name}, readinessProbe=PROBE,
                       ports=[{"containerPort": 80, "hostPort": 8080}]))
        self.start(pod("asker", spec={"nodeName": agent.host.name}))
        service = cluster.api.create(self.core + "/services", {"metadata": {"name": "front"}, "spec": {
            "type": "LoadBalancer", "externalTrafficPolicy": "Local", "selector": {"app": "web"}, "ports": [{"port": 80}]}})
        eventually(lambda: self.fetch("asker", "front") == "web", 20, "the Service, by mk's rules")

        self.assertEqual(cluster.stop(), 0)
        cluster.flags.append(FLAG)
        cluster.start()
        agent.process.stop()
        agent.start()
        for host in self.hosts:
            eventually(lambda: self.must_have_no_service_rules(host), 30, "the removal of mk's rules")  # noqa: B023
        self.assertIn(FLAG, str(cluster.wait_finding("ServiceUnreachable", agent.host.name)))
        for host in self.hosts:
            self.assertNotRegex(host.run("ss", "-ltn").stdout, f":(10249|10256|{service['spec']['healthCheckNodePort']}) ")

        for host in self.hosts:
            self.start_kube_proxy(host, program)
        eventually(lambda: self.fetch("asker", "front") == "web", 30, "the Service, by kube-proxy's rules")
        self.assertEqual([each for each in cluster.doctor("--network") if each["reason"].endswith("Unreachable")], [])
        self.assertEqual(fetch(cluster.host.address, 8080), "web")
        eventually(lambda: fetch(POOL) == "web", 30, "the pool's address")
        self.assertEqual(run("curl", "-sk", "-m", "2", "--noproxy", "*", f"https://{POOL}:6443/", check=False).returncode, 7)

        cluster.api.create(f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies", {
            "metadata": {"name": "closed"},
            "spec": {"podSelector": {"matchLabels": {"app": "asker"}}, "policyTypes": ["Egress"]}})
        eventually(lambda: not self.shell("asker", "echo | nc -w 1 front 80"), 30, "the policy")
        ask = "for each in 1 2 3 4 5 6; do nslookup -type=a -retry=1 kubernetes.default.svc.cluster.local; done"
        self.assertEqual(self.shell("asker", ask).count("Address: 10.43.0.1"), 6)
