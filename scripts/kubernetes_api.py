#!/usr/bin/env python3
"""Makes src/api/data from the source of a Kubernetes release.

    scripts/kubernetes_api.py KUBERNETES      the folder of an unpacked source tree of that release

Prints every resource, field, constant and feature gate that changed. scripts/api_record.py then names those that need a decision.
Read from the tree: api/discovery, pkg/features, and of staging/src/k8s.io the Go source and generated.proto files of api,
apimachinery, apiextensions-apiserver, kube-aggregator, apiserver and metrics, which are also published as repositories.
"""

import copy
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent / "lib"))
from go_schemas import GoSchemas, schema_name  # noqa: E402

DATA = Path(__file__).resolve().parent.parent / "src/api/data"
STAGING = "staging/src/k8s.io"
PLAIN = {"bool", "bytes", "double", "float", "int32", "int64", "string", "uint32", "uint64"}
GROUP_VERSION_KIND = "x-kubernetes-group-version-kind"
FIELD = re.compile(r"^\s*(?:(optional|repeated|required)\s+)?"
                   r"(?:map<\s*([\w.]+)\s*,\s*([\w.]+)\s*>|(\.?[\w.]+))\s+(\w+)\s*=\s*(\d+)", re.M)
META = "k8s.io/apimachinery/pkg/apis/meta/v1"
PRERELEASE = re.compile(r"[./]v\d+(alpha|beta)\d+\.")
GATES = ("pkg/features/kube_features.go", f"{STAGING}/apiserver/pkg/features/kube_features.go")
FOLLOWED = {"ContainerStopSignals", "CrossNamespaceVolumeDataSource"}  # off there; mk has them in any case
UNMARKED = {"io.k8s.api.authentication.v1.TokenRequestSpec": ("attestations",)}  # APIServerWebhookAuthenticationToken
ANSWERS = ("APIGroup", "APIGroupList", "APIResourceList", "APIVersions", "Status")  # of paths that are no resource's


def group_versions(go: GoSchemas, staging: Path) -> dict[tuple[str, str], str]:
    """Group and version to the Go package of its types."""
    out = {}
    for file in staging.glob("**/register.go"):
        group = re.search(r'^const GroupName = "([\w.]*)"', file.read_text("utf-8"), re.M)
        if group and re.fullmatch(r"v\d+((alpha|beta)\d+)?", file.parent.name):
            out[group[1], file.parent.name] = go.package(file)
    return out


def kinds(found: dict[str, Any]) -> Iterator[tuple[str, str, str, set[str]]]:
    """Group, version, kind and verbs of everything that is served."""
    for each in found["core"]["resources"]:
        yield each.get("group", ""), each.get("version", "v1"), each["kind"], set(each["verbs"])
    for group in found["apis"]["items"]:
        for version in group["versions"]:
            for each in version["resources"]:
                for one in (each, *each.get("subresources", ())):
                    kind = one["responseKind"]
                    yield (kind["group"] or group["metadata"]["name"], kind["version"] or version["version"], kind["kind"],
                           set(one["verbs"]))


def schemas(go: GoSchemas, packages: dict[tuple[str, str], str], found: dict[str, Any]) -> dict[str, Any]:
    """Type name to its schema, of what a stock cluster serves and all that this consists of."""
    named: dict[str, set[tuple[str, str, str]]] = {f"{META}.{kind}": {("", kind, "v1")} for kind in ANSWERS}
    for group, version, kind, verbs in kinds(found):
        package = packages[group, version]
        if f"{package}.{kind}" in go.types and not kind.endswith("Options"):  # those are what a URL says
            named.setdefault(f"{package}.{kind}", set()).add((group, kind, version))
        if "list" in verbs:
            named.setdefault(f"{package}.{kind}List", set()).add((group, f"{kind}List", version))
        for verb, shared in (("delete", "DeleteOptions"), ("watch", "WatchEvent")):
            if verb in verbs:
                named.setdefault(f"{META}.{shared}", set()).add((group, shared, version))
    names = {schema_name(name): name for name in go.types}
    out: dict[str, Any] = {}
    left = [name for name in named if not PRERELEASE.search(name)] + [f"{META}.Patch", "k8s.io/apimachinery/pkg/version.Info"]
    while left:
        name = left.pop()
        if schema_name(name) in out:
            continue
        schema = go.schema(name)
        left += [names[each] for each in re.findall(r'"\$ref": "([^"]+)"', json.dumps(schema))]
        if name in named:
            schema[GROUP_VERSION_KIND] = [{"group": group, "kind": kind, "version": version}
                                          for group, kind, version in sorted(named[name])]
        out[schema_name(name)] = schema
    return out


def messages(tree: Path) -> dict[str, dict[str, list[Any]]]:
    """Message name to its fields: number, label and type."""
    out: dict[str, dict[str, list[Any]]] = {}
    for file in sorted((tree / STAGING).glob("**/generated.proto")):
        text = re.sub(r"//[^\n]*", "", file.read_text("utf-8"))
        found = re.search(r"^package ([\w.]+);", text, re.M)
        if found is None:
            raise SystemExit(f"{file}: names no package")
        package = found[1]

        def full(name: str, package: str = package) -> str:
            name = name.lstrip(".")
            return name if name in PLAIN or "." in name else f"{package}.{name}"

        for message, body in re.findall(r"^message (\w+) \{(.*?)^\}", text, re.S | re.M):
            fields = out.setdefault(f"{package}.{message}", {})
            for label, key, value, kind, name, number in FIELD.findall(body):
                fields[name] = [int(number), "map", f"{full(key)},{full(value)}"] if key else [int(number), label, full(kind)]
    return out


def presence(go: GoSchemas, types: dict[str, Any]) -> dict[str, list[str]]:
    """Fields where empty or zero is something else than absent. Required ones are kept in any case."""
    names = {schema_name(name): name for name in go.types}
    out: dict[str, list[str]] = {}
    for name, schema in types.items():
        shapes = {field: shape.get("type") for field, shape in schema.get("properties", {}).items()}
        kept = {each.name for each in go.members(names[name])
                if (each.kind.startswith("*") and shapes.get(each.name) in ("boolean", "integer", "number", "string"))
                or (each.kind.startswith("[]") and not each.omitted and shapes.get(each.name) == "array")}
        kept -= set(schema.get("required", ()))
        if kept:
            out[name] = sorted(kept)
    return out


def enumerations(go: GoSchemas, types: dict[str, Any]) -> dict[str, dict[str, list[str]]]:
    """The string types that have constants: their values, and the fields that have such a type or a list of it.
    "allowed" is what OpenAPI documents list for a type that permits no other values."""
    names = {schema_name(name): name for name in go.types}
    out: dict[str, dict[str, list[str]]] = {}
    for name in sorted(name for name, schema in types.items() if "properties" in schema and name in names):
        for each in go.members(names[name]):
            kind = each.kind.lstrip("*[]")
            if values := sorted(value for value in go.values.get(kind, ()) if value and not value.endswith("-")):  # no prefix
                out.setdefault(schema_name(kind), {"fields": [], "values": values})["fields"].append(f"{name}.{each.name}")
                if "enum" in go.types[kind].tags:
                    out[schema_name(kind)]["allowed"] = sorted(go.values[kind])
    return out


def feature_gates(tree: Path) -> dict[str, dict[str, Any]]:
    """The stage and the default of each gate in a stock cluster."""
    text = re.sub(r"//.*", "", "".join((tree / file).read_text("utf-8") for file in GATES))
    minors = re.findall(r'MustParse\("1\.(\d+)"\)', text)
    if not minors:
        raise SystemExit(f"{GATES[0]}: has no table of feature gates in the known format")
    # A stock cluster stays compatible with the previous release, so a stage that rules this out does not apply yet.
    too_new = f'MinCompatibilityVersion: version.MustParse("1.{max(minors, key=int)}")'
    out = {}
    for name, spec in re.findall(r"^\t(?:\w+\.)?(\w+): \{\s*\n(\s*\{Version: .*?)^\t\},", text, re.S | re.M):
        stages = [line for line in spec.splitlines() if line.strip() and too_new not in line]
        found = re.search(r" Default: (true|false),.* PreRelease: featuregate\.(\w+)", stages[-1]) if stages else None
        if found is None:
            raise SystemExit(f"feature gate {name}: its stages have an unknown format")
        out[name] = {"default": found[1] == "true", "stage": found[2]}
    return out


def switched_off(go: GoSchemas, types: dict[str, Any], gates: dict[str, dict[str, Any]]) -> dict[str, list[str]]:
    """Fields whose feature gates are off in a stock cluster: taken from nobody."""
    off = {name for name, gate in gates.items() if not gate["default"]} - FOLLOWED
    names = {schema_name(name): name for name in go.types}
    out = {name: set(UNMARKED.get(name, ())) for name in types}
    for name, fields in out.items():
        if "properties" not in types[name]:
            continue
        for each in go.members(names[name]):
            asked = ",".join(each.tags.get("featureGate", ())).split(",")
            fields |= {each.name} if off.intersection(asked) else set()
    return {name: sorted(fields) for name, fields in out.items() if fields}


def needed(found: dict[str, dict[str, list[Any]]]) -> dict[str, dict[str, list[Any]]]:
    """Stable messages, and those of others that they consist of."""
    out: dict[str, dict[str, list[Any]]] = {}
    left = [name for name in found if not PRERELEASE.search(name)]
    while left:
        name = left.pop()
        if name in found and name not in out:
            out[name] = found[name]
            left += [part for _, _, kind in found[name].values() for part in kind.split(",")]
    return out


def discovery(tree: Path) -> dict[str, Any]:
    folder = tree / "api/discovery"
    return {"apis": json.loads((folder / "aggregated_v2.json").read_text("utf-8")),
            "core": json.loads((folder / "api__v1.json").read_text("utf-8"))}


def stable(found: dict[str, Any]) -> dict[str, Any]:
    """Without what a stock cluster has and does not serve."""
    out = copy.deepcopy(found)
    for group in out["apis"]["items"]:
        group["versions"] = [each for each in group["versions"] if not re.search("alpha|beta", each["version"])]
    out["apis"]["items"] = [group for group in out["apis"]["items"] if group["versions"]]
    return out


def resources(found: dict[str, Any]) -> dict[str, list[str]]:
    """Group and version to what they serve, to be compared."""
    out = {"v1": [each["name"] for each in found["core"]["resources"]]}
    for group in found["apis"]["items"]:
        for version in group["versions"]:
            out[f"{group['metadata']['name']}/{version['version']}"] = [each["resource"] for each in version["resources"]]
    return out


def facts(data: dict[str, Any]) -> dict[str, str]:
    """What a maintainer compares between two releases: the name of each resource, field, constant and gate, and its state."""
    out = {f"resource {version} {name}": "served" for version, names in resources(data["discovery"]).items() for name in names}
    for name, schema in data["schema"].items():
        for field, shape in schema.get("properties", {}).items():
            marks = {"required": schema.get("required", ()), "dropped": data["switched_off"].get(name, ())}
            state = [json.dumps(shape, sort_keys=True), *(mark for mark, fields in marks.items() if field in fields)]
            out[f"field {name}.{field}"] = ", ".join(state)
    out |= {f"constant {name} {value}": "defined" for name, each in data["enumerations"].items() for value in each["values"]}
    out |= {f"gate {name}": f"{gate['stage']}, {'on' if gate['default'] else 'off'}" for name, gate in data["gates"].items()}
    return out


def changes(before: dict[str, str], after: dict[str, str]) -> Iterator[str]:
    for name in sorted(before.keys() | after.keys()):
        if before.get(name) != after.get(name):
            yield f"{name}: {before.get(name, 'absent')} -> {after.get(name, 'absent')}"


def write_data(file: Path, content: dict[str, Any]) -> None:
    rows = ((json.dumps(key), json.dumps(content[key], sort_keys=True, separators=(",", ":"))) for key in sorted(content))
    file.write_text("{\n" + ",\n".join(map(": ".join, rows)) + "\n}\n", "utf-8")


def generate(tree: Path) -> dict[str, Any]:
    """The name of each file in src/api/data, and its content."""
    go, served, gates = GoSchemas(tree / STAGING), discovery(tree), feature_gates(tree)
    types = schemas(go, group_versions(go, tree / STAGING), served)
    return {"discovery": stable(served), "presence": presence(go, types), "protobuf": needed(messages(tree)), "schema": types,
            "switched_off": switched_off(go, types, gates), "enumerations": enumerations(go, types), "gates": gates}


def main() -> None:
    if len(sys.argv) != 2 or not (Path(sys.argv[1]) / "api/discovery").is_dir():
        raise SystemExit("usage: scripts/kubernetes_api.py FOLDER, with the source of a Kubernetes release")
    made = generate(Path(sys.argv[1]))
    before = {name: json.loads((DATA / f"{name}.json").read_text("utf-8")) for name in made}
    for line in changes(facts(before), facts(made)):
        print(line)
    for name, content in made.items():
        if content != before[name]:
            write_data(DATA / f"{name}.json", content)
            print(f"src/api/data/{name}.json has changed")


if __name__ == "__main__":
    main()
