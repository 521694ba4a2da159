#!/usr/bin/env python3
"""Checks the literal field paths in mk's source against the API's schema. Exit code 1: a path exists in no type.

api::str(pod, "spec.nodename") compiles and reads as empty. This check finds such typing errors. It does not know the type of the
first argument, so it accepts a path that any type has. Paths of other formats (OCI, CNI, custom resources, mk's own files) are
listed in field_paths.txt, and an entry that no source file uses is an error too.
"""

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
EXCEPTIONS = ROOT / "scripts/lint/field_paths.txt"
CALL = re.compile(r"(?<![\w.>:])(?:api::)?(?:find|str|num|flag|list|strings|object|set|erase)\("
                  r"(?:[^\"(),;]|\((?:[^();]|\([^();]*\))*\))+,\s*\"([\w$][^\"\s,]*)\"\s*[,)]")

Schema = dict[str, Any]


class Types:
    def __init__(self, definitions: dict[str, Schema]) -> None:
        self.definitions = definitions

    def has(self, schema: Schema, steps: list[str]) -> bool:
        schema = self.definitions.get(schema.get("$ref", ""), schema)
        if not steps:
            return True
        inner = schema.get("properties", {}).get(steps[0], schema.get("additionalProperties"))
        return isinstance(inner, dict) and self.has(inner, steps[1:])

    def any_has(self, path: str) -> bool:
        steps = path.split(".")
        return any(steps[0] in each.get("properties", {}) and self.has(each, steps) for each in self.definitions.values())


def literal_paths() -> Iterator[tuple[str, int, str]]:
    """Yields the file, the line and the path of every literal outside tests."""
    for file in sorted((ROOT / "src").rglob("*")):
        name = str(file.relative_to(ROOT / "src"))
        if file.suffix not in (".cc", ".h") or re.search(r"(^|[/_])(test|testing|fuzz)[/_.]", name):
            continue
        text = file.read_text()
        for call in CALL.finditer(text):
            yield name, text.count("\n", 0, call.start(1)) + 1, call[1]


def read_exceptions() -> set[tuple[str, str]]:
    """Each line has a directory below src and paths that its files may use."""
    lines = [line.split() for line in EXCEPTIONS.read_text().splitlines() if line and not line.startswith("#")]
    return {(words[0], path) for words in lines for path in words[1:]}


def main() -> int:
    types = Types(json.loads((ROOT / "src/api/data/schema.json").read_text()))
    exceptions = read_exceptions()
    unused = set(exceptions)
    known: dict[str, bool] = {}
    errors = []
    for name, line, path in literal_paths():
        if path not in known:
            known[path] = types.any_has(path)
        if known[path]:
            continue
        entry = (str(Path(name).parent), path)
        unused.discard(entry)
        if entry not in exceptions:
            errors.append(f"src/{name}:{line}: no API type has the field {path}; correct it, or add it to {EXCEPTIONS.name}")
    errors += [f"scripts/{EXCEPTIONS.name}: {folder} does not use {path}; remove it" for folder, path in sorted(unused)]
    print("\n".join(errors) or f"lint: field paths: {len(known)} different ones")
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
