"""Pushes the image archives of a release to a registry as one multi-architecture image, with skopeo."""

import base64
import hashlib
import json
import subprocess
from pathlib import Path

INDEX_TYPE = "application/vnd.oci.image.index.v1+json"


class ImageRepository:
    def __init__(self, name: str, user: str, password: str, work: Path) -> None:
        """`work` is a private directory, which gets the credentials."""
        self.name = name
        self._work = work
        self._auth_file = work / "auth.json"
        auth = base64.b64encode(f"{user}:{password}".encode()).decode()
        self._auth_file.touch(0o600)
        self._auth_file.write_text(json.dumps({"auths": {name.partition("/")[0]: {"auth": auth}}}), encoding="ascii")

    def push(self, archives: list[Path], tag: str) -> None:
        self._copy(f"oci:{merge_layouts(archives, self._work / 'layout')}", tag)

    def add_tag(self, existing: str, tag: str) -> None:
        self._copy(f"docker://{self.name}:{existing}", tag)

    def _copy(self, source: str, tag: str) -> None:
        subprocess.run(["skopeo", "copy", "--quiet", "--all", "--preserve-digests", "--authfile", str(self._auth_file), source,
                        f"docker://{self.name}:{tag}"], check=True)


def merge_layouts(archives: list[Path], layout: Path) -> Path:
    """Writes an OCI layout whose only image is an index of the archives' images."""
    layout.mkdir(exist_ok=True)
    manifests = []
    for archive in archives:
        subprocess.run(["tar", "-xf", archive, "-C", layout], check=True)
        [manifest] = json.loads((layout / "index.json").read_bytes())["manifests"]
        manifests.append({key: manifest[key] for key in ("mediaType", "digest", "size", "platform")})
    index = json.dumps({"schemaVersion": 2, "mediaType": INDEX_TYPE, "manifests": manifests}).encode()
    digest = hashlib.sha256(index).hexdigest()
    (layout / "blobs" / "sha256" / digest).write_bytes(index)
    descriptor = {"mediaType": INDEX_TYPE, "digest": "sha256:" + digest, "size": len(index)}
    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [descriptor]}), encoding="ascii")
    return layout
