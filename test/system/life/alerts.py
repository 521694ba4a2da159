"""Alerts in the life of a site, and the events that only a site with a receiver has. They take minutes of real time."""

import time
from random import Random
from typing import Any

from lab.alerts import Inbox
from life.events import event, has_peers
from life.site import Site, Violation

PATH = "/alerts"
ALERT_SECONDS = 600  # from the beginning of an outage
QUIET_SECONDS = 480  # longer than a finding needs to become an alert


class Alerts:
    def __init__(self, site: Site) -> None:
        self.site, self.inbox = site, Inbox(site.lab.NETWORK + ".1")

    def settings(self) -> dict[str, str]:
        return {"alert-receiver": f"webhook+{self.inbox.url}{PATH}", "site-name": "life"}

    def received(self) -> list[Any]:
        return [alert for each in self.inbox.at(PATH) for alert in each.json["alerts"]]

    def wait_open(self, outage: str, reasons: tuple[str, ...]) -> None:
        """The owner may still know of the outage from an earlier event, because the end of a relapse is delayed."""
        began = time.monotonic()
        while not any(each["status"] == "firing" and each["reason"] in reasons
                      for each in {each["id"]: each for each in self.received()}.values()):
            if time.monotonic() > began + ALERT_SECONDS:
                raise Violation("a lasting outage is sent", f"{outage}, and the owner has received {self.inbox.news(PATH)}")
            time.sleep(1)
        self.site.note(f"  the owner knows after {time.monotonic() - began:.0f} s")

    def check_quiet(self, since: int, circumstance: str) -> None:
        if alarms := [each for each in self.received()[since:] if each["status"] == "firing"]:
            raise Violation("a healthy site sends nothing", f"{circumstance}, and has sent {alarms}")


def has_alerts(layout: tuple[str, ...]) -> bool:
    return "alerts" in layout


@event(weight=4, needs=has_alerts)
def machine_stays_off(site: Site, random: Random) -> None:
    """An application fails, or the servers lose their redundancy."""
    machine = random.choice([each for each in site.machines if site.servers != [each]])
    site.note(f"  {machine} is the {machine.role}")
    machine.power_off()
    site.alerts.wait_open(f"{machine} is off", ("NotReady",) if machine.role == "agent" else ("ServerUnreachable", "NotReady"))
    machine.power_on()


@event(weight=4, needs=lambda layout: has_alerts(layout) and has_peers(layout))
def quorum_stays_lost(site: Site, random: Random) -> None:
    survivor = random.choice(site.servers)
    others = [each for each in site.machines if each.role != "agent" and each is not survivor]
    for each in others:
        each.power_off()
    site.alerts.wait_open(f"only {survivor} is left", ("QuorumLost",))
    for each in others:
        each.power_on()


@event(weight=4, needs=has_alerts)
def rollout_and_short_reboot(site: Site, random: Random) -> None:
    since = len(site.alerts.received())
    time.sleep(QUIET_SECONDS / 2)  # earlier events stop counting
    site.working_server().mk("kubectl", "rollout", "restart", "deployment/web")
    machine = random.choice(site.machines)
    site.note(f"  {machine} is the {machine.role}")
    machine.power_off()
    time.sleep(60)
    machine.power_on()
    time.sleep(QUIET_SECONDS)
    site.alerts.check_quiet(since, f"the site has had a rollout, and {machine} was off for a minute")
