"""Power cuts for real processes: what was written and not synced is old, new or torn afterwards, by chance."""

import os
import struct

from lab.preload import build_preload

HERE = os.path.dirname(__file__)
SECTOR = 512
HEAD = struct.Struct("<cQQQQ")


class Power:
    """The supply of one server: its store is below `folder`, its journal beside the laboratory's files."""

    def __init__(self, library, folder, journal):
        self.library, self.folder, self.journal = library, folder, journal

    def environment(self):
        return dict(os.environ, LD_PRELOAD=self.library, MK_POWER_DIR=self.folder, MK_POWER_JOURNAL=self.journal)

    def cut(self, random):
        """After kill -9: what was not durable is lost by chance. Returns how many sectors and names that were."""
        records = list(read_records(self.journal)) if os.path.exists(self.journal) else []
        names = undo_names(records, random)
        sectors = undo_writes(records, self.folder, random)
        folder, prefix = os.path.split(self.journal)
        for name in os.listdir(folder):
            if name.startswith(prefix):
                os.unlink(os.path.join(folder, name))
        return sectors, names


def build_library(folder):
    return build_preload(folder, os.path.join(HERE, "journal.cc"))


def read_records(path):
    """(kind, inode, offset, size, text) in the order in which they happened."""
    with open(path, "rb") as journal:
        while len(head := journal.read(HEAD.size)) == HEAD.size:
            kind, inode, offset, size, length = HEAD.unpack(head)
            text = journal.read(length)
            if len(text) < length:
                return
            yield kind.decode(), inode, offset, size, text


def undo_names(records, random):
    """Names change in order, as a file system's journal has them: some of the last changes are lost."""
    changes = []
    for kind, _, _, _, text in records:
        if kind == "D":
            changes.clear()
        elif kind in "CRU":
            changes.append((kind, *os.fsdecode(text).split("\n")))
    lost = changes[random.randrange(len(changes) + 1):]
    for kind, path, other, kept in reversed(lost):
        if kind == "C" and os.path.exists(path):
            os.unlink(path)
        elif kind == "R" and os.path.exists(other):
            os.rename(other, path)
        if kept:
            os.link(kept, other if kind == "R" else path)
    return len(lost)


def undo_writes(records, folder, random):
    """Each sector has what was synced, or what any later write left there; the size likewise."""
    open_writes = {}
    for kind, inode, offset, size, text in records:
        if kind == "S":
            open_writes.pop(inode, None)
        elif kind == "W":
            open_writes.setdefault(inode, []).append((offset, size, text))
    undone = 0
    for path in files_below(folder):
        writes = open_writes.get(os.stat(path).st_ino, [])
        if writes:
            undone += undo_file(path, writes, random)
    return undone


def undo_file(path, writes, random):
    with open(path, "r+b") as out:
        size = out.seek(0, os.SEEK_END)
        versions = {}
        for offset, _, text in writes:
            for at in range(0, len(text), SECTOR):
                versions.setdefault(offset + at, []).append(text[at:at + SECTOR])
        undone = 0
        for at, old in versions.items():
            choice = random.randrange(len(old) + 1)
            if choice < len(old):
                out.seek(at)
                out.write(old[choice])
                undone += 1
        out.truncate(random.choice([size] + [size_before for _, size_before, _ in writes]))
    return undone


def files_below(folder):
    return [os.path.join(place, name) for place, _, names in os.walk(folder) for name in names]
