"""The machines of one trial, and what the operator knows about them."""

import contextlib
import time

from history.clients import ANY_CLIENT, NO_ANSWER, TIMEOUT
from history.liveness import HEARTBEAT_GRACE, must_serve
from history.machines import PEER_PORT, Machine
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
        self.servers, self.agents = [], []  # a witness is among the servers
        self.credentials = self.token = None
        self.serving = []  # the servers that must serve now
        self.promises = []

    @property
    def machines(self):
        return self.servers + self.agents

    @property
    def members(self):
        return [each for each in self.servers if each.membership == "member"]

    @property
    def api_members(self):
        return [each for each in self.members if each.role == "server"]

    def create(self):
        """One server more than the layout has stays a spare machine."""
        roles = ["server"] * self.layout.servers + ["witness"] * self.layout.witnesses + ["server"]
        self.servers += [Machine(self.lab, each) for each in roles]
        self.agents += [Machine(self.lab, "agent") for _ in range(self.layout.agents)]
        # The previous release creates a mixed cluster, as before an upgrade. It cannot use all keys that this one makes.
        for each in self.servers[:self.layout.previous]:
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
        self.finish_join(first)
        self.join(joining)

    def end(self):
        for each in self.machines:
            each.end()

    # Membership.

    def join(self, machines):
        """A witness comes last, as in the manual."""
        for group in ([each for each in machines if (each.role == "witness") == last] for last in (False, True)):
            for each in group:
                self.begin_join(each, self.any_server())
            for each in group:
                self.finish_join(each)

    def begin_join(self, machine, through):
        machine.configure(through, through.token() if machine.role == "agent" else self.token)
        machine.membership, machine.leaving = "undecided", False
        machine.release("not installed")

    def finish_join(self, machine):
        if machine.role != "agent":
            wait_for(lambda: self.entry(machine)["role"] in ("voter", "leader"), 60, f"{machine} as a voter")
            self.wait_working(machine)
        if machine.role != "witness":
            wait_for(lambda: self.any_server().is_ready(machine.name), 60, f"the Node of {machine}")
            wait_for(lambda: machine.import_images(machine.host, machine.data) is None, 30, f"the images on {machine}")
        machine.membership = "member"

    def wait_working(self, server):
        def works():
            if server.role == "witness":
                return self.entry(server)["countsForQuorum"] and server.has_started()
            return server.api.request("GET", "/readyz", timeout=3).status == 200

        wait_for(lambda: works() and not (server.files / "db-rebuilding").exists(), 60, f"{server} to work with a whole store")

    def any_server(self):
        """A server that must serve, or else the most promising one."""
        candidates = [each for each in self.serving if each.healthy] or [each for each in self.api_members if each.healthy]
        return (candidates or self.api_members or self.servers)[0]

    def entry(self, machine):
        """The line of `mk members`, or None."""
        return next((each for each in self.entries() if each["peerAddress"] == machine.host.at(PEER_PORT)), None)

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
        running = {each for each in self.servers if not each.holds}
        healthy = {each for each in self.servers if each.healthy}
        voters = set(self.members)
        serving = must_serve(voters, undecided, healthy, running, linked) & set(self.api_members)
        self.serving = [each for each in self.servers if each in serving]
        now = time.monotonic()
        promises = [Promise(f"{kind} {each}", now) for each in self.serving for kind in ("client of", "node")]
        if must_serve(voters, undecided, healthy, set(), linked):  # there is a healthy quorum, whoever leads it
            promises.append(Promise(ANY_CLIENT, now))
        for agent in self.agents:
            if agent.healthy and any(linked(agent, each) for each in serving):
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
