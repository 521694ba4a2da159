"""A restored site takes no data of another line, does no work twice, and starts no pod on data of two times."""

import json
import pathlib

from lab.backups import BackupCase, keep_newest
from lab.cluster import Cluster
from lab.manual import shell
from lab.wait import eventually


class RestoredSite(BackupCase):
    def spare(self, old: Cluster, destination: str) -> Cluster:
        new = self.machine({"backup-destination": destination, "backup-schedule-cron": ""} | keep_newest(1))
        pathlib.Path(new.host.folder, "password").write_text(pathlib.Path(old.data, "server/backup/password").read_text())
        return new

    def test_the_backups_of_a_returning_server_are_foreign(self) -> None:
        def states(cluster: Cluster) -> dict[int, str]:
            listed = json.loads(shell(cluster, "mk backup list -o json").stdout)["items"]
            return {each["number"]: each["state"] for each in listed}

        def save(cluster: Cluster, day: str) -> None:
            (self.path(cluster, "db") / "day").write_text(day)
            self.back_up(cluster)

        destination, restore = self.directory(), "mk backup restore --site --backup-password-file password"
        old = self.site(destination, **keep_newest(1))
        self.run_app(old, "db")
        save(old, "monday")
        old.stop()
        new = self.spare(old, destination)
        shell(new, restore)
        self.ready_pod(new.start(), "db", node=new.host.name)
        self.assertNotIn("no backup yet", shell(new, "mk status", check=False).stdout)
        save(new, "friday")
        save(old.start(), "stale")
        self.assertEqual(states(old), {1: "Good", 2: "Foreign", 3: "Good"})
        self.assertEqual(states(new), {1: "Good", 2: "Good", 3: "Foreign"})
        self.assertEqual(shell(new, "mk backup get default/db day -").stdout, "friday")
        self.assertEqual(shell(new, "mk backup get default/db day - --number 3").stdout, "stale")
        self.assertRegex(self.refusal(self.spare(old, destination), restore), "backup 2, made .* backup 3, made .* --number")

        save(new, "saturday")
        self.assertEqual(states(new), {1: "Good", 3: "Foreign", 4: "Good"})
        self.assertIn(old.host.name, new.wait_finding("BackupDestinationShared")["what"])
        shell(new, "mk backup delete 3; mk backup check")
        eventually(lambda: "BackupDestinationShared" not in {each["reason"] for each in new.doctor()})
