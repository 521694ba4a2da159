"""The paths and images that an agent has chosen do not reach another machine."""

import os

from lab.backups import CLAIMS, BackupCase
from lab.fixture import pod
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

    def lose(self, cluster, agent):
        agent.process.stop()
        cluster.api.delete("/api/v1/nodes/" + agent.host.name)
