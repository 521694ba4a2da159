"""Faults of a machine's power, its processes and its links. Each one ends with all machines on and connected."""

import json
import re
import time

from pair import ADDRESSES, NODES, PEER_PORT, on_both, other, require, wait_until
from scenario import Site

POD = "namespaces/default/pods/rows-0"
SHUTDOWN_SECONDS = 30 + 15  # the pod's grace period, and what mk may add
SYSTEMD_SECONDS = 60  # for the rest of a shutdown; a unit or a mount that hangs takes 90 seconds


def power_cut(site: Site, node: str) -> None:
    site.pair.cut_power(node)
    site.wait_served(other(node))
    site.pair.boot(node)


def short_power_cut(site: Site, node: str) -> None:
    site.pair.cut_power(node)
    time.sleep(site.random.choice((0, 5, 20)))
    site.pair.boot(node)


def power_cut_of_both(site: Site, node: str) -> None:
    """The second machine may have gone on alone for a moment."""
    site.pair.cut_power(other(node))
    time.sleep(site.random.choice((0, 0, 7, 12)))
    site.pair.cut_power(node)
    site.pair.stop_witness()
    site.pair.start_witness()
    on_both(site.pair.boot)


def shut_down(site: Site, node: str, delay: float = 0) -> float:
    time.sleep(delay)
    seconds = site.pair.machines[node].shut_down(3 * SHUTDOWN_SECONDS) - 1  # The command waits for a second.
    site.pair.cut_power(node)
    return seconds


def reboot(site: Site, node: str) -> None:
    shut_down(site, node)
    site.pair.boot(node)


def set_lifecycle(site: Site, lifecycle: object) -> None:
    patch = {"spec": {"template": {"spec": {"containers": [{"name": "redis", "lifecycle": lifecycle}]}}}}
    site.pair.kubectl("patch", "statefulset/rows", "-p", json.dumps(patch))
    wait_until("the new pod", lambda: site.pair.get(POD)["spec"]["containers"][0].get("lifecycle") == lifecycle)
    site.wait_healthy()


def seconds_of_mk(site: Site, node: str) -> float:
    """How long mk's units took in the last shutdown. The rest of it depends on the speed of the emulation."""
    log = (site.pair.machines[node].folder / "journal.log").read_text(errors="replace") + site.pair.kernel_log(node)
    began, ended, off = (re.findall(rf"([\d.]+)\] .*{text}", log)
                         for text in (r"Stopping mk\.service", "Stopped mk-shutdown", "Power down"))
    require(began and ended and off, f"the logs of {node} show no orderly shutdown")
    return float(ended[-1]) - float(began[-1])


def shut_down_both(site: Site, first: str, delay: float) -> str:
    """The database has a client, and takes 20 seconds to stop. Without a delay, the quorum goes at the same moment."""
    set_lifecycle(site, {"preStop": {"sleep": {"seconds": 20}}})
    with site.rows.busy(True):
        if not delay:
            site.pair.stop_witness()
        times = on_both(lambda node: shut_down(site, node, 0 if node == first else delay))
    shares = [(node, total, seconds_of_mk(site, node)) for node, total in zip(NODES, times, strict=True)]
    said = "; ".join(f"{node} was off after {total:.0f} s, of which mk took {of_mk:.0f} s"
                     for node, total, of_mk in shares)
    if not delay:
        site.pair.start_witness()
    on_both(site.pair.boot)
    site.check()
    require(all(of_mk <= SHUTDOWN_SECONDS and total - of_mk <= SYSTEMD_SECONDS for _, total, of_mk in shares),
            f"the volume has returned, but {said}")
    set_lifecycle(site, None)
    return said


def shutdown_of_both(site: Site, node: str) -> str:
    return shut_down_both(site, node, 0)


def staggered_shutdown(site: Site, node: str) -> str:
    return shut_down_both(site, node, site.random.choice((3, 10, 25)))


def mend_when_served(site: Site, node: str = "") -> None:
    time.sleep(2)
    site.wait_served(node)
    site.pair.mend_links()


def partition(site: Site, node: str) -> None:
    on_both(lambda each: site.pair.cut_link(each, other(each)))
    mend_when_served(site)


def one_way_partition(site: Site, node: str) -> None:
    site.pair.cut_link(node, other(node))
    mend_when_served(site)


def isolate(site: Site, node: str) -> None:
    site.pair.cut_link(node, "witness")
    site.pair.cut_link(node, other(node))


def isolation(site: Site, node: str) -> None:
    """A primary that could still send would record its peer as outdated, and the volume would wait for the link."""
    site.pair.mute(node)
    isolate(site, node)
    mend_when_served(site, other(node))


def short_partition(site: Site, node: str) -> None:
    """The link returns near one of the time limits of the decision."""
    isolate(site, node)
    time.sleep(site.random.choice((5, 8, 19, 29)) + site.random.uniform(0, 3))
    site.pair.mend_links()


def pause(site: Site, node: str) -> None:
    site.pair.machines[node].ask_qemu("stop")
    time.sleep(2)
    site.wait_served(other(node))
    site.pair.machines[node].ask_qemu("cont")


def kill_mk(site: Site, node: str) -> None:
    site.pair.run(node, "kill -9 $(systemctl show --value -p MainPID mk); sleep 2; systemctl start mk")


def kill_mk_and_partition(site: Site, node: str) -> None:
    """DRBD freezes, and no process is there to decide."""
    site.pair.run(node, "kill -STOP $(systemctl show --value -p MainPID mk)")
    site.pair.cut_link(node, other(node))
    mend_when_served(site, other(node))
    time.sleep(site.random.uniform(0, 8))
    kill_mk(site, node)


def hung_node(site: Site) -> None:
    """Only the kernel and the containers of the primary still work, so DRBD stays connected."""
    node = site.wait_served()
    site.pair.run(node, "systemctl stop mk")
    site.wait_served(other(node))
    site.pair.run(node, "systemctl start mk")


def lost_quorum(site: Site, node: str) -> None:
    pod = site.pair.get(POD)["metadata"]["uid"]
    site.pair.stop_witness()
    site.pair.drop(node, *(f"ip saddr {ADDRESSES[other(node)]} tcp {port} {PEER_PORT}" for port in ("sport", "dport")))
    time.sleep(25)
    mend_when_served(site)
    site.pair.start_witness()
    site.wait_healthy()
    require(site.pair.get(POD)["metadata"]["uid"] == pod, "the lost quorum has replaced the pod")


def lost_peer_and_quorum(site: Site, node: str) -> None:
    """The primary stops itself. Only the quorum returns, and the former primary must go on alone."""
    site.pair.stop_witness()
    site.pair.cut_power(other(node))
    wait_until("the primary stops", lambda: "ro:Primary" not in site.pair.run(node, "cat /proc/drbd"), 90)
    site.pair.start_witness()
    site.wait_served(node)
    site.pair.boot(other(node))


def drain(site: Site, node: str) -> None:
    site.drain(node)
