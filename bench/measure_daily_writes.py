"""What a node with 40 pods writes in a day, with mk and with Kubernetes. README.md describes the work."""

import base64
import random
import time
from typing import Any

import lived_in
from measure_lived_in import DAY, crun_beside
from metered_node import DISK, KubernetesNode, MeteredNode, MkNode

AGING_WRITES, AGING_BYTES = 130, 100_000  # three segments of mk's log, after which it reuses them
COMPACTED_SECONDS = 660  # two compactions, which drop the versions that aged the store
OBSERVED_SECONDS = 1800


def age(node: MeteredNode) -> None:
    chance, path = random.Random(1), lived_in.CORE + "/configmaps"
    node.api.create(path, {"metadata": {"name": "aging"}})
    for _ in range(AGING_WRITES):
        node.api.patch("merge", path + "/aging", {"binaryData": {"a": base64.b64encode(chance.randbytes(AGING_BYTES)).decode()}})
    node.api.delete(path + "/aging")


def run(bench: Any) -> None:
    nodes = [MkNode(bench, "mk", DISK, crun_beside(bench)), KubernetesNode(bench)]
    accounts = [lived_in.move_in(node) for node in nodes]
    for node in nodes:
        age(node)
    activities = [lived_in.Activity(node, account) for node, account in zip(nodes, accounts, strict=True)]
    time.sleep(5 if bench.quick else COMPACTED_SECONDS)
    for node in nodes:
        node.sync()
    before = [node.counters() for node in nodes]
    time.sleep(60 if bench.quick else OBSERVED_SECONDS)
    for node, counters in zip(nodes, before, strict=True):
        node.sync()
        daily = (node.counters() - counters).over(DAY)
        bench.report.add(f"at rest, written: {node.name}", "MB a day", daily.written_bytes / 1e6)
        bench.report.add(f"at rest, flushes: {node.name}", "a day", daily.flushes)
    for activity in activities:
        activity.stop()
