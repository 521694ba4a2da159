"""One of three servers is cut off, dead, full, damaged or in safe mode, and clients reach one that works."""

import base64
import json
import os
import random
import signal
import unittest

from lab import fixture
from lab.cluster import tail
from lab.servers import MAPS, leader_of, servers, small_disk, three
from lab.wait import eventually

SLICE = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"


def member(asked, server):
    return next(each for each in servers(asked) if each["apiAddress"].startswith(server.host.address + ":"))


def make_leader(server):
    path = f"/mk/v1/servers/{member(server, server)['id']}/lead"
    eventually(lambda: server.api.request("POST", path).status == 200 and member(server, server)["role"] == "leader")


def create(server):
    return server.api.request("POST", MAPS, {"metadata": {"generateName": "made-"}}).status == 201


class OnThree(unittest.TestCase):
    def expect_endpoints(self, asked, unready=()):
        wanted = {each.host.address: each not in unready for each in self.servers}

        def check():
            listed = asked.api.get(SLICE)["endpoints"]
            self.assertEqual({each["addresses"][0]: each["conditions"]["ready"] for each in listed}, wanted)
            [subset] = asked.api.get("/api/v1/namespaces/default/endpoints/kubernetes")["subsets"]
            self.assertEqual({each["ip"] for each in subset["addresses"]}, {each for each in wanted if wanted[each]})
            return True

        eventually(check, 30, "the ready endpoints")

    def expect_refusals(self, server, why):
        def check():
            for answer in (server.api.request("GET", MAPS), server.api.request("GET", MAPS + "?watch=1&timeoutSeconds=1"),
                           server.api.request("POST", MAPS, {"metadata": {"generateName": "refused-"}})):
                self.assertEqual((answer.status, answer.headers["Mk-Server-Unavailable"]), (503, "true"))
                self.assertIn(why, answer.json["message"])
            return True

        eventually(lambda: server.api.request("GET", "/readyz").status == 500, 30, "a failing /readyz")
        eventually(check, 30, "refusals")
        self.assertEqual(server.api.request("GET", MAPS + "?resourceVersion=0").status, 200)


class LostServer(OnThree):
    def test_clients_leave_a_server_that_is_cut_off_or_dead(self):
        first, second, third = self.servers = three(fixture.lab, self.addCleanup, "h")
        agent = first.join("worker")
        self.addCleanup(agent.host.end)
        self.expect_endpoints(second)
        eventually(lambda: create(first))
        watch = first.api.watch(MAPS, timeout=60)
        next(watch)
        for other in (second, third):
            first.host.run("ip", "route", "add", "blackhole", other.host.address)
        list(watch)  # the server ends it
        self.expect_refusals(first, "no contact with a leader")
        self.expect_endpoints(second, [first])
        pods, pod = "/api/v1/namespaces/default/pods", fixture.pod("late")
        pod["spec"]["nodeName"] = agent.host.name
        eventually(lambda: second.api.request("POST", pods, pod).status in (201, 409))
        eventually(lambda: second.api.get(pods + "/late")["status"]["phase"] == "Running", 60, "a pod on the agent")
        for each in self.servers:
            self.assertIn(each.host.address, tail(agent.data + "/agent/servers"))

        for other in (second, third):
            first.host.run("ip", "route", "del", "blackhole", other.host.address)
        self.expect_endpoints(first)
        third.kill()
        self.expect_endpoints(first, [third])
        first.wait_diagnosis(third.host.address)
        third.start()
        self.expect_endpoints(first)


class FullDisk(OnThree):
    def fill(self, server, free_mebibytes):
        kind = server.host.run("stat", "-f", "-c", "%T", server.data).stdout.strip()
        self.assertEqual(kind, "tmpfs")  # never fill the disk of the machine
        script = 'free=$(df -B1 --output=avail "$0" | tail -1); [ $free -le $1 ] || fallocate -l $((free - $1)) "$0/filler$$"'
        server.host.run("sh", "-c", script, server.data, str(free_mebibytes << 20))

    def test_a_full_leader_hands_over_and_a_full_follower_is_not_used(self):
        full, second, third = self.servers = three(fixture.lab, self.addCleanup, "u", lambda each: small_disk(each, 128))
        make_leader(full)
        self.fill(full, 10)
        eventually(lambda: leader_of(self.servers) in (second, third), 30, "another leader")
        eventually(lambda: create(full), 30, "a new object")
        self.expect_endpoints(second)

        def stalls():
            self.fill(full, 3)  # again after the server has deleted its reserve
            return create(second) and not member(second, full)["countsForQuorum"]

        eventually(stalls, 30, "a full log")
        self.expect_refusals(full, "its disk is full")
        self.expect_endpoints(second, [full])
        flags = ("--kubeconfig", second.kubeconfig)
        self.assertIn("^ its disk is full", second.host.run(second.mk, "members", *flags).stdout)
        findings = json.loads(second.host.run(second.mk, "doctor", "-o", "json", *flags, check=False).stdout)["items"]
        self.assertIn(("server " + member(second, full)["id"], "ServerUnhealthy"),
                      [(each["about"], each["reason"]) for each in findings])
        refused = second.api.request("DELETE", "/mk/v1/servers/" + member(second, third)["id"])
        self.assertEqual(refused.status, 503)
        self.assertIn("would have no quorum", refused.json["message"])

        full.host.run("sh", "-c", f"rm {full.data}/filler*")
        eventually(lambda: create(full), 30, "a write through the server that was full")
        self.expect_endpoints(full)

    def test_the_virtual_ip_leaves_a_full_follower(self):
        def prepare(server):
            small_disk(server, 128)
            server.flags += ["--virtual-ip", "10.98.0.100"]

        def holders():
            return [each for each in self.servers if " 10.98.0.100/" in each.host.run("ip", "-o", "addr").stdout]

        def stalls():
            self.fill(full, 3)
            return create(leader) and not member(leader, full)["countsForQuorum"]

        # The leader is not attached to the address's network, so a follower has to hold it.
        leader, full, other = self.servers = three(fixture.lab, self.addCleanup, "v", prepare)
        make_leader(leader)
        full.host.run("ip", "addr", "add", "10.98.0.2/24", "dev", "eth0")
        eventually(lambda: holders() == [full], 30, "the address on the only server that can hold it")
        other.host.run("ip", "addr", "add", "10.98.0.3/24", "dev", "eth0")
        eventually(stalls, 30, "a full log")
        eventually(lambda: holders() == [other], 30, "the address on the server that serves")


class DamagedState(unittest.TestCase):
    def damage(self, server):
        """Afterwards its log no longer begins at the first entry, and one bit of its state is flipped."""
        generator = random.Random(1)
        for number in range(36):  # more than the log keeps for a follower, and than it keeps on disk
            value = base64.b64encode(generator.randbytes(700_000)).decode()
            body = {"metadata": {"name": f"large-{number}"}, "binaryData": {"k": value}}
            eventually(lambda: server.api.request("POST", MAPS, body).status in (201, 409))  # noqa: B023
        eventually(lambda: server.host.run(server.mk, "snapshot", "save", "--data-dir", server.data))  # writes state.db
        with open(server.data + "/server/db/state.db", "r+b") as state:
            self.assertGreater(os.path.getsize(state.name), 5 << 20)  # so the bit is in one of the values
            state.seek(os.path.getsize(state.name) // 3 // 4096 * 4096 + 2000)
            byte = state.read(1)[0]
            state.seek(-1, os.SEEK_CUR)
            state.write(bytes([byte ^ 4]))

    def test_a_leader_hands_over_and_is_repaired_without_costing_the_quorum(self):
        damaged, intact, behind = three(fixture.lab, self.addCleanup, "d")
        behind.stop()
        self.damage(damaged)
        make_leader(damaged)
        intact.server.pause()  # Only the damaged server can win an election now.
        behind.begin()
        eventually(lambda: "cannot make a snapshot" in tail(damaged.log, 1000), 60, "the discovery of the damage")
        intact.server.resume()
        behind.wait_started(60)
        eventually(lambda: behind.api.get(MAPS + "/large-35"))
        self.assertEqual(damaged.server.wait(), 1)
        self.assertIn("the next start repairs it", tail(damaged.log))

        behind.kill()
        damaged.begin()
        eventually(lambda: create(intact), 30, "a write while the third server is down")
        damaged.wait_started(60)
        eventually(lambda: damaged.api.get(MAPS + "/large-35"))
        findings = damaged.host.run(damaged.mk, "doctor", "--data-dir", damaged.data, check=False).stdout
        self.assertIn("keeps its log and its vote", findings)


class LeaderInSafeMode(unittest.TestCase):
    def test_it_hands_over_to_a_server_that_runs_the_controllers(self):
        crashing, *others = three(fixture.lab, self.addCleanup, "m")
        crashing.stop()
        crashing.environment = lambda: dict(os.environ, MK_FAILPOINTS="segv:informer:deployments default/poison")
        crashing.start()
        make_leader(others[0])
        path, poison = "/apis/apps/v1/namespaces/default/deployments", fixture.deployment("poison", 0)
        eventually(lambda: others[0].api.request("POST", path, poison).status in (201, 409))
        lead = f"/mk/v1/servers/{member(others[0], crashing)['id']}/lead"

        def lead_until(condition, what):
            def check():
                if condition():
                    return True
                if leader_of(others) is not None:
                    others[0].api.request("POST", lead)
                return False

            eventually(check, 60, what)

        for _ in range(3):
            lead_until(lambda: not crashing.server.running(), "a crash")
            self.assertEqual(crashing.server.wait(), -signal.SIGSEGV)
            crashing.start()
        eventually(lambda: member(others[0], crashing).get("problems") == ["it runs in safe mode"])
        others[0].wait_diagnosis("safe mode")
        lead_until(lambda: "handing the leadership to a healthier server" in tail(crashing.log), "a handover")
        eventually(lambda: leader_of(others) in others)
