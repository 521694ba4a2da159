"""A mock of Route 53, whose API is asynchronous: a change takes effect at the second question about it.

It is a proxy, so lego needs no address for Amazon's name. It writes to the zone cloud.example of BIND, and prints each request.
Usage: route53.py CERTIFICATE KEY"""

import http.server
import re
import socket
import ssl
import struct
import sys

PORT = 3128
ZONE = "cloud.example"


def wire_name(name: str) -> bytes:
    return b"".join(bytes([len(label)]) + label.encode() for label in name.rstrip(".").split(".")) + b"\0"


def add_record(name: str, value: str) -> None:
    """An update as in RFC 2136."""
    text = bytes([len(value)]) + value.encode()
    update = (struct.pack("!6H", 1, 5 << 11, 1, 0, 1, 0) + wire_name(ZONE) + struct.pack("!2H", 6, 1)
              + wire_name(name) + struct.pack("!2HIH", 16, 1, 1, len(text)) + text)
    with socket.create_connection(("127.0.0.1", 53), 60) as server:
        server.sendall(struct.pack("!H", len(update)) + update)
        server.recv(512)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    change = ""
    questions = 0

    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[1], sys.argv[2])
        Handler(context.wrap_socket(self.connection, server_side=True), self.client_address, self.server)
        self.close_connection = True

    def answer(self, content: str) -> None:
        body = f"<Response>{content}</Response>".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def answer_status(self, status: str) -> None:
        self.answer(f"<ChangeInfo><Id>/change/1</Id><Status>{status}</Status></ChangeInfo>")

    def do_POST(self) -> None:
        Handler.change, Handler.questions = self.rfile.read(int(self.headers["Content-Length"])).decode(), 0
        self.answer_status("PENDING")

    def do_GET(self) -> None:
        if "/change/" not in self.path:
            return self.answer("<ResourceRecordSets/>")
        Handler.questions += 1
        if Handler.questions < 2:
            return self.answer_status("PENDING")
        if "UPSERT" in self.change:
            add_record(re.findall("<Name>(.*?)<", self.change)[0], re.findall(r"<Value>.*?([\w-]{43})", self.change)[0])
        return self.answer_status("INSYNC")


if __name__ == "__main__":
    with http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Handler) as proxy:
        print("listening", flush=True)
        proxy.serve_forever()
