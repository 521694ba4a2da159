"""IPv6 beside IPv4, and alone: two nodes, and real packets of each family."""

import itertools
import json
import os
import re
import subprocess
import unittest
import urllib.request

from lab import fixture
from lab.cluster import PORT, Cluster, must_be_ready, tail
from lab.fixture import SEES, pod, seen
from lab.servers import join, roles
from lab.wait import eventually

PODS, SERVICES = ["10.42.0.0/16", "fd42::/56"], ["10.43.0.0/16", "fd43::/112"]
WEB = ["sh", "-c", "cd /tmp; echo hello > index.html; exec httpd -f -p 8080 -h /tmp"]
WAIT = ["sleep", "1000"]


def ranges(pods, services):
    return "--cluster-cidr", ",".join(pods), "--service-cidr", ",".join(services)


def is_v6(address):
    return ":" in address


def url(address, port):
    return f"http://[{address}]:{port}/" if is_v6(address) else f"http://{address}:{port}/"


class Nodes(unittest.TestCase):
    """What clusters with IPv6 have in common; `families` says which they are."""

    families = ""

    @classmethod
    def setUpClass(cls):
        order = ["46".index(each) for each in cls.families]
        flags = ranges([PODS[each] for each in order], [SERVICES[each] for each in order])
        cls.cluster = Cluster(fixture.lab, "six", flags=flags, families=cls.families).start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.agent = cls.cluster.join("seven")
        cls.addClassCleanup(cls.agent.host.end)
        cls.api = cls.cluster.api

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.addCleanup(self.api.request, "DELETE", self.core)

    def start(self, name, command, host, **more):
        self.api.create(self.core + "/pods", pod(name, command, spec={"nodeName": host.name}, **more))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name}")
        return [each["ip"] for each in self.cluster.pod(self.space, name)["status"]["podIPs"]]

    def service(self, name, **spec):
        spec = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}], **spec}
        return self.api.create(self.core + "/services", {"metadata": {"name": name}, "spec": spec})["spec"]

    def shell(self, name, text):
        return self.cluster.exec(self.space, name, "sh", "-c", text, check=False).stdout

    def reaches(self, name, address, port=80):
        return "hello" in self.shell(name, f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {address} {port}")

    def answers(self, host, address, port):
        return host.run("curl", "-s", "-g", "-m", "3", url(address, port), check=False).stdout == "hello\n"

    def check_pods(self):
        for host in (self.cluster.host, self.agent.host):
            node = self.api.get(f"/api/v1/nodes/{host.name}")
            self.assertEqual([is_v6(each) for each in node["spec"]["podCIDRs"]], [each == "6" for each in self.families])
            internal = [each["address"] for each in node["status"]["addresses"] if each["type"] == "InternalIP"]
            self.assertEqual(internal, host.addresses)
            described = self.cluster.mk_kubectl("describe", "node", host.name).stdout
            self.assertRegex(described, r"PodCIDRs: +" + ",".join(node["spec"]["podCIDRs"]))
        for log in (self.cluster.log, self.agent.log):  # at the first attempt, though the kernel is slow to have an address
            self.assertNotIn("cannot run pods", tail(log, 100))
        fields = [{"name": name.upper(), "valueFrom": {"fieldRef": {"fieldPath": "status." + name}}}
                  for name in ("podIP", "podIPs", "hostIP", "hostIPs")]
        web = self.start("web", WEB, self.agent.host, env=fields)
        near, far = self.start("near", WAIT, self.agent.host), self.start("far", WAIT, self.cluster.host)
        self.assertEqual([is_v6(each) for each in web], [each == "6" for each in self.families])
        self.assertTrue(near and far)
        told = self.shell("web", "echo $PODIP $PODIPS $HOSTIP $HOSTIPS; cat /etc/hosts")
        hosts = self.agent.host.addresses
        self.assertIn(f"{web[0]} {','.join(web)} {hosts[0]} {','.join(hosts)}\n", told)
        for address in web:
            self.assertIn(f"{address}\tweb\n", told)
            for name in ("near", "far", "web"):
                self.assertTrue(self.reaches(name, address, 8080), f"{name} to {address}")
            for host in (self.cluster.host, self.agent.host):
                self.assertTrue(self.answers(host, address, 8080), f"{host.name} to {address}")

    def check_services(self):
        self.start("web", WEB, self.agent.host)
        self.start("other", WAIT, self.cluster.host)
        spec = self.service("web", type="LoadBalancer", ipFamilyPolicy="PreferDualStack")
        self.assertEqual([is_v6(each) for each in spec["clusterIPs"]], [each == "6" for each in self.families])
        self.assertEqual(spec["ipFamilies"], ["IPv" + each for each in self.families])
        for address in spec["clusterIPs"]:
            for name in ("other", "web"):  # the pod itself too
                eventually(lambda: self.reaches(name, address), 20, f"{name} to reach {address}")  # noqa: B023
            for host in (self.cluster.host, self.agent.host):
                self.assertTrue(self.answers(host, address, 80), f"{host.name} to {address}")
        visitor = fixture.lab.host("visitor")
        self.addCleanup(visitor.end)
        node_port = spec["ports"][0]["nodePort"]
        for address in self.cluster.host.addresses + self.agent.host.addresses:
            eventually(lambda: self.answers(visitor, address, node_port), 20, f"{address}:{node_port}")  # noqa: B023
            eventually(lambda: self.answers(visitor, address, 80), 20, f"the load balancer at {address}")  # noqa: B023
        given = self.api.get(self.core + "/services/web")["status"]["loadBalancer"]["ingress"]
        self.assertEqual({each["ip"] for each in given}, {*self.cluster.host.addresses, *self.agent.host.addresses})

    def check_clients(self):
        """With externalTrafficPolicy Local a pod sees who asks, and nodes without one do not answer."""
        self.start("web", SEES, self.agent.host)
        spec = self.service("web", type="LoadBalancer", externalTrafficPolicy="Local", ipFamilyPolicy="PreferDualStack")
        visitor = fixture.lab.host("visitor")
        self.addCleanup(visitor.end)

        def fetch(address, port, *words):
            words = ["curl", "-s", "-g", "-m", "2", *words, url(address, port) + "cgi-bin/who"]
            return seen(visitor.run(*words, check=False).stdout)

        status = ("-o", "/dev/null", "-w", "%{http_code}")
        for family, here, elsewhere in zip(self.families, self.agent.host.addresses, self.cluster.host.addresses):
            own = visitor.address6 if family == "6" else visitor.address
            for port in (80, spec["ports"][0]["nodePort"]):
                eventually(lambda: fetch(here, port) == own, 20, f"{own} to be seen at {here}:{port}")  # noqa: B023
                # At port 80 the gateway may answer there, for another test's Ingress.
                self.assertIn(fetch(elsewhere, port, *status), ("000", "404", "503"), f"{elsewhere}:{port}")
            for address, code in ((here, "200"), (elsewhere, "503")):
                self.assertEqual(fetch(address, spec["healthCheckNodePort"], *status), code, address)
        given = self.api.get(self.core + "/services/web")["status"]["loadBalancer"]["ingress"]
        self.assertEqual({each["ip"] for each in given}, set(self.agent.host.addresses))

    def check_streams(self):
        """Probes, logs and port-forward find a pod on the other machine, and it finds the API by name."""
        probes = {"readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 1},
                  "livenessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1}}
        self.start("web", ["sh", "-c", "echo begun; " + WEB[2]], self.agent.host, **probes)
        self.assertEqual(self.cluster.mk_kubectl("-n", self.space, "logs", "web").stdout, "begun\n")
        command = [fixture.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig, "-n", self.space, "port-forward", "web"]
        with subprocess.Popen([*command, ":8080"], stdout=subprocess.PIPE, text=True) as forward:
            port = re.search(r"127\.0\.0\.1:(\d+) ->", forward.stdout.readline())[1]
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=10) as answer:
                self.assertEqual(answer.read(), b"hello\n")
            forward.kill()
        told = self.shell("web", "nslookup kubernetes.default.svc.cluster.local; nc -w 2 kubernetes.default 443 </dev/null "
                                 "&& echo open")
        api = self.api.get("/api/v1/namespaces/default/services/kubernetes")["spec"]
        self.assertEqual(api["ipFamilies"], ["IPv" + self.families[0]])
        self.assertIn(api["clusterIP"], told)
        self.assertIn("open\n", told)
        self.assertIn(api["clusterIP"], self.cluster.mk_kubectl("get", "service", "kubernetes").stdout)
        self.assertEqual(self.cluster.pod(self.space, "web")["status"]["containerStatuses"][0]["restartCount"], 0)

    def check_names(self):
        web = self.start("web", WEB, self.agent.host)
        self.start("other", WAIT, self.cluster.host)
        front = self.service("front", ipFamilyPolicy="PreferDualStack")["clusterIPs"]
        self.service("pods", clusterIP="None", ipFamilyPolicy="PreferDualStack")
        self.assertIn("nameserver " + ("fd43::a" if self.families[0] == "6" else "10.43.0.10"),
                      self.shell("other", "cat /etc/resolv.conf"))
        servers = [each.split()[1] for each in self.shell("other", "cat /etc/resolv.conf").splitlines()
                   if each.startswith("nameserver")]
        self.assertEqual(len(servers), len(self.families))
        for server in servers:
            for name, addresses in (("front", front), ("pods", web)):
                def found():
                    text = self.shell("other", f"nslookup {name}.{self.space}.svc.cluster.local {server}")  # noqa: B023
                    return all(each in text for each in addresses)  # noqa: B023
                eventually(found, 20, f"{name} at {server}")
            for address in front:
                self.assertIn(f"front.{self.space}.svc.cluster.local", self.shell("other", f"nslookup {address} {server}"))

    def check_policies(self):
        addresses = self.start("web", WEB, self.agent.host)
        for name, host in (("far", self.cluster.host), ("near", self.agent.host)):
            self.start(name, WAIT, host)
        self.api.create(f"/apis/networking.k8s.io/v1/namespaces/{self.space}/networkpolicies", {
            "metadata": {"name": "closed"}, "spec": {"podSelector": {"matchLabels": {"app": "web"}}, "ingress": [
                {"from": [{"podSelector": {"matchLabels": {"app": "far"}}}]}]}})
        for address in addresses:
            eventually(lambda: not self.reaches("near", address, 8080), 20, f"{address} to be closed")  # noqa: B023
            self.assertTrue(self.reaches("far", address, 8080), address)
        # IPv6 gives cards addresses of their own, by which pods would reach each other past all rules.
        self.assertNotIn("fe80", self.shell("web", "ip -6 addr show dev eth0"))

    def check_ways(self):
        """Ports of the node lead in, and pods go out under its address."""
        self.start("web", WEB, self.agent.host, ports=[{"containerPort": 8080, "hostPort": 8085}])
        visitor = fixture.lab.host("visitor")
        self.addCleanup(visitor.end)
        log = os.path.join(visitor.folder, "visits")
        listen = ("import socket; s = socket.create_server(('::', 9000), family=socket.AF_INET6, dualstack_ipv6=True)\n"
                  "while True: print(s.accept()[1][0], flush=True)")
        visitor.start(log, "python3", "-c", listen)
        for own, family in zip(self.agent.host.addresses, self.families):
            eventually(lambda: self.answers(visitor, own, 8085), 20, f"{own}:8085")  # noqa: B023
            there = visitor.address6 if family == "6" else visitor.address

            def known():
                self.shell("web", f"echo x | nc -w 2 {there} 9000")  # noqa: B023
                with open(log, encoding="ascii") as opened:
                    return any(line.endswith(own) for line in opened.read().splitlines())  # noqa: B023
            eventually(known, 20, f"a visit from {own}")

    def check_ingress(self):
        self.start("web", WEB, self.agent.host)
        self.service("web", ipFamilies=["IPv6"])
        self.api.create(f"/apis/networking.k8s.io/v1/namespaces/{self.space}/ingresses", {
            "metadata": {"name": "web"}, "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}}})
        for address in self.cluster.host.addresses:
            eventually(lambda: self.answers(self.agent.host, address, 80), 30, f"the Ingress at {address}")  # noqa: B023
        path = f"/apis/networking.k8s.io/v1/namespaces/{self.space}/ingresses/web"
        given = lambda: [each["ip"] for each in self.api.get(path)["status"]["loadBalancer"].get("ingress", [])]  # noqa: E731
        eventually(lambda: given() == self.cluster.host.addresses, 20, "its addresses")


class DualStack(Nodes):
    families = "46"

    def test_pods_see_who_asks(self):
        self.check_clients()

    def test_pods_have_an_address_of_each_family(self):
        self.check_pods()

    def test_services_are_reached_by_both(self):
        self.check_services()
        plain = self.service("plain")
        self.assertEqual((plain["ipFamilies"], plain["ipFamilyPolicy"]), (["IPv4"], "SingleStack"))

    def test_names_lead_to_both_and_back(self):
        self.check_names()

    def test_policies_close_both(self):
        self.check_policies()

    def test_ways_in_and_out(self):
        self.check_ways()

    def test_an_ingress_answers_both(self):
        self.check_ingress()

    def test_the_machine_still_listens_to_its_routers(self):
        settings = "/proc/sys/net/ipv6/conf/"
        said = self.cluster.host.run("cat", *(settings + each for each in
                                              ("all/forwarding", "eth0/accept_ra", "vethmk-node/accept_ra"))).stdout
        self.assertEqual(said.split(), ["2", "2", "0"])

    def test_the_tools_for_machines_and_clusters_know_ipv6(self):
        words = [fixture.lab.mk, "check", "--data-dir", self.agent.host.folder + "/check", "--root-cgroup",
                 self.agent.host.cgroup, "--config", "/dev/null", *ranges(PODS, SERVICES)]
        told = self.agent.host.run(*words, check=False).stdout
        self.assertIn("IPv6 rules      all rule types that Services use are supported\n", told)
        self.assertIn(f"address will be {' and '.join(self.agent.host.addresses)}\n", told)
        doctor = [fixture.lab.mk, "doctor", "--kubeconfig", self.cluster.kubeconfig]
        eventually(lambda: self.cluster.host.run(*doctor, "--network", check=False).returncode == 0, 30, "a healthy cluster")


class Ipv6First(Nodes):
    """The order of the ranges says which family has whatever asks for none."""

    families = "64"

    def test_pods_have_ipv6_first(self):
        self.check_pods()

    def test_services_have_ipv6_unless_they_ask(self):
        self.check_services()
        plain = self.service("plain")
        self.assertEqual((plain["ipFamilies"], plain["ipFamilyPolicy"]), (["IPv6"], "SingleStack"))
        old = self.service("old", ipFamilies=["IPv4"])
        self.assertEqual((old["ipFamilies"], is_v6(old["clusterIP"])), (["IPv4"], False))

    def test_names(self):
        self.check_names()

    def test_streams_and_probes(self):
        self.check_streams()

    def test_pods_see_who_asks(self):
        self.check_clients()

    def test_policies(self):
        self.check_policies()

    def test_ways_in_and_out(self):
        self.check_ways()

    def test_an_ingress(self):
        self.check_ingress()


class OnlyIpv6(Nodes):
    families = "6"

    def test_streams_and_probes(self):
        self.check_streams()

    def test_pods_see_who_asks(self):
        self.check_clients()

    def test_pods_have_ipv6_alone(self):
        self.check_pods()

    def test_services(self):
        self.check_services()

    def test_names(self):
        self.check_names()

    def test_policies(self):
        self.check_policies()

    def test_ways_in_and_out(self):
        self.check_ways()

    def test_an_ingress(self):
        self.check_ingress()

    def test_the_kubeconfig_of_the_machine_works_and_pods_reach_the_api(self):
        done = self.cluster.host.run(fixture.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig + ".local", "get",
                                     "service", "kubernetes", "-o", "json")
        address = json.loads(done.stdout)["spec"]["clusterIP"]
        self.assertEqual(address, "fd43::1")
        for host in (self.cluster.host, self.agent.host):
            self.start("asks-" + host.name, WAIT, host)
            answer = self.shell("asks-" + host.name, f"nc -w 2 {address} 443 </dev/null && echo open")
            self.assertEqual(answer, "open\n")


class Servers(unittest.TestCase):
    def test_servers_find_each_other_by_ipv6(self):
        first = Cluster(fixture.lab, "one", agent=False, flags=ranges(PODS[1:], SERVICES[1:]), families="6").start()
        self.addCleanup(first.host.end)
        second = join(first, "two")
        self.addCleanup(second.host.end)
        second.start()
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        slices = second.api.get("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes")
        addresses = {address for each in slices["endpoints"] for address in each["addresses"]}
        self.assertEqual((slices["addressType"], addresses), ("IPv6", {first.host.address, second.host.address}))


class SecondRange(unittest.TestCase):
    """A cluster that was made with IPv4 alone."""

    def test_a_cluster_gets_ipv6_by_its_flags(self):
        cluster = Cluster(fixture.lab, "older").start().with_node()
        self.addCleanup(cluster.host.end)
        agent = cluster.join("beside")
        self.addCleanup(agent.host.end)
        space = cluster.namespace()
        pods = f"/api/v1/namespaces/{space}/pods"

        def start(name, host):
            cluster.api.create(pods, pod(name, WEB, spec={"nodeName": host.name}))
            eventually(lambda: must_be_ready(cluster.pod(space, name)), 40, f"pod {name}")
            return [each["ip"] for each in cluster.pod(space, name)["status"]["podIPs"]]

        old = start("old", agent.host)
        self.assertEqual(len(old), 1)
        # The agent starts before its Node has the second range, as it may on a busy server.
        admission = "/apis/admissionregistration.k8s.io/v1/"
        rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["nodes"]}
        late = f"object.metadata.name != '{agent.host.name}' || size(object.spec.podCIDRs) < 2"
        cluster.api.create(admission + "validatingadmissionpolicies", {"metadata": {"name": "late"}, "spec": {
            "matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": late}]}})
        cluster.api.create(admission + "validatingadmissionpolicybindings", {"metadata": {"name": "late"}, "spec": {
            "policyName": "late", "validationActions": ["Deny"]}})
        cluster.stop()
        cluster.families, cluster.flags = "46", list(ranges(PODS, SERVICES))
        for host in (cluster.host, agent.host):
            host.keep("46")
        cluster.start()
        agent.process.stop()
        agent.start()

        def node_ranges(host):
            return cluster.api.get(f"/api/v1/nodes/{host.name}")["spec"]["podCIDRs"]

        eventually(lambda: tail(agent.log, 1000).count("node started") == 2, 30, "the agent's second start")
        self.assertIn(agent.host.address6, tail(agent.log, 1000).rpartition("node started")[2])
        self.assertEqual(len(node_ranges(agent.host)), 1)
        cluster.api.delete(admission + "validatingadmissionpolicybindings/late")
        for host in (cluster.host, agent.host):
            eventually(lambda: len(node_ranges(host)) == 2, 30, "the second range")  # noqa: B023
            cluster.wait_ready(host.name)
        self.assertEqual([each["ip"] for each in cluster.pod(space, "old")["status"]["podIPs"]], old)
        tries = itertools.count()
        eventually(lambda: len(start(f"new{next(tries)}", agent.host)) == 2, 60, "a new pod with both")
        eventually(lambda: len(start(f"near{next(tries)}", cluster.host)) == 2, 60, "one on the server with both")
        new = cluster.pods(space)
        both = next(each for each in new if each["metadata"]["name"].startswith("near"))
        address = both["status"]["podIPs"][1]["ip"]
        asks = next(each["metadata"]["name"] for each in new
                    if each["metadata"]["name"].startswith("new") and len(each["status"]["podIPs"]) == 2)
        words = f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 3 {address} 8080"
        eventually(lambda: "hello" in cluster.exec(space, asks, "sh", "-c", words, check=False).stdout, 20, address)
        ranges_now = cluster.api.get("/apis/networking.k8s.io/v1/servicecidrs/kubernetes")["spec"]["cidrs"]
        self.assertEqual(ranges_now, SERVICES)
        # In the other order it would be another cluster.
        cluster.stop()
        cluster.flags = list(ranges(PODS[::-1], SERVICES[::-1]))
        cluster.host.keep("64")
        cluster.begin()
        eventually(lambda: not cluster.server.running(), 30, "the refusal")
        with open(cluster.log, encoding="utf-8") as log:
            self.assertIn(f'--service-cidr is "{",".join(SERVICES[::-1])}", not "{",".join(SERVICES)}"', log.read())


class Refusals(unittest.TestCase):
    def test_what_cannot_work_is_refused_with_a_sentence(self):
        host = fixture.lab.host("refused")
        self.addCleanup(host.end)
        for flags, said in (
                (("--cluster-cidr", "10.42.0.0/16,fd42::/56"), "ranges of the same families"),
                (ranges(["fd42::/96"], SERVICES[1:]), "cannot be divided into node ranges"),
                ((*ranges(PODS, SERVICES), "--node-ip", "fd99::99"), "has no IPv4 address"),
                ((*ranges(PODS, SERVICES), "--cluster-dns", "fd99::a,x"), "--cluster-dns x")):
            done = host.run(fixture.lab.mk, "server", "--data-dir", os.path.join(host.folder, "data"), "--root-cgroup",
                            host.cgroup, "--config", "/dev/null", "--https-listen-port",
                            str(PORT), *flags, check=False)
            self.assertEqual(done.returncode, 1, done.stderr)
            self.assertIn(said, done.stdout + done.stderr)
