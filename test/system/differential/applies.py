"""Seeded sequences in which several managers apply, update and scale one object. Each step changes the stored object."""

import contextlib
import json
import random

from differential.comparison import load
from differential.kinds import define
from differential.servers import Request
from lab.hooks import Hooks

SEQUENCES, STEPS = 80, 10  # for each subject of applies.yaml, in a whole run
MANAGERS = ("one", "two", "three")


def run(comparison, chosen=None):
    description = load("applies.yaml")
    with contextlib.closing(Hooks("127.0.0.1")) as hooks:
        for definition in description["definitions"]:
            if "conversion" in definition["spec"]:
                definition["spec"]["conversion"]["webhook"]["clientConfig"] = hooks.answer("/convert", convert)
            define(comparison.pair, definition)
        for name, subject in description["subjects"].items():
            for number in range(SEQUENCES):
                if (not chosen or name in chosen) and comparison.samples(f"applies {name} {number}"):
                    _run_sequence(comparison, f"{name}-{number}", subject)


def convert(request):
    """The conversion webhook of Backends: hostPort in v1 is host and port in v2."""
    for backend in request["objects"]:
        spec = backend.get("spec") or {}
        host, _, port = (spec.pop("hostPort", None) or f"{spec.pop('host', '')}:{spec.pop('port', '')}").partition(":")
        if request["desiredAPIVersion"].endswith("/v2"):
            spec.update({key: value for key, value in (("host", host), ("port", port)) if value})
        elif host or port:
            spec["hostPort"] = f"{host}:{port}"
        backend["apiVersion"] = request["desiredAPIVersion"]
    return {"result": {"status": "Success"}, "convertedObjects": request["objects"]}


def _run_sequence(comparison, name, subject):
    """A manager changes its previous configuration a little, as a new revision of a chart does."""
    dice = random.Random(name)
    configurations = {}
    for step in range(STEPS):
        manager = dice.choice(MANAGERS) if step else MANAGERS[0]
        api_version = dice.choice(sorted(subject["versions"]))
        version = subject["versions"][api_version]
        path = f"{version['path']}/{name}"
        choices = configurations.setdefault(manager, {})
        for index in dice.sample(range(len(version["choices"])), 3):
            choices[index] = dice.choice([None, *range(len(version["choices"][index]))])
        body = {"apiVersion": api_version, "kind": subject["kind"], "metadata": {"name": name}}
        parts = [version["choices"][index][choice] for index, choice in sorted(choices.items()) if choice is not None]
        for part in [version.get("required", {})] * (manager == MANAGERS[0]) + parts:
            body = _merged(body, part)
        action = dice.choice(["apply"] * 4 + ["force"] * 3 + ["merge", "scale"]) if step else "apply"
        if action == "scale" and "scale" in subject:
            path, action = path + "/scale", dice.choice(subject["scale"])
            body = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": name},
                    "spec": {"replicas": dice.randint(1, 3)}}
        query = f"?fieldManager={manager}" + "&force=true" * (action == "force")
        request = Request("PATCH", path + query, body, "merge" if action == "merge" else "apply")
        known = len(comparison.differences)
        upstream, mk = comparison.compare(f"applies {name} step {step}: {manager} {action} {json.dumps(body)}", request)
        if len(comparison.differences) > known or upstream.code != mk.code:  # the objects have diverged
            break
    comparison.pair.ask(Request("DELETE", f"{version['path']}/{name}"))


def _merged(left, right):
    """Objects merge by key, and lists of named objects by name."""
    if isinstance(left, dict) and isinstance(right, dict):
        return left | {key: _merged(left.get(key), value) for key, value in right.items()}
    if isinstance(left, list) and isinstance(right, list) and all(isinstance(each, dict) for each in left + right):
        named = {each.get("name"): each for each in left}
        return list((named | {each.get("name"): _merged(named.get(each.get("name")), each) for each in right}).values())
    return right
