"""mk's own kubectl does what the real one does: the same tests, and the output of both side by side."""

import http.client
import json
import os
import pathlib
import subprocess
import tempfile
from unittest import mock

import test_kubectl_commands as real
import yaml
from kubectl_cases.bench import said
from lab import fixture, programs
from lab.wait import eventually

IMAGE = real.IMAGE


class Mk:
    def find_program(self):
        return [fixture.lab.mk, "kubectl"]


@fixture.unprivileged
class Creating(Mk, real.Creating):
    pass


@fixture.unprivileged
class Changing(Mk, real.Changing):
    def test_wait_reports_each_deleted_object_of_a_list(self):
        for name in "ab":
            self.api.create(self.core + "/secrets", {"metadata": {"name": name}})
        words = [*self.program, "--kubeconfig", self.cluster.kubeconfig, "-n", self.namespace, "-v=6"]
        with subprocess.Popen([*words, "wait", "--for=delete", "secrets", "--all", "--timeout=90s"], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as waiting:
            self.assertTrue(any("/secrets/a" in line for line in waiting.stderr))
            for name in "ba":
                self.api.delete(f"{self.core}/secrets/{name}")
            self.assertEqual(waiting.communicate()[0], "secret/a condition met\nsecret/b condition met\n")

    def test_a_forced_replacement_deletes_nothing_for_an_invalid_object(self):
        self.kubectl("create", "secret", "generic", "s", "--from-literal=k=v")
        before = self.api.get(self.core + "/secrets/s")
        invalid = json.dumps(before).replace('"k"', '"not a key"')
        for verb in ("replace", "apply"):
            self.assertIn("is invalid", self.kubectl(verb, "--force", "-f", "-", stdin=invalid, check=False).stderr)
            self.assertEqual(self.api.get(self.core + "/secrets/s"), before)

    def test_an_object_that_a_forced_replacement_cannot_create_is_saved(self):
        self.kubectl("create", "secret", "generic", "s", "--from-literal=k=v")
        self.kubectl("create", "quota", "none", "--hard=secrets=0")
        exported = self.kubectl("get", "secret", "s", "-o", "json").stdout
        with mock.patch.dict(os.environ, TMPDIR=self.folder):
            said = self.kubectl("replace", "--force", "-f", "-", stdin=exported, check=False).stderr
        path = said.split('has been stored to "')[1].split('"')[0]
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)
        with open(path, encoding="utf-8") as saved:
            self.assertEqual(json.load(saved)["data"], {"k": "dg=="})


@fixture.unprivileged
class Applying(Mk, real.Applying):
    def test_prune_and_kustomize(self):
        os.symlink(programs.need("kustomize"), os.path.join(self.folder, "kustomize"))
        with mock.patch.dict(os.environ, PATH=self.folder + ":" + os.environ["PATH"]):
            super().test_prune_and_kustomize()


@fixture.unprivileged
class ApplyingAlone(Mk, real.Kubectl):
    def test_a_missing_kustomize_is_explained_in_one_line(self):
        with mock.patch.dict(os.environ, PATH=self.folder):
            done = self.kubectl("apply", "-k", self.folder, check=False)
        self.assertRegex(done.stderr, r"\Aerror: building \S+ needs the program kustomize on PATH; install it from \S+\n\Z")

    def test_an_unusable_file_spares_the_others_and_prevents_pruning(self):
        def config_map(name):
            return json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "labels": {"set": "a"}}})

        self.kubectl("apply", "-f", "-", stdin=config_map("old"))
        files = [self.file("old.yaml", config_map("old")[:-1]), self.file("values.yaml", "replicas: 1"),
                 self.file("new.json", config_map("new"))]
        done = self.kubectl("apply", "--prune", "-l", "set", "-f", ",".join(files), check=False)
        self.assertEqual((done.returncode, done.stdout), (1, "configmap/new created\n"))
        self.assertRegex(done.stderr, r"(?s)error parsing \S+old.yaml.*values.yaml\": error validating data: kind not set")
        self.api.get(self.core + "/configmaps/old")
        done = self.kubectl("apply", "--prune", "-l", "set", "-f", self.file("old.yaml", "{}"), "-f", files[2], check=False)
        self.assertRegex(done.stderr, r"old.yaml\": error validating data: kind not set")
        self.api.get(self.core + "/configmaps/old")

    def test_a_null_is_absent_from_a_new_object(self):
        quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": {"hard": {"pods": None}}}
        self.kubectl("apply", "-f", "-", stdin=json.dumps(quota))
        self.assertNotIn("pods", self.api.get(self.core + "/resourcequotas/q")["spec"].get("hard", {}))

    def test_one_of_two_ports_with_the_same_number_is_added_changed_and_removed(self):
        """kubectl's patch addresses ports by number alone, so it changes or deletes the wrong one."""
        tcp, udp = [{"name": name.lower(), "port": 53, "protocol": name, "targetPort": 53} for name in ("TCP", "UDP")]
        for ports in ([tcp], [tcp, udp], [tcp, udp | {"targetPort": 5353}], [udp, tcp], [tcp]):
            service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "dns"}, "spec": {"ports": ports}}
            self.kubectl("apply", "-f", "-", stdin=json.dumps(service))
            self.assertEqual(self.api.get(self.core + "/services/dns")["spec"]["ports"], ports)
            self.says("unchanged", "apply", "-f", "-", stdin=json.dumps(service))


@fixture.unprivileged
class Logging(Mk, real.Kubectl):
    def test_only_warnings_of_the_server_count_as_errors(self):
        done = self.kubectl("get", "ev", "--warnings-as-errors", check=False)
        self.assertIn("could also match", done.stderr)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_request_log_has_no_bodies(self):
        def log(level):
            return self.kubectl("create", "secret", "generic", f"s{level}", "--from-literal=k=hidden", f"-v={level}").stderr

        self.assertEqual(log(5), "")
        self.assertRegex(log(6), r'"Response" verb="POST" url="https://\S+/secrets\?\S+" status="201 Created" milliseconds=')
        most = log(9)
        self.assertIn("\tContent-Type: application/json\n", most)
        self.assertNotIn("aGlkZGVu", most)


@fixture.unprivileged
class Cluster(Mk, real.Cluster):
    def test_flags_impersonate_extra_fields(self):
        seen = self.kubectl("auth", "whoami", "-o", "json", "--as=jane", "--as-user-extra=k=a,b", "--as-user-extra=k=c=d").stdout
        self.assertEqual(json.loads(seen)["status"]["userInfo"]["extra"], {"k": ["a,b", "c=d"]})
        self.assertIn("key=value", self.kubectl("get", "pods", "--as=jane", "--as-user-extra=k", check=False).stderr)

    def test_a_dump_has_objects_and_logs(self):
        self.kubectl("run", "p", f"--image={IMAGE}")
        self.says("Cluster info dumped to", "cluster-info", "dump", f"--output-directory={self.folder}/dump")
        for name in ("nodes.json", "kube-system/events.json", f"{self.namespace}/pods.json"):
            with open(f"{self.folder}/dump/{name}", encoding="utf-8") as file:
                self.assertIn("items", json.load(file))
        with open(f"{self.folder}/dump/{self.namespace}/p/logs.txt", encoding="utf-8") as file:
            self.assertTrue(file.read().startswith(f"==== START logs for container p of pod {self.namespace}/p ====\n"))


@fixture.unprivileged
class Local(Mk, real.Local):
    DOORS = ("--port=0",)


@fixture.unprivileged
class SideBySide(real.Kubectl):
    def programs(self):
        return self.program, [fixture.lab.mk, "kubectl"]

    def both(self, *words, **options):
        options.setdefault("check", False)
        return [self.cluster.run_tool(program, *words, **options) for program in self.programs()]

    def assert_same(self, *words, **options):
        with self.subTest(words=words):
            theirs, ours = self.both(*words, **options)
            self.assertEqual((ours.returncode, ours.stdout), (theirs.returncode, theirs.stdout), ours.stderr)
            self.assertEqual(ours.stderr.splitlines()[:1], theirs.stderr.splitlines()[:1])

    def test_explain_says_the_same(self):
        for words in (("pods",), ("deployment.spec",), ("deployments.apps.spec.template.spec.containers",),
                      ("pod.spec.nodeName",),
                      ("service.spec", "--recursive"), ("cronjob", "--recursive"), ("ing.spec.rules.http.paths",),
                      ("pods.spec.containers.imagePullPolicy",), ("hpa", "--api-version=autoscaling/v1"), ("pod.nothing",),
                      ("nothings",), ("crd.spec.versions.schema", "--recursive"), ("pods", "--api-version=v9"), ()):
            self.assert_same("explain", *words)

    def test_generators_make_the_same_objects(self):
        for command in (
                "ingress a --rule=a.example/x*=web:80,tls=one --rule=a.example/=web:http --rule=b.example/*=api:8080,tls=one "
                "--class=mk --annotation=k=v=w --default-backend=web:80",
                "ing a --rule=/=web:80,tls", "service clusterip a --tcp=80:8080,443:https", "svc clusterip a --clusterip=None",
                "service nodeport a --tcp=80 --node-port=30080", "service loadbalancer a --tcp=80:web",
                "service externalname a --external-name=a.example --tcp=80", "pdb a --selector=a=b,c=d --max-unavailable=50%",
                "poddisruptionbudget a --selector=a=b --min-available=2", "pc a --value=7 --global-default --description=x",
                "secret docker-registry a --docker-username=u --docker-password=p --docker-email=e",
                "deployment a --image=r/x:1 --port=80 --replicas=2 -- sleep 1", "quota a --hard=pods=1 --scopes=BestEffort",
                "configmap a --from-literal=k=v --save-config", "job a --image=x -- date", "cj a --image=x --schedule=@daily",
                "role a --verb=get --resource=pods,deploy", "clusterrolebinding a --clusterrole=view --serviceaccount=x:y"):
            with self.subTest(command=command):
                words, _, program = command.partition(" -- ")
                theirs, ours = self.both("create", "-n", "there", *words.split(), "--dry-run=client", "-o", "json",
                                         *(["--", *program.split()] if program else []), check=True)
                self.assertEqual(said(json.loads(ours.stdout)), said(json.loads(theirs.stdout)))

    def test_mistakes_are_told_alike(self):
        for command in (
                "create ingress a", "create ingress a --rule=a.example=web:80", "create service clusterip a",
                "create service clusterip", "create pdb a", "create pdb a --selector=a=b --min-available=x",
                "create secret tls a", "create secret docker-registry a --docker-username=u", "autoscale deployment a",
                "autoscale deployment a --max=1 --min=2", "autoscale deployment none --max=2",
                "autoscale configmap/kube-root-ca.crt --max=2",
                "certificate approve", "auth can-i --list --as=system:serviceaccount:default:default",
                "set env deployment/none A=1", "set selector", "events --types=Bad",
                "events --for=pod", "config use-context none", "config get-contexts none", "config get-contexts -o yaml",
                "config set-context", "config rename-context a b", "config unset clusters.none.server", "completion tcsh",
                "completion", "completion bash zsh", "config none",
                "debug", "debug a", "debug a --image=x --copy-to=b --target=c", "debug a --image=x --profile=none",
                "logs a -l b=c", "logs none", "apply view-last-applied configmap/kube-root-ca.crt", "auth reconcile",
                "cordon", "cordon --selector=", "get pods --kubeconfig=missing",
                "create deployment kubernetes --image=x --replicas=x", "create service clusterip kubernetes --tcp=80"):
            self.assert_same(*command.split())
        self.assert_same("cordon", "--as=a --selector=b")

    def test_mistakes_name_the_same_cause(self):
        for command, cause in {"list": "Did you mean this?\n\tget\n", "decsribe": "\tdescribe\n", "rm": "\tdelete\n",
                               "get pods --cluster=none": '"none"', "get pods --user=none": 'auth info "none" does not exist',
                               "get pods --context=none": "context was not found for specified context: none",
                               "set env -f - -": "standard input cannot be used for multiple arguments",
                               "exec configmap/kube-root-ca.crt -- true": "not implemented"}.items():
            for done in self.both(*command.split(), stdin=""):
                self.assertIn(cause, done.stderr, done.args)

    def test_settings_are_changed_alike(self):
        steps = ("set-cluster c.one --server=https://a.example:6443 --insecure-skip-tls-verify", "set-credentials u --token=t",
                 "set-credentials u --username=a --password=b", "set-context x --cluster=c.one --user=u --namespace=n",
                 "set-context y --cluster=c.one", "use-context x", "set-context --current --namespace=m", "rename-context y z",
                 "set clusters.c.one.tls-server-name b.example", "set users.u.client-key-data a2V5", "get-contexts",
                 "get-contexts -o name", "get-clusters", "get-users", "current-context", "view -o json", "view --minify -o json",
                 "unset users.u.password", "set-cluster c.one --certificate-authority=/none", "delete-context z", "unset users.u",
                 "delete-cluster c.one", "delete-user u", "delete-context x", "view -o json --raw")
        files = [self.file(name, "") for name in ("theirs", "ours")]
        for step in steps:
            done = [self.cluster.run_tool(program, "config", f"--kubeconfig={path}", *step.split(), check=False)
                    for program, path in zip(self.programs(), files)]
            with self.subTest(step=step):
                theirs, ours = [(each.returncode, *[text.replace(path, "FILE") for text in (each.stdout, each.stderr)])
                                for each, path in zip(done, files)]
                if "json" in step:
                    theirs, ours = [said(json.loads(each.stdout)) for each in done]
                self.assertEqual(ours, theirs)
        self.assertEqual(os.stat(files[1]).st_mode & 0o777, 0o600)

    def test_the_same_file_of_a_list_gets_the_current_context(self):
        def current_contexts(program, before, step):
            """None stands for a file that does not exist."""
            folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
            paths = [folder / "first", folder / "second"]
            contexts = [{"name": name, "context": {"cluster": "c", "user": "u"}} for name in "abc"]
            for path, name in zip(paths, before):
                if name is not None:
                    path.write_text(json.dumps({"current-context": name, "contexts": contexts}), encoding="ascii")
            self.cluster.run_tool(["env", "KUBECONFIG={}:{}".format(*paths), *program], "config", *step.split())
            return [yaml.safe_load(path.read_bytes())["current-context"] if path.exists() else None for path in paths]

        for before, step, after in ((["a", "b"], "use-context c", ["c", "b"]), (["", "b"], "use-context c", ["c", "b"]),
                                    (["", "b"], "use-context b", ["", "b"]), ([None, "b"], "use-context c", [None, "c"]),
                                    (["a", "b"], "rename-context a d", ["d", "b"]),
                                    (["a", "b"], "unset current-context", ["", "b"]),
                                    (["", "b"], "unset current-context", ["", ""]),
                                    ([None, None], "set current-context a", [None, "a"])):
            for program in self.programs():
                with self.subTest(program=program, before=before, step=step):
                    self.assertEqual(current_contexts(program, before, step), after)

    def test_events_are_shown_alike(self):
        for name in ("a", "b"):
            self.api.create(self.core + "/events", {
                "metadata": {"name": name}, "type": "Warning" if name == "a" else "Normal",
                "reason": "R" + name, "message": name + " \n",
                "involvedObject": {"kind": "Pod", "apiVersion": "v1", "name": name, "namespace": self.namespace},
                "firstTimestamp": "2026-01-01T00:00:00Z", "lastTimestamp": "2026-01-02T00:00:00Z", "count": 1 + (name == "a")})
        for words in ((), ("--for=pod/a",), ("--types=Warning",), ("--no-headers",), ("--for=pod/c",)):
            self.assert_same("events", "-n", self.namespace, *words)

    def test_custom_resources_are_printed_and_remembered_alike(self):
        group = self.namespace + ".example.com"
        columns = [{"name": name, "type": kind, "jsonPath": ".spec." + name}
                   for name, kind in (("absent", "string"), ("ready", "boolean"), ("ratio", "number"), ("text", "string"))]
        path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        self.addCleanup(self.api.request, "DELETE", f"{path}/things.{group}")
        self.api.create(path, {"metadata": {"name": "things." + group}, "spec": {
            "group": group, "scope": "Namespaced", "names": {"plural": "things", "kind": "Thing"},
            "versions": [{"name": "v1", "served": True, "storage": True, "additionalPrinterColumns": columns, "schema": {
                "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}})
        things = f"/apis/{group}/v1/namespaces/{self.namespace}/things"
        eventually(lambda: self.api.request("GET", things).status == 200, what="the custom resource")
        manifest = json.dumps({"apiVersion": group + "/v1", "kind": "Thing", "metadata": {"name": "a"}, "spec": {
            "ready": False, "ratio": 0.25, "text": "two\nlines",
            "numbers": [1.0, 1e21, 1e20, 1e-7, -0.00001, 123456789.5, 2**53 + 1],
            "escaped": "<a> & \u2028\u2029 \x1b\x7f\b\f\t/\\ \u00e9\U0001f600"}})
        remembered = []
        for program in self.programs():
            self.api.request("DELETE", things + "/a")
            self.cluster.run_tool(program, "apply", "-n", self.namespace, "-f", "-", stdin=manifest)
            remembered.append(self.api.get(things + "/a")["metadata"]["annotations"])
        self.assertEqual(*remembered)
        for words in ((), ("-o", "json")):
            self.assert_same("get", "-n", self.namespace, "things." + group, *words)

    def test_environments_are_set_alike(self):
        self.kubectl("create", "configmap", "c", "--from-literal=some.key=v")
        for name in ("theirs", "ours"):
            self.kubectl("create", "deployment", name, f"--image={IMAGE}", "--replicas=0")
        for words in (("A=1", "B=2", "C=3"), ("A-", "B=4"), ("--from=configmap/c", "--prefix=P_"), ("--list",),
                      ("--list", "--resolve"), ("B=5", "--overwrite=false"), ("-c", "nothing", "X=1"), ("B=4",),
                      ("D=1", "--dry-run=client", "-o", "name")):
            with self.subTest(words=words):
                command = ("-n", self.namespace, "set", "env")
                theirs, ours = [self.cluster.run_tool(program, *command, "deployment/" + name, *words, check=False)
                                for program, name in zip(self.programs(), ("theirs", "ours"))]
                self.assertEqual((ours.returncode, ours.stdout.replace("ours", "theirs")),
                                 (theirs.returncode, theirs.stdout), ours.stderr)
                specs = [self.api.get(f"{self.apps}/deployments/{name}")["spec"]["template"]["spec"]
                         for name in ("theirs", "ours")]
                self.assertEqual(*[spec["containers"][0].get("env") for spec in specs])


@fixture.unprivileged
class Shells(Mk, real.Kubectl):
    def complete(self, line):
        """What bash offers behind a line."""
        script = self.file("completion", self.kubectl("completion", "bash").stdout)
        text = f'source {script}; COMP_LINE=$1; COMP_POINT=${{#1}}; __start_kubectl; printf "%s\\n" "${{COMPREPLY[@]}}"'
        done = subprocess.run(["bash", "-c", text, "bash", line], capture_output=True, text=True, check=True,
                              env=dict(os.environ, KUBECONFIG=self.cluster.kubeconfig))
        return done.stdout.split()

    def test_bash_completes_commands_flags_types_and_names(self):
        self.kubectl("create", "configmap", "settings")
        space = self.namespace
        for line, offered in (("kubectl rollout re", ["restart", "resume"]), ("mk kubectl config use-c", ["use-context"]),
                              ("kubectl get configm", ["configmaps"]), (f"kubectl -n {space} get cm set", ["settings"]),
                              (f"kubectl get -n {space} cm/set", ["cm/settings"]),
                              (f"kubectl get pods --namespace={space}", [space]),
                              ("kubectl create ingress a --ru", ["--rule"]), ("kubectl apply -f ", [])):
            with self.subTest(line=line):
                self.assertEqual(self.complete(line), offered)

    def test_plugins_are_commands(self):
        plugin = self.file("kubectl-hello-big_world", '#!/bin/sh\necho "$@"\nexit 3\n')
        os.chmod(plugin, 0o755)
        self.addCleanup(os.environ.update, PATH=os.environ["PATH"])
        os.environ["PATH"] += ":" + self.folder
        done = self.cluster.run_tool(self.program, "hello", "big-world", "-x", "a b", check=False)
        self.assertEqual((done.returncode, done.stdout), (3, "-x a b\n"))
        self.assertIn(plugin, self.kubectl("plugin", "list").stdout)
        self.assertIn("unknown command", self.cluster.run_tool(self.program, "goodbye", check=False).stderr)


@fixture.unprivileged
class Proxy(Mk, real.Kubectl):
    """Whoever reaches the proxy has its user's rights: programs on this machine, and no page of the internet in a browser."""

    def setUp(self):
        super().setUp()
        environment = dict(os.environ, KUBECONFIG=self.cluster.kubeconfig)
        self.proxy = subprocess.Popen([*self.program, "proxy", "--port=0", "--api-prefix=/k8s"], stdout=subprocess.PIPE,
                                      text=True, env=environment)
        self.addCleanup(self.proxy.communicate)
        self.addCleanup(self.proxy.kill)
        self.port = int(self.proxy.stdout.readline().rsplit(":", 1)[1])

    def ask(self, path, method="GET", body=None, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)
        self.addCleanup(connection.close)
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        return answer.status, answer.read()

    def test_who_may_use_it_and_for_what(self):
        with open("/proc/net/tcp", encoding="ascii") as table:
            listening = [line.split()[1] for line in table if line.split()[3] == "0A"]
        self.assertIn(f"0100007F:{self.port:04X}", listening)
        self.assertNotIn(f"00000000:{self.port:04X}", listening)
        pods = f"/k8s/api/v1/namespaces/{self.namespace}/pods"
        self.assertEqual(self.ask(pods)[0], 200)
        self.assertEqual(self.ask(pods, Host="localhost:1")[0], 200)
        made = self.ask(pods.replace("pods", "configmaps"), "POST", json.dumps({"metadata": {"name": "a"}}),
                        **{"Content-Type": "application/json"})
        self.assertEqual(made[0], 201)
        self.assertEqual(self.ask(pods, Host="page.example")[0], 403)
        self.assertEqual(self.ask("/api/v1/pods")[0], 404)

    def test_watches_go_through(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20)
        self.addCleanup(connection.close)
        connection.request("GET", f"/k8s/api/v1/namespaces/{self.namespace}/configmaps?watch=true")
        answer = connection.getresponse()
        self.kubectl("create", "configmap", "seen")
        names = set()
        while "seen" not in names:
            names.add(json.loads(answer.readline())["object"]["metadata"]["name"])
