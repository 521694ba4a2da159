"""Steps of mirrored.py in which mk compares the copies, and repairs a difference."""

import json
import time
from typing import Any

from copies import BLOCK_BYTES, differing_blocks, directory_of, read_file
from machine import CommandFailed
from node_faults import reboot
from pair import ADDRESSES, NODES, on_both, other, require, wait_until
from rows import CLAIM
from scenario import MOUNTED, VOLUME, Site

VERIFY = f"mk volume verify {VOLUME}"
DEADLOCK_ATTEMPTS = 10  # The deadlock depends on the order of two packets.
DAMAGE = b"damaged\n" * (BLOCK_BYTES // 8)


def comparison(site: Site) -> dict[str, Any]:
    items = json.loads(site.pair.admin("mk volume list -o json"))["items"]
    return next((item.get("comparison", {}) for item in items if CLAIM in json.dumps(item)), {})


def wait_result(site: Site, result: str, after: str = "") -> dict[str, Any]:
    def has_ended() -> bool:
        shown = comparison(site)
        require(shown.get("result") == result and shown["ended"] > after, f"but mk shows {shown}")
        return True

    wait_until(f"a comparison has the result {result}", has_ended, pause=2)
    return comparison(site)


def request_comparison(site: Site) -> None:
    site.pair.kubectl("annotate", "--overwrite", "pv", site.pair.record(CLAIM)["name"], f"mk.io/mirror-verify={time.time_ns()}")


def cut_in_comparison(site: Site) -> None:
    """The secondary dies while it is time for the next range, and the busy primary goes on alone. Both nodes have a turn."""
    for _ in NODES:
        with site.rows.busy(True):
            primary = site.wait_healthy()
            request_comparison(site)
            states = "grep -q cs:Verify /proc/drbd"
            site.pair.run(other(primary), f"until {states}; do sleep 0.1; done; while {states}; do sleep 0.1; done")
            time.sleep(site.random.uniform(0, 1.5))
            site.pair.cut_power(other(primary))
            time.sleep(1)
            site.wait_served(primary)
            site.pair.boot(other(primary))
        site.wait_healthy()
        site.drain(primary)


def keep_connected(site: Site, node: str) -> None:
    """Until its next boot, neither DRBD nor mk on the node ends the connection, as after a crash of DRBD's receiver."""
    port = 10300 + site.pair.record(CLAIM)["slot"]
    own, peer = (f"ipv4:{ADDRESSES[each]}:{port}" for each in (node, other(node)))
    site.pair.run(node, f"drbdsetup net-options {own} {peer} --ko-count=0 && "
                        "printf '#!/bin/sh\\nexec sleep 999\\n' > /var/tmp/hang && chmod +x /var/tmp/hang && "
                        "mount --bind /var/tmp/hang $(command -v drbdsetup)")


def deadlock_secondary(site: Site, stays_connected: bool) -> str:
    for attempt in range(1, DEADLOCK_ATTEMPTS + 1):
        # Each attempt evicts a young pod. A change of the spec ends the StatefulSet's back-off, which would grow to minutes.
        site.pair.kubectl("patch", "statefulset/rows", "-p", f'{{"spec": {{"revisionHistoryLimit": {attempt}}}}}')
        with site.rows.busy(True):
            primary = site.wait_healthy()
            if stays_connected:
                keep_connected(site, primary)
            request_comparison(site)
            site.pair.run(other(primary), "until grep -q cs:Verify /proc/drbd; do sleep 0.05; done")
            site.pair.disk_of_copies(primary).stall()
            time.sleep(1)
            site.pair.disk_of_copies(primary).cut_power()
            time.sleep(8)
            receiver = site.pair.run(other(primary), "cat /proc/$(pgrep ^drbd_r_)/stack", check=False)
            site.wait_served(other(primary))
            site.pair.cut_power(primary)
            site.pair.boot(primary)
        site.check()
        if "drbd_al_begin_io" in receiver:
            return f"DRBD deadlocked in attempt {attempt}"
    raise CommandFailed(f"DRBD did not deadlock in {DEADLOCK_ATTEMPTS} attempts, so this step has tested only the usual failover")


def disk_failure_in_comparison(site: Site) -> str:
    """The disk of the busy primary fails during a comparison, which deadlocks DRBD on the secondary. That node takes over."""
    return deadlock_secondary(site, stays_connected=False)


def deadlock_while_connected(site: Site) -> str:
    """The deadlocked secondary also takes over from a primary that keeps the connection open."""
    return deadlock_secondary(site, stays_connected=True)


class Sample:
    """Three blocks of a file in the volume, which a comparison has found equal."""

    def __init__(self, site: Site) -> None:
        self.site, self.primary = site, site.wait_served()
        line = f"{time.time_ns():031}"
        self.content = f"{line}\n".encode() * (BLOCK_BYTES // 32)
        site.pair.run(self.primary, f"cd {MOUNTED} && yes {line} | head -c {4 * BLOCK_BYTES} > sample && sync")
        site.pair.admin(VERIFY)
        image = read_file(site.pair, self.primary)
        self.blocks = [at // BLOCK_BYTES for at in range(0, len(image), BLOCK_BYTES) if image.startswith(self.content, at)]
        del self.blocks[2]

    def damage(self, node: str) -> None:
        image = directory_of(self.site.pair, node) + "/data.img"
        for block in self.blocks:
            self.site.pair.run(node, f"yes damaged | dd of={image} bs={BLOCK_BYTES} seek={block} count=1 iflag=fullblock "
                                     "oflag=direct conv=notrunc,fsync")

    def damaged_nodes(self) -> list[str]:
        return [node for node, image in zip(NODES, self.site.images(), strict=True)
                if not all(image.startswith(self.content, block * BLOCK_BYTES) for block in self.blocks)]


def verify_busy(site: Site) -> str:
    """A new volume is compared without a command, and a busy database causes no false alarm."""
    first = wait_result(site, "Equal")
    with site.rows.busy(True):
        site.wait_served()
        said = site.pair.admin(VERIFY)
    require(not wait_result(site, "Equal", first["ended"]).get("differingBytes"), "equal copies have differing bytes")
    return said + site.pair.admin("mk volume list")


def check_replaced_blocks(site: Site, node: str, blocks: list[int]) -> None:
    runs = [[int(word) for word in line.split()] for line in read_file(site.pair, node, "replaced-*/blocks.txt").splitlines()]
    require(set(blocks) <= {first + n for first, count in runs for n in range(count)}, f"blocks.txt has {runs}, not {blocks}")
    require(read_file(site.pair, node, "replaced-*/blocks.img").count(DAMAGE) == len(blocks), "blocks.img lacks the blocks")
    site.wait_reported("replaced-")
    site.pair.run(node, f"rm -r {directory_of(site.pair, node)}/replaced-*")
    wait_until("mk doctor no longer reports the blocks", lambda: "replaced-" not in site.doctor(), pause=3)


def repair(site: Site, sample: Sample, node: str) -> str:
    sample.damage(node)
    said = site.pair.admin(f"{VERIFY}; [ $? = 1 ]")
    shown = wait_result(site, "Different")
    require(shown["differingBytes"] == len(sample.blocks) * BLOCK_BYTES, f"mk shows {shown}")
    site.wait_reported("MirrorDiffers")
    require(sample.damaged_nodes() == [node] and set(sample.blocks) <= set(differing_blocks(*site.images())),
            "mk has changed a copy without a command")
    with site.rows.busy(True):
        said += site.pair.admin(f"{VERIFY} --keep {site.pair.names[other(node)]}")
    require(not (left := sample.damaged_nodes()), f"the blocks are still damaged on {left}")
    wait_until("mk doctor no longer reports the difference", lambda: "MirrorDiffers" not in site.doctor(), pause=3)
    check_replaced_blocks(site, node, sample.blocks)
    return said


def damaged_secondary(site: Site) -> str:
    """Damage to the secondary is reported, and `--keep` repairs it."""
    sample = Sample(site)
    return repair(site, sample, other(sample.primary))


def damaged_primary(site: Site) -> str:
    """Damage to the primary is reported, and `--keep` repairs it."""
    sample = Sample(site)
    return repair(site, sample, sample.primary)


def damaged_and_restored(site: Site) -> str:
    """A damaged copy is not mounted after a drain, a reboot and a restored snapshot, which lacks the verdict."""
    sample, pair = Sample(site), site.agents
    good, damaged = sample.primary, other(sample.primary)
    sample.damage(damaged)
    pair.admin(f"{VERIFY}; [ $? = 1 ]")
    pair.kubectl("drain", pair.names[good], "--ignore-daemonsets", "--timeout=200s")
    wait_until("the volume is unmounted", lambda: "ro:Primary" not in pair.run(good, "cat /proc/drbd"))
    reboot(site, good)
    site.wait_mirrored()
    pair.save_snapshot()
    pair.run(good, "systemctl stop mk")
    pair.restore_snapshot()
    site.require_unserved(damaged, 30)
    pair.run(damaged, "! grep ro:Primary /proc/drbd")
    pair.run(good, "systemctl start mk")
    pair.kubectl("uncordon", pair.names[good])
    pair.admin(f"{VERIFY}; [ $? = 1 ]")
    said = pair.admin(f"{VERIFY} --keep {pair.names[good]}")
    require(not (left := sample.damaged_nodes()), f"the blocks are still damaged on {left}")
    check_replaced_blocks(site, damaged, sample.blocks)
    return said


def damaged_by_power_cut(site: Site) -> None:
    """A secondary that returns damaged from a power cut is repaired without a command."""
    sample = Sample(site)
    node, before = other(sample.primary), wait_result(site, "Equal")
    sample.damage(node)
    site.pair.cut_power(node)
    site.pair.boot(node)
    site.wait_mirrored()
    wait_result(site, "Equal", before["ended"])
    require(not (left := sample.damaged_nodes()), f"the blocks are still damaged on {left}")
    on_both(lambda each: site.pair.run(each, "rm -rf /data/.mirrored/*/replaced-*"))
