"""No Service takes over a port that the servers depend on."""

import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.wait import eventually

CORE = "/api/v1/namespaces/default"


class ReservedPorts(unittest.TestCase):
    def test_services_get_no_rules_for_the_peer_api_and_kubelet_ports(self):
        cluster = Cluster(fixture.lab, "reserved", flags=["--peer-port", "2390"]).start()
        self.addCleanup(cluster.host.end)
        api, address = cluster.api, cluster.host.address
        cluster.wait_ready(cluster.host.name)

        def create(name, port, **spec):
            api.create(CORE + "/services", {"metadata": {"name": name}, "spec": {"ports": [{"port": port}], **spec}})

        create("balanced", 2390, type="LoadBalancer")
        eventually(lambda: api.get(CORE + "/services/balanced")["status"].get("conditions"), 20, "the controller's decision")
        self.assertEqual(api.get(CORE + "/services/balanced")["status"]["conditions"][0]["reason"], "PortInUse")
        for port in (2390, 10250, 6443, 8080):
            create(f"external-{port}", port, externalIPs=[address])

        def rules():
            return [line for line in cluster.host.run("iptables-save").stdout.splitlines() if f"-d {address}/32" in line]

        eventually(lambda: any("--dport 8080" in line for line in rules()), 20, "the rule of the last Service")
        self.assertEqual([line for line in rules() if "--dport 8080" not in line], [])

        def refused():
            events = api.get(CORE + "/events?fieldSelector=reason=FrontendReserved")["items"]
            return {event["involvedObject"]["name"] for event in events}

        eventually(lambda: refused() == {"external-2390", "external-10250", "external-6443"}, 20, "an event for each Service")
