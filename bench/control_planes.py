"""mk and Kubernetes' own control plane behind one interface. They listen on fixed ports of the loopback."""

import json
import secrets
import subprocess
from pathlib import Path

import processes
from async_api import PORT
from lab import programs
from lab.wait import eventually
from peer_etcd import etcd_program

POD_RANGE = "10.64.0.0/10"


class ControlPlane:
    name = ""

    def __init__(self, folder: Path, mk: str) -> None:
        self.folder, self.mk, self.token = folder, mk, ""
        self._running: list[subprocess.Popen[bytes]] = []
        self._cpu_of_stopped = 0.0
        self._servers = range(1)

    def start(self, scheduler: bool, servers: int = 1) -> None:
        """Afterwards `token` is that of a service account with all rights. Clients use the first server."""
        self._servers = range(servers)
        self._start_programs(scheduler)
        eventually(lambda: self._kubectl("get serviceaccount default"), 120, "the default service account")
        self._kubectl("create clusterrolebinding bench --clusterrole=cluster-admin --serviceaccount=default:default")
        self.token = self._kubectl("create token default --duration=24h")

    def _start_programs(self, scheduler: bool) -> None:
        raise NotImplementedError

    def start_scheduler(self) -> None:
        raise NotImplementedError

    def cpu_seconds(self) -> float:
        return self._cpu_of_stopped + float(sum(processes.cpu_seconds(each.pid) for each in self._running))

    def peak_bytes(self) -> int:
        return sum(processes.peak_rss(each.pid) for each in self._running)

    def stop(self) -> None:
        self._cpu_of_stopped = self.cpu_seconds()
        for each in self._running:
            each.kill()
            each.wait()
        self._running.clear()

    def _run(self, program: str, arguments: str) -> None:
        with open(self.folder / f"{Path(program).name}.log", "ab") as log:
            self._running.append(subprocess.Popen([program, *arguments.split()], cwd=self.folder, stdout=log, stderr=log))

    def _kubectl(self, arguments: str) -> str:
        words = [self.mk, "kubectl", "--kubeconfig=kubeconfig", *arguments.split()]
        done = subprocess.run(words, cwd=self.folder, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()


class Mk(ControlPlane):
    name = "mk"

    def _start_programs(self, scheduler: bool) -> None:
        for number in self._servers:
            suffix = str(number or "")
            joining = f" --join https://127.0.0.1:{PORT} --token-file data/server/server-token" if number else ""
            self._run(self.mk, f"server --config /dev/null --data-dir {self.folder}/data{suffix} --disable-agent "
                               f"--write-kubeconfig {self.folder}/kubeconfig{suffix} --cluster-cidr {POD_RANGE} "
                               f"--node-name s{number} --https-listen-port {PORT + number} --peer-port {2380 + number}"
                               + joining + ("" if scheduler else " --disable-scheduler"))
            eventually(lambda count=number + 1: self._voters() == count, 120, "servers that vote")

    def _voters(self) -> int:
        servers = json.loads(self._kubectl("get --raw /mk/v1/servers"))["items"]
        return sum(each["role"] in ("leader", "voter") for each in servers)

    def start_scheduler(self) -> None:
        """The scheduler is part of the server, so the whole server starts again."""
        self.stop()
        self._start_programs(True)


class Kubernetes(ControlPlane):
    name = "Kubernetes"
    CLIENT = "--kubeconfig kubeconfig --leader-elect=false --kube-api-qps 5000 --kube-api-burst 5000 --secure-port 0"

    def start_api_servers(self) -> None:
        """Starts etcd and kube-apiserver, and does not wait for them."""
        admin = secrets.token_hex()
        (self.folder / "tokens.csv").write_text(f"{admin},admin,admin,system:masters\n")
        (self.folder / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "bench",
            "clusters": [{"name": "bench", "cluster": {"server": f"https://127.0.0.1:{PORT}", "insecure-skip-tls-verify": True}}],
            "users": [{"name": "bench", "user": {"token": admin}}],
            "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}]}))
        subprocess.run(["openssl", "genrsa", "-out", "accounts.key", "2048"], cwd=self.folder, capture_output=True, check=True)
        members = ",".join(f"s{number}=http://127.0.0.1:{2380 + number}" for number in self._servers)
        for number in self._servers:
            client, peer = f"http://127.0.0.1:{2370 + number}", f"http://127.0.0.1:{2380 + number}"
            self._run(etcd_program(),
                      f"--name s{number} --data-dir etcd{number} --quota-backend-bytes 8000000000 --initial-cluster {members} "
                      f"--listen-client-urls {client} --advertise-client-urls {client} "
                      f"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer}")
            self._run(programs.need("kube-apiserver"),
                      f"--etcd-servers {client} --secure-port {PORT + number} --cert-dir certificates{number} "
                      "--bind-address 127.0.0.1 --advertise-address 127.0.0.1 "
                      "--endpoint-reconciler-type none --authorization-mode Node,RBAC "
                      "--service-account-issuer https://kubernetes --service-account-key-file accounts.key "
                      "--service-account-signing-key-file accounts.key --service-cluster-ip-range 10.43.0.0/16 "
                      "--token-auth-file tokens.csv --profiling=false")

    def _start_programs(self, scheduler: bool) -> None:
        self.start_api_servers()
        eventually(lambda: self._kubectl("get --raw /readyz"), 120, "kube-apiserver")
        self._run(programs.need("kube-controller-manager"),
                  f"{self.CLIENT} --service-account-private-key-file accounts.key --allocate-node-cidrs "
                  f"--cluster-cidr {POD_RANGE} --flex-volume-plugin-dir plugins")
        if scheduler:
            self.start_scheduler()

    def start_scheduler(self) -> None:
        self._run(programs.need("kube-scheduler"), self.CLIENT)
