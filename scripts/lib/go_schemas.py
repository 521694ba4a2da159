"""Schemas of Kubernetes' API types, read from their Go source as Kubernetes' own openapi-gen reads it."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

# Folders under staging/src/k8s.io that define types; a type's name in a schema is its Go package's path.
PACKAGES = ("api", "apimachinery", "apiextensions-apiserver", "kube-aggregator")
MODULE = "k8s.io/"

SIMPLE = {"int": ("integer", "int32"), "int32": ("integer", "int32"), "int64": ("integer", "int64"),
          "uint32": ("integer", "int64"), "uint64": ("integer", "int64"),
          "uint8": ("integer", "byte"), "byte": ("integer", "byte"),
          "bool": ("boolean", ""), "float64": ("number", "double"), "string": ("string", ""), "[]byte": ("string", "byte")}
ZERO = {"integer": 0, "boolean": False, "number": 0, "string": ""}
EXTENSIONS = {"patchMergeKey": "patch-merge-key", "patchStrategy": "patch-strategy", "listMapKey": "list-map-keys",
              "listType": "list-type", "mapType": "map-type", "structType": "map-type"}

TYPE = re.compile(r"^type (\w+)\s+(=\s*)?(.+)$")
CONSTANT = re.compile(r'^\s*(?:const )?(\w+)\s+(?:(\w+)\s+)?=\s+(?:(\w+)\()?("[^"]*")\)?(?:\s*//.*)?$')
MEMBER = re.compile(r"^(?:(\w+)\s+)?([^\s`]+)\s*(?:`(.*)`)?\s*(?://.*)?$")
METHOD = re.compile(r"^func \((?:\w+ )?(\*?)(\w+)\) (UnmarshalJSON|OpenAPISchemaType|OpenAPISchemaFormat|OpenAPIV3OneOfTypes)\(")
IMPORT = re.compile(r'^\s*(?:import )?(?:(\w+) )?"([\w./-]+)"$')


@dataclass
class Member:
    name: str  # in JSON; "" where its own members take its place
    kind: str  # a Go type, names with their packages
    tags: dict[str, list[str]]  # "+name=value" lines above it
    omitted: bool  # when it is empty


@dataclass
class GoType:
    kind: str  # "struct", or the Go type that this is another name of
    tags: dict[str, list[str]]
    members: list[Member] = field(default_factory=list)
    methods: dict[str, str] = field(default_factory=dict)
    same: bool = False  # "type A = B": no type of its own


def tags(comments: list[str]) -> dict[str, list[str]]:
    out: dict[str, list[str]] = {}
    for line in comments:
        found = re.match(r"//\s*\+([\w:./-]+)(?:=(.*))?$", line)
        if found:
            out.setdefault(found[1], []).append((found[2] or "").strip())
    return out


def schema_name(name: str) -> str:
    """k8s.io/api/core/v1.Pod -> io.k8s.api.core.v1.Pod"""
    return "io.k8s." + name.removeprefix(MODULE).replace("/", ".")


class GoSchemas:
    """Types by their full names, such as "k8s.io/api/core/v1.Pod"."""

    def __init__(self, staging: Path) -> None:
        self.staging = staging
        self.types: dict[str, GoType] = {}
        self.constants: dict[str, str] = {}
        self.values: dict[str, set[str]] = {}  # of the constants of a named type
        for package in PACKAGES:
            for file in sorted((staging / package).glob("**/*.go")):
                if not file.name.endswith("_test.go") and "/testdata/" not in str(file):
                    self._read(file, self.package(file))

    def package(self, file: Path) -> str:
        return MODULE + str(file.parent.relative_to(self.staging))

    def _read(self, file: Path, package: str) -> None:
        imports: dict[str, str] = {}
        comments: list[str] = []
        inside: GoType | None = None

        def full(kind: str) -> str:
            """A Go type with its packages: metav1.Time -> k8s.io/apimachinery/pkg/apis/meta/v1.Time"""
            def one(found: re.Match[str]) -> str:
                if found[1]:
                    return f"{imports.get(found[1], found[1])}.{found[2]}"
                return found[2] if found[2] in SIMPLE or found[2] in ("map", "interface", "any") else f"{package}.{found[2]}"
            return re.sub(r"(?:(\w+)\.)?\b([A-Za-z_]\w*)", one, kind)

        for raw in file.read_text("utf-8").splitlines():
            line = raw.strip()
            if line.startswith("//"):
                comments.append(line)
                continue
            about, comments = tags(comments), []
            if inside is not None and raw == "}":
                inside = None
            elif inside is not None and line:
                self._member(inside, line, about, full)
            elif found := IMPORT.match(raw):
                imports[found[1] or found[2].rpartition("/")[2]] = found[2]
            elif found := TYPE.match(raw):
                made = GoType("struct" if found[3].startswith("struct") else full(found[3]), about)
                before = self.types.get(f"{package}.{found[1]}")
                made.methods = before.methods if before else {}
                self.types[f"{package}.{found[1]}"] = made
                inside = made if found[3] == "struct {" else None
                made.same = bool(found[2])
            elif found := METHOD.match(raw):
                owner = self.types.setdefault(f"{package}.{found[2]}", GoType("", {}))
                owner.methods[found[3]] = raw
            elif found := CONSTANT.match(raw):
                self.constants[f"{package}.{found[1]}"] = found[4]
                if kind := found[2] or found[3]:
                    self.values.setdefault(f"{package}.{kind}", set()).add(json.loads(found[4]))

    @staticmethod
    def _member(owner: GoType, line: str, about: dict[str, list[str]], full: Any) -> None:
        found = MEMBER.match(line)
        given = found and re.search(r'json:"([^"]*)"', found[3] or "")
        if not found or not given:
            return
        name, _, options = given[1].partition(",")
        if name == "-" or (found[1] and not name):
            return
        owner.members.append(Member(name, full(found[2]), about, "omitempty" in options.split(",")))

    def members(self, name: str) -> Iterator[Member]:
        for each in self.types[self.resolved(name)].members:
            if each.name:
                yield each
            else:
                yield from self.members(each.kind)

    def resolved(self, kind: str) -> str:
        """Without pointers and other names: the name of a struct with members, or what Go builds in."""
        kind = kind.lstrip("*")
        known = self.types.get(kind)
        return kind if known is None or known.kind == "struct" else self.resolved(known.kind)

    def default(self, kind: str, omitted: bool) -> Any:
        """What a field that is left out holds, where its type has no place for "nothing"."""
        known = self.types.get(kind)
        if known is not None and "UnmarshalJSON" in known.methods and known.kind == "struct":
            return None
        if known is not None and known.kind == "struct":
            only = known.members
            return self.default(only[0].kind, omitted) if len(only) == 1 and not only[0].name else {}
        if known is not None:
            return self.default(known.kind, omitted)
        return ZERO[SIMPLE[kind][0]] if kind in SIMPLE and kind != "[]byte" and not omitted else None

    def written(self, owner: str, value: str) -> Any:
        """The value of "+default=": JSON, or ref(NAME) of a constant in the package of its type."""
        constant = re.fullmatch(r"ref\((?:(.*)\.)?(\w+)\)", value)
        return json.loads(self.constants[f"{constant[1] or owner.rpartition('.')[0]}.{constant[2]}"] if constant else value)

    def shape(self, kind: str) -> dict[str, Any]:
        kind, named = self.resolved(kind), kind.lstrip("*")
        if kind in SIMPLE:
            name, form = SIMPLE[kind]
            return {"type": name, **({"format": form} if form else {})}
        if kind.startswith("[]"):
            return {"type": "array", "items": self.shape(kind[2:])}
        if kind.startswith("map["):
            return {"type": "object", "additionalProperties": self.shape(kind.partition("]")[2])}
        if kind not in self.types:
            return {"type": "object"}
        while self.types[named].same:
            named = self.types[named].kind
        return {"$ref": schema_name(named)}

    def extensions(self, about: dict[str, list[str]]) -> dict[str, Any]:
        out: dict[str, Any] = {}
        for tag, name in EXTENSIONS.items():
            if tag in about:
                out[f"x-kubernetes-{name}"] = about[tag] if tag == "listMapKey" or len(about[tag]) > 1 else about[tag][0]
        return out

    def schema(self, name: str) -> dict[str, Any]:
        known = self.types[name]
        said = {method: re.findall(r'"([^"]*)"', line) for method, line in known.methods.items() if method.startswith("OpenAPI")}
        if said:
            out: dict[str, Any] = {}
            if "OpenAPIV3OneOfTypes" in said:
                out["oneOf"] = [{"type": each} for each in said["OpenAPIV3OneOfTypes"]]
            elif said["OpenAPISchemaType"]:
                out["type"] = said["OpenAPISchemaType"][0]
            return {**out, **({"format": said["OpenAPISchemaFormat"][0]} if said["OpenAPISchemaFormat"][0] else {})}
        properties: dict[str, Any] = {}
        required = []
        for each in self.members(name):
            shape = {**self.shape(each.kind), **self.extensions(each.tags)}
            written = each.tags.get("default")
            default = self.written(name, written[0]) if written else self.default(each.kind, each.omitted)
            if default is not None:
                shape["default"] = default
            properties[each.name] = shape
            if "required" in each.tags or ("optional" not in each.tags and not each.omitted):
                required.append(each.name)
        parts = {"properties": properties, "required": required}
        return {"type": "object", **{part: value for part, value in parts.items() if value}, **self.extensions(known.tags)}
