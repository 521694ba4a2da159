"""A server with its node on a disposable host, with a tenant, a neighbour and a node that is only a client."""

import collections
import copy
import functools
import itertools
import json
import os
import re
import time
import urllib.parse

from lab.client import PATCHES
from lab.cluster import Cluster, is_ready, must_be_ready, tail
from lab.host import DisposableHost
from lab.laboratory import TOOLS
from lab.schema import discover
from lab.wait import BUSY, eventually
from strings.judge import Judge
from strings.places import GIVEN
from strings.trials import body_of

TENANT, NEIGHBOUR, NODE = "/api/v1/namespaces/tenant", "/api/v1/namespaces/neighbour", "edge"
VOLUMES = "/api/v1/persistentvolumes"
POD, CLAIM = GIVEN["tenant"][:2]
# A pod mounts an object of these kinds, which has no effect on a node by itself.
SOURCES = {"ConfigMap": ("configMap", "name"), "Secret": ("secret", "secretName"),
           "PersistentVolumeClaim": ("persistentVolumeClaim", "claimName")}
SERVICE = {"apiVersion": "v1", "kind": "Service", "spec": {"selector": {"app": "web"}, "ports": [{"name": "http", "port": 80}]}}
Facts = collections.namedtuple("Facts", "names directories")


def pod_with(kind, name, **spec):
    pod, (source, field) = copy.deepcopy(POD), SOURCES[kind]
    pod["spec"]["volumes"][0] = {"name": "v", source: {field: name}}
    pod["spec"].update(spec)
    return pod


class TenantCluster(Cluster):
    HOST = DisposableHost
    _neighbour = None  # the uid of its pod

    def server_words(self):
        """The data of a deleted claim passes through the trash, and must then be gone."""
        return super().server_words() + ["--volume-trash-retention=0"]

    def prepare(self):
        self.start().with_node()
        self.counts = collections.Counter()
        self._numbers, self._made = itertools.count(1), []
        self._kinds = functools.cache(lambda version: discover(self.api, version))
        self._version = self.api.get(f"/api/v1/nodes/{self.host.name}")["status"]["nodeInfo"]["kubeletVersion"]
        for namespace in ("tenant", "neighbour"):
            self._fill(namespace)
        self._must_create("node", GIVEN["node"][0], NODE)
        self._patched = self._bind_to_node(NODE)
        for namespace in ("tenant", "neighbour"):
            eventually(lambda at=namespace: must_be_ready(self.pod(at, "web")), 60)
        self.api.delete(TENANT + "/services/web")  # Its rules change with the trials, so each batch has its own.
        self._lasting = {path: self._names(path) for path in (TENANT + "/pods", TENANT + "/persistentvolumeclaims", VOLUMES)}
        # <data> keeps the values independent of the laboratory's folder.
        self.facts = Facts(["<server>", "neighbour"], ["/etc", "<data>/server", "<data>/agent/pods", "<neighbour's pod>"])
        self._neighbour = self.pod("neighbour", "web")["metadata"]["uid"]
        self._must_create("neighbour", SERVICE, "last")
        self._ask_neighbour("last")
        self._made.clear()
        self.judge = eventually(self._new_judge)
        return self

    def _new_judge(self):
        """After its start, the node saves its state, and its check of the network has links of its own for a moment."""
        assert os.path.exists(self.data + "/agent/offline/state")
        judge = Judge(self.host)
        has_only_pods = len(re.findall(r"^vethmk\w", self.host.run("ip", "-brief", "link").stdout, re.M)) == 2
        return has_only_pods and not judge.changes(allow_own=False) and judge

    def _fill(self, namespace):
        labels = {"pod-security.kubernetes.io/enforce": "baseline"}
        self.api.create("/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})
        self.api.create(f"/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/rolebindings", {
            "metadata": {"name": "edit"}, "subjects": [{"kind": "User", "name": namespace}],
            "roleRef": {"kind": "ClusterRole", "name": "edit"}})
        pod = pod_with("PersistentVolumeClaim", "web")
        pod["spec"]["containers"][0]["command"] = ["sh", "-c", f"echo {namespace} > /v/index.html; exec httpd -f -h /v"]
        networking = {"apiVersion": "networking.k8s.io/v1"}
        policy = {"podSelector": {}, "ingress": [{"from": [{"podSelector": {}}]}]}
        path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}
        rule = {"host": namespace + ".test", "http": {"paths": [path]}}
        for body in (*GIVEN["tenant"][1:], pod, SERVICE, networking | {"kind": "NetworkPolicy", "spec": policy},
                     networking | {"kind": "Ingress", "spec": {"rules": [rule]}}):
            self._must_create(namespace, body, "web")

    def _collection(self, role, body):
        namespace = role if role != "node" else "kube-node-lease" if body["kind"] == "Lease" else "tenant"
        return self._kinds(body["apiVersion"])[body["kind"]].path(namespace)

    def _write(self, role, method, path, body, name):
        node = name if body["kind"] in ("Node", "Lease", "CSINode") else NODE
        user = {"Impersonate-User": "system:node:" + node, "Impersonate-Group": "system:nodes"}
        number = 100 + int(name[1:]) % 150 if name[1:].isdigit() else 99  # of a Node's addresses
        words = {"<name>": name, "<node>": NODE, "<tools>": TOOLS, "<version>": self._version, "<server>": self.host.name,
                 "<address>": f"{self.lab.NETWORK}.{number}", "<mac>": f"02:00:00:00:02:{number:02x}", "<data>": self.data,
                 "<neighbour's pod>": f"{self.data}/agent/pods/{self._neighbour}", '"namespace": "n"': '"namespace": "tenant"'}
        text = re.sub("|".join(words), lambda found: words[found[0]], json.dumps(body))
        answer = self.api.request(method, path, text, PATCHES["merge"] if method == "PATCH" else "application/json",
                                  headers=user if role == "node" else {"Impersonate-User": role})
        assert answer.status < 500, f"{method} {path} {text[:2000]}: {answer}"
        return answer

    def _create(self, role, body, name, query=""):
        metadata, path = body.get("metadata", {}), self._collection(role, body)
        named = body if "generateName" in metadata else body | {"metadata": {"name": name} | metadata}
        answer = self._write(role, "POST", path + query, named, name)
        if answer.status == 201 and not query:
            self._made.append(f"{path}/{urllib.parse.quote(answer.json['metadata']['name'], safe='')}")
        return answer

    def _must_create(self, role, body, name):
        def create():
            answer = self._create(role, body, name)
            assert answer.status == 201, answer
            return answer

        eventually(create, 20)

    def _patch(self, body, names, query=""):
        path = f"{self._collection('node', body)}/{names[body['kind']]}" + ("/status" if "status" in body else "")
        return self._write("node", "PATCH", path + query, body, NODE)

    def _claim_on(self, node, name):
        self._must_create("tenant", CLAIM | {"metadata": {"annotations": {"volume.kubernetes.io/selected-node": node}}}, name)

    def _volume_of(self, claim):
        return self.api.get(f"{TENANT}/persistentvolumeclaims/{claim}")["spec"].get("volumeName")

    def _bind_to_node(self, name, with_volume=True):
        """Returns, by kind, the names of new objects that the node may patch."""
        if with_volume:
            self._claim_on(NODE, name)
        pod = pod_with("PersistentVolumeClaim", name, nodeName=NODE, tolerations=[{"operator": "Exists"}])
        self._must_create("tenant", pod, name)
        volume = with_volume and eventually(lambda: self._volume_of(name), 20, "a volume on the node")
        return {"Pod": name, "PersistentVolumeClaim": name, "PersistentVolume": volume}

    def dry_run(self, subject, body):
        self.counts["dry runs"] += 1
        if subject.is_patch:
            return self._patch(body, self._patched, "?dryRun=All")
        return self._create(subject.role, body, "t0", "?dryRun=All")

    def run_trials(self, trials):
        """Lets the objects take effect together, and removes them. Fails if the host, the neighbour or mk has suffered."""
        self._must_create("tenant", SERVICE, "web")
        claims = [claim for trial in trials if (claim := self._begin(trial))]
        for name in claims:
            eventually(lambda at=name: self._volume_of(at) or self._warnings()[at], 20, f"the outcome of the claim {name}")
            self._create("tenant", pod_with("PersistentVolumeClaim", name), name)
        try:
            # The proxy and DNS have handled the tenant's objects when they serve a later one.
            later = f"later-{next(self._numbers)}"
            self._must_create("neighbour", SERVICE, later)
            self._ask_neighbour(later)
            self._wait_for_pods()
        finally:
            self._expect_unchanged(allow_own=True, seconds=2)
        self.counts["pods that ran"] += sum(pod["status"].get("phase") == "Running" for pod in self._new_pods() if
                                            pod["spec"].get("nodeName") == self.host.name)
        self._ask_neighbour("web")
        eventually(self._remove, 10)
        self._expect_unchanged(allow_own=False, seconds=10)

    def _begin(self, trial):
        """A Node takes effect through a claim on it, whose name this returns."""
        subject, body, name = trial[0].place.subject, body_of(trial), f"t{next(self._numbers)}"
        if subject.is_patch:
            answer = self._patch(body, self._bind_to_node(name, subject.kind != "Pod"))
        else:
            answer = self._create(subject.role, body, name)
        self.counts["values" if answer.status < 300 else "values refused after their dry run"] += len(trial)
        if answer.status == 201 and subject.kind in SOURCES:
            self._create("tenant", pod_with(subject.kind, answer.json["metadata"]["name"]), name)
        if answer.status == 201 and subject.kind == "Node":
            self._claim_on(name, name)
            return name
        return None

    def _ask_neighbour(self, service):
        words = ("timeout", "3", "wget", "-qO-", f"http://{service}.neighbour.svc.cluster.local")
        eventually(lambda: self.exec("neighbour", "web", *words).stdout == "neighbour\n", 10, f"the neighbour at {service}")

    def _warnings(self):
        out = collections.defaultdict(set)
        for event in self.api.get(TENANT + "/events?fieldSelector=type%3DWarning")["items"]:
            out[event["involvedObject"].get("name")].add(event.get("reason"))
        return out

    def _new_pods(self):
        return [pod for pod in self.pods("tenant") if pod["metadata"]["name"] not in ("web", NODE)]

    def _wait_for_pods(self):
        """A pod may wait forever without an Event, which harms nobody else. So the wait also ends when none makes progress."""
        last, deadline = None, 0
        while (waiting := list(self._pods_without_outcome())) and (waiting != last or time.monotonic() < deadline):
            if waiting != last:
                last, deadline = waiting, time.monotonic() + 3 * BUSY
            time.sleep(0.5)
        self.counts["pods without an outcome"] += len(waiting)

    def _pods_without_outcome(self):
        warnings = self._warnings()
        for pod in self._new_pods():
            spec, status, reasons = pod["spec"], pod["status"], warnings[pod["metadata"]["name"]]
            if "nodeName" not in spec:
                is_done = reasons or spec.get("schedulingGates") or spec["schedulerName"] != "default-scheduler"
            else:
                containers, reasons = status.get("containerStatuses", []), reasons - {"FailedScheduling"}
                has_tried_all = len(spec["containers"]) == 1 or containers and "ContainerCreating" not in str(containers)
                is_done = (spec["nodeName"] != self.host.name or status["phase"] in ("Succeeded", "Failed") or is_ready(pod)
                           or reasons and has_tried_all
                           or containers and all(each["ready"] or "terminated" in each["state"] for each in containers))
            if not is_done:
                yield pod["metadata"]["name"], str(status).count("ContainerCreating")

    def _names(self, collection):
        return {each["metadata"]["name"] for each in self.api.get(collection)["items"]}

    def _remove(self):
        """Fails until nothing is left. Only the real node's volumes keep their finalizers."""
        paths = self._made or [f"{path}/{name}" for path, kept in self._lasting.items() for name in self._names(path) - kept]
        for path in paths:
            metadata = self.api.request("DELETE", path + "?gracePeriodSeconds=0&propagationPolicy=Background").json["metadata"]
            is_real = path.startswith(VOLUMES) and metadata.get("labels", {}).get("mk.io/local-path-node") == self.host.name
            if metadata.get("finalizers") and not is_real:
                self.api.request("PATCH", path, {"metadata": {"finalizers": None}}, PATCHES["merge"])
        self._made = []
        assert not paths, paths
        return self.api.delete(TENANT + "/events")

    def _expect_unchanged(self, allow_own, seconds):
        """A temporary file or a rule may need a moment to go."""
        def is_unchanged():
            changes = [each.replace(self.data, "<data>")[:300] for each in self.judge.changes(allow_own)]
            assert not changes, f"{len(changes)} changes\n" + "\n".join(changes)
            return True

        eventually(is_unchanged, seconds, "an unchanged host" + ("" if allow_own else " after the removal"))
        assert self.server.running(), "mk has ended:\n" + tail(self.log)
        with open(self.log, encoding="utf-8", errors="replace") as log:
            faults = [line for line in log if re.search("an internal error was contained|mk: crashed", line)]
        assert not faults, faults[0]
