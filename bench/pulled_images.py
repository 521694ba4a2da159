"""Large images of this machine's own files, and a registry with TLS that serves them."""

import gzip
import hashlib
import http.server
import io
import json
import os
import subprocess
import tarfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

OCI = "application/vnd.oci.image."
# The megabytes of each layer, the size of its largest file, and where its files come from. The last layer is rebuilt.
LAYERS = ((50, 12e6, "/usr/sbin /usr/bin"), (100, 12e6, "/usr/lib"), (50, 4e4, "/usr/lib/python3 /usr/include /usr/share"))


def digest_of(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def paths_below(tops: str) -> Iterator[str]:
    for top in tops.split():
        yield from map(str, reversed(Path(top).parents[:-1]))
        for folder, below, names in os.walk(top):
            below.sort()
            yield folder
            yield from (f"{folder}/{name}" for name in sorted(names))


def make_tar(megabytes: int, file_bytes_max: float, tops: str, version: bytes = b"1") -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.GNU_FORMAT) as tar:
        entry = tarfile.TarInfo("version")
        entry.size = len(version)
        tar.addfile(entry, io.BytesIO(version))
        for path in paths_below(tops):
            if out.tell() >= megabytes * 1e6:
                break
            if os.lstat(path).st_size < file_bytes_max:
                tar.add(path, recursive=False)
    return out.getvalue()


@dataclass(frozen=True)
class Layer:
    descriptor: dict[str, object]
    diff_id: str
    file: Path


class PulledImages:
    """The tags `gzip` and `zstd` have the same files. `rebuilt` differs from `gzip` in one small file."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        folder.mkdir()
        tars = [make_tar(*layer) for layer in LAYERS]
        with ThreadPoolExecutor() as pool:
            packed = {packing: pool.map(self._layer, tars, [packing] * len(tars)) for packing in ("gzip", "zstd")}
            rebuilt = self._layer(make_tar(*LAYERS[-1], b"2"), "gzip")
        self.layers = {packing: list(layers) for packing, layers in packed.items()}
        self.layers["rebuilt"] = [*self.layers["gzip"][:-1], rebuilt]
        self.tar_bytes = sum(map(len, tars))
        for tag, layers in self.layers.items():
            self._write_manifest(tag, layers)

    def _blob(self, kind: str, data: bytes) -> dict[str, object]:
        digest = digest_of(data)
        (self._folder / digest).write_bytes(data)
        return {"mediaType": OCI + kind, "digest": digest, "size": len(data)}

    def _layer(self, tar: bytes, packing: str) -> Layer:
        packed = (gzip.compress(tar, 6, mtime=0) if packing == "gzip"
                  else subprocess.run(["zstd", "-3"], input=tar, stdout=subprocess.PIPE, check=True).stdout)
        descriptor = self._blob("layer.v1.tar+" + packing, packed)
        return Layer(descriptor, digest_of(tar), self._folder / str(descriptor["digest"]))

    def _write_manifest(self, tag: str, layers: list[Layer]) -> None:
        architecture = {"x86_64": "amd64", "aarch64": "arm64"}.get(os.uname().machine, "arm")
        config = {"os": "linux", "architecture": architecture, "config": {},
                  "rootfs": {"type": "layers", "diff_ids": [layer.diff_id for layer in layers]}}
        manifest = json.dumps({"schemaVersion": 2, "mediaType": OCI + "manifest.v1+json",
                               "config": self._blob("config.v1+json", json.dumps(config).encode()),
                               "layers": [layer.descriptor for layer in layers]}).encode()
        for name in (tag, digest_of(manifest)):
            (self._folder / name).write_bytes(manifest)

    def handler(self) -> type[http.server.BaseHTTPRequestHandler]:
        folder = self._folder

        class Registry(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, format: str, *args: object) -> None:
                pass

            def do_GET(self) -> None:
                data = (folder / self.path.partition("?")[0].rpartition("/")[2]).read_bytes()
                self.send_response(200)
                self.send_header("Content-Length", str(len(data)))
                if "/manifests/" in self.path:
                    self.send_header("Content-Type", OCI + "manifest.v1+json")
                    self.send_header("Docker-Content-Digest", digest_of(data))
                self.end_headers()
                if self.command == "GET":
                    self.wfile.write(data)

            do_HEAD = do_GET

        return Registry
