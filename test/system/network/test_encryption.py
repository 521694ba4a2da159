"""--flannel-backend wireguard-native: what goes from node to node is encrypted, or does not go."""

import base64
import os
import stat
import subprocess
import sys
import unittest

from lab import fixture
from lab.cluster import Agent, Cluster, is_ready, tail
from lab.fixture import for_machines, pod
from lab.wait import eventually

FLAG = ["--flannel-backend", "wireguard-native"]
KEY = "mk.io/wireguard-public-key"
TRIAL = ["unshare", "--net", "ip", "link", "add", "wg0", "type", "wireguard"]
WIREGUARD = os.geteuid() == 0 and subprocess.run(TRIAL, capture_output=True, check=False).returncode == 0
SECRET = "to-whom-it-may-concern"
# So much that a tunnel's smaller packets matter.
WEB = ["sh", "-c", f"cd /tmp; (seq 20000; echo {SECRET}) > index.html; exec httpd -f -p 8080 -h /tmp"]
WAIT = ["sleep", "100000"]
# Writes down all that passes a host's card until its standard input ends.
LISTEN = """
import socket, sys, threading
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
wire.bind(("eth0", 0))
out = open(sys.argv[1], "wb", buffering=0)
print("ready", flush=True)
threading.Thread(target=lambda: [out.write(wire.recv(65536)) for _ in iter(int, 1)], daemon=True).start()
sys.stdin.read()
"""
# As for a node behind a router: it has another port out there, and nobody reaches it who was not spoken to.
BEHIND_NAT = """
iptables -t nat -A POSTROUTING -o eth0 -p udp --sport 51820 -j MASQUERADE --to-ports 40000-40100
iptables -I INPUT -i eth0 -p udp --dport 51820 -m conntrack --ctstate NEW -j DROP
"""


def open_text(path):
    with open(path, encoding="utf-8") as opened:
        return opened.read()


class AskedFor(unittest.TestCase):
    """By names that k3s has or had for it, and by a wrong one: never is anything sent that is not encrypted."""

    def condition(self, cluster, host=None):
        conditions = cluster.api.get("/api/v1/nodes/" + (host or cluster.host).name)["status"]["conditions"]
        return next(each for each in conditions if each["type"] == "Ready")

    def test_a_server_without_a_node_asks_its_agents(self):
        cluster = Cluster(fixture.lab, "bare", agent=False, flags=FLAG).start()
        self.addCleanup(cluster.host.end)
        agent = Agent(cluster, fixture.lab.host("follows"), [])
        self.addCleanup(agent.host.end)
        agent.start()
        if WIREGUARD:
            eventually(lambda: "mkwg0" in agent.host.run("ip", "link").stdout, 60, "the WireGuard interface")
        else:
            eventually(lambda: "wireguard" in self.condition(cluster, agent.host)["message"], 60, "the reason")
        self.assertNotIn("mkvx.1", agent.host.run("ip", "link").stdout)
        agent.process.stop()
        cluster.stop()
        cluster.flags = []
        cluster.start()
        agent.start()
        eventually(lambda: "mkvx.1" in agent.host.run("ip", "link").stdout, 60, "VXLAN")
        self.assertIn("the servers no longer require encryption", open_text(agent.log))

    def test_it_is_had_or_missed_but_never_left_out(self):
        cluster = Cluster(fixture.lab, "asks", flags=["--flannel-backend", "ipsec"]).start()
        self.addCleanup(cluster.host.end)
        eventually(lambda: (self.condition(cluster)["status"] == "True") == WIREGUARD, 60, "a node, where it can be")
        if not WIREGUARD:
            eventually(lambda: "wireguard" in self.condition(cluster)["message"], 30, "the reason")
        self.assertIn('with WireGuard wanted="ipsec"', open_text(cluster.log))
        cluster.stop()
        cluster.flags = ["--flannel-backend", "wiregaurd-native"]
        cluster.start()
        eventually(lambda: 'no --flannel-backend "wiregaurd' in self.condition(cluster)["message"], 30, "the reason")
        cluster.stop()
        cluster.flags = []
        cluster.start()
        cluster.wait_ready(cluster.host.name)


@for_machines(WIREGUARD, "the kernel's WireGuard")
class Encryption(unittest.TestCase):
    """As with k3s, one server has the flag, and the others follow."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "van", flags=FLAG).start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agents = [cls.cluster.join("shop"), cls.cluster.join("depot")]
        for agent in cls.agents:
            cls.addClassCleanup(agent.host.end)
        cls.hosts = [cls.cluster.host, *(agent.host for agent in cls.agents)]
        cls.api = cls.cluster.api
        cls.start_pods()

    @classmethod
    def start_pods(cls):
        cls.space = cls.cluster.namespace()
        cls.core = f"/api/v1/namespaces/{cls.space}"
        for host in cls.hosts:
            for name, command in ((f"web-{host.name}", WEB), (f"wait-{host.name}", WAIT)):
                cls.api.create(cls.core + "/pods", pod(name, command, {"app": name}, {"nodeName": host.name}))
        eventually(lambda: all(map(is_ready, cls.cluster.pods(cls.space))), 60, "all pods")

    def key(self, host):
        return self.api.get("/api/v1/nodes/" + host.name)["metadata"].get("annotations", {}).get(KEY)

    def ask(self, host, address, port=8080):
        words = f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {address} {port}"
        return SECRET in self.cluster.exec(self.space, f"wait-{host.name}", "sh", "-c", words, check=False).stdout

    def address(self, host):
        return self.cluster.pod(self.space, f"web-{host.name}")["status"]["podIP"]

    def meet(self):
        for one in self.hosts:
            for other in self.hosts:
                eventually(lambda: self.ask(one, self.address(other)), 30, f"{one.name} asks {other.name}")  # noqa: B023

    def test_pods_of_all_nodes_meet_and_nobody_on_the_way_can_read_it(self):
        self.meet()
        heard = os.path.join(self.cluster.host.folder, "heard")
        for host in self.hosts[:2]:
            listener = subprocess.Popen(host.enter(sys.executable, "-c", LISTEN, heard), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
            self.addCleanup(listener.wait)
            self.addCleanup(listener.stdin.close)
            self.assertEqual(listener.stdout.readline(), b"ready\n")
            listener.stdout.close()
            self.meet()
            with open(heard, "rb") as opened:
                packets = opened.read()
            self.assertIn((51820).to_bytes(2, "big") * 2, packets)  # from this port to that one
            self.assertNotIn(SECRET.encode(), packets)

    def test_keys_are_told_and_the_secret_ones_are_for_root_alone(self):
        self.assertEqual(len({self.key(host) for host in self.hosts}), 3)
        for host in self.hosts:
            path = os.path.join(host.folder, "data/agent/network/wireguard.key")
            self.assertEqual(stat.S_IMODE(os.stat(path).st_mode), 0o600)
            with open(path, encoding="ascii") as opened:
                secret = opened.read().strip()
            self.assertEqual(len(base64.b64decode(secret)), 32)
            self.assertNotIn(secret, host.run("sh", "-c", f"cat {host.folder}/*.log /proc/[0-9]*/cmdline").stdout)

    def test_services_and_policies_work_through_it(self):
        far = self.agents[0].host
        service = self.api.create(self.core + "/services", {
            "metadata": {"name": "far"}, "spec": {"type": "NodePort", "selector": {"app": f"web-{far.name}"},
                                                  "ports": [{"port": 80, "targetPort": 8080}]}})["spec"]
        for host in self.hosts:
            eventually(lambda: self.ask(host, service["clusterIP"], 80), 30, f"{host.name} asks the Service")  # noqa: B023
        door = f"http://{self.agents[1].host.address}:{service['ports'][0]['nodePort']}/"
        fetch = ["curl", "-s", "-m", "5"]
        eventually(lambda: SECRET in self.cluster.host.run(*fetch, door).stdout, 30, "a node port that leads to another node")
        by_host = f"http://{self.address(far)}:8080/"
        self.assertIn(SECRET, self.cluster.host.run(*fetch, by_host).stdout)
        self.api.create(f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies", {
            "metadata": {"name": "depot-only"}, "spec": {
                "podSelector": {"matchLabels": {"app": f"web-{far.name}"}},
                "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": f"wait-{self.agents[1].host.name}"}}}]}]}})
        self.addCleanup(self.api.delete, f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies/depot-only")
        eventually(lambda: not self.ask(self.cluster.host, self.address(far)), 30, "the policy to refuse")
        eventually(lambda: self.ask(self.agents[1].host, self.address(far)), 30, "the policy to allow")

    def test_a_new_key_is_told_after_a_restart(self):
        agent = self.agents[0]
        before = self.key(agent.host)
        agent.process.stop()
        os.remove(agent.data + "/agent/network/wireguard.key")
        agent.start()
        eventually(lambda: self.key(agent.host) not in (None, before), 60, "another key")
        self.meet()

    def test_a_node_behind_nat_speaks_first(self):
        host = self.agents[1].host
        host.run("sh", "-ec", BEHIND_NAT)
        host.run("ip", "link", "del", "mkwg0")  # what was open before is forgotten
        host.run("conntrack", "-F", check=False)
        self.meet()

    def test_without_the_flag_all_return_to_vxlan(self):
        cluster = self.cluster
        self.assertEqual(cluster.stop(), 0)
        cluster.flags = []
        cluster.start()
        eventually(lambda: not any(map(self.key, self.hosts)), 60, "nodes without keys")
        self.meet()
        for host in self.hosts:
            links = host.run("ip", "link").stdout
            self.assertIn("mkvx.1", links)
            self.assertNotIn("mkwg0", links)
        type(self).start_pods()  # whose packets are as large as VXLAN allows
        self.meet()
        self.assertEqual(cluster.stop(), 0)
        cluster.flags = FLAG
        cluster.start()
        eventually(lambda: all(map(self.key, self.hosts)), 60, "nodes with keys")
        self.meet()


@for_machines(not WIREGUARD, "a kernel without WireGuard")
class NoEncryption(unittest.TestCase):
    def test_a_kernel_that_cannot_encrypt_sends_nothing(self):
        cluster = Cluster(fixture.lab, "old").start().with_node()
        self.addCleanup(cluster.host.end)
        self.assertIn("mkvx.1", cluster.host.run("ip", "link").stdout)
        self.assertEqual(cluster.stop(), 0)
        cluster.flags = FLAG
        cluster.start()
        why = r"this kernel has no wireguard interfaces.*install the package.*modprobe wireguard must work"

        def ready():
            conditions = cluster.api.get("/api/v1/nodes/" + cluster.host.name)["status"]["conditions"]
            return next(each for each in conditions if each["type"] == "Ready")

        eventually(lambda: ready()["status"] == "False", 60, "the node to be not ready")
        self.assertRegex(ready()["message"], why)
        self.assertRegex(tail(cluster.log), why)
        self.assertNotIn("mkvx.1", cluster.host.run("ip", "link").stdout)
        self.assertIn("dev vethmk-node", cluster.host.run("ip", "route", "get", "10.42.200.2").stdout)  # and not to the router
        checked = cluster.host.run(fixture.lab.mk, "check", "--data-dir", cluster.data + "2", "--root-cgroup",
                                   cluster.host.cgroup, *FLAG, check=False)
        self.assertRegex(checked.stdout, "MISSING +pod network +" + why)
        self.assertNotIn("mkcheck", cluster.host.run("ip", "link").stdout)
