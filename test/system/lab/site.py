"""A server as an operator runs it: its settings are in its configuration file, it finds its addresses itself, and every
command runs on its machine with the kubeconfig that it wrote."""

import json
import os
import subprocess

from lab.cluster import tail
from lab.host import Host
from lab.laboratory import TOOLS, Laboratory
from lab.wait import eventually

WEB = "echo found > /tmp/index.html; trap exit TERM; httpd -f -p 8080 -h /tmp & echo serving; wait"
FETCH = "printf 'GET /index.html HTTP/1.0\\r\\n\\r\\n' | nc -w 2 $0 80"
UNPRIVILEGED = {"runAsUser": 1000, "runAsNonRoot": True, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
                "seccompProfile": {"type": "RuntimeDefault"}}


class Site:
    def __init__(self, lab: Laboratory, host: Host) -> None:
        self.lab, self.host = lab, host
        folder = self.host.folder
        self.log, self.config, self.kubeconfig = (os.path.join(folder, each) for each in ("mk.log", "config.yaml", "mk.yaml"))
        # These keep the server away from the files and cgroups of the machine that runs the tests.
        self.settings: dict[str, object] = {
            "data-dir": os.path.join(folder, "data"), "write-kubeconfig": self.kubeconfig, "root-cgroup": self.host.cgroup,
            "private-registry": os.path.join(folder, "registries.yaml"), "resolv-conf": lab.resolv_conf}
        self.variables = {"MK_CONFIG": self.config, "KUBECONFIG": self.kubeconfig, "HOME": folder}

    def words(self, *words: str) -> list[str]:
        return ["env", *(f"{name}={value}" for name, value in self.variables.items()), self.lab.mk, *words]

    def mk(self, *words: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return self.host.run(*self.words(*words), check=check)

    def kubectl(self, *words: str) -> str:
        return self.mk("kubectl", *words).stdout

    def configure(self) -> None:
        with open(self.config, "w", encoding="utf-8") as out:
            json.dump(self.settings, out)

    def begin(self) -> None:
        self.configure()
        open(self.log, "wb").close()
        self.server = self.host.start(self.log, *self.words("server"))

    def outcome(self) -> str:
        """Waits for the end of the start. Returns "", or the message with which mk refuses to start."""
        eventually(lambda: not self.server.running() or "node: mk started" in tail(self.log, 1000), 40, "the end of the start")
        if self.server.running():
            return ""
        refusals = [line for line in tail(self.log).splitlines() if line.startswith(("mk: ", "mk server: "))]
        assert refusals and self.server.exit_code in (1, 2), f"mk ended with {self.server.exit_code}:\n{tail(self.log)}"
        return refusals[-1]

    def try_start(self) -> str:
        self.begin()
        return self.outcome()

    def start(self) -> None:
        refusal = self.try_start()
        assert not refusal, refusal

    def doctor(self) -> dict[str, str]:
        """The texts of the findings, by reason."""
        report = json.loads(self.mk("doctor", "-o", "json", check=False).stdout)
        return {each["reason"]: json.dumps(each) for each in report["items"]}

    def create(self, *objects: dict[str, object]) -> None:
        path = os.path.join(self.host.folder, "objects.json")
        with open(path, "w", encoding="utf-8") as out:
            json.dump({"apiVersion": "v1", "kind": "List", "items": objects}, out)
        self.kubectl("apply", "-f", path)

    def deploy(self, claim: str = "") -> None:
        """The pod, Service and Ingress "web". The pod mounts `claim` at /data."""
        self.kubectl("get", "nodes")
        self.mk("images", "import", self.lab.images())
        eventually(lambda: self.kubectl("get", "serviceaccount", "default"), 20, "the service account")
        volumes = [{"name": "tmp", "emptyDir": {}}]
        if claim:
            volumes.append({"name": "data", "persistentVolumeClaim": {"claimName": claim}})
        container = {"name": "main", "image": TOOLS, "imagePullPolicy": "Never", "command": ["sh", "-c", WEB],
                     "securityContext": UNPRIVILEGED,
                     "volumeMounts": [{"name": each["name"], "mountPath": f"/{each['name']}"} for each in volumes]}
        metadata = {"name": "web", "labels": {"app": "web"}}
        path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": 80}}}}
        self.create(
            {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container], "volumes": volumes}},
            {"apiVersion": "v1", "kind": "Service", "metadata": metadata,
             "spec": {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}},
            {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata,
             "spec": {"rules": [{"host": "web.example", "http": {"paths": [path]}}]}})

    def shell(self, script: str, *words: str) -> str:
        return self.kubectl("exec", "web", "--", "sh", "-c", script, *words)

    def node_address(self) -> str:
        return self.kubectl("get", "nodes", "-o", "jsonpath={.items[0].status.addresses[0].address}")

    def expect_service(self) -> None:
        """The pod answers through its Service and its Ingress, and reaches the API."""
        name = f"web.default.svc.{self.settings.get('cluster-domain', 'cluster.local')}"
        eventually(lambda: self.shell(FETCH, name).endswith("found\n"), 30, "the Service by its name")
        eventually(lambda: self.shell("nc -w 2 kubernetes.default 443 -e true; echo $?") == "0\n", 10, "the API from a pod")
        address = self.node_address()
        url = f"http://[{address}]/" if ":" in address else f"http://{address}/"
        fetch = ("curl", "-fsS", "-m", "2", "--noproxy", "*", "-H", "Host: web.example", url)
        eventually(lambda: self.host.run(*fetch).stdout == "found\n", 20, "the Ingress")
