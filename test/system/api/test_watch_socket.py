"""Watches through a WebSocket, as the fabric8 client and browsers open them. The client is python3-websocket."""

import base64
import json

import cbor2
import websocket

from lab import fixture
from lab.fixture import OnSharedCluster
from lab.wait import eventually


@fixture.unprivileged
class WatchSocket(OnSharedCluster):
    def open(self, query="", credentials=None, accept="application/json", **options):
        context = (credentials or self.api.credentials).context()
        url = f"wss://{self.api.host}:{self.api.port}{self.core}/configmaps?watch=true&labelSelector=watched{query}"
        opened = websocket.create_connection(url, 20, sslopt={"context": context}, header={"Accept": accept},
                                             http_no_proxy=["*"], **options)
        self.addCleanup(opened.close)
        return opened

    def add(self, name):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": name, "labels": {"watched": ""}}, "data": {"a": "\n"}})

    def next_event(self, opened):
        opcode, data = opened.recv_data()
        self.assertEqual(opcode, websocket.ABNF.OPCODE_TEXT)
        event = json.loads(data)
        return event["type"], event["object"]["metadata"]["name"]

    def test_each_event_is_one_message(self):
        self.add("a")
        self.add("b")
        opened = self.open()
        self.api.delete(self.core + "/configmaps/a")
        self.assertEqual([self.next_event(opened) for _ in range(3)], [("ADDED", "a"), ("ADDED", "b"), ("DELETED", "a")])
        opened.send("ignored")
        opened.ping("there")
        self.assertEqual(opened.recv_data(control_frame=True), (websocket.ABNF.OPCODE_PONG, b"there"))

    def test_a_timeout_closes_the_socket_properly(self):
        self.assertEqual(self.open("&timeoutSeconds=1").recv_data(), (websocket.ABNF.OPCODE_CLOSE, (1000).to_bytes(2, "big")))

    def test_binary_events_have_no_length_in_front(self):
        self.add("a")
        opcode, data = self.open(accept="application/vnd.kubernetes.protobuf").recv_data()
        self.assertEqual((opcode, data[:7]), (websocket.ABNF.OPCODE_BINARY, b"\x0a\x05ADDED"))
        opcode, data = self.open(accept="application/cbor").recv_data()
        self.assertEqual((opcode, len(cbor2.loads(data))), (websocket.ABNF.OPCODE_BINARY, 2))

    def test_a_browser_sends_its_token_as_a_subprotocol_and_needs_the_right_to_watch(self):
        self.add("a")
        self.api.create(self.core + "/serviceaccounts", {"metadata": {"name": "viewer"}})
        token = self.api.create(self.core + "/serviceaccounts/viewer/token", {"spec": {}})["status"]["token"]
        encoded = base64.urlsafe_b64encode(token.encode()).decode().rstrip("=")
        protocols = ["base64url.bearer.authorization.k8s.io." + encoded, "base64.binary.k8s.io"]
        nobody = self.api.credentials.nobody()
        for offered, status in (([protocols[0][:-8], protocols[1]], 401), (protocols, 403)):
            with self.assertRaises(websocket.WebSocketBadStatusException) as refused:
                self.open(credentials=nobody, subprotocols=offered)
            self.assertEqual(refused.exception.status_code, status)
        self.api.create(f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.namespace}/rolebindings", {
            "metadata": {"name": "view"}, "subjects": [{"kind": "ServiceAccount", "name": "viewer"}],
            "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}})
        opened = eventually(lambda: self.open(credentials=nobody, subprotocols=protocols))
        self.assertEqual((opened.subprotocol, self.next_event(opened)), ("base64.binary.k8s.io", ("ADDED", "a")))
