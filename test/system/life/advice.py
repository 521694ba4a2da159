"""The operator does what mk says, and nothing else. Where mk states a condition, the owner's knowledge decides."""

import contextlib
import re
import shutil
import time

from life.site import NO_ANSWER, Violation

REPEAT_SECONDS = 20  # before the same advice is followed again
# mk states no condition for these, or one that always holds here.
UNCONDITIONAL = ("OutOfService", "SchedulingDisabled", "SnapshotsNeedPreviousToken", "BackupPasswordNotSaved")


class Operator:
    def __init__(self, site):
        self.site, self.followed, self._last = site, [], {}

    def look(self):
        """Follows the advice that applies. Returns all that `mk doctor` has found on the machines."""
        found = []
        for machine in self.site.machines:
            if not machine.powered:
                continue
            findings = machine.findings()
            found += findings
            with contextlib.suppress(*NO_ANSWER):  # the advice needs a server that does not work yet
                if not machine.has_started() or "cannot start the node" in machine.own_log()[-600:]:
                    self._read_messages(machine, findings)
                for each in findings:
                    self._read_finding(machine, each)
        return found

    def _is_due(self, *advice):
        due = time.monotonic() > self._last.get(advice, 0)
        if due:
            self._last[advice] = time.monotonic() + REPEAT_SECONDS
        return due

    def _run(self, machine, command, prepare=lambda: None):
        if not self._is_due(machine, command):
            return False
        prepare()
        failure = machine.shell(command)
        self.followed.append(command)
        self.site.note(f"  the operator runs on {machine}: {command}" + (f" -> {failure.strip()}" if failure else ""))
        if not machine.enabled:
            machine.start()
        return not failure

    def _read_messages(self, machine, findings):
        """The messages of a machine on which mk or its node does not start."""
        site = self.site
        failures = [each["what"] for each in findings if each["reason"] == "Failed"]
        text = "\n".join(machine.own_log().splitlines()[-4:] + failures)
        if command := re.search(r"`(mk members remove \d+)`", text):
            self._run(site.working_server(), command[1])
        if command := re.search(rf"`(kubectl delete node {machine})`", text):
            self._run(site.working_server(), command[1])
        if re.search(r"set --join https://|token is wrong|needs a token", text) and site.working_server():
            self._run(machine, "systemctl restart mk", lambda: site.set_join(machine))
        if "empty data directory" in text:
            machine.stop()
            shutil.rmtree(machine.data)
            self._run(machine, "systemctl start mk")

    def _read_finding(self, machine, finding):
        site, reason = self.site, finding["reason"]
        command = finding["cure"].split("    #")[0]
        if finding["about"].startswith("machine ") and finding["about"] != f"machine {machine}":
            return  # that machine's own doctor says it too
        if reason in UNCONDITIONAL:
            self._run(machine, command)
        elif reason == "Failed" and "mk leave" in command and site.working_server():
            self._run(machine, command, lambda: site.set_join(machine))
        elif reason == "OtherClustersSnapshots" and site.is_cluster_lost:
            self._restore(machine, command)
        elif reason == "OtherClustersSnapshots" and (rejoin := re.search("set --join .*`(.*)`", finding["what"])):
            self._run(machine, rejoin[1], lambda: site.set_join(machine))
        elif reason == "OnlyWitnessIntact" and site.lost_servers:
            self._run(machine, command)
        elif reason == "QuorumLost" and self._is_majority_lost(machine):
            self._run(machine, f"systemctl stop mk && {command} && systemctl start mk")
        elif reason == "StoreDamaged" and site.working_server() and machine.has_started():
            self._run(machine, command)
        elif reason in ("BackupFailed", "VolumeBackupFailed", "BackupPruneFailed") and not site.is_cluster_lost:
            self._run(machine, command)
        elif reason == "VolumeDataMissing" and command.startswith("mk backup restore"):
            self._restore_node(machine, command)
        elif reason == "VolumeDataMissing":
            self._start_empty(machine, command)
        elif reason == "VolumeWithheld" or command.startswith("mk backup restore --node"):  # the owner has installed them all
            self._run(machine, command)
        elif reason == "VolumeLeftOver":
            self._discard(finding)

    def _is_majority_lost(self, machine):
        voters = [each for each in self.site.machines if each.role != "agent"]
        return machine.role == "server" and 2 * len(self.site.lost_servers) > len(voters)

    def _restore(self, machine, command):
        site = self.site
        snapshot = next((each for each in site.own_snapshots() if each.name in command.split()), None)
        if snapshot is not site.own_snapshots()[-1]:
            raise Violation("the advice loses nothing", f"{command} does not name {site.own_snapshots()[-1].name}")
        command = command.replace("TOKEN_FILE", machine.private_file("kept-token", snapshot.token))
        if self._run(machine, command, lambda: site.accept_restore(snapshot)):
            site.is_cluster_lost = False

    def _start_empty(self, machine, command):
        name = re.search(r"pvc-\S+", command)[0]
        volume = self.site.volumes.get(name)
        # The finding may be from before the last command.
        if (not volume or not volume.exists) and self._run(machine, command):
            self.site.volumes.pop(name, None)

    def _restore_node(self, machine, command):
        def accept():
            name = self.site.volume_name(command.split()[-1])
            if name in self.site.volumes and not self.site.volumes[name].exists:
                self.site.backups.accept_restore(name)
        if machine.role == "server":
            self._run(machine, command, accept)

    def _discard(self, finding):
        """The owner has looked at the data, and does not need it."""
        holder = next(each for each in self.site.nodes if finding["about"] == f"node {each}")
        for path in re.findall(rf"{holder.data}/storage/\S+", finding["what"]):
            name = re.search(r"pvc-[0-9a-f-]{36}", path)[0]
            if name == self.site.volume_name(holder):
                raise Violation("the advice loses nothing", f"{path} is in use, and reported as left over")
            if name in self.site.volumes:
                self.site.volumes[name].discarded = True
            self._run(holder, f"rm -rf {path}")
