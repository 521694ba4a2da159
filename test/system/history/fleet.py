"""The machines of one trial, and what the operator knows about them."""

import contextlib
import time

from history.clients import NO_ANSWER, TIMEOUT
from history.liveness import HEARTBEAT_GRACE, must_serve
from history.machines import Machine
from history.records import Promise, Violation
from lab.cluster import PORT, tail
from lab.wait import eventually

NODES, SERVERS = "/api/v1/nodes", "/mk/v1/servers"


def linked(one, other):
    return all(each is not other for each, _ in one.dropped) and all(each is not one for each, _ in other.dropped)


def wait_for(condition, seconds, what):
    """For a step that must succeed once the faults have ended."""
    try:
        return eventually(condition, seconds, what)
    except AssertionError as error:
        raise Violation("the cluster recovers", str(error)) from None


class Fleet:
    def __init__(self, lab, layout, history, previous_release):
        self.lab, self.layout, self.history, self.previous_release = lab, layout, history, previous_release
        self.servers, self.agents = [], []
        self.credentials = self.token = None
        self.serving = []  # the servers that must serve now
        self.promises = []

    @property
    def machines(self):
        return self.servers + self.agents

    @property
    def members(self):
        return [each for each in self.servers if each.membership == "member"]

    def create(self):
        """One server more than the layout has stays a spare machine."""
        self.servers += [Machine(self.lab, "server") for _ in range(self.layout.servers + 1)]
        self.agents += [Machine(self.lab, "agent") for _ in range(self.layout.agents)]
        for each in self.servers[1:1 + self.layout.previous]:
            each.mk = self.previous_release
        first = self.servers[0]
        first.configure()
        first.release("not installed")
        self.credentials = first.wait_started(60).credentials()
        self.token = (first.files / "server-token").read_text()
        first.membership = "member"
        joining = self.servers[1:-1] + self.agents
        for each in self.machines:
            each.api = each.client(self.credentials)
        for each in joining:
            self.begin_join(each, first)
        for each in [first, *joining]:
            self.finish_join(each)

    def end(self):
        for each in self.machines:
            each.end()

    # Membership.

    def begin_join(self, machine, through):
        machine.configure(through, through.token() if machine.role == "agent" else self.token)
        machine.membership, machine.leaving = "undecided", False
        machine.release("not installed")

    def finish_join(self, machine):
        if machine.role != "agent":
            wait_for(lambda: self.entry(machine)["role"] in ("voter", "leader"), 60, f"{machine} as a voter")
            wait_for(lambda: machine.api.request("GET", "/readyz", timeout=3).status == 200, 60, f"/readyz of {machine}")
        wait_for(lambda: self.any_server().is_ready(machine.name), 60, f"the Node of {machine}")
        wait_for(lambda: machine.import_images(machine.host, machine.data) is None, 30, f"the images on {machine}")
        machine.membership = "member"

    def any_server(self):
        """A server that must serve, or else the most promising one."""
        candidates = [each for each in self.serving if each.healthy] or [each for each in self.members if each.healthy]
        return (candidates or self.members)[0]

    def entry(self, machine):
        """The line of `mk members`, or None."""
        return next((each for each in self.entries() if each["apiAddress"] == machine.host.at(PORT)), None)

    def entries(self):
        return self.any_server().api.get(SERVERS, timeout=TIMEOUT)["items"]

    def leader(self):
        with contextlib.suppress(*NO_ANSWER, AssertionError):
            addresses = [each["apiAddress"] for each in self.entries() if each["role"] == "leader"]
            return next((each for each in self.members if each.host.at(PORT) in addresses), None)
        return None

    # Promises.

    def withdraw_promises(self):
        for each in self.promises:
            each.ended = time.monotonic()
        self.promises = []

    def make_promises(self):
        """Returns the clients that must be served until the next change."""
        self.withdraw_promises()
        undecided = {each for each in self.servers if each.membership == "undecided"}
        serving = must_serve(set(self.members), undecided, {each for each in self.servers if each.healthy},
                             {each for each in self.servers if not each.holds}, linked)
        # The previous release has no health state: it keeps the leadership with a bad disk, and its agents without a quorum.
        old = [each for each in self.servers if each.previous_release and not each.holds]
        if any("disk" in each.faults for each in old):
            serving = set()
        self.serving = [each for each in self.servers if each in serving]
        now = time.monotonic()
        promises = [Promise(f"{kind} {each}", now) for each in self.serving for kind in ("client of", "node")]
        for agent in self.agents:
            if agent.healthy and any(linked(agent, each) for each in serving) and serving.issuperset(old):
                promises.append(Promise(f"node {agent}", now, grace=HEARTBEAT_GRACE * agent.lost_link))
        self.promises = promises
        self.history.promises += promises
        return [each.name for each in promises]

    def promised_since(self, name):
        return next((each.began for each in self.promises if each.name == name), None)

    def check_exits(self):
        for each in self.machines:
            if each.unexpected_exits:
                raise Violation("no crash", f"mk on {each} ended with {each.unexpected_exits}:\n{tail(each.log, 12)}")
