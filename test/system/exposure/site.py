"""A server with two cards, its pods, and the machines around it.

    neighbour ── LAN ── eth0 [server] eth1 ── router ── far
        agent ──┘
"""

import json
import os
import subprocess

from exposure.firewalls import FIREWALLS
from lab import fixture
from lab.cluster import Agent, Cluster, must_be_ready
from lab.host import run
from lab.wait import eventually

CORE = "/api/v1/namespaces/default"
POLICIES = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies"
WIRE = ["/usr/bin/python3", "-BSI", os.path.join(os.path.dirname(__file__), "wire.py")]
DUAL_STACK = ["--cluster-cidr", "10.42.0.0/16,fd42::/56", "--service-cidr", "10.43.0.0/16,fd43::/112"]
CARD, ROUTER, FAR = "198.51.100.10", "198.51.100.1", "203.0.113.7"
PORT, BALANCER, HOST_PORT, LOOPBACK_PORT, NODE_PORT, BALANCER_NODE_PORT = 8080, 8123, 8125, 8126, 30080, 30081


class Sender:
    """A machine, or the network namespace of a pod."""

    def __init__(self, host, addresses, prefix=()):
        self.host, self.addresses, self.prefix = host, addresses, list(prefix)
        self.log = None

    def serve(self, name):
        self.log = os.path.join(self.host.folder, name + ".datagrams")
        self.host.start(self.log + ".log", *self.prefix, *WIRE, "serve", self.log)
        eventually(lambda: os.path.exists(self.log), 20, f"the server in {name}")

    def attempt(self, probes):
        return json.loads(self.host.run(*self.prefix, *WIRE, "try", json.dumps(probes)).stdout)

    def datagrams(self):
        with open(self.log, encoding="ascii") as opened:
            return opened.read().splitlines()

    def hold(self, address, port):
        """Opens a connection. Returns a function that tells, once, whether it still carries data."""
        holder = subprocess.Popen(self.host.enter(*self.prefix, *WIRE, "hold", address, str(port)), stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True)
        assert holder.stdout.readline() == "here\n", f"no connection to {address} port {port}"
        return lambda: holder.communicate("\n")[0] == "here\n"


def cable(one, device, address, other, other_address):
    run("ip", "link", "add", device, "netns", str(one.first_pid), "type", "veth",
        "peer", "name", device, "netns", str(other.first_pid))
    for host, own in ((one, address), (other, other_address)):
        host.run("sh", "-ec", f"ip address add {own}/24 dev {device}; ip link set {device} up")


class Site:
    def __init__(self, lab, layout):
        self.layout, self.lab = layout, lab
        self.cluster = Cluster(lab, "exposed", families=layout.families)
        self.server = self.cluster.host
        self.hosts = [self.server, *(lab.host(name) for name in ("neighbour", "router", "far"))]
        self.pods = {}
        if layout.has_agent:
            self.cluster.agents.append(Agent(self.cluster, lab.host("agent"), []))
            self.cluster.agents[0].host.keep(layout.families)

    def end(self):
        for host in self.hosts + [agent.host for agent in self.cluster.agents]:
            host.end()

    def wire(self):
        server, neighbour, router, far = self.hosts
        for host in (router, far):
            host.run("ip", "link", "delete", "eth0")
        cable(server, "eth1", CARD, router, ROUTER)
        cable(router, "up0", "203.0.113.1", far, FAR)
        server.run("sh", "-ec", f"sysctl -qw net.ipv4.ip_forward=0; ip route add 203.0.113.0/24 via {ROUTER}")
        router.run("sh", "-ec", f"sysctl -qw net.ipv4.ip_forward=1; ip route add default via {CARD}")
        far.run("ip", "route", "add", "default", "via", "203.0.113.1")
        neighbour.run("sh", "-ec", f"""ip route replace default via {server.address}
            ip route replace default via {server.address6}; ip address delete 127.0.0.1/8 dev lo
            sysctl -qw net.ipv4.conf.all.route_localnet=1""")
        self.outside = {"neighbour": Sender(neighbour, [neighbour.address, neighbour.address6]),
                        "router": Sender(router, [ROUTER]), "far": Sender(far, [FAR])}
        self.outside["neighbour"].serve("neighbour")
        self.firewall = FIREWALLS[self.layout.firewall](server)
        self.routed = [self.outside[name].addresses[0] for name in self.layout.routed]

    def flags(self):
        return [*(DUAL_STACK if "6" in self.layout.families else []), "--flannel-backend", self.layout.backend,
                *(word for each in self.routed for word in ("--routed-networks", each)),
                *(["--publish-addresses", "eth0"] if self.layout.publishes_only_lan else [])]

    def start(self):
        self.cluster.flags = self.flags()
        self.cluster.start().with_node()
        for agent in self.cluster.agents:
            agent.start()
            self.cluster.wait_ready(agent.host.name)
            self.cluster.import_images(agent.host, agent.data)

    def trusted_networks(self):
        """What the manual tells the owner to admit entirely."""
        nodes = [address for agent in self.cluster.agents for address in agent.host.addresses]
        if not self.firewall.needs_trust:
            return nodes
        pods = ["10.42.1.0/24", "fd42:0:0:1::/64"] if nodes and self.layout.backend == "host-gw" else []
        return nodes + pods + self.routed

    def add_pod(self, name, host, *ports):
        """The test's own programs run in the pod's network namespace."""
        command = ["sleep", str(86400 + len(self.pods))]
        self.cluster.api.create(CORE + "/pods", fixture.pod(name, command, spec={"nodeName": host.name}, ports=list(ports)))
        eventually(lambda: must_be_ready(self.cluster.pod("default", name)), 60, f"the pod {name}")
        pid = host.run("pgrep", "-xf", " ".join(command)).stdout.strip()
        addresses = [each["ip"] for each in self.cluster.pod("default", name)["status"]["podIPs"]]
        self.pods[name] = Sender(host, addresses, ["nsenter", "-n", "-t", pid])
        self.pods[name].serve(name)

    def add_service(self, name, app, ports, **spec):
        ports = [{"name": f"p{place}", "targetPort": PORT, **each} for place, each in enumerate(ports)]
        return self.cluster.api.create(CORE + "/services", {"metadata": {"name": name}, "spec": {
            "selector": {"app": app}, "ipFamilyPolicy": "PreferDualStack", "ports": ports, **spec}})["spec"]["clusterIPs"]

    def deploy(self):
        """The database is on the agent if there is one, and has only a cluster IP."""
        self.add_pod("web", self.server, {"containerPort": PORT, "hostPort": HOST_PORT},
                     {"containerPort": PORT, "hostPort": LOOPBACK_PORT, "hostIP": "127.0.0.1"})
        self.add_pod("other", self.server)
        self.add_pod("database", self.cluster.agents[0].host if self.cluster.agents else self.server)
        self.database_ips = self.add_service("database", "database", [{"port": 80}])
        self.add_service("nodes", "web", [{"port": 80, "nodePort": NODE_PORT},
                                          {"port": 80, "nodePort": NODE_PORT, "protocol": "UDP"}], type="NodePort")
        self.add_service("balancer", "web", [{"port": BALANCER, "nodePort": BALANCER_NODE_PORT}], type="LoadBalancer",
                         externalTrafficPolicy=self.layout.traffic_policy)

    def set_policy(self, is_wanted):
        """It admits only the pod `web` to the database."""
        if not is_wanted:
            return self.cluster.api.request("DELETE", POLICIES + "/database")
        return self.cluster.api.create(POLICIES, {"metadata": {"name": "database"}, "spec": {
            "podSelector": {"matchLabels": {"app": "database"}},
            "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": "web"}}}]}]}})

    def listed_ports(self):
        said = self.server.run(self.lab.mk, "status", "--ports", "-o", "json", "--data-dir", self.cluster.data).stdout
        return {(each["address"], each["protocol"], each["port"]): each for each in json.loads(said)["ports"]}
