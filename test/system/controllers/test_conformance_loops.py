"""What Kubernetes' conformance tests ask of the loops around objects that need no running container."""

from lab import fixture
from lab.fixture import OnSharedCluster
from lab.wait import eventually, stays

POD_SPEC = {"containers": [{"name": "c", "image": "registry.example/none:v1"}], "nodeSelector": {"never": "here"},
            "terminationGracePeriodSeconds": 0}
JOB = {"template": {"spec": dict(POD_SPEC, restartPolicy="Never")}}


def owner(made, **more):
    return {"apiVersion": made["apiVersion"], "kind": made["kind"], "name": made["metadata"]["name"],
            "uid": made["metadata"]["uid"], **more}


class Loops(OnSharedCluster):
    def gone(self, path):
        eventually(lambda: self.api.request("GET", path).status == 404, what=path + " is gone")

    def pod(self, name, metadata=None, **spec):
        return self.api.create(self.core + "/pods", {"metadata": {"name": name, **(metadata or {})},
                                                     "spec": {**POD_SPEC, **spec}})


@fixture.unprivileged
class Namespaces(Loops):
    def make(self, **metadata):
        name = self.namespace + "-x"
        made = self.api.create("/api/v1/namespaces", {"metadata": {"name": name, **metadata}})
        self.assertEqual(made["metadata"]["labels"]["kubernetes.io/metadata.name"], name)
        self.assertEqual(made["spec"]["finalizers"], ["kubernetes"])
        return f"/api/v1/namespaces/{name}"

    def test_pods_go_first_and_hold_up_the_rest(self):
        one = self.make()
        eventually(lambda: self.api.get(one + "/serviceaccounts/default"))
        self.api.create(one + "/configmaps", {"metadata": {"name": "a"}})
        self.api.create(one + "/pods", {"metadata": {"name": "p", "finalizers": ["example.com/hold"]}, "spec": POD_SPEC})
        self.api.delete(one)
        conditions = lambda: {each["type"]: each["status"] for each in self.api.get(one)["status"].get("conditions", [])}
        eventually(lambda: conditions().get("NamespaceDeletionContentFailure") == "True"
                   or conditions().get("NamespaceFinalizersRemaining") == "True", what="what holds it up is said")
        self.assertEqual(conditions().get("NamespaceDeletionContentFailure"), "True")
        stays(lambda: self.api.request("GET", one + "/configmaps/a").status == 200, 1, "the ConfigMap waits for the pod")
        refused = self.api.request("POST", one + "/configmaps", {"metadata": {"name": "b"}})
        self.assertEqual((refused.status, refused.json["details"]["causes"][0]["reason"]), (403, "NamespaceTerminating"))
        self.api.patch("merge", one + "/pods/p", {"metadata": {"finalizers": None}})
        self.gone(one)

    def test_both_kinds_of_finalizers_and_a_foreign_condition(self):
        one = self.make(finalizers=["example.com/own"])
        self.api.patch("merge", one, {"spec": {"finalizers": []}})
        self.assertEqual(self.api.get(one)["spec"]["finalizers"], ["kubernetes"])
        condition = {"type": "StatusPatch", "status": "True", "reason": "E2E", "message": "Patched"}
        now = self.api.patch("merge", one + "/status", {"metadata": {"annotations": {"seen": "yes"}},
                                                        "status": {"conditions": [condition]}})
        self.assertEqual((now["status"]["conditions"][-1]["type"], now["metadata"]["annotations"]["seen"]),
                         ("StatusPatch", "yes"))
        self.api.delete(one)
        eventually(lambda: "finalizers" not in self.api.get(one).get("spec", {}), what="the content is gone")
        self.assertEqual(self.api.get(one)["status"]["phase"], "Terminating")
        self.api.patch("merge", one, {"metadata": {"finalizers": None}})
        self.gone(one)


@fixture.unprivileged
class Quotas(Loops):
    def used(self, name="q"):
        return self.api.get(f"{self.core}/resourcequotas/{name}").get("status", {}).get("used", {})

    def quota(self, hard, name="q", **spec):
        self.api.create(self.core + "/resourcequotas", {"metadata": {"name": name}, "spec": {"hard": hard, **spec}})
        eventually(lambda: set(self.used(name)) == set(hard), what="the quota is counted")

    def test_each_kind_is_counted_and_given_back(self):
        claim = {"spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "gold",
                          "resources": {"requests": {"storage": "1Gi"}}}}
        controller = {"spec": {"replicas": 0, "selector": {"a": "b"},
                               "template": {"metadata": {"labels": {"a": "b"}}, "spec": POD_SPEC}}}
        service = {"spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}}
        cases = (
            ("services", service, {"services": "1", "services.nodeports": "1", "services.loadbalancers": "1"}),
            ("secrets", {}, {"secrets": "1"}),
            ("replicationcontrollers", controller, {"replicationcontrollers": "1"}),
            ("persistentvolumeclaims", claim, {"persistentvolumeclaims": "1", "requests.storage": "1Gi",
                                               "gold.storageclass.storage.k8s.io/requests.storage": "1Gi"}),
            ("podtemplates", {"template": {"spec": POD_SPEC}}, {"count/podtemplates": "1"}),
        )
        names = {name for _, _, counted in cases for name in counted}
        self.quota({name: "5Gi" if "storage" in name else "5" for name in names})
        before = self.used()
        self.assertEqual(set(before.values()), {"0"})
        for resource, body, counted in cases:
            with self.subTest(resource=resource):
                self.api.create(f"{self.core}/{resource}", {"metadata": {"name": "a"}, **body})
                self.assertEqual(self.used(), {**before, **counted})
                self.api.delete(f"{self.core}/{resource}/a")
                eventually(lambda: self.used() == before, what="it is given back")

    def test_scopes_and_extended_resources_of_pods(self):
        self.quota({"pods": "5"}, "ends", scopes=["Terminating"])
        self.quota({"pods": "5"}, "stays", scopes=["NotTerminating"])
        self.quota({"pods": "5"}, "best", scopes=["BestEffort"])
        self.quota({"requests.example.com/gpu": "3", "requests.cpu": "1", "limits.memory": "1Gi"}, "sized",
                   scopes=["NotBestEffort"])
        self.quota({"requests.ephemeral-storage": "1Gi"}, "disk")  # no scope applies to it
        self.pod("a", activeDeadlineSeconds=3600)
        resources = {"requests": {"cpu": "500m", "example.com/gpu": "2", "ephemeral-storage": "1Mi"},
                     "limits": {"cpu": "1", "memory": "10Mi", "example.com/gpu": "2"}}
        self.pod("b", containers=[{"name": "c", "image": "registry.example/none:v1", "resources": resources}])
        self.assertEqual([self.used(name)["pods"] for name in ("ends", "stays", "best")], ["1", "1", "1"])
        self.assertEqual(self.used("sized"), {"requests.example.com/gpu": "2", "requests.cpu": "500m",
                                              "limits.memory": "10Mi"})
        self.assertEqual(self.used("disk"), {"requests.ephemeral-storage": "1Mi"})
        again = self.api.request("POST", self.core + "/pods", {"metadata": {"name": "c"}, "spec": {
            **POD_SPEC, "containers": [{"name": "c", "image": "i", "resources": resources}]}})
        self.assertEqual((again.status, "exceeded quota: sized" in again.json["message"]), (403, True))

    def test_a_status_that_a_client_wrote_is_put_right(self):
        self.quota({"secrets": "5"})
        self.api.patch("merge", self.core + "/resourcequotas/q/status", {"status": {"hard": {"secrets": "9"}}})
        eventually(lambda: self.api.get(self.core + "/resourcequotas/q")["status"]["hard"] == {"secrets": "5"})

    def test_limit_ranges_fill_in_and_refuse(self):
        ranges = self.core + "/limitranges"
        limit = {"type": "Container", "min": {"cpu": "50m"}, "max": {"cpu": "1"}, "default": {"cpu": "500m"},
                 "defaultRequest": {"cpu": "100m"}, "maxLimitRequestRatio": {"cpu": "5"}}
        self.api.create(ranges, {"metadata": {"name": "r"}, "spec": {"limits": [limit]}})
        made = self.pod("a")["spec"]["containers"][0]["resources"]
        self.assertEqual(made, {"requests": {"cpu": "100m"}, "limits": {"cpu": "500m"}})

        def ask(name, **resources):
            return self.api.request("POST", self.core + "/pods", {"metadata": {"name": name}, "spec": {
                **POD_SPEC, "containers": [{"name": "c", "image": "i", "resources": resources}]}})

        self.assertEqual(ask("b", limits={"cpu": "200m"}).json["spec"]["containers"][0]["resources"]["requests"]["cpu"], "200m")
        for resources, told in (({"requests": {"cpu": "10m"}, "limits": {"cpu": "20m"}}, "minimum cpu usage per Container is 50m"),
                                ({"requests": {"cpu": "2"}, "limits": {"cpu": "2"}}, "maximum cpu usage per Container is 1"),
                                ({"requests": {"cpu": "100m"}, "limits": {"cpu": "1"}}, "cpu max limit to request ratio")):
            refused = ask("c", **resources)
            self.assertEqual((refused.status, told in refused.json["message"]), (403, True), refused)
        self.api.patch("merge", ranges + "/r", {"spec": {"limits": [{**limit, "min": {"cpu": "10m"}}]}})
        self.assertEqual(ask("d", requests={"cpu": "10m"}, limits={"cpu": "20m"}).status, 201)


@fixture.unprivileged
class Collecting(Loops):
    def config_map(self, name, *owners, **metadata):
        references = {"ownerReferences": list(owners)} if owners else {}
        return self.api.create(self.core + "/configmaps", {"metadata": {"name": name, **references, **metadata}})

    def delete(self, name, **options):
        self.api.delete(f"{self.core}/configmaps/{name}", {"apiVersion": "v1", "kind": "DeleteOptions", **options})

    def test_orphans_lose_their_owner_and_stay(self):
        for name, options in (("a", {"propagationPolicy": "Orphan"}), ("b", {"orphanDependents": True})):
            parent = self.config_map(name)
            self.config_map(name + "-child", owner(parent))
            self.delete(name, **options)
            self.gone(f"{self.core}/configmaps/{name}")
            self.assertNotIn("ownerReferences", self.api.get(f"{self.core}/configmaps/{name}-child")["metadata"])
        stays(lambda: self.api.request("GET", self.core + "/configmaps/a-child").status == 200, 2)

    def test_an_owner_deleted_in_the_foreground_waits_for_those_who_block(self):
        parent = self.config_map("a")
        self.config_map("child", owner(parent, blockOwnerDeletion=True), finalizers=["example.com/hold"])
        self.delete("a", propagationPolicy="Foreground")
        left = self.api.get(self.core + "/configmaps/a")["metadata"]
        self.assertEqual(left["finalizers"], ["foregroundDeletion"])
        eventually(lambda: "deletionTimestamp" in self.api.get(self.core + "/configmaps/child")["metadata"])
        stays(lambda: self.api.request("GET", self.core + "/configmaps/a").status == 200, 1)
        self.api.patch("merge", self.core + "/configmaps/child", {"metadata": {"finalizers": None}})
        self.gone(self.core + "/configmaps/a")

    def test_one_living_owner_is_enough(self):
        going, living = self.config_map("going"), self.config_map("living")
        self.config_map("child", owner(going, blockOwnerDeletion=True), owner(living))
        self.delete("going", propagationPolicy="Foreground")
        self.gone(self.core + "/configmaps/going")
        left = self.api.get(self.core + "/configmaps/child")["metadata"]["ownerReferences"]
        self.assertEqual([each["name"] for each in left], ["living"])

    def test_a_circle_does_not_hold_itself(self):
        made = [self.pod(name) for name in "abc"]
        for number, name in enumerate("abc"):
            reference = owner(made[number - 1], controller=True, blockOwnerDeletion=True)
            self.api.patch("strategic", f"{self.core}/pods/{name}", {"metadata": {"ownerReferences": [reference]}})
        self.api.delete(self.core + "/pods/a", {"propagationPolicy": "Foreground"})
        for name in "abc":
            self.gone(f"{self.core}/pods/{name}")

    def test_a_deletion_can_name_what_it_means(self):
        made = self.config_map("a")
        for precondition in ({"uid": "another"}, {"resourceVersion": "1"}):
            answer = self.api.request("DELETE", self.core + "/configmaps/a", {"preconditions": precondition})
            self.assertEqual((answer.status, answer.json["reason"]), (409, "Conflict"))
        self.delete("a", preconditions={"uid": made["metadata"]["uid"]})


@fixture.unprivileged
class Budgets(Loops):
    def test_a_budget_changes_from_one_bound_to_the_other(self):
        path = f"/apis/policy/v1/namespaces/{self.namespace}/poddisruptionbudgets"
        self.api.create(path, {"metadata": {"name": "a", "labels": {"test": "yes"}}, "spec": {
            "minAvailable": 1, "selector": {"matchLabels": {"app": "a"}}}})
        status = lambda: self.api.get(path + "/a").get("status", {})
        eventually(lambda: status().get("observedGeneration") == 1)
        self.assertEqual({key: status()[key] for key in ("currentHealthy", "desiredHealthy", "expectedPods", "disruptionsAllowed")},
                         {"currentHealthy": 0, "desiredHealthy": 1, "expectedPods": 0, "disruptionsAllowed": 0})
        self.api.patch("merge", path + "/a", {"spec": {"minAvailable": None, "maxUnavailable": "50%"}})
        eventually(lambda: status().get("observedGeneration") == 2)
        self.api.patch("merge", path + "/a/status", {"status": {"disruptionsAllowed": 7}})
        eventually(lambda: status()["disruptionsAllowed"] == 0, what="the controller puts it right")
        both = self.api.request("PATCH", path + "/a", {"spec": {"minAvailable": 1}}, "application/merge-patch+json")
        self.assertEqual(both.status, 422)
        self.api.delete(path + "?labelSelector=test%3Dyes")
        self.assertEqual(self.api.get("/apis/policy/v1/poddisruptionbudgets?labelSelector=test%3Dyes")["items"], [])


@fixture.unprivileged
class PodAdmission(Loops):
    def test_runtime_classes_must_exist_and_bring_their_overhead(self):
        path = "/apis/node.k8s.io/v1/runtimeclasses"
        refused = self.api.request("POST", self.core + "/pods?dryRun=All", {
            "metadata": {"name": "a"}, "spec": {**POD_SPEC, "runtimeClassName": self.namespace}})
        self.assertEqual((refused.status, refused.json["reason"]), (403, "Forbidden"))
        self.addCleanup(self.api.request, "DELETE", f"{path}/{self.namespace}")
        overhead = {"cpu": "10m", "memory": "1Mi"}
        self.api.create(path, {"metadata": {"name": self.namespace}, "handler": "runc", "overhead": {"podFixed": overhead}})
        self.assertEqual(self.pod("a", runtimeClassName=self.namespace)["spec"]["overhead"], overhead)

    def test_the_class_of_service_is_in_the_answer(self):
        for name, resources, wanted in (
                ("a", {}, "BestEffort"), ("b", {"requests": {"cpu": "1m"}}, "Burstable"),
                ("c", {"limits": {"cpu": "1m", "memory": "1Mi"}}, "Guaranteed")):
            made = self.pod(name, containers=[{"name": "c", "image": "i", "resources": resources}])
            self.assertEqual(made["status"]["qosClass"], wanted)

    def test_each_bad_sysctl_is_named(self):
        names = ("foo-", "kernel.shmmax", "safe-and-unsafe", "bar..")
        answer = self.api.request("POST", self.core + "/pods", {"metadata": {"name": "a"}, "spec": {
            **POD_SPEC, "securityContext": {"sysctls": [{"name": name, "value": "1"} for name in names]}}})
        self.assertEqual(answer.status, 422)
        fields = [each["field"] for each in answer.json["details"]["causes"]]
        self.assertEqual(fields, [f"spec.securityContext.sysctls[{number}].name" for number in (0, 3)], answer)


@fixture.unprivileged
class Scheduling(Loops):
    def test_a_pod_that_fits_nowhere_says_so(self):
        self.pod("a")
        condition = eventually(lambda: [each for each in self.api.get(self.core + "/pods/a")["status"].get("conditions", [])
                                        if each["type"] == "PodScheduled"])[0]
        self.assertEqual((condition["status"], condition["reason"]), ("False", "Unschedulable"))
        eventually(lambda: self.api.get(self.core + "/events?fieldSelector=reason%3DFailedScheduling")["items"],
                   what="an event")


@fixture.unprivileged
class Replicas(Loops):
    def controller(self, replicas):
        self.api.create(self.core + "/replicationcontrollers", {"metadata": {"name": "rc"}, "spec": {
            "replicas": replicas, "selector": {"app": "rc"},
            "template": {"metadata": {"labels": {"app": "rc"}}, "spec": POD_SPEC}}})
        return self.core + "/replicationcontrollers/rc"

    def test_scale_is_read_updated_and_patched(self):
        one = self.controller(1)
        scale = self.api.get(one + "/scale")
        self.assertEqual((scale["kind"], scale["apiVersion"], scale["spec"]["replicas"]), ("Scale", "autoscaling/v1", 1))

        def scaled():  # its controller may write the status meanwhile
            scale = self.api.get(one + "/scale")
            scale["spec"]["replicas"] = 2
            return self.api.request("PUT", one + "/scale", scale).status == 200

        eventually(scaled)
        self.assertEqual(self.api.get(one)["spec"]["replicas"], 2)
        self.api.patch("strategic", one + "/scale", {"spec": {"replicas": 3}})
        eventually(lambda: self.api.get(one + "/scale")["status"].get("replicas") == 3)
        self.assertEqual(self.api.get(one + "/scale")["status"]["selector"], "app=rc")

    def test_a_pod_that_does_not_match_is_released_and_replaced(self):
        self.controller(1)
        name = eventually(lambda: self.cluster.pods(self.namespace, "app=rc"))[0]["metadata"]["name"]
        self.api.patch("merge", f"{self.core}/pods/{name}", {"metadata": {"labels": {"app": "other"}}})
        eventually(lambda: "ownerReferences" not in self.api.get(f"{self.core}/pods/{name}")["metadata"])
        eventually(lambda: len(self.cluster.pods(self.namespace, "app=rc")) == 1, what="its successor")

    def test_a_quota_shows_as_a_failure_until_there_is_room(self):
        self.api.create(self.core + "/resourcequotas", {"metadata": {"name": "q"}, "spec": {"hard": {"pods": "2"}}})
        one = self.controller(3)
        failure = lambda: [each for each in self.api.get(one)["status"].get("conditions", [])
                           if each["type"] == "ReplicaFailure"]
        self.assertEqual(eventually(failure, what="a failure")[0]["reason"], "FailedCreate")
        self.api.patch("merge", one, {"spec": {"replicas": 2}})
        eventually(lambda: not failure(), what="the failure is over")


@fixture.unprivileged
class CronJobs(Loops):
    def test_schedules_are_checked_and_a_status_stays(self):
        path = f"/apis/batch/v1/namespaces/{self.namespace}/cronjobs"
        for schedule, status in (("*/1 * * * ?", 201), ("@yearly", 201), ("60 * * * *", 422), ("TZ=UTC * * * * *", 422)):
            with self.subTest(schedule=schedule):
                answer = self.api.request("POST", path, {"metadata": {"name": "a"}, "spec": {
                    "schedule": schedule, "suspend": True, "jobTemplate": {"spec": JOB}}})
                self.assertEqual(answer.status, status, answer)
                self.api.request("DELETE", path + "/a")
        # Any schedule that can come due would start a Job on some date, and so replace the status.
        self.api.create(path, {"metadata": {"name": "b"}, "spec": {
            "schedule": "0 0 1 1 *", "suspend": True, "jobTemplate": {"spec": JOB}}})
        self.api.patch("merge", path + "/b/status", {"status": {"lastScheduleTime": "2026-01-02T03:04:05Z"}})
        stays(lambda: self.api.get(path + "/b")["status"].get("lastScheduleTime") == "2026-01-02T03:04:05Z", 2)


@fixture.unprivileged
class Endpoints(Loops):
    def setUp(self):
        super().setUp()
        self.slices = f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices"

    def of(self, service):
        return self.api.get(f"{self.slices}?labelSelector=kubernetes.io%2Fservice-name%3D{service}")["items"]

    def test_the_api_server_is_a_service(self):
        core, discovery = "/api/v1/namespaces/default", "/apis/discovery.k8s.io/v1/namespaces/default"
        service = self.api.get(core + "/services/kubernetes")
        subset = self.api.get(core + "/endpoints/kubernetes")["subsets"][0]
        one = self.api.get(discovery + "/endpointslices/kubernetes")
        self.assertEqual(service["spec"]["ports"][0]["port"], 443)
        self.assertEqual([each["ip"] for each in subset["addresses"]],
                         [address for each in one["endpoints"] for address in each["addresses"]])
        self.assertEqual((subset["ports"][0]["name"], subset["ports"][0]["port"]), ("https", one["ports"][0]["port"]))

    def test_a_service_without_pods_has_them_too_and_takes_them_along(self):
        service, endpoints = self.core + "/services/a", self.core + "/endpoints/a"
        self.api.create(self.core + "/services", {"metadata": {"name": "a"}, "spec": {
            "selector": {"never": "here"}, "ports": [{"name": "http", "port": 80}]}})
        first = eventually(lambda: self.of("a"), what="a slice")[0]
        self.assertEqual(first["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"],
                         "endpointslice-controller.k8s.io")
        eventually(lambda: self.api.get(endpoints), what="Endpoints")
        self.api.delete(f"{self.slices}/{first['metadata']['name']}")
        eventually(lambda: [each for each in self.of("a") if each["metadata"]["uid"] != first["metadata"]["uid"]],
                   what="another slice")
        self.api.delete(service)
        eventually(lambda: not self.of("a"), what="no slice")
        self.gone(endpoints)

    def test_own_endpoints_are_mirrored(self):
        self.api.create(self.core + "/services", {"metadata": {"name": "m"}, "spec": {"ports": [{"port": 80}]}})
        endpoints = self.core + "/endpoints"
        body = {"metadata": {"name": "m"}, "subsets": [{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 80}]}]}
        self.api.create(endpoints, body)
        addresses = lambda: [address for one in self.of("m") for each in one["endpoints"] for address in each["addresses"]]
        eventually(lambda: addresses() == ["192.0.2.1"], what="the mirror")
        self.assertEqual(self.of("m")[0]["metadata"]["labels"]["endpointslice.kubernetes.io/managed-by"],
                         "endpointslicemirroring-controller.k8s.io")
        self.api.patch("merge", endpoints + "/m", {"subsets": [{"addresses": [{"ip": "192.0.2.2"}], "ports": [{"port": 80}]}]})
        eventually(lambda: addresses() == ["192.0.2.2"], what="the mirror follows")
        self.api.patch("merge", endpoints + "/m", {"metadata": {"labels": {"endpointslice.kubernetes.io/skip-mirror": "true"}}})
        eventually(lambda: not self.of("m"), what="no mirror for who declines")

    def test_a_services_status_and_address(self):
        path = self.core + "/services"
        made = self.api.create(path, {"metadata": {"name": "s", "labels": {"test": "yes"}}, "spec": {
            "type": "LoadBalancer", "ports": [{"port": 80}]}})
        ingress = {"status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.1"}]}}}
        changed = self.api.patch("merge", path + "/s/status", {"metadata": {"annotations": {"seen": "yes"}}, **ingress})
        self.assertEqual((changed["status"]["loadBalancer"]["ingress"][0]["ip"], changed["metadata"]["annotations"]["seen"]),
                         ("203.0.113.1", "yes"))
        self.assertIn(self.namespace, [each["metadata"]["namespace"] for each in self.api.get("/api/v1/services")["items"]])
        self.api.delete(path + "?labelSelector=test%3Dyes")
        self.assertEqual(self.api.get(path)["items"], [])
        address = made["spec"]["clusterIP"]
        again = self.api.create(path, {"metadata": {"name": "t"}, "spec": {"clusterIP": address, "ports": [{"port": 80}]}})
        self.assertEqual(again["spec"]["clusterIP"], address)
