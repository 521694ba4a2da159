"""Backups of a whole site with the real restic, and the commands of docs/backup.md and docs/recovery.md."""

import json
import os
import pathlib
import shutil
import stat
import urllib.parse

from lab import fixture
from lab.backups import (CLAIMS, OPERATIONS, VOLUMES, BackupCase, fill_with_odd_files, keep_newest, newest_restic,
                         outside_trash, shell_with_service, tree)
from lab.client import Client, Credentials
from lab.cluster import tail
from lab.fixture import long, pod
from lab.manual import DOCS, section_blocks, shell
from lab.seaweed import ACCESS_KEY, BUCKET, HTTPS_PORT, SECRET_KEY, Seaweed
from lab.servers import MAPS
from lab.sftp import SftpServer
from lab.wait import eventually


def reasons(cluster):
    return {each["reason"] for each in cluster.doctor()}


def wait_restored(cluster):
    def states():
        listed = json.loads(shell(cluster, "mk volume list -o json").stdout)["items"]
        assert {each["state"] for each in listed} == {"Bound"}, (listed, cluster.doctor())
        return listed
    return eventually(states, 90, "the restored volumes")


class LostSite(BackupCase):
    def test_a_new_machine_gets_the_whole_site_from_the_destination_and_the_password(self):
        destination = self.directory()
        old = self.site(destination, tls_san=["shop.example"])
        agent = self.agent(old)
        self.run_app(old, "own", claims=["own", "cache"])
        self.run_app(old, "far", agent.host.name)
        old.mk_kubectl("annotate", "pvc", "cache", "mk.io/backup=false")
        old.api.create(MAPS, {"metadata": {"name": "kept"}})
        pathlib.Path(old.host.folder, "policy.yaml").write_text("beside the settings")
        for claim in ("own", "far", "cache"):
            fill_with_odd_files(self.path(old, claim))
        wanted = {claim: tree(self.path(old, claim)) for claim in ("own", "far")}
        self.assertEqual(set(self.back_up(old)), {"own", "far", old.host.name, agent.host.name})
        old.wait_finding("BackupPasswordNotSaved")
        password = shell(old, "mk backup password").stdout
        self.assertNotIn(password.strip(), tail(old.log, 1000) + tail(agent.log, 1000))
        for directory in (f"{old.data}/server/backup", f"{agent.data}/agent/backup", f"{destination}/site"):
            self.assertEqual(stat.S_IMODE(os.stat(directory).st_mode), 0o700)

        # The agent's last backup stays in those that are made while it is off.
        agent.host.end()
        self.assertIn("snapshot", self.back_up(old, 1)["far"])
        self.assertIn("its newest is from", old.wait_finding("VolumeBackupFailed", "default/far")["what"])
        old.host.end()
        for machine in (old, agent):
            shutil.rmtree(machine.data)

        new = self.machine({}).with_clock()
        pathlib.Path(new.host.folder, "password").write_text("wrong")
        restore = section_blocks("recovery.md", "Restoring a site from a backup")[0]
        for script, role, why in ((restore, "server", "another password"), (restore, "agent", "the service of a server"),
                                  ("export MK_DATA_DIR=other\n" + restore, "server", "the service's --data-dir")):
            refused, calls = shell_with_service(new, script, destination, role, check=False)
            self.assertIn(why, refused.stderr)
            self.assertEqual((refused.returncode != 0, calls), (True, []))
        pathlib.Path(new.host.folder, "password").write_bytes(password.replace("\n", "\r\n").encode("utf-16"))
        restored, calls = shell_with_service(new, restore, destination)
        self.assertIn("warning: volume claim default/far", restored.stdout)
        self.assertEqual(calls, ["enable mk", "restart mk"])
        new.start().api.get(MAPS + "/kept")
        self.assertEqual(pathlib.Path(new.host.folder, "policy.yaml").read_text(), "beside the settings")
        self.assertIn("shop.example", pathlib.Path(new.host.folder, "config.yaml.d/restored-1.yaml").read_text())

        # Silence does not show that the agent is lost.
        self.ready_pod(new, "own", node=new.host.name)
        said = new.wait_finding("RestoreWaiting", "default/far")["what"]
        self.assertEqual(self.volume(new, "far")["metadata"]["labels"]["mk.io/local-path-node"], agent.host.name)
        shell(new, said.split("`")[-2])
        new.clock.hurry(lambda: self.volume(new, "far")["metadata"]["labels"]["mk.io/local-path-node"] == new.host.name)
        new.clock.hurry(lambda: all(each["spec"].get("nodeName") != agent.host.name for each in new.pods("default")))
        self.assertEqual({each["node"] for each in wait_restored(new)}, {new.host.name})
        self.ready_pod(new, "far", node=new.host.name)
        self.assertEqual({claim: tree(self.path(new, claim)) for claim in wanted}, wanted)
        self.assertLess((self.path(new, "own") / "sparse").stat().st_blocks * 512, 1 << 20)
        self.assertEqual(os.listdir(self.path(new, "cache")), [])
        eventually(lambda: len(outside_trash(f"{new.data}/storage")) == 3)
        self.back_up(new)
        self.assertEqual(self.numbers(new), [1, 2, 3])
        eventually(lambda: self.assertEqual(new.doctor(), []) or True)


@long
class LostSiteWithNewestRestic(LostSite):
    restic = staticmethod(newest_restic)


@long
class LostMachine(BackupCase):
    def test_a_new_machine_shows_the_entries_of_the_guestbook(self):
        def entries(cluster, path, *words):
            return cluster.host.run("curl", "-sfL", "--noproxy", "*", *words, f"http://{cluster.host.at(30080)}/{path}").stdout
        destination = self.directory()
        old = self.site(destination)
        shell(old, f"cd {DOCS.parent}; kubectl apply -f examples/guestbook; kubectl apply -f examples/guestbook/persistent; "
                   "kubectl rollout status deployment/redis")
        eventually(lambda: entries(old, "cgi-bin/add", "-d", "entry=before+the+fire"), 60)
        self.back_up(old)
        password = shell(old, "mk backup password").stdout
        old.host.end()
        shutil.rmtree(old.data)
        new = self.machine({})
        pathlib.Path(new.host.folder, "password").write_text(password)
        shell_with_service(new, section_blocks("recovery.md", "Restoring a site from a backup")[0], destination)
        new.start()
        eventually(lambda: "before the fire" in entries(new, "cgi-bin/entries"), 60)

    def test_a_webhook_without_pods_delays_a_restore_and_a_second_writer_is_reported(self):
        destination = self.directory()
        old = self.site(destination)
        self.run_app(old, "own")
        (self.path(old, "own") / "file").write_text("kept")
        hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
        old.api.create(hooks, {"metadata": {"name": "policy"}, "webhooks": [{
            "name": "policy.shop.example", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "clientConfig": {"service": {"namespace": "default", "name": "policy"}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"],
                       "resources": ["persistentvolumes"]}]}]})
        self.back_up(old)
        old.stop()
        new = self.machine({})
        shutil.copy(f"{old.data}/server/backup/password", new.host.folder)
        shell_with_service(new, section_blocks("recovery.md", "Restoring a site from a backup")[0], destination)
        self.assertIn("policy.shop.example", new.start().wait_finding("RestoreWaiting", "machine")["what"])
        new.api.delete(hooks + "/policy")
        self.ready_pod(new, "own", node=new.host.name)
        self.assertEqual((self.path(new, "own") / "file").read_text(), "kept")

        self.back_up(new)
        new.host.end()
        shell(old.start(), "mk backup now", check=False)
        self.assertIn(new.host.name, old.wait_finding("BackupDestinationShared")["what"])

    def test_a_restored_server_keeps_the_newer_data_of_its_agent_and_a_node_gets_back_what_it_has_lost(self):
        cluster = self.site(self.directory())
        agent = self.agent(cluster)
        self.run_app(cluster, "far", agent.host.name)
        file = self.path(cluster, "far") / "file"
        file.write_text("old")
        self.back_up(cluster)
        file.write_text("new")
        self.assertIn("stop it first", self.refusal(cluster, "mk backup restore --site"))
        cluster.stop()
        shell(cluster, "mk backup restore --site")
        wait_restored(cluster.start())
        self.assertEqual(file.read_text(), "new")

        cluster.mk_kubectl("scale", "deployment/far", "--replicas=0")
        eventually(lambda: not cluster.pods("default", "app=far"))
        shutil.rmtree(file.parent)
        cluster.mk_kubectl("scale", "deployment/far", "--replicas=1")
        shell(cluster, cluster.wait_finding("VolumeDataMissing")["cure"])
        self.ready_pod(cluster, "far")
        self.assertEqual(file.read_text(), "old")


class Claims(BackupCase):
    restic = staticmethod(newest_restic)

    def test_a_claim_is_restored_beside_itself_in_place_and_after_its_deletion(self):
        destination = self.directory()
        cluster = self.site(destination)
        first = self.run_app(cluster, "shop")
        fill_with_odd_files(self.path(cluster, "shop"))
        wanted = tree(self.path(cluster, "shop"))
        self.back_up(cluster)
        (self.path(cluster, "shop") / "private").write_text("later")
        self.back_up(cluster)

        self.assertIn("--in-place replaces its data", self.refusal(cluster, "mk backup restore --claim default/shop"))
        self.assertIn("no such backup", self.refusal(cluster, "mk backup restore --claim shop --as copy --at 2001-01-01"))
        shell(cluster, "mk backup restore --claim default/shop --number 1 --as copy")
        self.assertEqual(tree(self.path(cluster, "copy")), wanted)
        self.assertIn("exists already", self.refusal(cluster, "mk backup restore --claim shop --as copy"))
        self.assertEqual(self.ready_pod(cluster, "shop"), first)

        bare = pod("bare", spec={"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "shop"}}]})
        cluster.api.create("/api/v1/namespaces/default/pods", bare)
        self.ready_pod(cluster, "bare")
        self.assertIn("no controller would create it again", self.refusal(cluster, "mk backup restore --claim shop --in-place"))
        cluster.mk_kubectl("delete", "pod", "bare")
        shell(cluster, "mk backup restore --claim shop --number 1 --in-place")
        second = self.ready_pod(cluster, "shop", other_than=first)
        self.assertEqual(cluster.exec("default", second, "cat", "/shop/private").stdout, "private")
        self.assertEqual(tree(self.path(cluster, "shop")), wanted)

        cluster.mk_kubectl("delete", "deployment/shop", "pvc/shop")
        shell(cluster, "mk backup restore --namespace default --at 2190-01-01")
        self.assertEqual((self.path(cluster, "shop") / "private").read_text(), "later")
        eventually(lambda: cluster.api.get(CLAIMS.format("default") + "/shop")["status"]["phase"] == "Bound")

        pathlib.Path(cluster.host.folder, "password").write_text(shell(cluster, "mk backup password").stdout)
        shell(cluster, section_blocks("backup.md", "Reading a backup without mk")[0], DESTINATION=destination,
              NAME=os.listdir(destination + "/volumes")[0])
        self.assertEqual(pathlib.Path(cluster.host.folder, "restored/data/private").read_text(), "later")

    @long
    def test_a_failed_restore_in_place_keeps_the_data_and_the_pod(self):
        destination = self.directory()
        cluster = self.site(destination)
        first = self.run_app(cluster, "shop")
        file = self.path(cluster, "shop") / "file"
        file.write_text("old")
        self.back_up(cluster)
        file.write_text("new")
        for index in pathlib.Path(destination).glob("volumes/*/index/*"):
            index.unlink()
        self.assertIn("NOT restored", self.refusal(cluster, "mk backup restore --claim shop --in-place"))
        self.assertEqual((file.read_text(), self.ready_pod(cluster, "shop")), ("new", first))
        self.assertNotIn("mk.io/restore", self.volume(cluster, "shop")["metadata"]["annotations"])

    @long
    def test_an_old_snapshot_does_not_repeat_a_restore_in_place(self):
        cluster = self.site(self.directory())
        # The pod ignores SIGTERM, so the restore waits for it.
        self.run_app(cluster, "shop", command=["sh", "-c", "trap '' TERM; sleep 9999"],
                     spec={"terminationGracePeriodSeconds": 600})
        file = self.path(cluster, "shop") / "file"
        file.write_text("old")
        self.back_up(cluster)
        cluster.host.start(cluster.host.folder + "/restore.log", cluster.mk, "backup", "restore", "--claim", "shop", "--in-place",
                           "--data-dir", cluster.data)
        eventually(lambda: [each["status"]["phase"] for each in cluster.api.get(OPERATIONS)["items"]] == ["Stopping"], 60)
        snapshot = shell(cluster, "mk snapshot save").stdout.split()[1]
        cluster.stop()
        file.write_text("new")
        shell(cluster, f"mk snapshot restore {snapshot}")
        wait_restored(cluster.start())
        self.assertEqual(file.read_text(), "new")

    @long
    def test_a_local_volume_opts_in_and_another_kind_is_reported(self):
        cluster = self.site(self.directory())
        path = pathlib.Path(cluster.data, "disk/photos")
        path.mkdir(parents=True)
        (path / "file").write_text("photo")
        common = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": ""}
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [cluster.host.name]}]}
        sources = {"photos": {"local": {"path": str(path)}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
                   "share": {"nfs": {"server": "nas.example", "path": "/"}}}
        for name, source in sources.items():
            cluster.api.create(VOLUMES, {"metadata": {"name": name, "labels": {"mk.io/backup-node": cluster.host.name}},
                                         "spec": common | source})
            cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": name}, "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "",
                "volumeName": name}})
            eventually(lambda: cluster.api.get(f"{VOLUMES}/{name}")["status"]["phase"] == "Bound")
        self.assertIn("needs the annotation mk.io/backup=true", self.back_up(cluster, 1)["share"]["error"])
        (path / "file").unlink()
        self.assertIn("missing or empty", self.back_up(cluster, 1)["photos"]["error"])
        shell(cluster, f"mk backup restore --node {cluster.host.name}")
        self.assertEqual((path / "file").read_text(), "photo")


class Access(BackupCase):
    def test_only_a_server_starts_a_job_and_only_its_restic_reaches_the_relay(self):
        cluster = self.site(self.directory(), backup_bandwidth=1)
        agent = self.agent(cluster)
        membership = json.loads(pathlib.Path(agent.data, "agent/membership.json").read_text())
        node = Credentials(cluster.credentials().ca, membership["clientCertificate"], membership["clientKey"])
        upgrade = {"Connection": "Upgrade", "Upgrade": "mk-volumes.1"}
        for credentials, status in ((node, 403), (node.nobody(), 401)):
            kubelet = Client(cluster.host.address, 10250, credentials)
            self.assertEqual(kubelet.request("POST", "/mk-volumes", headers=upgrade).status, status)
            self.assertIn(cluster.client(credentials).request("POST", "/mk/v1/backup/operation", {}).status, (status, 403))
        self.assertEqual(Client(cluster.host.address, 10250, cluster.credentials()).request("GET", "/mk-volumes").status, 404)

        # The bandwidth limit keeps the agent's job running.
        cluster.host.start(cluster.host.folder + "/now.log", cluster.mk, "backup", "now", "--data-dir", cluster.data)
        command = eventually(lambda: agent.host.run("pgrep", "-af", "restic.* backup ").stdout, 60)
        environment = agent.host.run("cat", f"/proc/{command.split()[0]}/environ").stdout.split("\0")
        variables = dict(each.split("=", 1) for each in environment if each.startswith("RESTIC_"))
        url = urllib.parse.urlsplit(variables["RESTIC_REPOSITORY"].removeprefix("rest:"))
        self.assertNotIn(shell(cluster, "mk backup password").stdout.strip(), "".join(environment))
        for secret in (url.password, variables["RESTIC_PASSWORD"]):
            self.assertNotIn(secret, command)

        def status(path, password):
            return agent.host.run("curl", "-so", "/dev/null", "-w", "%{http_code}", "--noproxy", "*", "-u", f"mk:{password}",
                                  f"http://127.0.0.1:{url.port}{path}").stdout
        self.assertEqual([status(url.path + "config", url.password), status(url.path + "config", "guess"),
                          status("/site/config", url.password)], ["200", "401", "403"])


class Destinations(BackupCase):
    def test_an_unmounted_a_full_and_a_damaged_disk_are_reported_and_retention_prunes(self):
        destination = self.directory()
        os.unlink(destination + "/.mk-backup")
        cluster = self.machine({"backup-destination": destination, "backup-schedule-cron": ""} | keep_newest(2))
        cluster.agent = False
        cluster.start()
        self.assertIn("probably not mounted", self.refusal(cluster, "mk backup now"))
        self.assertEqual(os.listdir(destination), [])
        self.assertIn("probably not mounted", cluster.wait_finding("BackupFailed")["what"])
        self.assertIn("mk_backup_failing 1", cluster.api.request("GET", "/metrics").text)
        cluster.host.run("mount", "-t", "tmpfs", "-o", "size=32m", "disk", destination)
        self.assertIn("is full", self.refusal(cluster, "mk backup now"))
        cluster.host.run("mount", "-o", "remount,size=256m", destination)
        for _ in range(3):
            self.back_up(cluster)
        self.assertEqual(self.numbers(cluster), [2, 3])
        self.assertNotIn("BackupFailed", reasons(cluster))
        shell(cluster, "mk backup delete 2; mk backup check")
        self.assertEqual(self.numbers(cluster), [3])
        expired, deleted = (line for line in pathlib.Path(cluster.log).read_text().splitlines() if "deleting a backup" in line)
        self.assertRegex(expired, 'number="1" .*no retention setting keeps it')
        self.assertRegex(deleted, 'number="2" .*mk backup delete')

        cluster.host.run("sh", "-c", 'for pack in "$0"/site/data/*/*; do printf XXXX | dd of="$pack" conv=notrunc; done',
                         destination)
        self.assertIn("repository site", self.refusal(cluster, "mk backup check"))
        cluster.stop()
        cluster.start().wait_finding("BackupCheckFailed")

    def test_the_schedule_makes_and_checks_a_backup_and_a_new_cluster_adds_none_to_it(self):
        destination = self.directory()
        secret = pathlib.Path(destination, "password")
        secret.write_text("chosen\n")
        cluster = self.machine({"backup-destination": destination, "backup-password-file": str(secret)}).with_clock()
        cluster.agent = False
        cluster.start().clock.advance(150)
        status = pathlib.Path(cluster.data, "server/backup/status.json")
        eventually(lambda: json.loads(status.read_text())["checks"] == 1, 60, "the first backup and its check")
        cluster.stop()
        shutil.rmtree(cluster.data)
        pathlib.Path(cluster.kubeconfig + ".local").unlink()
        self.assertIn("another cluster", self.refusal(cluster.start(), "mk backup now"))
        self.assertIn("another cluster", self.refusal(cluster, "mk backup delete 1"))
        self.assertEqual(self.numbers(cluster), [1])


@long
class RemoteDestinations(BackupCase):
    def round_trip(self, cluster):
        agent = self.agent(cluster)
        for name, node in (("own", None), ("far", agent.host.name)):
            self.run_app(cluster, name, node)
            fill_with_odd_files(self.path(cluster, name))
            (self.path(cluster, name) / "large").write_bytes(os.urandom(20 << 20))
        self.back_up(cluster)
        self.assertLess(self.back_up(cluster)["far"].get("addedBytes", 0), 1 << 20)
        shell(cluster, "mk backup check; mk backup restore --namespace default --to-namespace copy")
        for name in ("own", "far"):
            self.assertTrue(tree(self.path(cluster, name, "copy")) == tree(self.path(cluster, name)), name)
        self.assertEqual(self.numbers(cluster), [2])

    def test_s3(self):
        store = Seaweed(fixture.lab, self.addCleanup)
        self.round_trip(self.site(f"s3://{BUCKET}/shop", s3_endpoint=store.host.at(HTTPS_PORT), s3_access_key=ACCESS_KEY,
                                  s3_secret_key=SECRET_KEY, s3_endpoint_ca=str(store.certificate), **keep_newest(1)))

    def test_sftp(self):
        nas = fixture.lab.host("nas")
        self.addCleanup(nas.end)
        server = SftpServer(nas)
        cluster = self.site(server.url + "/my backups", backup_ssh_config=server.ssh_config, **keep_newest(1))
        self.round_trip(cluster)
        self.assertLessEqual(server.logins(), 4)
        self.assertEqual(cluster.host.run("stat", "-c", "%a %U", "/run/mk/ssh").stdout, "700 root\n")


@long
class RemoteDestinationsWithNewestRestic(RemoteDestinations):
    restic = staticmethod(newest_restic)
