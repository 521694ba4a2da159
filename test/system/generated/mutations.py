"""Chooses edits that make a valid object unusual, and applies them.

An edit is [path, value], as in the differential test. The value {"$count": N} makes N entries of a list or a map from
its first entry; with "same" they are equal, and otherwise their names differ.
"""

import json
import re

from differential.edits import REMOVE, edited, value_at
from generated import annotations, values

MAX_BYTES = 1 << 20  # that a multiplied list may have
UNTOUCHED = {"apiVersion", "kind", "metadata", "command", "managedFields", "clientConfig", "match"}
RARELY_VALID = re.compile(r"^(windowsOptions|selector|os|ephemeralContainers|aws|azure|gce|\$)")
BY_TYPE = {
    "Quantity": lambda random: random.choice(values.QUANTITIES),
    "IntOrString": lambda random: random.choice(values.INT32 + ["0%", "100%", "2147483647%", "web", "a"]),
    "Time": values.timestamp,
    "MicroTime": lambda random: values.timestamp(random, micro=True),
    "RawExtension": values.document,
    "JSON": values.document,
}


class Mutator:
    def __init__(self, random, kind):
        self.random, self.kind = random, kind
        self.large = random.random() < 0.25  # then everything that can be counted is many

    def count(self):
        return self.random.choice(values.COUNTS[-2:] if self.large else values.COUNTS[:3] + [1])

    def edits(self, body, part=None):
        """`part`: the only top-level field to change."""
        random, edits = self.random, []
        places = list(self._places(body, (), self.kind.schema, part))
        present = [place for place in places if value_at(body, place[0]) is not None]
        leaves = [place for place in present if not isinstance(value_at(body, place[0]), (dict, list))]
        for _ in range(random.choice([0, 1, 2, 3, 5, 8]) + bool(part) if places else 0):
            path, schema = random.choice(leaves if leaves and random.random() < 0.5 else places)
            old = value_at(body, path)
            edits.append([path, REMOVE if old is not None and random.random() < 0.05 else self._value(path[-1], schema, old)])
        for path, _ in present:
            if _is_countable(value_at(body, path), path[-1]) and random.random() < (0.4 if self.large else 0.03):
                edits.append([path, {"$count": self.count(), "same": random.random() < 0.15}])
        if not part:
            edits += self._metadata(("metadata",), self.kind.name)
            for path, _ in present:
                if path[-1] == "template" and random.random() < 0.3:
                    edits += self._metadata(path + ("metadata",), "Pod")
        return [[list(path), value] for path, value in edits]

    def _metadata(self, path, kind):
        random, edits = self.random, []
        if random.random() < (0.9 if kind in annotations.table() else 0.3):
            edits += [[path + ("annotations", key), value] for key, value in annotations.choose(random, kind, self.count).items()]
        if random.random() < 0.2:
            edits.append([path + ("labels", random.choice(values.KEYS)), random.choice(["", "a", "a" * 63, "0"])])
            edits += [[path + ("labels",), {"$count": self.count(), "same": False}]] * self.large
        if random.random() < 0.1:
            edits.append([path + ("finalizers",), [values.string(random, "finalizers")]])
        return edits

    def _places(self, value, path, schema, part):
        """(path, schema) of each field that the object has, and of each that the schema offers beside them."""
        title, schema = self.kind.schemas.resolve(schema)
        if isinstance(value, list):
            for index, item in enumerate(value):
                yield from self._places(item, path + (index,), schema.get("items", {}), part)
        elif isinstance(value, dict) and title not in BY_TYPE:
            other = schema.get("additionalProperties")
            fields = {name: other if isinstance(other, dict) else {} for name in value} | schema.get("properties", {})
            for name, field in sorted(fields.items()):
                if name in UNTOUCHED or not path and (name != part if part else name == "status" and name not in value):
                    continue
                if name in value or not RARELY_VALID.match(name):
                    yield path + (name,), field
                    yield from self._places(value.get(name), path + (name,), field, part)

    def _value(self, name, schema, old=None, depth=0):
        random = self.random
        title, schema = self.kind.schemas.resolve(schema)
        kind = schema.get("type") or {bool: "boolean", int: "integer", str: "string", list: "array"}.get(type(old), "object")
        if title in BY_TYPE:
            return BY_TYPE[title](random)
        if schema.get("x-kubernetes-int-or-string"):
            return BY_TYPE["IntOrString"](random)
        if "enum" in schema:
            return random.choice(schema["enum"])
        if kind == "array":
            first = old[0] if isinstance(old, list) and old else None
            length = random.choice([0, 1, 1, 1, 2]) if depth < 5 else 0
            return [self._value(name, schema.get("items", {}), first, depth + 1) for _ in range(length)]
        if kind == "object":
            return self._object(schema, old, depth)
        if kind == "boolean":
            return random.random() < 0.6
        if kind in ("integer", "number"):
            return values.number(random, name, schema.get("format") != "int32")
        if schema.get("format") == "byte":
            return {"$base64": values.text(random)}
        if schema.get("format") == "date-time":
            return values.timestamp(random)
        return values.string(random, name)

    def _object(self, schema, old, depth):
        random, fields, other = self.random, schema.get("properties"), schema.get("additionalProperties")
        if fields:
            optional = [name for name in sorted(fields) if name not in UNTOUCHED and not RARELY_VALID.match(name)]
            chosen = random.sample(optional, min(len(optional), random.choice([1, 1, 2, 3]) if depth < 4 else 0))
            made = {name: self._value(name, fields[name], None, depth + 1) for name in schema.get("required", []) + chosen
                    if name in fields}
            return made | {name: value for name, value in old.items() if name not in chosen} if isinstance(old, dict) else made
        if isinstance(other, dict):
            keys = values.RESOURCES if self.kind.schemas.resolve(other)[0] == "Quantity" else values.KEYS
            return {random.choice(keys): self._value("", other, None, depth + 1) for _ in range(random.choice([0, 1, 1, 2]))}
        return values.document(random)


def _is_countable(value, name):
    return bool(value) and (isinstance(value, list) or isinstance(value, dict)
                            and name in ("data", "stringData", "set", "properties"))


def apply(body, edits):
    def is_count(value):
        return isinstance(value, dict) and "$count" in value

    result = edited(values.expand(body), [(path, values.expand(value)) for path, value in edits if not is_count(value)])
    for path, value in sorted((edit for edit in edits if is_count(edit[1])), key=lambda edit: -len(edit[0])):
        parent, entries = value_at(result, path[:-1]), value_at(result, path)
        if not entries or not isinstance(entries, (list, dict)):
            continue
        key, first = next(iter(entries.items())) if isinstance(entries, dict) else (path[-1], entries[0])
        numbers = range(1, min(value["$count"], MAX_BYTES // len(json.dumps(first))))
        if isinstance(entries, dict):
            entries.update({f"k{number}": first for number in numbers})
        else:
            parent[key] = entries + [first if value["same"] else _numbered(first, key, number) for number in numbers]
    return result


def _numbered(value, name, number):
    """A copy of an entry that differs from it in whatever identifies it."""
    if isinstance(value, dict):
        identifying = ("name", "key", "path", "mountPath", "host", "hostname", "port", "containerPort", "ip", "addresses", "type")
        return {key: _numbered(each, key, number) if key in identifying and (key != "type" or "status" in value) else each
                for key, each in value.items()}
    if isinstance(value, list):
        return [_numbered(each, name, number) for each in value]
    if isinstance(value, int) and not isinstance(value, bool):
        return 20000 + number
    if not isinstance(value, str):
        return value
    if re.fullmatch(r"[\d.]{7,}(/\d+)?", value):
        return f"10.42.{100 + number // 250}.{1 + number % 250}" + "/32" * ("/" in value)
    if ":" in value:
        return f"fd99::{number}" + "/128" * ("/" in value)
    return f"h{number}.{value.removeprefix('*.')}" if "." in value and "/" not in value else f"{value}{number}"
