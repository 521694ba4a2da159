"""Three servers: joining, one truth on all of them, loss of the leader, of the majority, and of a disk."""

import re
import shutil
import threading
import unittest

from lab import fixture
from lab.cluster import Cluster, is_ready, tail
from lab.fixture import deployment
from lab.servers import MAPS, Writers, join, leader_of, roles, server_token, servers, three
from lab.wait import eventually


class OnThreeServers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = three(fixture.lab, cls.addClassCleanup, "s")

    def alive(self):
        return [each for each in self.servers if each.server.running()]

    def check(self, writers):
        revisions = sorted(writers.ledger.values())
        self.assertEqual(len(revisions), len(set(revisions)), "a revision was given twice")
        for server in self.servers:
            listed = server.api.get(MAPS)["items"]
            there = {each["metadata"]["name"]: int(each["metadata"]["resourceVersion"]) for each in listed}
            for name, revision in writers.ledger.items():
                self.assertEqual(there.get(name), revision, f"{name} on {server.host.name}")

    def heal(self):
        for server in self.servers:
            if not server.server.running():
                server.start()
        eventually(lambda: roles(self.servers[0]) == ["leader", "voter", "voter"], 30, "a leader and two voters")


class ThreeServers(OnThreeServers):
    def test_what_one_acknowledged_the_others_know(self):
        for number in range(30):
            writer, reader = self.servers[number % 3], self.servers[(number + 1) % 3]
            made = writer.api.create(MAPS, {"metadata": {"name": f"seen-{number}"}})
            read = reader.api.get(f"{MAPS}/seen-{number}")
            self.assertEqual(read["metadata"]["resourceVersion"], made["metadata"]["resourceVersion"])

    def test_the_kubernetes_service_has_all_of_them(self):
        wanted = sorted(each.host.address for each in self.servers)

        def addresses():
            subsets = self.servers[2].api.get("/api/v1/namespaces/default/endpoints/kubernetes")["subsets"]
            return sorted(each["ip"] for each in subsets[0]["addresses"])

        eventually(lambda: addresses() == wanted, 20, "three addresses")

    def test_controllers_run_once(self):
        space = self.servers[1].namespace()
        count = lambda name: len(self.servers[0].pods(space, "app=" + name))  # noqa: E731
        for name in ("d", "next"):  # whoever has made the pods of the next one has done with the first
            self.servers[2].api.create(f"/apis/apps/v1/namespaces/{space}/deployments", deployment(name, 3))
            eventually(lambda: count(name) >= 3, 20, "three pods")  # noqa: B023
        self.assertEqual(count("d"), 3)

    def test_no_update_is_lost_when_all_count_up(self):
        self.servers[0].api.create(MAPS, {"metadata": {"name": "counter"}, "data": {"n": "0"}})

        def count(server):
            api, done = server.client(), 0
            while done < 20:
                current = api.get(f"{MAPS}/counter")
                current["data"]["n"] = str(int(current["data"]["n"]) + 1)
                done += api.request("PUT", f"{MAPS}/counter", current).status == 200

        threads = [threading.Thread(target=count, args=(each,)) for each in self.servers]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        for server in self.servers:
            self.assertEqual(server.api.get(f"{MAPS}/counter")["data"]["n"], "60")


class LostLeader(OnThreeServers):
    def test_the_leader_dies_under_load_and_nothing_acknowledged_is_lost(self):
        with Writers(self.servers, "kill") as writers:
            for round_number in range(3):
                wanted = len(writers.ledger) + 40
                eventually(lambda: len(writers.ledger) >= wanted, 40, f"writes in round {round_number}")  # noqa: B023
                leader = eventually(lambda: leader_of(self.alive()), 20, "a leader")
                leader.kill()
                wanted = len(writers.ledger) + 40
                eventually(lambda: len(writers.ledger) >= wanted, 40, "writes without it")  # noqa: B023
                leader.start()
        self.heal()
        self.check(writers)


class LostQuorum(OnThreeServers):
    def test_without_a_majority_nothing_is_acknowledged_and_old_reads_go_on(self):
        self.servers[0].api.create(MAPS, {"metadata": {"name": "before"}})
        for server in self.servers[1:]:
            server.kill()
        api = self.servers[0].client()
        eventually(lambda: api.request("POST", MAPS, {"metadata": {"name": "refused"}}, timeout=30).status in (503, 504),
                   40, "writes are refused")
        self.assertIn(api.request("GET", MAPS + "/before", timeout=30).status, (503, 504))
        stale = api.request("GET", MAPS + "/before?resourceVersion=0")
        self.assertEqual(stale.status, 200, stale.body)
        self.servers[0].wait_finding("QuorumLost")
        self.servers[1].start()
        eventually(lambda: api.request("GET", MAPS + "/before", timeout=10).status == 200, 30, "two of three are enough")
        self.heal()


class LostDisk(OnThreeServers):
    def test_a_server_with_an_empty_disk_joins_anew_under_another_id(self):
        lost = self.servers[2]
        old = {each["apiAddress"]: each["id"] for each in servers(self.servers[0])}
        gone = next(number for address, number in old.items() if address.startswith(lost.host.address + ":"))
        lost.kill()
        shutil.rmtree(lost.data)
        self.servers[0].api.expect(200, "DELETE", f"/mk/v1/servers/{gone}", timeout=20)
        lost.start()
        self.heal()
        self.assertNotIn(gone, [each["id"] for each in servers(self.servers[0])])
        made = self.servers[0].api.create(MAPS, {"metadata": {"name": "for-the-new-one"}})
        self.assertEqual(lost.api.get(MAPS + "/for-the-new-one")["metadata"]["uid"], made["metadata"]["uid"])


class OneRangeForAll(unittest.TestCase):
    def test_services_made_through_all_servers_at_once_share_no_port_and_no_address(self):
        few = lambda cluster: cluster.flags.extend(["--service-node-port-range", "30000-30049"])  # noqa: E731
        clusters, made = three(fixture.lab, self.addCleanup, "n", few), []

        def create(server, number, many=16):
            api = server.client()
            for count in range(many):
                body = {"metadata": {"name": f"s{number}-{count}"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}
                made.append(api.create("/api/v1/namespaces/default/services", body)["spec"])

        threads = [threading.Thread(target=create, args=(each, number)) for number, each in enumerate(clusters)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(len(made), 48)
        self.assertEqual(len({each["ports"][0]["nodePort"] for each in made}), 48)
        self.assertEqual(len({each["clusterIP"] for each in made}), 48)
        # A server that joined knows the cluster's range after a restart too, whatever its flags say.
        clusters[1].kill()
        clusters[1].start()
        create(clusters[1], "again", 2)
        self.assertLess(max(each["ports"][0]["nodePort"] for each in made), 30050)


class RemovedServers(unittest.TestCase):
    def test_a_server_that_is_removed_while_it_runs_ends_and_says_so(self):
        clusters = three(fixture.lab, self.addCleanup, "r")
        for gone in (clusters[2], clusters[0]):  # one that follows, and maybe the leader
            rest = [each for each in clusters if each is not gone]
            number = next(each["id"] for each in servers(rest[0]) if each["apiAddress"].startswith(gone.host.address + ":"))
            rest[0].api.expect(200, "DELETE", f"/mk/v1/servers/{number}", timeout=60)
            self.assertNotEqual(gone.server.wait(30), 0)
            self.assertIn("removed from the cluster", tail(gone.log))
            gone.server = gone.host.start(gone.log, *gone.server_words())
            self.assertNotEqual(gone.server.wait(30), 0)
            self.assertIn("mk leave", tail(gone.log, 3))
            rest[0].api.create(MAPS, {"metadata": {"generateName": "after-"}})
            clusters = rest


class JoiningServers(unittest.TestCase):
    def test_a_wrong_token_is_refused_and_an_agents_token_too(self):
        first = Cluster(fixture.lab, "only", agent=False, flags=("--agent-token", "another-secret")).start()
        self.addCleanup(first.host.end)
        for number, token in enumerate((first.token(), server_token(first)[:-4] + "beef")):
            other = join(first, f"no{number}", token)
            self.addCleanup(other.host.end)
            other.server = other.host.start(other.log, *other.server_words())
            self.assertNotEqual(other.server.wait(30), 0)
            self.assertIn("token", tail(other.log))


class SameFlags(unittest.TestCase):
    """What the leader's flags decide for all, each server needs, as each may lead."""

    def members(self, cluster):
        return cluster.host.run(fixture.lab.mk, "members", "--kubeconfig", cluster.kubeconfig).stdout

    def test_a_server_with_others_does_not_join_and_a_running_cluster_changes_one_by_one(self):
        old, new = (["--load-balancer-pool", f"10.99.0.{each}"] for each in (248, 249))
        first = Cluster(fixture.lab, "f1", agent=False, flags=old).start()
        self.addCleanup(first.host.end)
        second = join(first, "f2")
        self.addCleanup(second.host.end)
        joins = second.flags
        second.flags = [*joins, "--cluster-domain", "shop.example"]
        second.begin()
        self.assertNotEqual(second.server.wait(60), 0)
        said = tail(second.log)
        self.assertIn('--cluster-domain is "shop.example", not "cluster.local"', said)
        self.assertIn('--load-balancer-pool is "", not "10.99.0.248"', said)
        self.assertEqual(roles(first), ["leader"])
        second.flags = joins + old
        second.start()
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        # The pool changes: neither has to wait for the other, and while they differ everybody can see it.
        second.stop()
        second.flags = joins + new
        second.start()
        wrong = re.compile("flag differs from the leader's, whose value applies: --load-balancer-pool is ")
        eventually(lambda: wrong.search(self.members(first)), 30, "the difference in the list")
        self.assertIn("were started with different flags", tail(first.log, 100) + tail(second.log, 100))
        first.stop()
        first.flags = new
        first.start()
        eventually(lambda: not wrong.search(self.members(first)) and "again" in tail(second.log), 30, "no difference")


class AgentsOfThree(unittest.TestCase):
    def test_an_agent_goes_on_with_another_server(self):
        clusters = three(fixture.lab, self.addCleanup, "a")
        agent = clusters[0].join("worker")
        self.addCleanup(agent.host.end)
        space = clusters[0].namespace()
        clusters[0].api.create(f"/apis/apps/v1/namespaces/{space}/deployments", deployment("d", 1))
        ready = lambda api: [each for each in api.pods(space, "app=d") if is_ready(each)]  # noqa: E731
        eventually(lambda: len(ready(clusters[0])) == 1, 40, "a pod on the agent")
        clusters[0].kill()
        path = f"/apis/apps/v1/namespaces/{space}/deployments/d"
        scaled = lambda: clusters[1].client().request("PATCH", path + "/scale", {"spec": {"replicas": 2}}, timeout=5,  # noqa: E731
                                                      content_type="application/merge-patch+json").status == 200
        eventually(scaled, 30, "a write through another server")
        eventually(lambda: len(ready(clusters[1])) == 2, 60, "a second pod, though the agent's server is gone")

    def test_an_agent_leaves_a_silent_server_long_before_its_next_heartbeat(self):
        clusters = three(fixture.lab, self.addCleanup, "silent")
        agent = clusters[0].join("worker", ["--heartbeat-seconds", "120"])
        self.addCleanup(agent.host.end)
        space = clusters[1].namespace()
        # A request of the agent would time out, and so reveal the silence. This one is its last before the heartbeat.
        eventually(lambda: clusters[1].api.get("/api/v1/nodes/" + agent.host.name)["status"].get("images"), 30, "its images")
        clusters[0].host.unplug()
        path = f"/apis/apps/v1/namespaces/{space}/deployments"
        eventually(lambda: clusters[1].client().request("POST", path, deployment("d", 1), timeout=5).status in (201, 409), 30,
                   "a write through another server")
        eventually(lambda: any(is_ready(each) for each in clusters[1].pods(space, "app=d")), 30, "a pod on the agent")
