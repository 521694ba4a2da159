"""mk's verbs beside a running server: whom they ask, and what they say when nobody answers."""

import json
import re
import socket
import tarfile
import unittest
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster
from lab.terminal import interrupt_at
from lab.wait import eventually


@fixture.unprivileged
class Verbs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "verbs", agent=False).start()
        cls.addClassCleanup(cls.cluster.host.end)

    def mk(self, *words, kubeconfig="", check=True):
        """`mk WORDS` with this KUBECONFIG."""
        return self.cluster.host.run("env", "KUBECONFIG=" + kubeconfig, fixture.lab.mk, *words, check=check)

    def test_the_data_directory_leads_to_its_server(self):
        here = ("--config", "/nonexistent", "--data-dir", self.cluster.data)
        self.assertIn("leader", self.mk("members", *here, kubeconfig="/nonexistent").stdout)
        self.assertIn("EXPIRES", self.mk("token", "list", *here).stdout)
        self.assertIn("default", self.mk("kubectl", "--data-dir", self.cluster.data, "get", "namespaces").stdout)

    def test_so_does_the_variable_of_kubectl(self):
        found = self.mk("members", "--config", "/nonexistent", kubeconfig="/nonexistent:" + self.cluster.kubeconfig + ".local")
        self.assertIn("leader", found.stdout)

    @fixture.privileged
    def test_who_gets_no_answer_is_told_who_was_asked_and_how_to_ask_another(self):
        config = self.cluster.host.folder + "/stranger.yaml"
        with open(self.cluster.kubeconfig + ".local", encoding="ascii") as own, open(config, "w", encoding="ascii") as out:
            out.write(own.read().replace(":6443", ":6444"))
        for path, why in ((config, "https://127.0.0.1:6444"), ("/nonexistent", "/nonexistent")):
            refused = self.mk("members", "--config", "/nonexistent", "--kubeconfig", path, check=False)
            self.assertEqual(refused.returncode, 1)
            for part in (why, "--data-dir", "--kubeconfig", "KUBECONFIG"):
                self.assertIn(part, refused.stderr)

    @fixture.privileged
    def test_a_cleanup_that_fails_names_its_folder(self):
        folder = self.cluster.host.folder + "/not:usable"
        refused = self.mk("cleanup", "--config", "/nonexistent", "--data-dir", folder, check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn(f"worked on {folder}; --data-dir", refused.stderr)

    @fixture.privileged
    def test_kubectl_without_any_kubeconfig_says_where_one_is(self):
        refused = self.cluster.host.run("env", "-u", "KUBECONFIG", "HOME=/nonexistent", fixture.lab.mk, "kubectl", "get", "pods",
                                        check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("/etc/mk/mk.yaml", refused.stderr)

    @fixture.privileged
    def test_the_release_and_its_commit_are_the_same_everywhere(self):
        words = self.mk("version").stdout.split()
        served = self.cluster.api.get("/version")
        self.assertEqual(served["gitVersion"], words[1])
        self.assertIn(words[1], self.mk("members", "--config", "/nonexistent", "--data-dir", self.cluster.data).stdout)
        own = json.loads(self.mk("version", "-o", "json").stdout)
        self.assertEqual({key: served[key] for key in own}, own)

    def here(self, line, check=True):
        return self.mk(*line.split(), "--config", "/dev/null", "--data-dir", self.cluster.data, check=check)

    def file(self, name, text):
        path = Path(self.cluster.host.folder, name)
        path.write_text(text, encoding="utf-8")
        return str(path)

    @fixture.privileged
    def test_data_is_printed_as_json(self):
        def ask(line):
            return json.loads(self.here(line + " -o json").stdout)

        made = ask("token create --ttl 1h --description till --print-join-command")
        self.assertIn(made["token"], made["joinCommand"])
        [listed] = ask("token ls")["items"]
        self.assertEqual(sorted(listed), ["description", "expires", "id"])
        self.assertIn(f"::{listed['id']}.", made["token"])
        self.assertEqual(ask("token create")["token"], self.here("token create").stdout.strip())
        self.assertEqual(len(ask("token generate")["token"]), 32)
        self.assertIs(ask("secrets-encrypt status")["enabled"], False)
        serving = ask("certificate check")["items"][0]
        self.assertRegex(self.here("certificate check").stdout, f"{serving['name']} +{serving['expires']}")
        saved = {ask("snapshot save")["name"] for _ in range(2)}
        [pruned], [kept] = ask("snapshot prune --snapshot-retention 1")["items"], ask("snapshot list")["items"]
        self.assertEqual({pruned["name"], kept["name"]}, saved)
        self.assertIn("leader", self.mk("members", "-o", self.cluster.kubeconfig).stdout)

    def test_a_mistake_is_named_with_what_was_probably_meant(self):
        for line, wanted in {
                "sever": "did you mean `mk server`?", "get pods": "`mk kubectl get`", "pull": "`mk images pull`",
                "upgrade": "run the install script", "uninstall": "`mk-uninstall.sh`", "dashboard": "`mk console`",
                "purge": "these commands delete", "kubeconfig delete a": "`mk kubeconfig revoke`",
                "token revoke a": "`mk token delete`", "volume rm a": "`mk kubectl delete pvc NAME`",
                "xyzzy": "`mk help` lists", "server --disable-agnet": "did you mean --disable-agent?",
                "snapshot resotre a": "`mk snapshot restore`", "images rm a": "`mk images remove`",
                "snapshot": "a subcommand is missing", "volume move a": "move needs NODE", "token list a": 'unexpected "a"',
                "token list -o yaml": "-o takes only json", "certificate rotate -o json": "has no -o json"}.items():
            refused = self.here(line, check=False)
            self.assertEqual((refused.returncode, refused.stdout), (2, ""), line)
            self.assertIn(wanted, refused.stderr.splitlines()[0])

    def test_a_subcommand_has_its_own_help(self):
        text = self.mk("help", "backup", "get").stdout
        self.assertEqual(self.mk("backup", "get", "--help").stdout, text)
        self.assertRegex(text, r"(?s)^usage: mk backup get .*Example:\n  mk backup get .*--number")
        self.assertNotRegex(text, "mk backup restore|--in-place")

    def completions(self, lines):
        script = self.mk("completion", "bash").stdout.partition("\n")[2]
        for line in lines:
            script += f'COMP_WORDS=(mk {line}); COMP_CWORD={len(line.split())}; __start_mk; echo "${{COMPREPLY[*]}}"\n'
        return dict(zip(lines, self.cluster.host.run("bash", "-c", script).stdout.splitlines()))

    def test_each_command_completes_its_own_words(self):
        wanted = {"snapshot re": "restore", "run --no": "--nodes", "doctor --ne": "--network", "help sn": "snapshot",
                  "images -d /a pu": "push pull", "images import l": "", "members -o j": "json", "server -o j": "",
                  "agent --s3-b": "", "server --s3-reg": "--s3-region", "run -- go --no": ""}
        self.assertEqual(self.completions(wanted), wanted)

    def test_each_command_accepts_the_flags_that_it_offers(self):
        names = set(re.findall(r"^  mk (\S+)", self.mk("help").stdout, re.M)) - {"kubectl", "crictl"}
        for line, offered in self.completions([name + " --" for name in names]).items():
            name = line.split()[0]
            text = self.mk("help", name).stdout
            self.assertTrue(text.startswith("usage: mk " + name), text)
            for flag in set(offered.split()) - set(re.findall(r"^  (--\S+)", text, re.M)) - {"--help"}:
                self.assertEqual(self.mk(name, "--help", flag, "json").stdout, text)

    def test_a_missing_or_empty_kubeconfig_is_named(self):
        for path, why in ((self.file("empty.yaml", ""), "is empty"), ("/nonexistent", "does not exist")):
            for words in (["console"], ["kubectl", "get", "pods"]):
                refused = self.mk(*words, kubeconfig=path, check=False)
                self.assertEqual(refused.returncode, 1)
                self.assertIn(f"{path} {why}", refused.stderr)

    def test_mistakes_of_pasting_are_named(self):
        text = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: pasted\n"
        for wrong, why in ((text.replace("  ", "\t"), "line 4: a tab"), (f"```yaml\n{text}```\n", "line 1: a code fence"),
                           (text.replace("  ", "\u00a0\u00a0"), "line 4: a no-break"),
                           (text.replace(" ", "\u00a0"), "line 1: a no-break")):
            path = self.file("pasted.yaml", wrong)
            self.assertIn(why, self.cluster.mk_kubectl("apply", "-f", path, check=False).stderr)
            for words in (["members"], ["kubectl", "get", "pods"]):
                self.assertIn(why, self.mk(*words, kubeconfig=path, check=False).stderr)
        self.cluster.mk_kubectl("apply", "-f", self.file("right.yaml", text + "data:\n  a: |\n    ```\n    \tb\n    \u00a0c\n"))

    def test_describe_says_why_a_deployment_has_no_pods(self):
        kubectl = self.cluster.mk_kubectl
        kubectl("create", "quota", "tight", "--hard", "pods=0")
        quota = "/api/v1/namespaces/default/resourcequotas/tight"
        eventually(lambda: self.cluster.api.get(quota)["status"].get("used"), 30, "usage")
        kubectl("create", "deployment", "web", "--image", "none")
        eventually(lambda: "exceeded quota: tight" in kubectl("describe", "deployment", "web").stdout, 30, "the cause")

    def test_describe_says_what_holds_a_namespace(self):
        space = self.cluster.namespace()
        self.cluster.api.create(f"/api/v1/namespaces/{space}/configmaps", {"metadata": {"name": "a", "finalizers": ["a.test/b"]}})
        self.cluster.api.delete("/api/v1/namespaces/" + space)
        eventually(lambda: "a.test/b" in self.cluster.mk_kubectl("describe", "namespace", space).stdout, 30, "the finalizer")

    @fixture.privileged
    def test_a_join_url_without_https_or_a_port_is_corrected(self):
        host = self.cluster.host
        words = ["agent", "--config", "/dev/null", "--data-dir", host.folder + "/agent", "--root-cgroup", host.cgroup,
                 "--token-file", self.cluster.data + "/server/node-token", "--join"]
        self.assertIn("must begin with https://", self.mk(*words, f"http://{host.address}:6443", check=False).stderr)
        log = Path(host.folder, "agent.log")
        self.addCleanup(host.start(log, fixture.lab.mk, *words, f"https://{host.address}/").kill)
        eventually(lambda: f"did you mean https://{host.address}:6443?" in log.read_text(), 30, "the advice")

    @fixture.privileged
    def test_long_commands_show_progress_and_an_interrupted_bundle_leaves_no_file(self):
        host, bundle = self.cluster.host, self.cluster.host.folder + "/bundle.tar.gz"
        with socket.create_server((fixture.lab.NETWORK + ".1", 0)) as silent:
            text = re.sub(r"https://[\d.:]+", "https://%s:%d" % silent.getsockname(), Path(self.cluster.kubeconfig).read_text())
            flags = ["--config", "/dev/null", "--kubeconfig", self.file("silent.yaml", text)]
            interrupt_at(host, "saves a snapshot (", fixture.lab.mk, "snapshot", "save", *flags)
            interrupt_at(host, "reading the Secrets (", fixture.lab.mk, "support-bundle", bundle, *flags)
        self.assertEqual(list(Path(host.folder).glob("bundle*")), [])
        self.assertIn("no objects and no logs", self.mk("support-bundle", bundle, *flags).stderr)
        with tarfile.open(bundle) as opened:
            self.assertIn("problems.txt", opened.getnames())
            self.assertNotIn("machine/mk.log", opened.getnames())
