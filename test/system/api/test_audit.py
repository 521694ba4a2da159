"""The audit log of a server that was started with kube-apiserver's flags for it."""

import json
import os
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import deployment
from lab.wait import eventually

POLICY = """
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: None, nonResourceURLs: ['/readyz*', '/healthz*']}
- {level: Metadata, resources: [{group: '', resources: [secrets]}]}
- {level: RequestResponse, verbs: [create, patch, delete], omitManagedFields: true}
"""


@fixture.unprivileged
class Audit(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "audited", agent=False)
        self.addCleanup(self.cluster.host.end)
        self.log = os.path.join(self.cluster.host.folder, "audit", "audit.log")
        policy = os.path.join(self.cluster.host.folder, "policy.yaml")
        with open(policy, "w", encoding="ascii") as out:
            out.write(POLICY)
        self.cluster.flags += ["--audit-log-path", self.log, "--audit-policy-file", policy]
        self.cluster.start()

    def events(self):
        with open(self.log, encoding="utf-8") as opened:
            return [json.loads(line) for line in opened]

    def events_of_clients(self):
        return [each for each in self.events() if not each.get("userAgent", "").startswith("mk/")]

    def test_who_did_what_is_written_down_as_far_as_the_policy_says(self):
        core = "/api/v1/namespaces/default"
        self.cluster.api.create(core + "/secrets", {"metadata": {"name": "s"}, "stringData": {"k": "hidden"}})
        answer = self.cluster.api.request("POST", core + "/configmaps", {"metadata": {"name": "c"}, "data": {"k": "v"}})
        self.cluster.api.request("DELETE", core + "/configmaps/none")
        self.cluster.api.get(core + "/configmaps")
        seen = eventually(lambda: len(self.events_of_clients()) >= 3 and self.events_of_clients(), 10, "three events")
        self.assertEqual([(each["verb"], each["objectRef"]["resource"], each["responseStatus"]["code"]) for each in seen],
                         [("create", "secrets", 201), ("create", "configmaps", 201), ("delete", "configmaps", 404)])
        self.assertNotIn("hidden", json.dumps(seen[0]))
        self.assertEqual(seen[1]["auditID"], answer.headers["Audit-Id"])
        self.assertEqual(seen[1]["responseObject"]["data"], {"k": "v"})
        self.assertNotIn("managedFields", seen[1]["responseObject"]["metadata"])
        self.assertEqual(seen[2]["responseStatus"]["reason"], "NotFound")
        self.assertEqual(oct(os.stat(self.log).st_mode & 0o777), "0o600")

    def test_the_controllers_are_written_down_too(self):
        self.cluster.api.create("/apis/apps/v1/namespaces/default/deployments", deployment("d", replicas=0))

        def made_by_controller():
            return [each for each in self.events() if each.get("objectRef", {}).get("resource") == "replicasets"
                    and each["verb"] == "create"]

        event = eventually(made_by_controller, 10, "the creation of a ReplicaSet")[0]
        self.assertEqual(event["user"]["username"], "system:serviceaccount:kube-system:deployment-controller")
        self.assertEqual(event["responseObject"]["metadata"]["ownerReferences"][0]["name"], "d")

    def test_a_path_without_a_policy_is_refused(self):
        self.cluster.stop()
        told = self.cluster.host.run(*self.cluster.server_words()[:-2], check=False)
        self.assertNotEqual(told.returncode, 0)
        self.assertIn("--audit-policy-file", told.stdout + told.stderr)
