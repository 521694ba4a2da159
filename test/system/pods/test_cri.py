"""The socket of runtime.v1: what crictl and other tools of a node's operator see and do."""

import json
import os
import unittest

from lab.cluster import must_be_ready
from lab.fixture import OnSharedCluster, pod
from lab.laboratory import TOOLS
from lab.protobuf import Message, encode
from lab.wait import eventually

try:
    import grpc
except ImportError:
    grpc = None

READY, RUNNING, EXITED = 0, 1, 2
STOPPED_EVENT = 2
# URL INPUT: a program's streams by channel, as JSON. On the host, as the URL is one of its loopback.
STREAM = """
import collections, json, sys, websocket
stream = websocket.create_connection(sys.argv[1].replace("http", "ws", 1), timeout=20, subprotocols=["v5.channel.k8s.io"])
stream.send_binary(b"\\0" + sys.argv[2].encode())
stream.send_binary(b"\\xff\\0")  # the end of the input
said = collections.defaultdict(str)
while frame := stream.recv():
    said[frame[0]] += frame[1:].decode()
print(json.dumps(said))
"""
POD_METADATA = {1: "by-hand", 2: "uid-by-hand", 3: "tools", 4: 0}


@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class Cri(OnSharedCluster):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.socket = "unix:" + os.path.join(cls.cluster.data, "agent", "run", "cri.sock")
        cls.channel = grpc.insecure_channel(cls.socket)
        cls.addClassCleanup(cls.channel.close)

    def call(self, method, fields=None, service="RuntimeService", timeout=60):
        ask = self.channel.unary_unary(f"/runtime.v1.{service}/{method}")
        return Message(ask(encode(fields or {}), timeout=timeout))

    def refusal(self, method, fields):
        with self.assertRaises(grpc.RpcError) as refused:
            self.call(method, fields)
        return refused.exception.code(), refused.exception.details()

    def lines(self, path):
        """Of a log in CRI's format, without time and stream."""
        with open(path, encoding="utf-8") as log:
            return [line.split(" ", 3)[3].strip() for line in log]

    def run_kubernetes_pod(self):
        self.api.create(self.core + "/pods", pod("web", labels={"app": "web"}))
        eventually(lambda: must_be_ready(self.cluster.pod(self.namespace, "web")), 40, "the pod")
        return self.cluster.pod(self.namespace, "web")

    def test_it_shows_the_pods_that_kubernetes_runs(self):
        body = self.run_kubernetes_pod()
        version = self.call("Version")
        self.assertEqual((version.text(2), version.text(4)), ("mk", "v1"))
        conditions = self.call("Status").message(1).messages(1)
        self.assertEqual({each.text(1): each.number(2) for each in conditions}, {"RuntimeReady": 1, "NetworkReady": 1})
        labels = [{1: "io.kubernetes.pod.namespace", 2: self.namespace}]
        [sandbox] = self.call("ListPodSandbox", {1: {3: labels}}).messages(1)
        self.assertEqual((sandbox.message(2).text(1), sandbox.message(2).text(2), sandbox.number(3)),
                         ("web", body["metadata"]["uid"], READY))
        [container] = self.call("ListContainers", {1: {3: sandbox.text(1)}}).messages(1)
        self.assertEqual("mk://" + container.text(1), body["status"]["containerStatuses"][0]["containerID"])
        self.assertEqual((container.message(4).text(1), container.number(6)), (TOOLS, RUNNING))
        status = self.call("ContainerStatus", {1: container.text(1)[:12]}).message(1)
        self.assertEqual(status.map(12)["io.kubernetes.container.name"], "main")
        self.assertTrue(os.path.exists(status.text(15)))
        info = json.loads(self.call("ContainerStatus", {1: container.text(1), 2: 1}).map(2)["info"])
        self.assertIn(body["metadata"]["uid"], self.cluster.host.run("cat", f"/proc/{info['pid']}/cgroup").stdout)
        stats = self.call("ContainerStats", {1: container.text(1)}).message(1)
        self.assertGreater(stats.message(3).message(2).number(1), 0)
        answer = self.call("ExecSync", {1: container.text(1), 2: ["sh", "-c", "echo out; echo err >&2; exit 3"], 3: 10})
        self.assertEqual((answer.text(1), answer.text(2), answer.number(3)), ("out\n", "err\n", 3))
        self.assertEqual(self.refusal("ExecSync", {1: container.text(1), 2: ["sleep", "9"], 3: 1})[0],
                         grpc.StatusCode.DEADLINE_EXCEEDED)
        self.assertEqual(self.refusal("ContainerStatus", {1: "nobody"}), (grpc.StatusCode.NOT_FOUND, "no container nobody"))

    def test_a_sandbox_by_hand_lives_from_run_to_remove(self):
        logs = os.path.join(self.cluster.host.folder, "by-hand")
        config = {1: POD_METADATA, 2: "handmade", 3: logs, 4: {1: "10.0.0.53", 2: "example.com"}, 6: [{1: "who", 2: "me"}]}
        sandbox = self.call("RunPodSandbox", {1: config}).text(1)
        self.addCleanup(self.call, "RemovePodSandbox", {1: sandbox})
        self.assertRegex(self.call("PodSandboxStatus", {1: sandbox}).message(1).message(5).text(1), r"^10\.42\.")
        container = {1: {1: "main"}, 2: {1: TOOLS}, 3: ["sh", "-c"], 11: "main.log", 6: [{1: "WORD", 2: "said"}],
                     4: ["hostname; echo $WORD; cat /etc/resolv.conf; exec sleep 1000"], 15: {2: {3: {2: 1}}}}
        made = self.call("CreateContainer", {1: sandbox, 2: container, 3: config}).text(1)
        events = self.channel.unary_stream("/runtime.v1.RuntimeService/GetContainerEvents")(encode({}), timeout=60)
        self.addCleanup(events.cancel)
        eventually(lambda: self.call("ListContainers", {1: {1: made}}).messages(1)[0].number(6) == 0, 10, "created")
        self.call("StartContainer", {1: made})
        self.assertEqual(self.call("ContainerStatus", {1: made}).message(1).number(3), RUNNING)
        wanted = ["handmade", "said", "nameserver 10.0.0.53", "search example.com"]
        eventually(lambda: self.lines(os.path.join(logs, "main.log")) == wanted, 10, "the log")
        self.call("StopContainer", {1: made, 2: 1})
        # The stream also has the events of other tests' containers on the shared node.
        self.assertIn((made, STOPPED_EVENT), ((event.text(1), event.number(2)) for event in map(Message, events)))
        self.assertEqual(self.call("ContainerStatus", {1: made}).message(1).number(3), EXITED)
        self.call("StopPodSandbox", {1: sandbox})
        self.call("RemovePodSandbox", {1: sandbox})
        self.assertEqual(self.call("ListPodSandbox", {1: {3: [{1: "who", 2: "me"}]}}).messages(1), [])

    def test_images_are_listed_and_found(self):
        names = [name for each in self.call("ListImages", service="ImageService").messages(1) for name in each.texts(2)]
        self.assertIn(TOOLS, names)
        image = self.call("ImageStatus", {1: {1: TOOLS}}, "ImageService").message(1)
        self.assertRegex(image.text(1), "^sha256:")
        self.assertEqual(self.call("ImageStatus", {1: {1: "registry.example/none:v1"}}, "ImageService").messages(1), [])
        [files] = self.call("ImageFsInfo", service="ImageService").messages(1)
        self.assertGreater(files.message(3).number(1), 1 << 20)

    def test_crictl_finds_a_container_reads_its_log_and_streams(self):
        """Its requests in its order: ps -q --label, logs, exec -i, stats."""
        self.run_kubernetes_pod()
        labels = [{1: "io.kubernetes.pod.namespace", 2: self.namespace}]
        [container] = self.call("ListContainers", {1: {4: labels}}).messages(1)
        log = self.call("ContainerStatus", {1: container.text(1)}).message(1).text(15)
        self.assertEqual(self.lines(log), ["started"])
        url = self.call("Exec", {1: container.text(1), 2: ["sh", "-c", "hostname; cat; exit 3"], 4: True, 5: True}).text(1)
        said = json.loads(self.cluster.host.run("/usr/bin/python3", "-c", STREAM, url, "streamed").stdout)
        self.assertEqual(said["1"], "web\nstreamed")
        self.assertEqual(json.loads(said["3"])["details"]["causes"], [{"reason": "ExitCode", "message": "3"}])
        again = self.cluster.host.run("/usr/bin/python3", "-c", STREAM, url, "", check=False)
        self.assertIn("404", again.stderr)  # an address is good for one use
        [stats] = self.call("ListContainerStats", {1: {3: labels}}).messages(1)
        self.assertEqual(stats.message(1).text(1), container.text(1))
