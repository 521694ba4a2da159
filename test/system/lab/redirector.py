"""An HTTPS server that redirects every request to the same path at another address."""

import http.server

from lab.https import HttpsServer


class Redirector(HttpsServer):
    def __init__(self, test, address, target):
        """Listens on `address` until `test` ends."""
        self.target = target
        super().__init__(address, _Handler)
        test.addCleanup(self.close)


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(307)
        self.send_header("Location", self.server.target + self.path)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass
