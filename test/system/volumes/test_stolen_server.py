"""After the guide's steps, nothing on a copy of the server's disk gives access, also not after a restore."""

import base64
import contextlib
import hashlib
import json
import pathlib
import re
import shutil
import ssl
import textwrap

from lab.backups import BackupCase
from lab.client import Credentials
from lab.manual import section_blocks, shell
from lab.wait import eventually

SECRETS = "/api/v1/namespaces/kube-system/secrets"


class Thief:
    """Has the server's whole disk, and the credentials that its owner has handed out."""

    def __init__(self, cluster, folder):
        self.disk = pathlib.Path(shutil.copytree(f"{cluster.data}/server", f"{folder}/disk", symlinks=True))
        self.password = (self.disk / "backup/password").read_text().strip()
        self.admin = cluster.credentials()
        self.tokens = {
            "kubeconfig": re.search(r"token: *\"?([\w.-]+)", shell(cluster, "mk kubeconfig").stdout)[1],
            "bootstrap token": shell(cluster, "mk token create --ttl 0").stdout.strip().rpartition(":")[2],
            "service account": shell(cluster, "kubectl create token default").stdout.strip()}

    def access(self, cluster):
        """The names of the credentials that the cluster accepts. Its CA's certificate is public."""
        ca = cluster.credentials().ca
        cluster.api.get("/api")  # A TLS error below is therefore a refusal of the certificate.
        tried = {name: Credentials(ca, token=token) for name, token in self.tokens.items()}
        tried["admin"] = Credentials(ca, self.admin.certificate, self.admin.key)
        out = set()
        for name, credentials in tried.items():
            with contextlib.closing(cluster.client(credentials)) as client, contextlib.suppress(ssl.SSLError, ConnectionError):
                if client.request("GET", "/api").status == 200:
                    out.add(name)
        for name, path in (("token", "/v1-mk/server"), ("agent-token", "/v1-mk/node")):
            with contextlib.closing(cluster.client(Credentials(ca, token=(self.disk / name).read_text().strip()))) as client:
                if client.request("POST", path, {}).status != 401:
                    out.add(name)
        return out

    def readable(self, cluster, destination):
        """The repositories that the stolen password opens."""
        out = set()
        for config in pathlib.Path(destination).glob("**/config"):
            name = str(config.parent.relative_to(destination))
            derived = hashlib.sha256(f"{self.password}/{name}".encode()).hexdigest()
            (self.disk / "tried").write_text(self.password if name.startswith("site") else derived)
            if cluster.host.run("restic", "--no-cache", "--no-lock", "-r", str(config.parent), "-p", str(self.disk / "tried"),
                                "cat", "config", check=False).returncode == 0:
                out.add(name)
        return out


class StolenServer(BackupCase):
    def restore(self, destination, password, flags=""):
        new = self.machine({})
        pathlib.Path(new.host.folder, "password").write_text(password)
        return new, f"mk backup restore --site --backup-destination {destination} --backup-password-file password {flags}"

    def test_the_steps_after_a_leak_end_all_access_and_a_restore_revives_none(self):
        destination = self.directory()
        cluster = self.site(destination)
        self.run_app(cluster, "db")
        day = self.path(cluster, "db") / "day"
        day.write_text("monday")
        thief = Thief(cluster, cluster.host.folder)
        first = self.back_up(cluster)
        self.assertEqual(shell(cluster, "mk backup password").stdout.strip(), thief.password)
        self.assertNotIn("BackupPasswordNotSaved", [each["reason"] for each in cluster.doctor()])
        self.assertEqual(thief.access(cluster), {"admin", "token", "agent-token", *thief.tokens})

        rotate, show, retire = map(textwrap.dedent, section_blocks("security.md", "After a leak"))
        self.assertIn("mk backup password", shell(cluster, rotate).stdout)
        cluster.wait_finding("BackupPasswordNotSaved")
        password = shell(cluster, show).stdout
        snapshot = re.search(r"file://(\S+)", shell(cluster, retire).stdout)[1]
        cluster.wait_started()  # with the kubeconfig that the server has written
        day.write_text("tuesday")
        second = self.back_up(cluster)
        self.assertEqual(thief.access(cluster), set())
        self.assertNotIn(second["db"]["repository"], [each["repository"] for each in first.values()])
        self.assertEqual(thief.readable(cluster, destination), {"site", *(each["repository"] for each in first.values())})
        self.assertFalse(pathlib.Path(destination, "site/credentials").exists())
        shell(cluster, "mk backup restore --claim db --as before --number 1")
        self.assertEqual((self.path(cluster, "before") / "day").read_text(), "monday")
        cluster.stop()

        new, restore = self.restore(destination, thief.password)
        self.assertIn("not the one", self.refusal(new, f"mk snapshot restore --token-file {thief.disk}/token {snapshot}"))
        self.assertIn("not the newest", self.refusal(new, restore))
        self.assertIn("no such backup", self.refusal(new, restore + "--number 2"))
        cluster.host.end()
        pathlib.Path(new.host.folder, "password").write_text(password)
        shell(new, restore + "--number 1")
        self.assertEqual(thief.access(new.start()), set())
        self.ready_pod(new, "db", node=new.host.name)
        self.assertEqual((self.path(new, "db") / "day").read_text(), "monday")
        self.assertEqual(shell(new, "mk backup password").stdout, password)
        self.assertEqual(self.back_up(new)["db"]["repository"], second["db"]["repository"])

    def test_a_revocation_reaches_the_destination_without_a_backup(self):
        destination = self.directory()
        cluster = self.machine({"backup-destination": destination, "backup-schedule-cron": ""})
        cluster.agent = False
        cluster.start()
        eventually(lambda: cluster.api.request("GET", "/api/v1/namespaces/default/serviceaccounts/default").status == 200)
        thief = Thief(cluster, cluster.host.folder)
        self.back_up(cluster)
        record = pathlib.Path(destination, "site/credentials")
        before = record.read_text()
        name = json.loads(shell(cluster, "mk kubeconfig list -o json").stdout)["items"][0]["name"]
        shell(cluster, f"mk kubeconfig revoke {name}")
        eventually(lambda: record.read_text() != before, 30, "the revocation in the destination")

        # Neither the API, a snapshot nor the record reveals a key.
        snapshot = re.search(r"file://(\S+)", shell(cluster, "mk snapshot save").stdout)[1]
        job = cluster.api.request("POST", "/mk/v1/backup/sealed-password", {}).json["id"]
        answer = eventually(lambda: cluster.api.get("/mk/v1/backup/" + job).get("result"))
        texts = [base64.b64decode(value) for each in cluster.api.get(SECRETS)["items"] for value in each.get("data", {}).values()]
        texts += [json.dumps(answer).encode(), record.read_bytes(), pathlib.Path(snapshot).read_bytes()]
        for secret in (thief.password, (thief.disk / "token").read_text().strip(), "PRIVATE KEY", "kube-system/"):
            self.assertFalse([text[:40] for text in texts if secret.encode() in text], secret)
        self.assertEqual(record.stat().st_mode & 0o077, 0)

        cluster.host.end()
        new, restore = self.restore(destination, thief.password)
        new.agent = False
        shell(new, restore)
        self.assertEqual(thief.access(new.start()), {"admin", "token", "agent-token", *thief.tokens} - {"kubeconfig"})

        # The restored site records a rotation before its first backup, although its settings have no schedule.
        before = record.read_text()
        shell(new, "mk token rotate")
        eventually(lambda: record.read_text() != before, 30, "the rotation of the restored site")
        new.host.end()
        trial, restore = self.restore(destination, thief.password, "--backup-schedule-cron ''")
        trial.agent = False
        shell(trial, restore)
        self.assertEqual(thief.access(trial.start()), {"admin", "bootstrap token", "service account"})

        # A trial leaves the destination as it is, until its owner makes a backup.
        eventually(lambda: list(pathlib.Path(trial.data, "server/backup").glob("credentials-*")), 30, "the first look")
        shell(trial, "mk certificate rotate-ca; mk backup password")
        self.assertFalse(pathlib.Path(destination, "site.1000").exists())
        self.back_up(trial)
        self.assertTrue(pathlib.Path(destination, "site.1000/credentials").exists())

    def test_the_new_password_opens_a_disk_that_was_away_and_the_disk_catches_up(self):
        destination = self.directory()
        cluster = self.machine({"backup-destination": destination, "backup-schedule-cron": ""}).with_clock()
        cluster.agent = False
        cluster.start()
        for size in ("200m", "300m"):  # The second disk hides the first.
            cluster.host.run("mount", "-t", "tmpfs", "-o", "size=" + size, "disk", destination)
            self.back_up(cluster)
            if size == "200m":
                cluster.host.run("cp", "-a", destination, f"{cluster.host.folder}/away")
        shell(cluster, "mk certificate rotate-ca")
        password = shell(cluster, "mk backup password").stdout

        new, restore = self.restore(f"{cluster.host.folder}/away", password)
        self.assertIn("add --number 1", self.refusal(new, restore))
        self.assertIn("After a leak", shell(new, restore + "--number 1").stdout)

        def has_record():
            return cluster.host.run("test", "-e", destination + "/site.1000/credentials", check=False).returncode == 0
        cluster.clock.hurry(has_record)
        cluster.host.run("umount", destination)
        cluster.clock.hurry(has_record)
