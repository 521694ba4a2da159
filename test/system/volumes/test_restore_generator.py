"""Seeded applications are backed up, destroyed in part or whole, and restored while the server may be killed.

MK_RESTORE_SEEDS names other seeds, such as "7 8 9". The judge compares objects, addresses, files and side effects."""

import json
import os
import random
import threading

from lab import fixture
from lab.backups import VOLUMES, BackupCase, keep_newest, newest_restic
from lab.manual import shell
from lab.wait import eventually

POOL = "10.99.0.240-10.99.0.250"
PLANS = "/apis/storage.mk.io/v1/namespacerestores"
RESOURCES = {"configmaps": "/api/v1", "secrets": "/api/v1", "serviceaccounts": "/api/v1", "services": "/api/v1",
             "deployments": "/apis/apps/v1", "cronjobs": "/apis/batch/v1", "ingresses": "/apis/networking.k8s.io/v1",
             "networkpolicies": "/apis/networking.k8s.io/v1", "rolebindings": "/apis/rbac.authorization.k8s.io/v1"}
PAYOUT = ["sh", "-c", "until [ -e /data/go ]; do sleep 0.1; done; echo paid >> /data/payouts"]


class Application:
    def __init__(self, case, cluster, seed):
        self.case, self.cluster, self.api, self.random = case, cluster, cluster.api, random.Random(seed)
        self.namespace, self.programs = f"shop-{seed}", self.random.sample(["zeta", "admin", "mail"], self.random.randint(1, 2))

    def at(self, resource, prefix=None):
        return f"{prefix or RESOURCES[resource]}/namespaces/{self.namespace}/{resource}"

    def kubectl(self, words):
        return shell(self.cluster, f"kubectl -n {self.namespace} {words}").stdout

    def create(self):
        self.api.create("/api/v1/namespaces", {"metadata": {"name": self.namespace, "labels": {"team": self.namespace}}})
        eventually(lambda: self.api.patch("merge", self.at("serviceaccounts") + "/default",
                                          {"automountServiceAccountToken": False}))
        for number in range(self.random.randint(1, 40)):
            kind = self.random.choice(["configmaps", "secrets"])
            self.api.create(self.at(kind), {"metadata": {"name": f"setting-{number}"}, "data": {"a": f"{number:04}"}})
        for name in self.programs:
            self.case.run_app(self.cluster, name, namespace=self.namespace)
            (self.directory(name) / "file").write_bytes(self.random.randbytes(self.random.randint(1, 300_000)))
            kind = self.random.choice(["clusterip", "nodeport", "loadbalancer", "loadbalancer"])
            self.kubectl(f"create service {kind} {name} --tcp 80")
            if kind == "loadbalancer":
                eventually(lambda at=name: self.api.get(f"{self.at('services')}/{at}")["status"]["loadBalancer"]["ingress"])
        first = self.programs[0]
        self.kubectl(f"create ingress {first} --rule {self.namespace}.example/*={first}:80")
        self.kubectl("create cronjob report --image none --schedule '0 0 30 2 *'")
        self.kubectl(f"create rolebinding view --clusterrole view --serviceaccount {self.namespace}:default")
        self.api.create(self.at("networkpolicies"), {"metadata": {"name": "closed"}, "spec": {"podSelector": {}}})
        payout = fixture.pod("payout", PAYOUT, spec={"restartPolicy": "Never", "volumes": [
            {"name": "data", "persistentVolumeClaim": {"claimName": first}}]},
            volumeMounts=[{"name": "data", "mountPath": "/data"}])
        self.api.create(self.at("jobs", "/apis/batch/v1"),
                        {"metadata": {"name": "payout"}, "spec": {"template": {"spec": payout["spec"]}}})

    def directory(self, name):
        return self.case.path(self.cluster, name, self.namespace)

    def pay(self):
        """The Job that has waited during the backup does its work, and is removed."""
        (self.directory(self.programs[0]) / "go").touch()
        self.kubectl("wait --for condition=Complete job/payout --timeout 60s")
        self.kubectl("delete job payout")

    def state(self):
        out = {"labels": self.api.get("/api/v1/namespaces/" + self.namespace)["metadata"]["labels"]}
        for resource in RESOURCES:
            for each in self.api.get(self.at(resource))["items"]:
                name, status = each.pop("metadata")["name"], each.pop("status", {})
                out[f"{resource}/{name}"] = (each, status["loadBalancer"] if resource == "services" else None)
        return out | {name: (self.directory(name) / "file").read_bytes() for name in self.programs}

    def destroy(self, way):
        if way == "part":
            lost = [name for name in self.state() if "/" in name and not name.endswith(("/default", "/kube-root-ca.crt"))
                    and not name.startswith("deployments") and self.random.random() < 0.5]
            self.kubectl(f"delete deployment/{self.programs[-1]} pvc/{self.programs[-1]} " + " ".join(lost))
            return
        self.kubectl("delete namespace " + self.namespace)
        if way == "undelete":
            listing = "mk volume list --deleted"
            eventually(lambda: all(f"{self.namespace}/{name}" in shell(self.cluster, listing).stdout for name in self.programs))
            shell(self.cluster, f"mk volume undelete --namespace {self.namespace}")


class Restores(BackupCase):
    def restore(self, cluster, app, changes_before_kill):
        """The stored plan changes before the objects of each resource, so each count is another point of the restore."""
        command = f"mk backup restore --namespace {app.namespace} --with-objects -o json"
        planned = json.loads(shell(cluster, command + " --dry-run", check=False).stdout)
        command += " --plan " + planned["plan"] if "plan" in planned else ""
        if changes_before_kill is None:
            planned = json.loads(shell(cluster, command + " --dry-run").stdout)
            self.assertEqual(json.loads(shell(cluster, command).stdout), planned)
            return
        changes = cluster.api.watch(PLANS, 120, resourceVersion=cluster.api.get(PLANS)["metadata"]["resourceVersion"])
        running = threading.Thread(target=shell, args=(cluster, command, False))
        running.start()
        for count, change in enumerate(changes, 1):
            if count == changes_before_kill or change["type"] == "DELETED":
                break
        cluster.kill()
        running.join()
        cluster.start().with_node()
        # Retention keeps one backup, and this one lacks the application.
        shell(cluster, "mk backup now", check=False)
        eventually(lambda: not cluster.api.get(PLANS)["items"], 120, "the end of the stored plan")

    def check(self, cluster, seed):
        app = Application(self, cluster, seed)
        way = ("whole", "part", "undelete")[seed % 3]
        app.create()
        self.back_up(cluster)
        before = app.state()
        app.pay()
        app.destroy(way)
        self.restore(cluster, app, None if seed % 4 == 1 else app.random.randint(1, 8))
        eventually(lambda: self.assertEqual(app.state(), before, f"seed {seed}, {way}") is None, 30)
        for name in app.programs:
            self.ready_pod(cluster, name, app.namespace)
        job = cluster.api.get(app.at("jobs", "/apis/batch/v1") + "/payout")
        self.assertEqual((job["spec"]["suspend"], cluster.pods(app.namespace, "job-name=payout")), (True, []))
        payouts = app.directory(app.programs[0]) / "payouts"
        keeps_data = way == "undelete" or (way == "part" and len(app.programs) > 1)
        self.assertEqual(payouts.read_text() if payouts.exists() else "", "paid\n" if keeps_data else "")
        app.kubectl(f"delete namespace {app.namespace} --wait=false")

    def check_seeds(self, seeds):
        cluster = self.site(self.directory(), load_balancer_pool=POOL, **keep_newest(1))
        for seed in map(int, os.environ.get("MK_RESTORE_SEEDS", "").split() or seeds):
            eventually(lambda: not cluster.api.get(VOLUMES)["items"], 60, "the end of the last seed's volumes")
            self.check(cluster, seed)

    def test_a_killed_server_finishes_the_restore_of_a_whole_namespace(self):
        self.check_seeds([3])

    @fixture.long
    def test_more_seeds(self):
        self.check_seeds([1, 2, 4, 5, 6, 9])


@fixture.long
class RestoresWithNewestRestic(Restores):
    restic = staticmethod(newest_restic)
