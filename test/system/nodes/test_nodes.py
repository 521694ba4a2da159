"""Two machines: joining, pods on both, traffic over VXLAN, loss of a machine and its return. And one all alone."""

import os
import unittest
import urllib.request

from lab import fixture
from lab.cluster import Cluster, is_ready, tail
from lab.fixture import deployment
from lab.laboratory import TOOLS
from lab.wait import eventually


class OnTwoNodes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "first").with_clock().start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agent = cls.cluster.join("second")
        cls.addClassCleanup(cls.agent.host.end)
        cls.api = cls.cluster.api

    def setUp(self):
        self.space = self.cluster.namespace()
        self.apps = f"/apis/apps/v1/namespaces/{self.space}/deployments"
        self.addCleanup(self.api.request, "DELETE", f"/api/v1/namespaces/{self.space}")

    def spread(self, name, replicas, command=None, **more):
        body = deployment(name, replicas, command, **more)
        body["spec"]["template"]["spec"]["topologySpreadConstraints"] = [{
            "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": {"app": name}}}]
        tolerations = [{"key": f"node.kubernetes.io/{reason}", "operator": "Exists", "effect": "NoExecute",
                        "tolerationSeconds": 1} for reason in ("not-ready", "unreachable")]
        body["spec"]["template"]["spec"]["tolerations"] = tolerations
        self.api.create(self.apps, body)
        eventually(lambda: len(self.ready(name)) == replicas, 60, f"{replicas} pods of {name}")
        return self.ready(name)

    def ready(self, name):
        return [each for each in self.cluster.pods(self.space, "app=" + name) if is_ready(each)]

    def web(self):
        command = ["/bin/sh", "-c", "mkdir -p /tmp/www && hostname > /tmp/www/name && exec httpd -f -p 80 -h /tmp/www"]
        probe = {"tcpSocket": {"port": 80}, "periodSeconds": 1}
        return self.spread("web", 2, command, readinessProbe=probe)


class TwoNodes(OnTwoNodes):
    def test_the_agent_tells_how_long_its_certificates_are_good(self):
        text = self.api.request("GET", f"/api/v1/nodes/{self.agent.host.name}/proxy/metrics").text
        for kind in ("client", "server"):
            [line] = [each for each in text.splitlines() if each.startswith(f"kubelet_certificate_manager_{kind}_ttl_seconds ")]
            self.assertGreater(float(line.split()[1]), 86400)

    def test_pods_on_both_reach_each_other(self):
        pods = self.web()
        nodes = {each["spec"]["nodeName"] for each in pods}
        self.assertEqual(nodes, {self.cluster.host.name, self.agent.host.name})
        for asker in pods:
            for target in pods:
                out = self.fetch(asker, target["status"]["podIP"])
                self.assertEqual(out, target["metadata"]["name"])

    def fetch(self, asker, address, path="/name"):
        text = f"printf 'GET {path} HTTP/1.0\\r\\n\\r\\n' | nc -w 5 {address} 80"
        out = self.cluster.exec(self.space, asker["metadata"]["name"], "sh", "-c", text).stdout
        return out.rpartition("\n\n")[2].strip()

    def test_a_service_reaches_pods_of_both_from_both(self):
        pods = self.web()
        service = self.api.create(f"/api/v1/namespaces/{self.space}/services", {
            "metadata": {"name": "web"}, "spec": {"type": "NodePort", "selector": {"app": "web"}, "ports": [{"port": 80}]}})
        names = {each["metadata"]["name"] for each in pods}
        address, port = service["spec"]["clusterIP"], service["spec"]["ports"][0]["nodePort"]
        for asker in pods:
            seen = set()
            eventually(lambda: seen.add(self.fetch(asker, address)) or seen == names, 20, "both pods through the Service")  # noqa: B023
            eventually(lambda: self.fetch(asker, "web") in names, 10, "the Service by name")  # noqa: B023
        for host in (self.cluster.host, self.agent.host):
            look = lambda: get_text(f"http://{host.address}:{port}/name") in names  # noqa: E731,B023
            eventually(look, 10, "the node port on " + host.name)

    def test_big_answers_cross_the_tunnel_whole(self):
        pods = self.web()
        for asker, target in (pods, pods[::-1]):
            self.cluster.exec(self.space, target["metadata"]["name"], "sh", "-c",
                              "seq 131072 | sed 's/.*/&&&&&&&&&&&&/' > /tmp/www/big; test $(wc -c < /tmp/www/big) -gt 8000000")
            want = self.cluster.exec(self.space, target["metadata"]["name"], "md5sum", "/tmp/www/big").stdout.split()[0]
            text = f"printf 'GET /big HTTP/1.0\\r\\n\\r\\n' | nc -w 10 {target['status']['podIP']} 80 | sed '1,/^\\r$/d' | md5sum"
            got = self.cluster.exec(self.space, asker["metadata"]["name"], "sh", "-c", text).stdout.split()[0]
            self.assertEqual(got, want)

    def test_logs_and_exec_reach_the_agent(self):
        pods = self.spread("d", 2)
        away = next(each for each in pods if each["spec"]["nodeName"] == self.agent.host.name)
        name = away["metadata"]["name"]
        self.assertIn("started", self.cluster.mk_kubectl("-n", self.space, "logs", name).stdout)
        self.assertEqual(self.cluster.exec(self.space, name, "hostname").stdout.strip(), name)

    def test_a_node_selector_is_obeyed(self):
        body = deployment("d", 2)
        body["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": self.agent.host.name}
        self.api.create(self.apps, body)
        eventually(lambda: len(self.ready("d")) == 2, 40, "two pods")
        self.assertEqual({each["spec"]["nodeName"] for each in self.ready("d")}, {self.agent.host.name})

    def test_a_daemon_runs_on_both_and_rolls_back_without_needless_restarts(self):
        path = f"/apis/apps/v1/namespaces/{self.space}/daemonsets"
        body = deployment("d", 1)
        del body["spec"]["replicas"]
        self.api.create(path, {**body, "kind": "DaemonSet"})
        eventually(lambda: len(self.ready("d")) == 2, 60, "a daemon on each")
        nodes = {each["spec"]["nodeName"] for each in self.ready("d")}
        self.assertEqual(nodes, {self.cluster.host.name, self.agent.host.name})
        before = {each["metadata"]["uid"] for each in self.ready("d")}

        def use(image):
            self.api.patch("strategic", path + "/d",
                           {"spec": {"template": {"spec": {"containers": [{"name": "main", "image": image}]}}}})

        good = body["spec"]["template"]["spec"]["containers"][0]["image"]
        use("registry.example/nothing:v1")
        stuck = lambda: [each for each in self.cluster.pods(self.space, "app=d")  # noqa: E731
                         if each["spec"]["containers"][0]["image"] != good]
        eventually(lambda: len(stuck()) == 1 and len(self.ready("d")) == 1, 30, "one daemon that cannot start")
        kept = self.ready("d")[0]["metadata"]["uid"]
        self.assertIn(kept, before)
        use(good)
        eventually(lambda: len(self.ready("d")) == 2 and not stuck(), 60, "both good again")
        self.assertIn(kept, {each["metadata"]["uid"] for each in self.ready("d")})


class UnreachableNode(OnTwoNodes):
    def test_a_node_that_servers_cannot_connect_to_is_asked_all_the_same(self):
        """Behind NAT or a firewall, a node opens the connection itself."""
        name = next(each["metadata"]["name"] for each in self.spread("d", 2) if each["spec"]["nodeName"] == self.agent.host.name)
        rule = ["INPUT", "!", "-i", "lo", "-p", "tcp", "--dport", "10250", "-j", "DROP"]
        self.agent.host.run("iptables", "-I", *rule)
        self.addCleanup(self.agent.host.run, "iptables", "-D", *rule)
        self.agent.process.kill()
        self.agent.start()
        self.cluster.wait_ready(self.agent.host.name)
        log = f"/api/v1/namespaces/{self.space}/pods/{name}/log"
        eventually(lambda: self.api.request("GET", log).status == 200, 40, "the log of a pod there")
        for _ in range(3):
            self.assertEqual(self.cluster.exec(self.space, name, "hostname").stdout.strip(), name)


class KilledAgent(OnTwoNodes):
    def test_a_killed_agent_goes_on_where_it_was(self):
        before = {each["metadata"]["uid"] for each in self.spread("d", 2)}
        self.agent.process.kill()
        self.agent.start()
        self.cluster.wait_ready(self.agent.host.name)
        eventually(lambda: {each["metadata"]["uid"] for each in self.ready("d")} == before, 30, "the same pods")
        eventually(lambda: self.cluster.doctor("--network") == [], 30, "no finding")


class LostNode(OnTwoNodes):
    def test_a_lost_machine_is_replaced_and_comes_back(self):
        self.spread("d", 2)
        lost = self.agent.host.name
        self.agent.host.unplug()
        self.cluster.clock.hurry(lambda: self.cluster.is_ready(lost, "Unknown"), 90, "the loss noticed")
        self.assertIn("no heartbeat received", self.cluster.wait_finding("NotReady", lost)["what"])
        here = lambda: [each for each in self.ready("d") if each["spec"]["nodeName"] == self.cluster.host.name]  # noqa: E731
        eventually(lambda: len(here()) == 2, 90, "both pods on the machine that is left")
        self.agent.host.plug()
        self.cluster.clock.hurry(lambda: self.cluster.is_ready(lost), 60, "its return")
        gone = lambda: len(self.cluster.pods(self.space, "app=d")) == 2  # noqa: E731
        eventually(gone, 60, "the lost machine's pods to be gone")


class Joining(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = fixture.shared_cluster()

    def attempt(self, name, token, url=None):
        host = fixture.lab.host(name)
        self.addCleanup(host.end)
        data, log = os.path.join(host.folder, "data"), os.path.join(host.folder, "mk.log")
        process = host.start(log, fixture.lab.mk, "agent", "--join", url or f"https://{self.cluster.host.address}:6443",
                             "--token", token, *self.cluster.node_flags(host, data))
        return host, process, log

    def test_a_wrong_token_is_refused_with_a_reason(self):
        good = self.cluster.token()
        wrong_password = good[:-4] + ("aaaa" if not good.endswith("aaaa") else "bbbb")
        wrong_authority = good[:3] + ("0" if good[3] != "0" else "1") + good[4:]
        for token, word in ((wrong_password, "token is wrong"), (wrong_authority, "CA"), ("nonsense", "token")):
            with self.subTest(token=word):
                _, process, log = self.attempt("stranger", token)
                self.assertNotEqual(process.wait(20), 0)
                self.assertIn(word, tail(log))

    def test_the_name_of_another_machine_is_refused(self):
        host, process, log = self.attempt("double", self.cluster.token())
        eventually(lambda: "node started" in tail(log), 30, "the first to join")
        process.kill()
        other = os.path.join(host.folder, "other")
        words = self.cluster.node_flags(host, other)
        second = host.start(log + ".2.log", fixture.lab.mk, "agent", "--join", f"https://{self.cluster.host.address}:6443",
                            "--token", self.cluster.token(), *words)
        self.assertNotEqual(second.wait(20), 0)
        self.assertIn(host.name, tail(log + ".2.log"))
        self.cluster.api.request("DELETE", "/api/v1/nodes/" + host.name)


class TwoNetworks(unittest.TestCase):
    """As Vagrant makes machines: the default route leads into a network where all have the same address."""

    def test_a_node_has_the_address_of_the_interface_that_is_named(self):
        cluster, host = fixture.shared_cluster(), fixture.lab.host("vagrant")
        # Cleanups run in reverse: an agent that still runs would register its node again.
        self.addCleanup(cluster.api.request, "DELETE", f"/api/v1/nodes/{host.name}")
        self.addCleanup(host.end)
        for words in ("link add nat0 type veth peer name world", "link set world up", "link set nat0 up",
                      "addr add 10.0.2.15/24 dev nat0", "route replace default dev nat0"):
            host.run("ip", *words.split())
        words = cluster.node_flags(host, os.path.join(host.folder, "data"))
        chosen = words.index("--node-ip")
        del words[chosen:chosen + 2]
        host.start(os.path.join(host.folder, "mk.log"), fixture.lab.mk, "agent", "--flannel-iface", "eth0",
                   "--join", f"https://{cluster.host.address}:6443", "--token", cluster.token(), *words)
        eventually(lambda: cluster.api.request("GET", f"/api/v1/nodes/{host.name}").status == 200, 30, "the node")
        addresses = cluster.api.get(f"/api/v1/nodes/{host.name}")["status"]["addresses"]
        self.assertIn({"type": "InternalIP", "address": host.address}, addresses)
        self.assertNotIn("10.0.2.15", str(addresses))


def get_text(url):
    with urllib.request.urlopen(url, timeout=5) as answer:
        return answer.read().decode().strip()


class Island(unittest.TestCase):
    """A machine without any network: a van before its first antenna."""

    def test_a_cluster_works_without_a_network(self):
        self.live("10.43.")

    def test_so_does_one_of_ipv6(self):
        self.live("fd43:", "--cluster-cidr", "fd42::/56", "--service-cidr", "fd43::/112")

    def live(self, services, *flags):
        host = fixture.lab.host("island")
        self.addCleanup(host.end)
        host.run("ip", "addr", "flush", "dev", "eth0")
        mk, kubeconfig, data = fixture.lab.mk, host.folder + "/kubeconfig", host.folder + "/data"
        server = host.start(host.folder + "/mk.log", mk, "server", "--data-dir", data, "--config", "/dev/null",
                            "--root-cgroup", host.cgroup, "--write-kubeconfig", kubeconfig,
                            "--resolv-conf", fixture.lab.resolv_conf, *flags)
        kubectl = lambda *words, **more: host.run(mk, "kubectl", "--kubeconfig", kubeconfig, *words, **more)  # noqa: E731
        eventually(lambda: "Ready" in kubectl("get", "nodes").stdout.split(), 60, "the node")
        host.run(mk, "images", "import", fixture.lab.images(), "--data-dir", data, "--config", "/dev/null")
        kubectl("run", "p", "--image", TOOLS, "--image-pull-policy", "Never", "--", "/bin/serve")
        reach = "nc -w 5 kubernetes.default.svc.cluster.local 443 < /dev/null && echo there"
        eventually(lambda: "there" in kubectl("exec", "p", "--", "sh", "-c", reach).stdout, 60, "the API from a pod")
        self.assertEqual(server.stop(), 0)
        host.run(mk, "cleanup", "--data-dir", data, "--root-cgroup", host.cgroup, "--config", "/dev/null")
        self.assertNotIn(services, host.run("ip", "addr").stdout)


class DirectRoutes(unittest.TestCase):
    def test_nodes_of_one_network_reach_each_others_pods_by_a_route(self):
        flags = ["--flannel-backend", "host-gw"]
        cluster = Cluster(fixture.lab, "here", flags=flags).start().with_node()
        self.addCleanup(cluster.host.end)
        agent = cluster.join("there")  # it takes the server's backend
        self.addCleanup(agent.host.end)
        space = cluster.namespace()
        for name, node in (("near", cluster.host.name), ("far", agent.host.name)):
            body = fixture.pod(name, ["/bin/sh", "-c", "mkdir /www && hostname > /www/name && exec httpd -f -p 80 -h /www"])
            body["spec"]["nodeName"] = node
            cluster.api.create(f"/api/v1/namespaces/{space}/pods", body)
        eventually(lambda: all(is_ready(each) for each in cluster.pods(space)) and len(cluster.pods(space)) == 2, 60, "pods")
        address = cluster.pod(space, "far")["status"]["podIP"]
        ask = f"printf 'GET /name HTTP/1.0\\r\\n\\r\\n' | nc -w 5 {address} 80"
        eventually(lambda: cluster.exec(space, "near", "sh", "-c", ask).stdout.endswith("far\n"), 30, "the other node's pod")
        self.assertIn(f"via {agent.host.address} ", cluster.host.run("ip", "route", "get", address).stdout)

        agent.process.stop()
        agent.flags = ["--flannel-backend", "vxlan"]
        agent.start()
        eventually(lambda: "dev mkvx.1" in cluster.host.run("ip", "route", "get", address).stdout, 30, "the agent's own backend")

    @fixture.long
    def test_an_agent_keeps_the_backend_without_a_server_and_follows_its_change(self):
        cluster = Cluster(fixture.lab, "here", flags=["--flannel-backend", "host-gw"]).start().with_node()
        self.addCleanup(cluster.host.end)
        agent = cluster.join("there")
        self.addCleanup(agent.host.end)
        pods = cluster.api.get("/api/v1/nodes/" + cluster.host.name)["spec"]["podCIDR"]

        def wait_route(device):
            eventually(lambda: device in agent.host.run("ip", "route", "show", pods).stdout, 60, "a route through " + device)

        wait_route("eth0")
        agent.process.stop()
        cluster.stop()
        agent.host.reboot(fixture.lab)
        agent.start()
        wait_route("eth0")
        cluster.flags = []
        agent.process.pause()  # a server answers before it has published its settings, and an agent reads them once
        cluster.start()
        agent.process.resume()
        self.assertEqual(agent.process.wait(60), 1)  # its service would start it again
        agent.start()
        wait_route("mkvx.1")
