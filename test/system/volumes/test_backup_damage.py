"""A damaged destination loses nothing more through mk, and takes no present data with it."""

import json
import os
import pathlib
import shutil

from lab.backups import BackupCase, newest_restic
from lab.fixture import long
from lab.manual import section_blocks, shell
from lab.wait import eventually


def flip_bit(path):
    """A second call undoes it."""
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def largest_pack(repository):
    return max(repository.glob("data/*/*"), key=lambda each: each.stat().st_size)


class Damage(BackupCase):
    def setUp(self):
        self.destination = pathlib.Path(self.directory())

    def repository(self, claim):
        [path] = self.destination.glob(f"volumes/default_{claim}_*")
        return path

    def snapshots(self, claim):
        return {each.name[:8] for each in self.repository(claim).glob("snapshots/*")}

    def test_pruning_spares_the_data_of_backups_that_are_unreadable_or_missing(self):
        cluster = self.site(str(self.destination), backup_retention=2)
        self.run_app(cluster, "db")
        saved = {self.back_up(cluster)["db"]["snapshot"]}
        [first] = self.destination.glob("site/snapshots/*")
        saved.add(self.back_up(cluster)["db"]["snapshot"])

        flip_bit(first)
        shutil.rmtree(f"{cluster.data}/server/backup/cache")
        self.assertIn(f"{first.name} could not be read", self.refusal(cluster, "mk backup delete 2"))
        self.assertEqual(self.numbers(cluster), [2])

        (self.destination / "site/config").unlink()
        self.assertIn("move the repository away", self.refusal(cluster, "mk backup now"))
        (self.destination / "site").rename(self.destination / "site.damaged")
        self.back_up(cluster)
        self.assertLessEqual(saved, self.snapshots("db"))
        for number in range(2):
            (self.path(cluster, "db") / str(number)).touch()  # an unchanged volume keeps its snapshot, so none would expire
            self.back_up(cluster)
        self.assertEqual(saved & self.snapshots("db"), set())

    def test_damage_fails_new_backups_and_stops_retention_until_it_is_repaired(self):
        cluster = self.site(str(self.destination), backup_retention=1)
        self.run_app(cluster, "db")
        photo = os.urandom(100_000)
        (self.path(cluster, "db") / "photo").write_bytes(photo)
        self.back_up(cluster)
        pack = largest_pack(self.repository("db"))
        flip_bit(pack)
        self.refusal(cluster, "mk backup check")
        entries = self.back_up(cluster, 1)
        self.assertEqual([name for name, each in entries.items() if "error" in each], ["db"])
        self.assertIn("is damaged", cluster.wait_finding("VolumeBackupFailed")["what"])
        self.assertIn("is damaged", cluster.wait_finding("BackupPruneFailed")["what"])
        self.assertEqual(self.numbers(cluster), [1, 2])

        pathlib.Path(cluster.host.folder, "password").write_text(shell(cluster, "mk backup password").stdout)
        exports = section_blocks("backup.md", "Reading a backup without mk")[0].split("\nrestic")[0]
        repair = section_blocks("backup.md", "A damaged repository")[0]
        shell(cluster, f'restic() {{ {newest_restic()} "$@"; }}\n{exports}\n{repair}', DESTINATION=self.destination,
              NAME=self.repository("db").name, PACK=pack.name)
        self.assertEqual(self.numbers(cluster), [4])
        shell(cluster, "mk backup restore --claim db --as copy")
        self.assertEqual((self.path(cluster, "copy") / "photo").read_bytes(), photo)
        eventually(lambda: self.assertEqual(cluster.doctor(), []) or True)

    def test_a_scheduled_check_of_another_part_does_not_forget_damage(self):
        cluster = self.machine({"backup-destination": str(self.destination)}).with_clock()
        cluster.agent = False
        self.back_up(cluster.start())
        pack = largest_pack(self.destination / "site")
        flip_bit(pack)
        self.refusal(cluster, "mk backup check")
        self.assertIn("repository site is damaged", self.refusal(cluster, "mk backup now"))
        cluster.stop()

        # restic assigns a pack to a part by its first byte. This state knows of no damage, like that of another server.
        status = pathlib.Path(cluster.data, "server/backup/status.json")
        status.write_text(json.dumps({"destination": str(self.destination), "checks": int(pack.name[:2], 16) + 1}))
        cluster.clock.advance(24 * 3600)
        cluster.start().clock.advance(150)
        eventually(lambda: json.loads(status.read_text())["checked"], 60, "the scheduled check")
        self.assertIn("restic check failed", cluster.wait_finding("BackupCheckFailed")["what"])

    def test_the_claims_of_a_namespace_are_replaced_together_or_not_at_all(self):
        cluster, claims = self.site(str(self.destination)), ["data", "wal"]
        first = self.run_app(cluster, "db", claims=claims)
        shell(cluster, f"kubectl exec {first} -- sh -c 'echo monday | tee /data/day /wal/day'")
        self.back_up(cluster)
        shell(cluster, f"kubectl exec {first} -- sh -c 'echo friday | tee /data/day /wal/day'")

        def days(pod):
            return cluster.exec("default", pod, "cat", "/data/day", "/wal/day").stdout.split()

        # The volume that mk downloads last is the damaged one.
        (_, intact), (volume, damaged) = sorted((self.volume(cluster, each)["metadata"]["name"], each) for each in claims)
        index = self.repository(damaged) / "index"
        hidden = index.rename(self.destination / "index")
        said = self.refusal(cluster, "mk backup restore --namespace default --in-place")
        self.assertIn(f"default/{intact}: it waits for the restore of volume claim default/{damaged}", said)
        cluster.wait_finding("RestoreWaiting", intact)
        cluster.mk_kubectl("annotate", "pv", volume, "mk.io/restore-")
        eventually(lambda: "mk.io/restore" not in self.volume(cluster, intact)["metadata"]["annotations"])
        self.assertEqual(days(first), ["friday", "friday"])

        hidden.rename(index)
        shell(cluster, "mk backup restore --namespace default --in-place")
        self.assertEqual(days(self.ready_pod(cluster, "db", other_than=first)), ["monday", "monday"])


@long
class DamageWithNewestRestic(Damage):
    restic = staticmethod(newest_restic)
