"""Retired CAs and service account keys stop working on every server, also on open connections."""

import base64
import contextlib
import http.client
import os
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.servers import join, roles
from lab.wait import eventually
from test_snapshots import run, saved_name

CORE = "/api/v1/namespaces/default"


def new_token(server):
    return server.api.create(CORE + "/serviceaccounts/default/token", {"spec": {}})["status"]["token"]


def accepts(server, token):
    with contextlib.closing(server.client(server.credentials().with_token(token))) as client:
        return {200: True, 401: False}[client.request("GET", "/api").status]


def published_keys(server):
    return len(server.api.get("/openid/v1/jwks")["keys"])


class Revocation(unittest.TestCase):
    def server(self, cluster):
        self.addCleanup(cluster.host.end)
        return cluster.start()

    def test_a_retired_ca_is_refused_on_open_connections(self):
        server = self.server(Cluster(fixture.lab, "revoke", agent=False))
        reader, watcher = server.client().connect(20), server.client().connect(20)
        self.addCleanup(reader.close)
        self.addCleanup(watcher.close)

        def read():
            reader.request("GET", CORE + "/secrets")
            answer = reader.getresponse()
            answer.read()
            return answer.status

        self.assertEqual(read(), 200)
        watcher.connect()
        run(server, "certificate", "rotate-ca")
        self.assertEqual(read(), 200)
        watcher.request("GET", CORE + "/secrets?watch=true")
        watch = watcher.getresponse()
        self.assertEqual(watch.status, 200)
        retired = run(server, "certificate", "retire-ca")
        with contextlib.suppress(OSError, http.client.HTTPException):  # the server may have closed the connection
            self.assertEqual(read(), 401)
        with contextlib.suppress(http.client.IncompleteRead):
            watch.read()  # times out if the watch goes on
        self.assertIn("retire-service-account-keys", retired.stdout)

    def test_the_service_account_key_is_rotated_and_the_earlier_one_retired(self):
        first = self.server(Cluster(fixture.lab, "keys1", agent=False))
        second = self.server(join(first, "keys2"))
        eventually(lambda: roles(first) == ["leader", "voter"], 30, "two voters")
        eventually(lambda: first.api.request("GET", CORE + "/serviceaccounts/default").status == 200, 20, "the account")
        first.api.create(CORE + "/secrets", {"type": "kubernetes.io/service-account-token", "metadata": {
            "name": "lasting", "annotations": {"kubernetes.io/service-account.name": "default"}}})

        def stored_token():
            return base64.b64decode(first.api.get(CORE + "/secrets/lasting").get("data", {}).get("token", "")).decode()

        eventually(stored_token, 20, "the Secret's token")
        old = new_token(first)
        before = os.path.join(first.data, "server", "snapshots", saved_name(run(first, "snapshot", "save")))
        for credentials, status in ((first.credentials().with_token(old), 403), (first.credentials().nobody(), 403)):
            self.assertEqual(first.client(credentials).request("POST", "/mk/v1/service-account-keys", {}).status, status)

        def algorithms():
            return first.api.get("/.well-known/openid-configuration")["id_token_signing_alg_values_supported"]

        self.assertEqual(algorithms(), ["RS256"])
        self.assertIn("RS256 or ES256", run(second, "certificate", "rotate-service-account-key", "HS256", check=False).stderr)
        run(second, "certificate", "rotate-service-account-key", "ES256")
        eventually(lambda: algorithms() == ["ES256", "RS256"], 10, "both algorithms")
        third = self.server(join(first, "keys3"))
        eventually(lambda: sorted(roles(first)) == ["leader", "voter", "voter"], 30, "three voters")
        new = new_token(first)
        for server in (first, second, third):
            self.assertEqual((published_keys(server), accepts(server, old), accepts(server, new)), (2, True, True))

        third.kill()  # misses the retirement
        self.assertIn("default/lasting", run(first, "certificate", "retire-service-account-keys").stdout)
        self.assertIn("no earlier", run(first, "certificate", "retire-service-account-keys", check=False).stderr)
        third.start()
        for server in (first, second, third):
            eventually(lambda: published_keys(server) == 1, 10, "one key")  # noqa: B023
            self.assertEqual((accepts(server, old), accepts(server, new), accepts(first, new_token(server))), (False, True, True))
        self.assertFalse(accepts(first, stored_token()))
        first.api.request("PATCH", CORE + "/secrets/lasting", {"data": {"token": None}}, "application/merge-patch+json")
        eventually(lambda: stored_token() and accepts(first, stored_token()), 20, "a new token in the Secret")

        for server in (first, second, third):
            server.kill()
        run(first, "snapshot", "restore", before)
        first.start()
        self.assertEqual((accepts(first, old), accepts(first, new)), (False, True))
        self.assertEqual(os.stat(first.data + "/server/tls/service-account-keys.json").st_mode & 0o777, 0o600)
