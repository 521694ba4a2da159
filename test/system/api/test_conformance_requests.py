"""What Kubernetes' conformance tests ask of requests as such: discovery, watches, pages, validation of fields."""

import json
import threading

from lab import fixture
from lab.fixture import OnSharedCluster
from lab.wait import eventually

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1"


@fixture.unprivileged
class Discovery(OnSharedCluster):
    def test_every_group_has_its_preferred_version_and_resources(self):
        for slash in ("", "/"):
            self.assertEqual(self.api.get("/api" + slash)["versions"], ["v1"])
            self.assertEqual(self.api.get("/apis" + slash)["kind"], "APIGroupList")
        for group in self.api.get("/apis")["groups"]:
            with self.subTest(group=group["name"]):
                self.assertIn(group["preferredVersion"], group["versions"])
                self.assertEqual(self.api.get(f"/apis/{group['name']}/")["versions"], group["versions"])
                for version in group["versions"]:
                    self.check_resources(self.api.get("/apis/" + version["groupVersion"]))

    def check_resources(self, found):
        self.assertTrue(found["resources"])
        for each in found["resources"]:
            self.assertTrue(each["verbs"] and each["kind"])
            self.assertIn("namespaced", each)
            self.assertIn("singularName", each)

    def test_subresources_are_named_and_the_version_is_numeric(self):
        names = [each["name"] for each in self.api.get("/api/v1")["resources"]]
        for name in ("pods/status", "pods/eviction", "nodes/proxy", "serviceaccounts/token"):
            self.assertIn(name, names)
        version = self.api.get("/version")
        self.assertRegex(version["major"], r"^\d$")
        self.assertRegex(version["minor"], r"^\d+$")

    def test_aggregated_discovery_only_for_those_who_ask(self):
        for path in ("/api", "/apis"):
            answer = self.api.expect(200, "GET", path, headers={"Accept": AGGREGATED + ",application/json"})
            self.assertEqual(answer.headers["Content-Type"], AGGREGATED)
            groups = {group["metadata"].get("name", ""): group for group in answer.json["items"]}
            self.assertTrue(all(version["resources"] for group in groups.values() for version in group["versions"]))
            plain = self.api.expect(200, "GET", path, headers={"Accept": "application/json"})
            self.assertEqual(plain.headers["Content-Type"], "application/json")
        self.assertIn("apps", groups)

    def test_what_is_not_stored_is_no_table(self):
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
                  "spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}}}
        answer = self.api.request("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review,
                                  headers={"Accept": TABLE})
        self.assertEqual((answer.status, answer.json["reason"]), (406, "NotAcceptable"))


@fixture.unprivileged
class Watches(OnSharedCluster):
    def config_map(self, name, **labels):
        return {"metadata": {"name": name, "labels": labels}}

    def test_leaving_the_selected_set_is_a_deletion_at_the_new_version(self):
        path = self.core + "/configmaps"
        start = self.api.create(path, self.config_map("a", on="yes"))["metadata"]["resourceVersion"]
        left = self.api.patch("merge", path + "/a", {"metadata": {"labels": {"on": "no"}}})
        self.api.patch("merge", path + "/a", {"metadata": {"labels": {"on": "yes"}}})
        watch = self.api.watch(path, resourceVersion=start, labelSelector="on=yes")
        events = [next(watch), next(watch)]
        self.assertEqual([event["type"] for event in events], ["DELETED", "ADDED"])
        self.assertEqual(events[0]["object"]["metadata"]["resourceVersion"], left["metadata"]["resourceVersion"])

    def test_a_watch_goes_on_where_another_ended(self):
        path = self.core + "/configmaps"
        self.api.create(path, self.config_map("a"))
        first = next(self.api.watch(path, fieldSelector="metadata.name=a"))
        self.assertEqual(first["type"], "ADDED")
        self.api.patch("merge", path + "/a", {"data": {"k": "1"}})
        self.api.delete(path + "/a")
        watch = self.api.watch(path, resourceVersion=first["object"]["metadata"]["resourceVersion"],
                               fieldSelector="metadata.name=a")
        self.assertEqual([next(watch)["type"], next(watch)["type"]], ["MODIFIED", "DELETED"])

    def test_watches_begun_at_any_moment_tell_the_same_story(self):
        path, changes, watchers = self.core + "/configmaps", 60, 30
        versions = [self.api.get(path)["metadata"]["resourceVersion"]]
        for number in range(changes):
            name = f"{path}/c{number % 7}"
            if self.api.request("GET", name).status == 404:
                made = self.api.create(path, self.config_map(f"c{number % 7}"))
            elif number % 5 == 0:
                made = None
                self.api.delete(name)
            else:
                made = self.api.patch("merge", name, {"data": {"n": str(number)}})
            versions.append(made["metadata"]["resourceVersion"] if made else versions[-1])
        end = self.api.create(path, self.config_map("end"))["metadata"]["resourceVersion"]
        stories = {}

        def listen(number):
            client, story = self.cluster.client(), []
            for event in client.watch(path, resourceVersion=versions[number]):
                story.append((event["type"], int(event["object"]["metadata"]["resourceVersion"])))
                if story[-1][1] >= int(end):
                    break
            stories[number] = story

        threads = [threading.Thread(target=listen, args=(number,)) for number in range(watchers)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(30)
        self.assertEqual(len(stories), watchers)
        whole = stories[0]
        self.assertEqual(len(whole), changes + 1)
        self.assertEqual([version for _, version in whole], sorted({version for _, version in whole}))
        for number, story in stories.items():
            self.assertEqual(story, whole[-len(story):], number)

    def test_field_selectors_choose_events_to_watch(self):
        path = self.core + "/pods"
        for name, node in (("a", "lost"), ("b", "")):
            spec = {"containers": [{"name": "c", "image": "registry.example/none:v1"}], "nodeSelector": {"never": "here"}}
            self.api.create(path, {"metadata": {"name": name}, "spec": dict(spec, **({"nodeName": node} if node else {}))})
        for selector, wanted in (("spec.nodeName=lost", ["a"]), ("metadata.name=b", ["b"]),
                                 ("status.phase=Pending,metadata.name!=a", ["b"]),
                                 (f"metadata.namespace={self.namespace},spec.nodeName!=lost", ["b"])):
            with self.subTest(selector=selector):
                listed = self.api.get(f"{path}?fieldSelector={selector.replace('=', '%3D').replace('!', '%21')}")
                self.assertEqual([each["metadata"]["name"] for each in listed["items"]], wanted)
                event = next(self.api.watch(path, fieldSelector=selector))
                self.assertEqual(event["object"]["metadata"]["name"], wanted[0])
        bad = self.api.request("GET", path + "?fieldSelector=spec.containers%3Da")
        self.assertEqual((bad.status, bad.json["reason"]), (400, "BadRequest"))
        self.api.delete(path + "/a?gracePeriodSeconds=0")

    def test_a_watch_ends_when_it_was_asked_to(self):
        self.assertEqual(list(self.api.watch(self.core + "/podtemplates", timeoutSeconds="1")), [])


@fixture.unprivileged
class Pages(OnSharedCluster):
    def test_pages_keep_their_moment_their_order_and_count_down(self):
        path, count, limit = self.core + "/podtemplates", 120, 17
        template = {"spec": {"containers": [{"name": "c", "image": "registry.example/none:v1"}]}}
        for number in range(count):
            self.api.create(path, {"metadata": {"name": f"template-{number:04}"}, "template": template})
        names, version, go_on, left = [], None, "", count
        while True:
            page = self.api.get(f"{path}?limit={limit}&continue={go_on}")
            self.api.patch("merge", f"{path}/template-0000", {"metadata": {"labels": {"seen": str(len(names))}}})
            version = version or page["metadata"]["resourceVersion"]
            self.assertEqual(page["metadata"]["resourceVersion"], version)
            names += [each["metadata"]["name"] for each in page["items"]]
            left -= len(page["items"])
            go_on = page["metadata"].get("continue", "")
            self.assertEqual(page["metadata"].get("remainingItemCount", 0), left)
            if not go_on:
                break
            self.assertEqual(len(page["items"]), limit)
        self.assertEqual(names, [f"template-{number:04}" for number in range(count)])
        self.assertEqual(len(self.api.get(path)["items"]), count)


@fixture.unprivileged
class FieldValidation(OnSharedCluster):
    """fieldValidation=Strict tells everything at once, in the document's order."""

    def send(self, method, path, text, content_type, mode="Strict"):
        return self.api.request(method, f"{path}?fieldManager=test&fieldValidation={mode}", text, content_type)

    def test_json_and_yaml_tell_unknown_and_repeated_fields(self):
        path = self.apps + "/deployments"
        body = ('{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d", "unknownMeta": 1}, "spec": '
                '{"unknown1": "v", "replicas": 1, "replicas": 2, "selector": {"matchLabels": {"a": "b"}}, "template": '
                '{"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i", "unknownNested": '
                '1, "imagePullPolicy": "Always", "imagePullPolicy": "Never"}]}}}}')
        told = ('strict decoding error: unknown field "metadata.unknownMeta", unknown field "spec.unknown1", duplicate '
                'field "spec.replicas", unknown field "spec.template.spec.containers[0].unknownNested", duplicate field '
                '"spec.template.spec.containers[0].imagePullPolicy"')
        answer = self.send("POST", path, body, "application/json")
        self.assertEqual((answer.status, told in answer.json["message"]), (400, True), answer)
        warned = self.send("POST", path, body, "application/json", "Warn")
        self.assertEqual(warned.status, 201)
        self.assertEqual(len(warned.headers.get_all("Warning")), 5)
        self.assertEqual(warned.json["spec"]["replicas"], 2)
        self.assertIsNone(self.send("PUT", path + "/d", body, "application/json", "Ignore").headers["Warning"])
        text = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: e}\nspec:\n  replicas: 1\n  replicas: 2\n"
        answer = self.send("POST", path, text, "application/yaml")
        self.assertIn('line 6: key "replicas" already set in map', answer.json["message"])

    def test_patches_are_as_strict(self):
        path = self.core + "/configmaps"
        self.api.create(path, {"metadata": {"name": "a"}})
        for body, content_type, told in (
                ('{"unknown": 1, "data": {"a": "1", "a": "2"}}', "application/merge-patch+json", "duplicate field"),
                ('{"unknown": 1}', "application/merge-patch+json", 'unknown field "unknown"'),
                ('{"unknown": 1}', "application/strategic-merge-patch+json", 'unknown field "unknown"'),
                ('[{"op": "add", "path": "/unknown", "value": 1}]', "application/json-patch+json",
                 'unknown field "unknown"')):
            with self.subTest(body=body, content_type=content_type):
                answer = self.send("PATCH", path + "/a", body, content_type)
                self.assertGreaterEqual(answer.status, 400, answer)
                self.assertIn(told, answer.json["message"])
        applied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "unknown": 1}
        answer = self.send("PATCH", path + "/a", json.dumps(applied), "application/apply-patch+yaml")
        self.assertIn(".unknown: field not declared in schema", answer.json["message"])

    def test_custom_resources_are_checked_as_far_as_their_schema_goes(self):
        group = self.namespace + ".example.com"
        path = f"/apis/{group}/v1/namespaces/{self.namespace}"
        embedded = {"type": "object", "x-kubernetes-embedded-resource": True, "x-kubernetes-preserve-unknown-fields": True}
        schemas = {"strict": {"type": "object", "properties": {"spec": {"type": "object", "properties": {
                       "size": {"type": "integer", "maximum": 5}, "template": embedded}}}},
                   "loose": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        for plural, schema in schemas.items():
            name = f"{plural}s.{group}"
            self.addCleanup(self.api.request, "DELETE", f"{definitions}/{name}")
            self.api.create(definitions, {"metadata": {"name": name}, "spec": {
                "group": group, "scope": "Namespaced", "names": {"plural": plural + "s", "kind": plural.capitalize()},
                "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]}})
            eventually(lambda: self.api.request("GET", f"{path}/{plural}s").status == 200)  # noqa: B023
        for plural, spec, status, told in (
                ("strict", '"spec": {"size": 1, "extra": 1, "size": 2}', 400,
                 'strict decoding error: unknown field "spec.extra", duplicate field "spec.size"'),
                ("strict", '"spec": {"size": 6}', 422, "spec.size in body should be less than or equal to 5"),
                ("strict", '"spec": {"template": {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "odd": 1}, '
                           '"any": 1}}', 400, 'unknown field "spec.template.metadata.odd"'),
                ("loose", '"spec": {"any": {"thing": 1}}', 201, ""),
                ("loose", '"any": 1, "any": 2', 400, 'duplicate field "any"')):
            with self.subTest(spec=spec):
                body = (f'{{"apiVersion": "{group}/v1", "kind": "{plural.capitalize()}", "metadata": {{"name": "a"}}, '
                        f'{spec}}}')
                answer = self.send("POST", f"{path}/{plural}s", body, "application/json")
                self.assertEqual((answer.status, told in answer.json.get("message", "")), (status, True), answer)
