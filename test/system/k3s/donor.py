"""The objects of a cluster as Kubernetes' API server stores them: made by one of mk's own, and asked for as protobuf."""

import json

ADDON = "k3s.cattle.io/v1, Kind=Addon"
PROTOBUF = {"Accept": "application/vnd.kubernetes.protobuf, application/json"}


def stored_objects(api):
    """{key of etcd's: value}; custom resources, and what defines them, are JSON."""
    out = {}
    for path, group, resource in resources(api):
        for item in api.get(f"{path}/{resource}")["items"]:
            meta = item["metadata"]
            if item.get("type", "").startswith("mk.io/"):  # of the cluster that lends its API
                continue
            place = f"namespaces/{meta['namespace']}/" if "namespace" in meta else ""
            address = f"{path}/{place}{resource}/{meta['name']}"
            answer = api.request("GET", address, headers=PROTOBUF)
            if answer.status == 404:  # gone since the list
                continue
            value = answer.body
            in_json = not value.startswith(b"k8s\0") or group in ("apiextensions.k8s.io", "apiregistration.k8s.io")
            if in_json:
                value = api.get(address)
                del value["metadata"]["resourceVersion"]
                if resource == "customresourcedefinitions":
                    value = as_v1beta1(value)
                value = json.dumps(value).encode()
            name = "/".join(filter(None, (meta.get("namespace"), meta["name"])))
            out["/registry/" + (group + "/" if in_json else "") + f"{resource}/{name}"] = value
    return out


def as_v1beta1(crd):
    """A CustomResourceDefinition in the version in which Kubernetes stores it."""
    spec, versions = crd["spec"], crd["spec"]["versions"]
    for column in (column for version in versions for column in version.get("additionalPrinterColumns", [])):
        column["JSONPath"] = column.pop("jsonPath")
    for field in ("schema", "subresources", "additionalPrinterColumns", "selectableFields"):
        if field in versions[0] and all(version.get(field) == versions[0][field] for version in versions):
            for version in versions:
                spec["validation" if field == "schema" else field] = version.pop(field)
    webhook = spec["conversion"].pop("webhook", None)
    if webhook:
        spec["conversion"].update(webhookClientConfig=webhook["clientConfig"],
                                  conversionReviewVersions=webhook["conversionReviewVersions"])
    spec.update(version=versions[0]["name"], preserveUnknownFields=False)
    return {**crd, "apiVersion": "apiextensions.k8s.io/v1beta1"}


def resources(api):
    groups = [("/api/v1", "")]
    for group in api.get("/apis")["groups"]:
        if group["name"] not in ("metrics.k8s.io", "events.k8s.io"):
            groups.append(("/apis/" + group["preferredVersion"]["groupVersion"], group["name"]))
    for path, group in groups:
        for each in api.get(path)["resources"]:
            if "/" not in each["name"] and {"get", "list"} <= set(each["verbs"]) and each["name"] != "componentstatuses":
                yield path, group, each["name"]


def of_addon(name):
    """What k3s writes on objects that it installs itself."""
    return {"objectset.rio.cattle.io/owner-gvk": ADDON, "objectset.rio.cattle.io/owner-name": name,
            "objectset.rio.cattle.io/owner-namespace": "kube-system"}


def of_chart(name):
    return {"meta.helm.sh/release-name": name, "meta.helm.sh/release-namespace": "kube-system"}


def definition(group, plural, kind, annotations=None):
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}", "annotations": annotations or {}},
            "spec": {"group": group, "scope": "Namespaced", "names": {"plural": plural, "kind": kind},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}]}}
