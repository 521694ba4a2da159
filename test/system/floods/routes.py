"""A server's routes, each with the ways in which a client can make it hold memory.

Resources come from discovery. Other paths come from the source files that dispatch them. A verb or a streaming
subresource that this file does not know raises KeyError.
"""

import json
import re
from dataclasses import dataclass
from pathlib import Path

from floods.clients import Http1, Http2, spdy, websocket

SOURCES = Path(__file__).resolve().parents[3] / "src"
NAMESPACE, NAME = "team", "large"
API_PORT, KUBELET_PORT = 6443, 10250
BODY = json.dumps({"metadata": {"name": NAME}, "unknown": "x" * 3_000_000}).encode()

READS = {"json": Http1(), "yaml": Http1({"Accept": "application/yaml"}), "gzip": Http1({"Accept-Encoding": "gzip"}),
         "http2": Http2(), "fields": Http1({"a": "\r\na:" * 200_000})}
WRITES = {"whole": Http1({"Content-Type": "application/json"}, BODY), "unfinished": Http1(body=BODY, unfinished=True)}
PROGRAM = {"websocket": websocket("v5.channel.k8s.io", final=True),
           "spdy": spdy([{"streamtype": name} for name in ["error", "stdin", "stdout", *"abcdefghijkl"]])}
VERBS = {
    "get": ("GET", True, "", {way: READS[way] for way in ("yaml", "http2")}),
    "list": ("GET", False, "", {way: READS[way] for way in ("gzip", "http2")}),
    "watch": ("GET", False, "?watch=1&includeObject=Object", {
        "websocket": websocket(), "http2": Http2(), "table": Http1({"Accept": "application/json;as=Table;g=meta.k8s.io;v=v1"})}),
    "create": ("POST", False, "?dryRun=All", WRITES),
    "update": ("PUT", True, "?dryRun=All", {"whole": WRITES["whole"]}),
    "patch": ("PATCH", True, "?dryRun=All", {"whole": Http1({"Content-Type": "application/merge-patch+json"}, BODY)}),
    "delete": ("DELETE", True, "?dryRun=All", {"yaml": READS["yaml"]}),
    "deletecollection": ("DELETE", False, f"?dryRun=All&fieldSelector=metadata.name={NAME}", {"yaml": READS["yaml"]}),
}
STREAMS = {
    "pods/log": ("get", "?follow=true", {"json": Http1(), "http2": Http2(), "websocket": websocket()}),
    "pods/exec": ("create", "?stdin=true&stdout=true&command=yes", PROGRAM),
    "pods/attach": ("create", "?stdin=true&stdout=true", PROGRAM),
    "pods/portforward": ("create", "?ports=8080", {
        "websocket": websocket("v4.channel.k8s.io"), "tunnel": websocket("SPDY/3.1+portforward.k8s.io"),
        "spdy": spdy([{"streamtype": "data", "port": "8080", "requestid": str(each)} for each in range(15)])}),
    "pods/proxy": ("get", "/page.html", {"json": Http1(), "websocket": websocket()}),
    "services/proxy": ("get", "/page.html", {"json": Http1()}),
    "nodes/proxy": ("get", "/pods", READS),
}


@dataclass
class Flood:
    name: str
    method: str
    path: str
    client: object
    access: dict  # of a SubjectAccessReview; None: the route needs no credentials
    port: int = API_PORT


def access_to(verb, resource, group="", namespace=""):
    resource, _, subresource = resource.partition("/")
    return {"resourceAttributes": {"verb": verb, "group": group, "resource": resource, "subresource": subresource,
                                   "namespace": namespace}}


def of_resource(root, group, resource, node):
    name, namespace = resource["name"], NAMESPACE if resource["namespaced"] else ""
    plural, slash, subresource = name.partition("/")
    collection = f"{root}/namespaces/{namespace}/{plural}" if namespace else f"{root}/{plural}"
    one = f"{collection}/{node if plural == 'nodes' else NAME}{slash}{subresource}"
    if resource["kind"].endswith("Options") or name in STREAMS:
        verb, rest, ways = STREAMS[name]
        for way, client in ways.items():
            yield Flood(f"{name} {way}", "GET", one + rest, client, access_to(verb, name, group, namespace))
        return
    for verb in resource["verbs"]:
        method, is_named, query, ways = VERBS[verb]
        for way, client in ways.items():
            yield Flood(f"{verb} {name}{group and '.'}{group} {way}", method,
                        (one if is_named or subresource else collection) + query, client, access_to(verb, name, group, namespace))


def literals(pattern, *files):
    found = {each for file in files for each in re.findall(pattern, (SOURCES / file).read_text())}
    assert found, f"{files} have no routes like {pattern}"
    return sorted(found)


READ_CLUSTER = ("/console/findings", "/console/connections", "/console/history")


def of_path(name, path, access, port=API_PORT):
    for way, client in (READS | {"unfinished": WRITES["unfinished"]}).items():
        yield Flood(f"{name} {way}", "GET", path, client, access, port)


def all_floods(api, node):
    groups = [(f"/apis/{each['preferredVersion']['groupVersion']}", each["name"]) for each in api.get("/apis")["groups"]]
    for root, group in [("/api/v1", ""), *groups]:
        for resource in api.get(root)["resources"]:
            yield from of_resource(root, group, resource, node)
    front = [each for each in (SOURCES / "apiserver/front").iterdir() if not each.stem.endswith("_test")]
    for path in [*literals(r'"(/[\w./-]+)"', *front), "/openapi/v3/api/v1", "/mk/v1/health"]:
        yield from of_path(path, path, {"nonResourceAttributes": {"verb": "get", "path": path}})
    for path in [*literals(r'"(/console[\w./-]*)"', "console/pages.cc"), "/console/console.js"]:
        access = access_to("list", "pods", namespace=NAMESPACE) if path in READ_CLUSTER else None
        yield from of_path(path, f"{path}?namespace={NAMESPACE}", access)
    kubelet = "kubelet/server/kubelet_server.cc"
    below = [("stats/" if each == "summary" else "metrics/") + each for each in literals(r'parts\[1\] == "(\w+)"', kubelet)]
    for path in literals(r'what == "(\w+)"', kubelet) + below:
        yield from of_path(f"kubelet /{path}", "/" + path, access_to("get", "nodes/proxy"), KUBELET_PORT)
