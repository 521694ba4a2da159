"""The work that versus.py gives to a control plane. Each function returns its figures by name."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, TypeVar

from async_api import Connection, for_each
from control_planes import ControlPlane
from report import percentile
from simulated_nodes import SimulatedNodes
from write_counter import WriteCounter

Figures = dict[str, float]
Result = TypeVar("Result")
PODS_PER_NODE = 30
PODS_PER_NAMESPACE = 3000
UPDATED_MAX = 2400  # pods
PHASE_SECONDS_MAX = 1800
# What the Pod Security level "restricted" demands of a container.
RESTRICTED = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True, "runAsUser": 1000,
              "seccompProfile": {"type": "RuntimeDefault"}}
CONTAINER = {"name": "c", "image": "i", "ports": [{"containerPort": 80}], "securityContext": RESTRICTED,
             "resources": {"requests": {"cpu": "100m", "memory": "50Mi"}}}


async def beside(main: Coroutine[Any, Any, Result], *endless: Coroutine[Any, Any, None]) -> Result:
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(each) for each in endless]
        result = await main
        for task in tasks:
            task.cancel()
    return result


async def settle(plane: ControlPlane) -> None:
    """Waits until the use of the processors is low and has stopped falling, so that deferred work counts too."""
    last = float("inf")
    for _ in range(300):
        before = plane.cpu_seconds()
        await asyncio.sleep(1)
        used = plane.cpu_seconds() - before
        if 0.7 * last <= used < 0.6:
            return
        last = used


async def phase(plane: ControlPlane, name: str, count: int, begin: Awaitable[object], done: Callable[[], bool],
                unit: str = "pod") -> Figures:
    api, reads = Connection(plane.token), []
    await api.request("GET", "/readyz")
    cpu, began = plane.cpu_seconds(), time.monotonic()
    await begin
    while True:
        asked = time.monotonic()
        await api.request("GET", "/api/v1/namespaces/default")
        reads.append(time.monotonic() - asked)
        if done():
            break
        if asked > began + PHASE_SECONDS_MAX:
            raise RuntimeError(f"{plane.name} did not finish the phase '{name}'")
        await asyncio.sleep(0.05)
    seconds = time.monotonic() - began
    await settle(plane)
    return {f"{name}: CPU per {unit}, ms": (plane.cpu_seconds() - cpu) / count * 1e3, f"{name}: time, s": seconds,
            f"{name}: p99 of a GET, ms": percentile(reads, 99) * 1e3}


class Deployments:
    """Deployments of one size, each with a Service."""

    def __init__(self, pods: int, replicas: int) -> None:
        self.replicas, self.count = replicas, max(pods // replicas, 1)
        self.per_namespace = max(PODS_PER_NAMESPACE // replicas, 1)

    def namespace_of(self, number: int) -> str:
        return f"namespaces/s{number // self.per_namespace}"

    async def create_namespaces(self, api: Connection) -> None:
        for number in range(0, self.count, self.per_namespace):
            await api.request("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace_of(number).split("/")[1]}})

    async def deploy(self, api: Connection, number: int) -> None:
        metadata, labels = {"name": f"a{number}"}, {"app": f"a{number}"}
        await api.request("POST", f"/api/v1/{self.namespace_of(number)}/services",
                          {"metadata": metadata, "spec": {"selector": labels, "ports": [{"port": 80}]}})
        await api.request("POST", f"/apis/apps/v1/{self.namespace_of(number)}/deployments", {"metadata": metadata, "spec": {
            "replicas": self.replicas, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [CONTAINER]}}}})

    async def update(self, api: Connection, number: int) -> None:
        await api.request("PATCH", f"/apis/apps/v1/{self.namespace_of(number)}/deployments/a{number}",
                          {"spec": {"template": {"metadata": {"annotations": {"version": "2"}}}}})

    async def check_converged(self, api: Connection) -> None:
        """Cheap work that is incomplete would be no result."""
        for namespace in map(self.namespace_of, range(0, self.count, self.per_namespace)):
            owners = json.loads(await api.request("GET", f"/apis/apps/v1/{namespace}/deployments"))["items"]
            slices = json.loads(await api.request("GET", f"/apis/discovery.k8s.io/v1/{namespace}/endpointslices"))["items"]
            available = sum(each["status"].get("availableReplicas", 0) for each in owners)
            endpoints = sum(endpoint["conditions"]["ready"] for each in slices for endpoint in each["endpoints"] or [])
            if not available == endpoints == len(owners) * self.replicas:
                raise RuntimeError(f"{len(owners)} Deployments have {available} available pods and {endpoints} ready endpoints")


async def cluster(plane: ControlPlane, size: int, replicas: int, count_writes: bool = False) -> Figures:
    """Deployments with Services until all pods are Ready, a rolling update, and the deletion of a namespace."""
    plane.start(scheduler=True)
    work, api, counter = Deployments(size, replicas), Connection(plane.token), WriteCounter(plane.token)
    pods = work.count * replicas
    nodes = SimulatedNodes(plane.token, max(pods // PODS_PER_NODE, 1))

    async def measured(name: str, count: int, begin: Awaitable[object], done: Callable[[], bool]) -> Figures:
        if not count_writes:
            return await phase(plane, name, count, begin, done)
        await counter.take(api)
        await phase(plane, name, count, begin, done)
        return {f"{name}: {kind}": each / count for kind, each in (await counter.take(api)).items()}

    async def main() -> Figures:
        await work.create_namespaces(api)
        await nodes.join()
        await settle(plane)
        out = await measured("until Ready", pods, for_each(plane.token, work.count, work.deploy),
                             lambda: len(nodes.ready) == pods)
        await work.check_converged(api)
        updated = min(work.count, max(UPDATED_MAX // replicas, 1))
        old = {path for path in nodes.pods if int(path.rpartition("/a")[2].split("-")[0]) < updated}
        out |= await measured("rolling update", len(old), for_each(plane.token, updated, work.update),
                              lambda: len(nodes.ready) == len(nodes.pods) == pods and old.isdisjoint(nodes.pods))
        await work.check_converged(api)
        if count_writes:
            return out
        deleted = min(work.count, work.per_namespace) * replicas
        out |= await phase(plane, "namespace deleted", deleted, api.request("DELETE", f"/api/v1/{work.namespace_of(0)}"),
                           lambda: len(nodes.pods) == pods - deleted)
        return out | {"peak memory, MB": plane.peak_bytes() / 1e6, "longest heartbeat gap, s": nodes.longest_heartbeat_gap}

    return await beside(main(), nodes.send_heartbeats(), nodes.run_pods(), *([counter.watch()] if count_writes else []))


async def writes(plane: ControlPlane, size: int, replicas: int) -> Figures:
    """The stored writes for each pod of the first two phases of cluster(), by resource and kind of change."""
    return await cluster(plane, size, replicas, count_writes=True)


async def scheduling(plane: ControlPlane, pods: int) -> Figures:
    """Waiting pods with a spread constraint, three for each node. The time includes the scheduler's start."""
    plane.start(scheduler=False)
    nodes, api = SimulatedNodes(plane.token, max(pods // 3, 1)), Connection(plane.token)

    async def create(connection: Connection, number: int) -> None:
        labels = {"app": f"a{number % 20}"}
        spread = {"maxSkew": 5, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "ScheduleAnyway",
                  "labelSelector": {"matchLabels": labels}}
        await connection.request("POST", "/api/v1/namespaces/default/pods", {
            "metadata": {"name": f"p{number}", "labels": labels},
            "spec": {"topologySpreadConstraints": [spread], "containers": [CONTAINER]}})

    async def main() -> Figures:
        await nodes.join()
        await for_each(plane.token, pods, create)
        await settle(plane)
        cpu, began = plane.cpu_seconds(), time.monotonic()
        plane.start_scheduler()
        async with asyncio.timeout(PHASE_SECONDS_MAX):
            while json.loads(await api.request("GET", "/api/v1/pods?fieldSelector=spec.nodeName%3D&limit=1"))["items"]:
                await asyncio.sleep(0.02 + (time.monotonic() - began) / 30)
        return {"time, s": time.monotonic() - began, "CPU per pod, ms": (plane.cpu_seconds() - cpu) / pods * 1e3}

    return await beside(main(), nodes.send_heartbeats())
