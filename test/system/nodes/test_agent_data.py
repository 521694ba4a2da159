"""The paths and images that an agent has chosen do not reach another machine."""

import os
import pathlib

from lab import fixture, servers
from lab.backups import CLAIMS, VOLUMES, BackupCase
from lab.cluster import Cluster
from lab.fixture import long, pod
from lab.manual import shell
from lab.wait import eventually


class AgentData(BackupCase):
    def test_a_node_does_not_choose_a_directory_on_the_server(self):
        cluster = self.site(None)
        api, chosen = cluster.api, cluster.host.folder + "/chosen"
        api.create("/api/v1/nodes", {"metadata": {"name": "edge", "labels": {"kubernetes.io/hostname": cluster.host.name},
                                                  "annotations": {"mk.io/local-path-folder": chosen}}})
        api.create(CLAIMS.format("default"), {
            "metadata": {"name": "c", "annotations": {"volume.kubernetes.io/selected-node": "edge"}},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
        user = pod("p", spec={"volumes": [{"name": "c", "persistentVolumeClaim": {"claimName": "c"}}]},
                   volumeMounts=[{"name": "c", "mountPath": "/c"}])
        eventually(lambda: api.create("/api/v1/namespaces/default/pods", user))
        eventually(lambda: os.path.exists(chosen) or "belongs to node edge" in cluster.mk_kubectl("events").stdout,
                   60, "the refused mount")
        self.assertFalse(os.path.exists(chosen))

    def test_a_move_and_a_restore_do_not_take_the_base_directory_of_an_agent(self):
        cluster = self.site(self.directory())
        agent = self.agent(cluster)
        name, own = agent.host.name, cluster.data + "/storage"
        cluster.mk_kubectl("annotate", "storageclass/local-path", "storageclass.kubernetes.io/is-default-class-")
        cluster.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "by-name", "annotations": {"storageclass.kubernetes.io/is-default-class": "true",
                                                            "defaultVolumeType": "local"}},
            "provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer",
            "parameters": {"pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}})
        self.run_app(cluster, "far", name)
        (self.path(cluster, "far") / "file").write_text("rows")
        self.assertIn("neither the nodePath", self.refusal(cluster, f"mk volume move default/far {cluster.host.name}"))
        self.back_up(cluster)
        self.lose(cluster, agent)

        shell(cluster, f"mk backup restore --node {name}; mk backup restore --claim default/far --as copy")
        self.assertEqual(str(self.path(cluster, "far")), own + "/default/far")
        self.assertEqual(str(self.path(cluster, "copy").parent), own)
        for claim in ("far", "copy"):
            self.assertEqual((self.path(cluster, claim) / "file").read_text(), "rows")

    def test_the_images_of_a_lost_agent_are_not_restored_on_the_server(self):
        cluster = self.machine({"backup-destination": self.directory(), "backup-schedule-cron": ""}).start()
        cluster.wait_ready(cluster.host.name)
        agent = self.agent(cluster)
        self.assertTrue(self.back_up(cluster)[agent.host.name]["snapshot"])
        before, restore = shell(cluster, "mk images list").stdout, "mk backup restore --node " + agent.host.name
        agent.process.stop()
        self.assertIn("NOT restored", self.refusal(cluster, restore))  # this restore waits for the node
        self.lose(cluster, agent)

        self.assertIn("skipped the images of node " + agent.host.name, shell(cluster, restore).stdout)
        self.assertEqual(shell(cluster, "mk images list").stdout, before)
        self.assertFalse(os.listdir(cluster.data + "/agent/layers"))

    def test_a_namesake_gets_the_data_of_a_node_only_by_a_command(self):
        cluster, agent, name = self.site_with_rows()
        self.lose(cluster, agent)
        agent.start()
        cluster.wait_ready(name)
        self.back_up(cluster)  # the Node has a new uid, but the machine is the same
        former = self.path(cluster, "far")
        self.reinstall(cluster, agent)

        cure = cluster.wait_finding("VolumeWithheld")["cure"].split(" --kubeconfig")[0]
        self.assertIn(cure, self.back_up(cluster, 1)["far"]["error"])
        for command in ("mk backup restore --claim far --in-place", f"mk volume move default/far {cluster.host.name}"):
            self.assertIn(cure, self.refusal(cluster, command))
        eventually(lambda: "outside this node's default-local-storage-path" in cluster.mk_kubectl("events").stdout)
        shell(cluster, "mk backup restore --claim far --as copy")
        self.assertEqual(str(self.path(cluster, "copy").parent), cluster.data + "/storage")

        shell(cluster, cluster.wait_finding("VolumeDataMissing")["cure"])
        self.assertEqual(self.path(cluster, "far"), pathlib.Path(agent.data, "storage", former.name))
        self.assertEqual((self.path(cluster, "far") / "file").read_text(), "rows")
        self.assertTrue(os.listdir(agent.data + "/agent/layers"))
        self.ready_pod(cluster, "far", node=name)

    @long
    def test_a_waiting_restore_does_not_go_to_a_namesake(self):
        cluster, agent, name = self.site_with_rows()
        self.back_up(cluster)
        agent.process.stop()
        self.refusal(cluster, f"mk backup restore --node {name}")
        self.reinstall(cluster, agent)
        for subject in ("default/far", "images"):
            eventually(lambda: "earlier machine" in cluster.wait_finding("RestoreWaiting", subject)["what"], 90)  # noqa: B023
        self.assertFalse(self.path(cluster, "far").exists() or os.listdir(agent.data + "/agent/layers"))
        shell(cluster, f"mk backup restore --node {name}")
        self.assertEqual((self.path(cluster, "far") / "file").read_text(), "rows")

    @long
    def test_a_rejoined_machine_keeps_its_pods_and_a_restored_snapshot_hands_nothing_over(self):
        cluster, agent, name = self.site_with_rows()
        snapshot = shell(cluster, "mk snapshot save").stdout.split()[1]
        self.lose(cluster, agent)
        agent.host.run(cluster.mk, "leave", "--data-dir", agent.data)
        agent.start()
        cluster.wait_ready(name)
        cluster.mk_kubectl("delete", "pods", "--all")
        self.assertEqual(cluster.exec("default", self.ready_pod(cluster, "far"), "cat", "/far/file").stdout, "rows")
        cluster.stop()
        shell(cluster, f"mk snapshot restore {snapshot}")
        shell(cluster, cluster.start().wait_finding("VolumeWithheld")["cure"])
        self.assertTrue(eventually(lambda: self.back_up(cluster), 60)["far"]["snapshot"])

    def test_a_backup_follows_the_links_of_the_administrator_and_not_those_in_a_volume(self):
        destination = self.directory()
        cluster = self.machine({"backup-destination": destination, "backup-schedule-cron": ""})
        cluster.agent = False
        target = pathlib.Path(destination, "host-file")
        target.write_text("secret")
        for name, mode in (("certificates", 0o755), ("volume", 0o755), ("node-path", 0o755), ("open", 0o777)):
            directory = pathlib.Path(cluster.host.folder, name)
            directory.mkdir()
            directory.chmod(mode)
            (directory / "link").symlink_to(target)
        cluster.start().api.create(VOLUMES, {"metadata": {"name": "v"}, "spec": {
            "capacity": {"storage": "1Mi"}, "accessModes": ["ReadWriteOnce"],
            "hostPath": {"path": cluster.host.folder + "/volume/"}}})
        cluster.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "c"}, "provisioner": "rancher.io/local-path",
            "parameters": {"nodePath": cluster.host.folder + "/node-path"}})
        self.back_up(cluster)
        files = cluster.host.run(self.restic(), "--no-cache", "-r", destination + "/site", "-p",
                                 cluster.data + "/server/backup/password", "ls", "latest").stdout.split()
        self.assertEqual([each for each in files if each.endswith("/link")], ["/config/certificates/link"])

    def test_a_restored_snapshot_hands_nothing_to_a_server_that_has_followed_an_agent(self):
        cluster, agent, name = self.site_with_rows()
        snapshot = shell(cluster, "mk snapshot save").stdout.split()[1]
        self.lose(cluster, agent)
        flags = ["--join", f"https://{cluster.host.at(6443)}", "--token", servers.server_token(cluster)]
        successor = Cluster(fixture.lab, "successor", flags=flags)
        self.addCleanup(successor.host.end)
        successor.host.name = name
        successor.start().wait_ready(name)
        claim = cluster.api.get(f"/api/v1/namespaces/kube-system/secrets/{name}.node-password.mk")["data"]["hash"]
        eventually(lambda: claim in pathlib.Path(cluster.data, "server/revocations.json").read_text())
        successor.kill()
        cluster.kill()
        shell(cluster, f"mk snapshot restore {snapshot}")
        cluster.start().wait_finding("VolumeWithheld")

    def test_a_restore_on_another_node_adopts_no_directory_of_an_earlier_claim(self):
        cluster = self.site(self.directory())
        agent, claims = self.agent(cluster), ["retained", "unknown", "empty"]
        self.use_path_pattern(cluster)
        self.run_app(cluster, "retained")
        retained, unknown, empty = (self.path(cluster, "retained").parent / each for each in claims)
        (retained / "file").write_text("stale")
        (unknown / "other").mkdir(parents=True)
        empty.mkdir()
        cluster.mk_kubectl("delete", "deploy/retained", "pvc/retained")
        self.run_app(cluster, "db", agent.host.name, claims=claims)
        self.run_app(cluster, "replaced", agent.host.name)
        (retained.parent / "replaced/other").mkdir(parents=True)
        for claim in (*claims, "replaced"):
            (self.path(cluster, claim) / "file").write_text("current")
        self.back_up(cluster)
        self.lose(cluster, agent)
        shell(cluster, "mk backup restore --claim replaced --in-place")
        self.assertEqual((self.path(cluster, "replaced") / "file").read_text(), "current")
        self.assertTrue((retained.parent / "replaced/other").exists())
        self.assertIn(f"already has a directory {unknown}", self.refusal(cluster, f"mk backup restore --node {agent.host.name}"))
        eventually(lambda: '"unknown" is being restored' in cluster.mk_kubectl("events").stdout, 60, "a pod that waits")
        self.assertIn("already waits", self.refusal(cluster, "mk backup restore --claim unknown --in-place"))
        # The node's record of an earlier stay does not make the directory current.
        record = pathlib.Path(cluster.data, "agent/local-path", self.volume(cluster, "unknown")["metadata"]["name"])
        record.write_text(f"f{unknown}")
        self.assertIn(f"already has a directory {unknown}", self.refusal(cluster, f"mk backup restore --node {agent.host.name}"))
        unknown.rename(f"{unknown}.aside")
        shell(cluster, f"mk backup restore --node {agent.host.name}")
        eventually(lambda: [(self.path(cluster, claim) / "file").read_text() for claim in claims] == ["current"] * 3, 90)
        self.assertEqual((retained / "file").read_text(), "stale")
        self.back_up(cluster)
        said = shell(cluster, f"mk backup restore --node {cluster.host.name}").stdout
        self.assertEqual(said.count("already has files for it, which stay"), 5, said)  # with the released volume

    def test_a_handover_adopts_no_unknown_directory(self):
        cluster = self.site(self.directory())
        agent = self.agent(cluster)
        self.use_path_pattern(cluster)
        self.run_app(cluster, "db", agent.host.name)
        self.back_up(cluster)
        self.reinstall(cluster, agent)
        cluster.wait_finding("VolumeDataMissing")
        pathlib.Path(agent.data, "storage/default/db/other").mkdir(parents=True)
        self.assertIn("already has a directory", self.refusal(cluster, f"mk backup restore --node {agent.host.name}"))

    def use_path_pattern(self, cluster):
        default = "storageclass.kubernetes.io/is-default-class"
        cluster.mk_kubectl("annotate", "storageclass/local-path", default + "-")
        cluster.api.create("/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "by-name", "annotations": {default: "true", "defaultVolumeType": "local"}},
            "reclaimPolicy": "Retain", "provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer",
            "parameters": {"pathPattern": "{{ .PVC.Namespace }}/{{ .PVC.Name }}/"}})

    def site_with_rows(self):
        cluster = self.site(self.directory())
        agent = self.agent(cluster)
        self.run_app(cluster, "far", agent.host.name)
        (self.path(cluster, "far") / "file").write_text("rows")
        return cluster, agent, agent.host.name

    def reinstall(self, cluster, agent):
        """The machine returns under its name, with an empty data directory at another path."""
        agent.host.reboot(fixture.lab)
        cluster.api.delete("/api/v1/nodes/" + agent.host.name)
        os.rename(agent.data, agent.data + ".former")
        agent.data += "-new"
        agent.start()
        cluster.wait_ready(agent.host.name)

    def lose(self, cluster, agent):
        agent.process.stop()
        cluster.api.delete("/api/v1/nodes/" + agent.host.name)
