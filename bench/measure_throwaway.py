"""A cluster for one test: from its start to the first created object and to its end, beside kube-apiserver with etcd."""

import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from control_planes import Kubernetes

CREATE = ("kubectl", "create", "configmap", "first")
FIRST, END = "throwaway: start to the first object", "throwaway: start to the end"


def with_mk(mk: str) -> tuple[float, float]:
    began = time.monotonic()
    with subprocess.Popen([mk, "run", "--", mk, *CREATE], stdout=subprocess.PIPE, text=True) as process:
        if process.stdout is None or "created" not in process.stdout.readline():
            raise RuntimeError("mk run created no object")
        created = time.monotonic()
    return created - began, time.monotonic() - began


def with_kubernetes(mk: str) -> tuple[float, float]:
    """The two programs that envtest starts. They are killed at the end, which is faster than envtest's stop."""
    began = time.monotonic()
    folder = Path(tempfile.mkdtemp())
    plane = Kubernetes(folder, mk)
    try:
        plane.start_api_servers()
        while subprocess.run([mk, *CREATE, "--kubeconfig=kubeconfig"], cwd=folder, capture_output=True, check=False).returncode:
            if time.monotonic() > began + 120:
                raise RuntimeError("kube-apiserver accepts no object")
            time.sleep(0.05)
        created = time.monotonic()
    finally:
        plane.stop()
        shutil.rmtree(folder)
    return created - began, time.monotonic() - began


def run(bench: Any) -> None:
    for _ in range(bench.runs):
        for name, own, other in zip((FIRST, END), with_mk(bench.mk), with_kubernetes(bench.mk)):
            bench.report.add(name, "ms", 1000 * own)
            bench.report.add(name + ", kube-apiserver with etcd", "ms", 1000 * other)
            bench.report.add(name + ", times sooner", "x", other / own)
