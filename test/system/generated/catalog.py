"""The kinds that a server offers, their schemas, and valid objects of each."""

import dataclasses
import json
import os

import yaml

from differential import kinds
from differential.comparison import load
from differential.values import Schemas

NAMESPACE = "n"  # of all generated objects; the seeds of the differential test name it too
TENANT = "careless"  # a user with the role "admin" in that namespace
# The differential test stores its seeds and runs nothing. These changes keep them inside the laboratory.
INTO_LABORATORY = {'"10.0.0.7': '"10.99.0.200', '"10.8.0.1"': '"10.43.9.9"', '"a:1"': '"<tools>"',
                   '"image": "a"': '"image": "<tools>"', '"10.9.0.0/24"': '"10.43.9.0/24"', "127.0.0.1": "10.99.0.1",
                   '"hostPath": {"path": "/a"}': '"csi": {"driver": "a.test", "volumeHandle": "b"}'}


@dataclasses.dataclass
class Kind:
    api_version: str
    name: str
    plural: str
    namespaced: bool
    verbs: list
    subresources: list
    schemas: Schemas
    schema: dict

    def path(self, namespace=NAMESPACE):
        """Of the collection; of all namespaces if `namespace` is None."""
        scope = f"/namespaces/{namespace}" if self.namespaced and namespace else ""
        return f"{kinds.root_of(self.api_version)}{scope}/{self.plural}"


class Catalog:
    def __init__(self, api):
        self.kinds = {}  # by (apiVersion, kind)
        for version in ["v1"] + [each["groupVersion"] for group in api.get("/apis")["groups"] for each in group["versions"]]:
            if not version.startswith("metrics."):
                self._discover(api, version)
        definition = load("seeds", "custom.yaml")["definitions"][0]
        versions = definition["spec"]["versions"]
        versions[0]["subresources"]["scale"] = {"specReplicasPath": ".spec.count", "statusReplicasPath": ".status.ready"}
        versions.append(versions[0] | {"name": "v1beta1", "storage": False})
        definition["spec"]["conversion"] = {"strategy": "Webhook",
                                            "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": "<webhook>"}}
        schema = versions[0]["schema"]["openAPIV3Schema"]
        self.custom = Kind("b.test/v1", "Thing", "things", True, ["create", "list"], ["scale", "status"], Schemas({}, {}), schema)
        self.kinds["b.test/v1", "Thing"] = self.custom
        self.themes = _themes()
        self.themes["custom"].insert(0,
                                     {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", **definition})

    def _discover(self, api, version):
        root = kinds.root_of(version)
        listed = api.get(root)["resources"]
        types = api.get("/openapi/v3" + root)["components"]["schemas"]
        schemas = Schemas(types, types)
        for entry in listed:
            if "/" not in entry["name"] and "create" in entry["verbs"]:
                below = sorted(each["name"].partition("/")[2] for each in listed if each["name"].startswith(entry["name"] + "/"))
                schema = schemas.root(*version.rpartition("/")[::2], entry["kind"])
                self.kinds[version, entry["kind"]] = Kind(version, entry["kind"], entry["name"], entry["namespaced"],
                                                          entry["verbs"], below, schemas, schema)

    def of(self, body):
        return self.kinds[body["apiVersion"], body["kind"]]

    def listable(self):
        return [kind for kind in self.kinds.values() if "list" in kind.verbs]


def _themes():
    with open(os.path.join(os.path.dirname(__file__), "seeds.yaml"), encoding="utf-8") as opened:
        themes = json.loads(json.dumps(yaml.load(opened, yaml.CSafeLoader)))
    del themes["shared"]
    for file, _, seed in kinds.seeds():
        text = json.dumps(seed)
        for outside, inside in INTO_LABORATORY.items():
            text = text.replace(outside, inside)
        themes["network" if seed["kind"] in ("Service", "Endpoints") else file].append(json.loads(text))
    return themes
