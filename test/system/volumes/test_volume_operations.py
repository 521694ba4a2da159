"""VolumeOperations: their plans, their cancellation, and `mk volume undelete`."""

import json
import os
import pathlib
import shutil
import signal

from lab import fixture
from lab.backups import CLAIMS, OPERATIONS, VOLUMES, BackupCase, fill_with_odd_files, newest_restic, tree
from lab.client import Credentials
from lab.cluster import tail
from lab.manual import DOCS, section_blocks, shell
from lab.wait import eventually

# The pod ends only when the test has created the file `go`.
SLOW_END = {"command": ["sh", "-c", "trap 'until [ -e /data/go ]; do sleep 0.1; done; exit' TERM; sleep 9999 & wait"],
            "spec": {"terminationGracePeriodSeconds": 600}}


class DatabaseCase(BackupCase):
    """The pod `db` has its data and its log in two claims."""
    restic = staticmethod(newest_restic)
    claims = ("data", "wal")

    def write(self, day):
        for claim in self.claims:
            (self.path(self.cluster, claim) / "day").write_text(day)

    def days(self):
        return {(self.path(self.cluster, claim) / "day").read_text() for claim in self.claims}

    def operations(self):
        return self.cluster.api.get(OPERATIONS)["items"]

    def wait_phase(self, phase):
        return eventually(lambda: [each["metadata"]["name"] for each in self.operations() if each["status"]["phase"] == phase],
                          120, f"an operation that is {phase}")[0]

    def holds(self):
        return [key for each in self.cluster.api.get(VOLUMES)["items"] for key in each["metadata"]["annotations"]
                if key.startswith(("mk.io/operation", "mk.io/restore", "mk.io/move"))]


class Undelete(DatabaseCase):
    def test_the_entries_of_a_deleted_guestbook_are_served_again(self):
        def entries(path, *words):
            return cluster.host.run("curl", "-sfL", "--noproxy", "*", *words, f"http://{cluster.host.at(30080)}/{path}").stdout
        cluster = self.site(None)
        cluster.host.run("mount", "--bind", "/dev/null", "/usr/bin/restic")
        apply = (f"cd {DOCS.parent}; kubectl apply -n shop -f examples/guestbook; "
                 "kubectl apply -n shop -f examples/guestbook/persistent; kubectl rollout status -n shop deployment/redis")
        shell(cluster, "kubectl create namespace shop; " + apply)
        eventually(lambda: entries("cgi-bin/add", "-d", "entry=before+the+mistake"), 60)
        shell(cluster, "kubectl delete namespace shop; mk volume undelete --namespace shop; " + apply)
        eventually(lambda: "before the mistake" in entries("cgi-bin/entries"), 60)

    def test_claims_of_an_agent_replace_their_empty_successors_on_request(self):
        cluster = self.cluster = self.site(None)
        agent = self.agent(cluster)
        self.run_app(cluster, "db", agent.host.name, claims=self.claims)
        self.write("monday")
        fill_with_odd_files(self.path(cluster, "data"))
        wanted = tree(self.path(cluster, "data"))
        cluster.mk_kubectl("delete", "deployment/db", "pvc/data", "pvc/wal")
        self.run_app(cluster, "db", agent.host.name, claims=self.claims)
        self.assertEqual(os.listdir(self.path(cluster, "data")), [])
        self.write("new")

        self.assertIn("--in-place replaces", self.refusal(cluster, "mk volume undelete --namespace default"))
        self.assertIn("no such data", self.refusal(cluster, "mk volume undelete other/data"))
        self.assertIn("would restore claim default/wal",
                      shell(cluster, "mk volume undelete --namespace default --in-place --dry-run").stdout)
        self.assertEqual((self.operations(), self.days()), ([], {"new"}))
        shell(cluster, "mk volume undelete --namespace default --in-place")
        self.assertEqual((self.days(), tree(self.path(cluster, "data"))), ({"monday"}, wanted))
        shell(cluster, "mk volume undelete wal --as spare")
        self.assertEqual((self.path(cluster, "spare") / "day").read_text(), "new")
        self.assertIn("undeleted already", self.refusal(cluster, "mk volume undelete data --in-place"))
        [left] = json.loads(shell(cluster, "mk volume list --deleted -o json").stdout)["items"]
        self.assertIn("would be of two times", self.refusal(cluster, f"mk volume undelete --id {left['id']} --in-place"))

        membership = json.loads(pathlib.Path(agent.data, "agent/membership.json").read_text())
        node = Credentials(cluster.credentials().ca, membership["clientCertificate"], membership["clientKey"])
        cluster.mk_kubectl("create", "clusterrolebinding", "tenant", "--clusterrole=admin", "--serviceaccount=default:default")
        tenant = node.nobody().with_token(cluster.mk_kubectl("create", "token", "default").stdout.strip())
        for credentials in (node, tenant):
            for method, path in (("GET", OPERATIONS), ("POST", OPERATIONS), ("POST", "/mk/v1/backup/operation"),
                                 ("POST", "/mk/v1/backup/plan-operation"), ("DELETE", "/mk/v1/backup/id")):
                self.assertEqual(cluster.client(credentials).request(method, path, {} if method == "POST" else None).status, 403)

    def test_a_claim_that_is_deleted_without_its_disk_goes_to_no_successor(self):
        cluster = self.site(None)
        cluster.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "by-name", "annotations": {"storageclass.kubernetes.io/is-default-class": "true",
                                                            "defaultVolumeType": "local"}},
            "provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer",
            "parameters": {"pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}})
        self.run_app(cluster, "data")
        claim = cluster.api.get(CLAIMS.format("default") + "/data")["spec"] | {"volumeName": ""}
        cluster.host.run("mount", "-t", "tmpfs", "absent", f"{cluster.data}/storage")
        shell(cluster, "kubectl scale deployment/data --replicas=0; kubectl delete pvc data")
        eventually(lambda: not cluster.api.get(VOLUMES)["items"])
        cluster.host.run("umount", "--lazy", f"{cluster.data}/storage")
        cluster.api.create(CLAIMS.format("default"), {"metadata": {"name": "data"}, "spec": claim})
        cluster.mk_kubectl("scale", "deployment/data", "--replicas=1")
        eventually(lambda: "holds the data of the deleted volume" in cluster.mk_kubectl("events").stdout, 60)


class Restore(DatabaseCase):
    def test_a_restore_is_cancelled_after_ctrl_c_and_undone_after_its_end(self):
        cluster = self.cluster = self.site(self.directory())
        self.run_app(cluster, "db", claims=self.claims, **SLOW_END)
        self.write("monday")
        self.back_up(cluster)
        self.write("friday")
        restore, log = "backup restore --namespace default --in-place", cluster.host.folder + "/restore.log"
        cluster.host.start(log, "env", "--default-signal", cluster.mk, *restore.split(), "--data-dir", cluster.data)
        self.wait_phase("Stopping")
        cluster.host.run("pkill", f"-{signal.SIGINT:d}", "-f", f"{restore} --data-dir {cluster.data}")
        shell(cluster, eventually(lambda: tail(log).partition("To cancel it, run: ")[2]))
        self.assertEqual((self.days(), self.holds(), self.operations()), ({"friday"}, [], []))
        eventually(lambda: not list(self.path(cluster, "data").parent.glob(".mk-backup-*")), 30, "the removal of the downloads")

        (self.path(cluster, "data") / "go").touch()
        shell(cluster, "mk " + restore)
        self.assertEqual(self.days(), {"monday"})
        (self.path(cluster, "data") / "go").touch()
        shell(cluster, "mk volume undelete default/data --in-place")
        self.assertEqual(self.days(), {"friday"})
        self.ready_pod(cluster, "db")

    def test_a_restore_that_waits_for_its_pod_holds_up_no_other_operation(self):
        cluster = self.cluster = self.site(self.directory())
        self.run_app(cluster, "db", claims=self.claims, **SLOW_END)
        self.write("monday")
        self.back_up(cluster)
        self.write("friday")
        restore, log = "backup restore --namespace default --in-place", cluster.host.folder + "/restore.log"
        command = cluster.host.start(log, cluster.mk, *restore.split(), "--data-dir", cluster.data)
        self.wait_phase("Stopping")
        repeated = cluster.host.start(log, cluster.mk, *restore.split(), "--data-dir", cluster.data)
        shell(cluster, "mk backup restore --claim wal --as copy")
        self.assertEqual((self.path(cluster, "copy") / "day").read_text(), "monday")
        self.assertEqual(self.days(), {"friday"})
        (self.path(cluster, "data") / "go").touch()
        self.assertEqual((command.wait(120), repeated.wait(120)), (0, 0))
        self.assertEqual((self.days(), self.holds()), ({"monday"}, []))
        self.assertEqual(len(self.operations()), 2, "the repeated command has joined the first one")

    def test_a_download_never_keeps_its_disk_full(self):
        cluster = self.cluster = self.site(self.directory())
        cluster.host.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=16m", "storage", f"{cluster.data}/storage")
        pod = self.run_app(cluster, "data")
        cluster.exec("default", pod, "sh", "-c", "yes | head -c 10000000 > /data/large")
        self.back_up(cluster)
        self.assertIn("needs 10 MiB", self.refusal(cluster, "mk backup restore --claim data --in-place"))
        self.assertEqual((self.operations(), self.holds()), ([], []))
        said = self.refusal(cluster, "mk backup restore --claim data --in-place --skip-checks")
        self.assertIn("no space left", said)
        self.assertEqual(([each["status"]["phase"] for each in self.operations()], self.holds()), (["Failed"], []))
        eventually(lambda: shell(cluster, f"kubectl exec {pod} -- dd if=/dev/zero of=/data/more bs=1M count=5"))
        self.assertNotIn("error", self.back_up(cluster)["data"])

    def test_a_sparse_download_stops_at_the_reserve(self):
        cluster = self.cluster = self.site(self.directory())
        cluster.host.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=20m", "storage", f"{cluster.data}/storage")
        cluster.exec("default", self.run_app(cluster, "notes"), "sh", "-c", f"yes | head -c {2 << 20} > /notes/letters")
        cluster.mk_kubectl("delete", "deployment/notes", "pvc/notes")
        eventually(lambda: not cluster.api.get(VOLUMES)["items"])
        cluster.exec("default", self.run_app(cluster, "data"), "sh", "-c",
                     f"yes | head -c {9 << 20} > /data/large; truncate -s 12M /data/large")
        self.back_up(cluster)
        self.assertIn("mk volume purge", self.refusal(cluster, "mk backup restore --claim data --in-place"))
        self.assertIn("default/notes", shell(cluster, "mk volume list --deleted").stdout)

    def test_a_volume_that_fills_half_its_disk_has_a_way_back_that_spares_the_trash(self):
        cluster = self.cluster = self.site(self.directory())
        cluster.host.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=20m", "storage", f"{cluster.data}/storage")
        cluster.exec("default", self.run_app(cluster, "notes"), "sh", "-c", f"yes | head -c {2 << 20} > /notes/letters")
        cluster.mk_kubectl("delete", "deployment/notes", "pvc/notes")
        eventually(lambda: not cluster.api.get(VOLUMES)["items"])
        pod, restore = self.run_app(cluster, "data"), "mk backup restore --claim data --in-place"
        # The download would fit if the trash gave way.
        cluster.exec("default", pod, "sh", "-c", f"yes | head -c {9 << 20} > /data/large; echo monday > /data/day")
        self.back_up(cluster)
        cluster.exec("default", pod, "sh", "-c", "echo spoilt > /data/day")
        for command in (restore, restore + " --skip-checks"):
            self.assertRegex(self.refusal(cluster, command),
                             f"mk volume purge.* delete the files in {self.path(cluster, 'data')},")
        cluster.exec("default", pod, "rm", "/data/large", "/data/day")
        shell(cluster, f"mk backup check; {restore} --number 1")
        self.assertEqual(cluster.exec("default", self.ready_pod(cluster, "data", other_than=pod), "cat", "/data/day").stdout,
                         "monday\n")
        self.assertIn("default/notes", shell(cluster, "mk volume list --deleted").stdout)

    def test_a_plan_costs_neither_the_replaced_data_nor_the_trash(self):
        cluster = self.cluster = self.site(self.directory())
        storage, restore = f"{cluster.data}/storage", "mk backup restore --claim data --in-place"
        cluster.host.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=25m", "storage", storage)
        cluster.exec("default", self.run_app(cluster, "data"), "sh", "-c", f"yes | head -c {12 << 20} > /data/large")
        self.back_up(cluster)
        self.assertIn("a reserve of 1 MiB", self.refusal(cluster, restore))
        cluster.host.run("mount", "-o", "remount,size=30m", storage)
        shell(cluster, restore)
        self.assertIn("the 12 MiB in its trash", self.refusal(cluster, restore))
        shell(cluster, "mk volume undelete data --in-place")

        # Once the trash is empty, --skip-checks may use its reserve.
        shell(cluster, "mk volume purge default/data")
        cluster.host.run("mount", "-o", "remount,size=25m", storage)
        shell(cluster, restore + " --skip-checks")

    def test_inodes_and_eviction_thresholds_cost_no_replaced_data(self):
        cluster = self.cluster = self.machine({"backup-destination": self.directory(), "backup-schedule-cron": "",
                                               "kubelet-arg": ["eviction-hard=imagefs.available<400Mi"]})
        cluster.host.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=1g,nr_inodes=20000", "data", cluster.data)
        pod = self.run_app(cluster.start().with_node(), "data")
        cluster.exec("default", pod, "sh", "-c", "cd /data; seq 1000 | xargs touch")
        self.back_up(cluster)
        used_kib, inodes = map(int, cluster.host.run("df", "--output=used,iused", cluster.data).stdout.split()[-2:])
        for limits, cause in ((f"size={used_kib + (450 << 10)}k", "a reserve of 500 MiB"),
                              (f"size=1g,nr_inodes={inodes + 1100}", "too few inodes")):
            cluster.host.run("mount", "-o", "remount," + limits, cluster.data)
            self.assertIn(cause, self.refusal(cluster, "mk backup restore --claim data --in-place"))
        self.assertEqual(self.ready_pod(cluster, "data"), pod)

        # The staged copy of a file that changes during a backup keeps the same reserve.
        cluster.host.run("mount", "-o", f"remount,nr_inodes=20000,size={used_kib + (560 << 10)}k", cluster.data)
        cluster.exec("default", pod, "sh", "-c", "yes | head -c 50000000 > /data/large; "
                     "(for i in $(seq 3000); do touch /data/large; sleep 0.1; done) > /dev/null 2>&1 < /dev/null &")
        self.assertRegex(self.back_up(cluster, 1)["data"]["inconsistency"], "room|space")

    def test_the_newest_consistent_backup_is_chosen(self):
        cluster = self.cluster = self.site(self.directory())
        self.run_app(cluster, "db", claims=self.claims,
                     annotations={"pre.hook.backup.velero.io/command": '["grep", "monday", "/data/day"]'})
        for day, exit_code in (("monday", 0), ("torn", 1)):
            self.write(day)
            self.back_up(cluster, exit_code)
        restore = "mk backup restore --namespace default --in-place"
        self.assertIn("is not consistent (--number 2)", shell(cluster, restore).stderr)
        self.assertEqual(self.days(), {"monday"})
        self.assertIn("NOT CONSISTENT", shell(cluster, restore + " --number 2 --dry-run").stdout)
        self.assertIn("no consistent backup", self.refusal(cluster, "mk backup delete 1; " + restore))

    def test_a_successor_of_another_name_gets_a_local_volume(self):
        destination = self.directory()
        old, path = self.site(destination), pathlib.Path(destination, "photos")
        (path / "wedding").mkdir(parents=True)
        term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [old.host.name]}]}
        old.api.create(VOLUMES, {"metadata": {"name": "photos", "labels": {"mk.io/backup-node": old.host.name}}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
        old.api.create(CLAIMS.format("default"), {"metadata": {"name": "photos"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": ""}})
        old.api.create("/apis/apps/v1/namespaces/default/deployments", fixture.deployment(
            "album", 1, None, {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "photos"}}]},
            volumeMounts=[{"name": "v", "mountPath": "/v"}]))
        self.ready_pod(old, "album")
        self.back_up(old)
        new = self.machine({"backup-destination": destination})
        shutil.copy(f"{old.data}/server/backup/password", new.host.folder)
        old.host.end()
        (path / "wedding").rename(path / "foreign")
        shell(new, "mk backup restore --site --backup-password-file password")
        new.start()
        eventually(lambda: "already has a directory" in new.wait_finding("RestoreWaiting", "default/photos")["what"], 60)
        (path / "foreign").rmdir()
        self.assertEqual(new.exec("default", self.ready_pod(new, "album", node=new.host.name), "ls", "/v").stdout, "wedding\n")


class Move(DatabaseCase):
    def test_a_move_is_planned_and_takes_all_claims_of_its_pod_through_a_restart(self):
        cluster = self.cluster = self.site(None)
        agent = self.agent(cluster)
        node, storage = agent.host.name, pathlib.Path(agent.data, "storage")
        self.run_app(cluster, "db", claims=self.claims, **SLOW_END)
        self.write("monday")
        cluster.mk_kubectl("taint", "node", node, "till=yes:NoSchedule")
        image = cluster.pods("default", "app=db")[0]["spec"]["containers"][0]["image"]
        agent.host.run(cluster.mk, "images", "remove", image, "--data-dir", agent.data)
        self.assertRegex(self.refusal(cluster, f"mk volume move data {node}"), "lacks the image.*does not tolerate")
        cluster.mk_kubectl("taint", "node", node, "till-")
        cluster.api.create(VOLUMES, {"metadata": {"name": "inner"}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
            "hostPath": {"path": str(self.path(cluster, "wal") / "archive")}}})
        self.assertIn("the files of volume inner", self.refusal(cluster, f"mk volume move data {node} --skip-checks"))
        cluster.mk_kubectl("delete", "pv", "inner")
        cluster.import_images(agent.host, agent.data)
        self.assertIn("would move claim default/wal", shell(cluster, f"mk volume move data {node} --dry-run").stdout)
        self.assertEqual((self.operations(), self.holds()), ([], []))

        create, wait = section_blocks("reference/storage.md", "Creating an operation")
        shell(cluster, create, NODE=node)
        self.wait_phase("Stopping")
        self.assertIn("immutable", self.refusal(
            cluster, """kubectl patch volumeoperation move-data --type merge -p '{"spec": {"claim": "wal"}}'"""))
        cluster.kill()
        self.cluster.start()
        self.write("friday")
        (self.path(cluster, "data") / "go").touch()
        shell(cluster, wait)
        self.ready_pod(cluster, "db", node=node)
        self.assertEqual((self.days(), self.holds(), self.path(cluster, "wal").parent), ({"friday"}, [], storage))
        shell(cluster, f"mk volume move wal {node}")
        deleted = json.loads(shell(cluster, "mk volume list --deleted -o json").stdout)["items"]
        self.assertEqual([each["reason"] for each in deleted], ["Moved", "Moved"])

        shell(cluster, "kubectl delete volumeoperation move-data\n" + create, NODE="absent")
        shell(cluster, "kubectl wait --for=condition=Failed volumeoperation/move-data")
