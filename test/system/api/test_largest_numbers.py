"""The largest numbers that the API accepts in a tenant's workloads do not exhaust or stop the server."""

import resource

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import deployment, pod
from lab.wait import eventually

INT32, INT64 = 2**31 - 1, 2**63 - 1
TIMES = {"minReadySeconds": INT32 - 1, "revisionHistoryLimit": INT32}
POD = {"terminationGracePeriodSeconds": INT64, "tolerations": [
    {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": INT64}]}
PROBE = {"exec": {"command": ["true"]}, "initialDelaySeconds": INT32, "periodSeconds": INT32, "timeoutSeconds": INT32,
         "failureThreshold": INT32}


def workload(kind, name, **more):
    spec = deployment(name, INT32, spec=POD, livenessProbe=PROBE)["spec"]
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec | more}


def job(name, **more):
    template = {"spec": pod(name, spec={"restartPolicy": "Never", "activeDeadlineSeconds": INT32})["spec"]}
    spec = {"template": template, "completions": INT32, "parallelism": INT32, "backoffLimit": INT32,
            "activeDeadlineSeconds": INT32, "ttlSecondsAfterFinished": INT32}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec | more}


WORKLOADS = [
    workload("Deployment", "rolling", **TIMES, progressDeadlineSeconds=INT32,
             strategy={"rollingUpdate": {"maxSurge": INT32, "maxUnavailable": INT32}}),
    workload("ReplicaSet", "plain", minReadySeconds=INT32),
    workload("StatefulSet", "ordered", **TIMES, ordinals={"start": INT32}),
    workload("StatefulSet", "parallel", podManagementPolicy="Parallel", updateStrategy={"rollingUpdate": {"partition": INT32}}),
    job("counted"),
    job("indexed", completionMode="Indexed", parallelism=100_000),
]


class LargestNumbers(fixture.PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "largest")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()
        resource.prlimit(cls.cluster.server.find(), resource.RLIMIT_DATA, (2 << 30, 2 << 30))

    def test_each_workload_fills_its_quota_and_the_server_keeps_working(self):
        for body in WORKLOADS:
            with self.subTest(name=body["metadata"]["name"]):
                namespace = self.cluster.namespace()
                self.api.create(f"/api/v1/namespaces/{namespace}/resourcequotas",
                                {"metadata": {"name": "one"}, "spec": {"hard": {"pods": "1"}}})
                self.api.create(f"/apis/{body['apiVersion']}/namespaces/{namespace}/{body['kind'].lower()}s", body)
                eventually(lambda namespace=namespace: [each["status"]["phase"] for each in self.cluster.pods(namespace)]
                           == ["Running"], 20, "its one pod")
        self.start(pod("ordinary"))

    def test_a_watch_with_the_longest_timeout_stays_open(self):
        changes = self.api.watch(self.core + "/configmaps", timeoutSeconds=INT64, fieldSelector="metadata.name=watched")
        self.addCleanup(changes.close)
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "watched"}})
        self.assertEqual(next(changes)["type"], "ADDED")
        self.api.delete(self.core + "/configmaps/watched")
        self.assertEqual(next(changes)["type"], "DELETED")

    def test_a_role_with_billions_of_combinations_is_refused_to_a_tenant(self):
        rbac = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.namespace}"
        self.api.create(rbac + "/rolebindings", {"metadata": {"name": "ada"}, "subjects": [{"kind": "User", "name": "ada"}],
                                                 "roleRef": {"kind": "ClusterRole", "name": "admin"}})

        def create(name, **rule):
            role = {"metadata": {"name": name}, "rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]} | rule]}
            return self.api.request("POST", rbac + "/roles", role, headers={"Impersonate-User": "ada"})

        names = [f"name{number}" for number in range(3000)]
        eventually(lambda: create("long", resourceNames=names).status == 201, 20, "a role with one long list")
        self.assertIn("too many combinations", create("wide", apiGroups=names, resources=names, resourceNames=names).text)

    def test_times_beyond_the_first_and_the_last_year_stay_readable(self):
        leases = f"/apis/coordination.k8s.io/v1/namespaces/{self.namespace}/leases"
        times = {"acquireTime": "0000-01-01T00:00:00.000000+14:00", "renewTime": "9999-12-31T23:59:59.000000-12:00"}
        stored = self.api.create(leases, {"metadata": {"name": "far"}, "spec": times})["spec"]
        self.assertEqual(stored, {"acquireTime": "0000-01-01T00:00:00.000000Z", "renewTime": "9999-12-31T23:59:59.000000Z"})
        self.api.expect(200, "GET", leases, headers={"Accept": "application/vnd.kubernetes.protobuf"})

    def test_an_expression_with_an_error_at_every_character_gets_a_short_answer(self):
        rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
        spec = {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "$" * 50_000}]}
        answer = self.api.expect(422, "POST", "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies",
                                 {"metadata": {"name": "wrong"}, "spec": spec})
        self.assertLess(len(answer.body), 500_000)
