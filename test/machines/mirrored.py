#!/usr/bin/env python3
"""Mirrored volumes on Debian's DRBD: two virtual machines and a witness. As root, after packaging/build.sh:

  test/machines/mirrored.py [--release FOLDER] [--faults 50] [--first-seed 0] [--only-faults]

A database writes numbered rows during all steps. A failed step leaves the machines' logs in build/machines/drbd/mirrored.
"""

import argparse
import functools
import json
import socket
import sys
import time

from lab import IMAGE, ROOT, Story, enter_namespaces, read_arguments
from machine import CommandFailed
from mirror_faults import Faults, check_kernel_logs
from pair import ADDRESSES, NODES, SYSTEM, Pair, on_both, other, wait_until
from rows import CLAIM, Rows, manifest

COPY = "/data/.mirrored/{name}_*"


def require(holds: object, what: str) -> None:
    if not holds:
        raise CommandFailed(what)


class Steps:
    def __init__(self, pair: Pair, faults: Faults) -> None:
        self.pair, self.faults = pair, faults

    def start_database(self) -> str:
        self.pair.kubectl("apply", "-f", "-", manifest=manifest())
        return self.pair.run(self.faults.wait_healthy(), "mk volume list")

    def remove_database(self) -> None:
        self.pair.kubectl("delete", "statefulset/rows", f"pvc/{CLAIM}", "--wait=false")
        wait_until("the volume is gone", lambda: not self.pair.get("persistentvolumes")["items"])
        self.faults.rows.acknowledged.clear()
        for left in on_both(lambda node: self.pair.run(node, "ls /data/.mirrored; losetup -a; grep cs: /proc/drbd; "
                                                             "nft list tables | grep mirror", check=False)):
            require(left.split() == ["helper"], "this is left: " + left)

    def undelete(self) -> str:
        self.pair.kubectl("delete", "statefulset/rows", f"pvc/{CLAIM}")
        return self.pair.run(NODES[0], f"mk volume list --deleted; mk volume undelete {CLAIM}") + self.start_database()

    def convert(self) -> str:
        self.pair.kubectl("apply", "-f", "-", manifest=manifest(storage_class="local-path"))
        source = self.faults.wait_served()
        said = self.pair.run(source, f"mk volume move default/{CLAIM} {other(source)} --mirrored")
        self.faults.wait_healthy()
        self.pair.run(source, "! ls -d /data/pvc-*")
        return said

    def keep_others_out(self) -> None:
        record = self.pair.record(CLAIM)
        node, port = self.faults.wait_served(), 10300 + record["slot"]
        try:
            socket.create_connection((ADDRESSES[node], port), 3).close()
        except TimeoutError:  # Without the filter, the port would accept or refuse.
            pass
        else:
            raise CommandFailed("a third machine reaches the port")
        probe = {"nodeName": node, "restartPolicy": "Never", "containers": [{"name": "main", "image": IMAGE, "command": [
            "sh", "-c", f"for port in 6443 {port}; do timeout 5 wget -qO- {ADDRESSES[other(node)]}:$port; echo $port $?; done"]}]}
        self.pair.kubectl("apply", "-f", "-", manifest=json.dumps({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "probe"}, "spec": probe}))
        wait_until("the probe", lambda: self.pair.get("namespaces/default/pods/probe")["status"]["phase"] == "Succeeded")
        said = self.pair.kubectl("logs", "probe")
        require("6443 1\n" in said and f"{port} 143\n" in said, "a pod reaches the port: " + said)
        self.pair.kubectl("delete", "pod", "probe")
        modes = self.pair.run(node, f"stat -c %a /run/mk-mirror /data/.mirrored {COPY.format(**record)}/key").split()
        require(modes == ["700", "700", "600"], f"the modes are {modes}")
        self.pair.run(node, "drbdsetup show | grep -q 'cram-hmac-alg.*sha256'")

    def grow(self) -> str:
        def size() -> int:
            return int(self.pair.run(self.faults.wait_healthy(), "df -m --output=size /run/mk-mirror/pvc-*").split()[-1])

        before = size()
        self.pair.kubectl("patch", "pvc", CLAIM, "-p", '{"spec": {"resources": {"requests": {"storage": "160Mi"}}}}')
        path = f"namespaces/default/persistentvolumeclaims/{CLAIM}"
        wait_until("the claim's capacity", lambda: self.pair.get(path)["status"]["capacity"]["storage"] == "160Mi")
        require(size() > before, "the file system has not grown")
        return f"from {before} to {size()} MiB"

    def back_up_and_restore(self) -> str:
        """The backup is made on one node, and restored on the other."""
        node = self.faults.wait_served()
        self.pair.run(node, "mkdir -p /backup; touch /backup/.mk-backup; "
                            "echo 'backup-destination: /backup' >> /etc/mk/config.yaml; systemctl restart mk")
        self.faults.wait_healthy()
        began = time.monotonic()
        said = self.pair.run(node, "mk backup now")
        self.faults.drain(node)
        self.pair.run(other(node), "touch $(echo /run/mk-mirror/pvc-*/data)/later")
        said += self.pair.run(node, f"mk backup restore --claim {CLAIM} --in-place")
        rows = self.faults.rows
        rows.acknowledged[:] = [each for each in rows.acknowledged if each[1] < began]
        self.pair.run(self.faults.wait_healthy(), "cd /run/mk-mirror/pvc-*/data && [ ! -e later ]")
        said += self.pair.run(node, f"mk volume undelete {CLAIM} --as before")
        self.pair.kubectl("delete", "pvc/before")
        wait_until("the undeleted volume is gone", lambda: len(self.pair.get("persistentvolumes")["items"]) == 1)
        self.pair.run(node, "sed -i /^backup-destination/d /etc/mk/config.yaml; systemctl restart mk")
        self.faults.wait_healthy()
        return said

    def recover(self) -> str:
        """The only current copy is lost with its disk."""
        lost = self.faults.wait_healthy()
        left, began = other(lost), time.monotonic()
        self.pair.cut_power(left)
        self.faults.wait_served(lost)
        self.pair.cut_power(lost)
        self.pair.new_disk(lost)
        on_both(self.pair.boot)
        command = f"mk volume recover default/{CLAIM} {left}"
        wait_until("the advice", lambda: command in self.pair.run(left, "mk doctor", check=False))
        ended = time.monotonic()
        said = self.pair.run(left, f"! {command}")
        time.sleep(30)
        require("lacks all writes since" in said and not self.faults.rows.served_since(ended), "the outdated copy serves")
        rows = self.faults.rows
        rows.acknowledged[:] = [each for each in rows.acknowledged if each[1] < began - 1]
        said += self.pair.run(left, f"{command} --accept-data-loss")
        self.faults.wait_healthy()
        return said

    def serve_guestbook(self) -> str:
        """As docs/mirrored-volumes.md describes it."""
        example = ROOT / "examples/guestbook"
        redis = (example / "persistent/redis.yaml").read_text()
        self.pair.kubectl("apply", "-f", str(example))
        self.pair.kubectl("apply", "-f", "-",
                          manifest=redis.replace("  accessModes:", "  storageClassName: mirrored\n  accessModes:"))
        wait_until("both copies are current", lambda: self.pair.is_mirrored("redis"))
        times = []
        for entry in ("first", "second"):
            lost = self.pair.record("redis")["primary"]
            url = f"http://{ADDRESSES[other(lost)]}:30080/cgi-bin"
            read = functools.partial(self.pair.run, other(lost), f"curl -sf -m 5 {url}/entries | grep {entry} && "
                                                                 f"curl -sf -m 5 {url}/entries | grep first")
            wait_until("an entry", lambda: self.pair.run(lost, f"curl -sf -m 10 -d entry={entry} {url}/add") and read())
            time.sleep(3)  # This Redis syncs once a second.
            self.pair.cut_power(lost)
            times.append(f"{wait_until('the entries', read):.0f} s without {lost}")
            self.pair.boot(lost)
            wait_until("both copies are current", lambda: self.pair.is_mirrored("redis"))
        self.pair.kubectl("delete", "deployments,services,pvc", "-l", "app=guestbook", "--wait=false")
        wait_until("the volume is gone", lambda: not self.pair.get("persistentvolumes")["items"])
        return ", ".join(times)

    def compare_copies(self) -> str:
        count = len(self.faults.rows.acknowledged)
        self.faults.wait_healthy()
        self.pair.kubectl("scale", "statefulset/rows", "--replicas=0")
        wait_until("the volume is unmounted", lambda: not self.pair.record(CLAIM)["primary"])
        image = COPY.format(**self.pair.record(CLAIM)) + "/data.img"
        sums = on_both(lambda node: self.pair.run(node, f"e2fsck -fn {image} > /dev/null 2>&1 && md5sum < {image}"))
        require(sums[0] == sums[1], "the copies differ")
        return f"{count} rows"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--faults", type=int, default=50)
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--only-faults", action="store_true")
    arguments = read_arguments(parser)
    enter_namespaces(SYSTEM)
    pair, story = Pair(arguments.release, "mirrored"), Story()
    faults = Faults(pair, Rows())
    steps = Steps(pair, faults)
    story.step("two servers and a witness are installed", pair.install)
    if not arguments.only_faults:
        story.step("the guestbook survives the loss of either machine", steps.serve_guestbook)
        story.step("a local volume becomes a mirrored one", steps.convert)
        story.step("only the peer reaches the port, and only root the files", steps.keep_others_out)
        story.step("the volume grows", steps.grow)
        story.step("a backup is restored", steps.back_up_and_restore)
        story.step("an outdated copy waits for `mk volume recover`", steps.recover)
        story.step("a deleted claim is undeleted", steps.undelete)
        story.step("deleting the claim leaves only the trash", steps.remove_database)
    story.step("a database gets a mirrored volume", steps.start_database)
    for seed in range(arguments.first_seed, arguments.first_seed + arguments.faults):
        story.step(f"seed {seed}", functools.partial(faults.play, seed))
    story.step("the copies are equal, and their file system is clean", steps.compare_copies)
    story.step("DRBD saw no split brain, and only states of the model", lambda: check_kernel_logs(pair))
    for node in NODES if story.failed else ():
        if (process := pair.machines[node].process) and process.poll() is None:
            pair.machines[node].ask_qemu("cont")
            (pair.folder / node / "mk.log").write_text(pair.run(node, "journalctl -u mk -o cat | tail -n 2000"))
    pair.switch_off()
    print(f"{story.passed} passed, {story.failed} failed")
    return 1 if story.failed else 0


if __name__ == "__main__":
    sys.exit(main())
