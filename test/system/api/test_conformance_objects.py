"""What Kubernetes' conformance tests ask of single kinds, beyond the life that every object has (test_api_resources)."""

import base64

from lab import fixture
from lab.fixture import OnSharedCluster
from lab.wait import eventually, stays

POD_SPEC = {"containers": [{"name": "c", "image": "registry.example/none:v1"}], "nodeSelector": {"never": "here"}}


@fixture.unprivileged
class Events(OnSharedCluster):
    """One store, two shapes."""

    def setUp(self):
        super().setUp()
        self.old, self.new = self.core + "/events", f"/apis/events.k8s.io/v1/namespaces/{self.namespace}/events"

    def test_both_shapes_tell_the_same_to_the_microsecond(self):
        self.api.create(self.new, {
            "metadata": {"name": "a", "labels": {"test": "yes"}}, "eventTime": "2026-01-02T03:04:05.123456Z",
            "reportingController": "example.com/c", "reportingInstance": "i", "action": "Do", "reason": "Why",
            "type": "Normal", "note": "what happened", "regarding": {"kind": "Pod", "name": "p", "namespace": self.namespace},
            "series": {"count": 2, "lastObservedTime": "2026-01-02T03:04:06.654321Z"}})
        seen = self.api.get(self.old + "/a")
        self.assertEqual((seen["message"], seen["involvedObject"]["name"], seen["reportingComponent"], seen["eventTime"],
                          seen["series"]["lastObservedTime"]),
                         ("what happened", "p", "example.com/c", "2026-01-02T03:04:05.123456Z",
                          "2026-01-02T03:04:06.654321Z"))
        self.api.create(self.old, {
            "metadata": {"name": "b", "labels": {"test": "yes"}}, "involvedObject": {"name": "q", "namespace": self.namespace},
            "reason": "Old", "message": "m", "source": {"component": "kubelet", "host": "h"}, "type": "Warning", "count": 3,
            "firstTimestamp": "2026-01-02T03:04:05Z", "lastTimestamp": "2026-01-02T03:04:06Z"})
        seen = self.api.get(self.new + "/b")
        self.assertEqual((seen["note"], seen["regarding"]["name"], seen["deprecatedCount"], seen["deprecatedSource"],
                          seen["deprecatedFirstTimestamp"]),
                         ("m", "q", 3, {"component": "kubelet", "host": "h"}, "2026-01-02T03:04:05Z"))
        for path, selector, wanted in (
                (self.old, "reportingComponent=example.com/c", "a"), (self.new, "reportingController=example.com/c", "a"),
                (self.old, "involvedObject.name=q", "b"), (self.new, "regarding.name=q", "b"), (self.old, "reason=Old", "b"),
                (self.new, "type=Normal", "a"), (self.old, "source=kubelet", "b")):
            with self.subTest(selector=selector):
                found = self.api.get(f"{path}?fieldSelector={selector.replace('=', '%3D')}")["items"]
                self.assertEqual([each["metadata"]["name"] for each in found], [wanted])
        changed = self.api.get(self.new + "/a")
        changed["metadata"]["resourceVersion"] = ""
        changed["series"]["count"] = 7
        self.api.replace(self.new + "/a", changed)
        self.assertEqual(self.api.patch("strategic", self.old + "/a", {"message": "again"})["series"]["count"], 7)
        everywhere = self.api.get("/apis/events.k8s.io/v1/events?labelSelector=test%3Dyes")["items"]
        self.assertLessEqual({"a", "b"}, {each["metadata"]["name"] for each in everywhere})
        self.api.delete(self.new + "?labelSelector=test%3Dyes")
        self.assertEqual(self.api.get(self.old + "?labelSelector=test%3Dyes")["items"], [])


@fixture.unprivileged
class ConfigMapsAndSecrets(OnSharedCluster):
    def test_keys_are_checked_and_text_becomes_bytes(self):
        for resource in ("configmaps", "secrets"):
            answer = self.api.request("POST", f"{self.core}/{resource}", {"metadata": {"name": "a"}, "data": {"": "dg=="}})
            self.assertEqual((answer.status, answer.json["reason"]), (422, "Invalid"))
        made = self.api.create(self.core + "/secrets", {"metadata": {"name": "a"}, "data": {"a": "YQ==", "b": "YQ=="},
                                                        "stringData": {"b": "b"}})
        self.assertEqual((made["type"], made["data"], "stringData" in made), ("Opaque", {"a": "YQ==", "b": "Yg=="}, False))
        bad = self.api.request("POST", self.core + "/secrets", {"metadata": {"name": "c"}, "data": {"a": "!"}})
        self.assertEqual(bad.status, 400)

    def test_what_is_immutable_only_gets_labels_and_deleted(self):
        for resource in ("configmaps", "secrets"):
            one = f"{self.core}/{resource}/a"
            self.api.create(f"{self.core}/{resource}", {"metadata": {"name": "a"}, "data": {"k": "dg=="}, "immutable": True})
            for change in ({"data": {"k": "dw=="}}, {"immutable": False}, {"immutable": None},
                           *([{"binaryData": {"b": "YQ=="}}] if resource == "configmaps" else [])):
                with self.subTest(resource=resource, change=change):
                    answer = self.api.request("PATCH", one, change, "application/merge-patch+json")
                    self.assertEqual((answer.status, "field is immutable when `immutable` is set" in answer.text),
                                     (422, True), answer)
            self.api.patch("merge", one, {"metadata": {"labels": {"a": "b"}, "annotations": {"c": "d"}}})
            self.api.delete(one)


@fixture.unprivileged
class StatusAndSpec(OnSharedCluster):
    def test_each_write_touches_its_own_half(self):
        networking = f"/apis/networking.k8s.io/v1/namespaces/{self.namespace}/ingresses"
        self.api.create(networking, {"metadata": {"name": "a"}, "spec": {
            "ingressClassName": "nobody", "defaultBackend": {"service": {"name": "s", "port": {"number": 80}}}}})
        changed = self.api.patch("merge", networking + "/a/status", {
            "metadata": {"annotations": {"seen": "yes"}}, "spec": {"ingressClassName": "never"},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}})
        self.assertEqual((changed["metadata"]["annotations"], changed["spec"]["ingressClassName"],
                          changed["status"]["loadBalancer"]["ingress"][0]["ip"]), ({"seen": "yes"}, "nobody", "192.0.2.1"))
        changed = self.api.patch("merge", networking + "/a", {"status": {"loadBalancer": None}})
        self.assertEqual(changed["status"]["loadBalancer"]["ingress"][0]["ip"], "192.0.2.1")

    def test_conditions_of_requests_come_through_approval_alone(self):
        from test_api_resources import certificate_request

        path = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
        one = f"{path}/{self.namespace}"
        self.addCleanup(self.api.request, "DELETE", one)
        self.api.create(path, {"metadata": {"name": self.namespace}, "spec": {
            "request": certificate_request(), "signerName": "example.com/none", "usages": ["client auth"],
            "expirationSeconds": 3600}})
        condition = {"type": "Approved", "status": "True", "reason": "R", "message": "m",
                     "lastUpdateTime": "2026-01-02T03:04:05Z"}
        self.api.patch("merge", one, {"status": {"conditions": [condition]}})
        self.assertNotIn("conditions", self.api.get(one).get("status", {}))
        approved = self.api.patch("merge", one + "/approval", {"status": {"conditions": [condition]}})
        self.assertEqual([each["lastUpdateTime"] for each in approved["status"]["conditions"]], ["2026-01-02T03:04:05Z"])
        pem = "-----BEGIN CERTIFICATE-----\nTm8=\n-----END CERTIFICATE-----\n"
        refused = self.api.request("PATCH", one + "/status", {"status": {"certificate": base64.b64encode(b"no").decode()}},
                                   "application/merge-patch+json")
        self.assertEqual(refused.status, 422, refused)
        self.assertNotIn("certificate", self.api.patch("merge", one + "/approval", {
            "status": {"certificate": base64.b64encode(pem.encode()).decode()}})["status"])

    def test_a_node_needs_no_kubelet(self):
        path, one = "/api/v1/nodes", f"/api/v1/nodes/{self.namespace}"
        self.addCleanup(self.api.request, "DELETE", one)
        made = self.api.create(path, {"metadata": {"name": self.namespace}, "spec": {"unschedulable": True},
                                      "status": {"nodeInfo": {"machineID": "own"}}})
        self.assertEqual(made["status"]["nodeInfo"]["machineID"], "own")  # unlike other kinds' it counts at once
        self.api.patch("strategic", one, {"metadata": {"labels": {"seen": "yes"}}})
        status = {"capacity": {"pods": "1"}, "conditions": [{"type": "Own", "status": "True"}]}
        changed = self.api.patch("strategic", one + "/status", {"status": status})
        self.assertIn("Own", [each["type"] for each in changed["status"]["conditions"]])
        self.assertEqual(changed["metadata"]["labels"]["seen"], "yes")


@fixture.unprivileged
class SingleKinds(OnSharedCluster):
    def test_what_each_kind_insists_on(self):
        cases = (
            ("/apis/scheduling.k8s.io/v1/priorityclasses", {"value": 7}, {"value": 8}, "value: Forbidden: may not be changed"),
            ("/apis/node.k8s.io/v1/runtimeclasses", {"handler": "a"}, {"handler": "b"}, "handler: Invalid value"),
            ("/apis/storage.k8s.io/v1/storageclasses", {"provisioner": "example.com/a"}, {"provisioner": "example.com/b"},
             "field is immutable"),
            ("/apis/networking.k8s.io/v1/ingressclasses", {"spec": {"controller": "example.com/a"}},
             {"spec": {"controller": "example.com/b"}}, "spec.controller: Invalid value"),
            (f"/apis/resource.k8s.io/v1/namespaces/{self.namespace}/resourceclaims",
             {"spec": {"devices": {"requests": [{"name": "a", "exactly": {"deviceClassName": "a"}}]}}},
             {"spec": {"devices": {"requests": [{"name": "b", "exactly": {"deviceClassName": "a"}}]}}}, "field is immutable"),
        )
        for path, body, change, told in cases:
            with self.subTest(path=path):
                one = f"{path}/{self.namespace}"
                self.addCleanup(self.api.request, "DELETE", one)
                self.api.create(path, {"metadata": {"name": self.namespace}, **body})
                answer = self.api.request("PATCH", one, change, "application/merge-patch+json")
                self.assertEqual((answer.status, told in answer.json["message"]), (422, True), answer)

    def test_service_ranges_and_their_addresses(self):
        networking = "/apis/networking.k8s.io/v1"
        first = self.api.get(networking + "/servicecidrs/kubernetes")
        ready = {each["type"]: each["status"] for each in first["status"]["conditions"]}
        self.assertEqual(ready["Ready"], "True")
        parent = {"parentRef": {"resource": "services", "name": "a", "namespace": self.namespace}}
        for name, spec, told in (("10.43.077.1", parent, "metadata.name"), ("10.43.77.1", {}, "spec.parentRef: Required value")):
            answer = self.api.request("POST", networking + "/ipaddresses", {"metadata": {"name": name}, "spec": spec})
            self.assertEqual((answer.status, told in answer.json["message"]), (422, True), answer)

    def test_leases_keep_their_microseconds(self):
        path = f"/apis/coordination.k8s.io/v1/namespaces/{self.namespace}/leases"
        spec = {"holderIdentity": "h", "leaseDurationSeconds": 30, "leaseTransitions": 0,
                "acquireTime": "0001-02-03T04:05:06.000007Z", "renewTime": "2026-01-02T03:04:05.123456Z"}
        self.assertEqual(self.api.create(path, {"metadata": {"name": "a"}, "spec": spec})["spec"], spec)
        self.assertEqual(self.api.get(path + "/a")["spec"], spec)


@fixture.unprivileged
class ServiceAccounts(OnSharedCluster):
    def test_what_every_namespace_has_comes_back_and_is_put_right(self):
        account, bundle = self.core + "/serviceaccounts/default", self.core + "/configmaps/kube-root-ca.crt"
        first = eventually(lambda: self.api.get(bundle), what="the CA of the cluster")
        uid = self.api.get(account)["metadata"]["uid"]
        for one in (account, bundle):
            self.api.delete(one)
        eventually(lambda: self.api.get(account)["metadata"]["uid"] != uid, what="a new account")
        eventually(lambda: self.api.get(bundle)["data"] == first["data"], what="a new bundle")
        self.api.patch("merge", bundle, {"data": {"ca.crt": "wrong", "more": "x"}})
        eventually(lambda: self.api.get(bundle)["data"] == first["data"], what="the right bundle")

    def test_pods_get_the_token_unless_they_or_their_account_decline(self):
        self.api.create(self.core + "/serviceaccounts", {"metadata": {"name": "no"}, "automountServiceAccountToken": False})
        eventually(lambda: self.api.get(self.core + "/serviceaccounts/default"))
        for number, (account, own, wanted) in enumerate((
                ("default", None, True), ("default", False, False), ("no", None, False), ("no", True, True))):
            spec = dict(POD_SPEC, serviceAccountName=account)
            if own is not None:
                spec["automountServiceAccountToken"] = own
            made = self.api.create(self.core + "/pods", {"metadata": {"name": f"p{number}"}, "spec": spec})
            mounts = [each["mountPath"] for each in made["spec"]["containers"][0].get("volumeMounts", [])]
            self.assertEqual("/var/run/secrets/kubernetes.io/serviceaccount" in mounts, wanted, (account, own))
            if wanted:
                sources = [source for volume in made["spec"]["volumes"] for source in volume["projected"]["sources"]]
                self.assertEqual([next(iter(source)) for source in sources],
                                 ["serviceAccountToken", "configMap", "downwardAPI"])

    def test_a_token_tells_whose_it_is(self):
        pod = self.api.create(self.core + "/pods", {"metadata": {"name": "p"}, "spec": POD_SPEC})
        bound = {"kind": "Pod", "apiVersion": "v1", "name": "p", "uid": pod["metadata"]["uid"]}
        token = self.api.create(self.core + "/serviceaccounts/default/token", {"spec": {"boundObjectRef": bound}})["status"]
        review = self.api.create("/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": token["token"]}})["status"]
        user = review["user"]
        self.assertTrue(review["authenticated"])
        self.assertEqual(user["username"], f"system:serviceaccount:{self.namespace}:default")
        self.assertIn("system:serviceaccounts:" + self.namespace, user["groups"])
        self.assertEqual(user["uid"], self.api.get(self.core + "/serviceaccounts/default")["metadata"]["uid"])
        self.assertEqual(user["extra"]["authentication.kubernetes.io/pod-uid"], [pod["metadata"]["uid"]])
        self.assertTrue(user["extra"]["authentication.kubernetes.io/credential-id"][0].startswith("JTI="))
        claims = token["token"].split(".")[1]
        self.assertIn(b"kubernetes.io", base64.urlsafe_b64decode(claims + "=" * (-len(claims) % 4)))
        keys = self.api.get("/openid/v1/jwks")["keys"]
        self.assertTrue(all(key["kid"] for key in keys))

    def test_reviews_say_what_an_impersonated_request_gets(self):
        user = {"Impersonate-User": "jane", "Impersonate-Group": "readers", "Impersonate-Uid": "7"}
        rbac = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{self.namespace}"
        attributes = {"verb": "list", "resource": "configmaps", "namespace": self.namespace}
        spec = {"user": "jane", "groups": ["readers"], "uid": "7", "resourceAttributes": attributes}
        for allowed in (False, True):
            if allowed:
                self.api.create(rbac + "/rolebindings", {
                    "metadata": {"name": "r"}, "subjects": [{"kind": "Group", "name": "readers", "apiGroup":
                                                             "rbac.authorization.k8s.io"}],
                    "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}})
            for path in ("/apis/authorization.k8s.io/v1/subjectaccessreviews",
                         f"/apis/authorization.k8s.io/v1/namespaces/{self.namespace}/localsubjectaccessreviews"):
                self.assertEqual(self.api.create(path, {"spec": spec})["status"]["allowed"], allowed)
            got = self.api.request("GET", self.core + "/configmaps", headers=user)
            self.assertEqual(got.status, 200 if allowed else 403)


@fixture.unprivileged
class Storage(OnSharedCluster):
    def test_protected_volumes_go_when_nobody_uses_them(self):
        volumes, claims = "/api/v1/persistentvolumes", self.core + "/persistentvolumeclaims"
        one = f"{volumes}/{self.namespace}"
        self.addCleanup(self.api.request, "DELETE", one)
        spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": self.namespace, "volumeMode": "Filesystem"}
        made = self.api.create(volumes, {"metadata": {"name": self.namespace}, "spec": {
            **spec, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/tmp"},
            "claimRef": {"namespace": self.namespace, "name": "c"}}})
        self.assertEqual(made["metadata"]["finalizers"], ["kubernetes.io/pv-protection"])
        made = self.api.create(claims, {"metadata": {"name": "c"}, "spec": {
            **spec, "resources": {"requests": {"storage": "1Gi"}}}})
        self.assertEqual(made["metadata"]["finalizers"], ["kubernetes.io/pvc-protection"])
        eventually(lambda: self.api.get(claims + "/c")["status"]["phase"] == "Bound", what="the claim is bound")
        condition = {"type": "Own", "status": "True", "lastProbeTime": None, "lastTransitionTime": None}
        self.api.patch("merge", claims + "/c/status", {"status": {"conditions": [condition]}})
        stays(lambda: "Own" in [each["type"] for each in self.api.get(claims + "/c")["status"].get("conditions", [])], 1)
        self.api.delete(one)
        self.assertIn("deletionTimestamp", self.api.get(one)["metadata"])
        self.api.delete(claims + "/c")
        for path in (claims + "/c", one):
            eventually(lambda path=path: self.api.request("GET", path).status == 404, what=path + " is gone")

    def test_drivers_and_capacities(self):
        storage = "/apis/storage.k8s.io/v1"
        self.addCleanup(self.api.request, "DELETE", f"{storage}/csidrivers/{self.namespace}")
        spec = self.api.create(storage + "/csidrivers", {"metadata": {"name": self.namespace}, "spec": {}})["spec"]
        self.assertEqual((spec["attachRequired"], spec["podInfoOnMount"], spec["fsGroupPolicy"], spec["volumeLifecycleModes"]),
                         (True, False, "ReadWriteOnceWithFSType", ["Persistent"]))
        capacities = f"{storage}/namespaces/{self.namespace}/csistoragecapacities"
        self.api.create(capacities, {"metadata": {"name": "a"}, "storageClassName": "s", "capacity": "1Gi"})
        everywhere = self.api.get(storage + "/csistoragecapacities")["items"]
        self.assertIn(self.namespace, [each["metadata"]["namespace"] for each in everywhere])


@fixture.unprivileged
class Devices(OnSharedCluster):
    def test_claims_keep_what_is_empty_and_who_owns_it(self):
        path = f"/apis/resource.k8s.io/v1/namespaces/{self.namespace}/resourceclaims"
        claim = {"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "metadata": {"name": "a"},
                 "spec": {"devices": {"requests": [{"name": "a", "exactly": {"deviceClassName": "a"}}]}}}
        first = self.api.apply(path + "/a", claim, force=True)
        self.assertEqual(first.status, 201, first)
        again = self.api.apply(path + "/a", claim, force=True)
        self.assertEqual(again.json["metadata"]["resourceVersion"], first.json["metadata"]["resourceVersion"])
        status = {key: claim[key] for key in ("apiVersion", "kind", "metadata")}
        written = self.api.apply(path + "/a/status", {**status, "status": {"allocation": {}}}, "driver", force=True)
        self.assertEqual((written.status, "allocation" in written.json["status"]), (200, True), written)
        owned = {each["manager"]: each["fieldsV1"] for each in written.json["metadata"]["managedFields"]}
        self.assertEqual(list(owned["driver"]), ["f:status"])
        self.assertNotIn("f:status", owned["test"])

    def test_selectors_of_classes_are_compiled(self):
        path = "/apis/resource.k8s.io/v1/deviceclasses"
        self.addCleanup(self.api.request, "DELETE", f"{path}/{self.namespace}")
        for expression, status in (("device.nothing ==", 422), ("1 + 1", 422), ("device.driver == 'example.com'", 201)):
            with self.subTest(expression=expression):
                answer = self.api.request("POST", path, {"metadata": {"name": self.namespace}, "spec": {
                    "selectors": [{"cel": {"expression": expression}}]}})
                self.assertEqual(answer.status, status, answer)
