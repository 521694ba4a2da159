"""What Kubernetes' conformance tests ask of custom resources and admission policies as objects of the API."""

import copy

from lab import fixture
from lab.fixture import OnSharedCluster
from lab.wait import eventually

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
REGISTRATION = "/apis/admissionregistration.k8s.io/v1"
AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"

SCHEMA = {
    "description": "Foo CRD for Testing", "type": "object",
    "properties": {
        "spec": {
            "description": "Specification of Foo", "type": "object",
            "properties": {"bars": {
                "description": "List of Bars and their specs.", "type": "array",
                "items": {"type": "object", "required": ["name"], "properties": {
                    "name": {"description": "Name of Bar.", "type": "string"},
                    "age": {"description": "Age of Bar.", "type": "string"},
                    "feeling": {"description": "Whether Bar is feeling great.", "type": "string",
                                "enum": ["Great", "Down"]}}}}}},
        "status": {"description": "Status of Foo", "type": "object", "properties": {"ready": {"type": "boolean"}}}},
}


@fixture.unprivileged
class Definitions(OnSharedCluster):
    def setUp(self):
        super().setUp()
        self.group = self.namespace + ".example.com"
        self.name = "foos." + self.group
        self.one = f"{DEFINITIONS}/{self.name}"
        self.foos = f"/apis/{self.group}/v1/namespaces/{self.namespace}/foos"

    def define(self, schema, versions=("v1",), **metadata):
        self.addCleanup(self.api.request, "DELETE", self.one)
        made = self.api.create(DEFINITIONS, {"metadata": {"name": self.name, **metadata}, "spec": {
            "group": self.group, "scope": "Namespaced", "names": {"plural": "foos", "kind": "Foo"},
            "versions": [{"name": version, "served": True, "storage": version == versions[0],
                          "subresources": {"status": {}}, "schema": {"openAPIV3Schema": schema}} for version in versions]}})
        eventually(lambda: {each["type"]: each["status"] for each in self.api.get(self.one)["status"]["conditions"]}
                   == {"NamesAccepted": "True", "Established": "True"}, what="established")
        return made

    def foo(self, name="a", **fields):
        return {"apiVersion": self.group + "/v1", "kind": "Foo", "metadata": {"name": name}, **fields}

    def published(self, version="v1"):
        key = ".".join(reversed(self.group.split("."))) + f".{version}.Foo"
        return self.api.get("/openapi/v2")["definitions"].get(key)

    def test_a_new_kind_is_discovered_everywhere_at_once(self):
        self.define(SCHEMA)
        self.assertEqual([each["name"] for each in self.api.get(f"/apis/{self.group}/v1")["resources"]],
                         ["foos", "foos/status"])
        self.assertIn(self.group, [each["name"] for each in self.api.get("/apis")["groups"]])
        found = self.api.expect(200, "GET", "/apis", headers={"Accept": AGGREGATED}).json["items"]
        ours = next(each for each in found if each["metadata"]["name"] == self.group)
        self.assertEqual(ours["versions"][0]["resources"][0]["resource"], "foos")

    def test_the_status_of_a_definition_belongs_to_clients_too(self):
        self.define(SCHEMA, labels={"test": self.namespace})
        condition = {"type": "StatusUpdate", "status": "True", "reason": "E2E", "message": "Set from e2e test"}
        now = self.api.get(self.one)
        now["status"]["conditions"].append(condition)
        changed = self.api.replace(self.one + "/status", now)
        self.assertIn("StatusUpdate", [each["type"] for each in changed["status"]["conditions"]])
        self.assertEqual(self.api.get(self.one)["status"]["conditions"][-1]["message"], "Set from e2e test")
        selector = "?labelSelector=test%3D" + self.namespace
        self.assertEqual(len(self.api.get(DEFINITIONS + selector)["items"]), 1)
        self.api.delete(DEFINITIONS + selector)
        eventually(lambda: self.api.request("GET", self.one).status == 404, what="the definition is gone")

    def test_defaults_reach_requests_and_what_was_stored_before(self):
        schema = {"type": "object", "properties": {"a": {"type": "string"}, "deep": {"type": "object", "properties": {
            "b": {"type": "string"}}}}}
        self.define(schema)
        made = self.api.create(self.foos, self.foo("old", deep={}, unknown=1))
        self.assertNotIn("unknown", made)
        changed = copy.deepcopy(schema)
        changed["properties"]["a"]["default"] = "A"
        changed["properties"]["deep"]["properties"]["b"]["default"] = "B"
        self.api.patch("json", self.one, [{"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema",
                                           "value": changed}])
        wanted = lambda made: (made.get("a"), made.get("deep")) == ("A", {"b": "B"})
        eventually(lambda: wanted(self.api.get(self.foos + "/old")), what="defaults in what is read")
        self.assertTrue(wanted(self.api.create(self.foos, self.foo("new", deep={}))))

    def test_the_status_subresource_ignores_the_spec(self):
        self.define(SCHEMA)
        self.api.create(self.foos, self.foo(spec={"bars": [{"name": "x"}]}, status={"ready": True}))
        self.assertNotIn("status", self.api.get(self.foos + "/a"))
        changed = self.api.patch("merge", self.foos + "/a/status", {"spec": {"bars": []}, "status": {"ready": True}})
        self.assertEqual((changed["spec"], changed["status"]), ({"bars": [{"name": "x"}]}, {"ready": True}))

    def test_the_published_schema_is_the_one_that_was_written(self):
        self.define(SCHEMA)
        shown = eventually(self.published, what="the definition is published")
        for key in ("x-kubernetes-group-version-kind",):
            self.assertEqual(shown.pop(key), [{"group": self.group, "kind": "Foo", "version": "v1"}])
        for key in ("apiVersion", "kind", "metadata"):
            self.assertIn("description", shown["properties"].pop(key))
        self.assertEqual(shown, SCHEMA)

    def test_versions_come_and_go_in_what_is_published(self):
        self.define(SCHEMA, ("v2", "v3"))
        eventually(lambda: self.published("v2") and self.published("v3"))
        self.api.patch("json", self.one, [{"op": "replace", "path": "/spec/versions/1/name", "value": "v4"}])
        eventually(lambda: self.published("v4") and not self.published("v3"), what="a version renamed")
        self.api.patch("json", self.one, [{"op": "replace", "path": "/spec/versions/1/served", "value": False}])
        eventually(lambda: not self.published("v4"), what="a version withdrawn")
        self.assertTrue(self.published("v2"))

    def test_kubectl_explains_and_checks_by_what_is_published(self):
        self.define(SCHEMA)
        kubectl = lambda *words, **more: self.cluster.kubectl("-n", self.namespace, *words, **more)
        eventually(lambda: kubectl("explain", self.name, check=False).returncode == 0, what="kubectl knows the kind")
        told = kubectl("explain", self.name + ".spec").stdout
        self.assertRegex(told, r"(?s)DESCRIPTION:.*Specification of Foo.*FIELDS:.*bars\s+<\[\]Object>.*List of Bars")
        self.assertRegex(kubectl("explain", self.name + ".spec.bars").stdout,
                         r"(?s)FIELDS:.*age\s+<string>.*Age of Bar.*name\s+<string> -required-")
        self.assertNotEqual(kubectl("explain", self.name + ".spec.bars2", check=False).returncode, 0)
        head = f"apiVersion: {self.group}/v1\nkind: Foo\nmetadata: {{name: a}}\n"
        for spec, told in (("{foo: true}", 'unknown field "spec.foo"'), ("{bars: [{age: '10'}]}", "spec.bars[0].name: Required value"),
                           ("{bars: [{name: x, feeling: NonExistentValue}]}", "Unsupported value")):
            for verb in ("create", "apply"):
                done = kubectl(verb, "-f", "-", stdin=head + "spec: " + spec, check=False)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(told, done.stderr)
        kubectl("create", "-f", "-", stdin=head + "spec: {bars: [{name: x}]}")


@fixture.unprivileged
class PolicyObjects(OnSharedCluster):
    """Admission policies and their bindings as objects: changed, listed, watched, deleted together."""

    def setUp(self):
        super().setUp()
        rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}
        self.match = {"resourceRules": [rule], "namespaceSelector": {"matchLabels": {"never": "here"}}}

    def test_each_kind_has_its_life(self):
        mutation = {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{}"}}
        cases = (
            ("validatingadmissionpolicies", {"matchConstraints": self.match, "validations": [{"expression": "true"}]},
             {"failurePolicy": "Ignore"}),
            ("validatingadmissionpolicybindings", {"policyName": "none", "validationActions": ["Deny"]},
             {"validationActions": ["Warn"]}),
            ("mutatingadmissionpolicies", {"matchConstraints": self.match, "reinvocationPolicy": "Never",
                                           "mutations": [mutation]}, {"reinvocationPolicy": "IfNeeded"}),
            ("mutatingadmissionpolicybindings", {"policyName": "none"}, {"policyName": "other"}),
        )
        for resource, spec, change in cases:
            with self.subTest(resource=resource):
                path, selector = f"{REGISTRATION}/{resource}", f"test={self.namespace}"
                listed = path + "?labelSelector=" + selector.replace("=", "%3D")
                self.addCleanup(self.api.request, "DELETE", listed)
                made = self.api.create(path, {"metadata": {"name": self.namespace, "labels": {"test": self.namespace}},
                                              "spec": spec})
                changed = self.api.patch("merge", f"{path}/{self.namespace}", {"spec": change})
                self.assertEqual({key: changed["spec"][key] for key in change}, change)
                watch = self.api.watch(path, labelSelector=selector, resourceVersion=made["metadata"]["resourceVersion"])
                self.assertEqual(next(watch)["type"], "MODIFIED")
                self.assertEqual(len(self.api.get(listed)["items"]), 1)
                self.api.delete(listed)
                self.assertEqual(self.api.get(listed)["items"], [])

    def test_a_policy_has_a_status_of_its_own(self):
        path = f"{REGISTRATION}/validatingadmissionpolicies"
        self.addCleanup(self.api.request, "DELETE", f"{path}/{self.namespace}")
        self.api.create(path, {"metadata": {"name": self.namespace}, "spec": {
            "matchConstraints": self.match, "validations": [{"expression": "true"}]}})
        condition = {"type": "Own", "status": "True", "reason": "R", "message": "m", "lastTransitionTime": "2026-01-02T03:04:05Z"}
        changed = self.api.patch("merge", f"{path}/{self.namespace}/status", {
            "spec": {"failurePolicy": "Ignore"}, "status": {"conditions": [condition]}})
        self.assertEqual((changed["spec"]["failurePolicy"], changed["status"]["conditions"]), ("Fail", [condition]))
