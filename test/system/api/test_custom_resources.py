"""CustomResourceDefinitions as operators and their users meet them, with the real kubectl and with raw requests."""

import json

from lab import fixture
from lab.fixture import OnSharedCluster
from lab.wait import eventually

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.{group}}}
spec:
  group: {group}
  scope: Namespaced
  names: {{plural: {plural}, kind: Crontab, shortNames: [{short}]}}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {{status: {{}}, scale: {{specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}}}
    additionalPrinterColumns:
    - {{name: Schedule, type: string, jsonPath: .spec.schedule}}
    - {{name: Replicas, type: integer, jsonPath: .spec.replicas}}
    schema:
      openAPIV3Schema:
        type: object
        description: Crontab runs something again and again.
        properties:
          spec:
            type: object
            description: What is wanted.
            required: [schedule]
            properties:
              schedule: {{type: string, description: When to run., pattern: '^[0-9*/, -]+$'}}
              replicas: {{type: integer, minimum: 0, default: 1}}
          status: {{type: object, properties: {{replicas: {{type: integer}}}}}}
"""


def definition(namespace):
    """A group of its own for each test: definitions belong to the whole cluster."""
    group = f"{namespace}.example.com"
    short = "ct" + namespace.rsplit("-", 1)[-1][:8].lower()
    return group, "crontabs.%s" % group, DEFINITION.format(plural="crontabs", group=group, short=short)


@fixture.unprivileged
class CustomResources(OnSharedCluster):
    def setUp(self):
        super().setUp()
        self.group, self.resource, self.manifest = definition(self.namespace)
        self.path = f"/apis/{self.group}/v1/namespaces/{self.namespace}/crontabs"
        self.kubectl("apply", "-f", "-", stdin=self.manifest)
        self.addCleanup(self.api.request, "DELETE",
                        f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{self.resource}")
        self.kubectl("wait", "--for=condition=Established", "crd/" + self.resource, "--timeout=120s")

    def kubectl(self, *words, **options):
        return self.cluster.kubectl("-n", self.namespace, *words, **options)

    def crontab(self, name="a", **spec):
        return json.dumps({"apiVersion": self.group + "/v1", "kind": "Crontab", "metadata": {"name": name},
                           "spec": {"schedule": "* * * * *", **spec}})

    def test_kubectl_creates_shows_explains_and_patches(self):
        self.kubectl("create", "-f", "-", stdin=self.crontab())
        lines = self.kubectl("get", self.resource).stdout.splitlines()
        self.assertEqual(lines[0].split(), ["NAME", "SCHEDULE", "REPLICAS"])
        self.assertEqual(lines[1].split(), ["a", "*", "*", "*", "*", "*", "1"])
        out = self.kubectl("explain", self.resource + ".spec").stdout
        self.assertIn("What is wanted.", out)
        self.assertIn("schedule\t<string> -required-", out)
        self.kubectl("patch", self.resource, "a", "--type=merge", "-p", '{"spec":{"schedule":"0 0 * * *"}}')
        self.kubectl("scale", self.resource + "/a", "--replicas=3")
        spec = self.api.get(self.path + "/a")["spec"]
        self.assertEqual(spec, {"schedule": "0 0 * * *", "replicas": 3})

    def test_apply_changes_and_leaves_alone(self):
        for server_side in ([], ["--server-side"]):
            out = self.kubectl("apply", *server_side, "-f", "-", stdin=self.crontab("b", replicas=2)).stdout
            self.assertIn("crontab", out)
        out = self.kubectl("apply", "--server-side", "-f", "-", stdin=self.crontab("b", replicas=4), check=False)
        self.assertEqual(out.returncode, 0, out.stderr)
        self.assertEqual(self.api.get(self.path + "/b")["spec"]["replicas"], 4)

    def test_apply_diff_and_edit_change_what_was_applied(self):
        for number, tool in enumerate((self.cluster.kubectl, self.cluster.mk_kubectl)):
            name = f"e{number}"
            self.assertIn("created", tool("-n", self.namespace, "apply", "-f", "-", stdin=self.crontab(name)).stdout)
            changed = self.crontab(name, replicas=2)
            for dry, told in (("server", "configured (server dry run)"), ("client", "configured (dry run)")):
                out = tool("-n", self.namespace, "apply", f"--dry-run={dry}", "-f", "-", stdin=changed).stdout
                self.assertIn(f"{name} {told}", out)
                self.assertEqual(self.api.get(f"{self.path}/{name}")["spec"]["replicas"], 1)
            self.assertIn(f"{name} configured", tool("-n", self.namespace, "apply", "-f", "-", stdin=changed).stdout)
            self.assertEqual(self.api.get(f"{self.path}/{name}")["spec"]["replicas"], 2)
            # What the configuration no longer says goes: the default comes back.
            tool("-n", self.namespace, "apply", "-f", "-", stdin=self.crontab(name))
            self.assertEqual(self.api.get(f"{self.path}/{name}")["spec"]["replicas"], 1)
            out = tool("-n", self.namespace, "diff", "-f", "-", stdin=self.crontab(name, replicas=7), check=False)
            self.assertEqual(out.returncode, 1, out.stderr)
            self.assertIn("+  replicas: 7", out.stdout)
            out = tool("-n", self.namespace, "edit", self.resource, name, editor="sed -i 's/replicas: 1/replicas: 5/'")
            self.assertIn(f"{name} edited", out.stdout)
            self.assertEqual(self.api.get(f"{self.path}/{name}")["spec"]["replicas"], 5)

    def test_what_is_wrong_is_refused(self):
        for body, told in ((self.crontab(size=1), 'unknown field "spec.size"'),
                           (self.crontab(replicas=-1), "spec.replicas in body should be greater than or equal to 0"),
                           (self.crontab(schedule="soon"), "spec.schedule in body should match")):
            out = self.kubectl("create", "-f", "-", stdin=body, check=False)
            self.assertNotEqual(out.returncode, 0)
            self.assertIn(told, out.stderr)

    def test_owners_are_collected_with_their_dependents(self):
        self.kubectl("create", "-f", "-", stdin=self.crontab("owner"))
        owner = self.api.get(self.path + "/owner")
        reference = {"apiVersion": owner["apiVersion"], "kind": "Crontab", "name": "owner",
                     "uid": owner["metadata"]["uid"]}
        for path, body in ((self.core + "/configmaps", {"apiVersion": "v1", "kind": "ConfigMap"}),
                           (self.path, json.loads(self.crontab()))):
            body["metadata"] = {"name": "owned", "ownerReferences": [reference]}
            self.api.create(path, body)
        self.kubectl("delete", self.resource, "owner")
        for path in (self.core + "/configmaps/owned", self.path + "/owned"):
            eventually(lambda path=path: self.api.request("GET", path).status == 404, what=path + " is collected")

    def test_the_namespace_takes_its_custom_resources_along(self):
        other = self.cluster.namespace()
        self.kubectl("create", "-n", other, "-f", "-", stdin=self.crontab("c"))
        self.kubectl("delete", "namespace", other, "--timeout=120s")
        self.assertEqual(self.api.get(f"/apis/{self.group}/v1/crontabs")["items"], [])

    def test_deleting_the_definition_deletes_everything_and_survives_being_made_again(self):
        self.kubectl("create", "-f", "-", stdin=self.crontab("d"))
        self.kubectl("delete", "crd", self.resource, "--timeout=120s")
        self.assertEqual(self.api.request("GET", self.path).status, 404)
        self.kubectl("apply", "-f", "-", stdin=self.manifest)
        eventually(lambda: self.api.request("GET", self.path).status == 200, what="served again")
        self.assertEqual(self.api.get(self.path)["items"], [])

    def test_a_version_can_go_when_nothing_is_stored_in_it(self):
        definition = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{self.resource}"
        migrations = "/apis/storagemigration.k8s.io/v1/storageversionmigrations"
        self.api.create(self.path, {"metadata": {"name": "a"}, "spec": {"schedule": "* * * * *"}})
        versions = self.api.get(definition)["spec"]["versions"]
        second = {**versions[0], "name": "v2"}
        self.api.patch("merge", definition, {"spec": {"versions": [{**versions[0], "storage": False}, second]}})
        self.assertEqual(self.api.get(definition)["status"]["storedVersions"], ["v1", "v2"])
        without = {"spec": {"versions": [second]}}
        self.assertEqual(self.api.request("PATCH", definition, without, "application/merge-patch+json").status, 422)

        self.api.create(migrations, {"metadata": {"name": self.namespace},
                                     "spec": {"resource": {"group": self.group, "resource": "crontabs"}}})
        self.addCleanup(self.api.request, "DELETE", f"{migrations}/{self.namespace}")
        eventually(lambda: self.api.get(definition)["status"]["storedVersions"] == ["v2"], 30, "nothing is stored as v1")
        self.kubectl("wait", "--for=condition=Succeeded", "storageversionmigration/" + self.namespace, "--timeout=60s")
        rows = self.kubectl("get", "storageversionmigrations", self.namespace, "--no-headers").stdout.split()
        self.assertEqual(rows, [self.namespace, self.resource, "Succeeded"])
        self.api.patch("merge", definition, without)
        self.assertEqual(self.api.get(self.path.replace("/v1/", "/v2/") + "/a")["spec"]["schedule"], "* * * * *")
