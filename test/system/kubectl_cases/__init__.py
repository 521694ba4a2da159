"""The cases with which `mk kubectl` is compared with kubectl. commands.yaml describes their format."""

import dataclasses
import functools
import os
import re
import shlex
import subprocess

import yaml

# Flags that many commands share. Each line becomes a case for every command whose help lists the line's first flag;
# the other flags are left out where the command lacks them.
DRY_RUNS = ["--dry-run=client", "--dry-run=server"]
SHARED = ["--dry-run=client --output=json", "--field-manager=me --save-config --validate=warn",
          "--output=yaml --show-managed-fields", "--validate=strict", "--template={{.kind}}{{.none}} --output=go-template",
          "--allow-missing-template-keys=false --output=jsonpath={.none}"]
FILES = ["--filename={}.yaml", "--recursive --filename={}.tree", "--kustomize={}.kustomized"]
FAST_GO = {"GOGC": "off", "GOMAXPROCS": "1"}  # These settings save processor time in a short run of kubectl.


def load(name):
    with open(os.path.join(os.path.dirname(__file__), name), encoding="utf-8") as file:
        return yaml.load(file, yaml.CSafeLoader)


@dataclasses.dataclass
class Help:
    """The flags in the help of one command."""

    flags: dict  # long name: shorthand or ""
    refused: dict  # name: reason
    without_effect: dict
    subcommands: list


@functools.cache
def help_of(program, command):
    """The command "options" stands for the global flags."""
    words = ["options"] if command == "options" else [*command.split(), "--help"]
    done = subprocess.run([*program, *words], capture_output=True, text=True, check=False, env=FAST_GO)
    text = done.stdout + done.stderr

    def section(title):
        return "".join(re.findall(rf"^{title}:\n((?:  .*\n)+)", text, re.M))

    def reasons(title):
        return dict(re.findall(r"^  --([\w-]+): (.+)", section(title), re.M))

    flags = {name: short for short, name in re.findall(r"^ {4,8}(?:-(\w), )?--([\w-]+)(?:=|$)", text, re.M)}
    subcommands = [f"{command} {name}".strip() for name in re.findall(r"^  (\S+)", section(r"\S*.*Commands.*"), re.M)]
    return Help(flags, reasons("Not supported"), reasons("Without effect"), subcommands)


@dataclasses.dataclass
class Case:
    command: str
    run: str
    reference: str = ""
    objects: str = ""
    before: list = dataclasses.field(default_factory=list)
    stdin: str = ""
    lines: int = 0
    unordered: bool = False
    fails: bool = False
    differs: dict = dataclasses.field(default_factory=dict)
    running: bool = False
    kind: str = "own"  # or "dry run" or "shared"

    @property
    def words(self):
        return ([] if self.command == "options" else self.command.split()) + shlex.split(self.run)

    def flags(self, listed):
        """The long names of the flags that the case passes."""
        words = self.words[:self.words.index("--")] if "--" in self.words else self.words
        return {name for name, short in listed.items() for word in words
                if word.split("=")[0] == "--" + name or (short and word == "-" + short)}


def cases_of(command, entry, listed):
    """`listed` holds the flags in the help of `mk kubectl`."""
    common = {key: entry[key] for key in ("objects", "before", "running", "unordered") if key in entry}

    def make(case, **more):
        case = {"run": case} if isinstance(case, str) else case
        return Case(command, **(common | case | more | {"differs": entry.get("differs", {}) | case.get("differs", {})}))

    def expand(start, lines, kind):
        for line in lines:
            words = line.split()
            kept = [word for word in words if word[2:].split("=")[0] in listed]
            if start is not None and words[0] in kept:
                name = words[0].split("=")[0]
                known = entry.get("shared_differs", {})
                yield make({"run": " ".join([start, *kept]), "differs": known.get(words[0], known.get(name, {}))}, kind=kind,
                           fails=name == "--allow-missing-template-keys" or words[0] in entry.get("shared_fails", []))

    first = "".join(entry.get("objects", "").split()[:1])
    return [*map(make, entry.get("cases", [])), *expand(entry.get("typical"), DRY_RUNS, "dry run"),
            *expand(entry.get("typical"), SHARED, "shared"),
            *expand(entry.get("with_files"), [line.format(entry.get("file", first)) for line in FILES], "shared")]
