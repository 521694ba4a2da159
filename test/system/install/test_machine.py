"""Machines as people have them: mount options, links, firewalls, cables, missing programs. A node says what is wrong
with its machine, goes on when that is mended, and puts back what other programs take away."""

import os
import pathlib
import shutil
import sys
import unittest

from clock import Clock
from lab import fixture, old_kernel
from lab.cluster import Cluster, is_ready
from lab.fixture import CONTROLLERS, for_machines, pod
from lab.wait import eventually

FETCH = "printf 'GET /index.html HTTP/1.0\\r\\n\\r\\n' | nc -w 3 $0 $1"
WEB = ["sh", "-c", "echo found > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
# NAME SERVER PORT: asks for the name's address over UDP.
ASK = """
import socket, sys
name = b"".join(bytes([len(part)]) + part.encode() for part in sys.argv[1].split(".")) + bytes(1)
asking = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
asking.settimeout(2)
try:
    asking.connect((sys.argv[2], int(sys.argv[3])))
    asking.send(bytes([0, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]) + name + bytes([0, 1, 0, 1]))
    print("answered" if asking.recv(512)[:2] == bytes([0, 7]) else "nonsense")
except OSError:
    print("silent")
"""


class OnOneMachine(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "machine").with_clock()
        self.hurry = self.cluster.clock.hurry
        self.host = self.cluster.host
        self.addCleanup(self.host.end)

    def start(self, *flags):
        self.cluster.flags += flags
        self.cluster.start().with_node()
        self.namespace = self.cluster.namespace()
        self.path = f"/api/v1/namespaces/{self.namespace}"

    def run_pod(self, name, command=None, **more):
        self.cluster.api.create(self.path + "/pods", pod(name, command, **more))
        return eventually(lambda: is_ready(now := self.cluster.pod(self.namespace, name)) and now, 40, f"pod {name}")

    def serve(self):
        """A Service "web" of one pod, and a pod "client" beside it."""
        self.run_pod("web", WEB, ports=[{"containerPort": 8080, "hostPort": 8081}])
        self.run_pod("client")
        service = {"metadata": {"name": "web"}, "spec": {"selector": {"app": "web"},
                                                         "ports": [{"port": 80, "targetPort": 8080}]}}
        return self.cluster.api.create(self.path + "/services", service)["spec"]["clusterIP"]

    def fetched(self, address, port=80):
        done = self.cluster.exec(self.namespace, "client", "sh", "-c", FETCH, address, str(port), check=False)
        return done.stdout.endswith("found\n")

    def ready_condition(self):
        status = self.cluster.api.get("/api/v1/nodes/" + self.host.name)["status"]
        return next(each for each in status["conditions"] if each["type"] == "Ready")

    def wait_not_ready(self, words):
        def told():
            now = self.ready_condition()
            return now["status"] == "False" and words in now["message"] and now

        self.assertEqual(eventually(told, 30, words)["reason"], "KubeletNotReady")
        self.assertIn(words, self.cluster.wait_finding("NotReady")["what"])


class TestMachine(OnOneMachine):
    def test_run_directory_mounted_noexec(self):
        run = os.path.join(self.cluster.data, "agent", "run")
        os.makedirs(run)
        self.host.run("mount", "-t", "tmpfs", "-o", "noexec,nosuid,nodev", "run", run)
        self.start()
        self.run_pod("web")

    def test_kernel_without_the_system_calls_of_linux_5(self):
        words = self.cluster.server_words()
        self.cluster.server_words = lambda: [sys.executable, old_kernel.__file__, *words]
        self.start()
        folder = os.path.join(self.host.folder, "volume")
        os.makedirs(folder)
        os.symlink("/etc", os.path.join(folder, "out"))
        spec = {"shareProcessNamespace": True, "volumes": [{"name": "data", "hostPath": {"path": folder}}]}
        self.run_pod("writer", spec=spec, volumeMounts=[{"name": "data", "mountPath": "/mine", "subPath": "of/anna"}],
                     securityContext={"capabilities": {"add": ["SYS_PTRACE"]}})
        said = self.cluster.exec(self.namespace, "writer", "sh", "-c", "touch /mine/file; cat /proc/1/comm; ls /proc/1/fd")
        self.assertEqual(said.stdout, "pause\n")  # which holds nothing of the node open
        self.assertEqual(os.listdir(os.path.join(folder, "of/anna")), ["file"])
        self.cluster.api.create(self.path + "/pods", pod("thief", spec=spec, volumeMounts=[
            {"name": "data", "mountPath": "/etc-of-the-node", "subPath": "out"}]))
        eventually(lambda: "points outside the volume" in str(self.cluster.pod(self.namespace, "thief")), 20, "the refusal")

    def test_data_directory_behind_a_link(self):
        disk = os.path.join(self.host.folder, "disk")
        os.makedirs(disk)
        os.symlink(disk, self.cluster.data)
        self.cluster.data += "//"
        self.start()
        self.run_pod("web")
        self.cluster.api.delete(self.path + "/pods/web")
        eventually(lambda: self.cluster.api.request("GET", self.path + "/pods/web").status == 404, 30, "the pod's end")

    def test_data_directory_on_an_overlay(self):
        layers = {name: os.path.join(self.host.folder, name) for name in ("lower", "upper", "work", "data")}
        for folder in layers.values():
            os.makedirs(folder)
        options = f"lowerdir={layers['lower']},upperdir={layers['upper']},workdir={layers['work']}"
        self.host.run("mount", "-t", "overlay", "-o", options, "root", self.cluster.data)
        self.cluster.start()
        self.wait_not_ready("is on an overlay file system itself")

    def test_a_missing_program_is_named_and_its_arrival_noticed(self):
        self.host.hide("runc", "crun")
        self.cluster.start()
        self.wait_not_ready("runc is not installed")
        self.cluster.wait_diagnosis("NotReady.*runc is not installed")
        self.host.run("umount", os.path.realpath(shutil.which("runc")))
        self.hurry(lambda: self.cluster.is_ready(self.host.name), 60, "the node")
        self.assertTrue(self.cluster.server.running())

    def test_unknown_kubelet_argument_leaves_the_api_alone(self):
        self.cluster.flags += ["--kubelet-arg", "no-such-flag=1"]
        self.cluster.start()
        self.wait_not_ready("no-such-flag")

    def test_kubelet_arguments(self):
        self.start(*(word for argument in ("max-pods=50", "system-reserved=cpu=100m,memory=100Mi", "kube-reserved=cpu=200m",
                                           "container-log-max-size=64Ki", "container-log-max-files=2",
                                           "fail-swap-on=false", "registry-qps=10", "node-status-update-frequency=5s")
                     for word in ("--kubelet-arg", argument)))
        status = self.cluster.api.get("/api/v1/nodes/" + self.host.name)["status"]
        capacity, allocatable = status["capacity"], status["allocatable"]
        self.assertEqual(allocatable["pods"], "50")
        self.assertEqual(thousandths(capacity["cpu"]) - thousandths(allocatable["cpu"]), 300)
        self.assertEqual(int(capacity["memory"][:-2]) - int(allocatable["memory"][:-2]), 100 * 1024)
        with open(self.cluster.log, encoding="utf-8") as log:
            self.assertIn("kubelet-arg registry-qps has no effect", log.read())
        self.run_pod("talker", ["sh", "-c", "yes mk | head -c 60000; echo the end; sleep 1000"])
        logs = os.path.join(self.cluster.data, "agent", "log", "pods")

        def written():
            """Files are renamed and deleted until the last line is there; a look that misses one is taken again."""
            files = [path.read_bytes() for path in pathlib.Path(logs).glob("*/*/*")]
            return len(files) == 2 and any(b"the end" in each for each in files) and files

        files = eventually(written, 20, "two files of the log, and its last line")
        self.assertLess(max(map(len, files)), 80 * 1024)

    @for_machines(os.path.isdir("/sys/fs/cgroup/memory"), CONTROLLERS)
    def test_limits_without_the_memory_controller(self):
        self.host.run("umount", "/sys/fs/cgroup/memory")
        self.start()
        self.run_pod("web", resources={"limits": {"memory": "64Mi"}})
        conditions = self.cluster.api.get("/api/v1/nodes/" + self.host.name)["status"]["conditions"]
        told = next(each for each in conditions if each["type"] == "LimitsIgnored")
        self.assertEqual(told["status"], "True")
        self.assertIn("cgroup_enable=memory", told["message"])
        self.assertIn("cgroup_enable=memory", self.cluster.wait_finding("LimitsIgnored")["what"])
        metrics = f"/apis/metrics.k8s.io/v1beta1/namespaces/{self.namespace}/pods"
        [measured] = self.hurry(lambda: self.cluster.api.get(metrics)["items"], 40, "the pod's metrics")
        self.assertEqual(list(measured["containers"][0]["usage"]), ["cpu"])


class TestFirewall(OnOneMachine):
    def test_rules_devices_and_routes_come_back(self):
        self.start()
        address = self.serve()
        everything = [lambda: self.fetched(address), lambda: self.fetched(self.host.address, 8081)]
        for works in everything:
            eventually(works, 20, "the Service and the host port at first")
        # Nobody looks whether they are gone: mk may be as quick as that.
        self.host.run("sh", "-ec", "iptables -F; iptables -t nat -F; iptables -X; iptables -t nat -X")
        for works in everything:
            self.hurry(works, 40, "the Service and the host port again")
        self.hurry(lambda: "MASQUERADE" in self.host.run("iptables", "-t", "nat", "-S", "MK-POSTROUTING").stdout, 40,
                   "the pods' way out")
        self.host.run("ip", "link", "del", "mkvx.1")
        self.host.run("ip", "route", "del", "10.43.0.0/16")
        self.hurry(lambda: "10.43.0.0/16" in self.host.run("ip", "route").stdout, 30, "the route to Services")
        self.hurry(lambda: self.host.run("ip", "link", "show", "mkvx.1", check=False).returncode == 0, 30, "the VXLAN")
        self.assertEqual(self.cluster.doctor("--network"), [])

    def test_firewall_that_refuses(self):
        self.host.run("sh", "-ec", """
            iptables -A INPUT -i lo -j ACCEPT
            iptables -A INPUT -p tcp -m multiport --dports 22,6443 -s 10.99.0.0/24 -j ACCEPT
            iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
            iptables -A INPUT -j REJECT
            iptables -A FORWARD -j REJECT""")
        self.start()
        address = self.serve()
        eventually(lambda: self.fetched(address), 20, "the Service by address")
        eventually(lambda: self.fetched("web"), 20, "the Service by name")
        pod_ip = self.cluster.pod(self.namespace, "web")["status"]["podIP"]
        self.assertTrue(self.fetched(pod_ip, 8080))
        self.assertEqual(self.cluster.exec(self.namespace, "client", "nc", "-w", "3", "10.43.0.1", "443", check=False,
                                           stdin="\n").returncode, 0)
        self.assertEqual(self.cluster.doctor("--network"), [])
        # What was not published stays closed to the network around.
        neighbour = fixture.lab.host("neighbour")
        self.addCleanup(neighbour.end)
        neighbour.run("ip", "route", "add", pod_ip, "via", self.host.address)
        fetch = lambda *where: neighbour.run("busybox", "sh", "-c", FETCH, *where, check=False).stdout  # noqa: E731
        self.assertEqual(fetch(pod_ip, "8080"), "")
        self.assertEqual(fetch(self.host.address, "8081"), "")
        self.host.run("iptables", "-I", "INPUT", "-p", "tcp", "--dport", "8081", "-j", "ACCEPT")
        self.assertIn("found\n", fetch(self.host.address, "8081"))


class TestAddress(OnOneMachine):
    def watch(self):
        """A pod that tells by files what it reaches: without its address the node is out of reach for exec and logs."""
        told = os.path.join(self.host.folder, "told")
        os.makedirs(told)
        look = """
            while sleep 0.2; do
              nslookup kubernetes.default.svc.cluster.local | grep -q 'Address.*10[.]43[.]0[.]1$' && echo > /told/names
              nc -w 2 10.43.0.1 443 </dev/null && echo > /told/api
            done"""
        self.run_pod("client", ["sh", "-c", look], volumeMounts=[{"name": "told", "mountPath": "/told"}],
                     spec={"volumes": [{"name": "told", "hostPath": {"path": told}}]})
        return [os.path.join(told, name) for name in ("names", "api")]

    def check(self, files, when):
        for path in files:
            if os.path.exists(path):
                os.remove(path)
            eventually(lambda path=path: os.path.exists(path), 10, f"{os.path.basename(path)} {when}")

    def kubectl(self, *words):
        """On the machine itself."""
        return self.host.run(fixture.lab.mk, "kubectl", "--kubeconfig", self.cluster.kubeconfig + ".local", *words).stdout

    def test_pods_reach_dns_and_api_without_a_cable(self):
        self.cluster.choose_address = False
        self.start()
        files = self.watch()
        self.check(files, "at first")
        self.host.run("ip", "addr", "flush", "dev", "eth0")
        self.host.run("ip", "link", "set", "eth0", "down")
        self.check(files, "without the node's address")
        run = lambda: self.kubectl("-n", self.namespace, "exec", "client", "--", "echo", "there") == "there\n"  # noqa: E731
        self.hurry(run, 30, "exec without a cable")
        self.host.run("ip", "link", "set", "eth0", "up")
        self.host.run("ip", "addr", "add", self.host.address + "/24", "dev", "eth0")
        self.hurry(lambda: self.host.address not in self.host.run("ip", "addr", "show", "dev", "lo").stdout, 30,
                   "the loopback as it was")
        eventually(lambda: self.cluster.exec(self.namespace, "client", "true").returncode == 0, 10, "exec from outside")

    def test_dns_answers_no_neighbours(self):
        self.start()
        neighbour = fixture.lab.host("neighbour")
        self.addCleanup(neighbour.end)
        neighbour.run("ip", "route", "add", "10.43.0.0/16", "via", self.host.address)
        question = [sys.executable, "-c", ASK, "kubernetes.default.svc.cluster.local"]
        self.assertEqual(self.host.run(*question, "10.43.0.10", "53").stdout, "answered\n")
        for server, port in ((self.host.address, 10053), ("10.43.0.10", 53)):
            self.assertEqual(neighbour.run(*question, server, str(port)).stdout, "silent\n")

    def test_another_address_by_dhcp(self):
        self.cluster.choose_address = False
        self.start()
        files = self.watch()
        self.check(files, "at first")
        before = self.cluster.pod(self.namespace, "client")["status"]["containerStatuses"][0]["containerID"]

        def move(new):
            self.host.run("ip", "addr", "flush", "dev", "eth0")
            self.host.run("ip", "addr", "add", new + "/24", "dev", "eth0")
            return lambda: new in self.kubectl("get", "nodes", "-o", "jsonpath={.items[0].status.addresses[0].address}")

        self.hurry(move(fixture.lab.NETWORK + ".201"), 40, "its new address in a network without a router")
        moved = move(fixture.lab.NETWORK + ".200")
        self.host.run("ip", "route", "add", "default", "via", fixture.lab.NETWORK + ".1")
        self.check(files, "with another address")
        self.hurry(moved, 40, "the node's new address")
        eventually(lambda: self.kubectl("-n", self.namespace, "exec", "client", "--", "echo", "there") == "there\n", 20, "exec")
        self.check(files, "after the node has moved")
        state = self.kubectl("-n", self.namespace, "get", "pod", "client", "-o",
                             "jsonpath={.status.containerStatuses[0].containerID}")
        self.assertEqual(state, before)


class TestLateNetwork(unittest.TestCase):
    def test_the_node_gets_its_address_when_the_router_is_up(self):
        host, mk = fixture.lab.host("early"), fixture.lab.mk
        self.addCleanup(host.end)
        host.run("ip", "addr", "flush", "dev", "eth0")
        kubeconfig, clock = host.folder + "/kubeconfig", Clock(host.folder)
        host.start(host.folder + "/mk.log", mk, "server", "--data-dir", host.folder + "/data", "--config", "/dev/null",
                   "--root-cgroup", host.cgroup, "--write-kubeconfig", kubeconfig,
                   "--resolv-conf", fixture.lab.resolv_conf, environment=clock.environment())

        def nodes():
            return host.run(mk, "kubectl", "--kubeconfig", kubeconfig, "get", "nodes", "-o", "wide").stdout.split()

        eventually(lambda: "Ready" in nodes() and "10.43.0.1" in nodes(), 60, "the node without a network")
        host.run("ip", "addr", "add", host.address + "/24", "dev", "eth0")
        host.run("ip", "route", "add", "default", "via", fixture.lab.NETWORK + ".1")
        clock.hurry(lambda: "Ready" in nodes() and host.address in nodes(), 40, "its address")


def thousandths(cpu):
    return int(cpu[:-1]) if cpu.endswith("m") else 1000 * int(cpu)
