#!/usr/bin/env python3
"""packaging/sbom.py FOLDER ARCHITECTURE (amd64, arm64, arm): what the files of a release in FOLDER are made of.

Prints a bill of materials (CycloneDX 1.5): for each file Debian's source packages, with version and licences, of which it has
code. The linker and the compiler have written down what they read, and the sysroot where that is from. The packages of npm
that the console's pages are built with are named by their lock file.
"""

import hashlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def read_contents(sysroot: Path) -> dict[str, tuple[str, str]]:
    """Source package and version of each file of the sysroot."""
    lines = (sysroot / "contents").read_text(encoding="utf-8").splitlines()
    return {path: (source, version) for source, version, path in (line.split(" ", 2) for line in lines)}


def linked(rule: Path) -> list[str]:
    """What a linker read, from the rule for make that it wrote."""
    return rule.read_text(encoding="utf-8").partition("\n\n")[0].partition(":")[2].replace("\\\n", " ").split()


def compiled(build: Path) -> list[str]:
    """The headers of all objects in mk: a library may consist of nothing else."""
    said = [subprocess.run(["ninja", "-C", build, "--quiet", "-t", *words], capture_output=True, text=True, check=True).stdout
            for words in (["inputs", "mk"], ["deps"])]
    objects, headers, wanted = set(said[0].splitlines()), [], False
    for line in said[1].splitlines():
        if line.startswith(" "):
            headers += [line.strip()] if wanted else []
        else:
            wanted = line.partition(":")[0] in objects
    return headers


def licences(sysroot: Path, paths: list[str]) -> list[dict[str, object]]:
    """Of a source package whose files these are, by their short names or, where Debian gives none, in full."""
    for path in sorted(each for each in paths if each.endswith("/copyright")):
        file = sysroot / path[1:]
        if file.is_file():
            text = file.read_text(encoding="utf-8", errors="replace")
            names = sorted(set(re.findall(r"^License: *(\S.*?) *$", text, re.MULTILINE)))
            return [{"license": {"name": name}} for name in names] or [
                {"license": {"name": "see text", "text": {"content": text}}}]
    raise SystemExit(f"sbom.py: no copyright file among {paths[:3]}")


def in_pages() -> list[dict[str, object]]:
    """What the console's pages have within."""
    lock = json.loads((ROOT / "src" / "console" / "web" / "package-lock.json").read_text(encoding="utf-8"))
    return [{"type": "library", "bom-ref": f"pkg:npm/{name}@{package['version']}", "name": name, "version": package["version"],
             "purl": f"pkg:npm/{name.replace('@', '%40')}@{package['version']}",
             "licenses": [{"license": {"id": package["license"]}}]}
            for path, package in lock["packages"].items() if not package.get("dev")
            for name in [path.removeprefix("node_modules/")] if name]


def describe(file: Path, kind: str) -> dict[str, object]:
    digest = hashlib.sha256(file.read_bytes()).hexdigest()
    return {"type": kind, "bom-ref": file.name, "name": file.name, "hashes": [{"alg": "SHA-256", "content": digest}]}


def main() -> None:
    folder, architecture = Path(sys.argv[1]), sys.argv[2]
    debian = {"arm": "armhf"}.get(architecture, architecture)
    sysroot, build = ROOT / "build" / f"sysroot-{debian}", ROOT / "build" / f"portable-{architecture}"
    contents = read_contents(sysroot)
    read = {"mk": linked(build / "linked.d") + compiled(build)}
    for name in ("crun", "iptables"):
        read[name] = [*linked(sysroot / "programs" / f"{name}.d"), f"{sysroot}/programs/{name}"]
    files, dependencies, used, pages = [], [], set(), in_pages()
    for name, inputs in read.items():
        # The programs were linked while the sysroot had another name.
        inside = {re.sub(rf"^.*/sysroot-{debian}(\.new)?/", "/", os.path.normpath(each)) for each in inputs}
        inside |= {"/usr" + path for path in inside}  # clang finds the C++ library through the link /lib
        sources = {contents[path] for path in inside if path in contents}
        used |= sources
        files.append(describe(folder / f"{name}-linux-{architecture}", "application"))
        within = [str(each["bom-ref"]) for each in pages] if name == "mk" else []
        dependencies.append({"ref": f"{name}-linux-{architecture}", "dependsOn": sorted(map(reference, sources)) + within})
    image, certificates = folder / f"mk-image-{architecture}.tar", contents["/usr/share/doc/ca-certificates/copyright"]
    dependencies.append({"ref": image.name, "dependsOn": [str(each["bom-ref"]) for each in files] + [reference(certificates)]})
    files.append(describe(image, "container"))
    used.add(certificates)
    paths: dict[tuple[str, str], list[str]] = {}
    for path, source in contents.items():
        paths.setdefault(source, []).append(path)
    libraries = [{"type": "library", "bom-ref": reference(source), "name": source[0], "version": source[1],
                  "purl": reference(source), "licenses": licences(sysroot, paths[source])} for source in sorted(used)]
    json.dump({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "components": files + libraries + pages,
               "dependencies": dependencies}, sys.stdout, indent=1)


def reference(source: tuple[str, str]) -> str:
    return f"pkg:deb/debian/{source[0]}@{source[1].replace('+', '%2B').replace(':', '%3A')}?arch=source"


if __name__ == "__main__":
    main()
