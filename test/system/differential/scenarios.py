"""Sequences of requests written by hand, in scenarios/. README.md describes their format."""

import itertools
import json
import os
import re

from differential.comparison import FOLDER, load
from differential.edits import value_at
from differential.kinds import define
from differential.servers import Request
from lab.wait import eventually


def run(comparison, chosen=None):
    for file in sorted(os.listdir(os.path.join(FOLDER, "scenarios"))):
        name = file.removesuffix(".yaml")
        if not chosen or name in chosen:
            _run_scenario(comparison, name, load("scenarios", file))


def _run_scenario(comparison, name, scenario):
    last = [{}, {}]  # the metadata of each server's latest successful response
    for definition in scenario.get("definitions", []):
        define(comparison.pair, definition)
    for step in scenario["steps"]:
        method, path = step["request"].split(" ", 1)
        if "until" in step:
            for server in comparison.pair:
                request = Request(method, path, step.get("body"), step.get("patch", ""))
                eventually(lambda: server.ask(request).code == step["until"], 30, step["request"])  # noqa: B023
            continue
        for suffix, (client, headers) in itertools.product(step.get("suffixes", [""]), step.get("clients", {"": {}}).items()):
            for body in step.get("bodies", [step.get("body")]):
                sent = body.encode() if isinstance(body, str) else body
                requests = [Request(method, _filled(path + suffix, metadata), _filled(sent, metadata), step.get("patch", ""),
                                    headers | step.get("headers", {})) for metadata in last]
                case = " ".join(filter(None, [name, client, method, step.get("patch"), path + suffix, body and json.dumps(body)]))
                for metadata, response in zip(last, comparison.compare(case, requests)):
                    metadata.update({} if response.refused else value_at(response.body, ("metadata",)) or {})


def _filled(value, metadata):
    """Replaces <resourceVersion>, <uid> and <continue> by what this server said last."""
    if isinstance(value, bytes):
        return value
    return json.loads(re.sub(r"<(resourceVersion|uid|continue)>", lambda name: metadata.get(name[1], ""), json.dumps(value)))
