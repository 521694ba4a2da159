"""The servers that mk talks to: backends, targets of probes and admission webhooks. A path ends in the number of its answer."""

import base64
import http.server
import json
import re
import socketserver
import threading

from generated import values
from lab.https import HttpsServer

JAPANESE, LATIN1 = "日本語のログ".encode(), b"caf\xe9 "


def _response(status, body=b"", headers=b""):
    return b"HTTP/1.1 %s\r\n%sContent-Length: %d\r\nConnection: close\r\n\r\n%s" % (status, headers, len(body), body)


RESPONSES = [
    _response(b"200 OK", b"ok"), _response(b"200 OK", JAPANESE * 9000, b"Content-Type: text/html\r\n"),
    _response(b"500 " + LATIN1, LATIN1 * 3000), _response(b"503 No", b"a" + JAPANESE * 3000), _response(b"401 No", b"\0\x1b[2J"),
    _response(b"200 OK", b"", b"a: " + LATIN1 + b"\r\nSet-Cookie: \r\n"), _response(b"200 OK", b"", b"a: b\r\n" * 3000),
    _response(b"200 OK", b"", b"a: " + b"b" * 70000 + b"\r\n"), _response(b"302 Found", b"", b"Location: /" + LATIN1 + b"\r\n"),
    _response(b"302 Found", b"", b"Location: /answer/9\r\n"), _response(b"302 Found", LATIN1), _response(b"999 "),
    _response(b"204 No", b"a"),
    _response(b"200 OK", b"not gzip", b"Content-Encoding: gzip\r\n"), _response(b"101 Switching", b"", b"Upgrade: a\r\n"),
    b"HTTP/1.1 100 Continue\r\n\r\n" * 50 + _response(b"200 OK"),
    b"HTTP/1.1 200 OK\r\nContent-Length: 9223372036854775807\r\n\r\na",
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\na", b"SSH-2.0-" + LATIN1 + b"\r\n", b"",
]


def _patch(operations):
    patch = operations if isinstance(operations, bytes) else json.dumps(operations).encode()
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(patch).decode()}


REVIEWS = [
    {"allowed": True}, {"allowed": False}, {}, None, {"allowed": "yes"}, {"allowed": True, "uid": "other"},
    {"allowed": False, "status": {"code": 2**31 - 1, "message": "a" + "日本語" * 30000, "reason": "\0"}},
    {"allowed": False, "status": {"code": 200, "message": "caf\udce9",
                                  "details": {"causes": [None, 1], "retryAfterSeconds": -1}}},
    {"allowed": False, "status": {"code": -1, "message": 1}},
    {"allowed": True, "warnings": ["a" + "日本語" * 200, "\r\na: b", "", '"\\'] * 100}, {"allowed": True, "warnings": [None, 1]},
    {"allowed": True, "auditAnnotations": {"é": "\0", "": ""}}, {"allowed": True, "patchType": "JSONPatch", "patch": "%"},
    _patch(b'[{"op":"add","path":"/metadata/annotations","value":{"a":"caf\xe9"}}]'), _patch(b"{}"), _patch([None]),
    _patch([{"op": "add", "path": "/metadata/annotations", "value": {"a": "🙂" * 60000}}]),
    _patch([{"op": "remove", "path": "/metadata"}]), _patch([{"op": "replace", "path": "", "value": []}]),
    _patch([{"op": "replace", "path": "/metadata", "value": 1}]),
    _patch([{"op": "add", "path": "/metadata/labels", "value": [1]}]),
    _patch([{"op": "add", "path": "/metadata/name", "value": "other"}]),
    _patch([{"op": "add", "path": "/kind", "value": "Node"}]),
    _patch([{"op": "add", "path": "/spec", "value": None}]), _patch([{"op": "move", "from": "/metadata", "path": "/metadata/a"}]),
    _patch([{"op": "copy", "from": "/metadata", "path": f"/metadata/a{number}"} for number in range(40)]),
    _patch([{"op": "add", "path": "/metadata/deletionTimestamp", "value": "9999-12-31T23:59:59Z"}]),
    _patch([{"op": "add", "path": "/metadata/managedFields", "value": [{"fieldsV1": {"k:{": 1}}]}]),
]
# What a conversion changes besides the version.
CONVERSIONS = [{}, {}, {"metadata": None}, {"metadata": {"labels": 1}}, {"spec": "caf\udce9"}, {"spec": [1e308]}, {"kind": 1}]


def _chosen(answers, path):
    found = re.search(r"/(\d{1,9})\b", path)
    return answers[int(found[1]) % len(answers) if found else 0]


class Backend(socketserver.StreamRequestHandler):
    timeout = 5

    def handle(self):
        first = line = self.rfile.readline()
        while line.strip():
            line = self.rfile.readline()
        self.wfile.write(_chosen(RESPONSES, first.decode("latin-1").rpartition(" ")[0]))


class Webhook(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if review["kind"] == "ConversionReview":
            version = {"apiVersion": review["request"]["desiredAPIVersion"]}
            converted = [each | version | _chosen(CONVERSIONS, self.path) for each in review["request"]["objects"]]
            answer = {"result": {"status": "Success"}, "convertedObjects": converted}
        else:
            answer = _chosen(REVIEWS, self.path)
        response = answer and {"uid": review["request"]["uid"]} | answer
        body = json.dumps({"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}, ensure_ascii=False)
        self.wfile.write(_response(b"200 OK", values.raw(body), b"Content-Type: application/json\r\n"))


class BackendServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


class Peers:
    def __init__(self):
        self.webhooks = HttpsServer(values.PEER, Webhook)
        self.backend = BackendServer((values.PEER, values.PEER_PORT), Backend)
        self.webhooks.handle_error = self.backend.handle_error = lambda *_: None  # mk may close a connection at any time
        threading.Thread(target=self.backend.serve_forever, daemon=True).start()

    def close(self):
        self.webhooks.close()
        self.backend.shutdown()
        self.backend.server_close()
