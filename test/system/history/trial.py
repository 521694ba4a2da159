"""Plays one schedule on a new cluster, and judges the history after every step."""

import os
import random
import shutil
import time
import traceback

from history import stateful
from history.clients import NAMESPACE, Allocator, Clients, Informer, NodeProbe, Writer, list_maps, revision_of
from history.faults import FAULTS
from history.fleet import Fleet, wait_for
from history.liveness import Stalls, check_liveness
from history.operations import recorded_list, restore_layout, save_snapshot
from history.records import History, Violation
from history.safety import check_caches, check_safety
from history.schedule import ACTIONS
from lab.wait import eventually

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")
FAILURES = os.path.normpath(os.path.join(ROOT, "build", "history-failures"))
PREVIOUS_RELEASE = os.environ.get("MK_OTHER_RELEASE")
CACHED = ("/api/v1/nodes", "/api/v1/pods", "/api/v1/services", "/apis/coordination.k8s.io/v1/leases")


class Trial:
    def __init__(self, lab, schedule, say=lambda line: None):
        self.schedule, self.say = schedule, say
        self.history, self.stalls, self.journal = History(), Stalls(), []
        self.fleet = Fleet(lab, schedule.layout, self.history, PREVIOUS_RELEASE)
        self.clients = Clients(self.fleet, self.history, schedule.seed)
        self.informers, self.snapshot = [], None
        self.returning = []  # former servers that will be started after a reset
        self.may_cut_off = False  # a fault of this round can keep a machine from learning of its removal
        self.played = []  # the steps that were possible

    def note(self, text):
        """The first column is the time of the history, and the second that of mk's logs."""
        self.journal.append(f"{time.monotonic():.2f} {time.strftime('%H:%M:%S', time.gmtime())} {text}")
        self.say(self.journal[-1])

    def run(self):
        """Returns None, or the report of a violation."""
        try:
            self.start()
            for number, steps in enumerate(self.schedule.rounds, 1):
                self.note(f"round {number}")
                self.play(steps)
            self.settle(pods=True)
            return None
        except Violation as violation:
            return self.report(violation)
        except Exception:  # the seed and the logs are needed then too
            return self.report(Violation("the test runs", traceback.format_exc()))
        finally:
            self.end()

    def end(self):
        self.clients.stop()
        self.fleet.end()

    def start(self):
        fleet, clients = self.fleet, self.clients
        clients.start(self.supervise, 0.25, holdable=False)
        fleet.create()
        api = fleet.any_server().api
        eventually(lambda: api.request("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}}).status in (201, 409))
        eventually(lambda: stateful.create_stateful_set(api))
        wait_for(lambda: stateful.check_settled(api), 60, "the StatefulSet")
        self.informers = [Informer(clients) for _ in range(3)]
        for each in self.informers:
            clients.start(each.step, 0.2, holdable=False)
        for each in fleet.machines:
            if each.role == "server":
                clients.start(Writer(clients, each).step, 0.25)
            if each.role != "witness":
                clients.start(NodeProbe(clients, each).step, 0.3)
        clients.start(Allocator(clients).step, 3)
        clients.start(stateful.Churn(clients).step, 8)
        clients.start(lambda: stateful.sample_containers(self.history), 0.5, holdable=False)
        self.observe(1)

    def supervise(self):
        for each in self.fleet.machines:
            each.supervise()
        self.stalls.sample([os.getpid(), *filter(None, (each.pid for each in self.fleet.machines))])

    def play(self, steps):
        """The steps begin in their order and end in a random one."""
        actions = {each.action for each in steps}
        if "restore" in actions and (self.snapshot is None or steps[0].other % 2):  # otherwise one snapshot is restored twice
            self.snapshot = save_snapshot(self)
        self.may_cut_off = bool(actions & set(FAULTS) - {"clock"})
        active = []
        for step in steps:
            target = self.target(step)
            self.fleet.withdraw_promises()
            running = ACTIONS[step.action](self, target, step)
            if (text := next(running, None)) is not None:
                self.note(text)
                active.append((running, text))
                self.played.append(step)
            self.observe(step.seconds, until_served=step is steps[-1])
        random.Random(steps[0].other).shuffle(active)
        for running, text in active:
            self.fleet.withdraw_promises()
            next(running, None)
            self.note("over: " + text)
            self.observe(0)
        self.fleet.withdraw_promises()
        restore_layout(self)
        self.note(f"the members are {self.fleet.members}")
        self.observe(0)
        for each in self.fleet.machines:
            each.lost_link = False
        self.settle(pods=any(each.ended > time.monotonic() for each in self.history.unfenced))

    def target(self, step):
        members = self.fleet.members
        leader = self.fleet.leader() or members[0]
        return sorted(members, key=lambda each: (each is not leader, not each.healthy))[step.target % len(members)]

    def observe(self, seconds, until_served=True):
        """Lets the present faults last for `seconds`, and then until each client that must be served has been."""
        waiting, began = set(self.fleet.make_promises()), time.monotonic()
        while time.monotonic() < began + seconds or (until_served and waiting):
            time.sleep(0.2)
            now = time.monotonic()
            waiting -= {each.name for each in self.history.waits if began < each.ended <= now}
            self.check_progress()

    def check_progress(self):
        assert not self.clients.errors, self.clients.errors[0]
        self.fleet.check_exits()
        check_liveness(self.fleet.promises, self.history.waits, self.stalls, time.monotonic())

    def settle(self, pods):
        """Without faults and writes, all views of the cluster become equal."""
        fleet = self.fleet
        fleet.withdraw_promises()
        with self.clients.held():
            for each in fleet.api_members:
                recorded_list(self, each)
            check_safety(self.history.copy())
            self.wait_equal(self.views)
            for path in CACHED:
                self.wait_equal(lambda: {each.name: self.cached(each, path) for each in fleet.api_members})  # noqa: B023
            if pods:
                wait_for(lambda: stateful.check_settled(fleet.any_server().api), 90, "the StatefulSet")
                for each in self.history.unfenced:
                    each.ended = min(each.ended, time.monotonic())
        self.check_progress()

    def views(self):
        views = {}
        for each in self.fleet.api_members:
            views[each.name] = set(list_maps(each, each.api).items)
            views[f"the cache of {each}"] = set(list_maps(each, each.api, consistent=False).items)
        return views | {f"informer {number}": each.content() for number, each in enumerate(self.informers)}

    @staticmethod
    def cached(server, path):
        return {(each["metadata"]["name"], revision_of(each)) for each in server.api.get(path + "?resourceVersion=0")["items"]}

    @staticmethod
    def wait_equal(views):
        try:
            eventually(lambda: check_caches(views()) is None, 20, "equal caches")
        except AssertionError as error:
            raise Violation("caches end equal", str(error)) from None

    def summary(self):
        seconds, real, client = check_liveness(self.history.promises, self.history.waits, self.stalls, time.monotonic())
        return (f"{len(self.played)} steps, {self.history.summary()}; "
                f"the longest wait was {seconds:.1f} s ({real:.1f} s with stalls, {client})")

    def report(self, violation):
        self.note(f"FAIL {violation.name}")
        folder = os.path.join(FAILURES, f"seed-{self.schedule.seed}")
        shutil.rmtree(folder, ignore_errors=True)
        os.makedirs(folder)
        for each in self.fleet.machines:
            if os.path.exists(each.log):
                shutil.copy(each.log, os.path.join(folder, each.name + ".log"))
        text = "\n".join([str(violation), str(self.schedule), *self.journal, f"the logs and the history are in {folder}"])
        with open(os.path.join(folder, "history.txt"), "w", encoding="utf-8") as out:
            records = [each for name, kind in vars(self.history).items() if name != "containers" for each in kind]
            print(text, *sorted(records, key=lambda each: getattr(each, "began", None) or each.time), sep="\n", file=out)
        return text
