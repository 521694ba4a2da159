#!/usr/bin/env python3
"""The work from which scripts/release_profile.sh records a profile: a node, its gateway, and three servers. As root."""

import argparse
import asyncio
import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import run  # first, because it puts the laboratory on the path
import cluster_work
import lived_in
import measure_gateway
import operator_work
import reverse_proxies
from async_api import Connection, for_each
from cluster import BenchLaboratory, ready_cluster
from control_planes import Mk
from metered_node import DISK, MkNode
from pod_streams import PodStreams
from simulated_nodes import SimulatedNodes

NODES, SHOPS, ROUNDS = 6, 20, 24
NODE_SECONDS = 70  # long enough for the work of each minute
WORKLOADS = (("deployments", "web", 7), ("deployments", "cart", 3), ("statefulsets", "db", 2), ("daemonsets", "logs", NODES))
PODS = SHOPS * sum(replicas for _, _, replicas in WORKLOADS)


def template(name: str, version: int) -> dict[str, Any]:
    container = {
        "name": "c", "image": f"registry.example/{name}:{version}", "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": "MODE", "value": "shop"}, {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "volumeMounts": [{"name": "settings", "mountPath": "/etc/shop"}],
        "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
        "resources": {"requests": {"cpu": "50m"}, "limits": {"memory": "128Mi"}},
        "securityContext": {"allowPrivilegeEscalation": False}}
    return {"metadata": {"labels": {"app": name, "tier": "shop"}},
            "spec": {"containers": [container], "volumes": [{"name": "settings", "configMap": {"name": "settings"}}]}}


async def apply_workloads(connection: Any, shop: int, version: int) -> None:
    for resource, name, replicas in WORKLOADS:
        spec = {"selector": {"matchLabels": {"app": name}}, "template": template(name, version)}
        kind = {"deployments": "Deployment", "statefulsets": "StatefulSet", "daemonsets": "DaemonSet"}[resource]
        await connection.request("PATCH", f"/apis/apps/v1/namespaces/shop{shop}/{resource}/{name}?fieldManager=deploy", {
            "apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name},
            "spec": spec if kind == "DaemonSet" else spec | {"replicas": replicas}})


async def open_shop(connection: Any, shop: int) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "baseline"} if shop % 2 else {}
    await connection.request("POST", "/api/v1/namespaces", {"metadata": {"name": f"shop{shop}", "labels": labels}})
    core = f"/api/v1/namespaces/shop{shop}"
    if shop % 4 == 0:
        await connection.request("POST", core + "/resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"pods": "99"}}})
    await connection.request("POST", core + "/configmaps", {"metadata": {"name": "settings"}, "data": {"currency": "EUR"}})
    for _, name, _ in WORKLOADS[:3]:
        await connection.request("POST", core + "/services", {
            "metadata": {"name": name}, "spec": {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": "http"}]}})
    await apply_workloads(connection, shop, 1)


async def use_shop(connection: Any, shop: int) -> None:
    """The requests of users and operators."""
    core = f"/api/v1/namespaces/shop{shop}"
    for number in range(ROUNDS):
        path = core + ("/secrets" if number % 4 == 0 else "/configmaps")
        made = json.loads(await connection.request("POST", path, {
            "metadata": {"name": f"o{number}", "labels": {"round": str(number % 3)}}, "data": {"text": "dGV4dCA" * 4 * number}}))
        await connection.request("PUT", f"{path}/o{number}", made | {"data": {"text": "dGV4"}})
        await connection.request("PATCH", f"{path}/o{number}", {"metadata": {"annotations": {"seen": "true"}}})
        for read in (f"{path}/o{number}", core + "/services/web", path, core + "/pods?labelSelector=app%3Dweb"):
            await connection.request("GET", read)
        if number % 2:
            await connection.request("DELETE", f"{path}/o{number}")
        if number % 8 == 0:
            for manager in ("user", "operator"):
                await operator_work.apply(connection, shop * operator_work.USED, manager, str(number))


async def until(condition: Callable[[], bool]) -> None:
    async with asyncio.timeout(300):
        while not condition():
            await asyncio.sleep(0.2)


async def train(plane: Any) -> None:
    nodes = SimulatedNodes(plane.token, NODES)

    async def main() -> None:
        await nodes.join()
        await Connection(plane.token).request("POST", operator_work.CRDS, operator_work.definition(0))
        await for_each(plane.token, SHOPS, open_shop)
        await until(lambda: len(nodes.ready) == PODS)
        await for_each(plane.token, SHOPS, lambda connection, shop: apply_workloads(connection, shop, 2))
        await for_each(plane.token, SHOPS, use_shop)
        await cluster_work.settle(plane)
        await for_each(plane.token, SHOPS,
                       lambda connection, shop: connection.request("DELETE", f"/api/v1/namespaces/shop{shop}"))
        await until(lambda: not nodes.pods)

    await cluster_work.beside(main(), nodes.send_heartbeats(), nodes.run_pods())


def train_node(bench: Any) -> None:
    node = MkNode(bench, "mk", DISK, None)
    activity = lived_in.Activity(node, lived_in.move_in(node))
    time.sleep(NODE_SECONDS)
    activity.stop()
    pod = PodStreams(node)
    with pod.kubectl("logs", "--follow", "streams"):
        pod.log_slowly(500)
    with pod.kubectl("port-forward", "streams", f":{lived_in.WEB_PORT}") as output:
        pod.download(int(output.read_text().partition("127.0.0.1:")[2].split()[0]))
    pod.stop()


def train_gateway(bench: Any) -> None:
    cluster, hosts = ready_cluster(bench, "gateway"), [f"host-{number}.example" for number in range(10)]
    folder = measure_gateway.prepare(cluster, hosts)
    reverse_proxies.Proxies(cluster.host, folder).start_pod()
    measure_gateway.know_names(cluster, folder, hosts)
    measure_gateway.lead(cluster, folder, hosts)
    measure_gateway.wait_for_answers(cluster, measure_gateway.Proxy("gateway", [], {"http": 80}), hosts[-1])
    for host, (scheme, path) in zip(hosts, 2 * list(measure_gateway.CASES.values()), strict=False):
        cluster.host.run("wrk", "-t1", "-c16", "-d2s", f"{scheme}://{host}{path}")


def train_nodes(arguments: argparse.Namespace) -> None:
    lab = BenchLaboratory(shutil.copy(arguments.binary, arguments.inside / "mk"), str(arguments.inside), arguments.inside.name)
    bench = run.Bench(argparse.Namespace(quick=True, binary=arguments.binary), lab, None)
    try:
        lab.write_tools_image(bench.image)
        for work in (train_node, train_gateway):  # The functions of a node come first in the executable.
            work(bench)
            lab.end_hosts()
    finally:
        lab.end()
    subprocess.run(["ip", "link", "delete", lab.BRIDGE], check=True)  # Its network overlaps the pods of the three servers.


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, required=True)
    parser.add_argument("--keep", action="store_true", help="keep the run's folder (logs, data directories)")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.inside:
        return int(run.run_outside(arguments, __file__))
    train_nodes(arguments)
    plane = Mk(arguments.inside, str(arguments.binary.resolve()))
    try:
        plane.start(scheduler=True, servers=3)
        asyncio.run(train(plane))
    finally:
        plane.stop()
    return 0


if __name__ == "__main__":
    sys.exit(main())
