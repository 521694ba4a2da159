"""The objects of a scenario, and requests in many spellings."""

from typing import NamedTuple
from urllib.parse import quote

from lab.web import NGINX, TRAEFIK

NAMESPACES = ("a", "b", "c")
SERVICES = ("site", "other")  # each namespace has both, with backends named NAMESPACE/SERVICE


class Request(NamedTuple):
    host: str  # the one that is meant
    target: str
    headers: dict
    method: str = "GET"
    tls: bool = False


def ingress(namespace, name, host, path, annotations=None, service="site", path_type="Prefix", class_name="mk"):
    """Annotations without a prefix are those of ingress-nginx, and `router.` ones those of Traefik."""
    written = {(TRAEFIK if key.startswith("router.") else NGINX) + key: value for key, value in (annotations or {}).items()}
    backend = {"service": {"name": service, "port": {"number": 80}}}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": {"namespace": namespace, "name": name,
                         "annotations": {"kubernetes.io/ingress.class": class_name, **written}},
            "spec": {"rules": [{"host": host, "http": {"paths": [{"path": path, "pathType": path_type, "backend": backend}]}}]}}


def traefik(namespace, name, kind, spec):
    return {"apiVersion": "traefik.io/v1alpha1", "kind": kind, "metadata": {"namespace": namespace, "name": name}, "spec": spec}


def ingress_route(namespace, name, match, middlewares=(), priority=0, service="site", **spec):
    route = {"kind": "Rule", "match": match, "priority": priority, "services": [{"name": service, "port": 80}]}
    if middlewares:
        route["middlewares"] = [{"name": each} for each in middlewares]
    return traefik(namespace, name, "IngressRoute", {"routes": [route], **spec})


def collection(body):
    plural = "ingresses" if body["kind"] == "Ingress" else body["kind"].lower() + "s"
    return f"/apis/{body['apiVersion']}/namespaces/{body['metadata']['namespace']}/{plural}"


def describe(body):
    meta, spec = body["metadata"], body["spec"]
    if body["kind"] == "Ingress":
        rule = spec["rules"][0]
        path = rule["http"]["paths"][0]
        annotations = {key.split("/")[1]: value for key, value in meta["annotations"].items()}
        spec = f"{rule['host']}{path['path']} {path['pathType']} -> {path['backend']['service']['name']} {annotations}"
    return f"{body['kind']} {meta['namespace']}/{meta['name']}: {spec}"


def misspelt(random, path):
    path = quote(path, safe="/+")
    if len(path) > 1 and path[1] != "%" and random.random() < 0.2:
        path = f"/%{ord(path[1]):02x}{path[2:]}"
    if path.rfind("/") > 0 and random.random() < 0.3:
        before, _, after = path.rpartition("/")
        path = before + random.choice(["%2F", "//", "%5C", ";x/"]) + after
    return (random.choice([""] * 12 + ["/", "/.", "/pub/..", "/pub/%2e%2e", "/pub/..;", "/;x", "/%2F", "/pub%2F.."]) + path
            + random.choice([""] * 5 + ["/", "/x", "s", "%2Fx", ";x", "/%20", "?/pub", "?v=2", "%5Cx"]))


def spelt_request(random, host, path, other_hosts, **more):
    """A request for `host`, which an absolute target may name while the Host header names another."""
    spelt = random.choice([host] * 4 + [host + ".", host + ":80", host + ".:80", host.upper()])
    path, headers = misspelt(random, path), more.pop("headers", {})
    if random.random() < 0.15:
        return Request(host, f"http://{spelt}{path}", {**headers, "Host": random.choice(other_hosts)}, **more)
    return Request(host, path, {**headers, "Host": spelt}, **more)
