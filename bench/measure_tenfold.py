"""Ten times the pods on one node: how much more processor time do their start and their deletion take?"""

import concurrent.futures
import statistics
from typing import Any

import cluster as clusters
import processes
from lab.cluster import Cluster

FLAGS = ["--kubelet-arg", "max-pods=400", "--kube-controller-manager-arg", "node-cidr-mask-size=22"]
RUNNING = {"fieldSelector": "status.phase=Running"}


def measure(cluster: Cluster, count: int) -> tuple[float, float]:
    """The seconds of the server's own process. One watch follows the pods, so that no polling counts."""
    def follow(version: str, kind: str, **selector: str) -> None:
        left = count
        for event in cluster.api.watch(clusters.PODS, timeout=600, resourceVersion=version, **selector):
            if event["type"] == "ERROR":
                raise RuntimeError(event["object"]["message"])
            left -= event["type"] == kind
            if left == 0:
                return
        raise RuntimeError(f"{left} of {count} pods were not {kind}")

    def seconds() -> float:
        return float(processes.cpu_seconds(cluster.server.find()))

    def present_version() -> str:
        return str(cluster.api.get(clusters.PODS + "?limit=1")["metadata"]["resourceVersion"])

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        began, running = seconds(), pool.submit(follow, present_version(), "ADDED", **RUNNING)
        for number in range(count):
            cluster.api.create(clusters.PODS, clusters.pod(f"pod-{number}"))
        running.result()
        started, gone = seconds(), pool.submit(follow, present_version(), "DELETED")
        cluster.api.delete(clusters.PODS)
        gone.result()
    return started - began, seconds() - started


def run(bench: Any) -> None:
    cluster = clusters.ready_cluster(bench, "tenfold", FLAGS)
    small = 3 if bench.quick else 30
    measure(cluster, small)  # The first pod unpacks the image.
    # The kernel frees the namespaces of deleted pods later, so the small runs come first.
    runs = {count: [measure(cluster, count) for _ in range(bench.runs)] for count in (small, 10 * small)}
    for index, work in enumerate(("start", "deletion")):
        seconds = {count: statistics.median(each[index] for each in results) for count, results in runs.items()}
        for count, value in seconds.items():
            bench.report.add(f"{work} of {count} pods: processor time", "s", value)
        bench.report.add(f"{work} of ten times the pods / the small number", "times", seconds[10 * small] / seconds[small])
    cluster.host.end()
