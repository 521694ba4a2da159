"""mk doctor names the cause of ordinary mistakes, and its repairs make the applications work."""

import concurrent.futures
import http.server
import json
import os
import pathlib
import re
import threading
import unittest

from clock import Clock
from lab import fixture
from lab.cluster import Cluster
from lab.laboratory import Image, tools_image, tools_layer, write_tarball
from lab.wait import eventually
from mistakes import objects
from mistakes.table import MISTAKES

EXAMPLES = pathlib.Path(__file__).resolve().parents[3] / "examples"
LATER = 150  # seconds by which the clock of mk doctor is ahead, so that what waits counts as stuck


class EmptyRegistry(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(401 if "/private/" in self.path else 404)
        self.send_header("WWW-Authenticate", 'Basic realm="tests"')
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_HEAD = do_GET

    def log_message(self, *arguments):
        pass


class WithDoctor(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "clinic", flags=["--kubelet-arg", "max-pods=200"])
        self.host = self.cluster.host
        self.addCleanup(self.host.end)
        mirrors = {objects.REGISTRY: {"endpoint": ["http://" + objects.REGISTRY]}}
        pathlib.Path(self.cluster.registries).write_text(json.dumps({"mirrors": mirrors}))
        self.cluster.with_redis().start().with_node()
        self.later = Clock(self.host.folder, LATER)

    def findings(self):
        """By namespace, or by the name of an object that has none."""
        done = self.host.run(fixture.lab.mk, "doctor", "--kubeconfig", self.cluster.kubeconfig, "-o", "json", check=False,
                             environment=self.later.environment())
        out = {}
        for each in json.loads(done.stdout)["items"]:
            subject = each.get("object", {})
            out.setdefault(subject.get("namespace") or subject.get("name", ""), []).append(each)
        return out

    def create(self, namespace, item):
        version, kind = item["apiVersion"], item["kind"].lower()
        plural = kind + "es" if kind.endswith("s") else re.sub("cy$", "cie", kind) + "s"
        is_global = kind.endswith(("volume", "class", "configuration", "definition"))
        scope = "" if is_global else f"/namespaces/{item['metadata'].get('namespace', namespace)}"
        self.cluster.client().create(f"/{'api' if version == 'v1' else 'apis'}/{version}{scope}/{plural}", item)


class Mistakes(WithDoctor):
    def setUp(self):
        super().setUp()
        address, port = objects.REGISTRY.split(":")
        registry = http.server.ThreadingHTTPServer((address, int(port)), EmptyRegistry)
        threading.Thread(target=registry.serve_forever, daemon=True).start()
        self.addCleanup(registry.server_close)
        self.addCleanup(registry.shutdown)
        self.create("", objects.WIDGETS)
        agent = self.cluster.join("reserved", ["--node-label", "pool=reserved", "--node-taint", "pool=reserved:NoSchedule"])
        self.addCleanup(agent.host.end)
        foreign = tools_layer()
        foreign.text("/shop", "\x7fELF of another processor", 0o755)
        tarball = self.host.folder + "/more.tar"
        write_tarball(tarball, [tools_image(objects.IMPORTED), Image(objects.FOREIGN, [foreign], {}, "riscv64")])
        self.run_advice(f"mk images import {tarball}")
        disk = objects.FULL_DISK
        self.host.run("sh", "-c", f"mkdir {disk} && mount -t tmpfs -o size=1m full {disk} && fallocate -l 1M {disk}/orders")

    def run_advice(self, command):
        """The shell has no default cluster, so the command must name the examined one."""
        environment = dict(os.environ, KUBECONFIG="/nonexistent", MK_DATA_DIR=self.cluster.data, HOME=self.host.folder,
                           KUBE_EDITOR="true")
        self.host.run("sh", "-c", f'mk() {{ {fixture.lab.mk} "$@"; }}; {command}', environment=environment)

    def make(self, mistake):
        self.cluster.client().create("/api/v1/namespaces", {"metadata": {"name": mistake.name}})
        for step in [*mistake.objects, *mistake.then]:
            if isinstance(step, str):
                self.cluster.mk_kubectl("-n", mistake.name, *step.split(), *["--timeout=3m"] * step.startswith("wait"))
            else:
                self.create(mistake.name, step)

    def wait_for_each(self, mistakes, check, seconds):
        """Calls check(mistake, its findings) until it has passed once for each mistake."""
        failures = {each.name: "" for each in mistakes}

        def all_passed():
            found = self.findings()
            for mistake in [each for each in mistakes if each.name in failures]:
                try:
                    check(mistake, found.get(mistake.name, []))
                    del failures[mistake.name]
                except (AssertionError, RuntimeError) as error:
                    failures[mistake.name] = str(error)
            return not failures

        try:
            eventually(all_passed, seconds)
        except AssertionError as error:
            self.fail("\n".join([str(error), *(f"{name}: {why}" for name, why in failures.items())]))

    def follow_finding(self, mistake, found):
        said = [(each["about"], each["what"], each["cure"]) for each in found]
        assert len(found) == 1 and re.search(mistake.cause, found[0]["what"]), said
        allowed = {"repairs"} if mistake.repair else set()
        allowed |= {"decision"} if mistake.decision else set()
        offered = {"repairs", "decision"} & set(found[0])
        assert offered <= allowed and bool(offered) == bool(allowed) and "hunter2" not in str(found), said
        affected = {each["object"]["kind"] for each in found[0].get("consequences", [])}
        assert affected >= set(mistake.affects), affected
        self.run_advice(found[0]["cure"])

    def check_works(self, mistake, found):
        assert not found, [each["what"] for each in found]
        for item in [each for each in (*mistake.objects, *mistake.then) if isinstance(each, dict)]:
            if item["apiVersion"] == "apps/v1":
                self.cluster.mk_kubectl("-n", mistake.name, "rollout", "status", item["kind"] + "/web", "--timeout=2s")
            elif item["kind"] == "Service":
                address = self.cluster.api.get(f"/api/v1/namespaces/{mistake.name}/services/web")["spec"]["clusterIP"]
                self.check_answers(address, "web")
            elif item["kind"] == "Ingress":
                self.check_answers(self.host.address, mistake.name + ".example")

    def check_answers(self, address, name):
        answer = self.host.run("curl", "-sf", "-m5", "--noproxy", "*", "-HHost:" + name, address + "/passwd")
        self.assertIn("root:", answer.stdout)

    def test_each_has_one_finding_with_its_cause_and_each_repair_works(self):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(self.make, MISTAKES))
        self.wait_for_each(MISTAKES, self.follow_finding, 120)
        self.wait_for_each([each for each in MISTAKES if each.repair or each.decision], self.check_works, 120)
        eventually(lambda: self.assertLessEqual(set(self.findings()), {each.name for each in MISTAKES}) or True, 60,
                   "no finding that belongs to no mistake")


class NoMistakes(WithDoctor):
    def test_the_guestbook_finished_jobs_and_a_rollout_give_no_finding(self):
        self.cluster.mk_kubectl("apply", "-f", str(EXAMPLES / "guestbook"))
        space = self.cluster.namespace()
        unused_port = objects.service(ports=[{"name": "http", "port": 8080}, {"name": "metrics", "port": 9090}])
        for item in (objects.job("true"), objects.claim(), objects.web(), unused_port):
            self.create(space, item)
        self.cluster.mk_kubectl("wait", "--for=condition=Available", "deployment", "--all", "-A", "--timeout=3m")
        self.cluster.mk_kubectl("wait", "--for=condition=Complete", "job", "--all", "-A", "--timeout=3m")
        eventually(lambda: self.assertEqual(self.findings(), {}) or True)

        slow = objects.web(readinessProbe=objects.probe(initialDelaySeconds=3600))
        self.cluster.api.replace(f"/apis/apps/v1/namespaces/{space}/deployments/web", slow)
        eventually(lambda: [each["status"]["phase"] for each in self.cluster.pods(space, "app=web")] == ["Running"] * 2)
        self.assertEqual(self.findings(), {})
