"""`mk volume move`, without a backup destination."""

import json
import mmap
import os
import pathlib
import random
import time

from lab.backups import VOLUMES, BackupCase, fill_with_odd_files, newest_restic, outside_trash, tree
from lab.fixture import long
from lab.manual import shell
from lab.wait import eventually
from test_skipped_release import distant_release

APPENDS = ["sh", "-c", "trap exit TERM; i=$(tail -n 1 /app/log); while :; do i=$((i+1)); echo $i >> /app/log; sleep 0.05; done"]


class Move(BackupCase):
    restic = staticmethod(newest_restic)

    def setUp(self):
        self.cluster = self.site(None)
        self.other = self.agent(self.cluster)
        self.run_app(self.cluster, "app", command=APPENDS)
        self.source = self.path(self.cluster, "app")
        (self.source / "odd").mkdir()
        fill_with_odd_files(self.source / "odd")
        self.wanted = tree(self.source / "odd")

    def check_on(self, machine, written):
        self.ready_pod(self.cluster, "app", node=machine.host.name)
        path = self.path(self.cluster, "app")
        self.assertEqual(outside_trash(f"{machine.data}/storage"), [path.name])
        self.assertEqual(tree(path / "odd"), self.wanted)
        numbers = [int(line) for line in (path / "log").read_text().split("\n")[:-1]]
        self.assertEqual(numbers, list(range(1, len(numbers) + 1)))
        self.assertGreaterEqual(len(numbers), written)
        self.assertEqual(os.listdir(f"{self.cluster.data}/server/backup/moves"), [])

    def test_the_pod_follows_its_data_and_the_source_is_deleted(self):
        cluster, node = self.cluster, self.other.host.name
        self.assertIn("backups are off", self.refusal(cluster, "mk backup now"))
        self.assertIn("already", self.refusal(cluster, f"mk volume move app {cluster.host.name}"))
        taken = pathlib.Path(self.other.data, "storage", self.source.name)
        taken.mkdir(parents=True)
        self.assertIn("stays where it was", self.refusal(cluster, f"mk volume move app {node}"))
        taken.rmdir()
        with open(self.source / "log", encoding="ascii") as log:  # it stays readable after its deletion
            shell(cluster, f"mk volume move default/app {node}")
            self.assertNotIn("local-path-leftovers", str(cluster.api.get("/api/v1/nodes")))
            self.check_on(self.other, len(log.readlines()))
        self.assertFalse(self.source.exists())
        listed = json.loads(shell(cluster, "mk volume list -o json").stdout)["items"]
        self.assertEqual([(each["claim"], each["node"], each["state"]) for each in listed], [("default/app", node, "Bound")])
        files = int(shell(cluster, f"du -sB1 {self.path(cluster, 'app')}").stdout.split()[0])
        used = eventually(lambda: json.loads(shell(cluster, "mk volume list -o json").stdout)["items"][0]["usedBytes"])
        self.assertAlmostEqual(used, files, delta=1e6)
        eventually(lambda: self.assertEqual(cluster.doctor(), []) or True)

    @long
    def test_a_move_and_its_command_continue_after_the_server_is_killed(self):
        cluster = self.cluster
        output = pathlib.Path(cluster.host.folder, "move.log")
        command = cluster.host.start(str(output), cluster.mk, "volume", "move", "app", self.other.host.name,
                                     "--data-dir", cluster.data)
        with open(self.source / "log", encoding="ascii") as log:
            eventually(lambda: "mk.io/restore" in self.volume(cluster, "app")["metadata"]["annotations"], 120)
            cluster.kill()
            cluster.start()
            self.assertEqual(command.wait(240), 0, output.read_text())
            self.assertIn(f"claim default/app is now on node {self.other.host.name}", output.read_text())
            self.assertEqual(os.listdir(f"{cluster.data}/server/backup/moves"), [])
            self.check_on(self.other, len(log.readlines()))


class MoveKeepsData(BackupCase):
    restic = staticmethod(newest_restic)

    def setUp(self):
        self.cluster = self.site(None)
        self.other = self.agent(self.cluster)
        self.move = f"mk volume move app {self.other.host.name}"

    def test_changes_that_keep_the_size_and_the_time_arrive(self):
        # Only the first write to a mapped page sets the file's times, until the page is flushed, which tmpfs never does.
        cluster = self.cluster
        cluster.host.run("mount", "--mkdir", "-t", "tmpfs", "storage", f"{cluster.data}/storage")
        self.run_app(cluster, "app", spec={"terminationGracePeriodSeconds": 600}, command=[
            "sh", "-c", "trap 'until [ -e /app/go ]; do sleep 0.1; done; exit' TERM; sleep 9999 & wait"])
        source = pathlib.Path(f"/proc/{cluster.host.first_pid}/root{self.path(cluster, 'app')}")

        def write(name, text):
            (source / name).write_text(text)
            os.utime(source / name, (0, 0))

        for name in ("tags", "mapped"):
            write(name, "old")
        # restic 0.17 to 0.19 zeroes the unchanged parts of a file that has several names.
        film = random.Random(1).randbytes(12 << 20)
        (source / "film").write_bytes(film)
        os.link(source / "film", source / "a link")
        with open(source / "mapped", "r+b") as file, mmap.mmap(file.fileno(), 0) as page:
            page[:] = b"old"
            time.sleep(2.1)  # the first pass alters the time of a file that has changed in the last two seconds
            move = cluster.host.start(cluster.host.folder + "/move.log", cluster.mk, *self.move.split()[1:],
                                      "--data-dir", cluster.data)
            eventually(lambda: "mk.io/restore" in self.volume(cluster, "app")["metadata"]["annotations"], 120)
            page[:] = b"new"
        write("tags", "new")
        with open(source / "film", "ab") as file:
            file.write(b"credits")
        write("go", "")
        self.assertEqual(move.wait(300), 0)
        self.assertEqual([(self.path(cluster, "app") / name).read_text() for name in ("tags", "mapped")], ["new", "new"])
        self.assertTrue((self.path(cluster, "app") / "film").read_bytes() == film + b"credits")
        self.assertTrue((self.path(cluster, "app") / "film").samefile(self.path(cluster, "app") / "a link"))
        # The source in the trash gives way first, but only while the volume has its data. A start looks at that again.
        better = pathlib.Path(cluster.data, "agent/trash/better-copies")
        cluster.stop()
        cluster.start()
        eventually(lambda: better.read_text(), 30, "the confirmation of the better copy")
        self.other.host.end()
        cluster.mk_kubectl("annotate", "--overwrite", "pv", self.volume(cluster, "app")["metadata"]["name"],
                           "mk.io/local-path-data=missing")
        eventually(lambda: "mk.io/former-node" not in self.volume(cluster, "app")["metadata"]["annotations"], 30, "no mark")
        cluster.stop()
        cluster.start()
        eventually(lambda: better.read_text() == "", 30, "the end of that confirmation")

    def test_what_a_cancelled_restore_has_left_is_not_taken_for_the_last_copy(self):
        cluster = self.cluster
        self.run_app(cluster, "app")
        (self.path(cluster, "app") / "file").write_text("kept")
        annotate = ("annotate", "pv", self.volume(cluster, "app")["metadata"]["name"],
                    'mk.io/restore-from={"repository": "volumes/app"}')
        cluster.mk_kubectl(*annotate)
        shell(cluster, self.move)
        self.assertEqual((self.path(cluster, "app") / "file").read_text(), "kept")

        # A move that is under way may have such a record too.
        cluster.mk_kubectl(*annotate, "mk.io/restore=move", f"mk.io/move-from={self.other.host.name}",
                           f"mk.io/move-to={cluster.host.name}")
        shell(cluster, f"mk volume move app {cluster.host.name}")
        self.assertEqual((self.path(cluster, "app") / "file").read_text(), "kept")

    def test_no_volume_moves_to_a_node_that_has_skipped_a_release(self):
        self.run_app(self.cluster, "app")
        distant, self.other.mk = distant_release(self.cluster)
        self.other.process.stop()
        self.other.start()
        self.cluster.wait_finding("ReleaseSkipped", self.other.host.name)
        self.assertIn(distant, self.refusal(self.cluster, self.move + " --skip-checks"))

    def test_the_source_stays_while_the_new_node_lacks_the_directory(self):
        cluster, node = self.cluster, self.other.host.name
        self.run_app(cluster, "app")
        source, volume = self.path(cluster, "app"), VOLUMES + "/" + self.volume(cluster, "app")["metadata"]["name"]
        cluster.api.patch("merge", volume, {"metadata": {"annotations": {
            "mk.io/restore": "move", "mk.io/move-from": cluster.host.name, "mk.io/move-to": node}}})
        cluster.api.patch("merge", volume, {
            "metadata": {"labels": {"mk.io/local-path-node": node}, "annotations": {"mk.io/restore": None}},
            "spec": {"local": {"path": f"{self.other.data}/storage/{source.name}"}}})
        cluster.mk_kubectl("delete", "deployment/app")
        cluster.wait_finding("VolumeDataMissing")
        self.assertIn("may have the only copy", self.refusal(cluster, self.move))
        cluster.wait_finding("MoveWaiting")
        self.assertTrue(source.exists())


@long
class MoveWithDebianRestic(Move):
    restic = staticmethod(BackupCase.restic)
