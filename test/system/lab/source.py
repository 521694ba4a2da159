"""A Git host and a registry, and sites that follow them."""

import base64
import hashlib
import http.server
import json
import os
import pathlib
import shutil
import subprocess
from typing import Any

from lab import github, programs
from lab.cluster import Cluster
from lab.https import HttpsServer
from lab.manual import shell
from lab.wait import eventually
from oci_image import MANIFEST_TYPE, Image, Registry, digest_of, dump

LOGIN = "reader:made-up-token"
REGISTRY_LOGIN = {"username": "workflow", "password": github.TOKEN}
HASHED_TOKEN = "$2b$04$g7GchFTytG9F45L.RTGZL.uAIOr7Kj19DdPMV69tP1e41k.6X51T."  # bcrypt of github.TOKEN


class _Archives(http.server.BaseHTTPRequestHandler):
    server: "GitHost"

    def log_message(self, *_: Any) -> None:
        pass

    def do_GET(self) -> None:
        body = self.server.archive
        tag = f'"{hashlib.sha256(body).hexdigest()}"'
        status = 304 if self.headers["If-None-Match"] == tag else 200
        if self.headers["Authorization"] != "Basic " + base64.b64encode(LOGIN.encode()).decode():
            status = 401
        self.server.statuses.append(status)
        self.send_response(status)
        self.send_header("ETag", tag)
        self.send_header("Content-Length", str(len(body) if status == 200 else 0))
        self.end_headers()
        self.wfile.write(body if status == 200 else b"")


class GitHost(HttpsServer):
    """Serves what `git archive` makes of the last commit, as Git hosts do: in a directory that is named after the commit."""

    def __init__(self, lab: Any) -> None:
        super().__init__(lab.NETWORK + ".1", _Archives)
        self.mk, self.archive = lab.mk, b""
        self.statuses: list[int] = []
        self.source_url = f"https://{LOGIN}@{self.endpoint}/shop/archive/main.tar.gz"
        self.home = pathlib.Path(self._folder.name)
        self.checkout = self.home / "checkout"
        (self.checkout / ".github").mkdir(parents=True)
        (self.checkout / ".github" / "ci.yml").write_text("on: push\n")
        self.run("git init -q")

    def handle_error(self, *_: Any) -> None:
        """A site that loses its line or its power breaks its connection."""

    def run(self, script: str) -> bytes:
        return subprocess.run(["sh", "-ec", script], cwd=self.checkout, env={"PATH": os.environ["PATH"], "HOME": str(self.home)},
                              check=True, capture_output=True).stdout

    def commit(self, files: dict[str, Any], sign: str = "") -> tuple[str, bytes]:
        """Replaces the directory `deploy`, and returns its revision and the archive. A file is a text or a list of objects."""
        shutil.rmtree(self.checkout / "deploy", ignore_errors=True)
        (self.checkout / "deploy").mkdir()
        for name, content in (files | {"README.md": "# The shop\n"}).items():
            text = content if isinstance(content, str) else "\n---\n".join(map(json.dumps, content))
            (self.checkout / "deploy" / name).write_text(text)
        self.run(f"git add -A; cd deploy; {sign}")
        self.run("git -c user.name=a -c user.email=a@example.org commit -q --allow-empty -m change")
        revision = self.run(f"{os.path.abspath(self.mk)} source revision deploy || true").decode().strip()
        return revision, self.run('git archive --format=tar.gz --prefix="shop-$(git rev-parse HEAD)/" HEAD')

    def publish(self, files: dict[str, Any], sign: str = "") -> str:
        revision, self.archive = self.commit(files, sign)
        return revision


def start_registry(host: Any, port: int = 5000, certificate: str = "") -> Registry:
    """Debian's registry. Those of one host have the same content. One with TLS also requires REGISTRY_LOGIN."""
    settings = {"version": 0.1, "storage": {"filesystem": {"rootdirectory": host.folder + "/storage"}},
                "http": {"addr": host.at(port)}}
    if certificate:
        pathlib.Path(host.folder, "users").write_text(f"{REGISTRY_LOGIN['username']}:{HASHED_TOKEN}\n")
        settings["auth"] = {"htpasswd": {"realm": "tests", "path": host.folder + "/users"}}
        settings["http"]["tls"] = {"certificate": certificate, "key": certificate + ".key"}
    path = pathlib.Path(host.folder, f"registry-{port}.yml")
    path.write_text(json.dumps(settings))
    host.start(host.folder + "/registry.log", programs.need("docker-registry"), "serve", str(path))
    eventually(lambda: host.run("curl", "-s", "--noproxy", "*", f"http://{host.at(port)}/v2/"), 20, "the registry")
    return Registry(host.address, port)


def push_artifact(registry: Registry, archive: bytes) -> None:
    """Pushes manifests:main in the form that `flux push artifact` gives it."""
    parts = [{"mediaType": f"application/vnd.cncf.flux.{kind}", "digest": digest_of(data), "size": len(data)}
             for kind, data in (("config.v1+json", b"{}"), ("content.v1.tar+gzip", archive))]
    manifest = dump({"schemaVersion": 2, "mediaType": MANIFEST_TYPE, "config": parts[0], "layers": parts[1:]})
    artifact = Image("manifests", [], {})
    artifact.blobs = {digest_of(data): data for data in (b"{}", archive, manifest)}
    artifact.manifest = {"digest": digest_of(manifest)}
    registry.push(artifact, "manifests", "main")


def prepare_site(cluster: Cluster, git: GitHost, values: str, **variables: str) -> Cluster:
    """Before the start. The test sets the site's clock, and the site trusts the Git host."""
    folder = pathlib.Path(cluster.host.folder)
    (folder / "config.yaml").write_text(f"source-url: {git.source_url}\nsource-folder: deploy\n")
    (folder / "site.env").write_text(values)
    (folder / "site.env").chmod(0o600)
    cluster.flags += ["--site-values-file", str(folder / "site.env"), "--source-poll-seconds", "10"]
    cluster.with_clock()

    def environment() -> dict[str, str]:
        parts = [each.environment() for each in (cluster.power, cluster.clock) if each]
        preloaded = " ".join(each["LD_PRELOAD"] for each in parts)
        return parts[0] | parts[-1] | {"LD_PRELOAD": preloaded, "SSL_CERT_FILE": git.certificate} | variables

    cluster.environment = environment
    return cluster


def standing(cluster: Cluster) -> Any:
    return json.loads(shell(cluster, "mk source list -o json").stdout)


def wait_standing(cluster: Cluster, revision: str, note: str = "", healthy: bool = True) -> Any:
    """Waits until the site has applied the revision, and says `note` about a newer one."""
    def look() -> Any:
        seen = standing(cluster)
        assert (seen["revision"], seen["applied"], seen["healthy"]) == (revision, True, healthy), seen
        assert note in "; ".join(seen["notes"]) if note else not seen["notes"], seen
        return seen

    return cluster.clock.hurry(look, 40, f"revision {revision} {note}")
