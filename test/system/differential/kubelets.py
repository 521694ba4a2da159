"""Compares the shape of what the two kubelets report about the same pod: fields and their types, and metrics with their types
and labels. Each kubelet has a host of the laboratory."""

import contextlib
import json
import re
from collections.abc import Callable

from differential.comparison import Comparison
from k3s.machine import Machine
from k3s.upstream import Upstream
from lab.client import Client
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.laboratory import Laboratory
from lab.wait import eventually
from lab.web import fetch

READ_ONLY_PORT = 10255
PODS = "/api/v1/namespaces/default/pods"
# These fields come last, because a rate needs two samples and disks are measured periodically.
SLOWEST = {"/stats/summary " + place for place in (
    ".node.cpu.usageNanoCores", ".pods[].cpu.usageNanoCores", ".pods[].containers[].cpu.usageNanoCores",
    ".pods[].containers[].rootfs.usedBytes", ".pods[].volume[].usedBytes", ".pods[].network.rxBytes")}
Reader = Callable[[str], str]


def fields_of(value: object, place: str = "") -> dict[str, dict]:
    """The type of each field. The elements of a list share one place."""
    if isinstance(value, list) and value:
        return {name: shape for item in value for name, shape in fields_of(item, place + "[]").items()}
    if isinstance(value, dict) and value and not place.endswith(".fieldsV1"):
        return {name: shape for key, item in value.items() for name, shape in fields_of(item, f"{place}.{key}").items()}
    return {} if value is None else {place: {"type": type(value).__name__.replace("float", "int")}}


def metrics_of(text: str) -> dict[str, dict]:
    """For each metric: its type, whether it has timestamps, and its label names for the node, a pod and a container."""
    types, out = dict(re.findall(r"(?m)^# TYPE (\S+) (\S+)", text)), {}
    for name, pairs, timestamp in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? \S+( \d+)?$", text):
        labels = dict(re.findall(r'(\w+)="(.*?)"', pairs))
        subject = "container" if labels.get("container") else "pod" if labels.get("pod") else "node"
        if subject != "node" or labels.get("id", "/") == "/":
            out.setdefault(name, {"type": types.get(name), "timestamp": bool(timestamp)})[subject] = " ".join(sorted(labels))
    return out


def shapes_of(read: Reader) -> dict[str, dict]:
    shapes = {path: fields_of(json.loads(read(path)))
              for path in ("/stats/summary", "/stats/summary?only_cpu_and_memory=true", "/pods")}
    shapes |= {path: metrics_of(read(path)) for path in ("/metrics/resource", "/metrics/cadvisor")}
    return {f"{path} {name}": shape for path, names in shapes.items() for name, shape in names.items()}


def start_pod(api: Client, node: str) -> None:
    limits = {"cpu": "500m", "memory": "64Mi"}
    body = pod("web", resources={"limits": limits}, volumeMounts=[{"name": "v", "mountPath": "/v"}],
               spec={"nodeName": node, "volumes": [{"name": "v", "emptyDir": {}}]})
    api.create(PODS, body)
    eventually(lambda: must_be_ready(api.get(PODS + "/web")), 60, f"the pod on {node}")


def start_upstream(lab: Laboratory, stack: contextlib.ExitStack) -> Reader:
    cluster = Cluster(lab, "kubelet")
    host = cluster.host
    stack.callback(host.end)
    k3s = Machine(cluster, host, cluster.data).k3s
    k3s.authorities()
    upstream = Upstream(host, k3s)
    upstream.isolate_node()
    upstream.start_etcd()
    upstream.start_apiserver()
    upstream.start_controllers()
    upstream.start_containerd("/var/lib/containerd", "/run/containerd")  # cAdvisor looks for the socket there
    upstream.ctr("images", "import", lab.images())
    upstream.start_kubelet(readOnlyPort=READ_ONLY_PORT, volumeStatsAggPeriod="5s")
    start_pod(upstream.api, host.name)
    return lambda path: fetch(host.address, "http://kubelet" + path, ports=(READ_ONLY_PORT,)).body.decode()


def start_mk(lab: Laboratory, stack: contextlib.ExitStack) -> Reader:
    cluster = Cluster(lab, "mk")
    stack.callback(cluster.host.end)
    start_pod(cluster.start().with_node().api, cluster.host.name)
    return lambda path: cluster.api.expect(200, "GET", f"/api/v1/nodes/{cluster.host.name}/proxy{path}").text


def run(lab: Laboratory) -> Comparison:
    with contextlib.ExitStack() as stack:
        readers = start_upstream(lab, stack), start_mk(lab, stack)
        for read in readers:
            eventually(lambda: SLOWEST <= shapes_of(read).keys(), 90, "complete statistics")  # noqa: B023
        sides = [shapes_of(read) for read in readers]
    comparison = Comparison(None)
    comparison.judge_by_name("kubelets ", sides)
    return comparison
