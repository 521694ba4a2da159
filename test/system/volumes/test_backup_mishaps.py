"""Seeded damage to a destination, between backups and during them, and an owner who then follows mk's advice.

restic itself judges two invariants. mk never reduces what can be restored, and after a full check each backup that mk
lists as good restores. MK_MISHAP_SEEDS="FIRST LAST" selects other seeds for the long tests.
"""

import concurrent.futures
import itertools
import json
import os
import pathlib
import random
import shutil

from lab.backups import BackupCase, newest_restic
from lab.fixture import long
from lab.manual import shell
from lab.restic import dump, flip_bit
from lab.wait import eventually

FILES = {"config": "config", "key": "keys/*", "index": "index/*", "snapshot": "snapshots/*", "pack": "data/*/*",
         "spare": "spare"}


def make_unreadable(path):
    """Modes do not stop root, but a link to itself does."""
    path.unlink()
    path.symlink_to(path.name)


HARMS = {"missing": os.unlink, "unreadable": make_unreadable, "altered": flip_bit,
         "shortened": lambda path: os.truncate(path, path.stat().st_size // 2)}
MISHAPS = [*itertools.product(("site", "volumes"), FILES, HARMS),
           *(("disk", "", each) for each in ("full", "absent", "exchanged"))]
ROUNDS = 3
# The pod's hook holds a backup for as long as its volume has the file `hold`.
HOLD = "touch /tmp/held; while [ -e /db/hold ]; do sleep 0.1; done"
HOOK = {"pre.hook.backup.velero.io/command": json.dumps(["sh", "-c", HOLD]),
        "pre.hook.backup.velero.io/timeout": "5m"}


def plan(seed):
    """Seventeen seeds go through all mishaps. The next seventeen swap those between backups and those during them."""
    order = random.Random(0).sample(MISHAPS, len(MISHAPS))
    numbers = range(seed * ROUNDS, (seed + 1) * ROUNDS)
    return [(*order[number % len(order)], number % 2 == 1) for number in numbers]


class Mishaps(BackupCase):
    def play(self, seed, mishaps):
        self.random = random.Random(seed)
        root = pathlib.Path(self.directory())
        self.disk, self.mount_point, self.twin = root / "disk", root / "mount", root / "twin"
        for each in (self.disk, self.mount_point):
            each.mkdir()
        (self.disk / ".mk-backup").touch()
        self.cluster = self.site(str(self.mount_point))
        self.cluster.host.run("mount", "--bind", str(self.disk), str(self.mount_point))
        self.pod = self.run_app(self.cluster, "db", annotations=HOOK)
        self.volume_path = self.path(self.cluster, "db")
        (self.volume_path / "photo").write_bytes(self.random.randbytes(200_000))
        self.password = shell(self.cluster, "mk backup password").stdout.strip()
        self.copies, self.contents = set(), {}
        for _ in range(2):
            self.assertEqual(self.attempt().returncode, 0)
        for mishap in mishaps:
            with self.subTest(seed=seed, mishap=mishap):
                self.suffer(*mishap)
        self.restore_good_backups()

    def attempt(self):
        """Changes the volume, makes a backup, and notes what that should hold."""
        content = self.random.randbytes(50_000)
        (self.volume_path / "ledger").write_bytes(content)
        done = shell(self.cluster, "mk backup now -o json", check=False)
        result = json.loads(done.stdout or "{}")
        for entry in result.get("items", []):
            if entry.get("claim") == "db" and "error" not in entry:
                self.contents[result["number"]] = content
                self.copies.add((entry["repository"], entry["snapshot"]))
        self.copies |= {(path.parts[-3], path.name[:8]) for path in self.disk.glob("site*/snapshots/*")}
        return done

    def restorable(self, disk, copies):
        def read(copy):
            return dump(self.restic(), disk, self.password, *copy, "/") is not None
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            return {copy for copy, is_whole in zip(copies, pool.map(read, copies)) if is_whole}

    def suffer(self, place, kind, harm, during):
        known = sorted(each for each in self.copies if place == "disk" or each[0].startswith(place))
        shutil.rmtree(self.twin, ignore_errors=True)
        shutil.copytree(self.disk, self.twin, symlinks=True)
        file = None
        if place != "disk":
            repository = max(self.disk.glob("site*" if place == "site" else "volumes/*"))
            files = [each for each in repository.glob(FILES[kind]) if not each.is_symlink()]
            file = self.random.choice(sorted(files, key=lambda each: each.stat().st_mtime_ns)).relative_to(self.disk)
            HARMS[harm](self.twin / file)
        before = self.restorable(self.twin, known)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            if during:
                (self.volume_path / "hold").touch()
                self.cluster.exec("default", self.pod, "rm", "-f", "/tmp/held")
                running = pool.submit(self.attempt)
                eventually(lambda: self.cluster.exec("default", self.pod, "ls", "/tmp/held", check=False).returncode == 0, 60)
            undo = HARMS[harm](self.disk / file) if file else self.disturb_disk(harm)
            (self.volume_path / "hold").unlink(missing_ok=True)
            running.result() if during else self.attempt()
        if undo:
            self.cluster.host.run("sh", "-c", undo, str(self.mount_point), str(self.disk))
        self.follow_advice()
        self.assertEqual(self.restorable(self.disk, sorted(before)), before)

    def disturb_disk(self, harm):
        """Returns the script that ends the disturbance. A full disk has the same files, so what mk deletes there is deleted."""
        scripts = {
            "absent": ('umount -l "$0"', 'mount --bind "$1" "$0"'),
            "exchanged": ('mount -t tmpfs -o size=200m other "$0"', 'umount -l "$0"'),
            "full": ('mount -t tmpfs -o size=100m full "$0"; cp -a "$1/." "$0"; cat /dev/zero > "$0/filler" || true',
                     'rm "$0/filler"; find "$1" -mindepth 1 -delete; cp -a "$0/." "$1"; umount -l "$0"')}
        self.cluster.host.run("sh", "-c", scripts[harm][0], str(self.mount_point), str(self.disk))
        return scripts[harm][1]

    def follow_advice(self):
        def advice():
            return [each for each in self.cluster.doctor() if "Backup" in each["reason"]]
        shell(self.cluster, "mk backup check", check=False)
        for _ in range(5):
            findings = advice()
            if not findings:
                break
            # An owner tries the repairs before giving anything up.
            cure = min((each["cure"] for each in findings), key=lambda text: "accept-loss" in text)
            self.attempt() if cure.startswith("mk backup now") else shell(self.cluster, cure, check=False)
        self.assertEqual(advice(), [])
        done = self.attempt()
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def restore_good_backups(self):
        shell(self.cluster, "mk backup check")
        listed = json.loads(shell(self.cluster, "mk backup list -o json").stdout)["items"]
        self.assertEqual(listed[-1]["state"], "Good")
        sites = self.restorable(self.disk, sorted(each for each in self.copies if each[0].startswith("site")))
        for backup in (each for each in listed if each["state"] == "Good"):
            name = f"copy-{backup['number']}"
            self.assertIn(backup["snapshot"], [snapshot for _, snapshot in sites])
            shell(self.cluster, f"mk backup restore --claim db --as {name} --number {backup['number']}")
            self.assertTrue((self.path(self.cluster, name) / "ledger").read_bytes() == self.contents[backup["number"]], name)


class OneMishap(Mishaps):
    def test_a_shortened_index_during_a_backup(self):
        self.play(0, [("volumes", "index", "shortened", True)])


def add_seeds(case, seeds):
    for seed in seeds:
        setattr(case, f"test_seed_{seed:02}", lambda self, seed=seed: self.play(seed, plan(seed)))


@long
class AllMishaps(Mishaps):
    pass


@long
class AllMishapsWithNewestRestic(Mishaps):
    restic = staticmethod(newest_restic)


FIRST, LAST = map(int, os.environ.get("MK_MISHAP_SEEDS", f"0 {len(MISHAPS) // ROUNDS - 1}").split())
add_seeds(AllMishaps, range(FIRST, LAST + 1))
add_seeds(AllMishapsWithNewestRestic, range(FIRST + len(MISHAPS) // ROUNDS, LAST + 1 + len(MISHAPS) // ROUNDS))
