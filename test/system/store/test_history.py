"""Histories of real servers under faults and operator actions. history/README.md describes the test."""

import contextlib
import datetime
import shutil
import time
import unittest

from history import stateful
from history.liveness import BOUND, Stalls, check_liveness, must_serve
from history.records import (Addresses, Containers, Get, History, List, Period, Promise, Recovery, Version, Violation,
                             Watch, Write)
from history.safety import check_caches, check_safety
from history.schedule import ACTIONS, Layout, Schedule, Step, generate
from history.trial import PREVIOUS_RELEASE, Trial
from lab import fixture
from lab.cluster import PORT
from lab.fixture import long
from lab.servers import MAPS
from lab.wait import BUSY, eventually

SHORT_SEED, SHORT_ROUNDS = 1100, 3  # damage, a full disk, a power loss, a removal, a partition, a kill and a reset
LONG_SEEDS = (2, 3, 5, 6)


class Seeds(unittest.TestCase):
    def play(self, schedule):
        trial = Trial(fixture.lab, schedule)
        if report := trial.run():
            self.fail(report)
        self.assertGreater(sum(each.outcome == "acknowledged" for each in trial.history.writes), 30, trial.summary())
        self.assertGreater(len(trial.played), len(schedule.rounds))


@long
class ShortSeed(Seeds):
    def test_three_servers(self):
        self.play(generate(SHORT_SEED, SHORT_ROUNDS))


@long
class LongSeeds(Seeds):
    def test_three_servers_five_servers_and_two_with_a_witness(self):
        for seed in LONG_SEEDS:
            with self.subTest(seed=seed):
                self.play(generate(seed, mixed=bool(PREVIOUS_RELEASE)))


@long
class PlantedInProcesses(unittest.TestCase):
    """Things happen to a real cluster that the model is not told."""

    def setUp(self):
        self.trial = Trial(fixture.lab, Schedule(0, Layout(servers=1, agents=1), []))
        self.addCleanup(self.trial.end)
        self.trial.start()
        self.server = self.trial.fleet.servers[0]

    def test_the_faults_have_an_effect(self):
        def during(action, variant):
            return contextlib.contextmanager(ACTIONS[action])(self.trial, self.server, Step(action, variant, 0, 1, 0))

        def create():
            return self.server.api.request("POST", MAPS, {"metadata": {"generateName": "m"}})

        def agent_connects():
            return not agent.host.run("timeout", "3", "bash", "-c", f": < /dev/tcp/{self.server.address}/{PORT}",
                                      check=False).returncode

        [agent] = self.trial.fleet.agents
        with during("partition", "agent"):
            self.assertFalse(agent_connects())
        eventually(agent_connects)
        with during("disk", "very slow"):
            began = time.monotonic()
            create()
            self.assertGreater(time.monotonic() - began, 2.9)
        with during("clock", "+86400"):
            created = datetime.datetime.fromisoformat(eventually(lambda: create().json["metadata"]["creationTimestamp"]))
            self.assertGreater(created.timestamp(), time.time() + 80_000)
        for variant in ("almost full", "failing"):
            with during("disk", variant):
                eventually(lambda: create().status == 503, 30, "a refusal")
            eventually(lambda: create().status == 201, 30, "a write")

    def test_a_server_that_does_not_answer(self):
        self.server.server.pause()
        with self.assertRaisesRegex(Violation, "^liveness"):
            self.trial.observe(0)

    def test_a_disk_that_returns_to_an_earlier_state(self):
        store, copy = self.server.files / "db", self.server.files / "copy"
        self.server.hold("copy")
        shutil.copytree(store, copy)
        self.server.release("copy")
        self.trial.observe(3)
        self.server.hold("copy")
        shutil.rmtree(store)
        copy.rename(store)
        self.server.release("copy")
        with self.assertRaisesRegex(Violation, "^(no write is lost|writes happen once|a list is|watches are|linearizable)"):
            self.trial.settle(pods=False)

    def test_a_pod_that_is_deleted_by_force_while_its_node_is_paused(self):
        [agent], api = self.trial.fleet.agents, self.server.api

        def delete_pods(node):
            for each in api.get(stateful.PODS)["items"]:
                if each["spec"].get("nodeName") == node.name:
                    api.delete(f"{stateful.CORE}/pods/{each['metadata']['name']}", {"gracePeriodSeconds": 0})

        def cordon(node, on):
            api.patch("merge", f"/api/v1/nodes/{node}", {"spec": {"unschedulable": on}})

        with self.trial.clients.held():
            cordon(self.server, True)
            delete_pods(self.server)
            eventually(lambda: stateful.check_settled(api), 60)
            began = time.monotonic()
            agent.server.pause()
            cordon(agent, True)
            cordon(self.server, False)
            delete_pods(agent)
            samples = self.trial.history.containers
            eventually(lambda: samples[-1].time > began and len(samples[-1].running) > stateful.REPLICAS, 60)
            with self.assertRaisesRegex(Violation, "^no StatefulSet pod runs twice"):
                check_safety(History(containers=samples[-1:]))


A1, A2, A3 = Version(1, "a", "a1"), Version(4, "a", "a2"), Version(7, "a", "a3")
B1, B_GONE = Version(2, "b", "b1"), Version(5, "b", None)


def correct_history():
    """The answer to the last update was lost, but a list shows it."""
    return History(
        writes=[Write("s", 1, 2, "a", "a1", None, "acknowledged", 1), Write("s", 3, 4, "b", "b1", None, "acknowledged", 2),
                Write("s", 5, 6, "a", "a2", 1, "acknowledged", 4), Write("t", 5, 6, "a", "rival", 1, "conflict"),
                Write("s", 7, 8, "b", None, 2, "acknowledged"), Write("s", 9, 10, "a", "a3", 4, "unknown")],
        gets=[Get("t", 5, 7, "a", A1), Get("t", 9, 10, "b", None)],
        lists=[List("t", 4.5, 7, 3, [A1, B1]), List("t", 11, 12, 3, [A1, B1], consistent=False), List("t", 11, 12, 8, [A3])],
        watches=[Watch("t", 4, 12, 1, 8, [B1, A2, B_GONE, A3])])


@fixture.unprivileged
class PlantedInHistories(unittest.TestCase):
    def expect(self, name, **additions):
        """A name of None means that the history stays correct."""
        history = correct_history()
        for kind, records in additions.items():
            getattr(history, kind).extend(records)
        if name is None:
            return check_safety(history)
        with self.assertRaises(Violation) as raised:
            check_safety(history)
        return self.assertEqual(raised.exception.name, name, raised.exception)

    def test_the_history_without_a_planted_fault_passes(self):
        self.expect(None)

    def test_lost_writes(self):
        self.expect("no write is lost", writes=[Write("s", 13, 14, "a", "blind", 4, "acknowledged", 9)])
        self.expect("no write is lost", writes=[Write("s", 13, 14, "b", None, 2, "acknowledged")])

    def test_writes_that_nobody_made_or_that_happened_twice(self):
        for found in (Version(9, "a", "invented"), Version(9, "a", "rival"), Version(9, "a", "a3")):
            self.expect("writes happen once", gets=[Get("s", 13, 14, "a", found)])
        self.expect("writes happen once", writes=[Write("s", 13, 14, "c", "c1", None, "acknowledged", 7)])

    def test_stale_reads(self):
        for key, found in (("a", A2), ("a", None), ("b", B1)):
            self.expect("linearizable", gets=[Get("s", 13, 14, key, found)])
        self.expect("linearizable", lists=[List("s", 13, 14, 5, [A2])])
        self.expect("linearizable", writes=[Write("s", 13, 14, "a", "a4", 7, "conflict")])

    def test_lists_that_mix_revisions(self):
        for revision, items in ((4, [A1, B1]), (4, [A2]), (7, [A3, B1]), (7, [A3, A3])):
            self.expect("a list is a snapshot", lists=[List("s", 13, 14, revision, items, consistent=False)])

    def test_watches_with_a_gap_a_repetition_or_another_order(self):
        for reached, events in ((7, [A2, A3]), (4, [A2, A2]), (5, [B_GONE, A2]), (8, [A2, B_GONE])):
            self.expect("watches are complete and ordered", watches=[Watch("s", 13, 14, 2, reached, events)])

    def test_a_recovery_loses_only_what_it_may(self):
        def recovery(keeps, drops_after, items, revision=1000):
            return [Recovery(20, keeps, drops_after, List("s", 21, 22, revision, items))]

        self.expect(None, recoveries=recovery(2, None, [A1, B1]))
        self.expect(None, recoveries=recovery(2, 4, [A2, B1]))
        self.expect("no write is lost", recoveries=recovery(4, None, [A1, B1]))
        self.expect("no write is lost", recoveries=recovery(4, None, [B1]))
        self.expect("no write is lost", recoveries=recovery(7, None, [A3, B1]))
        self.expect("recoveries", recoveries=recovery(2, 4, [A3]))
        self.expect("recoveries", recoveries=recovery(2, None, [A1, B1], revision=8))
        self.expect("recoveries", recoveries=recovery(2, None, [A1, B1]), gets=[Get("t", 23, 24, "a", A3)])
        self.expect("recoveries", recoveries=recovery(2, None, [A1, B1]), watches=[Watch("s", 23, 24, 8, 1001, [])])

    def test_an_address_with_two_owners(self):
        self.expect("no address is given twice", addresses=[Addresses(1, [("10.43.0.2", "x"), ("10.43.0.2", "y")])])

    def test_a_pod_on_two_machines(self):
        twice = [Containers(5, {("db-0", "old", "s"), ("db-0", "new", "t")})]
        self.expect("no StatefulSet pod runs twice", containers=twice, unfenced=[Period("s", 1, 4)])
        self.expect(None, containers=twice, unfenced=[Period("s", 1, 6)])

    def test_a_cache_that_differs(self):
        check_caches({"s": {A3}, "t": {A3}})
        with self.assertRaisesRegex(Violation, "^caches end equal"):
            check_caches({"s": {A3}, "t": {A2}})

    def test_a_long_wait_counts_during_a_promise_and_stalls_excuse_only_part_of_it(self):
        def check(promised, waited, stalled=0):
            stalls = Stalls()
            now = time.monotonic()
            stalls.add(now + waited, {"thread": stalled})
            check_liveness([Promise("c", now, now + promised)], [Period("c", now, now + waited)], stalls, now + waited)

        check(promised=BOUND - 1, waited=100)
        check(promised=100, waited=BOUND * BUSY - 1, stalled=BOUND * BUSY)
        for waited, stalled in ((BOUND + 1, 0), (BOUND * BUSY + 1, 1000)):
            with self.assertRaisesRegex(Violation, "^liveness"):
                check(1000, waited, stalled)

    def test_who_must_serve(self):
        def serving(voters, healthy, undecided="", cut=""):
            found = must_serve(set(voters), set(undecided), set(healthy), set(voters), lambda *pair: set(pair) != set(cut))
            return "".join(sorted(found))

        self.assertEqual(serving("abc", "ab"), "ab")
        self.assertEqual(serving("abcde", "ab"), "")
        self.assertEqual(serving("abc", "abc", cut="ac"), "b")  # a or c may lead
        self.assertEqual(serving("abc", "ab", undecided="d"), "")  # d may be a voter already

    def test_the_seeds_reach_every_action_and_every_layout(self):
        schedules = [generate(seed, mixed=True) for seed in range(100)]
        self.assertEqual(schedules[1], generate(1, mixed=True))
        self.assertEqual({each.layout.servers for each in schedules}, {2, 3, 5})
        self.assertEqual({step[:2] for each in schedules for steps in each.rounds for step in steps},
                         {(name, variant) for name, action in ACTIONS.items() for variant in action.variants})
