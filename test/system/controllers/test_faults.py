"""A bug that one object triggers costs that object, and quarantine and safe mode cover the bugs that end the process.

The faults are injected with MK_FAILPOINTS, which only development builds read.
"""

import http.client
import json
import os
import re
import signal
import unittest

from lab import fixture
from lab.cluster import Cluster, is_ready
from lab.host import run
from lab.wait import eventually

GUESTBOOK = os.path.join(os.path.dirname(__file__), "..", "..", "..", "examples", "guestbook")
CORE, APPS = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"
CONTAINED = "an internal error was contained"


class Faulty(Cluster):
    failpoints = ()
    cgroup = None

    def environment(self):
        return dict(super().environment() or os.environ, MK_FAILPOINTS=",".join(self.failpoints))

    def server_words(self):
        enter = ["sh", "-c", 'echo 0 > "$0/cgroup.procs" && exec "$@"', self.cgroup] if self.cgroup else []
        return enter + super().server_words()

    def limit_memory(self, mebibytes):
        if os.path.exists("/sys/fs/cgroup/cgroup.controllers"):
            self.cgroup, limits = f"/sys/fs/cgroup{self.host.cgroup}/server", ("memory.max", "memory.swap.max")
            os.makedirs(self.cgroup, exist_ok=True)
            self.host.run("sh", "-c", f"echo +memory > {self.cgroup}/../cgroup.subtree_control")
        else:
            self.cgroup = f"/sys/fs/cgroup/memory{self.host.cgroup}/server"
            limits = ("memory.limit_in_bytes", "memory.memsw.limit_in_bytes")
            os.makedirs(self.cgroup, exist_ok=True)
        for name in limits:
            if os.path.exists(f"{self.cgroup}/{name}"):
                self.host.run("sh", "-c", f"echo {mebibytes << 20} > {self.cgroup}/{name}")

    def log_text(self):
        with open(self.log, encoding="utf-8", errors="replace") as opened:
            return opened.read()

    def findings(self, reason):
        done = self.host.run(self.mk, "doctor", "--data-dir", self.data, "--config", "/nonexistent", "-o", "json", check=False)
        return [each["what"] for each in json.loads(done.stdout)["items"] if each["reason"] == reason]


class WithGuestbook(unittest.TestCase):
    FAILPOINTS = ()

    @classmethod
    def setUpClass(cls):
        cls.cluster = Faulty(fixture.lab, "faulty").with_clock().with_redis()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.failpoints = cls.FAILPOINTS
        cls.cluster.start().with_node()
        eventually(lambda: cls.cluster.api.get(CORE + "/serviceaccounts/default"))
        cls.cluster.mk_kubectl("apply", "-f", GUESTBOOK)
        eventually(lambda: sum(map(is_ready, cls.cluster.pods("default", "app=guestbook"))) == 4, 60, "the guestbook's pods")
        eventually(cls.guestbook_answers, 30)

    @classmethod
    def guestbook_answers(cls):
        connection = http.client.HTTPConnection(cls.cluster.host.address, 30080, timeout=10)
        try:
            connection.request("GET", "/cgi-bin/entries")
            return connection.getresponse().status == 200
        finally:
            connection.close()

    def containers(self):
        return {each["status"]["containerStatuses"][0]["containerID"] for each in self.cluster.pods("default", "app=guestbook")}


class Containment(WithGuestbook):
    FAILPOINTS = ("throw:request:/bad-request", "throw:deployment-controller:bad-key", "throw:scheduler:bad-placement",
                  "throw:kubelet:Pod default/bad-pod", "throw:kubelet:probe of Pod default/bad-probe",
                  "throw:informer:services default/bad-change", "throw:storage:default/bad-view", "throw:manifests:bad-file")

    def expect_fault(self, component, name):
        """The fault is logged, counted and shown, and the rest of the cluster works."""
        eventually(lambda: re.search(f'{CONTAINED} component="{component}" object="[^"]*{name}', self.cluster.log_text()))
        self.assertIn(f'mk_contained_faults_total{{component="{component}"}}', self.cluster.api.request("GET", "/metrics").text)
        self.assertTrue(any(name in each for each in self.cluster.findings("InternalError")))
        self.assertTrue(self.guestbook_answers())

    def expect_event(self, name, reason):
        path = f"{CORE}/events?fieldSelector=involvedObject.name%3D{name},reason%3D{reason}"
        eventually(lambda: any("internal error in mk" in each["message"] for each in self.cluster.api.get(path)["items"]),
                   30, f"{reason} for {name}")

    def expect_a_rollout(self, name):
        self.cluster.api.create(APPS + "/deployments", fixture.deployment(name))
        eventually(lambda: self.cluster.api.get(f"{APPS}/deployments/{name}")["status"].get("readyReplicas") == 1, 60, name)

    def test_a_request(self):
        for _ in range(3):
            answer = self.cluster.api.expect(500, "GET", CORE + "/configmaps/bad-request")
            self.assertEqual(answer.json["reason"], "InternalError")
        self.expect_fault("request", "bad-request")
        self.assertEqual(self.cluster.log_text().count("configmaps/bad-request"), 1)

    def test_a_key_of_a_controller(self):
        self.cluster.api.create(APPS + "/deployments", fixture.deployment("bad-key"))
        self.expect_event("bad-key", "InternalError")
        self.expect_fault("deployment-controller", "bad-key")
        self.expect_a_rollout("beside-key")

    def test_a_pod_in_the_scheduler(self):
        self.cluster.api.create(CORE + "/pods", fixture.pod("bad-placement"))
        self.expect_event("bad-placement", "FailedScheduling")
        self.expect_fault("scheduler", "bad-placement")
        self.expect_a_rollout("beside-placement")

    def test_a_pod_in_the_kubelet(self):
        # A pod with container statuses counts as admitted, so the fault hits its worker.
        self.cluster.api.create(CORE + "/pods", fixture.pod("bad-pod", spec={"schedulerName": "nobody"}))
        waiting = {"name": "main", "image": "a", "imageID": "", "ready": False, "restartCount": 0, "state": {"waiting": {}}}
        self.cluster.api.patch("merge", CORE + "/pods/bad-pod/status", {"status": {"containerStatuses": [waiting]}})
        self.cluster.api.create(CORE + "/pods/bad-pod/binding",
                                {"metadata": {"name": "bad-pod"}, "target": {"name": self.cluster.host.name}})
        eventually(lambda: self.cluster.pod("default", "bad-pod")["status"].get("reason") == "InternalError")
        self.expect_event("bad-pod", "InternalError")
        self.expect_fault("kubelet", "bad-pod")
        self.expect_a_rollout("beside-pod")

    def test_a_probe(self):
        self.cluster.api.create(CORE + "/pods", fixture.pod("bad-probe", readinessProbe={"exec": {"command": ["true"]}}))
        self.expect_event("bad-probe", "Unhealthy")
        self.expect_fault("kubelet", "bad-probe")

    def test_a_handler_of_an_informer(self):
        self.cluster.api.create(CORE + "/services", {"metadata": {"name": "bad-change"}, "spec": {"ports": [{"port": 80}]}})
        self.expect_fault("informer", "bad-change")

    def test_a_conversion_in_the_cache(self):
        self.cluster.api.create(CORE + "/events", {"metadata": {"name": "bad-view"}, "involvedObject": {"namespace": "default"}})
        events = "/apis/events.k8s.io/v1/namespaces/default/events"
        [shown] = [each["metadata"] for each in self.cluster.api.get(events)["items"] if each["metadata"]["name"] == "bad-view"]
        self.assertIn("mk.io/unreadable", shown["annotations"])
        self.expect_fault("storage", "bad-view")
        self.cluster.api.expect(200, "DELETE", events + "/bad-view")

    def test_a_manifest(self):
        for name in ("bad-file", "good-file"):
            with open(f"{self.cluster.data}/server/manifests/{name}.yaml", "w", encoding="ascii") as out:
                out.write(f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: default}}}}")
        self.cluster.clock.advance(15)
        self.expect_fault("manifests", "bad-file")
        os.unlink(f"{self.cluster.data}/server/manifests/bad-file.yaml")
        self.cluster.clock.advance(15)
        eventually(lambda: self.cluster.api.get(CORE + "/configmaps/good-file"))


class Crashes(WithGuestbook):
    FAILPOINTS = ("segv:deployment-controller:poison", "oom:scheduler:greedy",
                  "segv:proxy:Service team/poison", "segv:kubelet:admission of Pod default/toxic",
                  "segv:informer:deployments default/venom")

    def crash(self, path, body, exit_signal=signal.SIGSEGV, times=1):
        """Restarts the server as its service manager would."""
        cluster = self.cluster
        try:
            cluster.api.create(path, body)
        except (OSError, http.client.HTTPException):
            pass  # the crash was faster than the response
        for _ in range(times):
            self.assertEqual(cluster.server.wait(60), -exit_signal)
            self.assertTrue(self.guestbook_answers())
            cluster.begin()
        cluster.wait_started()

    def finding(self, reason):
        [finding] = self.cluster.findings(reason)
        self.assertIn(finding, self.cluster.log_text())
        return finding

    def setUp(self):
        self.before = self.containers()

    def expect_a_rollout(self, name):
        api = self.cluster.api
        api.create(APPS + "/deployments", fixture.deployment(name))
        eventually(lambda: api.get(f"{APPS}/deployments/{name}")["status"].get("readyReplicas") == 1, 60, name)

    def expect_a_full_start(self, seconds=120):
        cluster = self.cluster
        cluster.clock.advance(seconds)
        eventually(lambda: not cluster.findings("SafeMode") and not cluster.findings("Quarantine"))
        self.assertEqual(self.containers(), self.before)
        eventually(self.guestbook_answers)

    def tearDown(self):
        self.assertEqual(self.cluster.stop(), 0)  # which forgets the crashes
        self.cluster.start()

    def test_an_object_that_crashes_a_controller_is_quarantined(self):
        self.crash(APPS + "/deployments", fixture.deployment("poison"))
        self.assertIn(": deployment-controller default/poison", self.finding("Quarantine"))
        self.expect_a_rollout("beside-controller")
        self.cluster.mk_kubectl("delete", "deployment", "poison")
        # The failpoint knows only the name, which the controller's queue retries until the process ends.
        self.cluster.kill()
        self.cluster.start()
        self.assertIn(": deployment-controller default/poison", self.finding("Quarantine"))
        self.expect_a_full_start()

    def test_a_pod_that_crashes_an_agent_is_quarantined(self):
        cluster = self.cluster
        agent = cluster.join("poisoned")
        self.addCleanup(agent.host.end)
        self.addCleanup(lambda: cluster.api.delete("/api/v1/nodes/" + agent.host.name))  # tearDown replaces the client
        cluster.api.create(CORE + "/pods", fixture.pod("toxic", spec={"nodeName": agent.host.name}))
        self.assertEqual(agent.process.wait(60), -signal.SIGSEGV)
        agent.start()
        cluster.api.create(CORE + "/pods", fixture.pod("harmless", spec={"nodeName": agent.host.name}))
        eventually(lambda: is_ready(cluster.pod("default", "harmless")), 60)
        self.assertIn("quarantined", cluster.pod("default", "toxic")["status"]["message"])
        self.assertIn("Quarantine", agent.host.run(cluster.mk, "doctor", "--data-dir", agent.data, check=False).stdout)

    def test_a_pod_for_whose_memory_the_scheduler_is_killed_is_quarantined(self):
        self.cluster.stop()
        self.cluster.limit_memory(400)
        self.cluster.start()
        self.crash(CORE + "/pods", fixture.pod("greedy"), signal.SIGKILL)
        self.assertIn(": scheduler Pod default/greedy", self.finding("Quarantine"))
        self.expect_a_rollout("beside-scheduler")
        self.cluster.mk_kubectl("delete", "pod", "greedy")
        self.expect_a_rollout("after-its-deletion")  # so the scheduler has seen the deletion
        self.expect_a_full_start()

    def test_a_second_crash_quarantines_the_namespace_and_its_objects_return_afterwards(self):
        cluster, services = self.cluster, "/api/v1/namespaces/team/services"
        cluster.api.create("/api/v1/namespaces", {"metadata": {"name": "team"}})
        good = cluster.api.create(services, {"metadata": {"name": "good"}, "spec": {"ports": [{"port": 80}]}})
        address = good["spec"]["clusterIP"]
        for name in ("poison-1", "poison-2"):
            self.crash(services, {"metadata": {"name": name}, "spec": {"ports": [{"port": 80}]}})
        self.assertIn(": proxy Service team/*", self.finding("Quarantine"))
        has_rules = lambda: address in cluster.host.run("sh", "-c", "nft list ruleset; iptables-save").stdout  # noqa: E731
        eventually(lambda: not has_rules())
        self.expect_a_rollout("beside-proxy")
        cluster.mk_kubectl("-n", "team", "delete", "service", "poison-1", "poison-2")
        eventually(lambda: cluster.api.request("GET", services + "/poison-2").status == 404)
        self.expect_a_rollout("after-deletion")
        self.expect_a_full_start(240)
        cluster.clock.hurry(has_rules)

    def test_crashes_that_no_quarantine_prevents_pause_the_controllers(self):
        self.crash(APPS + "/deployments", fixture.deployment("venom"), times=3)
        self.assertIn(": controllers; in work at the crash: informer deployments default/venom", self.finding("SafeMode"))
        self.cluster.mk_kubectl("delete", "deployment", "venom")
        self.expect_a_full_start()
        self.expect_a_rollout("after-safe-mode")


class Bystander(unittest.TestCase):
    def test_a_probe_that_waits_while_the_server_is_killed_is_not_quarantined(self):
        cluster = Faulty(fixture.lab, "bystander")
        self.addCleanup(cluster.host.end)
        cluster.limit_memory(400)
        cluster.start().with_node()
        namespace = cluster.namespace()
        probe = {"exec": {"command": ["sh", "-c", "touch /tmp/probed; sleep 1000"]}, "timeoutSeconds": 1000, "periodSeconds": 1}
        cluster.api.create(f"/api/v1/namespaces/{namespace}/pods", fixture.pod("slow", readinessProbe=probe))

        def exhaust_memory():
            """Another process fills the cgroup, and the kernel chooses the server."""
            run("choom", "-n", "1000", "-p", str(cluster.server.find()))
            run("sh", "-c", 'echo 0 > "$0/cgroup.procs" && exec dd if=/dev/zero of=/dev/null bs=500M count=1', cluster.cgroup,
                check=False)

        for end, number in ((exhaust_memory, signal.SIGKILL), (lambda: cluster.server.signal(signal.SIGABRT), signal.SIGABRT)):
            eventually(lambda: cluster.exec(namespace, "slow", "rm", "/tmp/probed"), 60, "a probe that waits")
            end()
            self.assertEqual(cluster.server.wait(60), -number)
            cluster.start()
            self.assertEqual(cluster.findings("Quarantine"), [])
        cluster.server.signal(signal.SIGABRT)
        cluster.server.wait(60)
        self.assertIn("mk crashed 3 times", cluster.start().findings("SafeMode")[0])  # so each end has counted


@fixture.unprivileged
class CrashReport(unittest.TestCase):
    def test_the_stack_resolves_with_the_symbol_file(self):
        cluster = Faulty(fixture.lab, "crash", agent=False)
        self.addCleanup(cluster.host.end)
        cluster.start().server.signal(signal.SIGABRT)
        self.assertEqual(cluster.server.wait(), -signal.SIGABRT)
        symbols = os.environ.get("MK_SYMBOLS", cluster.mk)
        build_id = re.search(r"Build ID: (\w+)", run("readelf", "-n", symbols).stdout)[1]
        self.assertIn(f"build id {build_id}\n", cluster.log_text())
        stack = re.search(r"^mk: stack:(.*)", cluster.log_text(), re.M)[1].split()
        frames = run("addr2line", "-fCe", symbols, *stack).stdout
        self.assertIn("report_crash", frames)
        # The signal may arrive inside a library. In a release, those have no unwind tables, so the stack ends there.
        if "MK_SYMBOLS" not in os.environ or "mk::" in frames.splitlines()[-2]:
            self.assertIn("mk::rt::Loop::run", frames)


class WithoutTemporaryDirectory(fixture.OnSharedCluster):
    def test_kubectl_diff_names_the_cause(self):
        script = 'mount -t tmpfs -o ro none /tmp && exec /proc/self/fd/3 kubectl --kubeconfig /proc/self/fd/4 diff -f -'
        words = ["unshare", "--mount", "sh", "-c", 'exec 3< "$0" 4< "$1" && ' + script, self.cluster.mk, self.cluster.kubeconfig]
        done = self.cluster.run_tool(words, stdin="{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}", check=False)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("cannot create a directory in /tmp: Read-only file system", done.stderr)
