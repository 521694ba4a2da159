"""The parts from which mistakes are made. The application is called web, and serves port 8080."""

import dataclasses

from lab.fixture import container, deployment, pod

SERVE = "trap exit TERM; httpd -f -p 8080 -h /etc & wait"
PORTS = [{"name": "http", "containerPort": 8080}]
REGISTRY = "10.99.0.1:5987"  # has no image, and wants a password below private/
IMPORTED, FOREIGN = REGISTRY + "/shop:latest", REGISTRY + "/built-on-a-laptop:v1"
FULL_DISK = "/run/full-disk"
RESERVED = {"pool": "reserved"}  # the label and the taint of the second node


@dataclasses.dataclass
class Mistake:
    name: str  # also of its namespace, and of its objects that have none
    objects: list
    cause: str  # a regular expression for the one finding
    repair: bool = False  # whether the finding's command may be a repair, which must make the application work
    decision: bool = False  # the same for a decision
    then: list = ()  # further kubectl commands, or objects to create
    affects: list = ()  # the kinds that must be among the consequences


def shell(script):
    return ["sh", "-c", script]


def web(script=SERVE, replicas=1, spec=None, command=None, kind="Deployment", **more):
    spec = {"terminationGracePeriodSeconds": 1, **(spec or {})}
    out = {**deployment("web", replicas, command or shell(script), spec, **more), "kind": kind}
    if kind == "DaemonSet":
        del out["spec"]["replicas"]
    return out


def beside(script):
    return {**container(shell(script)), "name": "other"}


def with_volume(source, path="/data", spec=None, sub_path="", **more):
    volumes, mounts = [{"name": "data", **source}], [{"name": "data", "mountPath": path, "subPath": sub_path}]
    return web(spec={"volumes": volumes, **(spec or {})}, volumeMounts=mounts, **more)


def with_claim(name="data", **more):
    return with_volume({"persistentVolumeClaim": {"claimName": name}}, **more)


def with_variable(kind, name, key, **more):
    return web(env=[{"name": "SETTING", "valueFrom": {kind: {"name": name, "key": key}}}], **more)


def probe(port=8080, path="/passwd", **more):
    return {"httpGet": {"port": port, "path": path}, "periodSeconds": 1, "failureThreshold": 6, "timeoutSeconds": 20, **more}


def thing(version, kind, name, metadata=None, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}


def config_map(name="settings", **data):
    return thing("v1", "ConfigMap", name, data=data or {"colour": "red"})


def secret(name="database", metadata=None):
    return thing("v1", "Secret", name, metadata, stringData={"password": "hunter2"})


def service(target=8080, selector=None, name="web", port=80, **more):
    spec = {"selector": selector or {"app": "web"}, "ports": [{"port": port, "targetPort": target}], **more}
    return thing("v1", "Service", name, spec=spec)


def ingress(host, name="web", port=80, **more):
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": name, "port": {"number": port}}}}
    rules = [{"host": host + ".example", "http": {"paths": [path]}}]
    return thing("networking.k8s.io/v1", "Ingress", "web", spec={"ingressClassName": "mk", "rules": rules, **more})


def policy(**spec):
    return thing("networking.k8s.io/v1", "NetworkPolicy", "guard", spec={"podSelector": {}, **spec})


def claim(storage_class="local-path", size="1Mi", mode="ReadWriteOnce", **more):
    spec = {"storageClassName": storage_class, "accessModes": [mode], "resources": {"requests": {"storage": size}}, **more}
    return thing("v1", "PersistentVolumeClaim", "data", spec=spec)


def node_terms(key, value):
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]}


def volume(name, **more):
    """A static volume, whose class has its name."""
    source = {} if "local" in more else {"hostPath": {"path": "/run/" + name, "type": "DirectoryOrCreate"}}
    spec = {"storageClassName": name, "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Mi"}, **source, **more}
    return thing("v1", "PersistentVolume", name, spec=spec)


def job(script, **more):
    template = {"spec": pod("job", shell(script), spec={"restartPolicy": "Never"})["spec"]}
    return thing("batch/v1", "Job", "report", spec={"template": template, "backoffLimit": 0, **more})


def autoscaler(target="web"):
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": target}
    return thing("autoscaling/v2", "HorizontalPodAutoscaler", "web", spec={"scaleTargetRef": reference, "maxReplicas": 1})


def webhook(namespace):
    hook = {"name": namespace + ".policy.example", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "clientConfig": {"service": {"namespace": namespace, "name": "reviewer"}},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]}
    return thing("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", namespace, webhooks=[hook])


def widget(metadata=None, **fields):
    return thing("shop.example/v1", "Widget", "till", metadata, **fields)


WIDGETS = thing("apiextensions.k8s.io/v1", "CustomResourceDefinition", "widgets.shop.example", spec={
    "group": "shop.example", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
    "versions": [{"name": "v1", "served": True, "storage": True,
                  "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]})
