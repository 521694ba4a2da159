"""Who must be served under which faults, and whether they were served in time."""

import bisect
import glob
import itertools
import time

from history.records import Violation
from lab.wait import BUSY

BOUND = 10  # seconds
# No server can tell an agent that only its own link is broken. It finds that out when its next heartbeat times out.
HEARTBEAT_GRACE = 10 + 15


def must_serve(voters, undecided, healthy, running, linked):
    """The healthy servers that belong to a healthy quorum, and that reach every server that could be the leader.

    `undecided` servers are joining or being removed, so the result holds with and without each of them.
    """
    def under(members):
        quorum = len(members) // 2 + 1
        cliques = [each for each in itertools.combinations(members & healthy, quorum)
                   if all(linked(*pair) for pair in itertools.combinations(each, 2))]
        alive = members & running
        leaders = [each for each in alive if sum(linked(each, other) for other in alive) >= quorum]
        return {each for clique in cliques for each in clique if all(linked(each, leader) for leader in leaders)}

    choices = (set(each) for count in range(len(undecided) + 1) for each in itertools.combinations(undecided, count))
    return set.intersection(*(under(voters | each) for each in choices))


class Stalls:
    """The time that a busy machine withheld: the longest that one thread of mk or of the test waited for a processor.

    An interval counts at least 1 / MK_TEST_BUSY of its length, so a client that is never served fails on any machine.
    """

    def __init__(self):
        self._samples = [(0.0, {})]  # (time, the seconds that each thread has waited so far)

    def sample(self, pids):
        delays = {}
        for path in (each for pid in pids for each in glob.glob(f"/proc/{pid}/task/*/schedstat")):
            try:
                with open(path, encoding="ascii") as opened:
                    delays[path] = int(opened.read().split()[1]) / 1e9
            except (OSError, IndexError):  # the thread has ended
                continue
        self.add(time.monotonic(), delays)

    def add(self, now, delays):
        self._samples.append((now, delays))

    def elapsed(self, began, ended):
        before, after = (self._samples[bisect.bisect_right(self._samples, each, key=lambda sample: sample[0]) - 1][1]
                         for each in (began, ended))
        stalled = max((delay - before.get(thread, 0) for thread, delay in after.items()), default=0)
        return max(ended - began - stalled, (ended - began) / BUSY)


def check_liveness(promises, waits, stalls, now):
    """Returns the longest wait without a grace, as (seconds without the stalls, seconds, client)."""
    longest = (0, 0, "")
    for promise in promises:
        for wait in waits:
            began, ended = max(wait.began, promise.began), min(wait.ended, promise.ended, now)
            if wait.name != promise.name or ended - began <= longest[0]:
                continue
            seconds = stalls.elapsed(began, ended)
            if seconds > BOUND + promise.grace:
                raise Violation("liveness", f"{wait.name} was not served for {seconds:.1f} s from time {began:.2f} "
                                f"({ended - began:.1f} s with the machine's stalls)")
            if not promise.grace:
                longest = max(longest, (seconds, ended - began, wait.name))
    return longest
