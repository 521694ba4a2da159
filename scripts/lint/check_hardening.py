#!/usr/bin/env python3
"""scripts/lint/check_hardening.py FILE: reads the protections of a static release from the executable, before it is stripped.

Prints one line for each protection, with the number of functions that have it. Exit code 1: a protection is missing.
"""

import collections
import re
import subprocess
import sys

# A pattern for the function names of each part.
PARTS = {
    "mk": r"_ZNK?2mk", "OpenSSL": r"(SSL|EVP|X509)_", "curl": r"[Cc]url_", "SQLite": r"sqlite3", "nghttp2": r"nghttp2_",
    "libarchive": r"archive_", "zstd": r"ZSTD_", "libyaml": r"yaml_", "RE2": r"_ZNK?3re2", "ISA-L": r"isal_inflate",
}
# On ARM, a call to a distant function goes through a thunk, which the linker names after that function.
THUNK = r"(__[A-Za-z0-9]+Thunk_)?"
# A pattern for an instruction that only code with that protection has.
CALLS = {
    "stack protector": rf"<{THUNK}__stack_chk_fail(_local)?>",
    "FORTIFY": rf"<{THUNK}__[a-z]+_chk>",
    "C++ library assertions": r"glibcxx_assert_fail",
}
INSTRUCTIONS: dict[str, dict[str, str]] = {
    "X86-64": {"CET": r"endbr64", "stack-clash protection": r"subq\s+\$0x1000, %rsp"},
    "AArch64": {"PAC": r"paciasp", "stack-clash protection": r"str\s+xzr, \[sp\]$"},
    "ARM": {},
}
# The other protections show only in functions with large frames or buffers of a known size, which a library may not have.
IN_EVERY_PART = ("stack protector", "CET", "PAC")


def missing_in_headers(headers: str, machine: str) -> list[str]:
    wanted = {
        "static": "INTERP" not in headers and "(NEEDED)" not in headers,
        # Without a dynamic section nothing is bound lazily.
        "full RELRO": "GNU_RELRO" in headers and ("BIND_NOW" in headers or "DYNAMIC" not in headers),
        "non-executable stack": re.search(r"GNU_STACK.* RW ", headers) is not None,
        "no writable code": re.search(r"LOAD.* RWE ", headers) is None,
    }
    if machine != "ARM":  # glibc cannot start a static PIE there
        wanted["PIE"] = re.search(r"Type:\s+DYN", headers) is not None
    if machine == "AArch64":  # cmake/hardening.cmake has the reason
        wanted["BTI is off"] = "feature: BTI" not in headers
    for name, present in wanted.items():
        print(f"{name}: {'yes' if present else 'MISSING'}")
    return [name for name, present in wanted.items() if not present]


def count_functions(path: str, protections: dict[str, str]) -> collections.Counter[tuple[str, str]]:
    """The number of functions for each pair of protection and part."""
    wanted = "|".join([">:$", *protections.values()])
    with subprocess.Popen(["llvm-objdump-19", "-d", "--no-show-raw-insn", path], stdout=subprocess.PIPE) as dump:
        lines = subprocess.run(["grep", "-E", wanted], stdin=dump.stdout, stdout=subprocess.PIPE, text=True, check=True).stdout
    found, function, part = set(), "", None
    for line in lines.splitlines():
        if line.endswith(">:"):
            function = line.partition("<")[2]
            part = next((name for name, pattern in PARTS.items() if re.match(pattern, function)), None)
        elif part is not None:
            found |= {(name, part, function) for name, pattern in protections.items() if re.search(pattern, line)}
    return collections.Counter((name, part) for name, part, _ in found)


def missing_in_code(path: str, machine: str) -> list[str]:
    protections = CALLS | INSTRUCTIONS[machine]
    counts = count_functions(path, protections)
    linked = [part for part in PARTS if (part, machine) != ("ISA-L", "ARM")]  # 32-bit ARM decodes gzip with zlib
    missing = []
    for name in protections:
        parts = linked if name in IN_EVERY_PART else ["mk"]
        print(f"{name}: " + ", ".join(f"{part} {counts[name, part] or 'MISSING'}" for part in parts))
        missing += [f"{name} in {part}" for part in parts if not counts[name, part]]
    return missing


def main() -> int:
    if len(sys.argv) != 2:
        print(__doc__, file=sys.stderr)
        return 2
    path = sys.argv[1]
    headers = subprocess.run(["llvm-readelf-19", "-hldnW", path], stdout=subprocess.PIPE, text=True, check=True).stdout
    machine = next(name for name in INSTRUCTIONS if re.search(rf"Machine:.*{name}", headers))
    missing = missing_in_headers(headers, machine) + missing_in_code(path, machine)
    if missing:
        print(f"{path} lacks: {'; '.join(missing)}", file=sys.stderr)
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
