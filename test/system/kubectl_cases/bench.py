"""Runs one case with one client, from a known state, and records everything that the client printed and changed."""

import base64
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess

import yaml

from kubectl_cases import FAST_GO, load
from lab import programs

NAMESPACE = "t"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
COLLECTIONS = {kind: f"{prefix}{f'/namespaces/{NAMESPACE}' if namespaced else ''}/{plural}" for prefix, namespaced, kinds in (
    ("/api/v1", True, "Pod ConfigMap Secret Service ServiceAccount ResourceQuota LimitRange PersistentVolumeClaim Event"),
    ("/api/v1", False, "Node Namespace"),
    ("/apis/apps/v1", True, "Deployment ReplicaSet DaemonSet"), ("/apis/batch/v1", True, "Job CronJob"),
    ("/apis/networking.k8s.io/v1", True, "Ingress"), ("/apis/discovery.k8s.io/v1", True, "EndpointSlice"),
    ("/apis/policy/v1", True, "PodDisruptionBudget"), ("/apis/autoscaling/v2", True, "HorizontalPodAutoscaler"),
    (RBAC, True, "Role RoleBinding"), (RBAC, False, "ClusterRole ClusterRoleBinding"),
    ("/apis/scheduling.k8s.io/v1", False, "PriorityClass"), ("/apis/certificates.k8s.io/v1", False, "CertificateSigningRequest"),
) for kind in kinds.split() for plural in [kind.lower() + ("es" if kind.endswith("s") else "s")]}

# What the server or the clock chooses.
VOLATILE = [(re.compile(pattern, re.M), text) for pattern, text in (
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UID"), (r"20\d\d-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)", "TIME"),
    (r'(resourceVersion\\?"?: ?\\?")\d+', r"\g<1>1"), (r"(, was )\d{3,}", r"\1VERSION"), (r"10\.43\.(?!0\.77)\d+\.\d+", "IP"),
    (r'(nodePort"?: )(?!30080)\d+', r"\g<1>1"), (r"(?<= )\d+(s|m\d*s?|Mi|%)(?= |$) *", "N "), (r"kube-api-access-\w+", "TOKEN"),
    (r"\b\d+y(\d+d)? *", "YEARS "),
    (r"^(diff|---|\+\+\+) .*/([^/\s]+)(\t.*)?$", r"\1 \2"), (r"\. Printing more information for debugging the template:$", ""))]


def said(value):
    """An object without its empty fields, in which releases of kubectl differ."""
    if isinstance(value, str) and value.startswith('{"'):
        return said(json.loads(value))  # for example the last-applied annotation
    if isinstance(value, dict):
        if isinstance(value.get("managedFields"), list):  # Their order depends on the second in which they were written.
            value = value | {"managedFields": sorted(value["managedFields"], key=lambda each: each["manager"])}
        fields = {key: said(field) for key, field in value.items()}
        return {key: field for key, field in fields.items() if field not in (None, {}, [], "")}
    return [said(item) for item in value] if isinstance(value, list) else value


def stable(text):
    for pattern, replacement in VOLATILE:
        text = pattern.sub(replacement, text)
    return text


def comparable(text, unordered):
    if text.startswith("eyJ"):  # a token
        claims = json.loads(base64.urlsafe_b64decode(text.split(".")[1] + "=="))
        return stable(json.dumps([claims["aud"], claims["exp"] - claims["iat"], claims["kubernetes.io"]]))
    text = stable(text)
    if re.match(r"\{\n|\{\"|[a-zA-Z]+:( \S+)?\n", text):
        with contextlib.suppress(yaml.YAMLError):
            return [said(document) for document in yaml.load_all(text, yaml.CSafeLoader)]
    return sorted(text.splitlines()) if unordered else text.split("\n")


class Bench:
    def __init__(self, cluster, namespace=NAMESPACE):
        self.cluster, self.api, self.namespace = cluster, cluster.api, namespace
        self.folder = os.path.join(cluster.host.folder, "kubectl-" + namespace)
        data = load("objects.yaml")
        self.objects, self.permanent = data["objects"], {}
        os.makedirs(self.folder + "/bin")
        os.symlink(programs.need("kustomize"), self.folder + "/bin/kustomize")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                        "-keyout", "key.pem", "-out", "cert.pem", "-subj", "/CN=a"], capture_output=True, check=True,
                       cwd=self.folder)
        self.objects["csr"]["spec"]["request"] = base64.b64encode(subprocess.check_output(
            ["openssl", "req", "-new", "-key", "key.pem", "-subj", "/CN=a"], cwd=self.folder)).decode()
        self.files = data["files"]
        for name, text in self.files.items():
            self.write(name, text)
        for name, body in self.objects.items():
            for path in (".yaml", ".tree/below/a.yaml", ".kustomized/a.yaml"):
                self.write(name + path, json.dumps(body))
            self.write(name + ".kustomized/kustomization.yaml", "resources: [a.yaml]\n")
        with open(cluster.kubeconfig, encoding="utf-8") as file:
            config = yaml.safe_load(file)
        config["clusters"][0]["name"], config["users"][0]["name"], config["current-context"] = "c", "u", "x"
        config["contexts"] = [{"name": "x", "context": {"cluster": "c", "user": "u", "namespace": namespace}}]
        self.write("kubeconfig", json.dumps(config))
        self.server = config["clusters"][0]["cluster"]["server"]
        for name, entry in (("ca.pem", config["clusters"][0]["cluster"]["certificate-authority-data"]),
                            ("admin.pem", config["users"][0]["user"]["client-certificate-data"]),
                            ("admin.key", config["users"][0]["user"]["client-key-data"])):
            self.write(name, base64.b64decode(entry).decode())

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o700), "w", encoding="utf-8") as file:
            file.write(text)

    def stop_controllers(self):
        """Afterwards only the clients change objects. The controllers are subject to RBAC, so they lose their roles."""
        for binding in self.api.get(RBAC + "/clusterrolebindings")["items"]:
            name, subjects = binding["metadata"]["name"], binding.get("subjects", [])
            if name == "system:kube-controller-manager" or any(each.get("namespace") == "kube-system" for each in subjects):
                self.api.delete(f"{RBAC}/clusterrolebindings/{name}")
        self.api.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        self.api.request("POST", COLLECTIONS["ServiceAccount"], {"metadata": {"name": "default"}})
        self.permanent = self.stored()

    def stored(self):
        found = {f"{path}/{item['metadata']['name']}": item for path in COLLECTIONS.values()
                 for item in self.api.get(path + "?labelSelector=!kubernetes.io/bootstrapping")["items"]}
        return {path: item for path, item in found.items() if path not in self.permanent}

    def create(self, names):
        uids = {}
        for name in names.split():
            text = re.sub(r"\$uid:([\w-]+)", lambda match: uids[match[1]], json.dumps(self.objects[name]))
            body = json.loads(text)
            made = self.api.create(COLLECTIONS[body["kind"]], body)
            uids[name] = made["metadata"]["uid"]
            if "status" in body:
                path = f"{COLLECTIONS[body['kind']]}/{made['metadata']['name']}/status"
                assert self.api.request("PUT", path, made | {"status": body["status"]}).status == 200, path

    def remove(self, stored):
        for path, item in stored.items():
            if item["metadata"].get("finalizers"):
                self.api.request("PATCH", path, {"metadata": {"finalizers": None}}, "application/merge-patch+json")
            self.api.request("DELETE", path, {"gracePeriodSeconds": 0, "propagationPolicy": "Background"})
            if path.startswith(COLLECTIONS["Namespace"]) and path.count("/") == 4:
                self.api.request("PUT", path + "/finalize", {"metadata": {"name": item["metadata"]["name"]}, "spec": {}})
                self.api.request("DELETE", path)

    def call(self, program, words, stdin="", lines=0):
        environment = {"KUBECONFIG": self.folder + "/kubeconfig", "HOME": self.folder, "KUBE_EDITOR": "./editor",
                       "PATH": self.folder + "/bin:/usr/bin:/bin", "TMPDIR": self.folder, **FAST_GO}
        command = [*program, *[word.replace("$server", self.server) for word in words]]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              cwd=self.folder, env=environment) as process:
            try:
                if lines:
                    return 0, "".join(process.stdout.readline() for _ in range(lines)), ""
                out, errors = process.communicate(stdin, timeout=120)
                return process.returncode, out, errors
            finally:
                process.kill()

    def outcome(self, program, case):
        self.write("config", self.files["config"])
        shutil.rmtree(self.folder + "/out", ignore_errors=True)
        os.mkdir(self.folder + "/out")
        self.create(case.objects)
        for line in case.before:  # mk prepares the state for both clients, because it starts faster
            done = self.call([self.cluster.lab.mk, "kubectl"], shlex.split(line))
            assert done[0] == 0, f"{line}: {done}"
        must_not_write = any(word in ("--local", "--dry-run") or word.startswith("--dry-run=") for word in case.words)
        before = self.stored() if must_not_write else None
        code, out, errors = self.call(program, case.words, case.stdin, case.lines)
        after = {} if case.running else self.stored()
        self.remove(after)
        assert before in (None, after), f"the dry run of {program} changed objects"
        for path, item in after.items():
            if path.startswith(COLLECTIONS["ResourceQuota"]):
                item.pop("status", None)  # The API server fills it in a moment later.
            item["managers"] = sorted({f"{each['manager']} {each['operation']}"
                                       for each in item["metadata"].pop("managedFields", [])})
        return {"exit code": code, "output": comparable(out, case.unordered), "errors": stable(errors).splitlines()[:1],
                "objects": said(json.loads(stable(json.dumps(after)))), "files": self.written_files()}

    def written_files(self):
        paths = [os.path.join(folder, name) for folder, _, names in os.walk(self.folder + "/out") for name in names]
        with open(self.folder + "/config", encoding="utf-8") as file:
            config = said(yaml.load(file, yaml.CSafeLoader))
        for entries in config.values():
            if isinstance(entries, list):
                entries.sort(key=lambda entry: entry["name"])
        return {"out": sorted(path[len(self.folder):] for path in paths), "config": config}
