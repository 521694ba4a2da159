"""The site as its owner knows it: machines, applications, and all that was acknowledged or revoked."""

import contextlib
import dataclasses
import http.client
import itertools
import json
import os
import sys
import threading
import time

from lab import s3
from lab.client import Client, Credentials
from lab.cluster import PORT, tail
from lab.fixture import container
from lab.laboratory import tools_image
from lab.servers import MAPS
from lab.wait import eventually
from life.machine import Machine
from oci_image import write_tarball

VIRTUAL_IP, POOL_ADDRESS, RETENTION = "10.99.0.240", "10.99.0.241", 2
CORE, APPS = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"
NO_ANSWER = (OSError, http.client.HTTPException)
# GET /cgi-bin/db?N appends the record N. The answer is the pod's name and all records.
DATABASE = r"""mkdir -p /tmp/cgi-bin; cd /tmp; cat > cgi-bin/db <<'END'
#!/bin/sh
[ -z "$QUERY_STRING" ] || echo "$QUERY_STRING" >> /d/records || exit
echo; hostname; cat /d/records 2> /dev/null
END
chmod +x cgi-bin/db; trap exit TERM; httpd -f -p 8080 -h /tmp & wait"""


class Violation(AssertionError):
    def __init__(self, name, detail):
        super().__init__(f"{name}: {detail}")
        self.name = name


@dataclasses.dataclass
class Volume:
    machine: Machine
    disk: int
    records: set = dataclasses.field(default_factory=set)
    discarded: bool = False  # the owner has deleted it
    is_restoring: bool = False  # its records may not be on the disk yet

    @property
    def exists(self):
        return self.machine.disk == self.disk and not self.discarded


@dataclasses.dataclass
class Snapshot:
    name: str
    owner: tuple  # the node's name and the cluster's CA
    token: str
    writes: set


def fetch(address, port, path):
    """The words of the answer, or None."""
    connection = http.client.HTTPConnection(address, port, timeout=3)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.read().decode().split() if answer.status == 200 else None
    except NO_ANSWER:
        return None
    finally:
        connection.close()


class Site:
    def __init__(self, lab, layout, note):
        self.lab, self.layout, self.note = lab, layout, note
        self.image = os.path.join(lab.folder, "life.tar")
        write_tarball(self.image, [tools_image()])
        self.bucket = lab.host("bucket")
        self.machines = [Machine(lab, role, self.image) for role in layout]
        self.guests = []  # machines on the same network that are no part of the site
        self.ports = {each: 30100 + number for number, each in enumerate(self.nodes)}  # of each node's database
        self.volumes, self.snapshots, self.writes = {}, [], set()
        self.revoked_tokens, self.revoked_certificates = [], []
        self.lost_servers = []  # gone for good; the owner has new machines for them when the cluster works again
        self.is_cluster_lost = False  # all servers have lost their disks
        self.credentials = None
        self.backups = None  # of life/backups.py
        self.alerts = None  # of life/alerts.py
        self.restored_at = float("-inf")
        self._numbers, self._ending, self._writing = itertools.count(1), threading.Event(), threading.Lock()
        self._threads = [threading.Thread(target=each) for each in (self._supervise, self._write)]

    @property
    def servers(self):
        return [each for each in self.machines if each.role == "server"]

    @property
    def nodes(self):
        return [each for each in self.machines if each.role != "witness"]

    def server_settings(self):
        return {"virtual-ip": VIRTUAL_IP, "load-balancer-pool": POOL_ADDRESS, "disable-helm-controller": True,
                "kube-controller-manager-arg": ["node-monitor-grace-period=20s"], "snapshot-retention": RETENTION,
                "kube-apiserver-arg": ["default-unreachable-toleration-seconds=10", "default-not-ready-toleration-seconds=10"],
                "s3": True, "s3-endpoint": self.bucket.at(9000), "s3-insecure": True, "s3-bucket": "backups",
                "s3-access-key": "key", "s3-secret-key": "secret", **(self.backups.settings() if self.backups else {}),
                **(self.alerts.settings() if self.alerts else {})}

    def start(self):
        log = os.path.join(self.bucket.folder, "s3.log")
        self.bucket.start(log, sys.executable, s3.__file__, "9000", "backups", "key", "secret")
        eventually(lambda: "listening" in tail(log), 20, "the bucket")
        for thread in self._threads:
            thread.start()
        first = self.machines[0]
        for each in self.machines:
            each.settings = self.server_settings() if each.role == "server" else {}
            if each is not first:
                self.set_join(each)
            each.start()
            eventually(each.has_started, 60, f"mk on {each}")
            if each is first:
                self.credentials = eventually(lambda: Credentials.of_kubeconfig(first.kubeconfig))
                eventually(self.working_server, 30, "the first server")
        eventually(self._deploy, 30, "the applications")

    def end(self):
        self._ending.set()
        for thread in self._threads:
            if thread.is_alive():
                thread.join()
        for each in self.machines + self.guests:
            each.host.end()
        self.bucket.end()
        if self.alerts:
            self.alerts.inbox.close()

    def _supervise(self):
        while not self._ending.wait(0.2):
            for each in self.machines + self.guests:
                each.supervise()

    def _write(self):
        """A client that knows only the virtual IP."""
        while not self._ending.wait(0.4):
            with self._writing, contextlib.suppress(*NO_ANSWER):
                name = f"write-{next(self._numbers)}"
                if self.credentials and self.request("POST", MAPS, {"metadata": {"name": name}}, VIRTUAL_IP).status == 201:
                    self.writes.add(name)

    def without_writes(self):
        return self._writing

    def request(self, method, path, body=None, address=None, credentials=None, **options):
        client = Client(address or self.working_server().address, PORT, credentials or self.credentials)
        with contextlib.closing(client):
            return client.request(method, path, body, timeout=5, **options)

    def items(self, path):
        answer = self.request("GET", path)
        assert answer.status == 200, answer
        return answer.json["items"]

    def working_server(self):
        for each in self.servers:
            with contextlib.suppress(*NO_ANSWER):
                if each.powered and self.request("GET", "/readyz", address=each.address).status == 200:
                    return each
        raise ConnectionError("no server of the site works")

    def set_join(self, machine):
        server = self.working_server()
        machine.settings["join"] = f"https://{VIRTUAL_IP}:{PORT}"
        machine.set_token(server.read("node-token" if machine.role == "agent" else "server-token"))

    def _deploy(self):
        def create(path, body):
            answer = self.request("POST", path, body)
            assert answer.status in (201, 409), answer

        def workload(name, spec, **more):
            pod = {"terminationGracePeriodSeconds": 1, "containers": [container(["sh", "-c", DATABASE], **more)], **spec}
            return {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}}

        def service(name, kind, port):
            create(CORE + "/services", {"metadata": {"name": name},
                                        "spec": {"type": kind, "selector": {"app": name}, "ports": [{"port": 8080, **port}]}})

        claim = {"metadata": {"name": "d"},
                 "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}
        for node, port in self.ports.items():
            name = f"db-{node}"
            spec = workload(name, {"nodeSelector": {"kubernetes.io/hostname": node.name}},
                            volumeMounts=[{"name": "d", "mountPath": "/d"}])
            create(APPS + "/statefulsets", {"metadata": {"name": name}, "spec": spec | {"volumeClaimTemplates": [claim]}})
            service(name, "NodePort", {"nodePort": port})
        create(APPS + "/deployments", {"metadata": {"name": "web"}, "spec": workload("web", {})})
        service("web", "LoadBalancer", {})
        return True

    def volume_name(self, node):
        answer = self.request("GET", f"{CORE}/persistentvolumeclaims/d-db-{node}-0")
        return answer.json["spec"].get("volumeName") if answer.status == 200 else None

    def add_record(self, node):
        """Returns whether the database of that node has acknowledged one."""
        name, record = self.volume_name(node), str(next(self._numbers))
        if not name or record not in (fetch(node.address, self.ports[node], "/cgi-bin/db?" + record) or []):
            return False
        self.volumes.setdefault(name, Volume(node, node.disk)).records.add(record)
        return True

    def run_schedule(self):
        """Every server that runs saves and prunes as its schedule would make it."""
        for each in self.servers + self.guests:
            if not each.powered or not each.has_started():
                continue
            writes = set(self.writes)
            done = each.mk("snapshot", "save", "--name", "scheduled", check=False)
            if done.returncode == 0 and " at s3://" in done.stdout and each not in self.guests:
                owner = (each.name, each.read("tls/ca.crt"))
                self.snapshots.append(Snapshot(done.stdout.split()[1], owner, each.read("token"), writes))
        time.sleep(1)  # the names count seconds

    def own_snapshots(self):
        """Those of the site's cluster that the retention keeps, the newest last."""
        own = [each for each in self.snapshots if each.owner[1] == self.credentials.ca.strip()]
        return [each for number, each in enumerate(own) if sum(later.owner == each.owner for later in own[number:]) <= RETENTION]

    def bucket_names(self):
        asked = next((each for each in self.servers if each.powered), None)
        listed = json.loads(asked.mk("snapshot", "list", "-o", "json").stdout)["items"]
        return {each["name"] for each in listed if each["location"].startswith("s3:")}

    def accept_restore(self, snapshot):
        """Call this while no server of the site runs."""
        with self.without_writes():
            self.writes &= snapshot.writes
        self.restored_at = time.monotonic()
