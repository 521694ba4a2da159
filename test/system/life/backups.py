"""Backups in the life of a site: what they must hold, and the events that only a site with backups has."""

import contextlib
import dataclasses
import json
import pathlib
import time

from lab.wait import eventually
from life.events import event, kubectl, pick
from life.site import NO_ANSWER, Violation


@dataclasses.dataclass
class Backup:
    """What was acknowledged before the newest backup that is known to be complete. A later one can only have more."""
    writes: set
    records: dict  # by volume


class Backups:
    def __init__(self, site):
        self.site, self.newest, self.password = site, None, None
        self.folder = pathlib.Path(site.lab.folder, f"backups-{site.machines[0]}")
        self.folder.mkdir()
        (self.folder / ".mk-backup").touch()

    def settings(self):
        return {"backup-destination": str(self.folder), "backup-schedule-cron": "", "backup-retention": 2}

    def make(self):
        """Call this while the site is at rest."""
        site = self.site
        backup = Backup(set(site.writes), {name: set(each.records) for name, each in site.volumes.items()})
        server = site.working_server()
        done = server.mk("backup", "now", check=False, timeout=200)
        if done.returncode:
            raise Violation("a site at rest can be backed up", done.stdout + done.stderr)
        self.newest, self.password = backup, server.mk("backup", "password").stdout

    def accept_restore(self, name):
        """The owner gives up what the volume got after the backup."""
        if volume := self.site.volumes.get(name):
            volume.records = set(self.newest.records.get(name, ()))
            volume.disk, volume.is_restoring = volume.machine.disk, True


def has_backups(layout):
    return "backups" in layout


def interrupt(site, random, *words):
    """Starts a command, and then kills mk or cuts the power on any machine."""
    server = site.working_server()
    command = server.begin("mk", *words)
    time.sleep(random.uniform(0, 12))
    victim, how = pick(site, random), random.choice(("kill", "kill", "power", "none"))
    site.note(f"  {how}, during mk {' '.join(words)} on {server}")
    if how == "kill":
        victim.kill()
    elif how == "power":
        victim.power_off()
        victim.power_on()
    command.wait(900)


def volume_state(site, node):
    with contextlib.suppress(*NO_ANSWER):
        listed = json.loads(site.working_server().mk("volume", "list", "-o", "json").stdout)["items"]
        return next((each["node"], each["state"]) for each in listed if each["claim"] == f"default/d-db-{node}-0")
    return None


@event(weight=4, needs=has_backups)
def backup_interrupted(site, random):
    interrupt(site, random, "backup", "now")


@event(weight=4, needs=has_backups)
def claim_restored_in_place(site, random):
    node = random.choice(site.nodes)
    site.add_record(node)
    site.backups.accept_restore(site.volume_name(node))
    interrupt(site, random, "backup", "restore", "--claim", f"d-db-{node}-0", "--in-place")


@event(weight=4, needs=has_backups)
def volume_moved_and_moved_back(site, random):
    node, other = random.sample(site.nodes, 2)
    site.note(f"  from {node} to {other}")
    site.add_record(node)
    for target in (other, node):
        words = ("volume", "move", f"d-db-{node}-0", target.name, "--skip-checks")  # The pod is pinned, and waits.
        interrupt(site, random, *words)

        def has_arrived():
            where, state = volume_state(site, node)
            if where != target.name and state == "Bound":  # a move that fails leaves the volume where it was
                site.working_server().mk(*words, check=False, timeout=200)
            return (where, state) == (target.name, "Bound")

        eventually(has_arrived, 120, f"the volume on {target}")


@event(weight=4, needs=has_backups)
def every_disk_lost(site, random):
    """The owner has the destination and the password, and installs the same machines again."""
    backups, first = site.backups, pick(site, random, "server")
    for each in site.machines:
        each.power_off()
        each.replace_disk()
    site.accept_restore(backups.newest)
    for name in site.volumes:
        if name in backups.newest.records:
            backups.accept_restore(name)
    for setting in ("join", "token-file"):
        first.settings.pop(setting, None)
    first.power_on(starts=False)
    first.configure()
    first.mk("backup", "restore", "--site", "--backup-password-file", first.private_file("password", backups.password))
    first.start()
    time.sleep(random.uniform(0, 8))
    first.kill()
    eventually(site.working_server, 60, "the restored server")
    for each in site.machines:
        if each is not first:
            eventually(lambda: site.set_join(each) or True)
            each.power_on()
            if each.role != "witness":
                kubectl(site, "delete", "node", each.name)
