"""What the manifests and a source do with objects that have been applied before."""

import base64
import hashlib
import json
import pathlib
import unittest
from typing import Any

from lab import fixture
from lab.cluster import Cluster
from lab.manual import section_blocks, shell
from lab.source import GitHost, prepare_site, standing, wait_standing

MAPS, JOBS = "/api/v1/namespaces/default/configmaps/", "/apis/batch/v1/namespaces/default/jobs/"
SECRET = "/api/v1/namespaces/default/secrets/key"


def core(kind: str, name: str, **more: Any) -> Any:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}} | more


def config(name: str, value: str = "") -> Any:
    return core("ConfigMap", name, data={"value": value})


def job(name: str, word: str = "", **spec: Any) -> Any:
    template = fixture.deployment(name, command=["true", word])["spec"]["template"]
    template["spec"]["restartPolicy"] = "Never"
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template} | spec}


def script_job(name: str, script: str, **spec: Any) -> Any:
    out = job(name, backoffLimit=0, **spec)
    out["spec"]["template"]["spec"]["containers"][0]["command"] = ["sh", "-c", script]
    return out


def text_of(*objects: Any) -> str:
    return "\n---\n".join(map(json.dumps, objects)) + "\n"


def exists(site: Cluster, path: str) -> bool:
    return bool(site.api.request("GET", path).status == 200)


class DirectoryHistory(unittest.TestCase):
    def setUp(self) -> None:
        self.site = Cluster(fixture.lab, "history", agent=False).with_clock()
        self.addCleanup(self.site.host.end)
        self.folder = pathlib.Path(self.site.data, "server", "manifests")
        self.folder.mkdir(mode=0o700, parents=True)

    def settle(self, mark: str) -> str:
        """Adds a file, and returns the line of `mk status` once the server has applied the set with it."""
        (self.folder / (mark + ".yaml")).write_text(text_of(config(mark)))
        wanted = shell(self.site, f"mk source revision {self.folder}").stdout.strip() + " +applied"

        def look() -> str:
            said = str(shell(self.site, "mk status", check=False).stdout)
            self.assertRegex(said, wanted)
            return said

        return str(self.site.clock.hurry(look, 30, mark))

    def test_an_unchanged_text_runs_no_job_and_overwrites_no_value(self) -> None:
        site, jobs = self.site, self.folder / "jobs.yaml"
        size = {"accessModes": ["ReadWriteOnce"], "storageClassName": "s"}
        (self.folder / "data.yaml").write_text(text_of(
            {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "s"},
             "provisioner": "shop.example/disk", "allowVolumeExpansion": True},
            core("PersistentVolume", "v", spec=size | {"capacity": {"storage": "1Gi"}, "hostPath": {"path": "/absent"}}),
            core("PersistentVolumeClaim", "c", spec=size | {"resources": {"requests": {"storage": "1Gi"}}}),
            core("Namespace", "shop")))
        (self.folder / "key.yaml").write_text(text_of(
            core("Secret", "key", stringData={"k": "changeme"}),
            core("Namespace", "shop", metadata={"name": "shop", "labels": {"a": "b"}})))
        (self.folder / "skaffold.yaml").write_text("apiVersion: skaffold/v4beta6\nkind: Config\nmetadata: {name: a}\n")
        jobs.write_text(text_of(job("seed")))
        site.start()
        self.assertIn("NOT healthy: Job default/seed", self.settle("first"))
        self.assertEqual(site.api.get("/api/v1/namespaces/shop")["metadata"]["labels"]["a"], "b")

        site.mk_kubectl("delete", "job", "seed")
        site.mk_kubectl("patch", "secret", "key", "-p", '{"stringData": {"k": "real"}}')
        site.mk_kubectl("wait", "pvc/c", "--for=jsonpath={.status.phase}=Bound")
        site.mk_kubectl("patch", "pvc", "c", "-p", '{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}')
        site.stop()
        site.start()
        self.settle("second")
        self.assertFalse(exists(site, JOBS + "seed"))
        self.assertEqual(base64.b64decode(site.api.get(SECRET)["data"]["k"]), b"real")
        self.assertIn("PersistentVolumeClaim default/c, Secret default/key", site.wait_finding("ManifestObjectsKept")["what"])

        (self.folder / "key.yaml").write_text(text_of(core("Secret", "key", stringData={"k": "new"})))
        jobs.unlink()
        self.settle("third")
        self.assertEqual(base64.b64decode(site.api.get(SECRET)["data"]["k"]), b"real")
        site.mk_kubectl("delete", "secret", "key")
        jobs.write_text(text_of(job("seed")))
        self.settle("returned")
        self.assertEqual(base64.b64decode(site.api.get(SECRET)["data"]["k"]), b"new")
        self.assertFalse(exists(site, JOBS + "seed"))
        chart = {"apiVersion": "helm.cattle.io/v1", "kind": "HelmChart", "metadata": {"name": "a"},
                 "spec": {"chartContent": "AAAA"}}
        jobs.write_text(text_of(chart, job("seed", "again")))
        self.assertIn("NOT healthy: HelmChart default/a and 1 more", self.settle("fourth"))
        self.assertNotIn("finalizers", site.api.get(JOBS + "seed")["metadata"])

    def test_the_records_of_the_previous_release_count(self) -> None:
        site, text = self.site, text_of(config("edited", "file"), job("seed"))
        site.start()
        site.api.expect(201, "POST", MAPS.rstrip("/"), config("edited", "live"))
        site.api.expect(201, "POST", MAPS.rstrip("/"), config("hidden"))
        records = {"a.yaml": {"sum": hashlib.sha256(text.encode()).hexdigest(),
                              "objects": ["batch/v1 Job default/seed", "v1 ConfigMap default/edited"]},
                   ".old_2fb.yaml": {"sum": "0" * 64, "objects": ["v1 ConfigMap default/hidden"]}}
        site.api.expect(201, "POST", "/api/v1/namespaces/kube-system/configmaps",
                        core("ConfigMap", "mk-manifests", data={key: json.dumps(each) for key, each in records.items()}))
        site.stop()
        (self.folder / "a.yaml").write_text(text)
        site.start()
        for mark in ("first", "second"):
            self.settle(mark)
            self.assertFalse(exists(site, JOBS + "seed"))
            self.assertEqual(site.api.get(MAPS + "edited")["data"]["value"], "live")
        self.assertIn("hidden directories", site.wait_finding("ManifestObjectsKept", ".old/b.yaml")["what"])
        self.assertTrue(exists(site, MAPS + "hidden"))


class SourceHistory(unittest.TestCase):
    def start(self, name: str, agent: bool = False) -> tuple[Cluster, GitHost]:
        git, site = GitHost(fixture.lab), Cluster(fixture.lab, name, agent=agent)
        self.addCleanup(git.close)
        self.addCleanup(site.host.end)
        return prepare_site(site, git, "PASSWORD=old\n"), git

    def test_a_job_runs_once_for_its_text(self) -> None:
        site, git = self.start("jobs", agent=True)
        site.start().import_images(site.host, site.data)
        seed = job("seed", "$(mk.site.PASSWORD)", ttlSecondsAfterFinished=0)

        def run(*objects: Any) -> tuple[str, str]:
            revision = git.publish({"a.yaml": [config("a", "$(mk.site.PASSWORD)"), *objects]})
            wait_standing(site, revision)
            site.mk_kubectl("wait", "job/migrate", "--for=condition=Complete")
            return revision, site.api.get(JOBS + "migrate")["metadata"]["uid"]

        first, first_run = run(seed, job("migrate", "1"), job("other"))
        site.clock.hurry(lambda: not exists(site, JOBS + "seed"), 30, "the end of the Job")
        run(seed | {"metadata": {"name": "seed", "labels": {"version": "2"}}}, job("migrate", "1"))
        self.assertEqual(site.mk_kubectl("get", "events", "-o=name", "--field-selector",
                                         "involvedObject.name=seed,reason=SuccessfulCreate").stdout.count("\n"), 1)
        _, second_run = run(job("migrate", "2"))
        self.assertNotEqual(first_run, second_run)
        pathlib.Path(site.host.folder, "site.env").write_text("PASSWORD=new\n")
        shell(site, "mk source hold " + first)
        seen = wait_standing(site, first, "not run again")
        self.assertRegex(seen["notes"][-1], "default/seed.*default/migrate.*default/other")
        self.assertEqual([each["metadata"]["uid"] for each in site.api.get(JOBS.rstrip("/"))["items"]], [second_run])

    def test_a_job_that_has_not_succeeded_is_neither_lost_nor_healthy(self) -> None:
        site, git = self.start("outcomes", agent=True)
        site.start().import_images(site.host, site.data)

        def words() -> list[str]:
            return [each["spec"]["containers"][0]["command"][-1] for each in site.pods("default")]

        old = git.publish({"a.yaml": [script_job("service", "serve # 1")]})
        wait_standing(site, old)
        stuck = job("migrate")
        stuck["spec"]["template"]["spec"]["containers"][0]["envFrom"] = [{"secretRef": {"name": "key"}}]
        new = git.publish({"a.yaml": [script_job("service", "serve # 2"), stuck]})
        wait_standing(site, new, healthy=False)
        self.assertNotIn("serve # 1", words())
        shell(site, "mk source hold " + old)
        wait_standing(site, old, "held at")
        site.clock.hurry(lambda: words() == ["serve # 1"], 30, "the earlier service alone")
        site.mk_kubectl("create", "secret", "generic", "key")
        shell(site, "mk source release")
        wait_standing(site, new)
        site.mk_kubectl("wait", "job/migrate", "--for=condition=Complete")

        failing = script_job("migrate", "exit 1", ttlSecondsAfterFinished=0)
        revision = git.publish({"a.yaml": [failing]})
        wait_standing(site, revision, healthy=False)
        site.mk_kubectl("wait", "job/migrate", "--for=condition=Failed")
        site.mk_kubectl("delete", "job", "migrate")
        shell(site, "mk source hold " + old)
        wait_standing(site, old, "held at")
        shell(site, "mk source release")
        self.assertEqual(wait_standing(site, revision, healthy=False)["unready"], ["Job default/migrate"])
        failing["metadata"]["labels"] = {"attempt": "2"}
        wait_standing(site, git.publish({"a.yaml": [failing]}), healthy=False)
        self.assertTrue(exists(site, JOBS + "migrate"))

    def test_a_renamed_job_starts_after_its_predecessor_has_ended(self) -> None:
        site, git = self.start("renamed", agent=True)
        site.start().import_images(site.host, site.data)
        log = pathlib.Path(site.host.folder, "runs")
        log.touch()
        for name, labels in (("one", {}), ("one", {"changed": "yes"}), ("two", {}), ("one", {})):
            made = script_job(name, f"trap 'sleep 2; echo end >> /log; exit' TERM; echo {name} >> /log; sleep 9999 & wait")
            made["metadata"]["labels"], pod = labels, made["spec"]["template"]["spec"]
            pod |= {"volumes": [{"name": "log", "hostPath": {"path": str(log)}}], "terminationGracePeriodSeconds": 3600}
            pod["containers"][0]["volumeMounts"] = [{"name": "log", "mountPath": "/log"}]
            wait_standing(site, git.publish({"a.yaml": [made]}))
            site.clock.hurry(lambda name=name: log.read_text().endswith(name + "\n"), 30, name)
        self.assertEqual(log.read_text().split(), ["one", "end", "two", "end", "one"])

    def test_a_value_that_only_the_cluster_has_survives_each_revision(self) -> None:
        site, git = self.start("values")

        def run(*objects: Any) -> dict[str, bytes]:
            wait_standing(site, git.publish({"a.yaml": [config("a"), *objects]}))
            return {name: base64.b64decode(value) for name, value in site.api.get(SECRET)["data"].items()}

        site.start()
        run(core("Secret", "key", stringData={"k": "changeme", "old": "1"}))
        site.mk_kubectl("patch", "secret", "key", "-p", '{"stringData": {"k": "real"}}')
        self.assertEqual(run(core("Secret", "key", stringData={"k": "changeme", "new": "2"})), {"k": b"real", "new": b"2"})
        self.assertIn("live values", site.wait_finding("ManifestObjectsKept")["what"])
        self.assertEqual(run(core("Secret", "key", stringData={"new": "2"}))["k"], b"real")
        self.assertEqual(run(core("Secret", "key", stringData={"k": "changeme"})), {"k": b"real"})
        self.assertEqual(run(), {"k": b"real"})

    def test_a_revision_that_is_incomplete_or_cannot_be_applied_changes_nothing(self) -> None:
        site, git = self.start("refusals")

        def service(name: str) -> Any:
            return core("Service", name, spec={"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]})

        def shelf(size: Any) -> Any:
            return {"apiVersion": "shop.example/v1", "kind": "Shelf", "metadata": {"name": "a"}, "size": size}

        schema = {"type": "object", "properties": {"size": {"type": "integer"}}}
        definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                      "metadata": {"name": "shelves.shop.example"},
                      "spec": {"group": "shop.example", "scope": "Namespaced", "names": {"kind": "Shelf", "plural": "shelves"},
                               "versions": [{"name": "v1", "served": True, "storage": True,
                                             "schema": {"openAPIV3Schema": schema}}]}}
        rest = {"keep.yaml": [config("keep"), definition], "shelf.yaml": [shelf(1)], "s.yaml": [service("s")]}
        files = rest | {"app.yaml": [config("one"), config("two")]}
        untidy = git.publish({"keep.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: keep", "empty.yaml": ""})
        wait_standing(site.start(), untidy)
        first = git.publish(files)
        wait_standing(site, first)
        good = git.publish(files | {"app.yaml": [config("one"), config("two", "2") | {"immutable": True}]})
        wait_standing(site, good)
        self.assertIn("cannot take its change", shell(site, "mk source hold " + first, check=False).stderr)
        self.assertEqual(standing(site)["held"], "")
        pathlib.Path(site.data, "server/manifests/own.yaml").write_text(text_of(config("own")))
        site.clock.hurry(lambda: exists(site, MAPS + "own"), 30, "the directory's object")

        files["app.yaml"] = [config("one"), config("two", "2") | {"immutable": True}]
        cut = text_of(config("one")) + "---\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: tw"
        typo = {"apiVersion": "networking.k8s.oi/v1", "kind": "Ingress", "metadata": {"name": "a"}}
        for bad, script, note in ((rest | {"app.yaml": cut}, "", "seems cut off"),
                                  (rest | {"cut.yaml": cut}, "", "while cut.yaml"),
                                  (rest | {"empty.yaml": ""}, "", "while empty.yaml"),
                                  (rest, "ln -s ../common common; git add .", "common is a link"),
                                  (files | {"i.yaml": [typo]}, "", "no matches for kind"),
                                  (files | {"shelf.yaml": [shelf("large")]}, "", "Shelf a: "),
                                  (files | {"s.yaml": [service("t")]}, "", "delete that one with kubectl"),
                                  (files | {"own.yaml": [config("own")]}, "", "own.yaml has it too")):
            git.publish(bad, script)
            wait_standing(site, good, note)
            self.assertTrue(exists(site, MAPS + "two"), note)
        shell(site, "mk source hold " + untidy)
        wait_standing(site, untidy, "held at")
        self.assertFalse(exists(site, MAPS + "two"))

    def test_a_signed_site_does_not_go_back_and_a_restored_one_is_held(self) -> None:
        site, git = self.start("signed")
        create_key, sign = section_blocks("reference/workloads.md", "Sources")
        git.run(create_key)
        (one, old), (_, skipped), (three, new) = (
            git.commit({"a.yaml": [config("a", serial)]}, sign.replace("$(date +%s)", serial)) for serial in "123")
        git.archive = old
        site.flags += ["--source-key-file", str(git.home / "source.pub")]
        wait_standing(site.start(), one)
        shell(site, "mk source hold")
        git.archive = new
        state = "/api/v1/namespaces/kube-system/secrets/mk-source"
        site.clock.hurry(lambda: b'"serial":3' in base64.b64decode(site.api.get(state)["data"]["content"]), 30, "a poll")
        site.stop()
        git.archive = skipped
        shell(site.start(), "mk source release")
        wait_standing(site, one, "serial is lower than 3")
        git.publish({"a.yaml": [config("a")]}, sign.replace("$(git rev-parse --show-prefix)", "trial/"))
        wait_standing(site, one, "signed for the folder")

        shell(site, "mk snapshot save --name before")
        git.archive = new
        wait_standing(site, three)
        site.stop()
        [snapshot] = pathlib.Path(site.data).rglob("before*")
        shell(site, f"mk snapshot restore {snapshot}")
        wait_standing(site.start(), one, "since its restore")
        shell(site, "mk source release")
        wait_standing(site, three)

        site.stop()
        del site.flags[-2:]
        git.publish({"a.yaml": [config("a", "unsigned")]})
        wait_standing(site.start(), three, "lacks the site's source-key-file")
