"""`kubectl delete node` frees a name and removes a server, with the commands of the recovery pages."""

import pathlib
import shutil
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.manual import section_blocks, shell
from lab.servers import MAPS, leader_of, roles, servers, three
from lab.wait import eventually


def claim(cluster, name):
    return cluster.api.get(f"/api/v1/namespaces/kube-system/secrets/{name}.node-password.mk")["data"]


def wait_registered(cluster, name):
    eventually(lambda: "registered" in claim(cluster, name), 60, f"the record that node {name} exists")


def wait_logged(text, *machines):
    eventually(lambda: any(text in pathlib.Path(each.log).read_text() for each in machines), 60, f"{text!r} in a log")


def wait_reachable(cluster, count):
    eventually(lambda: sum(each["reachable"] for each in servers(cluster)) == count, 30, f"{count} reachable servers")


def delete_node(cluster, name):
    """A write can fail during an election."""
    eventually(lambda: cluster.api.request("DELETE", "/api/v1/nodes/" + name).status in (200, 404), 30, "the deletion")


def has_checked_network(cluster):
    conditions = cluster.api.get("/api/v1/nodes/" + cluster.host.name)["status"]["conditions"]
    return any(each["type"] == "PodNetworkProblem" for each in conditions)


def erase(machine):
    machine.host.reboot(fixture.lab)
    shutil.rmtree(machine.data)


class ReplaceMachines(unittest.TestCase):
    def three_nodes(self):
        clusters = three(fixture.lab, self.addCleanup, "m", lambda cluster: setattr(cluster, "agent", True))
        for each in clusters:
            wait_registered(each, each.host.name)
            each.wait_ready(each.host.name)
            wait_reachable(each, 3)
        # A kubelet that writes its status creates a deleted Node again, and its first network check causes such a write.
        for each in clusters:
            eventually(lambda each=each: has_checked_network(each), 60, "the first network check")
        return clusters

    def test_a_reinstalled_server_joins_under_its_name_and_address(self):
        first, _, lost = self.three_nodes()
        before = {each["id"] for each in servers(first)}
        erase(lost)
        lost.begin()
        wait_logged("another server has the address", lost)
        self.assertEqual({each["id"] for each in servers(first)}, before)
        delete, verify = section_blocks("recovery.md", "Replacing a machine")
        shell(first, delete, NODE=lost.host.name)
        lost.wait_started(60).wait_ready(lost.host.name)
        eventually(lambda: roles(first) == ["leader", "voter", "voter"], 30, "three voters")
        self.assertEqual(len({each["id"] for each in servers(first)} - before), 1)
        self.assertIn(lost.host.name, shell(first, verify).stdout)

    def test_a_server_that_the_quorum_needs_stays(self):
        first, second, third = self.three_nodes()
        third.kill()
        for each in (first, second):
            wait_reachable(each, 2)
        delete_node(first, second.host.name)
        wait_logged("would have no quorum", first, second)
        [member] = [each["id"] for each in servers(first) if each["apiAddress"].startswith(second.host.address + ":")]
        self.assertIn("would have no quorum", shell(first, f"mk members remove {member}", check=False).stderr)
        self.assertEqual(len(servers(first)), 3)

        second.kill()
        first.wait_diagnosis("QuorumLost")
        first.kill()
        shell(first, *section_blocks("reference/recovery.md", "Recovering from a lost quorum"))
        first.start().api.create(MAPS, {"metadata": {"name": "writable"}})
        self.assertEqual(roles(first), ["leader"])

        former = claim(first, third.host.name)["server"]
        shell(third, *section_blocks("reference/recovery.md", "Rejoining a machine"))
        third.start()
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        eventually(lambda: claim(first, third.host.name)["server"] != former, 30, "the claim of the new member")

    def test_deleting_all_nodes_removes_only_one_server(self):
        clusters = self.three_nodes()
        leader = eventually(lambda: leader_of(clusters))
        others = [each for each in clusters if each is not leader]
        for each in (leader, *others):  # the next leader must hold the further removals
            delete_node(others[0], each.host.name)
        self.assertEqual(leader.server.wait(30), 1)
        for each in others:
            eventually(lambda each=each: "held" in claim(others[0], each.host.name), 30, "the held removal")
        wait_logged("were deleted together", *others)
        self.assertEqual(roles(others[0]), ["leader", "voter"])
        self.assertIn(f"mk node remove {others[1].host.name}", shell(others[0], "mk doctor", check=False).stdout)
        others[1].stop()
        others[1].start()
        eventually(lambda: "held" not in claim(others[0], others[1].host.name), 30, "the end of the hold")

    @fixture.long
    def test_a_running_leader_is_removed_with_its_node(self):
        clusters = self.three_nodes()
        leader = eventually(lambda: leader_of(clusters))
        other = next(each for each in clusters if each is not leader)
        delete_node(other, leader.host.name)
        wait_logged("this server was removed from the cluster", leader)
        eventually(lambda: roles(other) == ["leader", "voter"], 30, "two voters")

    @fixture.long
    def test_a_postponed_removal_happens_once_the_server_has_stopped(self):
        first, second, third = self.three_nodes()
        third.kill()
        for each in (first, second):
            wait_reachable(each, 2)
        delete_node(first, second.host.name)
        wait_logged("would have no quorum", first, second)
        second.kill()
        first.kill()
        first.begin()
        third.start()
        eventually(lambda: roles(third) == ["leader", "voter"], 60, "two voters")

    def test_a_single_server_survives_and_a_renamed_one_leaves_its_former_name(self):
        cluster = Cluster(fixture.lab, "single")
        self.addCleanup(cluster.host.end)
        name = cluster.start().host.name
        cluster.wait_ready(name)
        wait_registered(cluster, name)
        delete_node(cluster, name)
        wait_logged("the last voter cannot be removed", cluster)
        cluster.api.create(MAPS, {"metadata": {"name": "writable"}})
        cluster.stop()
        cluster.flags += ["--node-name", "renamed"]
        wait_registered(cluster.start(), "renamed")
        eventually(lambda: "server" not in claim(cluster, name), 30, "the release of the former name")

    def test_a_reinstalled_agent_joins_after_its_node_is_deleted(self):
        cluster = Cluster(fixture.lab, "names", agent=False)
        self.addCleanup(cluster.host.end)
        agent = cluster.start().join()
        self.addCleanup(agent.host.end)
        wait_registered(cluster, agent.host.name)
        erase(agent)
        wait_logged("kubectl delete node " + agent.host.name, agent.start())
        agent.host.reboot(fixture.lab)
        delete_node(cluster, agent.host.name)
        agent.start()
        cluster.wait_ready(agent.host.name)
