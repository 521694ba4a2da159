"""The garbage collector and the deletion of namespaces, for the objects of an aggregated API server in this process."""

import http.server
import json
import threading
import unittest
import urllib.parse

from lab import fixture
from lab.cluster import Cluster
from lab.https import HttpsServer
from lab.wait import eventually, stays

GROUP = "zoo.example.com"
ROOT = f"/apis/{GROUP}/v1"
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
RESOURCES = {"kind": "APIResourceList", "groupVersion": GROUP + "/v1", "resources": [
    {"name": "birds", "namespaced": True, "kind": "Bird", "verbs": ["get", "list", "watch", "delete", "update"]}]}


class Birds(http.server.BaseHTTPRequestHandler):
    """Every watch ends at once, so its client sees changes by listing again."""

    protocol_version = "HTTP/1.1"
    lock, objects, users = threading.Lock(), {}, set()

    def log_message(self, *_):
        pass

    def answer(self, document, status=200):
        body = b"" if document is None else json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        parts = url.path.removeprefix(ROOT).split("/")[1:]
        with self.lock:
            if url.path == ROOT:
                return self.answer(RESOURCES)
            if "watch=" in url.query:
                return self.answer(None)
            if parts[-1] == "birds":
                items = [each for (space, _), each in self.objects.items() if len(parts) == 1 or space == parts[1]]
                return self.answer({"kind": "BirdList", "metadata": {"resourceVersion": "1"}, "items": items})
            key = tuple(parts[1::2])
            if key not in self.objects:
                return self.answer({"kind": "Status", "reason": "NotFound", "code": 404}, 404)
            if self.command == "PUT":
                self.objects[key] = json.loads(sent)
            if self.command == "DELETE":
                self.users.add(self.headers["X-Remote-User"].rpartition(":")[2])
                return self.answer(self.objects.pop(key))
            return self.answer(self.objects[key])

    do_PUT = do_DELETE = do_GET


def owned_by(owner):
    return [{**{key: owner[key] for key in ("apiVersion", "kind")}, **{key: owner["metadata"][key] for key in ("name", "uid")}}]


class AggregatedObjects(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "zoo", agent=False).start()
        cls.addClassCleanup(cls.cluster.host.end)
        server = HttpsServer(fixture.lab.NETWORK + ".1", Birds)
        cls.addClassCleanup(server.close)
        cls.api = cls.cluster.api
        address, port = server.server_address
        cls.api.create("/api/v1/namespaces/default/services", {"metadata": {"name": "birds"}, "spec": {"ports": [{"port": 443}]}})
        cls.api.create("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
            "metadata": {"name": "birds", "labels": {"kubernetes.io/service-name": "birds"}}, "addressType": "IPv4",
            "ports": [{"name": "", "port": port}], "endpoints": [{"addresses": [address], "conditions": {"ready": True}}]})

    def setUp(self):
        self.namespace = self.cluster.namespace()
        self.space = "/api/v1/namespaces/" + self.namespace
        self.register(GROUP, "birds")

    def register(self, group, service):
        self.addCleanup(self.api.request, "DELETE", f"{API_SERVICES}/v1.{group}")
        self.api.create(API_SERVICES, {"metadata": {"name": "v1." + group}, "spec": {
            "group": group, "version": "v1", "groupPriorityMinimum": 1000, "versionPriority": 10,
            "insecureSkipTLSVerify": True, "service": {"name": service, "namespace": "default"}}})

    def bird(self, name, **metadata):
        made = {"apiVersion": GROUP + "/v1", "kind": "Bird",
                "metadata": {"name": name, "namespace": self.namespace, "uid": self.namespace + name, **metadata}}
        with Birds.lock:
            Birds.objects[self.namespace, name] = made
        return made

    def has_bird(self, name):
        return (self.namespace, name) in Birds.objects

    def config_map(self, name, **metadata):
        return self.api.create(self.space + "/configmaps", {"metadata": {"name": name, **metadata}})

    def exists(self, path):
        return self.api.request("GET", path).status == 200

    def test_dependents_go_with_their_owners_in_both_directions(self):
        self.config_map("nest", ownerReferences=owned_by(self.bird("owl")))
        self.bird("chick", ownerReferences=owned_by(self.config_map("cage")))
        self.api.delete(self.space + "/configmaps/cage")
        eventually(lambda: not self.has_bird("chick"), 20, "the deletion of the bird")
        self.assertIn("generic-garbage-collector", Birds.users)
        self.assertTrue(self.exists(self.space + "/configmaps/nest"))
        self.api.delete(f"{ROOT}/namespaces/{self.namespace}/birds/owl")
        eventually(lambda: not self.exists(self.space + "/configmaps/nest"), 20, "the deletion of the ConfigMap")

    def test_a_dependent_stays_when_the_api_service_of_its_owner_is_deleted(self):
        self.config_map("nest", ownerReferences=owned_by(self.bird("owl")))
        self.bird("stray", ownerReferences=[{"apiVersion": "v1", "kind": "ConfigMap", "name": "none", "uid": "none"}])
        eventually(lambda: not self.has_bird("stray"), 20, "the first list of the garbage collector")
        self.api.delete(f"{API_SERVICES}/v1.{GROUP}")
        stays(lambda: self.exists(self.space + "/configmaps/nest"), 3, "the dependent")

    def test_a_namespace_takes_its_objects_along_and_waits_for_unknown_ones(self):
        self.bird("owl")
        self.register("custom.metrics.k8s.io", "missing")
        self.register("down.example.com", "missing")
        self.api.delete(self.space)
        eventually(lambda: not self.has_bird("owl"), 20, "the deletion of the bird")
        eventually(lambda: "APIService v1.down.example.com" in json.dumps(self.api.get(self.space)["status"]), 20, "the cause")
        self.api.delete(API_SERVICES + "/v1.down.example.com")
        eventually(lambda: not self.exists(self.space), 20, "the deletion of the namespace")
