#!/usr/bin/env python3
"""House rules that no compiler checks. Prints one line per offence; exit 1 if there is one.

  files under 600 lines, functions under 75; co_spawn only in rt, Beast and asio/ssl only in net, no detached work,
  no catch (...) that swallows a cancellation; no circle of includes between the folders of a room;
  no unchecked string in a call of C (checked_calls.py); only the trash's collector deletes volumes (volume_deletions.py);
  only base measures free space; tests skip through test/skip.h
"""

import collections
import glob
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "lint"))
import checked_calls  # noqa: E402
import volume_deletions  # noqa: E402

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
FILE_LINES = 600
FUNCTION_LINES = 75
BANS = (  # pattern, rooms where it is allowed, what to do instead
    (re.compile(r"\bco_spawn\b"), {"rt"}, "spawn in a rt::Group, which ends what it began"),
    (re.compile(r"#include\s*<boost/(beast|asio/ssl)"), {"net"}, "use the doors of net"),
    (re.compile(r"\basio::detached\b"), {"rt"}, "nothing runs unowned: use a rt::Group"),
    (re.compile(r"\.detach\(\)"), {"rt"}, "nothing runs unowned: use the blocking pool"),
    (re.compile(r"\bf?statvfs\s*\(|\bf_b(avail|free)\b"), {"base"}, "ask mk/base/disk_space.h, which knows the reserves"),
    (re.compile(r"\bWARN\s*\("), set(), "use test/skip.h, so that a skipped test is counted"),
)
# A loop that does nothing but yield takes a whole processor while it waits.
SPINS = re.compile(r"\b(while|for) \([^\n]*\)\s*(YIELD|\{\s*YIELD\s*\})".replace("YIELD", r"co_await (rt::)?(yield|when_idle)\(\);"))
OPENS_FUNCTION = re.compile(r"^( {0,2})[A-Za-z_~].*\)[^;]*\{$")


def room_of(path):
    parts = os.path.relpath(path, ROOT).split(os.sep)
    return parts[2] if parts[0] == "include" else parts[1]


def code_of(line):
    """Without comments and text literals."""
    return re.sub(r'"(\\.|[^"\\])*"', '""', line).split("//")[0]


def long_functions(lines):
    """(line, length) of functions that begin in column 0 or 2 and end with a brace in the same column."""
    begin = column = None
    for number, line in enumerate(lines, 1):
        found = OPENS_FUNCTION.match(line)
        is_scope = re.match(r"^\s*(namespace|class|struct|enum|union|extern|TEST_CASE|SECTION)\b", line)
        if begin is None and found and not is_scope:
            begin, column = number, found.group(1)
        elif begin is not None and line.startswith(column + "}"):
            if number - begin + 1 > FUNCTION_LINES:
                yield begin, number - begin + 1
            begin = None


def swallows(lines, number):
    """A catch (...) whose block does not throw again."""
    block = "".join(code_of(line) for line in lines[number - 1 : number + 11])
    return re.search(r"\bthrow\s*;|rethrow_exception|current_exception|terminate", block) is None


def offences(path):
    with open(path, encoding="utf-8") as opened:
        lines = opened.read().splitlines()
    yield from checked_calls.offences(os.path.relpath(path, ROOT), "\n".join(lines))
    yield from volume_deletions.offences(os.path.relpath(path, ROOT), "\n".join(lines))
    room = room_of(path)
    if not path.endswith("_test.cc"):
        text = "\n".join(lines)
        for spin in SPINS.finditer(text):
            yield text.count("\n", 0, spin.start()) + 1, "a loop that only yields takes a whole processor: wait for an rt::Event"
    if len(lines) > FILE_LINES:
        yield 1, f"{len(lines)} lines; a file has at most {FILE_LINES}"
    for number, line in enumerate(lines, 1):
        code = code_of(line)
        for pattern, rooms, instead in BANS:
            if room not in rooms and pattern.search(code):
                yield number, f"{pattern.pattern}: {instead}"
        if re.search(r"catch\s*\(\s*\.\.\.\s*\)", code) and swallows(lines, number):
            yield number, "catch (...) swallows cancellation: catch what you expect"
    if not path.endswith("_test.cc"):
        for number, length in long_functions(lines):
            yield number, f"a function of {length} lines; at most {FUNCTION_LINES}"


def folder_includes(paths):
    """{room: {folder: {other folder: [(path, line)]}}} of what is no test. Files beside the folders are in "."."""
    known = set(paths)
    rooms = collections.defaultdict(lambda: collections.defaultdict(lambda: collections.defaultdict(list)))
    for path in paths:
        room = os.path.join(ROOT, "src", room_of(path))
        if not path.startswith(room + os.sep) or path.endswith(("_test.cc", "_fuzz.cc")):
            continue
        folder = os.path.relpath(path, room).rpartition(os.sep)[0].split(os.sep)[0] or "."
        includes = rooms[room_of(path)]
        if folder != ".":
            includes["."].setdefault(folder, [])  # these files compose the room: no folder includes one
        with open(path, encoding="utf-8") as opened:
            for number, line in enumerate(opened, 1):
                found = re.match(r'\s*#include "([^"]+)"', line)
                target = os.path.join(room, found.group(1)) if found else ""
                if target in known:  # else another room's, or one named from where the file is
                    other = os.path.relpath(target, room).rpartition(os.sep)[0].split(os.sep)[0] or "."
                    if other != folder:
                        includes[folder][other].append((path, number))
    return rooms


def shortest_circle(includes):
    """Folders of which each includes the next, and the last the first; [] when there is no circle."""
    best = []
    for start in sorted(includes):
        ways, seen = collections.deque([[start]]), set()
        while ways and (not best or len(ways[0]) < len(best)):
            way = ways.popleft()
            others = includes[way[-1]] if way[-1] in includes else ()
            if start in others:
                best = way
                break
            ways.extend(way + [other] for other in sorted(others) if other not in seen)
            seen.update(others)
    return best


def circles(paths):
    """(path, line, text) of the includes that make a circle. Of several, the shortest: others may go with it."""
    for room, includes in sorted(folder_includes(paths).items()):
        circle = shortest_circle(includes)
        for folder, other in zip(circle, circle[1:] + circle[:1]):
            for path, number in includes[folder][other]:
                yield path, number, f"a circle between folders of {room}: {' > '.join(circle + circle[:1])}"


def main():
    paths = []
    for top in ("src", "include"):
        for ending in ("cc", "h"):
            paths += glob.glob(os.path.join(ROOT, top, "**", "*." + ending), recursive=True)
    count = 0
    for path in sorted(paths):
        for number, text in offences(path):
            count += 1
            print(f"{os.path.relpath(path, ROOT)}:{number}: {text}")
    for path, number, text in circles(paths):
        count += 1
        print(f"{os.path.relpath(path, ROOT)}:{number}: {text}")
    print(f"tidy: {len(paths)} files, {count} offences")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
