"""Runs on a machine or in a pod of the test, and is not imported: `serve LOG`, `try PROBES` or `hold ADDRESS PORT`."""

import concurrent.futures
import contextlib
import json
import socket
import struct
import sys
import threading

PORT, SECONDS = 8080, 1.0
DNS_QUERY = b"mk\1\0\0\1\0\0\0\0\0\0\x0akubernetes\x07default\x03svc\x07cluster\x05local\0\0\1\0\1"


def serve(log):
    """Answers connections and datagrams at PORT, and notes each datagram."""
    def answer(connection):
        with contextlib.suppress(OSError), connection:
            while connection.recv(1):
                connection.sendall(b"here")

    def accept(listener):
        while True:
            threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()

    listener = socket.create_server(("::", PORT), family=socket.AF_INET6, dualstack_ipv6=True)
    threading.Thread(target=accept, args=(listener,), daemon=True).start()
    datagrams = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    datagrams.bind(("::", PORT))
    with open(log, "ab", buffering=0) as out:
        while True:
            data, sender = datagrams.recvfrom(65536)
            out.write(data.strip() + b"\n")
            datagrams.sendto(b"here", sender)


def tunnelled(text, mac, source, destination):
    """A VXLAN frame with one datagram."""
    payload = struct.pack("!4H", PORT, PORT, 8 + len(text), 0) + text
    header = struct.pack("!BBHIBBH", 0x45, 0, 20 + len(payload), 0, 64, 17, 0)
    header += socket.inet_aton(source) + socket.inet_aton(destination)
    checksum = struct.pack("!H", ~(sum(struct.unpack("!10H", header)) % 0xffff) & 0xffff)
    ethernet = bytes.fromhex(mac.replace(":", "")) + b"\2\0\0\0\0\1\x08\0"
    return b"\x08\0\0\0\0\0\1\0" + ethernet + header[:10] + checksum + header[12:] + payload


def is_answered(probe):
    """A probe has `kind`, `address` and `port`. One of the kind `note` gets no answer, and the receiver's log judges it."""
    kind, address = probe["kind"], (probe["address"], probe["port"])
    family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
    with socket.socket(family, socket.SOCK_STREAM if kind == "tcp" else socket.SOCK_DGRAM) as each:
        each.settimeout(SECONDS)
        try:
            if "source" in probe:
                each.setsockopt(socket.SOL_IP, socket.IP_TRANSPARENT, 1)
                each.bind((probe["source"], 0))
            each.connect(address)
            if kind == "note":
                text = probe["text"].encode()
                for _ in range(2):  # the second is still new to conntrack
                    each.send(tunnelled(text, *probe["inside"]) if "inside" in probe else text)
                return False
            if kind != "tcp":
                each.send(DNS_QUERY if kind == "dns" else b" " * probe.get("size", 1))
                each.recv(512)
            return True
        except OSError:
            return False


def hold(address, port):
    """Prints the server's answer at once, and again after a line of input."""
    with socket.create_connection((address, int(port)), 30) as connection:
        for wait in (input, str):
            connection.sendall(b"?")
            print(connection.recv(4).decode(), flush=True)
            wait()


if sys.argv[1] == "serve":
    serve(sys.argv[2])
elif sys.argv[1] == "hold":
    hold(*sys.argv[2:])
else:
    print(json.dumps(list(concurrent.futures.ThreadPoolExecutor(64).map(is_answered, json.loads(sys.argv[2])))))
