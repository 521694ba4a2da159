"""Which pods a namespace takes, by its labels pod-security.kubernetes.io/."""

from lab import fixture
from lab.fixture import OnSharedCluster, deployment, pod
from lab.wait import eventually

SAFE = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True, "runAsUser": 1000,
        "seccompProfile": {"type": "RuntimeDefault"}}
OF_P = 'allowPrivilegeEscalation != false (container "main" must set securityContext.allowPrivilegeEscalation=false)'


@fixture.unprivileged
class PodSecurity(OnSharedCluster):
    def label(self, status=200, **modes):
        labels = {"pod-security.kubernetes.io/" + mode.replace("_", "-"): level for mode, level in modes.items()}
        path = f"/api/v1/namespaces/{self.namespace}"
        answer = self.api.expect(status, "PATCH", path, {"metadata": {"labels": labels}},
                                 content_type="application/merge-patch+json")
        if status == 200:
            self.until_cached(path, answer.json)
        return answer

    def until_cached(self, path, wanted):
        """Admission looks into the server's cache, as does a read of any revision."""
        eventually(lambda: self.api.request("GET", path + "?resourceVersion=0").json.get("metadata") == wanted["metadata"],
                   10, f"{path} in the cache")

    def try_pod(self, **settings):
        return self.api.request("POST", self.core + "/pods?dryRun=All", pod("p", securityContext=settings))

    def test_a_namespace_takes_what_its_level_allows(self):
        self.assertEqual(self.try_pod(privileged=True).status, 201)
        self.label(enforce="baseline")
        self.assertEqual(self.try_pod().status, 201)
        refused = self.try_pod(privileged=True)
        self.assertEqual((refused.status, refused.json["message"]), (403, (
            'pods "p" is forbidden: violates PodSecurity "baseline:latest": privileged '
            '(container "main" must not set securityContext.privileged=true)')))
        self.label(enforce="restricted")
        refused = self.try_pod()
        self.assertEqual(refused.status, 403)
        self.assertIn('violates PodSecurity "restricted:latest": ' + OF_P, refused.json["message"])
        self.assertEqual(self.try_pod(**SAFE).status, 201)
        self.label(enforce_version="v1.0")  # before the rules on privilege escalation and capabilities
        self.assertEqual(self.try_pod(runAsNonRoot=True).status, 201)

    def test_makers_of_pods_are_warned_and_their_pods_refused(self):
        self.label(enforce="restricted", warn="restricted")
        answer = self.api.expect(201, "POST", self.apps + "/deployments?dryRun=All", deployment("d"))
        self.assertIn('would violate PodSecurity "restricted:latest": ' + OF_P, warnings_of(answer)[0])

    def test_labels_are_checked_and_pods_that_are_there_are_told_of(self):
        refused = self.label(422, enforce="strict")
        self.assertIn('must be one of privileged, baseline, restricted', refused.json["message"])
        old = self.api.create(self.core + "/pods", pod("old", spec={"schedulerName": "none"}))
        self.until_cached(self.core + "/pods/old", old)
        told = warnings_of(self.label(enforce="restricted"))
        self.assertIn("existing pods in namespace", told[0])
        self.assertIn("old: allowPrivilegeEscalation != false", told[1])


def warnings_of(answer):
    return [told.replace('\\"', '"') for told in answer.headers.get_all("Warning") or []]
