"""The faults of mirrored.py. Each one begins on a healthy site, and ends with all machines on and connected."""

import random
import re
import time
from collections.abc import Callable
from pathlib import Path

from machine import CommandFailed
from pair import ADDRESSES, NODES, PEER_PORT, Pair, on_both, other, wait_until
from rows import CLAIM, Rows

MODEL_STATES = Path(__file__).with_name("drbd_states.txt")
LASTING_SECONDS = 3.0  # DRBD passes through further states while it changes from one to the next


class Faults:
    def __init__(self, pair: Pair, rows: Rows) -> None:
        self.pair, self.rows = pair, rows
        self.random = random.Random(0)
        self.kinds: list[Callable[[str], None]] = [
            self.power_cut, self.partition, self.pause, self.kill_mk, self.one_way_partition, self.power_cut_of_both,
            self.isolation, self.failing_disk, self.full_disk, self.fault_in_resync, self.lost_quorum, self.drain,
            self.short_partition, self.reboot, self.kill_mk_and_partition]

    def wait_served(self, node: str = "") -> str:
        """Checks the rows on the node that serves."""
        began = time.monotonic()
        missing: set[int] = set()

        def is_served() -> bool:
            server = self.rows.served_since(began)
            if not server or node not in ("", server):
                return False
            missing.update(self.rows.missing(server))
            return True

        wait_until(f"a row is acknowledged {node}", is_served)
        if missing:
            raise CommandFailed(f"{len(missing)} ACKNOWLEDGED ROWS ARE LOST")
        return self.rows.served_since(began)

    def wait_healthy(self) -> str:
        wait_until("both copies are current", lambda: self.pair.is_mirrored(CLAIM))
        wait_until("both nodes are Ready", lambda: self.pair.kubectl("get", "nodes").count(" Ready ") == 2)
        return self.wait_served()

    def play(self, seed: int) -> str:
        """The seeds take the kinds in turn. Two of three rounds strike the node that serves."""
        self.random = random.Random(seed)
        rounds, kind = divmod(seed, len(self.kinds))
        primary = self.wait_served()
        node = other(primary) if (rounds + kind) % 3 == 2 else primary
        time.sleep(self.random.uniform(0, 2))
        self.kinds[kind](node)
        return f"{self.kinds[kind].__name__} on the {'primary' if node == primary else 'secondary'} {node}; " \
               f"{self.wait_healthy()} serves"

    def power_cut(self, node: str) -> None:
        self.pair.cut_power(node)
        if self.random.random() < 0.5:
            self.wait_served(other(node))
        self.pair.boot(node)

    def power_cut_of_both(self, node: str) -> None:
        """The second machine may have gone on alone for a moment."""
        self.pair.cut_power(other(node))
        time.sleep(self.random.choice((0, 0, 7, 12)))
        self.pair.cut_power(node)
        self.pair.stop_witness()
        self.pair.start_witness()
        on_both(self.pair.boot)

    def reboot(self, node: str) -> None:
        self.pair.machines[node].shut_down()
        self.pair.cut_power(node)
        self.pair.boot(node)

    def until_served(self, node: str = "") -> None:
        time.sleep(2)
        self.wait_served(node)
        self.pair.mend_links()

    def partition(self, node: str) -> None:
        on_both(lambda each: self.pair.cut_link(each, other(each)))
        self.until_served()

    def one_way_partition(self, node: str) -> None:
        self.pair.cut_link(node, other(node))
        self.until_served()

    def isolate(self, node: str) -> None:
        self.pair.cut_link(node, other(node))
        self.pair.cut_link(node, "witness")

    def isolation(self, node: str) -> None:
        self.isolate(node)
        self.until_served(other(node))

    def short_partition(self, node: str) -> None:
        """The link returns near one of the time limits of the decision."""
        self.isolate(node)
        time.sleep(self.random.choice((5, 8, 19, 29)) + self.random.uniform(0, 3))
        self.pair.mend_links()

    def pause(self, node: str) -> None:
        self.pair.machines[node].ask_qemu("stop")
        time.sleep(2)
        self.wait_served(other(node))
        self.pair.machines[node].ask_qemu("cont")

    def kill_mk(self, node: str) -> None:
        self.pair.run(node, "kill -9 $(systemctl show --value -p MainPID mk)")

    def kill_mk_and_partition(self, node: str) -> None:
        """DRBD freezes, and no process is there to decide."""
        self.pair.run(node, "kill -STOP $(systemctl show --value -p MainPID mk)")
        self.pair.cut_link(node, other(node))
        self.until_served(other(node))
        time.sleep(self.random.uniform(0, 8))
        self.kill_mk(node)

    def lost_quorum(self, node: str) -> None:
        pod = self.pair.get("namespaces/default/pods/rows-0")["metadata"]["uid"]
        self.pair.stop_witness()
        self.pair.drop(node, *(f"ip saddr {ADDRESSES[other(node)]} tcp {port} {PEER_PORT}" for port in ("sport", "dport")))
        time.sleep(25)
        self.until_served()
        self.pair.start_witness()
        self.wait_healthy()
        if self.pair.get("namespaces/default/pods/rows-0")["metadata"]["uid"] != pod:
            raise CommandFailed("the lost quorum has replaced the pod")

    def full_disk(self, node: str) -> None:
        self.pair.run(node, "fallocate -l 100G /data/filler; cat /dev/zero > /data/rest; sync -f /data", check=False)
        self.pair.run(node, "[ $(df --output=avail /data | tail -n 1) -lt 100 ]")
        time.sleep(5)
        self.wait_healthy()
        self.pair.run(node, "rm /data/filler /data/rest")

    def failing_disk(self, node: str) -> None:
        """Every request to the disk fails until the next boot."""
        self.pair.machines[node].switch("drive_del volumes")
        time.sleep(2)
        self.wait_served(other(node))
        self.pair.cut_power(node)
        self.pair.boot(node)

    def fault_in_resync(self, node: str) -> None:
        """The node comes back with an empty disk, and gets a whole copy."""
        self.pair.cut_power(node)
        self.pair.new_disk(node)
        self.pair.boot(node)
        wait_until("a resynchronization", lambda: "SyncTarget" in self.pair.run(node, "cat /proc/drbd"))
        victim = self.random.choice(NODES)
        if self.random.random() < 0.5:
            self.pair.cut_power(victim)
            self.pair.boot(victim)
        else:
            self.short_partition(victim)

    def drain(self, node: str) -> None:
        self.pair.kubectl("drain", node, "--ignore-daemonsets", "--delete-emptydir-data")
        self.wait_served(other(node))
        self.pair.kubectl("uncordon", node)


def state_text(state: dict[str, str]) -> str:
    """In the words of src/mirror/site_model.h."""
    def disk(name: str) -> str:
        return name if name in ("Inconsistent", "Outdated", "Consistent", "UpToDate") else "Diskless"

    connecting = ("Disconnecting", "Unconnected", "Timeout", "BrokenPipe", "NetworkFailure", "ProtocolError", "TearDown",
                  "WFConnection", "WFReportParams")
    own = f"{state['role']}{' frozen' if state['susp'] == '1' else ''} {disk(state['disk'])}"
    if state["conn"] == "StandAlone":
        return own + " StandAlone"
    return own + (" Connecting" if state["conn"] in connecting else f" Connected {state['peer']} {disk(state['pdsk'])}")


def lasting_states(kernel_log: str) -> set[str]:
    """The kernel logs each change of the only device's state. A device without a disk is on its way out, or in."""
    found = set()
    state = fresh = {"role": "Secondary", "peer": "", "conn": "StandAlone", "disk": "Diskless", "pdsk": "", "susp": "0"}
    since = 0.0
    for stamp, line in re.findall(r"\[ *([\d.]+)\] (?:block )?drbd(.* -> .*)", kernel_log):
        changes = dict(re.findall(r"(\w+)\( \w+ -> (\w+) \)", line))
        before, state = state, {**(fresh if changes.get("disk") == "Attaching" else state), **changes}
        if state_text(state) != state_text(before):
            if float(stamp) - since >= LASTING_SECONDS and " Diskless" not in state_text(before).split(" Connected")[0]:
                found.add(state_text(before))
            since = float(stamp)
    return found


def check_kernel_logs(pair: Pair) -> str:
    logs = [*pair.kernel_logs, *map(pair.kernel_log, NODES)]
    if split := [line for log in logs for line in log.splitlines() if re.search("split-brain|unrelated data", line, re.I)]:
        raise CommandFailed("\n".join(split))
    seen = set().union(*map(lasting_states, logs))
    if unknown := seen - set(MODEL_STATES.read_text().splitlines()):
        raise CommandFailed("drbd_states.txt lacks these states:\n" + "\n".join(sorted(unknown)))
    if not seen:
        raise CommandFailed("the kernel's log shows no state of DRBD")
    return f"{len(seen)} states"
