"""Servers get other addresses, while they run or while all of them are off."""

import os
import unittest

from lab import fixture
from lab.cluster import PORT, Cluster
from lab.servers import MAPS, join, roles, servers, three
from lab.wait import eventually

SLICE = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"


def move(host, number):
    host.address = f"{fixture.lab.NETWORK}.{number}"
    host.addresses = [host.address]
    host.run("ip", "-4", "addr", "flush", "dev", "eth0")
    host.run("ip", "addr", "add", host.address + "/24", "dev", "eth0")
    host.run("ip", "route", "add", "default", "via", fixture.lab.NETWORK + ".1")


def start_with_any_address(cluster):
    cluster.choose_address = False
    words = cluster.server_words()
    at = words.index("--advertise-address")
    cluster.server = cluster.host.start(cluster.log, *words[:at], *words[at + 2:])
    return cluster.wait_started()


class MovedServers(unittest.TestCase):
    def expect_addresses(self, clusters):
        wanted = {each.host.address for each in clusters}

        def check(cluster):
            cluster.api = cluster.client()
            self.assertEqual({each["peerAddress"].split(":")[0] for each in servers(cluster) if each["reachable"]}, wanted)
            self.assertEqual({each["addresses"][0] for each in cluster.api.get(SLICE)["endpoints"]}, wanted)
            return cluster.api.request("POST", MAPS, {"metadata": {"generateName": "moved-"}}).status == 201

        for cluster in clusters:
            eventually(lambda cluster=cluster: check(cluster), 60, f"the addresses on {cluster.host.name}")

    def test_servers_find_each_other_through_their_join_address(self):
        clusters = three(fixture.lab, self.addCleanup, "site")
        for number, each in enumerate(clusters):
            each.kill()
            move(each.host, 210 + number)
        for each in clusters[1:]:
            each.flags[1] = f"https://{clusters[0].host.at(PORT)}"
        for each in clusters:
            each.begin()
        self.expect_addresses(clusters)

    def test_a_running_server_that_the_quorum_needs_follows_its_address(self):
        first = Cluster(fixture.lab, "leased", agent=False)
        self.addCleanup(first.host.end)
        second = join(start_with_any_address(first), "fixed").start()
        self.addCleanup(second.host.end)
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        move(first.host, 220)
        self.expect_addresses([first, second])
        self.assertEqual(first.api.get("/api")["serverAddressByClientCIDRs"][0]["serverAddress"], first.host.at(PORT))
        ca = os.path.join(first.data, "server", "tls", "ca.crt")
        second.host.run("curl", "-sS", "--cacert", ca, f"https://{first.host.at(PORT)}/cacerts")  # verifies the address
        command = first.host.run(fixture.lab.mk, "token", "create", "--print-join-command", "--data-dir", first.data)
        self.assertIn(first.host.at(PORT), command.stdout)
