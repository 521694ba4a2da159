"""One seed: a layout, a sequence of events, and the judgement after each."""

import os
import pathlib
import random
import shutil
import time
import traceback

from lab.wait import BUSY
from life import checks
from life.advice import Operator
from life.alerts import Alerts
from life.backups import Backups
from life.events import EVENTS
from life.site import NO_ANSWER, Site, Violation

LAYOUTS = (("server", "agent"), ("server", "server", "witness"), ("server", "server", "server", "agent"))
STEPS = 6
FIRST_BACKUP_SEED, FIRST_ALERT_SEED = 10_000, 20_000
REST_SECONDS = 80 * BUSY  # until the site works again, with the operator's help
SILENCE_SECONDS = 25 * BUSY  # for which the applications may fail without a finding
HOST_STATE = "ip address; ip route; ip neigh; bridge fdb; ps -eo pid,args; iptables-save; nft list ruleset"
FAILURES = os.path.join(os.path.dirname(__file__), "..", "..", "..", "build", "life-failures")


def plan(seed, steps=STEPS):
    """The layout and the names of the events."""
    chance = random.Random(seed)
    layout = chance.choice(LAYOUTS)
    layout += ("backups",) * (seed >= FIRST_BACKUP_SEED) + ("alerts",) * (seed >= FIRST_ALERT_SEED)
    names = [name for name, (_, _, needs) in EVENTS.items() if needs(layout)]
    return layout, chance.choices(names, [EVENTS[name][1] for name in names], k=steps)


class Trial:
    def __init__(self, lab, seed, layout, events, show=lambda line: None):
        self.seed, self.events, self.notes, self._show = seed, events, [], show
        self._began = time.monotonic()
        self.site = Site(lab, tuple(each for each in layout if each not in ("backups", "alerts")), self.note)
        self.site.backups = Backups(self.site) if "backups" in layout else None
        self.site.alerts = Alerts(self.site) if "alerts" in layout else None
        self.operator = Operator(self.site)
        self._fresh = None

    def note(self, text):
        self.notes.append(f"{time.monotonic() - self._began:6.1f} {text}")
        self._show(self.notes[-1])

    def run(self):
        """Returns "", or the report of a failure."""
        try:
            self._play()
            return ""
        except Exception as error:  # a command of the test that mk refuses is a failure too
            cause = str(error) if isinstance(error, Violation) else traceback.format_exc(limit=-4)
            return "\n".join([cause, *self.notes, f"the logs are in {self._save_logs()}"])
        finally:
            self.site.end()

    def _play(self):
        site = self.site
        self.note(f"the site has {list(zip(site.machines, site.layout))}")
        site.start()
        self._rest()
        for number, name in enumerate(self.events):
            chance = random.Random(f"{self.seed} {number}")
            self.note(name.replace("_", " "))
            EVENTS[name][0](site, chance)
            for _ in range(chance.randint(0, 2)):  # the operator comes later
                site.run_schedule()
            self._rest()

    def _rest(self):
        site, began = self.site, time.monotonic()
        last_sign = began  # when the applications last worked, or mk doctor last had a finding
        while True:
            checks.check_safety(site)
            findings = self.operator.look()
            self._replace_lost_servers()
            failure = self._ask(checks.application_problem)
            problem = failure or self._ask(checks.membership_problem) or self._ask(checks.network_problem) or \
                self._ask(self._difference)
            if not problem and not findings:
                break
            if findings or not failure:
                last_sign = time.monotonic()
            if time.monotonic() > last_sign + SILENCE_SECONDS:
                raise Violation("mk doctor is silent only when the applications work",
                                f"{failure}; {self._ask(checks.network_problem) or 'the network is as it should be'}")
            if time.monotonic() > began + REST_SECONDS:
                raise Violation("the site comes to rest", f"{problem or 'the applications work'}; mk doctor says {findings}")
            time.sleep(2)
        checks.check_writes(site)
        for volume in site.volumes.values():
            volume.is_restoring = False
        if site.backups:
            site.backups.make()
        site.run_schedule()
        checks.check_safety(site)
        while site.guests:
            site.guests.pop().host.end()

    def _ask(self, check):
        try:
            return check(self.site)
        except (*NO_ANSWER, AssertionError, KeyError) as error:
            return f"{check.__name__}: {error!r}"

    def _difference(self, site):
        if not all(site.add_record(each) for each in site.nodes):
            return "a database refuses a record"
        state = checks.describe_state(site)
        self._fresh = self._fresh or state
        if state == self._fresh:
            return ""
        return f"unlike a fresh site, it has {sorted(state - self._fresh)} and lacks {sorted(self._fresh - state)}"

    def _replace_lost_servers(self):
        site = self.site
        if site.lost_servers and not self._ask(lambda _: site.request("POST", "/api/v1/namespaces?dryRun=All", {}).status == 503):
            for each in site.lost_servers:
                site.set_join(each)
                each.power_on()
            site.lost_servers = []

    def _save_logs(self):
        folder = os.path.abspath(os.path.join(FAILURES, str(self.seed)))
        shutil.rmtree(folder, ignore_errors=True)
        os.makedirs(folder)
        for each in self.site.machines + self.site.guests:
            shutil.copy(each.log, os.path.join(folder, f"{each}.log"))
            state = each.host.run("sh", "-c", HOST_STATE, check=False).stdout + each.mk("kubectl", "get", "pods,nodes,pv,events",
                                                                                        "-o", "yaml", check=False).stdout
            pathlib.Path(folder, f"{each}.state").write_text(state)
        return folder
