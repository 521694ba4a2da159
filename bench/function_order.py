#!/usr/bin/env python3
"""Runs training.py on a static release for x86-64, and lists its functions in the order of their first calls. As root:

  sudo bench/function_order.py EXECUTABLE_WITH_SYMBOLS OUTPUT

A copy of the executable gets a breakpoint at the start of each function, and each process loses it at its first call. Unlike
the compiler's counters, this finds the functions of libraries and those that the compiler has generated.
"""

import ctypes
import os
import signal
import struct
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

PEEKUSER, POKEUSER, CONT, SEIZE = 3, 6, 7, 0x4206  # of ptrace(2)
FOLLOW_CHILDREN_AND_KILL = 0x2 | 0x4 | 0x8 | 0x100000
WAIT_ALL, INSTRUCTION_POINTER, AT_ENTRY, BREAKPOINT = 0x40000000, 16 * 8, 9, 0xcc
ptrace = ctypes.CDLL(None).ptrace
ptrace.argtypes, ptrace.restype = [ctypes.c_long] * 4, ctypes.c_long


@dataclass(frozen=True)
class Function:
    name: str
    first_byte: bytes


def set_breakpoints(executable: Path, copy: Path) -> dict[int, Function]:
    """Returns the functions by their distance from the entry point."""
    def read(option: str) -> list[list[str]]:
        text = subprocess.run(["llvm-readelf-19", "-W", option, executable], capture_output=True, text=True, check=True).stdout
        return [line.split() for line in text.splitlines()]

    original = executable.read_bytes()
    changed, entry = bytearray(original), struct.unpack_from("<Q", original, 24)[0]
    code = next(row for row in read("--segments") if row[:1] == ["LOAD"] and "E" in row)
    shift = int(code[2], 16) - int(code[1], 16)
    functions = {}
    for row in read("--symbols"):
        if row[3:4] == ["FUNC"] and row[6] != "UND":
            address = int(row[1], 16)
            functions[address - entry] = Function(row[7], original[address - shift:address - shift + 1])
            changed[address - shift] = BREAKPOINT
    copy.write_bytes(changed)
    copy.chmod(0o755)
    return functions


def remove_breakpoint(thread: int, functions: dict[int, Function]) -> str:
    """Returns the name of the function at which the thread has stopped."""
    address = ptrace(PEEKUSER, thread, INSTRUCTION_POINTER, 0) - 1
    auxiliary = {key: value for key, value in struct.iter_unpack("<QQ", Path(f"/proc/{thread}/auxv").read_bytes())}
    function = functions[address - auxiliary[AT_ENTRY]]
    with open(f"/proc/{thread}/mem", "r+b", buffering=0) as memory:
        os.pwrite(memory.fileno(), function.first_byte, address)
    ptrace(POKEUSER, thread, INSTRUCTION_POINTER, address)
    return function.name


def trace(command: list[str], functions: dict[int, Function]) -> list[str]:
    with subprocess.Popen(["sh", "-c", 'read -r _; exec "$@"', "sh", *command], stdin=subprocess.PIPE) as training:
        if ptrace(SEIZE, training.pid, 0, FOLLOW_CHILDREN_AND_KILL) != 0:
            raise SystemExit("cannot trace the training")
        assert training.stdin is not None
        training.stdin.close()
        called: dict[str, None] = {}
        while True:
            thread, status = os.waitpid(-1, WAIT_ALL)
            if os.WIFSTOPPED(status):
                number = 0 if status >> 16 else os.WSTOPSIG(status)  # The upper bits name an event, such as a fork.
                if number == signal.SIGTRAP:
                    number = 0
                    try:
                        called.setdefault(remove_breakpoint(thread, functions))
                    except (OSError, KeyError):
                        os.kill(thread, signal.SIGKILL)  # Its process is ending, and has lost its memory.
                ptrace(CONT, thread, 0, number)
            elif thread == training.pid:
                if status != 0:
                    raise SystemExit("the training failed")
                return list(called)


def main() -> None:
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        copy = Path(folder, "mk")
        functions = set_breakpoints(Path(sys.argv[1]), copy)
        called = trace([sys.executable, str(Path(__file__).with_name("training.py")), "--binary", str(copy)], functions)
    Path(sys.argv[2]).write_text("".join(name + "\n" for name in called), encoding="ascii")
    print(f"the training called {len(called)} of {len(functions)} functions")


if __name__ == "__main__":
    main()
