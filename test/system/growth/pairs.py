"""The cases of the growth test in which two lists refer to each other, and those with many objects in one namespace."""

import base64
import copy
import subprocess
import tempfile

from growth.fields import GIVEN, Case, address, bases, schema_cases, take_effect

BASES = {each["kind"]: each for each in GIVEN["objects"]}
MANY_ENTRIES = 128  # of each list of an object that has many copies


def named(body, name):
    out = copy.deepcopy(body)
    out.setdefault("metadata", {})["name"] = name
    return out


def with_spec(kind, **spec):
    out = copy.deepcopy(BASES[kind])
    out["spec"].update(spec)
    return take_effect(out)


def pod_with(**container):
    out = with_spec("Pod")
    out["spec"]["containers"][0].update(container)
    return out


def keys(count):
    return {f"k{index}": "" for index in range(count)}


def config_map(count):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "keys"}, "data": keys(count)}


def items_and_keys(n):
    items = [{"key": "absent", "path": f"k{index}"} for index in range(n)]
    volume = {"name": "v", "configMap": {"name": "keys", "optional": True, "items": items}}
    return [config_map(n), with_spec("Pod", volumes=[volume])]


def variables_and_keys(n):
    source = {"configMapKeyRef": {"name": "keys", "key": "absent", "optional": True}}
    return [config_map(n), pod_with(env=[{"name": f"V{index}", "valueFrom": source} for index in range(n)])]


def sources_and_keys(n):
    return [config_map(n), pod_with(envFrom=[{"prefix": f"p{index}", "configMapRef": {"name": "keys"}} for index in range(n)])]


def variables_and_config_maps(n):
    sources = ({"configMapKeyRef": {"name": f"m{index}", "key": "a", "optional": True}} for index in range(n))
    return [pod_with(env=[{"name": f"V{index}", "valueFrom": source} for index, source in enumerate(sources)])]


def claim_templates_and_selector(n):
    claims = [named(BASES["PersistentVolumeClaim"], f"c{index}") for index in range(n)]
    return [with_spec("StatefulSet", volumeClaimTemplates=claims, selector={"matchLabels": keys(n)})]


def service_ports_and_container_ports(n):
    pod = pod_with(ports=[{"name": f"p{index}", "containerPort": index % 65535 + 1} for index in range(n)])
    pod["metadata"] = {"labels": {"app": "ports"}}
    ports = [{"name": f"p{index}", "port": index + 1, "targetPort": f"p{index}"} for index in range(n)]
    return [pod, with_spec("Service", selector={"app": "ports"}, ports=ports)]


def service_ports_and_variables(n):
    return [with_spec("Service", ports=[{"name": f"p{index}", "port": index + 1} for index in range(n)]), with_spec("Pod")]


def service_ports_and_addresses(n):
    ports = [{"name": f"p{index}", "port": index + 1} for index in range(n)]
    return [with_spec("Service", ports=ports, externalIPs=[address(index) for index in range(min(n, 1000))])]


def paths_and_service_ports(n):
    ports = [{"name": f"p{index}", "port": index + 1} for index in range(n)]
    paths = [{"path": f"/{index}", "pathType": "Prefix", "backend": {"service": {"name": "ports", "port": {"name": f"p{index}"}}}}
             for index in range(n)]
    return [named(with_spec("Service", ports=ports), "ports"),
            with_spec("Ingress", rules=[{"host": "a.test", "http": {"paths": paths}}])]


def tls_hosts_and_certificate_names(n):
    with tempfile.TemporaryDirectory() as folder:
        names = ",".join(f"DNS:c{index}.test" for index in range(min(n, 20000)))
        with open(folder + "/config", "w", encoding="ascii") as config:
            config.write(f"[req]\ndistinguished_name=d\nx509_extensions=e\n[d]\n[e]\nsubjectAltName={names}\n")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
                        "/CN=a", "-config", "config", "-keyout", "tls.key", "-out", "tls.crt"], cwd=folder, check=True,
                       capture_output=True)
        data = {}
        for name in ("tls.crt", "tls.key"):
            with open(f"{folder}/{name}", "rb") as opened:
                data[name] = base64.b64encode(opened.read()).decode()
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "names"}, "type": "kubernetes.io/tls", "data": data}
    return [secret, with_spec("Ingress", tls=[{"secretName": "names", "hosts": [f"c{index}.test" for index in range(n)]}])]


def tolerations_and_taints(n):
    taints = [{"key": f"k{index}", "effect": "NoSchedule"} for index in range(n)]
    node = {"apiVersion": "v1", "kind": "Node", "spec": {"taints": taints}}
    return [node, with_spec("Pod", tolerations=[{"key": each["key"], "operator": "Exists"} for each in taints])]


def selector_and_labels(n):
    pod = with_spec("Pod")
    pod["metadata"] = {"labels": keys(n)}
    return [pod, with_spec("Service", selector=keys(n)), with_spec("NetworkPolicy", podSelector={"matchLabels": keys(n)})]


def affinity_terms_and_values(n):
    values = [f"v{index}" for index in range(100)]
    terms = [{"topologyKey": "kubernetes.io/hostname",
              "labelSelector": {"matchExpressions": [{"key": f"k{index}", "operator": "NotIn", "values": values}]}}
             for index in range(n)]
    return [with_spec("Pod", affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}})]


def requests_and_expressions(n):
    selectors = [{"cel": {"expression": "[" + ",".join(["1"] * min(n, 4000)) + f"].size() > {index}"}} for index in range(32)]
    requests = [{"name": f"r{index}", "exactly": {"deviceClassName": "a", "selectors": selectors}} for index in range(8)]
    return [{"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim", "spec": {"devices": {"requests": requests}}}]


PAIRS = (items_and_keys, variables_and_keys, sources_and_keys, variables_and_config_maps, claim_templates_and_selector,
         service_ports_and_container_ports, service_ports_and_variables, service_ports_and_addresses, paths_and_service_ports,
         tls_hosts_and_certificate_names, tolerations_and_taints, selector_and_labels, affinity_terms_and_values,
         requests_and_expressions)


def copies(body, count):
    return [named(body, f"copy-{index}") for index in range(count)]


def all_cases():
    """A case named "many ..." has a tenth of n objects, so that it ends at sizes that a namespace may have."""
    of_schema = schema_cases()
    out = of_schema + [Case("pair " + each.__name__, each) for each in PAIRS]
    # As in Kubernetes, each write is checked against every quota of its namespace; an editor cannot create quotas.
    # Autoscalers repeat their work every 15 seconds, so mk never comes to rest.
    repeated = [each for each in bases()
                if "containers" not in str(each) and each["kind"] not in ("ResourceQuota", "HorizontalPodAutoscaler")]
    out += [Case(f"many {each['kind']}", lambda n, body=each: copies(body, n // 10)) for each in repeated]
    for case in of_schema:
        if case.name.endswith(".*") and case.name.split()[0] in ("NetworkPolicy", "Ingress"):
            out.append(Case("many " + case.name, lambda n, each=case: copies(each.build(MANY_ENTRIES)[0], n // 100)))
    return out
