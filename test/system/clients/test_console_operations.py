"""VolumeOperations on the console's page of volumes, in a real browser."""

import json
import pathlib
import unittest

from lab import fixture
from lab.browser import Browser
from lab.cluster import PORT, Cluster
from lab.wait import eventually
from test_console import start_console

OPERATIONS = "/apis/storage.mk.io/v1/volumeoperations"
# The policy keeps the server from advancing the operations, so each stays in the phase that the test gives it.
OBJECTS = """
{apiVersion: v1, kind: PersistentVolume, metadata: {name: archive},
 spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /absent}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: frozen}, spec: {
  matchConstraints: {resourceRules: [{apiGroups: [storage.mk.io], apiVersions: [v1], operations: [UPDATE, DELETE],
                                      resources: [volumeoperations, volumeoperations/status]}]},
  validations: [{expression: "request.userInfo.username != 'system:mk'"}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: frozen},
 spec: {policyName: frozen, validationActions: [Deny]}}
"""


class Operations(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "moves", agent=False)
        cls.addClassCleanup(cls.cluster.host.end)
        cls.api = cls.cluster.start().api
        cls.cluster.mk_kubectl("apply", "-f", "-", stdin=OBJECTS)
        eventually(lambda: cls.api.get(OPERATIONS))
        cls.desk = fixture.lab.host("desk4")
        cls.addClassCleanup(cls.desk.end)
        cls.browser = Browser(cls.desk)
        cls.addClassCleanup(cls.browser.end)

    def open_volumes(self, name, kubeconfig):
        page = self.browser.open(start_console(self.desk, name, kubeconfig))
        page.sees("Allow changes")
        page.run("location.hash = '/api/v1/persistentvolumes'")
        page.sees("archive")
        return page

    def test_operations_are_listed_and_a_running_one_is_cancelled(self):
        page = self.open_volumes("admin", self.cluster.kubeconfig)
        for name, status in (("running", {"phase": "Copying", "progress": "3 of 9 MiB"}), ("late", {"phase": "Switching"}),
                             ("ended", {"phase": "Failed", "message": "the disk is full"})):
            made = self.api.create(OPERATIONS, {
                "apiVersion": "storage.mk.io/v1", "kind": "VolumeOperation", "metadata": {"name": name},
                "spec": {"type": "Move", "namespace": "shop", "claim": name, "node": "spare"}})
            self.api.replace(f"{OPERATIONS}/{name}/status", made | {"status": status})
        page.sees("shop/running", "Copying", "3 of 9 MiB", "Switching", "Failed", "the disk is full", "archive")
        self.assertNotIn("Cancel", page.text())
        page.click("Allow changes")
        page.sees("Cancel")
        self.assertEqual(page.text().count("Cancel"), 1)
        page.click("Cancel")
        page.click("Cancel the operation")
        eventually(lambda: "shop/running" not in page.text())
        self.assertEqual([each["metadata"]["name"] for each in self.api.get(OPERATIONS)["items"]], ["ended", "late"])
        self.assertEqual(page.problems(), [])

    def test_the_claim_of_a_cancelled_restore_is_deleted_on_request(self):
        claims = "/api/v1/namespaces/default/persistentvolumeclaims"
        self.api.create(claims, {"metadata": {"name": "copy"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        made = self.api.create(OPERATIONS, {
            "apiVersion": "storage.mk.io/v1", "kind": "VolumeOperation", "metadata": {"name": "restore"},
            "spec": {"type": "Restore", "namespace": "default", "claim": "orders", "toClaim": "copy"}})
        self.api.replace(OPERATIONS + "/restore/status", made | {"status": {
            "phase": "Copying", "volumes": [{"namespace": "default", "claim": "copy"}]}})
        page = self.open_volumes("restorer", self.cluster.kubeconfig)
        page.click("Allow changes")
        page.click("Cancel")
        page.click("Delete the claim copy, which would stay without data")
        page.click("Cancel the operation")
        eventually(lambda: not self.api.get(claims)["items"])
        self.assertEqual(self.api.request("GET", OPERATIONS + "/restore").status, 404)

    def test_a_user_who_may_not_list_them_sees_the_volumes(self):
        for words in ("serviceaccount viewer", "clusterrole viewer --verb=list,watch --resource=persistentvolumes",
                      "clusterrolebinding viewer --clusterrole=viewer --serviceaccount=default:viewer"):
            self.cluster.mk_kubectl("create", *words.split())
        kubeconfig = pathlib.Path(self.desk.folder, "viewer.yaml")
        kubeconfig.write_text(json.dumps({
            "clusters": [{"name": "a", "cluster": {"server": f"https://{self.cluster.host.address}:{PORT}",
                                                   "insecure-skip-tls-verify": True}}],
            "users": [{"name": "a", "user": {"token": self.cluster.mk_kubectl("create", "token", "viewer").stdout.strip()}}],
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}], "current-context": "a"}))
        page = self.open_volumes("viewer", str(kubeconfig))
        page.sees("The list of operations", "forbidden")
        self.assertEqual(page.problems(), [])
