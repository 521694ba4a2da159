"""The work of operators: many large CRDs, and custom resources that are written by server-side apply and watched."""

import asyncio
import json
from typing import Any

from async_api import Connection, for_each
from cluster_work import Figures, beside, phase
from control_planes import ControlPlane

DEFINITIONS = 150
USED = 10  # kinds that get objects
SECTIONS, FIELDS = 30, 12  # of a spec and of each section: a definition of about 90 kB
WATCHERS = 3  # of each used kind
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def definition(number: int) -> dict[str, Any]:
    text = {"type": "string", "maxLength": 253, "description": "A setting of the managed program. " * 5}
    port = {"type": "object", "required": ["name"], "properties": {"name": text, "port": {"type": "integer", "default": 80}}}
    section = {"type": "object", "properties": {f"field{each}": text for each in range(FIELDS)} | {
        "ports": {"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"], "items": port}}}
    sections = {f"section{each}": section for each in range(SECTIONS)}
    spec = {"type": "object", "x-kubernetes-validations": [{"rule": "self.replicas >= 0"}],
            "properties": {"replicas": {"type": "integer", "default": 1}} | sections}
    schema = {"type": "object", "properties": {"spec": spec, "status": section}}
    return {"metadata": {"name": f"kind{number}s.bench.example"}, "spec": {
        "group": "bench.example", "scope": "Namespaced", "names": {"plural": f"kind{number}s", "kind": f"Kind{number}"},
        "versions": [{"name": "v1", "served": True, "storage": True, "subresources": {"status": {}},
                      "schema": {"openAPIV3Schema": schema}}]}}


def collection(number: int) -> str:
    return f"/apis/bench.example/v1/namespaces/default/kind{number % USED}s"


async def apply(api: Connection, number: int, manager: str, value: str) -> None:
    """The operator applies the status, and a user the spec."""
    section = {f"field{each}": value for each in range(FIELDS)} | {"ports": [{"name": "web"}, {"name": "metrics", "port": 9090}]}
    body = {"apiVersion": "bench.example/v1", "kind": f"Kind{number % USED}", "metadata": {"name": f"o{number}"}}
    is_status = manager == "operator"
    part: dict[str, object] = {"status": section} if is_status else {"spec": {f"section{each}": section for each in range(4)}}
    await api.request("PATCH", f"{collection(number)}/o{number}{'/status' * is_status}?fieldManager={manager}", body | part)


async def operator(plane: ControlPlane, objects: int) -> Figures:
    plane.start(scheduler=False)
    established: set[str] = set()
    events = 0

    async def watch_definitions() -> None:
        async for line in Connection(plane.token).watch(CRDS + "?watch=1"):
            crd = json.loads(line)["object"]
            conditions = {each["type"]: each["status"] for each in crd["status"].get("conditions") or []}
            if crd["spec"]["group"] == "bench.example" and conditions.get("Established") == "True":
                established.add(crd["metadata"]["name"])

    async def count_events(kind: int) -> None:
        nonlocal events
        while events == 0:  # kube-apiserver refuses watches until it has a cache of the kind
            async for _ in Connection(plane.token).watch(collection(kind) + "?watch=1&resourceVersion=0"):
                events += 1
            await asyncio.sleep(0.1)
        raise RuntimeError(f"{plane.name} ended the watch of {collection(kind)}")

    async def write(name: str, manager: str, value: str, changes: int) -> Figures:
        expected = events + changes * WATCHERS
        work = for_each(plane.token, objects, lambda api, number: apply(api, number, manager, value))
        return await phase(plane, name, objects, work, lambda: events == expected, "object")

    async def write_all() -> Figures:
        await asyncio.sleep(5)  # kube-apiserver delays the first creations of a new kind
        out = await write("apply creates", "user", "first", objects)
        out |= await write("apply changes", "user", "second", objects)
        out |= await write("apply changes nothing", "user", "second", 0)
        return out | await write("apply to the status", "operator", "ready", objects)

    work = for_each(plane.token, DEFINITIONS, lambda api, number: api.request("POST", CRDS, definition(number)), 4)
    defined = phase(plane, "CRDs established", DEFINITIONS, work, lambda: len(established) == DEFINITIONS, "CRD")
    figures = await beside(defined, watch_definitions())
    figures |= await beside(write_all(), *(count_events(kind) for kind in range(USED) for _ in range(WATCHERS)))
    return {name: value for name, value in figures.items() if "p99" not in name} | {"peak memory, MB": plane.peak_bytes() / 1e6}
