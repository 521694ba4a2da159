"""`mk backup restore --namespace NS --with-objects`."""

import json
import os
import pathlib
import re
import subprocess

from lab import fixture
from lab.backups import CLAIMS, VOLUMES, BackupCase, newest_restic
from lab.fixture import long
from lab.manual import section_blocks, shell
from lab.wait import eventually

ARCHIVE = pathlib.Path(__file__).parents[1] / "released" / "backup-1.tar.xz"
ENFORCE = "pod-security.kubernetes.io/enforce"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
PLANS = "/apis/storage.mk.io/v1/namespacerestores"
DATABASE = {"metadata": {"name": "databases.shop.example"}, "spec": {
    "group": "shop.example", "scope": "Namespaced", "names": {"plural": "databases", "kind": "Database"},
    "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {
        "type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}}


def at(resource, namespace="shop", group=None):
    return f"{'/apis/' + group if group else '/api'}/v1/namespaces/{namespace}/{resource}"


def claim(name, annotations=None, **spec):
    return {"metadata": {"name": name, "annotations": annotations or {}},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, **spec}}


class ObjectCase(BackupCase):
    def restore(self, cluster, flags="", exit_code=0, namespace="shop"):
        """The result and its reason, by resource and name."""
        done = shell(cluster, f"mk backup restore --namespace {namespace} --with-objects -o json {flags}", check=False)
        self.assertEqual(done.returncode, exit_code, done.stdout + done.stderr)
        self.assertEqual([name for name in os.listdir(cluster.data + "/server/backup/transit") if "objects" in name], [])
        return {f"{each['resource'].split('.')[0]}/{each['name']}": f"{each['result']}: {each.get('why', '')}"
                for each in json.loads(done.stdout)["items"]}

    def assert_results(self, results, wanted):
        self.assertEqual({name: results.get(name, "")[:len(start)] for name, start in wanted.items()}, wanted, results)


class DeletedNamespace(ObjectCase):
    def fill(self, cluster):
        api = cluster.api
        api.create("/api/v1/namespaces", {"metadata": {"name": "shop", "labels": {ENFORCE: "baseline"}}})
        api.create(DEFINITIONS, DATABASE)
        self.run_app(cluster, "db", namespace="shop")
        (self.path(cluster, "db", "shop") / "file").write_text("sales")
        owner = api.create(at("databases", group="shop.example"),
                           {"apiVersion": "shop.example/v1", "kind": "Database", "metadata": {"name": "db"}, "size": 3})
        api.create(at("secrets"), {"stringData": {"word": "sesame"}, "metadata": {"name": "login", "ownerReferences": [
            {"apiVersion": "shop.example/v1", "kind": "Database", "name": "db", "uid": owner["metadata"]["uid"],
             "controller": True}]}})
        api.create(at("secrets"), {"type": "kubernetes.io/service-account-token", "metadata": {
            "name": "token", "annotations": {"kubernetes.io/service-account.name": "default"}}})
        self.apply_prices(cluster, "1")
        api.create(at("services"), {"metadata": {"name": "db"}, "spec": {
            "type": "NodePort", "selector": {"app": "db"}, "ports": [{"port": 80, "nodePort": 30777}]}})
        for name, suspend in (("done", False), ("later", True)):
            api.create(at("jobs", group="batch"), {"metadata": {"name": name}, "spec": {"suspend": suspend, "template": {
                "spec": fixture.pod(name, ["true"], spec={"restartPolicy": "Never"})["spec"]}}})
        api.create(at("pods"), fixture.pod("bare", spec={"terminationGracePeriodSeconds": 0, "nodeSelector": {"no": "node"}}))
        shell(cluster, """kubectl -n shop patch serviceaccount default -p '{"imagePullSecrets": [{"name": "login"}]}'
                          kubectl -n shop create rolebinding view --clusterrole=view --serviceaccount=shop:default
                          kubectl -n shop create quota pods --hard=pods=9
                          kubectl -n shop wait --for=condition=Complete job/done""")

    def apply_prices(self, cluster, value):
        """It conflicts unless the restore has kept the field's manager."""
        prices = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "prices"}, "data": {"tea": value}}
        self.assertIn(cluster.api.apply(at("configmaps/prices"), prices).status, (200, 201))

    def test_it_returns_after_rotations_and_an_interruption(self):
        destination = pathlib.Path(self.directory())
        cluster = self.site(str(destination), secrets_encryption=True)
        self.fill(cluster)
        token = cluster.api.get(at("secrets/token"))["data"]["token"]
        self.back_up(cluster)
        shell(cluster, "mk token rotate server; mk secrets-encrypt rotate-keys; kubectl delete namespace shop")

        # The data cannot be downloaded at first, and the server is killed before the second attempt.
        (destination / "volumes").rename(destination / "away")
        self.assert_results(self.restore(cluster, exit_code=1), {
            "namespaces/shop": "restored", "secrets/login": "restored", "persistentvolumeclaims/db": "missing",
            "deployments/db": "missing: it waits for persistentvolumeclaims/db", "databases/db": "missing: it waits",
            "rolebindings/view": "missing: it waits", "jobs/done": "skipped: it had ended"})
        self.assertEqual(cluster.api.get("/api/v1/namespaces/shop")["metadata"]["labels"][ENFORCE], "baseline")
        self.assertEqual(cluster.pods("shop"), [])
        self.apply_prices(cluster, "2")
        self.back_up(cluster, 1)
        self.assertIn("the restore of namespace shop uses backup 1", self.refusal(cluster, "mk backup delete 1"))
        cluster.wait_finding("RestoreWaiting", "namespace shop")
        self.assertIn("an unfinished restore of this namespace",
                      self.refusal(cluster, "mk backup restore --namespace shop --with-objects --object secret/login"))
        cluster.kill()
        for repository in (destination / "away").iterdir():
            (destination / "volumes").mkdir(exist_ok=True)
            repository.rename(destination / "volumes" / repository.name)
        cluster.start().with_node()
        api = cluster.api
        eventually(lambda: not api.get(PLANS)["items"], 120, "the server finishes the stored plan")
        self.assertEqual([api.get(at("pods/bare"))["kind"], api.get(at("jobs/later", group="batch"))["kind"]], ["Pod", "Job"])
        self.assertEqual(cluster.exec("shop", self.ready_pod(cluster, "db", "shop"), "cat", "/db/file").stdout, "sales")
        secret, owner = api.get(at("secrets/login")), api.get(at("databases/db", group="shop.example"))
        self.assertEqual((secret["data"], owner["size"]), ({"word": "c2VzYW1l"}, 3))
        self.assertEqual([each["uid"] for each in secret["metadata"]["ownerReferences"]], [owner["metadata"]["uid"]])
        self.assertNotIn("annotations", secret["metadata"])
        self.assertNotEqual(eventually(lambda: api.get(at("secrets/token")).get("data", {}).get("token")), token)
        self.assertEqual(api.get(at("configmaps/prices"))["data"], {"tea": "2"})
        self.assertEqual(api.get(at("serviceaccounts/default"))["imagePullSecrets"], [{"name": "login"}])
        self.assertEqual(api.get(at("services/db"))["spec"]["ports"][0]["nodePort"], 30777)
        self.assertNotIn("mk.io/restoring-backup", api.get("/api/v1/namespaces/shop")["metadata"]["annotations"])

    @long
    def test_a_copy_gets_its_own_ports_and_accounts_and_only_a_new_namespace(self):
        cluster = self.site(self.directory())
        api = cluster.api
        self.fill(cluster)
        self.back_up(cluster)
        self.restore(cluster, "--number 1 --to-namespace copy")
        self.assertEqual((self.path(cluster, "db", "copy") / "file").read_text(), "sales")
        self.assertNotIn("nodePort", api.get(at("services/db", "copy"))["spec"]["ports"][0])
        binding = api.get(at("rolebindings/view", "copy", "rbac.authorization.k8s.io"))
        self.assertEqual(binding["subjects"][0]["namespace"], "copy")
        for flags, why in (("shop --number 1 --to-namespace default", "would get access to it"), ("kube-system", "revoked"),
                           ("shop --in-place", "excludes --in-place"), ("shop --at 2001-01-01", "no such backup")):
            self.assertIn(why, self.refusal(cluster, "mk backup restore --with-objects --namespace " + flags))


@long
class DeletedNamespaceWithNewestRestic(DeletedNamespace):
    restic = staticmethod(newest_restic)


class Copy(ObjectCase):
    def test_it_is_inert_until_it_is_activated(self):
        cluster = self.site(self.directory())
        api, serve = cluster.api, ["sh", "-c", "echo shop > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
        cluster.mk_kubectl("create", "namespace", "shop")
        api.create(at("deployments", group="apps"),
                   fixture.deployment("web", 1, serve, ports=[{"containerPort": 8080, "hostPort": 18080}]))
        shell(cluster, """kubectl -n shop create service loadbalancer web --tcp 8081:8080
                          kubectl -n shop create ingress web --rule 'shop.example/*=web:8081'
                          kubectl -n shop create cronjob report --image none --schedule '0 0 30 2 *'""")
        api.create(at("networkpolicies", group="networking.k8s.io"), {"metadata": {"name": "open"}, "spec": {
            "podSelector": {}, "policyTypes": ["Egress"], "egress": [{}]}})
        self.ready_pod(cluster, "web", "shop")
        self.back_up(cluster)
        self.assert_results(self.restore(cluster, "--to-namespace copy"), {
            "deployments/web": "restored", "services/web": "restored", "ingresses/web": "skipped: an inert copy",
            "cronjobs/report": "skipped: an inert copy", "networkpolicies/open": "skipped: an inert copy"})

        def reaches(host):
            pod = self.ready_pod(cluster, "web", "copy")
            done = cluster.exec("copy", pod, "timeout", "2", "wget", "-qO-", f"http://{host}:8081", check=False)
            return done.stdout == "shop\n"

        eventually(lambda: reaches("web.copy"), 30, "the copy's own Service")
        self.assertFalse(reaches("web.shop"))
        self.assertEqual(api.get(at("services/web", "copy"))["spec"]["type"], "ClusterIP")
        cluster.mk_kubectl("-n", "shop", "patch", "deployment", "web", "--type=json", "-p", json.dumps(
            [{"op": "remove", "path": "/spec/template/spec/containers/0/ports"}]))
        self.assert_results(self.restore(cluster, "--to-namespace copy --activate"), {
            "deployments/web": "restored", "services/web": "restored", "ingresses/web": "restored",
            "cronjobs/report": "restored", "networkpolicies/open": "restored"})
        self.assertEqual(api.get(at("services/web", "copy"))["spec"]["type"], "LoadBalancer")
        self.assertIn('"hostPort": 18080', json.dumps(api.get(at("deployments/web", "copy", "apps"))["spec"]))
        eventually(lambda: reaches("web.shop"), 60, "the original's Service")


class ExistingNamespace(ObjectCase):
    def test_a_workload_and_a_taken_port_need_consent_and_what_is_missing_is_named(self):
        cluster = self.machine({"backup-destination": self.directory(), "backup-schedule-cron": ""})
        cluster.agent = False
        shell(cluster.start(), """kubectl create namespace shop
            kubectl -n shop create deployment till --image none; kubectl -n shop create deployment web --image none
            kubectl -n shop create configmap prices; kubectl -n shop create service nodeport web --tcp 80 --node-port 30777
            mk backup now; kubectl -n shop delete deployment till; mk backup now
            kubectl -n shop delete deployment/web configmap/prices service/web
            kubectl create service nodeport other --tcp 80 --node-port 30777""")
        restore = "mk backup restore --namespace shop --with-objects"
        said = self.refusal(cluster, restore)
        for line in ("\nrestored configmaps/prices\n", "NOT restored deployments.apps/web: it is a workload",
                     "NOT restored services/web: the Service default/other has its node port 30777",
                     "still missing: deployments.apps/till; backup 1 has it"):
            self.assertIn(line, said)
        self.assertEqual(cluster.api.get(at("deployments", group="apps"))["items"], [])
        self.assertIn("no longer the one", self.refusal(cluster, restore + " --plan 2-00000000"))
        self.assert_results(self.restore(cluster, re.search(r"--plan [\w-]+", said)[0]), {
            "deployments/web": "restored", "services/web": "restored: the Service default/other"})
        self.assert_results(self.restore(cluster, "--object deploy/till"), {"deployments/till": "restored"})

        shell(cluster, "kubectl delete namespace shop; kubectl delete service other")
        done = shell(cluster, section_blocks("recovery.md", "Restoring a deleted namespace")[0]).stdout
        for line in ("These would start to run: deployments.apps/web\n", "\nrestored services/web\n", "\nbackup 2 of"):
            self.assertIn(line, done)

    def test_a_partial_restore_neither_keeps_its_backup_nor_waives_consent(self):
        cluster = self.machine({"backup-destination": self.directory(), "backup-schedule-cron": ""})
        cluster.agent = False
        shell(cluster.start(), """kubectl create namespace shop; kubectl -n shop create deployment web --image none
            kubectl -n shop create configmap prices; kubectl -n shop create configmap other
            mk backup now; kubectl delete namespace shop""")
        self.restore(cluster, "--object configmap/prices")
        shell(cluster, "mk backup now")  # It has the half-restored namespace.
        self.assert_results(self.restore(cluster), {"deployments/web": "restored", "configmaps/other": "restored"})
        shell(cluster, "kubectl -n shop delete deployment web --cascade=foreground")
        self.assert_results(self.restore(cluster, "--number 1", 1), {"deployments/web": "missing: it is a workload"})

    def test_rivals_keep_their_order_of_age_and_a_statefulset_gets_no_claims_of_two_times(self):
        cluster = self.site(self.directory())
        shell(cluster, """kubectl create namespace shop
            for name in web admin; do
              kubectl -n shop create service loadbalancer $name --tcp=8088:80
              kubectl -n shop create ingress $name --rule "shop.example/*=$name:8088"; sleep 1
            done""")
        mounts = [{"name": name, "mountPath": "/" + name} for name in ("data", "wal")]
        database = fixture.deployment("db", 1, volumeMounts=mounts)
        database["spec"]["volumeClaimTemplates"] = [claim(each["name"]) for each in mounts]
        cluster.api.create(at("statefulsets", group="apps"), {"metadata": {"name": "db"}, "spec": database["spec"]})
        self.ready_pod(cluster, "db", "shop")
        self.back_up(cluster)
        shell(cluster, "kubectl -n shop delete statefulset/db pvc/wal-db-0")
        self.assert_results(self.restore(cluster, "--object sts/db", 1), {
            "persistentvolumeclaims/wal-db-0": "missing: statefulset shop/db would get data of"})

        shell(cluster, "kubectl delete namespace shop")
        self.restore(cluster)
        for path in (at("services"), at("ingresses", group="networking.k8s.io")):
            web, admin = (cluster.api.get(f"{path}/{name}")["metadata"]["creationTimestamp"] for name in ("web", "admin"))
            self.assertLess(web, admin)
        eventually(lambda: cluster.api.get(at("services") + "/web")["status"]["loadBalancer"].get("ingress"))
        shell(cluster, "kubectl delete namespace shop; kubectl create service loadbalancer other --tcp=8088:80")
        eventually(lambda: cluster.api.get(at("services", "default") + "/other")["status"]["loadBalancer"].get("ingress"))
        self.assert_results(self.restore(cluster, exit_code=1),
                            {"services/web": "missing: the Service default/other has its port 8088"})

    @long
    def test_claims_of_two_times_need_consent(self):
        cluster = self.site(self.directory())
        cluster.mk_kubectl("create", "namespace", "shop")
        self.run_app(cluster, "db", claims=["db", "wal"], namespace="shop")
        self.back_up(cluster)
        shell(cluster, "kubectl -n shop delete deployment/db pvc/wal")
        self.assert_results(self.restore(cluster, "--object deployment/db", 1), {
            "persistentvolumeclaims/wal": "missing: deployment shop/db would get data of", "deployments/db": "missing: it waits"})

    def test_only_an_administrator_reads_or_writes_plans(self):
        cluster = self.machine({})
        cluster.agent = False
        shell(cluster.start(), "kubectl create clusterrolebinding tenant --clusterrole admin --user tenant")
        eventually(lambda: cluster.api.get(PLANS))
        for user in ({"Impersonate-User": "tenant"}, {"Impersonate-User": "system:node:a", "Impersonate-Group": "system:nodes"}):
            for method in ("GET", "POST", "DELETE"):
                self.assertEqual(cluster.api.request(method, PLANS, {}, headers=user).status, 403, (user, method))


class NothingToRestore(ObjectCase):
    def test_a_restore_of_nothing_fails_and_names_the_backup_that_has_more(self):
        cluster = self.machine({"backup-destination": self.directory(), "backup-schedule-cron": ""})
        cluster.agent = False
        shell(cluster.start(), "kubectl create namespace shop; kubectl -n shop create secret generic login")
        shell(cluster, "mk backup now; mk backup now; kubectl -n shop delete secret login; mk backup now")
        restore = "mk backup restore --namespace shop --with-objects"
        self.assertIn("repeat the command with --number 2", self.refusal(cluster, restore))
        self.assert_results(self.restore(cluster, "--number 2"), {"secrets/login": "restored"})
        self.assertIn("no other one was found", self.refusal(cluster, restore))


@long
class OtherCases(ObjectCase):
    def test_a_namespace_without_claims_needs_its_pod_security_and_its_definitions(self):
        cluster = self.site(self.directory())
        cluster.api.create("/api/v1/namespaces", {"metadata": {"name": "shop", "labels": {ENFORCE: "baseline", "team": "a"}}})
        cluster.api.create(DEFINITIONS, DATABASE)
        for number in range(120):
            cluster.api.create(at("configmaps"), {"metadata": {"name": f"map-{number}"}})
        cluster.api.create(at("databases", group="shop.example"),
                           {"apiVersion": "shop.example/v1", "kind": "Database", "metadata": {"name": "db"}})
        self.back_up(cluster)
        shell(cluster, "kubectl delete namespace shop; kubectl delete crd databases.shop.example")
        self.back_up(cluster)
        self.assert_results(self.restore(cluster, "--dry-run", 1), {"namespaces/shop": "restored", "databases/db": "missing"})
        shell(cluster, "kubectl create namespace shop")
        shell(cluster, self.refusal(cluster, "mk backup restore --namespace shop --with-objects").split("`")[1])
        self.assert_results(self.restore(cluster, exit_code=1), {
            "namespaces/shop": "skipped: it exists, without its saved labels team=a",
            "databases/db": "missing: the cluster does not serve"})
        self.assertEqual(len(cluster.api.get(at("configmaps"))["items"]), 121)
        cluster.api.create(DEFINITIONS, DATABASE)
        shell(cluster, "kubectl wait --for=condition=Established crd/databases.shop.example")
        self.assert_results(self.restore(cluster, "--object database/db"),
                            {"databases/db": "restored", "configmaps/map-119": "skipped"})

    def test_a_claim_gets_its_data_or_its_volume_and_is_empty_only_if_it_was_meant_to_be(self):
        cluster = self.site(self.directory())
        cluster.mk_kubectl("create", "namespace", "shop")
        self.run_app(cluster, "db", claims=["db", "cache"], namespace="shop")
        (self.path(cluster, "db", "shop") / "file").write_text("sales")
        cluster.mk_kubectl("annotate", "-n", "shop", "pvc/cache", "mk.io/backup=false")
        for name in ("kept", "lost"):
            cluster.api.create(VOLUMES, {"metadata": {"name": name}, "spec": {
                "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/run/" + name}}})
            cluster.api.create(CLAIMS.format("shop"), claim(name, storageClassName="", volumeName=name))
        cluster.api.create(CLAIMS.format("shop"), claim("pending"))
        shell(cluster, "kubectl -n shop wait --for=jsonpath={.status.phase}=Bound pvc/kept pvc/lost")
        shell(cluster, "mk backup now", check=False)
        shell(cluster, "kubectl delete namespace shop; kubectl delete pv lost; kubectl create namespace shop")
        cluster.api.create(CLAIMS.format("shop"), claim("db"))
        self.assert_results(self.restore(cluster, "--object deployment/db", 1), {
            "persistentvolumeclaims/db": "restored: its data", "persistentvolumeclaims/cache": "restored: it starts empty",
            "persistentvolumeclaims/kept": "restored: it gets its retained", "persistentvolumeclaims/pending": "restored",
            "persistentvolumeclaims/lost": "missing: the backup lacks its data", "deployments/db": "missing: it waits"})
        shell(cluster, "kubectl -n shop wait --for=jsonpath={.status.phase}=Bound pvc/kept")
        self.assert_results(self.restore(cluster, "--object deployment/db --skip-checks", 1), {"deployments/db": "restored"})
        self.assertEqual(cluster.exec("shop", self.ready_pod(cluster, "db", "shop"), "cat", "/db/file").stdout, "sales")

    def test_another_cluster_gets_a_namespace_from_the_backup_of_a_release(self):
        old = pathlib.Path(self.directory())
        subprocess.run(["tar", "-xJf", ARCHIVE, "-C", old], check=True)
        cluster = self.site(str(old / "backups"), backup_password_file=str(old / "password"))
        self.assert_results(self.restore(cluster, "--to-namespace shop", namespace="default"), {
            "deployments/db": "restored", "deployments/sales": "restored", "persistentvolumeclaims/wal": "restored"})
        self.assertEqual((self.path(cluster, "wal", "shop") / "day").read_text(), "monday")
        self.assertEqual(shell(cluster, "mk backup get sales day -").stdout, "monday")
