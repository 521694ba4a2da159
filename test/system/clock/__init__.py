"""A clock that can be set, for real processes: what they take for the time is so many seconds off."""

import mmap
import os
import struct
import time

from lab.preload import build_preload
from lab.wait import eventually

HERE = os.path.dirname(__file__)
OFFSETS = struct.Struct("qq")  # of the time of day, and of what measures intervals
STOPPED_AT = struct.Struct("q")  # follows the offsets in the file


class Clock:
    def __init__(self, folder, seconds=0):
        """`folder` is a host's. The hosts of a laboratory share the library."""
        self.library = build_preload(os.path.dirname(folder), os.path.join(HERE, "shift.cc"))
        self.path = os.path.join(folder, "clock.offset")
        self._stopped = False
        with open(self.path, "wb") as out:
            out.write(OFFSETS.pack(seconds, 0) + STOPPED_AT.pack(0))
        with open(self.path, "r+b") as opened:
            self._offsets = mmap.mmap(opened.fileno(), OFFSETS.size)

    def environment(self):
        return dict(os.environ, LD_PRELOAD=self.library, MK_CLOCK_OFFSET=self.path)

    def set(self, seconds):
        """The time of day, and no more: as when somebody sets a machine's clock."""
        self._offsets[:] = OFFSETS.pack(seconds, OFFSETS.unpack(self._offsets[:])[1])

    def advance(self, seconds):
        """So much time passes at once: whatever waits no longer than that has waited enough."""
        assert not self._stopped, "a stopped clock cannot advance"
        self._offsets[:] = OFFSETS.pack(*(each + seconds for each in OFFSETS.unpack(self._offsets[:])))

    def stop(self):
        """Stops the interval clock for good, so that no later timeout expires however slow the machine is. The clock first
        jumps an hour ahead, because a timed wait for a condition variable spins once the kernel's clock has passed it."""
        self._stopped = True
        second = int(time.monotonic()) + OFFSETS.unpack(self._offsets[:])[1] + 3600
        with open(self.path, "r+b") as opened:
            os.pwrite(opened.fileno(), STOPPED_AT.pack(second), OFFSETS.size)

    def hurry(self, condition, seconds=30, what=None):
        """As eventually(), and with every look two more seconds have passed: for what waits for its next turn. In small
        steps, as whoever has to be heard of regularly is late otherwise."""
        def look():
            self.advance(2)
            return condition()

        return eventually(look, seconds, what or condition.__name__)
