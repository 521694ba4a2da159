"""What an agent uploads is checked, a damaged backup gives back its readable files, and a check restores a sample."""

import json
import os
import pathlib
import random
import shutil
import time

from lab.backups import OPERATIONS, BackupCase, fill_with_odd_files, newest_restic, tree
from lab.fixture import long
from lab.manual import shell
from lab.wait import eventually

DEFINITION = "volumeoperations.storage.mk.io"
ODD = os.fsdecode(b"odd: \xe9\n[*")


def flip_bit(path, at=20):
    data = bytearray(path.read_bytes())
    data[at] ^= 1
    path.write_bytes(data)


class AgentCase(BackupCase):
    """A claim on an agent whose restic runs a script of the test first. `real` is restic itself in that script."""

    def setUp(self):
        self.destination = pathlib.Path(self.directory())
        self.cluster = self.site(str(self.destination))
        self.node = self.cluster.join()
        self.addCleanup(self.node.host.end)
        self.folder = pathlib.Path(self.node.host.folder)
        shutil.copy(self.restic(), self.folder / "real")
        (self.folder / "restic").write_text(f'#!/bin/bash\nhere={self.folder}\nreal() {{ $here/real "$@"; }}\n'
                                            'case " $* " in *" restore "*) verb=restore;; *" backup "*) verb=backup;; esac\n'
                                            '. $here/script\nexec $here/real "$@"\n')
        (self.folder / "restic").chmod(0o755)
        self.script("")
        self.node.host.run("mount", "--bind", str(self.folder / "restic"), "/usr/bin/restic")
        self.run_app(self.cluster, "db", self.node.host.name)
        self.data = self.path(self.cluster, "db")

    def script(self, text, verb="backup"):
        (self.folder / "script").write_text(f'if [[ $verb = {verb} && $RESTIC_REPOSITORY = */volumes/* ]]; then :\n{text}\nfi\n')

    def repository(self):
        [path] = self.destination.glob("volumes/default_db_*")
        return path

    def packs(self):
        return set(self.repository().glob("data/*/*"))

    def back_up_pack(self):
        """Makes a backup, and returns its largest new pack."""
        before = set(self.destination.glob("volumes/*/data/*/*"))
        self.back_up(self.cluster)
        return max(self.packs() - before, key=lambda each: each.stat().st_size)

    def restore_partially(self, name):
        """The files of the new claim, and the names that the command lists."""
        done = shell(self.cluster, f"mk backup restore --claim db --as {name} --partial", check=False)
        self.assertIn(f"restored claim default/{name}", done.stdout, done.stderr)
        lost = [line[2:] for line in done.stdout.splitlines() if line.startswith("  ")]
        self.assertEqual(done.returncode, 1 if lost else 0)
        return tree(self.path(self.cluster, name)), lost

    def without(self, *names):
        return {path: each for path, each in tree(self.data).items() if os.fsdecode(path) not in names}

    def forget_pack(self, pack):
        """Leaves the repository as a repair does."""
        pack.unlink()
        shell(self.cluster, f"""export RESTIC_PASSWORD=$(printf %s/volumes/{self.repository().name} "$(mk backup password)" |
            sha256sum | cut -c1-64); restic --no-cache -r {self.repository()} rebuild-index""")


class Readback(AgentCase):
    def test_a_damaged_backup_gives_back_its_readable_files(self):
        # The three names have one content, which is the only blob of its pack.
        (self.data / "photo").write_bytes(os.urandom(100_000))
        os.link(self.data / "photo", self.data / "link")
        shutil.copy(self.data / "photo", self.data / ODD)
        pack = self.back_up_pack()
        fill_with_odd_files(self.data)
        (self.data / "sparse").unlink()
        self.back_up(self.cluster)
        expected = (self.without("photo", "link", ODD), ["link", "odd: \ufffd\\n[*", "photo"])

        flip_bit(pack)
        said = self.refusal(self.cluster, "mk backup restore --claim db --as plain")
        self.assertRegex(said, "the backup is damaged: .* earlier --number, or with --partial")
        shell(self.cluster, "mk kubectl delete volumeoperations --all")
        self.cluster.mk_kubectl("patch", "crd", DEFINITION, "--type=json", "-p", json.dumps(
            [{"op": "remove", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/partial"}]))
        self.assertEqual(self.restore_partially("altered"), expected)
        self.forget_pack(pack)
        self.assertEqual(self.restore_partially("repaired"), expected)

    def test_a_check_compares_a_sample_with_the_files_that_have_not_changed(self):
        for name in ("still[1]", "busy", "a/page", "b/page"):
            (self.data / name).parent.mkdir(exist_ok=True)
            (self.data / name).write_text(name)
            os.utime(self.data / name, (0, 0))
        time.sleep(2.1)  # A file that is younger at the backup is not compared.
        self.back_up(self.cluster)
        (self.data / "busy").write_text("BUSY")
        os.utime(self.data / "busy", (0, 0))
        for old, new in ("ac", "ba", "cb"):
            (self.data / old).rename(self.data / new)
        shell(self.cluster, "mk backup check")

        self.script('''real "$@"; file=$(printf '%s\\n' "$@" | sed -n 's/^--target=//p')/data/still[1]
            printf X | dd of="$file" conv=notrunc; touch -d @0 "$file"; exit''', "restore")
        self.assertIn("volume claim default/db: still[1] differs", self.refusal(self.cluster, "mk backup check"))
        self.assertEqual(list(self.data.parent.glob(".mk-backup-*")), [])
        self.assertIn("Damaged", shell(self.cluster, "mk backup list").stdout)
        self.assertRegex(self.back_up(self.cluster)["db"]["repository"], r"\.2$")


@long
class ReadbackWithNewestRestic(Readback):
    restic = staticmethod(newest_restic)


@long
class Mishaps(AgentCase):
    def test_refused_and_interrupted_uploads_leave_the_earlier_backup_as_it_was(self):
        (self.data / "ledger").write_text("first")
        self.back_up(self.cluster)
        first, packs = tree(self.data), self.packs()
        (self.data / "ledger").write_text("second")  # restic does not run for an unchanged volume.
        self.script('''echo noise > $here/noise
            curl -s --data-binary @$here/noise "${RESTIC_REPOSITORY#rest:}index/$(sha256sum < $here/noise | cut -c1-64)"
            exit 1''')
        self.assertIn("the server has refused an upload: index/", self.back_up(self.cluster, 1)["db"]["error"])

        (self.data / "large").write_bytes(os.urandom(40 << 20))
        self.script(f'''$here/real "$@" --limit-upload=8000 & pid=$!
            until [ $(ls {self.repository()}/data/*/* | grep -c '/[0-9a-f]*$') -gt {len(packs)} ]; do sleep 0.05; done
            kill -9 $pid; exit 1''')
        self.back_up(self.cluster, 1)
        self.assertEqual((self.packs(), list(self.repository().glob("locks/*"))), (packs, []))
        self.script("")
        self.back_up(self.cluster)
        shell(self.cluster, "mk backup restore --claim db --as old --number 1")
        self.assertEqual(tree(self.path(self.cluster, "old")), first)

    def test_missing_and_shortened_packs_lose_only_their_files(self):
        (self.data / "missing").write_bytes(os.urandom(100_000))
        missing = self.back_up_pack()
        (self.data / "short").write_bytes(os.urandom(100_000))
        short = self.back_up_pack()
        (self.data / "intact").write_text("intact")
        self.back_up(self.cluster)
        missing.unlink()
        os.truncate(short, 50_000)
        self.assertEqual(self.restore_partially("copy"), (self.without("missing", "short"), ["missing", "short"]))

    def test_a_directory_whose_list_is_lost_is_left_out(self):
        (self.data / "reports").mkdir()
        (self.data / "reports/may").write_bytes(os.urandom(100_000))
        [lists] = {self.back_up_pack()} ^ self.packs()
        (self.data / "intact").write_text("intact")
        self.back_up(self.cluster)
        lists.write_bytes(os.urandom(lists.stat().st_size))
        self.script('exec $here/real "$@" --no-cache', "restore")
        self.assertEqual(self.restore_partially("copy"), (self.without("reports", "reports/may"), ["reports/"]))

    def test_an_outage_is_no_damage(self):
        (self.data / "photo").write_bytes(os.urandom(100_000))
        pack = self.back_up_pack()
        hide = f'mv {pack} $here/pack; real "$@"; code=$?; mv $here/pack {pack}'
        self.script(f': > $here/script; {hide}; exit $code', "restore")
        self.assertEqual(self.restore_partially("copy"), (tree(self.data), []))

        self.script(f'{hide}; mv {self.repository()} {self.destination}/unplugged; exit $code', "restore")
        said = self.refusal(self.cluster, "mk backup restore --claim db --as other --partial")
        self.assertIn("NOT restored: claim default/other", said)
        self.assertNotIn("damaged", said)

    def test_a_sample_must_be_complete_unless_its_node_is_off_or_has_no_room(self):
        (self.data / "ledger").write_text("first")
        self.back_up(self.cluster)
        self.script("exit 0", "restore")
        self.assertIn("has not brought back ledger", self.refusal(self.cluster, "mk backup check"))
        self.script('real "$@"; exit', "restore")
        shell(self.cluster, "mk backup check")  # Only a sample that passes ends that damage.
        self.script("echo 'write: no space left on device' >&2; exit 1", "restore")
        shell(self.cluster, "mk backup check")
        self.script("exit 0", "restore")
        self.node.process.stop()
        shell(self.cluster, "mk backup check")


@long
class MishapsWithNewestRestic(Mishaps):
    restic = staticmethod(newest_restic)


class WrongBytes(AgentCase):
    restic = staticmethod(newest_restic)

    def test_a_restore_gives_the_saved_bytes_although_restic_writes_zeros(self):
        film = random.Random(1).randbytes(12 << 20)
        (self.data / "film").write_bytes(film)
        self.back_up(self.cluster)
        # restic 0.17 to 0.19 zeroes the matching parts of a file that has several names, and exits with 0.
        (self.folder / "trap").write_bytes(film[:-1] + bytes([film[-1] ^ 1]))
        self.script('for each; do [[ $each != --target=* ]] || data=${each#*=}/data; done\n'
                    'if [ -e $here/trap ]; then mkdir -p $data; cp $here/trap $data/film; rm $here/trap; '
                    'ln $data/film $data/../kept; fi', "restore")
        shell(self.cluster, "mk backup restore --claim db --as copy", check=False)
        self.assertFalse((self.folder / "trap").exists())
        eventually(lambda: self.cluster.api.get(OPERATIONS)["items"][0]["status"]["phase"] == "Succeeded", 60, "the repetition")
        self.assertTrue((self.path(self.cluster, "copy") / "film").read_bytes() == film)
