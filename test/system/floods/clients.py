"""Clients that send the largest messages, leave the last one unfinished, and read no more than a status line."""

import contextlib
import socket
import struct
import zlib
from dataclasses import dataclass, field

MIB = 1 << 20
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
             "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA=="}
SPDY = {"Connection": "Upgrade", "Upgrade": "SPDY/3.1"}
ZEROS = bytes(MIB)


@dataclass
class Http1:
    headers: dict = field(default_factory=dict)
    body: bytes = b""
    unfinished: bool = False
    then: list = field(default_factory=list)  # the pieces that follow an upgrade
    patience: int = 1  # seconds after which the client takes the server to have stopped reading them
    alpn = "http/1.1"

    def play(self, connection, method, path, credentials):
        """Returns the status, or None if the client does not wait for one."""
        headers = {"Host": "mk", "Content-Length": len(self.body) + self.unfinished, **credentials, **self.headers}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        send(connection, [f"{method} {path} HTTP/1.1\r\n{lines}\r\n".encode(), self.body])
        if self.unfinished:
            return None
        status = int(connection.recv(12)[9:] or 0)
        if status == 101:
            connection.settimeout(self.patience)
            send(connection, self.then)
        return status


class Http2:
    """Several requests whose windows stay closed."""

    alpn = "h2"
    STREAMS = 4

    def play(self, connection, method, path, credentials):
        fields = {":method": method, ":scheme": "https", ":authority": "mk", ":path": path, **credentials}
        block = b"".join(b"\0" + hpack_string(name.lower()) + hpack_string(value) for name, value in fields.items())
        headers, settings, end_stream_and_headers, initial_window_size = 1, 4, 5, 4
        send(connection, [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
                          http2_frame(settings, 0, 0, struct.pack(">HI", initial_window_size, 0)),
                          *(http2_frame(headers, end_stream_and_headers, 2 * each + 1, block) for each in range(self.STREAMS))])
        answered, status = set(), 0
        with connection.makefile("rb") as frames:
            while len(answered) < self.STREAMS and (head := frames.read(9)):
                if frames.read(int.from_bytes(head[:3], "big")).startswith(b"\x88") and head[3] == headers:
                    status = 200
                answered |= {head[5:]} - {bytes(4)}
        return status


def connect(context, address, port):
    plain = socket.socket()
    plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 10)
    plain.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 256 << 10)
    plain.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    plain.settimeout(120)
    plain.connect((address, port))
    return context.wrap_socket(plain)


def send(connection, pieces):
    with contextlib.suppress(OSError):  # the server may refuse the rest, or stop reading
        for piece in map(memoryview, pieces):
            for at in range(0, len(piece), 64 << 10):
                connection.sendall(piece[at:at + (64 << 10)])


def hpack_string(text):
    size, rest = [min(len(text), 127)], len(text) - 127
    while rest >= 128:
        size.append(rest % 128 + 128)
        rest //= 128
    return bytes(size + [rest] * (rest >= 0)) + text.encode()


def http2_frame(kind, flags, stream, payload):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def websocket(protocol=None, final=False):
    """A message of 15 MiB on channel 0, or its first fragment."""
    head = struct.pack(">BBQI", 0x82 if final else 0x02, 0xff, 15 * MIB, 0)
    return Http1(WEBSOCKET | ({"Sec-WebSocket-Protocol": protocol} if protocol else {}), then=[head] + [ZEROS] * 15,
                 patience=1 if final else 20)


def spdy(streams):
    """Opens streams with these headers, and sends the largest frame on each."""
    packer, opening, data = zlib.compressobj(), [], []
    for number, headers in enumerate(streams):
        words = (word.encode() for pair in headers.items() for word in pair)
        block = struct.pack(">I", len(headers)) + b"".join(struct.pack(">I", len(word)) + word for word in words)
        body = struct.pack(">IIH", 2 * number + 1, 0, 0) + packer.compress(block) + packer.flush(zlib.Z_SYNC_FLUSH)
        opening.append(struct.pack(">II", 0x80030001, len(body)) + body)
        data += [struct.pack(">II", 2 * number + 1, MIB), ZEROS]
    return Http1(SPDY, then=opening + data)
