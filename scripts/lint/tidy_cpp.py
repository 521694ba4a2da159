#!/usr/bin/env python3
"""Runs clang-tidy on the files named as arguments, with the flags of a configured build/dev. Exit code 1: offences.

Most of its time goes into headers, so many files are read together, in the way that they are compiled (cmake/joined.cmake).
The headers among the arguments form groups of their own, and no other header is reported.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build" / "dev"
OUT = ROOT / "build" / "lint"
TOGETHER = 50  # files; the headers alone take as long as a dozen or more
HEADERS_TOGETHER = 200
# What the compiler tells too, without looking for it in every header of the system.
WARNINGS = ("reserved-identifier", "suggest-override")
CHECKS = ",".join(["--checks=-bugprone-suspicious-include,-bugprone-reserved-identifier",
                   *(f"clang-diagnostic-{warning}" for warning in WARNINGS)])

Commands = dict[Path, list[str]]


def is_test(file: Path) -> bool:
    if file.suffix == ".h":
        return file.stem.endswith("fixture") or any(part.startswith("test") for part in file.relative_to(ROOT).parts)
    return file.name.endswith(("_test.cc", "_fuzz.cc"))


def neighbours(files: list[Path]) -> list[list[Path]]:
    """Large groups first, so that the processors end together. A program is alone with its main()."""
    programs = [file for file in files if file.name.endswith("main.cc") or file.is_relative_to(ROOT / "test" / "system")]
    groups = [[file] for file in programs]
    for tests in (False, True):
        for suffix, size in ((".cc", TOGETHER), (".h", HEADERS_TOGETHER)):
            rest = sorted(file for file in files if file.suffix == suffix and is_test(file) == tests and file not in programs)
            groups += [rest[first:first + size] for first in range(0, len(rest), size)]
    return sorted(groups, key=len, reverse=True)


def joined_path(files: list[Path]) -> Path:
    return OUT / ("+".join(files[0].relative_to(ROOT).parts).removesuffix(".cc") + ".cc")


def write_joined(files: list[Path]) -> Path:
    if files[0].suffix == ".h":
        joined_path(files).write_text("".join(f'#include "{file}"\n' for file in files), encoding="utf-8")
        return joined_path(files)
    if is_test(files[0]):
        subprocess.run(["cmake", f"-DOUT={joined_path(files)}", f"-DBASE={OUT}", "-DSOURCES=" + ";".join(map(str, files)),
                        "-P", ROOT / "scripts/cmake/joined_tests.cmake"], check=True)
        return joined_path(files)
    lines = [f'#include "{ROOT}/scripts/cmake/joined.h"']
    for number, file in enumerate(files):
        lines += ["#undef MK_FILE", f"#define MK_FILE {number}", f'#include "{file}"']
    joined_path(files).write_text("\n".join(lines) + "\n", encoding="utf-8")
    return joined_path(files)


def source_for(header: Path, commands: Commands) -> Path:
    """A compiled file of the header's module, whose flags fit it. The simulation has those for the headers of test/."""
    module = re.match(r"(?:src|include/mk)/(\w+)/", str(header.relative_to(ROOT)))
    folder = f"{ROOT}/src/{module[1]}/" if module else f"{ROOT}/test/sim/"
    return next(file for file, flags in commands.items()
                if str(file).startswith(folder) and is_test(file) == is_test(header) and "-include-pch" in flags)


def reported(files: list[Path]) -> str:
    """A pattern for their paths. The compiler reaches a public header through a link to its module's directory."""
    if files[0].suffix != ".h":
        return r"\.cc$"
    return "/(" + "|".join(re.escape(str(file.relative_to(ROOT)).removeprefix("include/")) for file in files) + ")$"


def flags_of(files: list[Path], commands: Commands) -> list[str]:
    """Those of the first file that is compiled, with the others' folders and definitions."""
    sources = (source_for(file, commands) if file.suffix == ".h" else file for file in files)
    known = [commands[file] for file in sources if file in commands]
    more = (word for words in known[1:] for word in words if word.startswith(("-I", "-D")) and word not in known[0])
    return [*known[0], *dict.fromkeys(more)] if known else ["-std=c++20"]


def read_commands() -> Commands:
    """Without the compiler before them, and without "-o OBJECT -c SOURCE" behind."""
    commands = json.loads((BUILD / "compile_commands.json").read_text(encoding="utf-8"))
    return {Path(each["file"]): shlex.split(each["command"])[1:-4] for each in commands}


def tidy(file: Path, pattern: str, flags: list[str]) -> tuple[bool, str]:
    done = subprocess.run(
        ["clang-tidy-19", "--quiet", f"--header-filter={pattern}", CHECKS,
         *(f"--extra-arg=-W{warning}" for warning in WARNINGS), str(file), "--", *flags],
        stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False)
    return done.returncode == 0, done.stdout


def tidy_all(files: list[Path], commands: Commands) -> tuple[bool, str]:
    """Those that have something of the same name are read apart."""
    well, said = tidy(write_joined(files), reported(files), flags_of(files, commands))
    if len(files) == 1 or "clang-diagnostic-error" not in said:
        return well, said
    half = len(files) // 2
    parts = [tidy_all(files[:half], commands), tidy_all(files[half:], commands)]
    return all(each[0] for each in parts), "".join(each[1] for each in parts)


def main() -> int:
    OUT.mkdir(parents=True, exist_ok=True)
    groups = neighbours([Path(name).resolve() for name in sys.argv[1:]])
    commands = read_commands()
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(lambda files: tidy_all(files, commands), groups))
    sys.stdout.write("".join(said for _, said in results))
    return 0 if all(well for well, _ in results) else 1


if __name__ == "__main__":
    sys.exit(main())
