"""Services of type LoadBalancer: reached from outside the cluster at the nodes' addresses, or at their own."""

import os
import re
import sys
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import SEES, PodsOnSharedCluster, pod, seen
from lab.wait import BUSY, eventually, stays

WEB = ["sh", "-c", "echo found > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]


class LoadBalancers(PodsOnSharedCluster):
    def service(self, name, port):
        self.api.create(self.core + "/services", {"metadata": {"name": name}, "spec": {
            "type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": port, "targetPort": 8080}]}})

    def test_load_balancers_may_ask_each_node_whether_it_has_a_pod(self):
        self.api.create(self.core + "/services", {"metadata": {"name": "near"}, "spec": {
            "type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": 8089, "targetPort": 8080}],
            "externalTrafficPolicy": "Local"}})
        port = self.api.get(self.core + "/services/near")["spec"]["healthCheckNodePort"]
        visitor = fixture.lab.host("visitor")
        self.addCleanup(visitor.end)

        def health(*words):
            url = f"http://{self.cluster.host.address}:{port}/"
            return visitor.run("curl", "-s", "-m", "2", *words, url, check=False).stdout

        eventually(lambda: '"localEndpoints":0' in health(), 20, "an answer")
        self.assertTrue(health("-o", "/dev/null", "-w", "%{http_code}") == "503")
        self.start(pod("web", WEB))
        eventually(lambda: '"localEndpoints":1' in health(), 20, "the pod to count")
        eventually(lambda: self.status("near")["loadBalancer"].get("ingress"), 20, "the node's address")
        self.api.delete(self.core + "/services/near")
        eventually(lambda: health("-w", "%{http_code}") == "000", 20, "the port to be closed")

    def status(self, name):
        return self.api.get(f"{self.core}/services/{name}")["status"]

    def test_a_visitor_reaches_the_pods_at_a_nodes_address(self):
        self.start(pod("web", WEB))
        self.service("web", 8088)
        address = self.cluster.host.address
        eventually(lambda: self.status("web")["loadBalancer"].get("ingress") == [{"ip": address, "ipMode": "VIP"}], 20,
                   "the node's address")
        self.assertIn(address, self.cluster.mk_kubectl("-n", self.namespace, "get", "service", "web").stdout)
        visitor = fixture.lab.host("visitor")
        self.addCleanup(visitor.end)
        fetch = ["curl", "-s", "-m", "2", f"http://{address}:8088/index.html"]
        eventually(lambda: visitor.run(*fetch, check=False).stdout == "found\n", 20, "an answer from outside")
        # Another one waits for the port, and says for which.
        self.service("late", 8088)
        eventually(lambda: f"Service {self.namespace}/web" in str(self.status("late").get("conditions")), 20, "the reason")
        self.api.delete(self.core + "/services/web")
        eventually(lambda: self.status("late")["loadBalancer"].get("ingress"), 20, "the port to be free")


POOL = "10.99.0.240-10.99.0.245,fd99::f0/125"
RANGES = ["--cluster-cidr", "10.42.0.0/16,fd42::/56", "--service-cidr", "10.43.0.0/16,fd43::/112"]
# Writes the time of each answer.
WATCH = """
import socket, sys, time
while True:
    try:
        with socket.create_connection((sys.argv[1], 80), 0.2) as peer:
            peer.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
            if b"200 OK" in peer.recv(1000):
                print(time.monotonic(), flush=True)
    except OSError:
        pass
    time.sleep(0.02)
"""


class Pool(unittest.TestCase):
    """Three nodes and a visitor in one network. Addresses that Services have there go from node to node."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "pool", flags=[*RANGES, "--load-balancer-pool", POOL], families="46")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.choose_address = False  # they must not take a load balancer's for their own
        cls.cluster.start().with_node()
        cls.agents = []
        for name in ("left", "right"):
            cls.agents.append(cls.cluster.join(name))
            cls.addClassCleanup(cls.agents[-1].host.end)
        cls.hosts = [cls.cluster.host, *(each.host for each in cls.agents)]
        cls.visitor = fixture.lab.host("visitor")
        cls.addClassCleanup(cls.visitor.end)
        cls.api = cls.cluster.api

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.only(None)

    def tearDown(self):
        if self.cluster.server.running():
            self.api.request("DELETE", self.core)
            eventually(lambda: self.api.request("GET", self.core).status == 404, 60, "the namespace to be gone")

    def start(self, name, host):
        self.api.create(self.core + "/pods", pod(name, WEB, {"app": "web"}, {"nodeName": host.name}))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name}")

    def service(self, name="web", **spec):
        self.api.create(self.core + "/services", {"metadata": {"name": name}, "spec": {
            "type": "LoadBalancer", "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}], **spec}})
        return eventually(lambda: self.addresses(name), 20, "an address")

    def addresses(self, name="web"):
        status = self.api.get(f"{self.core}/services/{name}")["status"]
        return [each["ip"] for each in status["loadBalancer"].get("ingress", [])]

    def fetch(self, address, port=80, host=None, path="index.html"):
        at = f"[{address}]" if ":" in address else address
        return (host or self.visitor).run("curl", "-s", "-g", "-m", "2", f"http://{at}:{port}/{path}", check=False)

    def answers(self, address):
        return self.fetch(address).stdout == "found\n"

    def owners(self, address):
        return [host for host in self.hosts if f" {address}/" in host.run("ip", "-o", "addr").stdout]

    def owner(self, address):
        return eventually(lambda: len(self.owners(address)) == 1 and self.owners(address), 20, "one node to have it")[0]

    def only(self, host):
        """All others are marked as drained; None: nobody is."""
        for each in self.hosts:
            change = {"spec": {"unschedulable": host not in (None, each)}}
            self.api.patch("merge", f"/api/v1/nodes/{each.name}", change)

    def watch(self, address):
        """A function that tells for how long at most nobody answered since."""
        log = os.path.join(self.visitor.folder, f"{self.id()}-{address}.times")
        watcher = self.visitor.start(log, sys.executable, "-c", WATCH, address)
        self.addCleanup(watcher.kill)

        def times():
            with open(log, encoding="ascii") as opened:
                return [float(line) for line in opened.read().splitlines()]

        def gap():
            before = len(times())
            eventually(lambda: len(times()) > before + 5, 20, "answers")
            seen = times()
            return max(after - before for before, after in zip(seen, seen[1:]))

        eventually(times, 20, "the first answer")
        return gap

    def check_gap(self, gap, what):
        seconds = gap()
        print(f"  {what}: {seconds:.2f} s without an answer", file=sys.stderr)
        self.assertLess(seconds, 2 * BUSY, what)


class PoolAddresses(Pool):
    def test_a_load_balancer_has_addresses_that_are_its_own(self):
        self.start("web", self.hosts[1])
        four, six = self.service(ipFamilyPolicy="RequireDualStack")
        self.assertTrue(four.startswith("10.99.0.24") and six.startswith("fd99::f"), (four, six))
        for address in (four, six):
            eventually(lambda: self.answers(address), 20, f"an answer at {address}")  # noqa: B023
            owner = self.owner(address)
            for host in self.hosts:
                self.assertEqual(self.fetch(address, host=host).stdout, "found\n", host.name)
            # What else listens on the node stays its own.
            log = os.path.join(owner.folder, "other.log")
            other = owner.start(log, sys.executable, "-m", "http.server", "2222", "--bind", "::")
            self.addCleanup(other.kill)
            own = owner.address6 if ":" in address else owner.address
            eventually(lambda: self.fetch(own, 2222).returncode == 0, 20, "the node's own server")  # noqa: B023
            self.assertEqual(self.fetch(address, 2222).returncode, 7, "refused")
            other.kill()
        # Who has not heard that an address went elsewhere finds the Service there too, and nothing else.
        late = next(host for host in self.hosts if host != self.owner(four))
        card = re.search("link/ether ([0-9a-f:]+)", late.run("ip", "link", "show", "eth0").stdout)[1]
        self.visitor.run("ip", "neigh", "replace", four, "dev", "eth0", "lladdr", card, "nud", "permanent")
        self.addCleanup(self.visitor.run, "ip", "neigh", "del", four, "dev", "eth0")
        self.assertTrue(self.answers(four))
        self.assertNotEqual(self.fetch(four, 2222).returncode, 0)
        for ranges, reached in ((["10.99.0.1/32"], False), (None, True)):
            self.api.patch("merge", self.core + "/services/web", {"spec": {"loadBalancerSourceRanges": ranges}})
            eventually(lambda: self.answers(four) == reached, 20, f"{ranges} to hold")  # noqa: B023
        events = self.api.get(self.core + "/events")["items"]
        self.assertIn(f"node {self.owner(four).name} announces {four}", [each["message"] for each in events])
        self.api.create(self.core + "/services", {"metadata": {"name": "same"}, "spec": {
            "type": "LoadBalancer", "loadBalancerIP": four, "ports": [{"port": 81}]}})
        reason = f"{four} belongs to {self.space}/web"
        eventually(lambda: reason in str(self.api.get(self.core + "/services/same")["status"]), 20, "the reason")
        self.api.delete(self.core + "/services/web")
        eventually(lambda: self.addresses("same") == [four], 20, "the address to be free")
        eventually(lambda: not self.owners(six), 20, "nobody to have the other one")

    def test_it_goes_where_the_pods_are_if_it_must(self):
        self.start("one", self.hosts[1])
        [address] = self.service(externalTrafficPolicy="Local")
        eventually(lambda: self.answers(address), 20, "an answer")
        self.assertEqual(self.owner(address), self.hosts[1])
        gap = self.watch(address)
        self.start("two", self.hosts[2])
        self.api.delete(self.core + "/pods/one")
        eventually(lambda: self.owners(address) == [self.hosts[2]], 20, "the other node to have it")
        self.check_gap(gap, "after its pod went")

    def test_pods_see_who_asks_in_both_families(self):
        near, far = self.hosts[1:]
        self.api.create(self.core + "/pods", pod("web", SEES, {"app": "web"}, {"nodeName": near.name}))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "web")), 40, "the pod")
        both = self.service(externalTrafficPolicy="Local", ipFamilyPolicy="RequireDualStack")
        spec = self.api.get(self.core + "/services/web")["spec"]
        for address, own, index in zip(both, (self.visitor.address, self.visitor.address6), (0, 1)):
            asks = lambda: seen(self.fetch(address, path="cgi-bin/who").stdout)  # noqa: B023,E731
            eventually(lambda: asks() == own, 20, f"{own} at {address}")  # noqa: B023
            self.assertEqual(self.owner(address), near)
            for host, code in ((near, "200"), (far, "503")):
                at = host.addresses[index]
                health = self.fetch(at, spec["healthCheckNodePort"], path="healthz")
                self.assertIn(f'"localEndpoints":{int(code == "200")}', health.stdout, at)
                asked = self.fetch(at, spec["ports"][0]["nodePort"], path="cgi-bin/who")
                self.assertEqual(seen(asked.stdout), own if host is near else "", at)

    def test_it_outlives_cables_restarts_and_labels(self):
        for host in self.hosts[1:]:
            self.start(host.name, host)
        [address] = self.service()
        eventually(lambda: self.answers(address), 20, "an answer")
        gap = self.watch(address)
        first = self.owner(address)
        for agent in self.agents:
            agent.process.stop()
            agent.start()
        self.cluster.stop()
        self.cluster.start()
        self.assertEqual(self.addresses(), [address])
        stays(lambda: self.owners(address) == [first], 3, "it where it was")
        for host in self.hosts:
            status = self.api.get(f"/api/v1/nodes/{host.name}")["status"]
            own = [each["address"] for each in status["addresses"] if each["type"] == "InternalIP"]
            self.assertEqual(own, host.addresses)
        self.check_gap(gap, "while mk started again")
        path = f"/api/v1/nodes/{first.name}"
        label = "node.kubernetes.io/exclude-from-external-load-balancers"
        self.api.patch("merge", path, {"metadata": {"labels": {label: "true"}}})
        eventually(lambda: first not in self.owners(address), 20, "another one to have it")
        self.check_gap(gap, "after a label")
        self.api.patch("merge", path, {"metadata": {"labels": {label: None}}})
        eventually(lambda: self.owners(address) == [first], 20, "it to come back")
        self.check_gap(gap, "after its return")

    def test_a_node_that_goes_gives_it_away(self):
        agent = self.agents[0]
        self.start("web", self.hosts[2])
        [address] = self.service()
        gap = self.watch(address)
        self.only(agent.host)
        eventually(lambda: self.owners(address) == [agent.host], 20, "the only node that is not drained to have it")
        self.check_gap(gap, "after a drain")
        agent.process.stop()
        self.assertEqual(self.owners(address), [agent.host])
        agent.host.run(fixture.lab.mk, "stop-pods", "--data-dir", agent.data, "--root-cgroup", agent.host.cgroup,
                       "--config", "/nonexistent")
        eventually(lambda: agent.host not in self.owners(address) and self.owners(address), 20, "another one to have it")
        self.check_gap(gap, "after a shutdown")
        agent.start()
        eventually(lambda: self.owners(address) == [agent.host], 60, "it to come back")
        self.check_gap(gap, "after the next start")

    @fixture.long
    def test_a_dead_mk_keeps_it_for_a_minute(self):
        agent = self.agents[0]
        self.start("web", self.hosts[2])
        [address] = self.service()
        self.only(agent.host)
        eventually(lambda: self.owners(address) == [agent.host], 20, "it there")
        gap = self.watch(address)
        agent.process.kill()
        eventually(lambda: agent.host not in self.owners(address) and self.owners(address), 80, "another one to have it")
        self.check_gap(gap, "after mk's death")
        agent.start()


class PoolWithoutServer(Pool):
    def test_the_only_server_dies_and_its_addresses_move(self):
        for host in self.hosts[1:]:
            self.start(host.name, host)
        self.only(self.cluster.host)
        both = self.service(ipFamilyPolicy="RequireDualStack")
        for address in both:
            eventually(lambda: self.answers(address), 20, f"an answer at {address}")  # noqa: B023
            eventually(lambda: self.owners(address) == [self.cluster.host], 20, "the server to have it")  # noqa: B023
        gaps = [self.watch(address) for address in both]
        self.hosts.remove(self.cluster.host)
        self.cluster.host.end()
        for address, gap in zip(both, gaps):
            self.assertTrue(self.owner(address))
            self.check_gap(gap, f"{address} after the server died")
        address, gap = both[0], gaps[0]
        first = self.owner(address)
        first.unplug()
        eventually(lambda: first not in self.owners(address) and self.owners(address), 20, "the last one to have it")
        first.plug()
        self.owner(address)
        self.check_gap(gap, "after the next one's cable was out")


class PoolFlag(unittest.TestCase):
    def test_load_balancers_that_are_there_follow_the_flag(self):
        cluster = Cluster(fixture.lab, "flag")
        self.addCleanup(cluster.host.end)
        cluster.start().with_node()
        core = f"/api/v1/namespaces/{cluster.namespace()}"
        cluster.api.create(core + "/services", {"metadata": {"name": "web"}, "spec": {
            "type": "LoadBalancer", "ports": [{"port": 80}]}})

        def addresses():
            status = cluster.api.get(core + "/services/web")["status"]
            return [each["ip"] for each in status["loadBalancer"].get("ingress", [])]

        def held():
            return " 10.99.0.249/" in cluster.host.run("ip", "-o", "addr").stdout

        for flags, address in (([], cluster.host.address), (["--load-balancer-pool", "10.99.0.249"], "10.99.0.249"),
                               ([], cluster.host.address)):
            cluster.stop()
            cluster.flags = flags
            cluster.start()
            eventually(lambda: addresses() == [address], 30, f"address {address}")  # noqa: B023
            eventually(lambda: held() == bool(flags), 30, "the node to answer for it, or not")  # noqa: B023
