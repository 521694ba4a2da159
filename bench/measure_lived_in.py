"""One machine with 40 real pods, with mk and with Kubernetes. README.md describes the work and the figures."""

import os
import platform
import statistics
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import lived_in
from lab.client import Client
from lab.wait import eventually
from lived_in import APPS, BATCH, CORE, HTTP_PROBE, SERVE, WEB_PORT, container
from metered_node import DISK, Counters, KubernetesNode, MeteredNode, MkNode
from pod_streams import FILE_MB, PodStreams
from pod_traffic import PodTraffic

DAY, FOLLOWED_LINES, UPDATED_PODS = 86400, 1500, 10
OBSERVED_SECONDS = 60  # a whole period of the CronJob, the scrapes and the probes
PARTS = ("rest", "job", "ready", "streams", "observers", "packets")
SLOW_START = f"sleep 0.3; httpd -p {WEB_PORT} -h /bin; cat /proc/uptime; exec sleep 86400"


def uptime(text: str) -> float:
    return float(text.split()[0])


class Comparison:
    """The nodes rest at the same time. They get each other piece of work in turn."""

    def __init__(self, bench: Any, nodes: list[MeteredNode]) -> None:
        self._bench, self._nodes = bench, nodes
        self._accounts = {node: lived_in.move_in(node) for node in nodes}
        self._quiet: dict[MeteredNode, Counters] = {}
        self._pair = [nodes[0], nodes[-1]]  # for work in which the OCI runtime plays no part
        self._turn = 0

    def _add(self, name: str, unit: str, values: dict[MeteredNode, float]) -> None:
        peer = values.get(self._nodes[-1])
        for node, value in values.items():
            self._bench.report.add(f"{name}: {node.name}", unit, value)
            if peer is not None and isinstance(node, MkNode) and value > 0:
                self._bench.report.add(f"{name}: Kubernetes / {node.name}", "x", peer / value)

    def _observe(self) -> dict[MeteredNode, Counters]:
        before = {node: node.counters() for node in self._nodes}
        time.sleep(OBSERVED_SECONDS)
        return {node: node.counters() - counters for node, counters in before.items()}

    def _cost(self, node: MeteredNode, work: Callable[[], object]) -> Counters:
        """What the work adds to the pods' own cost."""
        before = node.counters()
        work()
        used = node.counters() - before
        return used - self._quiet[node].over(used.seconds)

    def _settle(self) -> None:
        time.sleep(10)
        for node in self._nodes:
            node.sync()

    def quiet(self) -> None:
        self._turn += 1
        self._settle()
        self._quiet = self._observe()
        self._add("the pods alone, written", "MB a day",
                  {node: used.over(DAY).written_bytes / 1e6 for node, used in self._quiet.items()})

    def rest(self) -> None:
        activities = [lived_in.Activity(node, account) for node, account in self._accounts.items()]
        self._settle()
        self._add("at rest, processor", "% of a core",
                  {node: 100 * used.processor_seconds / used.seconds for node, used in self._observe().items()})
        self._add("at rest, PSS", "MiB", {node: node.pss_bytes() / 2**20 for node in self._nodes})
        for activity in activities:
            activity.stop()

    def job(self) -> None:
        def run(node: MeteredNode) -> None:
            node.api.create(BATCH + "/jobs", {"metadata": {"name": "short", "labels": {"app": "short"}},
                                              "spec": {**lived_in.JOB, "ttlSecondsAfterFinished": 0}})
            eventually(lambda: not node.api.get(CORE + "/pods?labelSelector=job-name")["items"]
                       and not node.api.get(BATCH + "/jobs")["items"], 60, "the end of the Job")
            time.sleep(6)  # for delayed writes
            node.sync()

        self._settle()
        used = {node: self._cost(node, lambda: run(node)) for node in self._pair}
        self._add("a short Job, written", "kB", {node: each.written_bytes / 1e3 for node, each in used.items()})
        self._add("a short Job, flushes", "", {node: each.flushes for node, each in used.items()})

    def ready(self) -> None:
        def lateness(node: MeteredNode, name: str) -> float:
            lived_in.start_pod(node, name, container(SLOW_START, readinessProbe=HTTP_PROBE))
            seen = uptime(Path("/proc/uptime").read_text())
            listened = uptime(eventually(lambda: node.api.expect(200, "GET", f"{CORE}/pods/{name}/log").text, 20, "the log"))
            node.api.delete(f"{CORE}/pods/{name}")
            return seen - listened

        self._add("from listening to Ready", "s", {
            node: statistics.median(lateness(node, f"web-{self._turn}-{each}") for each in range(5)) for node in self._pair})
        self._add(f"a rolling update of {UPDATED_PODS} pods", "s", {node: self._update(node) for node in self._pair})

    def _update(self, node: MeteredNode) -> float:
        def wait_complete(generation: int) -> None:
            wanted = {"observedGeneration": generation, "replicas": UPDATED_PODS, "updatedReplicas": UPDATED_PODS,
                      "availableReplicas": UPDATED_PODS}
            lived_in.wait_for(node, APPS + "/deployments", "app=web",
                              lambda found: all(found[0]["status"].get(name) == count for name, count in wanted.items()))

        web = lived_in.deployment("web", "updated", UPDATED_PODS,
                                  {"containers": [container(f"sleep 0.3; {SERVE}", readinessProbe=HTTP_PROBE)]})
        web["metadata"]["labels"] = {"app": "web"}
        node.api.create(APPS + "/deployments", web)
        wait_complete(1)
        began = time.monotonic()
        change = {"spec": {"template": {"metadata": {"annotations": {"v": "2"}}}}}
        changed = node.api.patch("merge", APPS + "/deployments/web", change)
        wait_complete(changed["metadata"]["generation"])
        took = time.monotonic() - began
        node.api.delete(APPS + "/deployments/web")
        lived_in.wait_for(node, CORE + "/pods", "app=web", lambda pods: not pods)
        return took

    def streams(self) -> None:
        seconds = {node: self._stream_seconds(node) for node in self._pair}
        for index, (name, unit, scale) in enumerate((("a followed log line", "us", 1e6), ("logs --since in 8 MB", "ms", 1e3),
                                                     ("port-forward", "ms per MB", 1e3))):
            self._add(name, unit, {node: scale * each[index] for node, each in seconds.items()})

    def _stream_seconds(self, node: MeteredNode) -> tuple[float, float, float]:
        pod = PodStreams(node)
        with pod.kubectl("logs", "--follow", "streams"):
            followed = self._cost(node, lambda: pod.log_slowly(FOLLOWED_LINES))
        pod.log_at_once(57000)
        time.sleep(3)
        since = self._cost(node, lambda: [pod.read_log("sinceSeconds=1") for _ in range(50)])  # type: ignore[func-returns-value]
        with pod.kubectl("port-forward", "streams", f":{WEB_PORT}") as output:
            port = int(output.read_text().partition("127.0.0.1:")[2].split()[0])
            forwarded = self._cost(node, lambda: pod.download(port))
        pod.stop()
        return followed.processor_seconds / FOLLOWED_LINES, since.processor_seconds / 50, forwarded.processor_seconds / FILE_MB

    def observers(self) -> None:
        def scrape(node: MeteredNode) -> tuple[float, int]:
            client = Client(node.host.address, lived_in.KUBELET_PORT, self._accounts[node])
            size = len(lived_in.scrape(client, "/metrics/resource"))
            used = self._cost(node, lambda: [lived_in.scrape(client, "/metrics/resource") for _ in range(20)])
            return used.processor_seconds / 20, size

        scrapes = {node: scrape(node) for node in self._pair}
        self._add("a scrape of /metrics/resource", "ms", {node: 1e3 * seconds for node, (seconds, _) in scrapes.items()})
        self._add("a scrape of /metrics/resource, sent", "kB", {node: size / 1e3 for node, (_, size) in scrapes.items()})
        mk = self._nodes[0]
        assert isinstance(mk, MkNode)
        doctor = (mk.mk, "doctor", "--data-dir", mk.data, "--kubeconfig", str(mk.kubeconfig))
        used = self._cost(mk, lambda: [mk.host.run(*doctor, check=False) for _ in range(5)])
        self._add("mk doctor, the server's processor time", "ms", {mk: 1e3 * used.processor_seconds / 5})

    def packets(self) -> None:
        traffic = {node: PodTraffic(node) for node in self._pair}
        for what, seconds in (("packet", PodTraffic.seconds_per_packet), ("connection", PodTraffic.seconds_per_connection)):
            for way in PodTraffic.WAYS:
                rounds = [{node: 1e6 * seconds(each, way) for node, each in traffic.items()} for _ in range(15)]
                self._add(f"a {what} {way}", "us", {node: statistics.median(each[node] for each in rounds) for node in traffic})
        for node, each in traffic.items():
            each.stop()
            eventually(lambda: not node.api.get(CORE + "/pods?labelSelector=!group")["items"], 60, "the end of the pods")


def crun_beside(bench: Any) -> Path | None:
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), "arm")
    crun = Path(bench.binary).with_name(f"crun-linux-{architecture}")
    if not crun.exists():
        bench.say(f"{crun} is missing, so mk is measured only with runc")
    return crun if crun.exists() else None


def start_nodes(bench: Any) -> list[MeteredNode]:
    """The first node is mk, and the last one is Kubernetes."""
    nodes = [MkNode(bench, "mk", DISK, crun)] if (crun := crun_beside(bench)) else []
    return [*nodes, MkNode(bench, "mk with runc", f"{DISK}/elsewhere", None), KubernetesNode(bench)]


def run(bench: Any) -> None:
    parts = os.environ.get("MK_LIVED_IN_PARTS", " ".join(PARTS)).split()
    if unknown := set(parts) - set(PARTS):
        raise ValueError(f"MK_LIVED_IN_PARTS has {', '.join(sorted(unknown))}; the parts are {', '.join(PARTS)}")
    comparison = Comparison(bench, start_nodes(bench))
    for _ in range(bench.runs):
        for part in ("quiet", *parts):
            bench.say(f"lived_in: {part}")
            getattr(comparison, part)()
