"""`mk kubeconfig`, and which cluster a command uses on a machine without a node."""

import json
import pathlib
import re
import shlex
import unittest

from lab import fixture, programs
from lab.cluster import PORT, Cluster
from lab.laptop import Laptop
from lab.manual import page_blocks, shell
from lab.wait import eventually

BASELINE = "pod-security.kubernetes.io/enforce=baseline"
HOST_POD = {"metadata": {"name": "look"}, "spec": {"volumes": [{"name": "host", "hostPath": {"path": "/etc/mk"}}],
                                                   "containers": [{"name": "main", "image": "none"}]}}


class Kubeconfigs(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.server("Bäckerei Süd")
        self.laptop = Laptop(fixture.lab)
        self.addCleanup(self.laptop.host.end)

    def server(self, site: str) -> Cluster:
        cluster = Cluster(fixture.lab, "remote", agent=False, flags=["--site-name", site, "--tls-san", "shop.example"])
        self.addCleanup(cluster.host.end)
        return cluster.start()

    def issue(self, name: str, flags: str = "") -> str:
        (self.laptop.home / name).write_text(shell(self.cluster, f"mk kubeconfig --name {name} {flags}").stdout)
        return name

    def may(self, kubeconfig: str, words: str) -> bool:
        return self.laptop.shell(f"mk kubectl --kubeconfig {kubeconfig} {words}", check=False).returncode == 0

    def test_the_guide_adds_a_second_site_and_commands_say_which_they_use(self) -> None:
        connect, merge, _, _, revoke, *_ = page_blocks("remote-access.md")
        laptop, other = self.laptop, self.server("north")
        laptop.reach(self.cluster)
        laptop.shell(connect.replace("SERVER", "ABSENT"), check=False)
        laptop.shell(connect)
        self.assertEqual(laptop.kubeconfig.stat().st_mode & 0o777, 0o600)
        self.assertIn(f"https://{self.cluster.host.at(PORT)}", laptop.kubeconfig.read_text())
        self.assertEqual(laptop.shell("mk members list").stderr, "")
        before = laptop.kubeconfig.read_text().replace("users:", "users:\n- {name: gone, user: {client-certificate: /absent}}")
        for failing, text in ((connect, before),
                              (merge.replace("anna", "Anna"), before), (merge.replace("anna", "bert"), "{")):
            laptop.kubeconfig.write_text(text)
            laptop.shell("set +e\n" + failing, check=False)
            self.assertEqual(laptop.kubeconfig.read_text(), text)
        laptop.kubeconfig.write_text(before)
        laptop.reach(other)
        laptop.shell(merge)
        listed = laptop.shell("mk members list")
        self.assertIn(other.host.address, listed.stdout)
        self.assertIn(f"using the cluster at https://{other.host.at(PORT)}", listed.stderr)
        chosen = laptop.shell("mk members list --context 'Bäckerei Süd'")
        self.assertEqual((self.cluster.host.address in chosen.stdout, chosen.stderr), (True, ""))
        (laptop.home / "choice").write_text("current-context: Bäckerei Süd\n")
        merged = laptop.shell("KUBECONFIG=choice:.kube/config mk members list")
        self.assertIn(f"using the cluster at https://{self.cluster.host.at(PORT)}", merged.stderr)
        self.assertIn("no problem found", laptop.shell("mk doctor --context north", check=False).stdout)
        self.assertIn("works only on this machine", laptop.shell("mk snapshot list", check=False).stderr)
        self.assertRegex(laptop.shell(revoke).stdout, r"anna +cluster-admin +\(all\) +\d{4}-.*\nrevoked anna")
        self.assertIn("Unauthorized", laptop.shell("kubectl get namespaces", check=False).stderr)
        laptop.shell("kubectl get namespaces --context 'Bäckerei Süd'")

    def test_the_real_kubectl_accepts_it(self) -> None:
        words = [programs.need("kubectl"), "--kubeconfig", self.issue("anna"), "auth", "whoami"]
        self.assertIn("system:serviceaccount:kube-system:mk-kubeconfig-anna", self.laptop.shell(shlex.join(words)).stdout)

    def test_a_credential_has_only_its_role_and_cannot_issue_others(self) -> None:
        space = self.cluster.namespace()
        self.cluster.mk_kubectl("label", "namespace", space, BASELINE)
        editor, viewer = self.issue("editor", f"--namespace {space}"), self.issue("viewer", "--role view")
        eventually(lambda: self.may(editor, "create configmap a"), 20, "the aggregated role")
        self.assertEqual([self.may(editor, "get secrets -n kube-system"), self.may(viewer, "get pods -A"),
                          self.may(viewer, "get secrets -n kube-system"), self.may(viewer, "get --raw /mk/v1/site")],
                         [False, True, False, False])
        self.assertFalse(self.may(editor, f"label namespace {space} pod-security.kubernetes.io/enforce=privileged"))
        for words in ("--name more", "list", "revoke viewer"):
            self.assertEqual(self.laptop.shell(f"mk kubeconfig {words} --kubeconfig {editor}", check=False).returncode, 1, words)
        self.assertEqual([each["name"] for each in json.loads(shell(self.cluster, "mk kubeconfig list -o json").stdout)["items"]],
                         ["editor", "viewer"])

    def refusal(self, flags: str) -> str:
        done = shell(self.cluster, "mk kubeconfig " + flags, check=False)
        self.assertEqual((done.returncode, done.stdout), (1, ""), flags)
        return done.stderr

    def follow_refusal(self, flags: str, reason: str) -> None:
        said = self.refusal(flags)
        self.assertIn(reason, said)
        steps = re.findall(r"^    (mk .*)$", said, re.M)
        self.assertTrue(steps, said)
        shell(self.cluster, "\n".join(steps))

    def test_the_guide_gives_one_credential_for_two_namespaces(self) -> None:
        for name in ("shop", "blog"):
            self.cluster.mk_kubectl("create", "namespace", name)
        shell(self.cluster, page_blocks("remote-access.md")[3])
        (self.laptop.home / "bert").write_text(pathlib.Path(self.cluster.host.folder, "bert.yaml").read_text())
        for each in ("bert", self.issue("carl", "--namespace shop --namespace blog --namespace shop")):
            eventually(lambda each=each: self.may(each, "create configmap " + each), 20, "the aggregated role")
            self.assertEqual([self.may(each, "get secrets -n " + name) for name in ("shop", "blog", "default")],
                             [True, True, False])
        self.assertRegex(shell(self.cluster, "mk kubeconfig list").stdout, r"bert +edit +shop,blog ")
        shell(self.cluster, "mk kubeconfig revoke bert carl")
        self.assertNotIn("mk-kubeconfig", self.cluster.mk_kubectl("get", "rolebindings", "-A").stdout)

    def test_a_role_that_leads_to_the_cluster_is_refused_until_the_printed_step_has_run(self) -> None:
        cluster, space, hosts = self.cluster, self.cluster.namespace(), self.cluster.namespace()
        cluster.api.create(f"/api/v1/namespaces/{hosts}/pods", HOST_POD)
        cluster.mk_kubectl("label", "namespace", hosts, "kube-system", BASELINE)
        for flags, reason in (("--role edit", "Add --namespace"), ("token --role admin", "Add --namespace"),
                              ("--namespace kube-system", "belongs to the control plane"),
                              (f"--namespace {space} --role cluster-admin", "can act outside of the namespace"),
                              (f"--namespace {hosts}", f"the pod {hosts}/look can reach its node")):
            self.assertIn(reason, self.refusal(flags))

        cluster.mk_kubectl("create", "clusterrole", "charts", "--verb=create", "--resource=helmcharts.helm.cattle.io")
        cluster.mk_kubectl("label", "clusterrole", "charts", "rbac.authorization.k8s.io/aggregate-to-edit=true")
        cluster.mk_kubectl("create", "clusterrolebinding", "robot", "--clusterrole=cluster-admin",
                           f"--serviceaccount={space}:robot")
        cluster.mk_kubectl("create", "quota", "none", "-n", space, "--hard=pods=0")
        flags = f"--namespace {space} --role edit"
        self.follow_refusal(flags, "helmcharts")
        eventually(lambda: "helmcharts" not in self.refusal(flags), 20, "the end of the aggregation")
        self.follow_refusal(flags, "the binding robot")
        self.follow_refusal(flags, "admits pods that take over their node")
        self.assertEqual(len(shell(cluster, "mk kubeconfig list").stdout.splitlines()), 1)
        cluster.mk_kubectl("delete", "quota", "none", "-n", space)
        token = shell(cluster, "mk kubeconfig token --name anna " + flags).stdout.strip()
        anna = cluster.client(cluster.credentials().nobody().with_token(token))
        eventually(lambda: "violates PodSecurity" in anna.request("POST", f"/api/v1/namespaces/{space}/pods", HOST_POD).text)

        self.assertEqual(shell(cluster, "mk kubeconfig list").stderr, "")
        cluster.mk_kubectl("label", "namespace", space, "pod-security.kubernetes.io/enforce-")
        self.assertIn("the credential anna reaches more than it was given", shell(cluster, "mk kubeconfig list").stderr)

    def test_a_volume_with_the_files_of_the_host_counts_until_another_namespace_has_it(self) -> None:
        cluster, space = self.cluster, self.cluster.namespace()
        cluster.mk_kubectl("label", "namespace", space, BASELINE)
        cluster.api.create("/api/v1/persistentvolumes", {"metadata": {"name": "host"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/srv/films"}}})
        self.assertIn("host gives the directory /srv/films of a node to any claim", self.refusal("--namespace " + space))
        reserve = ("patch", "pv", "host", "-p")
        cluster.mk_kubectl(*reserve, json.dumps({"spec": {"claimRef": {"namespace": space, "name": "files"}}}))
        self.assertIn("to namespace " + space, self.refusal("--namespace " + space))
        cluster.mk_kubectl(*reserve, json.dumps({"spec": {"claimRef": {"namespace": "default"}}}))
        self.issue("anna", "--namespace " + space)

    def test_the_default_level_of_the_cluster_counts_and_so_does_an_exemption(self) -> None:
        self.cluster.stop()
        path = pathlib.Path(self.cluster.host.folder, "admission.json")
        levels = {"apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration",
                  "defaults": {"enforce": "restricted"}, "exemptions": {"namespaces": ["exempt"]}}
        path.write_text(json.dumps({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration",
                                    "plugins": [{"name": "PodSecurity", "configuration": levels}]}))
        self.cluster.flags += ["--kube-apiserver-arg", f"admission-control-config-file={path}"]
        self.issue("anna", "--namespace " + self.cluster.start().namespace())
        shell(self.cluster, f"kubectl create namespace exempt; kubectl label namespace exempt {BASELINE}")
        self.assertIn("in spite of its label", self.refusal("--namespace exempt"))

    def test_mistakes_are_refused_and_leave_no_credential(self) -> None:
        self.issue("anna")
        self.cluster.mk_kubectl("create", "rolebinding", "left", "--clusterrole=edit",
                                "--serviceaccount=kube-system:mk-kubeconfig-carl")
        for flags, said in (("--name anna", "the credential anna exists"), ("--role admim", "there is no ClusterRole admim"),
                            ("--namespace absent --role edit", "absent"), ("--ttl 1m", "at least 10m"),
                            ("--address other.example", "does not cover other.example; start the servers with --tls-san"),
                            ("--namespace ''", "is empty"), ("--role ''", "is empty"), ("--name carl", "a further role"),
                            ("> /dev/full", "No space left"), ("--namespace a/b", "not the name of a namespace"),
                            ("--namespace default --trust-group helm.cattle.io", "act outside of their namespace"),
                            ("revoke bert", "there is no credential bert")):
            done = shell(self.cluster, "mk kubeconfig " + flags, check=False)
            self.assertEqual((done.returncode != 0, done.stdout), (True, ""), flags)
            self.assertIn(said, done.stderr)
        self.assertEqual(len(shell(self.cluster, "mk kubeconfig list").stdout.splitlines()), 2)
        self.assertIn(f"https://shop.example:{PORT}", shell(self.cluster, "mk kubeconfig --address shop.example").stdout)
        shell(self.cluster, "umask 022; mk kubeconfig > redirected")
        self.assertEqual(pathlib.Path(self.cluster.host.folder, "redirected").stat().st_mode & 0o777, 0o600)

    def test_a_revoked_credential_stays_revoked_after_a_restore_and_under_its_name(self) -> None:
        old, kept = self.issue("anna"), self.issue("bert")
        snapshot = json.loads(shell(self.cluster, "mk snapshot save -o json").stdout)["name"]
        shell(self.cluster, "mk kubeconfig revoke anna")
        self.assertFalse(self.may(old, "get namespaces"))
        eventually(lambda: "mk-kubeconfig-anna" not in self.cluster.mk_kubectl("get", "serviceaccounts", "-A").stdout)
        self.cluster.stop()
        shell(self.cluster, f"mk snapshot restore {snapshot}")
        self.cluster.start()
        self.assertEqual((self.may(old, "get namespaces"), self.may(kept, "get namespaces")), (False, True))
        (self.laptop.home / old).rename(self.laptop.home / "old")
        new = self.issue("anna", "--role view")
        self.assertEqual([self.may("old", "get namespaces"), self.may(new, "get secrets -A")], [False, False])

    def test_a_credential_expires(self) -> None:
        self.cluster.stop()
        self.cluster.with_clock().start()
        short = self.issue("short", "--ttl 8h")
        self.assertTrue(self.may(short, "get namespaces"))
        self.cluster.clock.advance(9 * 3600)
        eventually(lambda: not self.may(short, "get namespaces"), 20, "the expiry")
