"""What clients and the operator saw. Times are those of time.monotonic()."""

from dataclasses import dataclass, field, replace
from typing import NamedTuple


class Violation(Exception):
    """A property does not hold."""

    def __init__(self, name, detail):
        super().__init__(f"{name}: {detail}")
        self.name, self.detail = name, detail


class Version(NamedTuple):
    """A ConfigMap at the revision that changed it. Each write has a value of its own, and a deletion has None."""

    revision: int
    key: str
    value: str | None


@dataclass
class Request:
    server: str
    began: float
    ended: float


@dataclass
class Write(Request):
    """A creation (no `previous`), an update, or a deletion (no `value`). A deleted key is never created again."""

    key: str
    value: str | None
    previous: int | None  # the revision that the write requires
    outcome: str  # "acknowledged", "conflict", "refused" or "unknown"
    revision: int | None = None  # the answer to a deletion has none


@dataclass
class Get(Request):
    key: str
    found: Version | None


@dataclass
class List(Request):
    """A whole list, or all pages of one."""

    revision: int
    items: list[Version]
    consistent: bool = True  # False for resourceVersion=0, which may be old


@dataclass
class Watch(Request):
    """One connection. Its events claim to be all changes after `start` up to `reached`."""

    start: int
    reached: int
    events: list[Version]


@dataclass
class Recovery:
    """A reset or a restore. No write was in flight, and `state` is a list before the next one."""

    began: float
    keeps: int  # the changes up to this revision must survive
    drops_after: int | None  # a restore must discard the changes after this revision
    state: List


@dataclass
class Addresses:
    """What one list showed."""

    time: float
    owners: list[tuple[str, str]]  # (address, owner)


@dataclass
class Containers:
    """The containers of the StatefulSet that ran at one moment."""

    time: float
    running: set[tuple[str, str, str]]  # (pod, uid, machine)


@dataclass
class Period:
    """A time in which something concerns a client or a machine."""

    name: str
    began: float
    ended: float = float("inf")


@dataclass
class Promise(Period):
    """The faults did not change, and the client had to be served."""

    grace: float = 0  # seconds beyond the bound


@dataclass
class History:
    writes: list[Write] = field(default_factory=list)
    gets: list[Get] = field(default_factory=list)
    lists: list[List] = field(default_factory=list)
    watches: list[Watch] = field(default_factory=list)
    recoveries: list[Recovery] = field(default_factory=list)
    addresses: list[Addresses] = field(default_factory=list)
    containers: list[Containers] = field(default_factory=list)
    unfenced: list[Period] = field(default_factory=list)  # the operator gave up a machine that could not learn of it
    waits: list[Period] = field(default_factory=list)  # from a client's first attempt until it was served
    promises: list[Promise] = field(default_factory=list)

    def copy(self):
        """For a check while the informers go on."""
        watches = [replace(each, events=each.events[:]) for each in self.watches[:]]
        return replace(self, watches=watches, lists=self.lists[:], containers=self.containers[:])

    def summary(self):
        acknowledged = sum(each.outcome == "acknowledged" for each in self.writes)
        events = sum(len(each.events) for each in self.watches)
        return f"{acknowledged} of {len(self.writes)} writes, {len(self.gets)} reads, {len(self.lists)} lists, {events} events"
