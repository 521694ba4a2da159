#!/usr/bin/env python3
"""stack_in_frames.py FILE...: names the coroutines in code for ARM64 that keep an address of the stack in their frame.

After the next await the stack may be elsewhere. clang 14 writes such code without cmake/coroutine_frames.cc, and it
fails only now and then. Needs the package llvm. Exit code 1: there are some, or no coroutines at all.
"""

import re
import subprocess
import sys


def keeps_stack(code: str) -> bool:
    frame = ""  # the register that the first argument was moved to
    on_stack: set[str] = set()
    for operation, text in re.findall(r"\t(\S+)\t(.*)", code):
        target, second, third, *_ = [each.strip(" []!") for each in text.split(",")] + ["", ""]
        if not frame and operation == "mov" and second == "x0":
            frame = target
        if operation in ("str", "stur", "stp"):
            stored, base = ({target, second}, third) if operation == "stp" else ({target}, second)
            if base == frame and stored & on_stack:
                return True
        elif operation in ("add", "sub", "mov") and second in ("sp", "x29"):
            on_stack.add(target)
        elif operation in ("b", "bl", "blr"):
            on_stack.clear()
        else:
            on_stack -= {"x" + target[1:], second if operation == "ldp" else ""}
    return False


def main() -> int:
    coroutines: list[tuple[str, str]] = []
    for file in sys.argv[1:]:
        listing = subprocess.check_output(["llvm-objdump", "-d", "--no-show-raw-insn", file], text=True)
        coroutines += re.findall(r"<(\S+)\.resume>:\n((?:.+\n)+)", listing)
    wrong = [name for name, code in coroutines if keeps_stack(code)]
    print(*wrong, f"{len(wrong)} of {len(coroutines)} coroutines keep an address of the stack", sep="\n")
    return 1 if wrong or not coroutines else 0


if __name__ == "__main__":
    sys.exit(main())
