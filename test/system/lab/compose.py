"""The real Compose and Docker on a host of the laboratory, and an image for their projects."""

import os
import pathlib
import shlex
import subprocess
import textwrap
from typing import Any

from lab import programs
from lab.laboratory import tools_layer
from lab.manual import shell
from lab.wait import eventually
from oci_image import Image, write_tarball

APP = "registry.example/test/app:latest"


def app_image() -> Image:
    """It has files for a named volume, a VOLUME and a HEALTHCHECK."""
    layer = tools_layer()
    layer.directory("/seeded", 0o1770)
    layer.text("/seeded/from-image", "seed\n", 0o640)
    layer.text("/state/from-image", "state\n")
    return Image(APP, [layer], {"Cmd": ["/bin/serve"], "Env": ["PATH=/bin", "OF_IMAGE=1"], "Volumes": {"/state": {}},
                                "Healthcheck": {"Test": ["CMD-SHELL", "test -e /tmp/healthy"], "Interval": 10**9}})


def write_project(directory: pathlib.Path, files: dict[str, str]) -> pathlib.Path:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(textwrap.dedent(text).lstrip("\n").replace("APP_IMAGE", APP), encoding="utf-8")
    return directory


def app_archive(folder: str) -> str:
    path = os.path.join(folder, "app.tar")
    write_tarball(path, [app_image()], for_docker=True)
    return path


def hide_engines(host: Any) -> None:
    """Hides the files of the machine's own Docker and Podman from the host."""
    for path in ("/var/lib", "/etc/docker", "/var/snap"):
        host.run("sh", "-c", f"[ ! -d {path} ] || mount -t tmpfs engines {path}")


class Engine:
    """It runs beside the cluster's server, whose shell then has `docker` and `docker-compose`."""

    def __init__(self, cluster: Any) -> None:
        self.cluster, host = cluster, cluster.host
        self.folder = pathlib.Path(host.folder)
        self.socket = "unix:///run/engine.sock"
        shell(cluster, "true")
        # The machine's own Docker must see nothing of this one.
        hide_engines(host)
        host.start(str(self.folder / "engine.log"), programs.need("dockerd"), "--data-root", str(self.folder / "docker"),
                   "--host", self.socket, "--cgroup-parent", host.cgroup, "--exec-opt", "native.cgroupdriver=cgroupfs")
        self.install("docker", ["env", "DOCKER_HOST=" + self.socket, programs.need("docker")])
        self.install("docker-compose", ["env", "DOCKER_HOST=" + self.socket, "DOCKER_API_VERSION=1.41",
                                        programs.need("docker-compose"), "--progress", "plain"])
        eventually(lambda: self.run("docker-compose ls"), 60, "the engine's socket")
        self.run("docker load -i " + app_archive(host.folder))

    def install(self, name: str, words: list[str]) -> None:
        (self.folder / "bin" / name).write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        (self.folder / "bin" / name).chmod(0o755)

    def run(self, script: str) -> "subprocess.CompletedProcess[str]":
        done: subprocess.CompletedProcess[str] = shell(self.cluster, script)
        return done
