"""`mk images remove` leaves no workload with a name that a node would then pull from a registry."""

import os
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.wait import eventually
from oci_image import Image, Layer, write_tarball


class Removal(unittest.TestCase):
    def test_a_name_stays_while_a_workload_without_pods_has_it(self):
        cluster = Cluster(fixture.lab, "removal", agent=False).start()
        self.addCleanup(cluster.host.end)
        kubectl = cluster.mk_kubectl

        def images(*words):
            return cluster.run_tool([cluster.mk, "images"], *words, "--kubeconfig", cluster.kubeconfig, check=False)

        def is_kept_by(kind):
            self.assertIn(f"the {kind} default/user", images("remove", "shop/till").stderr)
            self.assertIn("shop/till", images("list").stdout)

        layer, path = Layer(), os.path.join(cluster.host.folder, "till.tar")
        layer.text("/version", "one")
        write_tarball(path, [Image("docker.io/shop/till:latest", [layer], {})])
        self.assertEqual(images("push", path).returncode, 0)

        kubectl("create", "cronjob", "user", "--image", "shop/till", "--schedule", "0 0 30 2 *")
        is_kept_by("CronJob")
        kubectl("delete", "cronjob", "user")

        labels = {"app": "user"}
        for kind, revision in (("Deployment", "ReplicaSet"), ("StatefulSet", "ControllerRevision")):
            cluster.api.create(f"/apis/apps/v1/namespaces/default/{kind.lower()}s", {"metadata": {"name": "user"}, "spec": {
                "replicas": 0, "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "shop/till"}]}}}})
            is_kept_by(kind)
            revisions = f"/apis/apps/v1/namespaces/default/{revision.lower()}s"
            eventually(lambda: cluster.api.get(revisions)["items"], 30, "the first revision")
            kubectl("set", "image", kind.lower() + "/user", "main=shop/other")
            is_kept_by(revision)
            kubectl("delete", kind.lower(), "user")
            eventually(lambda: not cluster.api.get(revisions)["items"], 30, "the end of the revisions")
        self.assertIn("removed", images("remove", "shop/till").stdout)
