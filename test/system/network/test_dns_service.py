"""The Service kube-dns, where charts and proxies look for the cluster's DNS."""

import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import PodsOnSharedCluster, pod

SERVICES = "/api/v1/namespaces/kube-system/services"
ADDRESS = "10.43.0.10"


class DnsService(PodsOnSharedCluster):
    def test_it_leads_to_the_dns_that_pods_use(self):
        spec = self.api.get(SERVICES + "/kube-dns")["spec"]
        self.assertEqual((spec["clusterIP"], sorted(each["protocol"] for each in spec["ports"])), (ADDRESS, ["TCP", "UDP"]))
        self.start(pod("p"))
        self.assertIn(ADDRESS, self.shell("p", "nslookup kube-dns.kube-system.svc.cluster.local"))
        self.assertIn("10.43.0.1\n", self.shell("p", "nslookup kubernetes.default.svc.cluster.local " + ADDRESS) + "\n")


class Others(unittest.TestCase):
    def test_somebody_elses_service_stays(self):
        cluster = Cluster(fixture.lab, "names", agent=False).start()
        self.addCleanup(cluster.host.end)
        cluster.api.delete(SERVICES + "/kube-dns")
        cluster.api.create(SERVICES, {"metadata": {"name": "coredns"}, "spec": {"clusterIP": ADDRESS, "ports": [{"port": 53}]}})
        cluster.kill()
        cluster.start()  # the address is taken
        self.assertEqual(cluster.api.request("GET", SERVICES + "/kube-dns").status, 404)
        cluster.api.create(SERVICES, {"metadata": {"name": "kube-dns"}, "spec": {"ports": [{"port": 5353}]}})
        cluster.api.delete(SERVICES + "/coredns")
        cluster.kill()
        cluster.start()  # the name is taken
        self.assertEqual([each["port"] for each in cluster.api.get(SERVICES + "/kube-dns")["spec"]["ports"]], [5353])
        cluster.api.delete(SERVICES + "/kube-dns")
        cluster.kill()
        cluster.start()
        self.assertEqual(cluster.api.get(SERVICES + "/kube-dns")["spec"]["clusterIP"], ADDRESS)
