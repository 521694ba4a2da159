"""Every command of the real kubectl that needs no running container. What changes workloads is in test_kubectl."""

import json
import os
import subprocess
from unittest import mock

from lab import fixture
from lab.cluster import PORT
from lab.connect_proxy import ConnectProxy
from lab.fixture import OnSharedCluster
from lab.wait import eventually

IMAGE = "registry.example/none:v1"


class Kubectl(OnSharedCluster):
    def setUp(self):
        self.program = self.find_program()
        super().setUp()
        self.folder = os.path.join(self.cluster.host.folder, self.namespace)
        os.makedirs(self.folder, exist_ok=True)

    def find_program(self):
        fixture.need_kubectl()
        return [fixture.lab.kubectl]

    def kubectl(self, *words, **options):
        return self.cluster.run_tool(self.program, "-n", self.namespace, *words, **options)

    def says(self, wanted, *words, **options):
        out = self.kubectl(*words, **options).stdout
        self.assertIn(wanted, out)
        return out

    def file(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="ascii") as out:
            out.write(text)
        return path

    def of(self, kind, name, path):
        return self.kubectl("get", kind, name, "-o", f"jsonpath={{{path}}}").stdout


@fixture.unprivileged
class Creating(Kubectl):
    def test_create_knows_every_generator(self):
        key, certificate = os.path.join(self.folder, "key"), os.path.join(self.folder, "crt")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                        "-keyout", key, "-out", certificate, "-subj", "/CN=a"], capture_output=True, check=True)
        here, cluster = self.namespace, []
        cases = (
            ("configmap a --from-literal=k=v", "configmap a", ".data.k", "v"),
            ("secret generic a --from-literal=k=v", "secret a", ".data.k", "dg=="),
            ("secret docker-registry b --docker-server=r.example --docker-username=u --docker-password=p", "secret b",
             ".type", "kubernetes.io/dockerconfigjson"),
            (f"secret tls c --cert={certificate} --key={key}", "secret c", ".type", "kubernetes.io/tls"),
            (f"deployment a --image={IMAGE} --replicas=0 --port=80", "deployment a", ".spec.replicas", "0"),
            (f"job a --image={IMAGE} -- true", "job a", ".spec.template.spec.containers[0].command[0]", "true"),
            (f"cronjob a --image={IMAGE} --schedule=0@0@1@1@*", "cronjob a", ".spec.schedule", "0 0 1 1 *"),
            ("ingress a --rule=a.example/*=svc:80", "ingress a", ".spec.rules[0].host", "a.example"),
            ("poddisruptionbudget a --selector=a=b --min-available=1", "pdb a", ".spec.minAvailable", "1"),
            ("quota a --hard=pods=1", "quota a", ".spec.hard.pods", "1"),
            ("role a --verb=get --resource=pods", "role a", ".rules[0].resources[0]", "pods"),
            ("rolebinding a --role=a --user=jane", "rolebinding a", ".subjects[0].name", "jane"),
            ("serviceaccount a", "serviceaccount a", ".metadata.name", "a"),
            ("service clusterip a --tcp=80:8080", "service a", ".spec.ports[0].targetPort", "8080"),
            ("service nodeport b --tcp=80", "service b", ".spec.type", "NodePort"),
            ("service loadbalancer c --tcp=80", "service c", ".spec.type", "LoadBalancer"),
            ("service externalname d --external-name=a.example", "service d", ".spec.externalName", "a.example"),
            (f"namespace {here}-n", f"namespace {here}-n", ".status.phase", "Active"),
            (f"priorityclass {here} --value=7", f"priorityclass {here}", ".value", "7"),
            (f"clusterrole {here} --verb=get --non-resource-url=/a", f"clusterrole {here}", ".rules[0].nonResourceURLs[0]", "/a"),
            (f"clusterrolebinding {here} --clusterrole={here} --group=g", f"clusterrolebinding {here}", ".subjects[0].kind",
             "Group"),
        )
        for command, made, path, wanted in cases:
            with self.subTest(command=command):
                self.says("created", "create", *[word.replace("@", " ") for word in command.split()])
                self.assertEqual(self.of(*made.split(), path), wanted)
                if here in made:
                    cluster.append(made.split())
        self.assertEqual(self.kubectl("create", "token", "a").stdout.count("."), 2)
        self.says("deleted", "delete", "configmap,secret,deployment", "a")
        for kind, name in cluster:
            self.kubectl("delete", kind, name, "--wait=false")

    def test_run_expose_and_autoscale(self):
        self.says("pod/a created", "run", "a", f"--image={IMAGE}", "--restart=Never", "--port=80", "--labels=app=a")
        self.assertEqual(self.of("pod", "a", ".spec.restartPolicy"), "Never")
        self.says("service/a exposed", "expose", "pod", "a", "--port=80")
        self.assertEqual(self.of("service", "a", ".spec.selector"), '{"app":"a"}')
        self.kubectl("create", "deployment", "d", f"--image={IMAGE}", "--replicas=0")
        self.says("autoscaled", "autoscale", "deployment", "d", "--min=1", "--max=3", "--cpu-percent=50")
        self.assertEqual(self.of("hpa", "d", ".spec.maxReplicas"), "3")
        self.assertIn("d", self.kubectl("get", "hpa").stdout)


@fixture.unprivileged
class Changing(Kubectl):
    def setUp(self):
        super().setUp()
        self.kubectl("create", "deployment", "d", f"--image={IMAGE}", "--replicas=0")

    def test_set_changes_each_of_its_fields(self):
        container = ".spec.template.spec.containers[0]"
        for words, path, wanted in (
                (("image", "deployment/d", "none=registry.example/other:v2"), container + ".image", "registry.example/other:v2"),
                (("env", "deployment/d", "A=1"), container + ".env[0].value", "1"),
                (("resources", "deployment/d", "--limits=cpu=1"), container + ".resources.limits.cpu", "1"),
                (("serviceaccount", "deployment/d", "other"), ".spec.template.spec.serviceAccountName", "other")):
            with self.subTest(words=words):
                self.kubectl("set", *words)
                self.assertEqual(self.of("deployment", "d", path), wanted)
        self.kubectl("create", "service", "clusterip", "s", "--tcp=80")
        self.kubectl("set", "selector", "service", "s", "a=b")
        self.assertEqual(self.of("service", "s", ".spec.selector"), '{"a":"b"}')
        self.kubectl("create", "rolebinding", "r", "--clusterrole=view", "--user=jane")
        self.kubectl("set", "subject", "rolebinding", "r", "--user=joe")
        self.assertEqual(self.of("rolebinding", "r", ".subjects[*].name"), "jane joe")

    def test_rollouts_pause_resume_and_restart(self):
        self.says("paused", "rollout", "pause", "deployment/d")
        self.assertEqual(self.of("deployment", "d", ".spec.paused"), "true")
        self.says("resumed", "rollout", "resume", "deployment/d")
        self.says("restarted", "rollout", "restart", "deployment/d")
        self.assertIn("restartedAt", self.of("deployment", "d", ".spec.template.metadata.annotations"))
        self.says("successfully rolled out", "rollout", "status", "deployment/d", "--timeout=120s")
        self.says("REVISION", "rollout", "history", "deployment/d")

    def test_labels_annotations_and_columns(self):
        self.says("labeled", "label", "deployment", "d", "tier=front")
        refused = self.kubectl("label", "deployment", "d", "tier=back", check=False)
        self.assertIn("--overwrite", refused.stderr)
        self.kubectl("label", "deployment", "d", "tier=back", "--overwrite")
        lines = self.kubectl("get", "deployments", "-L", "tier").stdout.splitlines()
        self.assertEqual((lines[0].split()[-1], lines[1].split()[-1]), ("TIER", "back"))
        self.says("unlabeled", "label", "deployment", "d", "tier-")
        self.says("annotated", "annotate", "deployment", "d", "note=a")
        out = self.kubectl("get", "deployments", "-o", "custom-columns=N:.metadata.name,A:.metadata.annotations.note").stdout
        self.assertEqual(out.split(), ["N", "A", "d", "a"])
        self.assertEqual(self.kubectl("get", "deployments", "-o", "go-template={{range .items}}{{.metadata.name}}{{end}}").stdout,
                         "d")
        self.assertEqual(self.kubectl("get", "deployments", "--sort-by=.metadata.name", "--no-headers").stdout.split()[0], "d")

    def test_patch_in_all_its_forms_and_dry(self):
        self.kubectl("patch", "deployment", "d", "-p", '{"spec":{"replicas":0,"minReadySeconds":3}}')
        self.kubectl("patch", "deployment", "d", "--type=json", "-p",
                     '[{"op":"replace","path":"/spec/minReadySeconds","value":4}]')
        self.kubectl("patch", "deployment", "d", "--subresource=scale", "--type=merge", "-p", '{"spec":{"replicas":0}}')
        self.says("patched", "patch", "deployment", "d", "--dry-run=server", "-p", '{"spec":{"minReadySeconds":9}}')
        self.assertEqual(self.of("deployment", "d", ".spec.minReadySeconds"), "4")

    def test_replace_by_a_file_and_by_force(self):
        body = json.loads(self.kubectl("get", "deployment", "d", "-o", "json").stdout)
        body["spec"]["minReadySeconds"] = 5
        del body["metadata"]["resourceVersion"]  # its controller may write the status meanwhile
        self.says("replaced", "replace", "-f", self.file("d.json", json.dumps(body)))
        self.assertEqual(self.of("deployment", "d", ".spec.minReadySeconds"), "5")
        del body["metadata"]["uid"]
        self.says("replaced", "replace", "--force", "-f", self.file("d.json", json.dumps(body)))

    def test_an_exported_object_is_created_again(self):
        self.kubectl("create", "configmap", "a", "--from-literal=k=v")
        exported = self.kubectl("get", "configmap", "a", "-o", "yaml").stdout
        self.says("replaced", "replace", "--force", "-f", "-", stdin=exported)
        for verb in ("create", "apply"):
            self.assertEqual(self.of("configmap", "a", ".data.k"), "v")
            self.kubectl("delete", "configmap", "a")
            self.says("created", verb, "-f", "-", stdin=exported)


@fixture.unprivileged
class Applying(Kubectl):
    MANIFEST = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {k: '1'}\n"

    def test_diff_shows_what_an_apply_would_do(self):
        path = self.file("a.yaml", self.MANIFEST)
        new = self.kubectl("diff", "-f", path, check=False)
        self.assertEqual((new.returncode, "+  k: \"1\"" in new.stdout), (1, True), new)
        self.kubectl("apply", "-f", path)
        self.assertEqual(self.kubectl("diff", "-f", path).stdout, "")
        for more in ([], ["--server-side", "--force-conflicts"]):
            changed = self.kubectl("diff", *more, "-f", self.file("b.yaml", self.MANIFEST.replace("'1'", "'2'")), check=False)
            self.assertEqual((changed.returncode, "-  k: \"1\"" in changed.stdout), (1, True), changed)
        self.assertEqual(self.of("configmap", "a", ".data.k"), "1")

    def test_last_applied_is_shown_and_set(self):
        path = self.file("a.yaml", self.MANIFEST)
        self.kubectl("apply", "-f", path)
        self.says('k: "1"', "apply", "view-last-applied", "configmap/a")
        self.says("configured", "apply", "set-last-applied", "-f", self.file("a.yaml", self.MANIFEST.replace("'1'", "'2'")))
        self.says('k: "2"', "apply", "view-last-applied", "configmap/a")

    def test_prune_and_kustomize(self):
        self.file("kustomization.yaml", "resources: [a.yaml]\nnamePrefix: my-\nlabels: [{pairs: {app: k}}]\n")
        self.file("a.yaml", self.MANIFEST)
        self.says("name: my-a", "kustomize", self.folder)
        self.says("configmap/my-a created", "apply", "-k", self.folder)
        self.kubectl("apply", "-f", "-", stdin=self.MANIFEST.replace("{name: a}", "{name: old, labels: {app: k}}"))
        out = self.kubectl("apply", "-k", self.folder, "--prune", "-l", "app=k", "--prune-allowlist=core/v1/ConfigMap").stdout
        self.assertIn("configmap/old pruned", out)

    def test_wait_for_a_field_and_for_deletion(self):
        self.kubectl("apply", "-f", self.file("a.yaml", self.MANIFEST))
        self.says("condition met", "wait", "--for=jsonpath={.data.k}=1", "configmap/a", "--timeout=120s")
        self.kubectl("delete", "configmap", "a", "--wait=false")
        self.kubectl("wait", "--for=delete", "configmap/a", "--timeout=120s")


@fixture.unprivileged
class Cluster(Kubectl):
    def test_what_the_cluster_says_of_itself(self):
        self.says("is running at", "cluster-info")
        self.assertIn("v1", self.kubectl("api-versions").stdout.split())
        self.assertIn("apps/v1", self.kubectl("api-versions").stdout.split())
        version = json.loads(self.kubectl("version", "-o", "json").stdout)
        self.assertLessEqual({"clientVersion", "serverVersion"}, set(version))
        for field in ("major", "minor", "gitVersion", "gitCommit", "gitTreeState", "buildDate", "platform"):
            self.assertIn(field, version["serverVersion"])
        out = self.kubectl("api-resources", "--api-group=apps", "-o", "name", "--verbs=list,patch").stdout.split()
        self.assertIn("deployments.apps", out)
        self.assertEqual(json.loads(self.kubectl("get", "--raw", "/api").stdout)["versions"], ["v1"])
        parts = [line.split() for line in self.kubectl("get", "componentstatuses", "--no-headers").stdout.splitlines()]
        self.assertEqual(parts, [[name, "Healthy", "ok"] for name in ("controller-manager", "etcd-0", "scheduler")])

    def test_nodes_are_cordoned_tainted_and_drained(self):
        name = self.namespace + "-node"
        self.addCleanup(self.kubectl, "delete", "node", name, check=False)
        self.api.create("/api/v1/nodes", {"metadata": {"name": name}})
        self.says("cordoned", "cordon", name)
        self.assertEqual(self.of("node", name, ".spec.unschedulable"), "true")
        self.says("uncordoned", "uncordon", name)
        self.says("tainted", "taint", "node", name, "k=v:NoSchedule")
        self.says("untainted", "taint", "node", name, "k-")
        self.api.create(self.core + "/pods", {"metadata": {"name": "p"}, "spec": {
            "nodeName": name, "containers": [{"name": "c", "image": IMAGE}],
            "tolerations": [{"operator": "Exists"}]}})
        refused = self.kubectl("drain", name, check=False)
        self.assertIn("cannot delete", refused.stderr)
        self.says("drained", "drain", name, "--force", "--grace-period=0", "--disable-eviction", "--timeout=120s")
        self.assertEqual(self.api.request("GET", self.core + "/pods/p").status, 404)

    def test_auth_tells_and_reconciles(self):
        self.says("admin", "auth", "whoami")
        self.says("selfsubjectreviews", "auth", "can-i", "--list", f"--as=system:serviceaccount:{self.namespace}:default")
        role = (f"apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nmetadata: {{name: r, namespace: {self.namespace}}}\n"
                "rules: [{apiGroups: [''], resources: [pods], verbs: [get]}]\n")
        path = self.file("role.yaml", role)
        self.says("reconciled", "auth", "reconcile", "-f", path)
        self.kubectl("auth", "reconcile", "-f", self.file("role.yaml", role.replace("[get]", "[list]")))
        self.assertEqual(self.of("role", "r", ".rules[*].verbs"), '["get"] ["list"]')

    def with_kubeconfig(self, *words, user=None, cluster=None):
        """Runs a command with further fields in the administrator's kubeconfig."""
        config = json.loads(self.kubectl("config", "view", "--raw", "-o", "json").stdout)
        config["users"][0]["user"].update(user or {})
        config["clusters"][0]["cluster"].update(cluster or {})
        return self.kubectl("--kubeconfig", self.file("config", json.dumps(config)), *words, check=False)

    def test_a_kubeconfig_impersonates(self):
        user = {"as": "jane", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": {"x.io/site": ["1", "2"]}}
        seen = json.loads(self.with_kubeconfig("auth", "whoami", "-o", "json", user=user).stdout)["status"]["userInfo"]
        self.assertEqual(seen, {"username": "jane", "uid": "7", "groups": ["a", "b", "system:authenticated"],
                                "extra": {"x.io/site": ["1", "2"]}})
        self.assertIn('User "joe" cannot list', self.with_kubeconfig("get", "secrets", "--as=joe", user=user).stderr)
        self.assertIn("without impersonating a user", self.with_kubeconfig("get", "pods", user={"as-groups": ["a"]}).stderr)
        self.assertEqual(self.with_kubeconfig("get", "pods", user={"as": ["jane"]}).returncode, 1)

    def test_a_kubeconfig_names_a_proxy(self):
        with ConnectProxy(self.cluster.host.address, PORT) as proxy:
            cluster = {"proxy-url": proxy.url}
            self.assertEqual(self.with_kubeconfig("get", "pods", cluster=cluster).returncode, 0)
            self.assertGreater(proxy.tunnels, 0)
        self.assertEqual(self.with_kubeconfig("get", "pods", cluster=cluster).returncode, 1)

    def test_requests_are_denied(self):
        from test_api_resources import certificate_request

        path = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
        self.addCleanup(self.api.request, "DELETE", f"{path}/{self.namespace}")
        self.api.create(path, {"metadata": {"name": self.namespace}, "spec": {
            "request": certificate_request(), "usages": ["client auth"], "signerName": "example.com/none"}})
        self.says("denied", "certificate", "deny", self.namespace)
        self.assertIn("Denied", self.kubectl("get", "csr", self.namespace).stdout)

    def test_events_and_descriptions(self):
        self.kubectl("run", "p", f"--image={IMAGE}", "--overrides", '{"spec":{"nodeSelector":{"never":"here"}}}')
        eventually(lambda: "FailedScheduling" in self.kubectl("events", "--for=pod/p").stdout, what="an event")
        out = self.kubectl("describe", "pod", "p").stdout
        for word in ("Node-Selectors:", "never=here", "PodScheduled", "FailedScheduling"):
            self.assertIn(word, out)
        self.kubectl("create", "quota", "q", "--hard=pods=5")
        for words in (("namespace", self.namespace), ("quota", "q"), ("serviceaccount", "default"), ("service", "kubernetes"),
                      ("clusterrole", "view"), ("priorityclass", "system-node-critical")):
            where = ["-n", "default"] if words[0] == "service" else []
            self.says("Name:", "describe", *where, *words)


@fixture.unprivileged
class Local(Kubectl):
    """Commands that ask the server little or nothing."""

    DOORS = ("--port=0", "--unix-socket=")

    def test_settings_completion_and_plugins(self):
        for shell in ("bash", "zsh", "fish"):
            self.assertIn("kubectl", self.kubectl("completion", shell).stdout)
        config = self.file("config", "")
        for words in (("set-cluster", "c", "--server=https://a.example"), ("set-credentials", "u", "--token=t"),
                      ("set-context", "x", "--cluster=c", "--user=u"), ("use-context", "x")):
            self.cluster.run_tool(self.program, "config", f"--kubeconfig={config}", *words)
        current = self.cluster.run_tool(self.program, "config", f"--kubeconfig={config}", "current-context")
        self.assertEqual(current.stdout, "x\n")
        with mock.patch.dict(os.environ, PATH=self.folder):  # kubectl's package brings the plugin kubectl-convert
            self.assertIn("unable to find any kubectl plugins", self.kubectl("plugin", "list", check=False).stderr)
        self.assertIn("--namespace", self.kubectl("options").stdout)

    def test_a_proxy_on_a_free_port_and_on_a_socket(self):
        socket = os.path.join(self.folder, "proxy.sock")
        environment = dict(os.environ, KUBECONFIG=self.cluster.kubeconfig)
        for door in self.DOORS:
            word = door + (socket if "socket" in door else "")
            command = [*self.program, "proxy", word]
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as proxy:
                try:
                    where = proxy.stdout.readline().split()[-1]
                    curl = ["curl", "-s", "--max-time", "10"]
                    target = ["--unix-socket", socket, "http://localhost/api/"] if "socket" in door else \
                        [f"http://{where}/api/"]
                    out = subprocess.run(curl + target, capture_output=True, check=True).stdout
                    self.assertEqual(json.loads(out)["versions"], ["v1"])
                finally:
                    proxy.terminate()
