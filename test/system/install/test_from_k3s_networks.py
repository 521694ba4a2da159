"""Clusters of k3s with two families of addresses go on with mk: their ranges, nodes, pods and Services."""

import ipaddress
import json
import shutil
import unittest

from k3s import SERVER_PASSWORD, K3s
from k3s.donor import stored_objects
from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.wait import eventually

PODS, SERVICES = ("10.42.0.0/16", "2001:cafe:42::/56"), ("10.43.0.0/16", "2001:cafe:43::/112")  # as k3s' documentation has them
FLANNEL = "flannel.alpha.coreos.com/"
NODES, SHOP = "/api/v1/nodes/", "/api/v1/namespaces/shop"
WEB = ["sh", "-c", "cd /tmp; echo hello > index.html; exec httpd -f -p 8080 -h /tmp"]


MACS = {"backend-data": "0e:11:22:33:44:55", "backend-v6-data": "0e:11:22:33:44:66"}  # of flannel's two tunnels


class TwoFamilies(unittest.TestCase):
    def k3s_objects(self, order, other, host):
        """What k3s stored of two machines, and of a Service of each kind."""
        flags = ("--cluster-cidr", ",".join(PODS[::order]), "--service-cidr", ",".join(SERVICES[::order]))
        donor = Cluster(fixture.lab, "donor", agent=False, flags=flags, families="46"[::order]).start()
        self.addCleanup(donor.host.end)
        api = donor.api
        for each in (other, host):
            annotations = {FLANNEL + name: json.dumps({"VNI": 1, "VtepMAC": mac}) for name, mac in MACS.items()}
            api.create("/api/v1/nodes", {"metadata": {
                "name": each.name, "annotations": {FLANNEL + "backend-type": "vxlan", **annotations}}})
            api.patch("merge", f"{NODES}{each.name}/status", {"status": {
                "addresses": [{"type": "InternalIP", "address": address} for address in each.addresses]}})
            eventually(lambda: len(api.get(NODES + each.name)["spec"].get("podCIDRs", [])) == 2, 20, "both ranges")  # noqa: B023
        api.create("/api/v1/namespaces", {"metadata": {"name": "shop"}})
        for name, policy in (("plain", "SingleStack"), ("both", "RequireDualStack")):
            api.create(SHOP + "/services", {"metadata": {"name": name}, "spec": {
                "ipFamilyPolicy": policy, "selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}})
        kept = {each["metadata"]["name"]: each["spec"]["clusterIPs"] for each in api.get(SHOP + "/services")["items"]}
        return stored_objects(api), api.get(NODES + host.name)["spec"]["podCIDRs"], kept

    def take_over(self, order):
        cluster = Cluster(fixture.lab, "both", families="46"[::order])
        self.addCleanup(cluster.host.end)
        cluster.choose_address = False
        other = fixture.lab.host("other")
        self.addCleanup(other.end)
        other.keep(cluster.families)
        entries, ranges, services = self.k3s_objects(order, other, cluster.host)
        k3s = K3s(cluster.host.folder + "/root")
        k3s.authorities()
        k3s.node(cluster.host.name, "0123456789abcdef0123456789abcdef")
        k3s.service("k3s", "server", "--service-cidr", ",".join(SERVICES[::order]))
        lists = {"cluster-cidr": PODS[::order], "node-ip": cluster.host.addresses, "disable": ["traefik"]}
        k3s.write("/etc/rancher/k3s/config.yaml", "flannel-ipv6-masq: true\n" + "".join(
            f"{name}:\n" + "".join(f"  - {each}\n" for each in values) for name, values in lists.items()))
        k3s.sqlite(entries)
        cluster.host.run(fixture.lab.mk, "migrate", "--no-start", "--from", "k3s", "--k3s-root", k3s.root,
                         *cluster.node_flags(cluster.host, cluster.data), timeout=120)
        cluster.start().with_node()
        api = cluster.api
        self.assertEqual(api.get(NODES + cluster.host.name)["spec"]["podCIDRs"], ranges)
        internal = [each["address"] for each in api.get(NODES + cluster.host.name)["status"]["addresses"]
                    if each["type"] == "InternalIP"]
        self.assertEqual(internal, cluster.host.addresses)
        kept = {each["metadata"]["name"]: each["spec"]["clusterIPs"] for each in api.get(SHOP + "/services")["items"]}
        self.assertEqual(kept, services)
        for name, command in (("web", WEB), ("asks", ["sleep", "1000"])):
            api.create(SHOP + "/pods", pod(name, command))
            eventually(lambda: must_be_ready(cluster.pod("shop", name)), 40, name)  # noqa: B023
        addresses = [each["ip"] for each in cluster.pod("shop", "web")["status"]["podIPs"]]
        self.assertEqual([":" in each for each in addresses], [":" in each for each in ranges])
        for address in {*services["plain"], *services["both"]}:
            words = f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {address} 80"
            eventually(lambda: "hello" in cluster.exec("shop", "asks", "sh", "-c", words, check=False).stdout,  # noqa: B023
                       20, f"an answer at {address}")
        self.reach_k3s(cluster, other, "backend-data" if order == 1 else "backend-v6-data")
        self.follow(cluster, k3s, other)
        for address in addresses:
            words = f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {address} 8080"
            eventually(lambda: "hello" in cluster.exec("shop", "late", "sh", "-c", words, check=False).stdout,  # noqa: B023
                       20, f"an answer at {address}")

    def follow(self, cluster, first, host):
        """The other machine goes on with mk too, as a worker with what its own k3s was told."""
        ranges = cluster.api.get(NODES + host.name)["spec"]["podCIDRs"]
        k3s = K3s(host.folder + "/root")
        shutil.copytree(first.tls, k3s.tls)
        k3s.node(host.name, "fedcba9876543210fedcba9876543210")
        shutil.copy(first.tls + "server-ca.crt", k3s.data + "/agent/server-ca.crt")
        shutil.rmtree(k3s.data + "/server")
        k3s.service("k3s-agent", "agent", "--node-ip", ",".join(host.addresses),
                    K3S_URL=f"https://{cluster.host.at(6443)}", K3S_TOKEN=SERVER_PASSWORD)
        data = host.folder + "/data"
        flags = cluster.node_flags(host, data)
        host.run(fixture.lab.mk, "migrate", "--no-start", "--from", "k3s", "--k3s-root", k3s.root, *flags, timeout=120)
        host.start(host.folder + "/mk.log", fixture.lab.mk, "agent", *flags)
        cluster.wait_ready(host.name)
        cluster.import_images(host, data)
        self.assertEqual(cluster.api.get(NODES + host.name)["spec"]["podCIDRs"], ranges)
        cluster.api.create(SHOP + "/pods", pod("late", ["sleep", "1000"], spec={"nodeName": host.name}))
        eventually(lambda: must_be_ready(cluster.pod("shop", "late")), 40, "a pod there")

    def reach_k3s(self, cluster, other, data):
        """The other machine still has k3s: here its tunnel of the first family, made by hand as flannel makes it."""
        nodes = [cluster.api.get(NODES + each.name) for each in (cluster.host, other)]
        theirs, ours = (each["spec"]["podCIDRs"][0] for each in nodes)
        mac = json.loads(nodes[0]["metadata"]["annotations"][FLANNEL + data])["VtepMAC"]
        gateway, own = theirs.partition("/")[0], ours.partition("/")[0]
        target = str(ipaddress.ip_address(own) + 2)
        bits = 128 if ":" in own else 32
        for words in (f"link add flannel.1 address {MACS[data]} type vxlan id 1 dstport 8472 local {other.address} dev eth0 "
                      "nolearning", f"addr add {own}/{bits} dev flannel.1", f"addr add {target}/{bits} dev lo",
                      "link set flannel.1 up", f"neigh add {gateway} lladdr {mac} dev flannel.1",
                      f"route add {theirs} via {gateway} dev flannel.1 onlink"):
            other.run("ip", *words.split())
        other.run("bridge", "fdb", "add", mac, "dst", cluster.host.address, "dev", "flannel.1")
        answer = lambda: cluster.exec("shop", "asks", "ping", "-c", "1", "-W", "2", target, check=False)  # noqa: E731
        eventually(lambda: "1 packets received" in answer().stdout, 20, "an answer from a pod of k3s")
        other.run("ip", "addr", "del", f"{target}/{bits}", "dev", "lo")

    def test_ranges_addresses_and_services_stay(self):
        self.take_over(1)

    @fixture.long
    def test_so_they_do_where_ipv6_is_first(self):
        self.take_over(-1)
