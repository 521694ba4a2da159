"""An HTTPS server that redirects every request to the same path at another address."""

import http.server
import os
import ssl
import subprocess
import tempfile
import threading


class Redirector:
    def __init__(self, test, address, target):
        """Listens on `address` until `test` ends. Clients must trust the file `certificate`."""
        folder = tempfile.TemporaryDirectory()
        test.addCleanup(folder.cleanup)
        self.certificate, key = (os.path.join(folder.name, name) for name in ("certificate.pem", "key.pem"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                        "-subj", "/CN=redirector", "-addext", "subjectAltName=IP:" + address, "-keyout", key,
                        "-out", self.certificate], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)
        server = http.server.ThreadingHTTPServer((address, 0), _Handler)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.target = target
        threading.Thread(target=server.serve_forever, daemon=True).start()
        test.addCleanup(server.server_close)
        test.addCleanup(server.shutdown)
        self.endpoint = f"{address}:{server.server_address[1]}"
        self.url = "https://" + self.endpoint


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(307)
        self.send_header("Location", self.server.target + self.path)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass
