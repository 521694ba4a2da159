"""An HTTPS server in the tests' process, with a self-signed certificate."""

import http.server
import socketserver
import ssl
import subprocess
import tempfile
import threading


class HttpsServer(http.server.ThreadingHTTPServer):
    """Serves on a free port of `address` until close(). Clients must trust the file `certificate`."""

    def __init__(self, address, handler):
        super().__init__((address, 0), handler)
        self._folder = tempfile.TemporaryDirectory()
        self.certificate, key = self._folder.name + "/certificate", self._folder.name + "/key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                        "-days", "1", "-subj", "/CN=tests", "-addext", f"subjectAltName=IP:{address}",
                        "-keyout", key, "-out", self.certificate], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.endpoint = f"{address}:{self.server_address[1]}"
        self.url = "https://" + self.endpoint
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_bind(self):
        """HTTPServer would ask the machine's name server for the name of the address."""
        socketserver.TCPServer.server_bind(self)
        self.server_name, self.server_port = self.server_address

    def close(self):
        self.shutdown()
        self.server_close()
        self._folder.cleanup()
