"""`mk kubectl` reads manifests from where people publish them."""

import http.server
import threading

from lab import fixture
from lab.fixture import OnSharedCluster

MANIFEST = b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: published}\ndata: {a: b}\n"


class Published(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        moved = self.path == "/latest"
        self.send_response(302 if moved else 200 if self.path == "/v1.yaml" else 404)
        if moved:
            self.send_header("Location", "/v1.yaml")
        body = MANIFEST if self.path == "/v1.yaml" else b""
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@fixture.unprivileged
class Urls(OnSharedCluster):
    def test_apply_from_a_url(self):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Published)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        url = f"http://127.0.0.1:{server.server_address[1]}"
        done = self.cluster.mk_kubectl("-n", self.namespace, "apply", "-f", url + "/latest")
        self.assertIn("configmap/published created", done.stdout)
        missing = self.cluster.mk_kubectl("apply", "-f", url + "/none.yaml", check=False)
        self.assertEqual(missing.returncode, 1)
        self.assertIn(f'unable to read URL "{url}/none.yaml"', missing.stderr)
