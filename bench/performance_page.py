#!/usr/bin/env python3
"""Measures one release, and writes its figures into docs/performance.md and README.md. As root, on an idle machine:

  sudo bench/performance_page.py --binary MK FOLDER

FOLDER gets a JSON file for each step. A step whose file exists is not repeated, so an interrupted run can continue.
"""

import argparse
import hashlib
import json
import re
import subprocess
import sys
from pathlib import Path

from performance_texts import STEPS, Results, plot, texts

HERE = Path(__file__).resolve().parent
PAGES = (HERE.parent / "docs" / "performance.md", HERE.parent / "README.md")
PLOT = HERE.parent / "docs" / "pictures" / "cost-per-pod.svg"
GENERATED = re.compile(r"(<!-- generated: ([a-z -]+) -->\n).*?(<!-- end -->\n)", re.DOTALL)


def claim(folder: Path, binary: Path) -> None:
    """Refuses a folder with other files, or with the results of another executable."""
    digest, record = hashlib.sha256(binary.read_bytes()).hexdigest(), folder / "executable.sha256"
    folder.mkdir(parents=True, exist_ok=True)
    if not any(folder.iterdir()):
        record.write_text(digest, encoding="ascii")
    if not record.exists() or record.read_text(encoding="ascii") != digest:
        raise SystemExit(f"{folder} is not empty, and does not hold results of {binary}; name a new folder")


def measure(folder: Path, binary: Path) -> Results:
    results = {}
    for name, command in STEPS.items():
        program, *words = command.split()
        result, unfinished = folder / f"{name}.json", folder / "unfinished.json"
        if not result.exists():
            print(f"==> bench/{command}", flush=True)
            words += ["--release", str(binary.parent)] if program == "mirrored.py" else ["--binary", str(binary)]
            if subprocess.run([sys.executable, HERE / program, *words, "--json", unfinished], check=False).returncode:
                raise SystemExit(f"the step '{name}' failed; the same command continues with it")
            unfinished.rename(result)
        results[name] = json.loads(result.read_text(encoding="utf-8"))
    return Results(results)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, metavar="FOLDER")
    parser.add_argument("--binary", type=Path, required=True, help="a static release, in the folder of packaging/build.sh")
    arguments = parser.parse_args()
    if not arguments.binary.is_file():
        parser.error(f"{arguments.binary} is not a file")
    claim(arguments.folder, arguments.binary)
    results = measure(arguments.folder.resolve(), arguments.binary.resolve())
    generated = texts(results)
    PLOT.write_text(plot(results), encoding="utf-8")
    for page in PAGES:
        text = GENERATED.sub(lambda found: f"{found[1]}\n{generated[found[2]]}\n\n{found[3]}", page.read_text(encoding="utf-8"))
        page.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
