#!/usr/bin/env python3
"""Checks that every feature gate that is on, and every field that the API stores, has a recorded decision.

The records are src/api/adopted_gates.txt, src/api/adopted_fields.txt and src/gateway/adopted_fields.txt. A line has names, after
"OWNER:" if they are fields. A heading gives the decision for the lines below it:

    [implemented]       mk does what Kubernetes does. That includes storing a field for other programs
    [not applicable]    the name concerns Windows, or the insides of a program that mk replaces
    [docs/PAGE.md]      a limit, which that page must name in backticks

What lies below a field that is not implemented needs no decision.
"""

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from gateway_api import NESTED

ROOT = Path(__file__).resolve().parent.parent
IMPLEMENTED, NOT_APPLICABLE = "implemented", "not applicable"

Schema = dict[str, Any]
Name = tuple[str, str]  # the owner, which is "" for a gate, and the name
Record = dict[Name, str]


def read_record(file: Path) -> Record:
    out: Record = {}
    decision = ""
    for line in re.sub(r"#.*", "", file.read_text("utf-8")).splitlines():
        if heading := re.fullmatch(r"\[(.+)\]\s*", line):
            decision = heading[1]
            continue
        owner, _, names = line.rpartition(": ")
        for name in names.split():
            if (owner, name) in out:
                raise SystemExit(f"{file}: {owner} {name} has two decisions")
            out[owner, name] = decision
    return out


def is_followed(record: Record, name: Name) -> bool:
    return record.get(name, IMPLEMENTED) == IMPLEMENTED


def gates(data: Path, record: Record) -> Iterator[Name]:
    return (("", name) for name, gate in json.loads((data / "gates.json").read_text("utf-8")).items() if gate["default"])


def kubernetes_fields(data: Path, record: Record) -> Iterator[Name]:
    types, dropped = (json.loads((data / name).read_text("utf-8")) for name in ("schema.json", "switched_off.json"))
    left = [name for name, schema in types.items() if "x-kubernetes-group-version-kind" in schema]
    seen = set(left)
    while left:
        name = left.pop()
        schema = types[name]
        common = ("apiVersion", "kind", "metadata", "items") if "x-kubernetes-group-version-kind" in schema else ()
        for field, shape in schema.get("properties", {}).items():
            if field in dropped.get(name, ()):
                continue
            own = (".".join(name.split(".")[-3:]), field)
            if field not in common:
                yield own
            if is_followed(record, own):
                used = set(re.findall(r'"\$ref": "([^"]+)"', json.dumps(shape))) - seen
                seen |= used
                left += used


def fields_below(schema: Schema, path: str, record: Record) -> Iterator[Name]:
    """A value of an enumeration is named FIELD=VALUE."""
    for field, inner in schema.get("properties", {}).items():
        yield path, field
        if is_followed(record, (path, field)):
            while nested := next((inner[key] for key in NESTED if isinstance(inner.get(key), dict)), None):
                inner = nested
            yield from ((path, f"{field}={value}") for value in inner.get("enum", ()))
            yield from fields_below(inner, f"{path}.{field}", record)


def gateway_fields(data: Path, record: Record) -> Iterator[Name]:
    for definition in json.loads((data / "gateway_api.json").read_text("utf-8")):
        for version in definition["spec"]["versions"]:
            spec = version["schema"]["openAPIV3Schema"]["properties"]["spec"]
            yield from fields_below(spec, definition["spec"]["names"]["kind"], record)


RECORDS = {"src/api/adopted_gates.txt": gates, "src/api/adopted_fields.txt": kubernetes_fields,
           "src/gateway/adopted_fields.txt": gateway_fields}


def as_lines(names: set[Name]) -> Iterator[str]:
    for owner in sorted({owner for owner, _ in names}):
        yield (f"{owner}: " if owner else "") + " ".join(sorted(name for of, name in names if of == owner))


def compare(root: Path, record: Record, present: set[Name]) -> Iterator[str]:
    yield from (f"needs a decision: {line}" for line in as_lines(present - record.keys()))
    yield from (f"is gone or off, so remove it: {line}" for line in as_lines(record.keys() - present))
    for (_, name), decision in record.items():
        if decision in (IMPLEMENTED, NOT_APPLICABLE):
            continue
        word = name.rpartition("=")[2]
        if not decision.startswith("docs/") or not (root / decision).is_file():
            yield f"{name} is below [{decision}], which is no decision"
        elif not re.search(rf"`([\w.]+\.)?{re.escape(word)}`", (root / decision).read_text("utf-8")):
            yield f"{decision} does not name the limit `{word}`"


def problems(root: Path) -> Iterator[str]:
    for name, present in RECORDS.items():
        record = read_record(root / name)
        found = compare(root, record, set(present((root / name).parent / "data", record)))
        yield from (f"{name}: {each}" for each in found)


def main() -> int:
    found = list(problems(ROOT))
    print("\n".join(found) or "every feature gate and field has a decision")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
