"""Pods that CNI plugins connect (--flannel-backend=none)."""

import os
import sys
import unittest
import urllib.request

from lab import cni, fixture
from lab.cluster import must_be_ready
from lab.fixture import pod
from lab.host import run
from lab.wait import eventually

WEB = ["/bin/sh", "-c", "mkdir -p /tmp/www && hostname > /tmp/www/name && exec httpd -f -p 80 -h /tmp/www"]


PROBE = {"tcpSocket": {"port": 80}, "periodSeconds": 1}


class OnPlugins(unittest.TestCase):
    maxDiff = None

    def create(self, body):
        return self.cluster.api.create(self.core + "/pods", body)

    def read(self, name):
        return self.cluster.pod(self.space, name)

    def start(self, body, seconds=60):
        name = self.create(body)["metadata"]["name"]
        return self.until_ready(name, seconds)

    def until_ready(self, name, seconds=60):
        eventually(lambda: must_be_ready(self.read(name)), seconds, f"pod {name} ready")
        return self.read(name)["status"]["podIP"]

    def remove(self, name):
        self.cluster.api.delete(f"{self.core}/pods/{name}")
        eventually(lambda: self.cluster.api.request("GET", f"{self.core}/pods/{name}").status == 404, 40, f"pod {name} gone")

    def shell(self, name, text):
        return self.cluster.exec(self.space, name, "sh", "-c", text, check=False).stdout.strip()

    def fetch(self, asker, address):
        text = f"printf 'GET /name HTTP/1.0\\r\\n\\r\\n' | nc -w 5 {address} 80"
        return self.shell(asker, text).rpartition("\n\n")[2].strip()

    def message(self, reason, name):
        found = self.cluster.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3D{name}")["items"]
        return " ".join(each["message"] for each in found if each["reason"] == reason)

    def ready_message(self):
        status = self.cluster.api.get(f"/api/v1/nodes/{self.cluster.host.name}")["status"]
        return next(each for each in status["conditions"] if each["type"] == "Ready")["message"]

    def use(self, cluster):
        self.cluster = cluster
        self.addCleanup(cluster.host.end)
        self.space = cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"


class Installer(OnPlugins):
    """A DaemonSet brings plugins and configuration to a node that is there already."""

    def test_pods_wait_for_it_and_then_have_all_that_pods_have(self):
        cni.need_plugins()
        cluster = cni.cluster(fixture.lab, "late").start()
        self.use(cluster)
        cluster.import_images(cluster.host, cluster.data)
        waits = "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady " \
                "message:Network plugin returns error: cni plugin not initialized"
        eventually(lambda: self.ready_message() == waits, 30, "the node to say what it waits for")
        cluster.api.create(self.core + "/pods", pod("early", WEB, spec={"tolerations": [{"operator": "Exists"}]},
                                                    ports=[{"containerPort": 80, "hostPort": 8080}], readinessProbe=PROBE))
        eventually(lambda: waits in self.message("NetworkNotReady", "early"), 30, "the pod to say what it waits for")

        chain = cni.network(cluster.host, "10.42.0.0/24", ("portmap", "bandwidth"))
        cluster.api.create("/apis/apps/v1/namespaces/kube-system/daemonsets", cni.installer(chain))
        cluster.wait_ready(cluster.host.name)
        address = self.until_ready("early")
        self.assertTrue(address.startswith("10.42.0."), address)
        self.start(pod("other", WEB))
        self.assertEqual(self.fetch("other", address), "early")
        self.assertEqual(self.shell("other", "ip -o addr show lo | grep -c 127.0.0.1"), "1")
        cluster.api.create(self.core + "/services", {"metadata": {"name": "front"}, "spec": {
            "selector": {"app": "early"}, "ports": [{"port": 80}]}})
        eventually(lambda: self.fetch("other", "front") == "early", 20, "the Service, by its name")
        self.assertEqual(get(cluster.host, 8080), "early")
        links = cluster.host.run("ip", "-o", "link").stdout
        self.assertIn("cni0", links)
        self.assertNotIn("vethmk", links)
        self.assertNotIn("mkvx", links)
        rules = cluster.host.run("iptables-save").stdout
        for chain in ("MK-HOSTPORTS", "MK-POSTROUTING", "MK-FORWARD"):  # of mk's own pod network
            self.assertNotIn(f"-A {chain} ", rules)
        self.assertIn("-A MK-EDGE -d 10.43.0.0/16 -j DROP", rules)

        self.installer_sees_the_node()

        cluster.kill()
        cluster.start()
        eventually(lambda: self.fetch("other", address) == "early", 20, "the pods as they were")
        self.assertEqual(self.read("early")["status"]["containerStatuses"][0]["restartCount"], 0)
        cni.configure(cluster.host, cni.network(cluster.host, "10.42.0.0/24", rangeStart="10.42.0.100"))
        leases = os.path.join(cluster.host.folder, "leases", "pods")
        self.assertIn(address, os.listdir(leases))
        self.remove("early")
        self.assertNotIn(address, os.listdir(leases))
        self.assertNotIn("8080", cluster.host.run("iptables-save").stdout)
        self.assertTrue(self.start(pod("next", WEB)).startswith("10.42.0.10"))

    def installer_sees_the_node(self):
        [daemon] = self.cluster.pods("kube-system", "app=network")
        seen = self.cluster.exec("kube-system", daemon["metadata"]["name"], "sh", "-c", "stat -f -c %t /run/netns/cni-*")
        self.assertEqual(seen.stdout.split(), ["6e736673"] * 2)  # namespaces, and not the files below them
        self.assertEqual(self.cluster.host.run("stat", "-f", "-c", "%T", "/run/agent/made").stdout, "tmpfs\n")


class Change(OnPlugins):
    """One node, from mk's own pod network to plugins and back."""

    def restart(self, *flags):
        self.assertEqual(self.cluster.stop(), 0)
        self.cluster.flags = list(flags)
        self.cluster.start()

    def test_pods_are_made_anew_and_nothing_of_the_other_network_is_left(self):
        cni.need_plugins()
        cluster = cni.cluster(fixture.lab, "changer", flags=()).start().with_node()
        self.use(cluster)
        ports = [{"containerPort": 80, "hostPort": 8080}]
        self.start(pod("web", WEB, ports=ports, readinessProbe=PROBE))
        without_portmap = cni.network(cluster.host, "10.42.0.0/24", ())
        cni.install(cluster.host, without_portmap)

        self.restart(*cni.FLAGS)
        eventually(lambda: "cni0" in self.links(), 60, "the plugins' bridge")
        self.until_ready("web")
        self.assertFalse([name for name in self.links() if name.startswith("mk")], self.links())
        eventually(lambda: get(cluster.host, 8080) == "web", 20, "the host port, by mk's own rules")
        cluster.host.run("iptables", "-t", "nat", "-F", "MK-HOSTPORTS")
        eventually(lambda: get(cluster.host, 8080) == "web", 30, "the host port after somebody removed its rule")

        self.restart()
        eventually(lambda: "vethmk-node" in self.links(), 60, "mk's own pod network")
        eventually(lambda: get(cluster.host, 8080) == "web", 60, "the host port of mk's own network")
        self.until_ready("web")
        self.assertNotIn("cni0", self.links())
        self.assertNotIn("CNI-", cluster.host.run("iptables-save").stdout)
        self.assertEqual(os.listdir(os.path.join(cluster.host.folder, "leases", "pods")).count("10.42.0.2"), 0)
        self.assertEqual(cluster.host.run("ls", "/run/netns").stdout, "")

    def links(self):
        return [line.split()[0].split("@")[0] for line in self.cluster.host.run("ip", "-br", "link").stdout.splitlines()]


class Failing(OnPlugins):
    """Plugins that do not do what they are asked."""

    @classmethod
    def setUpClass(cls):
        cni.need_plugins()
        cls.shared = cni.cluster(fixture.lab, "unlucky").with_clock()
        cls.addClassCleanup(cls.shared.host.end)
        cni.install(cls.shared.host, cni.network(cls.shared.host, "10.42.0.0/24"))
        cls.shared.start().with_node()

    def setUp(self):
        self.cluster = self.shared
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.leases = os.path.join(self.cluster.host.folder, "leases", "pods")

    def add_plugin(self, script):
        """The last one of the chain, until the test ends. It passes on what it gets, unless the script ends it."""
        host = self.cluster.host
        text = (f"#!{sys.executable}\nimport json, os, sys, time\n"
                f"asked, command = json.load(sys.stdin), os.environ['CNI_COMMAND']\n{script}\n"
                "if command == 'ADD':\n    print(json.dumps(asked['prevResult']))\n")
        host.run("sh", "-c", 'printf %s "$1" > "$2" && chmod 755 "$2"', "sh", text, cni.PROGRAMS + "/moody")
        self.use_chain("portmap", "moody")
        self.addCleanup(self.use_chain, "portmap")

    def use_chain(self, *plugins):
        cni.configure(self.cluster.host, cni.network(self.cluster.host, "10.42.0.0/24", plugins))

    def test_a_pod_says_in_the_plugins_words_why_it_does_not_start(self):
        before = set(os.listdir(self.leases)) if os.path.exists(self.leases) else set()
        self.add_plugin("""if command == 'ADD': sys.exit(print('{"msg": "the moon is full"}') or 1)""")
        self.create(pod("unlucky"))
        wanted = 'plugin type="moody" failed (add): the moon is full'
        eventually(lambda: wanted in self.message("FailedCreatePodSandBox", "unlucky"), 40, "the plugin's words")
        self.use_chain("portmap")
        self.until_ready("unlucky")
        self.remove("unlucky")
        self.assertFalse({name for name in set(os.listdir(self.leases)) - before if name.startswith("10.")})

    def test_a_pod_ends_though_its_network_cannot_be_taken_back_yet(self):
        sick = os.path.join(self.cluster.host.folder, "sick")
        self.add_plugin(f"if command == 'DEL' and os.path.exists('{sick}'): sys.exit(1)")
        address = self.start(pod("mourned"))
        with open(sick, "w", encoding="ascii"):
            pass
        self.remove("mourned")
        self.assertIn(address, os.listdir(self.leases))
        os.remove(sick)
        self.cluster.clock.hurry(lambda: address not in os.listdir(self.leases), 60, "the address to be free")

    @fixture.long
    def test_a_plugin_that_hangs_is_ended(self):
        self.add_plugin("if command == 'ADD': time.sleep(1000)")
        self.create(pod("patient"))
        wanted = 'plugin type="moody" failed (add): it timed out after 60 s'
        eventually(lambda: wanted in self.message("FailedCreatePodSandBox", "patient"), 90, "the end of its patience")

    def test_a_half_written_configuration_changes_nothing(self):
        self.start(pod("before"))
        cni.configure(self.cluster.host, '{"cniVersion": "1.0.0", "na')
        self.addCleanup(cni.configure, self.cluster.host, cni.network(self.cluster.host, "10.42.0.0/24"))
        self.start(pod("after"))
        self.assertTrue(self.cluster.is_ready(self.cluster.host.name))


class Routed(OnPlugins):
    """Two machines, each with its part of the cluster's addresses, and routes that somebody else made."""

    def test_pods_of_both_reach_each_other_as_far_as_policies_let_them(self):
        cni.need_plugins()
        cluster = cni.cluster(fixture.lab, "left").start()
        self.use(cluster)
        cluster.import_images(cluster.host, cluster.data)
        agent = cni.join(cluster, "right", flags=())  # as the servers have it
        self.addCleanup(agent.host.end)
        hosts = [cluster.host, agent.host]
        ranges = [cluster.api.get(f"/api/v1/nodes/{host.name}")["spec"]["podCIDR"] for host in hosts]
        for host, own, other, via in zip(hosts, ranges, ranges[::-1], hosts[::-1]):
            host.run("ip", "route", "add", other, "via", via.address)
            cni.install(host, cni.network(host, own, ("tuning",)))
            cluster.wait_ready(host.name)
        addresses = [self.start(pod(host.name, WEB, spec={"nodeName": host.name}, readinessProbe=PROBE)) for host in hosts]
        self.assertEqual([address.rpartition(".")[0] for address in addresses], [each.rpartition(".")[0] for each in ranges])
        for asker, address, name in ((0, 1, 1), (1, 0, 0)):
            self.assertEqual(self.fetch(hosts[asker].name, addresses[address]), hosts[name].name)
        neighbour = self.start(pod("neighbour", spec={"nodeName": cluster.host.name}))
        self.assertTrue(neighbour)
        cluster.api.create(f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies", {
            "metadata": {"name": "closed"}, "spec": {
                "podSelector": {"matchLabels": {"app": cluster.host.name}},
                "ingress": [{"from": [{"podSelector": {"matchLabels": {"app": agent.host.name}}}]}]}})
        eventually(lambda: self.fetch("neighbour", addresses[0]) == "", 30, "the policy on one node")
        # For plugins that lead pods to Services themselves, all nodes are endpoints of DNS; nobody else is answered.
        slices = cluster.api.get("/apis/discovery.k8s.io/v1/namespaces/kube-system/endpointslices")["items"]
        endpoints = {each["addresses"][0] for found in slices for each in found["endpoints"]}
        self.assertEqual(endpoints, {host.address for host in hosts})
        ask = "nslookup -port=10053 kubernetes.default.svc.cluster.local "
        for host in hosts:
            self.assertIn("10.43.0.1", self.shell(agent.host.name, ask + host.address))
            self.assertIn("10.43.0.1", host.run("busybox", *ask.split(), hosts[0].address).stdout)
        self.assertNotIn("10.43.0.1", run("busybox", *ask.split(), agent.host.address, check=False).stdout)
        self.assertEqual(self.fetch(agent.host.name, addresses[0]), cluster.host.name)


class BothFamilies(OnPlugins):
    def test_pods_have_an_address_of_each_and_the_bandwidth_they_ask_for(self):
        cni.need_plugins()
        ranges = ("--cluster-cidr", "10.42.0.0/16,fd42::/56", "--service-cidr", "10.43.0.0/16,fd43::/112")
        cluster = cni.cluster(fixture.lab, "twofold", flags=(*cni.FLAGS, *ranges), families="46")
        cni.install(cluster.host, cni.network(cluster.host, "10.42.0.0/24", ("portmap", "bandwidth"), second="fd42::/64"))
        self.use(cluster.start().with_node())
        web = pod("web", WEB, readinessProbe=PROBE, ports=[{"containerPort": 80, "hostPort": 8080}])
        web["metadata"]["annotations"] = {"kubernetes.io/egress-bandwidth": "10M"}
        self.start(web)
        self.start(pod("asker"))
        addresses = [each["ip"] for each in self.read("web")["status"]["podIPs"]]
        self.assertEqual([":" in each for each in addresses], [False, True])
        for address in addresses:
            self.assertEqual(self.fetch("asker", address), "web")
        self.assertEqual(get(cluster.host, 8080), "web")
        self.assertIn("rate 10Mbit", cluster.host.run("tc", "qdisc").stdout)


class Cleanup(OnPlugins):
    def test_nothing_is_left_of_pods_and_their_network(self):
        cni.need_plugins()
        cluster = cni.cluster(fixture.lab, "leaver")
        self.addCleanup(cluster.host.end)
        cni.install(cluster.host, cni.network(cluster.host, "10.42.0.0/24"))
        look = lambda: [cluster.host.run(*words).stdout for words in (("ip", "-br", "link"), ("ls", "/run/netns"))]  # noqa: E731
        cluster.host.run("mkdir", "-p", "/run/netns")
        before = look()
        cluster.start().with_node()
        self.use(cluster)
        address = self.start(pod("web", WEB, ports=[{"containerPort": 80, "hostPort": 8080}]))
        cluster.kill()
        done = cluster.host.run(fixture.lab.mk, "cleanup", "--data-dir", cluster.data, "--root-cgroup", cluster.host.cgroup,
                                "--config", "/nonexistent")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(look(), before)
        rules = cluster.host.run("iptables-save").stdout
        self.assertNotIn(address, rules)
        self.assertNotIn("MK-", rules)
        self.assertNotIn(address, os.listdir(os.path.join(cluster.host.folder, "leases", "pods")))


def get(host, port):
    """An empty text: nobody answers."""
    try:
        with urllib.request.urlopen(f"http://{host.address}:{port}/name", timeout=3) as answer:
            return answer.read().decode().strip()
    except OSError:
        return ""
