"""The source rule that only checked text reaches the kernel and C libraries. scripts/tidy.py applies it."""

import os
import re
from typing import Iterator

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# The files that wrap the calls, and the supervisor, which has no std::string.
WRAPPERS = re.compile(r"base/(c_string|sys|remove_tree)\.|host/(open_below|walk_tree)\.cc|supervisor/(program/|supervisor_main)")
TESTS = re.compile(r"_(test|fuzz)\.cc$|/testing[/.]|/test_\w+\.h$")

with open(os.path.join(ROOT, "include/mk/base/sys.h"), encoding="utf-8") as header:
    WRAPPED = "|".join(re.findall(r"^(?:int|ssize_t|DIR\*) (\w+)\(", header.read(), re.M))
UNWRAPPED = ("creat|fopen|truncate|realpath|mkfifo|mkfifoat|umount|renameat2|faccessat|statx|utimes?"
             "|(?:get|set|list|remove)xattr")
FILE_SYSTEM = (r"(?:\w*directory_iterator|copy\w*|create_\w+|remove\w*|rename|resize_file|permissions|exists|\w*status"
               r"|is_(?:directory|empty|symlink)|file_size|read_symlink|\w*canonical|space|last_write_time)")

# A pattern, what excuses it in the same statement, and what to do instead.
RULES = (
    (rf"(?:(?<![\w>])::(?:{WRAPPED}|{UNWRAPPED}|remove)|\bstd::(?:rename|fopen))\(", r"\bAT_EMPTY_PATH\b",
     "call the wrapper in mk/base/sys.h"),
    (rf"(?<![\w:.>])(?:{WRAPPED}|{UNWRAPPED})\((?:\w+(?:\.get\(\))?, )?\w+\.data\(\)", "", "call the wrapper in mk/base/sys.h"),
    # Printing a text and reading a number from it have no effect that NUL could redirect.
    (r"\bc_str\(\)", r"\b(f?printf|f?puts|strto\w+|atoi|strverscmp)\(", "use c_string() of mk/base/c_string.h"),
    (rf"\b(?:(?:fs|filesystem)::{FILE_SYSTEM}|std::[io]?fstream)(?: \w+)?\((?!\s*(?:c_string\(|\"\"[,)]))", "",
     "pass the path through c_string() of mk/base/c_string.h"),
)
NO_CODE = re.compile(r'''R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])'|//[^\n]*''', re.S)


def offences(path: str, source: str) -> Iterator[tuple[int, str]]:
    """Yields the line and the message of each offence. `path` is relative to the repository."""
    if WRAPPERS.search(path) or TESTS.search(path):
        return
    code = NO_CODE.sub(lambda found: '""' + "\n" * found[0].count("\n"), source)
    for pattern, excuse, instead in RULES:
        for found in re.finditer(pattern, code):
            statement = code[code.rfind(";", 0, found.start()) + 1 : code.find(";", found.end())]
            if not (excuse and re.search(excuse, statement)):
                yield code.count("\n", 0, found.start()) + 1, f"{found[0]}: {instead}"
