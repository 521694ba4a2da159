"""What runs on a lived-in node: 40 applications with probes, three operators' Leases, a CronJob and a Prometheus."""

import secrets
import threading
import time
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any

from cluster import PORT, TOOLS
from cluster_work import RESTRICTED
from lab.client import Client
from metered_node import MeteredNode

Json = dict[str, Any]
CORE, APPS, BATCH = (f"{group}/v1/namespaces/default" for group in ("/api", "/apis/apps", "/apis/batch"))
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
APPLICATIONS, WITH_CLAIM, WITH_EXEC_PROBES, WITH_TCP_PROBES = 40, 4, 6, 8
KUBELET_PORT, WEB_PORT = 10250, 8080
SERVE = f"exec httpd -f -p {WEB_PORT} -h /bin"
HTTP_PROBE: Json = {"httpGet": {"port": WEB_PORT, "path": "/serve"}}
FILL_CLAIM = "umask 2; for d in $(seq 20); do mkdir /data/$d; for f in $(seq 500); do : > /data/$d/$f; done; done; "
SCRAPED = [(KUBELET_PORT, "/metrics" + page) for page in ("", "/cadvisor", "/probes", "/resource")]
SCRAPED += [(PORT, "/metrics")]
TASK_SECONDS_MAX = 3600


def container(script: str, **fields: object) -> Json:
    return {"name": "main", "image": TOOLS, "imagePullPolicy": "Never", "command": ["sh", "-c", script], **fields}


def deployment(name: str, group: str, replicas: int, pod: Json) -> Json:
    labels = {"app": name, "group": group}
    return {"metadata": {"name": name}, "spec": {"replicas": replicas, "selector": {"matchLabels": labels}, "template": {
        "metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 1, **pod}}}}


JOB: Json = {"template": {"spec": {"restartPolicy": "Never", "containers": [container("date", securityContext=RESTRICTED)]}}}


def wait_for(node: MeteredNode, path: str, selector: str, holds: Callable[[list[Json]], bool]) -> list[Json]:
    """Watches until `holds` accepts the selected objects. Polling would cost the server more, and would be late."""
    objects: dict[str, Json] = {}
    for event in node.api.watch(path, timeout=300, labelSelector=selector):
        name = event["object"]["metadata"]["name"]
        objects[name] = event["object"]
        if event["type"] == "DELETED":
            del objects[name]
        if holds(list(objects.values())):
            return list(objects.values())
    raise RuntimeError(f"{node.name} ended the watch of {path}")


def wait_ready(node: MeteredNode, selector: str, count: int) -> list[Json]:
    def is_ready(pod: Json) -> bool:
        return any(each["type"] == "Ready" and each["status"] == "True" for each in pod["status"].get("conditions", []))

    return wait_for(node, CORE + "/pods", selector, lambda pods: sum(map(is_ready, pods)) >= count)


def start_pod(node: MeteredNode, name: str, main: Json, **spec: object) -> Json:
    node.api.create(CORE + "/pods", {"metadata": {"name": name, "labels": {"app": name}},
                                     "spec": {"terminationGracePeriodSeconds": 0, "containers": [main], **spec}})
    return wait_ready(node, f"app={name}", 1)[0]


def create_application(node: MeteredNode, number: int) -> None:
    name = f"app{number}"
    meta: Json = {"metadata": {"name": name}}
    node.api.create(CORE + "/configmaps", {**meta, "data": {f"file{each}": secrets.token_hex(400) for each in range(3)}})
    node.api.create(CORE + "/secrets", {**meta, "stringData": {"user": name, "password": secrets.token_hex()}})
    node.api.create(CORE + "/services", {**meta, "spec": {"selector": {"app": name},
                                                          "ports": [{"port": 80, "targetPort": WEB_PORT}]}})
    pod: Json = {"volumes": [{"name": "config", "configMap": {"name": name}}, {"name": "secret", "secret": {"secretName": name}}]}
    if number < WITH_CLAIM:
        node.provide_volume(name)
        node.api.create(CORE + "/persistentvolumeclaims", {**meta, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
        pod["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": name}})
        pod["securityContext"] = {"fsGroup": 1000}
    action: Json = HTTP_PROBE
    if number < WITH_EXEC_PROBES + WITH_TCP_PROBES:
        action = {"exec": {"command": ["true"]}} if number < WITH_EXEC_PROBES else {"tcpSocket": {"port": WEB_PORT}}
    probe: Json = {**action, "timeoutSeconds": 9, "failureThreshold": 30}
    pod["containers"] = [container(
        (FILL_CLAIM if number < WITH_CLAIM else "") + "echo started; " + SERVE, livenessProbe=probe, readinessProbe=probe,
        resources={"requests": {"cpu": "20m", "memory": "8Mi"}, "limits": {"memory": "128Mi"}}, securityContext=RESTRICTED,
        volumeMounts=[{"name": each["name"], "mountPath": "/" + each["name"]} for each in pod["volumes"]])]
    node.api.create(APPS + "/deployments", deployment(name, "applications", 1, pod))


def move_in(node: MeteredNode) -> Any:
    """Returns the credentials of a service account with all rights, as operators and Prometheus have one."""
    for number in range(APPLICATIONS):
        create_application(node, number)
    node.api.create(CORE + "/serviceaccounts", {"metadata": {"name": "operator"}})
    node.api.create("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
        "metadata": {"name": "operator"}, "subjects": [{"kind": "ServiceAccount", "name": "operator", "namespace": "default"}],
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}})
    wait_ready(node, "group=applications", APPLICATIONS)
    token = node.api.create(CORE + "/serviceaccounts/operator/token", {"spec": {"expirationSeconds": 4 * 3600}})
    return node.api.credentials.with_token(token["status"]["token"])


def scrape(client: Any, path: str) -> bytes:
    return bytes(client.expect(200, "GET", path, headers={"Accept-Encoding": "gzip"}).body)


class Activity:
    """Until stop(), three Leases are renewed every 2 s, a CronJob runs each minute, and five pages are scraped every 30 s."""

    def __init__(self, node: MeteredNode, account: Any) -> None:
        self._node, self._account, self._stopped = node, account, threading.Event()
        self._threads: list[threading.Thread] = []
        self._errors: list[Exception] = []
        node.api.create(BATCH + "/cronjobs", {"metadata": {"name": "minute"}, "spec": {
            "schedule": "* * * * *", "successfulJobsHistoryLimit": 0, "jobTemplate": {"spec": JOB}}})
        for port, path in SCRAPED:
            self._scrape(port, path)
        for number in range(3):
            self._lead(number)

    def _scrape(self, port: int, path: str) -> None:
        client = Client(self._node.host.address, port, self._account)
        self._repeat(0, 30, lambda: scrape(client, path))

    def _lead(self, number: int) -> None:
        client = Client(self._node.host.address, PORT, self._account)
        lease = client.create(LEASES, {"metadata": {"name": f"leader{number}"},
                                       "spec": {"holderIdentity": secrets.token_hex(24), "leaseDurationSeconds": 15}})

        def renew() -> None:
            lease["spec"]["renewTime"] = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
            lease.update(client.replace(f"{LEASES}/leader{number}", lease))

        self._repeat(number * 2 / 3, 2, renew)

    def _repeat(self, delay: float, period: int, task: Callable[[], object]) -> None:
        def run(first: float) -> None:
            try:
                for turn in range(TASK_SECONDS_MAX // period):
                    if self._stopped.wait(first + turn * period - time.monotonic()):
                        return
                    task()
            except Exception as error:  # stop() raises it
                self._errors.append(error)

        self._threads.append(threading.Thread(target=run, args=(time.monotonic() + delay,), daemon=True))
        self._threads[-1].start()

    def stop(self) -> None:
        self._stopped.set()
        for thread in self._threads:
            thread.join()
        if self._errors:
            raise self._errors[0]
        self._node.api.delete(BATCH + "/cronjobs/minute")
        for number in range(3):
            self._node.api.delete(f"{LEASES}/leader{number}")
