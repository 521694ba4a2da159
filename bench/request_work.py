"""Single kinds of requests for versus.py, with the headers and encodings of client-go and kubectl."""

import asyncio
import json
import os
import subprocess
import time
from collections.abc import Sequence
from typing import Any, NamedTuple

import load
from async_api import PORT, Connection, for_each
from cluster_work import CONTAINER, Deployments, Figures, settle
from control_planes import ControlPlane

CONFIG_MAPS, PODS = "/api/v1/namespaces/default/configmaps", "/api/v1/namespaces/default/pods"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
JSON, PROTOBUF = "application/json", "application/vnd.kubernetes.protobuf"
METADATA = PROTOBUF + ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
TABLE = JSON + ";as=Table;g=meta.k8s.io;v=v1"
REPLICAS = 10  # pods with the same label


class Read(NamedTuple):
    path: str
    accept: str = PROTOBUF
    encoding: str = "gzip"  # Go's clients accept it unless they are told not to

    @property
    def headers(self) -> dict[str, str]:
        return {"Accept": self.accept, "Accept-Encoding": self.encoding}


# mk keeps what it has encoded for these, so the first list is measured too.
FIRST_READS = {"first LIST of pods, protobuf": Read(PODS), "first LIST of pods, metadata": Read(PODS, METADATA)}
READS = {
    "GET of a pod": Read(PODS + "/p0"),
    "LIST of pods, protobuf": Read(PODS),
    "LIST of pods, protobuf without gzip": Read(PODS, encoding="identity"),
    "LIST of pods, metadata": Read(PODS, METADATA),
    "LIST of pods, table": Read(PODS, TABLE),
    "LIST of pods, JSON": Read(PODS, JSON),
    "LIST of pods, JSON without gzip": Read(PODS, JSON, "identity"),
    "LIST of ten pods by a label": Read(PODS + "?labelSelector=app%3Da0"),
    "LIST of no pods by a field": Read(PODS + "?fieldSelector=status.phase%3DFailed"),
    "LIST of Deployments, protobuf": Read(DEPLOYMENTS),
    "LIST of Deployments, table": Read(DEPLOYMENTS, TABLE),
    "discovery": Read("/apis", JSON + ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"),
    "OpenAPI 3 of apps/v1": Read("/openapi/v3/apis/apps/v1", JSON),
}


def message(*fields: tuple[int, int | str | bytes]) -> bytes:
    """A protobuf message of these numbers and values."""
    def varint(value: int) -> bytes:
        return bytes([value]) if value < 0x80 else bytes([value & 0x7f | 0x80]) + varint(value >> 7)

    def field(number: int, value: int | str | bytes) -> bytes:
        if isinstance(value, int):
            return varint(number << 3) + varint(value)
        data = value.encode() if isinstance(value, str) else value
        return varint(number << 3 | 2) + varint(len(data)) + data

    return b"".join(field(*each) for each in fields)


def pod_in_protobuf() -> bytes:
    """A pod with a generated name and CONTAINER. The numbers are those of k8s.io/api/core/v1/generated.proto."""
    requests = ((2, message((1, name), (2, message((1, amount))))) for name, amount in (("cpu", "100m"), ("memory", "50Mi")))
    security = message((1, message((2, "ALL"))), (4, 1000), (5, True), (7, False), (11, message((1, "RuntimeDefault"))))
    container = message((1, "c"), (2, "i"), (6, message((3, 80))), (8, message(*requests)), (15, security))
    pod = message((1, message((2, "made-"))), (2, message((2, container))))
    return b"k8s\0" + message((1, message((1, "v1"), (2, "Pod"))), (2, pod))


async def create_running_pod(api: Connection, number: int) -> None:
    """It has no node, so that no controller acts on it."""
    since, address = "2026-01-02T03:04:05Z", f"10.64.{number // 250}.{number % 250 + 1}"
    await api.request("POST", PODS, {"metadata": {"name": f"p{number}", "labels": {"app": f"a{number // REPLICAS}"}},
                                     "spec": {"containers": [CONTAINER]}})
    await api.request("PATCH", f"{PODS}/p{number}/status", {"status": {
        "phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "startTime": since,
        "conditions": [{"type": each, "status": "True", "lastTransitionTime": since}
                       for each in ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled")],
        "containerStatuses": [{"name": "c", "image": "i", "imageID": "i@sha256:" + "1f" * 32, "ready": True, "started": True,
                               "containerID": f"containerd://{os.urandom(32).hex()}", "restartCount": 0,
                               "state": {"running": {"startedAt": since}}}]}})


async def create_deployment(api: Connection, number: int) -> None:
    labels = {"app": f"d{number}"}
    await api.request("POST", DEPLOYMENTS, {"metadata": {"name": f"d{number}"}, "spec": {
        "replicas": 0, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [CONTAINER]}}}})


async def first_requests(plane: ControlPlane) -> float:
    """The slowest of the requests that a user sends to a server that has just started."""
    api, slowest = Connection(plane.token), 0.0
    for request in (api.request("GET", "/apis"), api.request("GET", "/api/v1/pods"),
                    api.request("POST", "/api/v1/namespaces", {"metadata": {"name": "s0"}}), Deployments(30, 30).deploy(api, 0),
                    api.request("DELETE", "/apis/apps/v1/namespaces/s0/deployments/a0")):
        asked = time.monotonic()
        await request
        slowest = max(slowest, time.monotonic() - asked)
    return slowest * 1e3


async def first_read(plane: ControlPlane, name: str, read: Read) -> Figures:
    """A list of one item precedes it, which opens the connection and prepares the encoding."""
    api = Connection(plane.token, read.headers)
    await api.request("GET", read.path + "?limit=1")
    await settle(plane)
    cpu = plane.cpu_seconds()
    await api.request("GET", read.path)
    return {f"{name}: CPU, us": (plane.cpu_seconds() - cpu) * 1e6}


def load_with(plane: ControlPlane, name: str, words: Sequence[str], connections: int, seconds: int, **variables: str) -> Figures:
    """requests.lua describes `words` and the variables."""
    cpu = plane.cpu_seconds()
    command = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "-T10s", "-s", load.SCRIPT, f"https://127.0.0.1:{PORT}/", "--"]
    said = subprocess.check_output([*command, *words], env=dict(os.environ, BENCH_TOKEN=plane.token, **variables))
    done: dict[str, Any] = json.loads(said.splitlines()[-1])
    if done["refused"] or done["broken"]:
        raise RuntimeError(f"{name}: not every request succeeded: {done}")
    return {f"{name}: CPU, us": (plane.cpu_seconds() - cpu) / done["requests"] * 1e6,
            f"{name}: time for 1,000, ms": done["microseconds"] / done["requests"]}


async def create_config_maps(plane: ControlPlane, connections: int) -> Figures:
    await settle(plane)
    return load_with(plane, "durable CREATE", load.Write("POST", CONFIG_MAPS, load.configmap("NAME")).words, connections, 4)


async def requests(plane: ControlPlane, pods: int) -> Figures:
    plane.start(scheduler=False)
    out = {"slowest of the first requests, ms": await first_requests(plane)}
    await for_each(plane.token, pods, create_running_pod)
    await for_each(plane.token, max(pods // REPLICAS, 1), create_deployment)
    for name, read in FIRST_READS.items():
        out |= await first_read(plane, name, read)
    for name, read in READS.items():
        await Connection(plane.token, read.headers).request("GET", read.path)
        await asyncio.sleep(0.5)  # Go collects the garbage of the previous row
        # The requests that are under way at the end cost time and are not counted, so there are few connections.
        out |= load_with(plane, name, load.read(read.path), 2, 2, BENCH_ACCEPT=read.accept, BENCH_ENCODING=read.encoding)
    out |= await create_config_maps(plane, 16)
    await settle(plane)
    body = plane.folder / "pod.protobuf"
    body.write_bytes(pod_in_protobuf())
    return out | load_with(plane, "durable CREATE of a pod", ("POST", PODS, PROTOBUF), 16, 2, BENCH_ACCEPT=PROTOBUF,
                           BENCH_BODY=str(body))


async def replicated(plane: ControlPlane, connections: int) -> Figures:
    """The creations of ConfigMaps on the first of three servers."""
    plane.start(scheduler=False, servers=3)
    return await create_config_maps(plane, connections)
