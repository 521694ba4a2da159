#!/usr/bin/env python3
"""Generates the C++ views and editors of the built-in API types from src/api/data. CMake runs it.

    scripts/cmake/api_views.py FOLDER      writes FOLDER/mk/api/views/corev1.h, FOLDER/mk/api/editors/corev1.h and so on
"""

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

DATA = Path(__file__).resolve().parents[2] / "src/api/data"
Schema = dict[str, Any]

SHORT_NAMES = {"namespace": "ns", "operator": "op"}
# Keywords, and macros of the compiler and the C library.
RESERVED = {"bool", "class", "continue", "default", "delete", "double", "enum", "export", "int", "linux", "major", "minor",
            "not", "signed", "stderr", "stdin", "stdout", "template", "unix"}
INHERITED = {"as_value", "create", "edit", "erase", "find_member", "finish", "first", "json", "past_last", "patch", "root", "set",
             "set_kind", "set_null", "set_string"}
SYMBOLS = {"*": " All ", "+": " Plus ", "kubernetes.io/": " "}
# The types without fields of their own that are more than "any value".
SCALARS = {"Quantity": "std::optional<api::Quantity>", "IntOrString": "api::IntOrString", "Time": "std::string_view",
           "MicroTime": "std::string_view"}
OPTIONAL = {"std::int64_t": "std::optional<std::int64_t>", "bool": "api::OptionalBool"}
PRIMITIVES = {"string": "std::string_view", "integer": "std::int64_t", "boolean": "bool", "number": "std::optional<double>"}


def words(name: str) -> list[str]:
    """podIPs: pod, IPs. openAPIV3Schema: open, APIV3, Schema."""
    return re.findall(r"IPv\d|[A-Z]{2,}s(?![a-z])|[A-Z]+\d*(?![a-z])|[A-Z]?[a-z]+\d*|\d+", name)


def accessor(field: str) -> str:
    name = SHORT_NAMES.get(field, "_".join(words(field)).lower())
    return name + "_" if name in RESERVED | INHERITED else name


def constant(value: str) -> str:
    for symbol, word in SYMBOLS.items():
        value = value.replace(symbol, word)
    return "k" + "".join(each.capitalize() for each in words(value))


def package(type_name: str) -> str:
    """io.k8s.api.core.v1.Pod: corev1, as Go programs import it."""
    *_, group, version, _ = type_name.split(".")
    return group + version if re.match(r"v\d", version) else version


def qualified(type_name: str) -> str:
    return f"{package(type_name)}::{type_name.rpartition('.')[2]}"


class Generator:
    def __init__(self) -> None:
        self.types: dict[str, Schema] = json.loads((DATA / "schema.json").read_text("utf-8"))
        self.presence: dict[str, list[str]] = json.loads((DATA / "presence.json").read_text("utf-8"))
        self.enumerations: dict[str, Schema] = json.loads((DATA / "enumerations.json").read_text("utf-8"))
        self.enumeration_of = {field: name for name, each in self.enumerations.items() for field in each["fields"]}
        self.classes: list[str] = []  # each after those that it uses
        for name in self.types:
            self.add_class(name, set())

    def add_class(self, name: str, users: set[str]) -> None:
        if name in self.classes or name in users or "properties" not in self.types[name]:
            return
        for used in re.findall(r'"\$ref": "([^"]+)"', json.dumps(self.types[name])):
            self.add_class(used, users | {name})
        self.classes.append(name)

    def cpp_type(self, shape: Schema, enumeration: str | None) -> str:
        if isinstance(target := shape.get("$ref"), str):
            return qualified(target) if target in self.classes else SCALARS.get(target.rpartition(".")[2], "api::Value")
        if "items" in shape:
            return f"api::List<{self.cpp_type(shape['items'], enumeration)}>"
        if "additionalProperties" in shape:
            return f"api::Map<{self.cpp_type(shape['additionalProperties'], None)}>"
        return f"api::Enum<{qualified(enumeration)}>" if enumeration else PRIMITIVES.get(shape.get("type", ""), "api::Value")

    def fields(self, name: str) -> Iterator[tuple[str, str]]:
        for field, shape in self.types[name]["properties"].items():
            yield field, self.cpp_type(shape, self.enumeration_of.get(f"{name}.{field}"))

    def enumeration(self, name: str) -> Iterator[str]:
        short, values = name.rpartition(".")[2], self.enumerations[name]["values"]
        yield f"enum class {short} : std::uint8_t {{ {', '.join(map(constant, values))} }};"
        yield f"constexpr std::string_view name_of({short} value) {{"
        yield f"  constexpr std::string_view kNames[] = {{{', '.join(map(json.dumps, values))}}};"
        yield "  return kNames[static_cast<std::size_t>(value)];\n}"

    def view(self, name: str) -> Iterator[str]:
        short = name.rpartition(".")[2]
        yield f"class {short} : public api::View {{\n public:\n  using View::View;"
        if len(kinds := self.types[name].get("x-kubernetes-group-version-kind", ())) == 1:
            version = f"{kinds[0]['group']}/{kinds[0]['version']}".lstrip("/")
            yield f'  static constexpr std::string_view kApiVersion = "{version}", kKind = "{short}";'
            yield f"  {short}(const api::Object& object MK_INSIDE) : View(object, kKind) {{}}"
            yield f"  {short}(const api::Object&&) = delete;"
        for field, kind in self.fields(name):
            member = f'find_member("{field}")'
            if field in self.presence.get(name, ()):
                kind = OPTIONAL.get(kind, kind)
                if kind == "std::string_view":
                    yield f"  bool has_{accessor(field)}() const {{ return static_cast<bool>({member}); }}"
            yield f"  {kind} {accessor(field)}() const {{ return api::read_as<{kind}>({member}); }}"
        yield "};"

    def editor(self, name: str) -> Iterator[str]:
        yield f"template <>\nclass Editor<{qualified(name)}> : public ObjectEditor<{qualified(name)}> {{\n public:"
        yield "  using ObjectEditor::ObjectEditor;"
        for field, kind in self.fields(name):
            yield f'  Editor<{kind}> {accessor(field)}() const {{ return Editor<{kind}>(edit().member("{field}")); }}'
        yield "};"

    def reflection(self, name: str) -> Iterator[str]:
        yield f"template <class Visit>\nvoid each_field({qualified(name)} view, Editor<{qualified(name)}> editor, Visit visit) {{"
        for field, _ in self.fields(name):
            yield f'  visit("{field}", view.{accessor(field)}(), editor.{accessor(field)}());'
        yield "}"

    def for_tests(self) -> str:
        """each_field() for every class, and each_kind()."""
        kinds = [name for name in self.classes if len(self.types[name].get("x-kubernetes-group-version-kind", ())) == 1]
        lines = [line for name in self.classes for line in self.reflection(name)]
        lines += ["template <class Visit>\nvoid each_kind(Visit visit) {",
                  *(f'  visit("{name}", {qualified(name)}());' for name in kinds if not name.endswith("List")), "}"]
        return header(sorted({f"editors/{package(name)}" for name in self.classes}), "mk::api", lines)

    def headers(self) -> Iterator[tuple[str, str]]:
        yield "views/reflection_for_tests.h", self.for_tests()
        for own in sorted({package(name) for name in self.classes}):
            classes = [name for name in self.classes if package(name) == own]
            used = {each for name in classes for _, kind in self.fields(name) for each in re.findall(r"(\w+)::", kind)}
            others = sorted(used - {own, "api", "std"})
            views = [line for name in self.enumerations if package(name) == own for line in self.enumeration(name)]
            views += [line for name in classes for line in self.view(name)]
            yield f"views/{own}.h", header(["view", *(f"views/{each}" for each in others)], f"mk::api::{own}", views)
            editors = [line for name in classes for line in self.editor(name)]
            includes = ["editor", f"views/{own}", *(f"editors/{each}" for each in others)]
            yield f"editors/{own}.h", header(includes, "mk::api", editors)


def header(includes: list[str], namespace: str, lines: list[str]) -> str:
    return "\n".join(["// Generated by scripts/api_views.py. Do not edit.", "#pragma once",
                      *(f'#include "mk/api/{each}.h"' for each in includes), f"namespace {namespace} {{", *lines, "}", ""])


def main() -> None:
    if len(sys.argv) != 2:
        raise SystemExit(__doc__)
    for name, text in Generator().headers():
        path = Path(sys.argv[1]) / "mk/api" / name
        if not path.exists() or path.read_text("utf-8") != text:  # an unchanged file causes no rebuild
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, "utf-8")


if __name__ == "__main__":
    main()
