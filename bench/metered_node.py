"""A single-node cluster whose processor time, memory and disk writes are counted: mk, or Kubernetes with containerd."""

import base64
import json
import os
import shutil
import subprocess
import time
from dataclasses import astuple, dataclass
from pathlib import Path
from typing import Any

import kubelet_node
import processes
from cluster import PORT, Cluster, import_image
from lab import programs
from lab.client import Client, Credentials
from lab.wait import eventually
from peer_etcd import etcd_program
from small_machine import SmallMachine

DISK = "/var/lib/mk"
MEMORY_BYTES = 8 << 30
NEW_CERTIFICATE = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2"


@dataclass(frozen=True)
class Counters:
    seconds: float
    processor_seconds: float  # outside the containers
    written_bytes: float
    flushes: float

    def __sub__(self, other: "Counters") -> "Counters":
        return Counters(*(mine - theirs for mine, theirs in zip(astuple(self), astuple(other), strict=True)))

    def over(self, seconds: float) -> "Counters":
        """The same rates for another time."""
        return Counters(*(each * seconds / self.seconds for each in astuple(self)))


class MeteredNode:
    """The data and the pods' logs are on an ext4 of their own. The programs run in one cgroup, beside that of the pods."""

    def __init__(self, name: str, host: Any) -> None:
        self.name, self.host, self.folder = name, host, Path(host.folder)
        self.kubeconfig = self.folder / "kubeconfig"
        self.api: Any = None
        self.root = Path(f"/proc/{host.first_pid}/root")
        kubelet_node.isolate(host)
        self.machine = SmallMachine(host.cgroup, MEMORY_BYTES)
        image = self.folder / "disk.img"
        host.run("sh", "-ec", f"mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0 {image} 8G; mkdir {DISK}; "
                              f"mount -o loop,noatime {image} {DISK}; mkdir {DISK}/log; mount --bind {DISK}/log /var/log")
        device = os.stat(f"{self.root}{DISK}").st_dev
        self._device = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")

    def start_program(self, path: object, *words: object) -> None:
        self.host.start(self.folder / f"{Path(str(path)).name}.log", *self.machine.enter(path, *words))

    def wait_ready(self) -> None:
        eventually(lambda: self.api.get("/api/v1/namespaces/default/serviceaccounts/default"), 120, f"the API of {self.name}")
        eventually(lambda: "KubeletReady" in self.api.request("GET", f"/api/v1/nodes/{self.host.name}").text, 120,
                   f"the node of {self.name}")

    def provide_volume(self, name: str) -> None:
        """Makes sure that a new claim gets a volume."""

    def sync(self) -> None:
        self.host.run("sync", "--file-system", DISK)

    def counters(self) -> Counters:
        device = [int(each) for each in self._device.read_text().split()]  # see the kernel's Documentation/block/stat.rst
        return Counters(time.monotonic(), self.machine.service_seconds(), device[6] * 512, device[15])

    def pss_bytes(self) -> int:
        total = 0
        for pid in self.machine.service_pids():
            try:
                total += processes.memory(pid)[1]
            except (OSError, KeyError):
                pass  # The process has ended.
        return total


class MkNode(MeteredNode):
    def __init__(self, bench: Any, name: str, data: str, crun: Path | None, flags: tuple[str, ...] = ()) -> None:
        cluster = Cluster(bench.lab, "mk", flags=flags)
        super().__init__(name, cluster.host)
        # Two nodes that ran the same file would share its pages.
        cluster.data, cluster.mk = data, shutil.copy(bench.mk, self.folder)
        self.mk, self.data = cluster.mk, data
        environment = dict(os.environ)
        if crun:
            self.host.prepare_for_crun()
            shutil.copy(crun, self.folder / "crun")
            environment["PATH"] = f"{self.folder}:{environment['PATH']}"
            cluster.flags += ["--default-runtime", "crun"]
        cluster.server = self.host.start(cluster.log, *self.machine.enter(*cluster.server_words()), environment=environment)
        cluster.wait_started()
        self.api = cluster.client()
        self.wait_ready()
        import_image(cluster, bench.image)


class KubernetesNode(MeteredNode):
    def __init__(self, bench: Any) -> None:
        super().__init__("Kubernetes", bench.lab.host("kubernetes"))
        self._write_credentials()
        self._start_control_plane()
        self.host.run("sh", "-ec", f"mkdir {DISK}/cni /var/lib/cni; mount --bind {DISK}/cni /var/lib/cni")
        kubelet_node.start_containerd(self.host, bench.image, f"{DISK}/containerd", self.start_program)
        kubelet_node.start_kubelet(self.host, self.kubeconfig, f"{DISK}/kubelet", self.start_program, {
            "authentication": {"x509": {"clientCAFile": f"{self.folder}/ca.crt"}},
            "tlsCertFile": f"{self.folder}/admin.crt", "tlsPrivateKeyFile": f"{self.folder}/admin.key"})
        self.start_program(programs.need("kube-proxy"), "--kubeconfig", self.kubeconfig, "--proxy-mode=nftables",
                           "--conntrack-max-per-core=0", "--oom-score-adj=0", "--cluster-cidr=10.42.0.0/16")
        self.wait_ready()

    def _write_credentials(self) -> None:
        """One certificate serves every program, as a server's and as a client's."""
        subprocess.run(["sh", "-ec", f"{NEW_CERTIFICATE} -subj /CN=ca -keyout ca.key -out ca.crt; "
                        f"{NEW_CERTIFICATE} -CA ca.crt -CAkey ca.key -subj /O=system:masters/CN=admin -keyout admin.key "
                        f"-out admin.crt -addext subjectAltName=IP:{self.host.address}; openssl genrsa -out accounts.key 2048"],
                       cwd=self.folder, capture_output=True, check=True)
        ca, certificate, key = ((self.folder / name).read_bytes() for name in ("ca.crt", "admin.crt", "admin.key"))
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "bench",
            "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
            "clusters": [{"name": "bench", "cluster": {"server": f"https://{self.host.at(PORT)}",
                                                       "certificate-authority-data": base64.b64encode(ca).decode()}}],
            "users": [{"name": "bench", "user": {"client-certificate": "admin.crt", "client-key": "admin.key"}}]}))
        self.api = Client(self.host.address, PORT, Credentials(ca.decode(), certificate.decode(), key.decode()))

    def _start_control_plane(self) -> None:
        ca, certificate, key, accounts = (self.folder / name for name in ("ca.crt", "admin.crt", "admin.key", "accounts.key"))
        self.start_program(etcd_program(), "--data-dir", f"{DISK}/etcd")
        self.start_program(programs.need("kube-apiserver"), *(
            f"--etcd-servers http://127.0.0.1:2379 --advertise-address {self.host.address} --secure-port {PORT} "
            f"--authorization-mode Node,RBAC --client-ca-file {ca} --tls-cert-file {certificate} --tls-private-key-file {key} "
            f"--kubelet-client-certificate {certificate} --kubelet-client-key {key} --kubelet-preferred-address-types InternalIP "
            f"--service-account-issuer https://kubernetes --service-account-key-file {accounts} --profiling=false "
            f"--service-account-signing-key-file {accounts} --service-cluster-ip-range 10.43.0.0/16").split())
        eventually(lambda: self.api.request("GET", "/readyz").status == 200, 120, "kube-apiserver")
        client = ("--kubeconfig", self.kubeconfig, "--leader-elect=false", "--secure-port=0")
        self.start_program(programs.need("kube-controller-manager"), *client, "--service-account-private-key-file", accounts,
                           "--root-ca-file", ca, "--flex-volume-plugin-dir", self.folder / "plugins")
        self.start_program(programs.need("kube-scheduler"), *client)

    def provide_volume(self, name: str) -> None:
        """Kubernetes has no provisioner."""
        Path(f"{self.root}{DISK}/volumes/{name}").mkdir(parents=True)
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [self.host.name]}
        self.api.create("/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
            "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": f"{DISK}/volumes/{name}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}}}})
