"""The servers assign pod ranges, and each range has one holder."""

import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.wait import eventually

NODES = "/api/v1/nodes"


def node(name, number, pods=None):
    return {"metadata": {"name": name, "annotations": {"mk.io/vtep-mac": f"02:00:00:00:00:{number}"}},
            "spec": {"podCIDR": pods} if pods else {},
            "status": {"addresses": [{"type": "InternalIP", "address": f"{fixture.lab.NETWORK}.2{number}"}]}}


class OnOwnCluster(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "ranges")
        self.addCleanup(self.cluster.host.end)
        self.api = self.cluster.start().with_node().api


class ChosenRanges(OnOwnCluster):
    def test_a_node_cannot_choose_its_range_and_a_stored_invalid_one_is_not_routed(self):
        as_node = {"Impersonate-User": "system:node:own", "Impersonate-Group": "system:nodes"}
        refused = self.api.request("POST", NODES, node("own", 41, "10.42.9.0/24"), headers=as_node)
        self.assertIn("not allowed to set its pod CIDR", refused.text)

        lan = fixture.lab.NETWORK + ".0/25"
        self.api.create(NODES, node("lan", 42, lan))
        self.api.expect(201, "POST", NODES, node("own", 41), headers=as_node)
        routes = lambda: self.cluster.host.run("ip", "route", "show", "dev", "mkvx.1").stdout  # noqa: E731
        eventually(lambda: "10.42.1.0/24" in routes(), 20, "the route to the assigned range")
        self.assertNotIn(lan, routes())
        self.assertIn(lan + " is outside 10.42.0.0/16", self.cluster.wait_finding("InvalidPodRange", "node lan")["what"])
