"""The API in CBOR, spoken by Debian's python3-cbor2."""

import json
import unittest

from lab import fixture
from lab.fixture import OnSharedCluster

try:
    import cbor2
except ImportError:
    cbor2 = None

CBOR = "application/cbor"


@fixture.unprivileged
class Cbor(OnSharedCluster):
    @classmethod
    def setUpClass(cls):
        if cbor2 is None:
            raise unittest.SkipTest("needs the package python3-cbor2, which this machine does not have")
        super().setUpClass()

    def speak(self, method, path, body=None, content_type=CBOR, accept=CBOR):
        """Status and what was said; byte strings that are meant as base64 (tag 22) become bytes."""
        sent = None if body is None else cbor2.dumps(body) if not isinstance(body, bytes) else body
        answer = self.api.request(method, path, sent, content_type, headers={"Accept": accept})
        if answer.headers["Content-Type"] != CBOR:
            return answer.status, answer
        self.assertTrue(answer.body.startswith(b"\xd9\xd9\xf7"))
        return answer.status, untagged(cbor2.loads(answer.body))

    def test_objects_are_written_and_read(self):
        path = self.core + "/secrets"
        body = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a", "labels": {"test": "yes"}},
                "data": {"key": cbor2.CBORTag(22, b"\x00\xff")}, "stringData": {"text": b"hello"}}
        status, made = self.speak("POST", path, body)
        self.assertEqual((status, made["data"]), (201, {"key": b"\x00\xff", "text": b"hello"}))
        self.assertEqual(self.api.get(path + "/a")["data"], {"key": "AP8=", "text": "aGVsbG8="})
        made["data"]["key"] = cbor2.CBORTag(22, b"new")
        made["data"]["text"] = "aGVsbG8="
        self.assertEqual(self.speak("PUT", path + "/a", made)[1]["data"]["key"], b"new")
        listed = self.speak("GET", path + "?labelSelector=test%3Dyes")[1]
        self.assertEqual((listed["kind"], listed["items"][0]["data"]["key"]), ("SecretList", b"new"))
        self.assertEqual(self.speak("DELETE", path + "/a", {"propagationPolicy": "Background"})[1]["status"], "Success")

    def test_the_same_document_in_both_forms(self):
        for path in ("/api/v1/nodes", "/apis/rbac.authorization.k8s.io/v1/clusterroles", "/version", "/apis",
                     "/api/v1/namespaces/default/services/kubernetes"):
            with self.subTest(path=path):
                told = self.speak("GET", path)[1]
                wanted = self.api.get(path)
                for each in (told, wanted):
                    each.get("metadata", {}).pop("resourceVersion", None)
                self.assertEqual(told, wanted)

    def test_tables_metadata_and_errors(self):
        for kind, transform in (("Table", "Table"), ("PartialObjectMetadataList", "PartialObjectMetadataList")):
            told = self.speak("GET", "/api/v1/namespaces", accept=f"{CBOR};as={transform};g=meta.k8s.io;v=v1")[1]
            self.assertEqual(told["kind"], kind)
        status, told = self.speak("GET", self.core + "/configmaps/none")
        self.assertEqual((status, told["kind"], told["reason"], told["code"]), (404, "Status", "NotFound", 404))
        answer = self.speak("GET", "/api/v1/namespaces", accept=CBOR + ";q=0.5, application/json;q=0.9")[1]
        self.assertEqual(answer.json["kind"], "NamespaceList")

    def test_a_watch_is_a_sequence(self):
        path = self.core + "/configmaps"
        start = self.api.get(path)["metadata"]["resourceVersion"]
        self.api.create(path, {"metadata": {"name": "a"}, "binaryData": {"b": "AQ=="}})
        self.api.delete(path + "/a")
        connection = self.api.connect(20)
        self.addCleanup(connection.close)
        connection.request("GET", f"{path}?watch=true&timeoutSeconds=1&resourceVersion={start}", headers={"Accept": CBOR})
        answer = connection.getresponse()
        self.assertEqual(answer.headers["Content-Type"], "application/cbor-seq")
        stream = cbor2.CBORDecoder(answer)
        events = [untagged(stream.decode()) for _ in range(2)]
        self.assertEqual([(event["type"], event["object"]["binaryData"]) for event in events],
                         [("ADDED", {"b": b"\x01"}), ("DELETED", {"b": b"\x01"})])

    def test_applies_and_strategic_patches(self):
        one = self.core + "/configmaps/a"
        applied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"k": "1"}}
        status, made = self.speak("PATCH", one + "?fieldManager=test", applied, "application/apply-patch+cbor")
        self.assertEqual((status, made["data"]), (201, {"k": "1"}))
        status, made = self.speak("PATCH", one, {"data": {"l": "2"}}, "application/strategic-merge-patch+cbor")
        self.assertEqual((status, made["data"]), (200, {"k": "1", "l": "2"}))
        self.assertEqual(self.speak("PATCH", one, {"data": {}}, "application/merge-patch+cbor")[0], 415)

    def test_what_the_api_cannot_say_is_refused(self):
        twice = b"\xa2\x61a\x01\x61a\x02"
        for body, told in ((twice, "duplicate key"), (cbor2.dumps({"a": float("nan")}), "NaN"), (b"\xa1", "ends early"),
                           (cbor2.dumps({"a": 1 << 70}), "tag 2"), (cbor2.dumps({1: 2}), "not text"),
                           (cbor2.dumps({"a": cbor2.undefined}), "simple value"), (b"\x81" * 5000, "too deeply")):
            with self.subTest(told=told):
                status, answer = self.speak("POST", self.core + "/configmaps", body)
                self.assertEqual((status, told in answer["message"]), (400, True), answer)
        strict = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b"}, "unknown": 1}
        status, answer = self.speak("POST", self.core + "/configmaps?fieldValidation=Strict", strict)
        self.assertEqual((status, 'unknown field "unknown"' in json.dumps(answer["message"]).replace("\\", "")), (400, True))


def untagged(value):
    if isinstance(value, cbor2.CBORTag):
        return value.value
    if isinstance(value, dict):
        return {key: untagged(each) for key, each in value.items()}
    return [untagged(each) for each in value] if isinstance(value, list) else value
