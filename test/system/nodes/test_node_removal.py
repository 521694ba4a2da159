"""`mk node remove` takes out each kind of machine, and refuses to lose the quorum or the only copy of data."""

import os
import pathlib
import re
import shutil
import unittest

from lab import fixture
from lab.backups import debian_restic
from lab.cluster import Cluster, must_be_ready
from lab.manual import section_blocks, shell
from lab.servers import MAPS, join, leader_of, roles, servers, three
from lab.wait import eventually
from lab.witness import Witness

CORE = "/api/v1/namespaces/default"


def refusal(cluster, words):
    done = shell(cluster, "mk node remove " + words, check=False)
    assert done.returncode == 1, done
    return done.stderr


def node_names(cluster):
    return [each["metadata"]["name"] for each in cluster.api.get("/api/v1/nodes")["items"]]


def running_pod(cluster):
    [found] = [each for each in cluster.pods("default", "app=shop") if "deletionTimestamp" not in each["metadata"]]
    must_be_ready(found)
    return found


def start_shop(cluster, node, volume=False):
    """A Deployment whose pod starts on that node, and may move."""
    template = fixture.pod("shop", volumeMounts=[{"name": "data", "mountPath": "/data"}])
    source = {"persistentVolumeClaim": {"claimName": "data"}} if volume else {"emptyDir": {}}
    template["spec"]["volumes"] = [{"name": "data", **source}]
    if volume:
        cluster.api.create(CORE + "/persistentvolumeclaims", {"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
    others = [each for each in node_names(cluster) if each != node]
    cluster.mk_kubectl("cordon", *others)
    cluster.api.create("/apis/apps/v1/namespaces/default/deployments", {"metadata": {"name": "shop"}, "spec": {
        "selector": {"matchLabels": {"app": "shop"}}, "template": {"metadata": template["metadata"], "spec": template["spec"]}}})
    found = eventually(lambda: running_pod(cluster), 60, "the pod")
    cluster.mk_kubectl("uncordon", *others)
    return found["metadata"]["name"]


class NodeRemoval(unittest.TestCase):
    def server(self):
        cluster = Cluster(fixture.lab, "shop")
        self.addCleanup(cluster.host.end)
        return cluster

    def agent(self, cluster):
        agent = cluster.join("till")
        self.addCleanup(agent.host.end)
        return agent

    def test_the_guide_goes_from_two_servers_to_one_on_the_leader_that_leaves(self):
        leaving = self.server().start().with_node()
        staying = join(leaving, "till")
        self.addCleanup(staying.host.end)
        staying.agent = True
        staying.start().with_node()
        eventually(lambda: roles(staying) == ["leader", "voter"], 30, "two voters")
        name = leaving.host.name
        start_shop(leaving, name)

        leaving.stop()
        eventually(lambda: "leader" not in roles(staying), 30, "the loss of the quorum")
        self.assertIn("Start mk on the servers", refusal(staying, name))
        leaving.start()
        [member] = [each["id"] for each in servers(leaving) if each["apiAddress"].startswith(leaving.host.address + ":")]
        eventually(lambda: shell(leaving, "mk members lead " + member), 30, "the handover")
        eventually(lambda: leader_of([staying, leaving]) is leaving, 30, "the leader")
        eventually(lambda: leaving.api.get(f"/api/v1/nodes/{name}/proxy/pods"), 30, "the kubelet")

        [remove] = section_blocks("servers.md", "Removing a machine")
        self.assertIn("add --delete-emptydir-data", refusal(leaving, name))
        # A budget holds up the drain, and the owner interrupts the command.
        shell(leaving, "kubectl create poddisruptionbudget shop --selector app=shop --min-available 1")
        log = pathlib.Path(leaving.host.folder, "removal.log")
        held = leaving.host.start(str(log), leaving.mk, "node", "remove", name, "--delete-emptydir-data",
                                  "--kubeconfig", leaving.kubeconfig)
        eventually(lambda: "disruption budget" in log.read_text(), 30, "the refused eviction")
        held.kill()
        self.assertEqual(roles(staying), ["leader", "voter"])
        shell(leaving, "kubectl delete poddisruptionbudget shop")
        said = shell(leaving, remove.replace("till", name + " --delete-emptydir-data")).stdout
        self.assertRegex(said, r"(?s)evicted.*handing the leadership.*ending the membership.*revoking.*removed")
        self.assertEqual(leaving.server.wait(30), 1)
        staying.api.create(MAPS, {"metadata": {"name": "writable"}})
        self.assertEqual((roles(staying), node_names(staying)), (["leader"], [staying.host.name]))
        self.assertEqual(eventually(lambda: running_pod(staying), 60)["spec"]["nodeName"], staying.host.name)
        self.assertIn("removed already", shell(staying, remove.replace("till", name)).stdout)
        self.assertIn("the last voter", refusal(staying, staying.host.name))
        self.assertNotIn("unschedulable", staying.api.get("/api/v1/nodes/" + staying.host.name)["spec"])

    def test_an_agent_with_a_volume_stays_until_the_printed_steps_have_run(self):
        debian_restic()
        cluster = self.server().start().with_node()
        agent = self.agent(cluster)
        name = agent.host.name
        cluster.exec("default", start_shop(cluster, name, volume=True), "sh", "-c", "echo sold > /data/orders")
        cluster.api.create(CORE + "/pods", fixture.pod("bare", spec={"nodeName": name}))
        self.assertIn("still answers", refusal(cluster, name + " --lost"))
        steps = re.findall(r"run `(.*?)`", refusal(cluster, name))
        self.assertEqual(steps, [f"mk volume move default/data {cluster.host.name}",
                                 "mk kubectl delete pod --namespace default bare"])
        self.assertNotIn("unschedulable", cluster.api.get("/api/v1/nodes/" + name)["spec"])
        shell(cluster, "\n".join([*steps, "mk node remove " + name]))
        self.assertEqual(node_names(cluster), [cluster.host.name])
        moved = eventually(lambda: running_pod(cluster), 60)["metadata"]["name"]
        self.assertEqual(cluster.exec("default", moved, "cat", "/data/orders").stdout, "sold\n")

    def test_a_dead_agent_needs_lost_and_its_data_is_named(self):
        cluster = self.server().start().with_node()
        agent = self.agent(cluster)
        start_shop(cluster, agent.host.name, volume=True)
        agent.process.kill()
        token = cluster.token()
        [step] = re.findall(r"run `(.*?)`", refusal(cluster, agent.host.name))
        self.assertIn("lost the volume of the claim default/data; try `mk backup restore --node", shell(cluster, step).stdout)
        self.assertEqual(node_names(cluster), [cluster.host.name])
        eventually(lambda: cluster.token() != token, 20, "the new token")

    def test_members_without_a_node_are_named_by_address_or_id(self):
        first, second, third = three(fixture.lab, self.addCleanup, "plain")
        ids = {each["peerAddress"].partition(":")[0]: each["id"] for each in servers(first)}
        third.kill()
        eventually(lambda: sum(each["reachable"] for each in servers(first)) == 2, 30, "the loss of a server")
        self.assertIn("would have no quorum", refusal(first, f"{second.host.address} --lost --accept-data-loss"))
        self.assertIn("has no machine", refusal(first, "absent"))
        self.assertIn("two servers", shell(first, "mk node remove " + ids[third.host.address]).stderr)
        witness = Witness(first)
        self.addCleanup(witness.host.end)
        witness.start()
        eventually(lambda: roles(first) == ["leader", "voter", "voter"], 30, "three voters")
        shell(first, f"mk node remove {witness.host.address}")
        self.assertEqual(witness.server.wait(30), 1)
        shell(second, f"mk node remove {second.host.address} --lost")
        first.api.create(MAPS, {"metadata": {"name": "writable"}})
        self.assertEqual(roles(first), ["leader"])

    def test_a_removal_that_has_ended_only_the_membership_continues_and_frees_the_name(self):
        first = self.server().start()
        second = join(first, "till")
        self.addCleanup(second.host.end)
        second.agent = True
        second.start().wait_ready(second.host.name)
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        [member] = [each["id"] for each in servers(first) if each["role"] == "voter"]
        shell(first, "mk members remove " + member)
        self.assertIn(second.host.name, node_names(first))
        shell(first, "mk node remove " + member)
        self.assertEqual(node_names(first), [first.host.name])
        second.host.reboot(fixture.lab)
        shutil.rmtree(second.data)
        os.unlink(second.kubeconfig + ".local")
        second.start().wait_ready(second.host.name)
