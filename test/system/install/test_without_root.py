"""`mk run` and `mk server --disable-agent` for a user who is not root."""

import os
import signal
import textwrap
import unittest
from pathlib import Path

from lab import fixture
from lab.wait import eventually

MK, HOME = "/mnt/mk", "/mnt/home"
NOBODY, STRANGER = 65534, 65533
KILL_SERVER = ("s=$(pgrep -P $PPID -x mk); kill -9 $s; "
               "until [ $(ls /proc/$s/task | wc -l) = 1 ] && ps -o stat= $s | grep Z; do :; done")

# Serves a webhook on the loopback address with a certificate of its own, and registers it by URL, as envtest does. Its
# response has no Content-Length, and ends without close_notify.
WEBHOOK = """
import base64, http.server, json, ssl, subprocess, threading
subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out crt -subj /CN=localhost "
               "-addext subjectAltName=IP:127.0.0.1,DNS:localhost".split(), check=True)
class Deny(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": False, "status": {"message": self.requestline}}
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(review).encode())
server = http.server.HTTPServer(("127.0.0.1", 0), Deny)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("crt", "key")
server.socket = tls.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
subprocess.run(["/mnt/mk", "kubectl", "create", "-f-"], check=True, text=True, input=json.dumps({
    "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "deny"},
    "webhooks": [{"name": "deny.a.test", "sideEffects": "None", "admissionReviewVersions": ["v1"],
                  "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["secrets"], "operations": ["CREATE"]}],
                  "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}//deny",
                                   "caBundle": base64.b64encode(open("crt", "rb").read()).decode()}}]}))
subprocess.run("while /mnt/mk kubectl create secret generic a --dry-run=server; do sleep 0.1; done", shell=True, timeout=60)
"""

WORKLOADS = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      initContainers: [{name: first, image: none}, {name: sidecar, image: none, restartPolicy: Always}]
      containers: [{name: main, image: none, volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: gated}
spec: {readinessGates: [{conditionType: a.test/open}], containers: [{name: main, image: none}]}
"""


class AsNobody(unittest.TestCase):
    def setUp(self):
        self.host = fixture.lab.host("laptop")
        self.addCleanup(self.host.end)
        self.host.run("sh", "-ec", f"mount -t tmpfs -o mode=755 tmpfs /mnt; touch {MK}; mount --bind {fixture.lab.mk} {MK}; "
                                   f"mkdir -m 1777 /mnt/tmp; install -d -o {NOBODY} {HOME}")

    def words(self, *words, user=NOBODY):
        return ("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "env", "-i", "-C", HOME, f"HOME={HOME}",
                "TMPDIR=/mnt/tmp", "PATH=/usr/bin:/bin", *words)

    def mk(self, *words, **options):
        return self.host.run(*self.words(MK, *words), **{"timeout": 60, **options})

    def start(self, name, *words):
        log = Path(self.host.folder, f"{self.id()}.{name}.log")
        log.touch()
        return self.host.start(log, *words), log

    def assert_nothing_is_left(self):
        self.assertEqual(self.host.run("ls", "-A", "/mnt/tmp").stdout, "")
        self.assertEqual(self.host.run("pgrep", "-x", "mk", check=False).stdout, "")


class Throwaway(AsNobody):
    def script(self, text, *flags):
        prelude = f'k() {{ {MK} kubectl "$@"; }}\n'
        return self.mk("run", *flags, "--", "sh", "-ec", prelude + textwrap.dedent(text)).stdout

    def test_the_exit_status_is_that_of_the_program(self):
        for words, status in ((["--", "sh", "-c", "exit 7"], 7), (["--", "sh", "-c", "kill -9 $$"], 137), (["--", "absent"], 127),
                              (["--", "/etc/passwd"], 126), (["--kube-apiserver-arg", "oidc-issuer-url=x", "--", "true"], 125),
                              (["--join", "https://a.test", "--", "true"], 2), (["--nodes=251", "--", "true"], 2), (["true"], 2),
                              (["--api-only", "--nodes=1", "--", "true"], 2),
                              (["--", "sh", "-c", KILL_SERVER], 125)):
            with self.subTest(words=words):
                done = self.mk("run", *words, check=False)
                self.assertEqual(done.returncode, status, done.stderr)
                self.assert_nothing_is_left()

    def test_controllers_run_without_nodes_and_without_a_network(self):
        self.host.run("ip", "link", "delete", "eth0")
        said = self.script("""
            k run first --image none
            k create namespace shop
            k -n shop create deployment web --image none
            until k -n shop get pods -o name | grep -q web; do sleep 0.1; done
            k -n shop delete deployment web --cascade=foreground
            k delete namespace shop
            echo $USE_EXISTING_CLUSTER $(kubectl get nodes,pods -A -o name)""")
        self.assertEqual(said.splitlines()[-1], "true pod/first")
        self.assertEqual(self.host.run("ls", "-A", HOME).stdout.replace(".kube\n", ""), "")

    def test_the_api_alone_accepts_pods_and_changes_no_object(self):
        said = self.script("""
            k create namespace shop
            k -n shop create deployment web --image none
            k -n shop run first --image none
            echo $(k get serviceaccounts,replicasets,pods -A -o name)""", "--api-only")
        self.assertEqual(said.splitlines()[-1], "pod/first")

    def test_simulated_nodes_complete_workloads(self):
        self.host.run("sh", "-c", 'echo "$0" > /mnt/workloads.yaml', WORKLOADS)
        said = self.script("""
            k create namespace shop
            k config set-context --current --namespace shop
            until k get serviceaccount default; do sleep 0.1; done
            k create -f /mnt/workloads.yaml
            k create deployment web --image none --replicas 4
            k create job once --image none
            k rollout status deployment/web
            k set image deployment/web none=other
            k rollout status deployment/web
            k rollout status statefulset/db
            k wait --for condition=Complete job/once
            k run hook --image none --restart Never --annotations helm.sh/hook=test
            k wait --for jsonpath={.status.phase}=Succeeded pod/hook
            k logs db-0 2>&1 | grep 'is simulated'
            k exec db-0 -- true 2>&1 | grep 'is simulated'
            k wait --for condition=ContainersReady pod/gated
            k wait --for condition=Ready=False pod/gated
            k patch pod gated --subresource status -p '{"status": {"conditions": [{"type": "a.test/open", "status": "True"}]}}'
            k wait --for condition=Ready pod/gated
            echo "ips $(k get pods --field-selector status.phase=Running -o jsonpath='{..podIP}')"
            k delete namespace shop
            while k get pv -o name | grep -q .; do sleep 0.1; done
            echo $(k get nodes -l mk.io/simulated=true -o name) $(k get leases -n kube-node-lease -o name)""", "--nodes=2")
        [addresses] = [line.split()[1:] for line in said.splitlines() if line.startswith("ips ")]
        self.assertGreaterEqual(len(addresses), 7)
        self.assertEqual(len(set(addresses)), len(addresses))
        self.assertEqual([each.split("/")[1] for each in said.splitlines()[-1].split()], ["simulated-1", "simulated-2"] * 2)

    def test_a_webhook_on_the_loopback_address_is_called(self):
        self.assertIn("denied the request: POST /deny?", self.mk("run", "--", "/usr/bin/python3", "-c", WEBHOOK).stderr)

    def test_clusters_run_side_by_side_and_are_closed_to_other_users(self):
        script = "trap 'kubectl create configmap last; exit 3' TERM; echo $KUBECONFIG; while sleep 0.1; do :; done"
        runs = [self.start(name, *self.words("MK_JOIN=https://a.test", MK, "run", "--", "sh", "-c", script)) for name in "ab"]
        kubeconfigs = [eventually(lambda log=log: log.read_text().strip(), 60, "the program") for _, log in runs]
        listeners = [line.split()[3] for line in self.host.run("ss", "-Hltun").stdout.replace("tcp ", "").splitlines()]
        self.assertEqual([each.split(":")[0] for each in listeners], ["127.0.0.1"] * 2)
        for address in listeners:
            answer = self.host.run("curl", "-sko/dev/null", "-w%{http_code}", f"https://{address}/api/v1/secrets").stdout
            self.assertIn(answer, ("401", "403"))
        for path in kubeconfigs:
            refused = self.host.run(*self.words("ls", os.path.dirname(path), user=STRANGER), check=False)
            self.assertIn("Permission denied", refused.stderr)
        for process, log in runs:
            process.signal(signal.SIGTERM)
            self.assertEqual(process.wait(), 3)
            self.assertIn("configmap/last created", log.read_text())
        self.assert_nothing_is_left()

    def test_root_leaves_the_machines_own_state_alone(self):
        state = lambda: self.host.run("sh", "-c", "ip -4 -o address; ls -A /run/mk /mnt/tmp 2>&1; true").stdout  # noqa: E731
        self.host.run("ip", "address", "add", "10.43.0.1/32", "dev", "lo", "label", "lo:mk")
        before = state()
        self.host.run("env", "TMPDIR=/mnt/tmp", MK, "run", "--nodes=1", "--", "true")
        self.assertEqual(state(), before)


class ServerOfAUser(AsNobody):
    def serve(self, *variables):
        process, log = self.start("server", *self.words(*variables, MK, "server", "--disable-agent"))
        eventually(lambda: "mk started" in log.read_text() or not process.running(), 60, "the server")
        self.assertTrue(process.running(), log.read_text())
        return process

    def test_its_files_are_in_the_users_directories_and_commands_find_them(self):
        self.host.run("ip", "link", "delete", "eth0")
        server = self.serve()
        self.mk("kubectl", "create", "configmap", "kept")
        self.mk("snapshot", "save")
        for path in (".config/mk/mk.yaml", ".local/share/mk/server/token", ".local/state/mk/health-*/lock"):
            path = self.host.run(*self.words("sh", "-c", f"ls {path}")).stdout.strip()
            self.assertIn("Permission denied", self.host.run(*self.words("cat", path, user=STRANGER), check=False).stderr)
        self.assertEqual(server.stop(), 0)
        self.assertIn("NotRunning", self.mk("doctor", check=False).stdout)

    def test_the_xdg_variables_choose_the_directories(self):
        self.host.run(*self.words("sh", "-c", "mkdir -p c/mk; echo 'https-listen-port: 7443' > c/mk/config.yaml"))
        self.serve(f"XDG_CONFIG_HOME={HOME}/c", f"XDG_DATA_HOME={HOME}/d", f"XDG_RUNTIME_DIR={HOME}/r")
        self.assertEqual(self.host.run("ls", "-A", HOME).stdout.split(), ["c", "d", "r"])
        self.assertIn("127.0.0.1:7443", self.host.run("cat", HOME + "/c/mk/mk.yaml").stdout)
