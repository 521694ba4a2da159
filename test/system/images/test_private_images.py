"""An image that needed a pull secret runs only in pods that have one, whichever node has stored it."""

import base64
import http.server
import json
import os
import threading

from lab import fixture
from lab.client import Client, Credentials
from lab.cluster import Cluster
from lab.fixture import PodsOnSharedCluster, pod
from lab.wait import eventually
from test_registry import PASSWORDS, Handler, Misbehaviour


class Switchable(Handler):
    """The registry of test_registry.py, which a test can take down."""

    behaviour = Misbehaviour()
    down = False
    blob_requests = 0

    def do_GET(self):
        Switchable.blob_requests += "/blobs/" in self.path
        return self.answer(503, b"down") if self.down else super().do_GET()


class PrivateImages(PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        server = http.server.ThreadingHTTPServer((fixture.lab.NETWORK + ".1", 0), Switchable)
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.server_close)
        cls.addClassCleanup(server.shutdown)
        cls.registry = f"{fixture.lab.NETWORK}.1:{server.server_address[1]}"
        cls.cluster = Cluster(fixture.lab, "holder", flags=["--embedded-registry"])
        cls.addClassCleanup(cls.cluster.host.end)
        with open(cls.cluster.registries, "w", encoding="ascii") as out:
            json.dump({"mirrors": {cls.registry: {"endpoint": ["http://" + cls.registry]}}}, out)
        cls.cluster.start().with_node()

    def join(self, name):
        agent = self.cluster.join(name, flags=["--embedded-registry"])
        self.addCleanup(agent.host.end)
        return agent

    def pod_on(self, host, name, image, policy="IfNotPresent", secret=False):
        spec = {"nodeName": host.name, "imagePullSecrets": [{"name": "pull"}] if secret else []}
        return pod(name, image=image, imagePullPolicy=policy, spec=spec)

    def assert_refused(self, body, reasons=("ErrImagePull", "ImagePullBackOff")):
        name = self.create(body)["metadata"]["name"]
        state = lambda: self.read(name)["status"]["containerStatuses"][0]["state"]  # noqa: E731
        eventually(lambda: "running" in state() or state()["waiting"]["reason"] in reasons, 30, f"the pull of pod {name}")
        self.assertNotIn("running", state(), name)
        self.remove(name)

    def test_only_pods_with_the_secret_run_a_stored_private_image(self):
        server, agent = self.cluster.host, self.join("peer").host
        tag, digest = self.registry + "/closed:v1", f"{self.registry}/closed@{Switchable.behaviour.image('closed').digest}"
        auths = {self.registry: {"auth": base64.b64encode(PASSWORDS["closed"].encode()).decode()}}
        self.api.create(self.core + "/secrets", {"metadata": {"name": "pull"}, "type": "kubernetes.io/dockerconfigjson",
                                                 "stringData": {".dockerconfigjson": json.dumps({"auths": auths})}})
        self.start(self.pod_on(server, "owner", tag, secret=True))
        self.assert_refused(self.pod_on(server, "by-tag", tag))
        self.assert_refused(self.pod_on(server, "by-digest", digest, "Always"))
        self.assert_refused(self.pod_on(server, "never", tag, "Never"), ["ErrImageNeverPull"])
        eventually(lambda: tag in json.dumps(self.api.get("/api/v1/nodes/" + server.name)["status"]), 60, "the image's listing")

        Switchable.down = True
        self.start(self.pod_on(server, "offline", tag, secret=True))
        self.assert_refused(self.pod_on(agent, "peer-by-tag", tag))
        self.assert_refused(self.pod_on(agent, "peer-by-digest", digest))

        Switchable.down, before = False, Switchable.blob_requests
        self.start(self.pod_on(agent, "peer-owner", tag, secret=True))
        self.assertEqual(Switchable.blob_requests, before, "the layers should have come from the other node")
        self.assert_refused(self.pod_on(agent, "peer-stored", tag))

        self.api.delete(self.core + "/secrets/pull")
        self.shell("owner", "kill 1", check=False)
        restarted = lambda: self.read("owner")["status"]["containerStatuses"][0]  # noqa: E731
        eventually(lambda: restarted()["restartCount"] == 1 and restarted()["ready"], 30, "a restart without the Secret")

    def test_a_removed_node_gets_no_image_from_a_kubelet(self):
        agent = self.join("removed")
        with open(os.path.join(agent.data, "agent", "membership.json"), encoding="ascii") as opened:
            kept = json.load(opened)
        kubelet = Client(self.cluster.host.address, 10250, Credentials(kept["ca"], kept["clientCertificate"], kept["clientKey"]))
        self.addCleanup(kubelet.close)
        path = "/v2/registry.example/test/tools/manifests/v1"
        self.assertEqual(kubelet.request("GET", path).status, 200)
        self.cluster.host.run(fixture.lab.mk, "node", "remove", agent.host.name, "--data-dir", self.cluster.data)
        eventually(lambda: kubelet.request("GET", path).status == 401, 10, "the kubelet's refusal")
