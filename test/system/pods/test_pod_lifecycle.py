"""How pods live and end: the order of containers, hooks, probes, deadlines, rules, messages."""

import os
import sys
import unittest

from lab.cluster import is_ready, must_be_ready
from lab.fixture import PodsOnSharedCluster, container, pod
from lab.laboratory import TOOLS
from lab.wait import eventually

try:
    import grpc
except ImportError:
    grpc = None

HEALTH = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins", "health.py")


def until_term(name):
    """Tells when it begins and when it is told to end."""
    return ["/bin/sh", "-c", f"trap 'echo {name} ends >> /diary/book; exit 0' TERM; echo {name} begins >> /diary/book; "
                             "while true; do sleep 0.1; done"]


class Diary(PodsOnSharedCluster):
    """A folder of the node in which containers write down what happens, also after their pod has gone."""

    def setUp(self):
        super().setUp()
        self.folder = os.path.join(self.cluster.host.folder, "diary-" + self.namespace)
        os.makedirs(self.folder)
        self.volume = {"name": "diary", "hostPath": {"path": self.folder}}
        self.mount = {"volumeMounts": [{"name": "diary", "mountPath": "/diary"}]}

    def book(self):
        try:
            with open(os.path.join(self.folder, "book"), encoding="utf-8") as opened:
                return opened.read().splitlines()
        except FileNotFoundError:
            return []

    def body(self, name, command=None, spec=None, **more):
        return pod(name, command, spec={"volumes": [self.volume], **(spec or {})}, **self.mount, **more)


class Order(Diary):
    def test_sidecars_are_there_before_the_others_and_after_them(self):
        sidecars = [{**container(until_term(name)), "name": name, "restartPolicy": "Always", **self.mount,
                     "startupProbe": {"exec": {"command": ["grep", "-q", name, "/diary/book"]}, "periodSeconds": 1,
                                      "timeoutSeconds": 5, "failureThreshold": 30}}
                    for name in ("one", "two")]
        once = {**container(["/bin/sh", "-c", "echo init >> /diary/book"]), "name": "init", **self.mount}
        self.start(self.body("p", until_term("main"), {"initContainers": [sidecars[0], once, sidecars[1]]}))
        self.remove("p")
        self.assertEqual(self.book(), ["one begins", "init", "two begins", "main begins",
                                       "main ends", "two ends", "one ends"])

    def test_hooks_run_after_the_start_and_before_the_signal(self):
        say = lambda text: {"exec": {"command": ["/bin/sh", "-c", f"echo {text} >> /diary/book"]}}  # noqa: E731
        self.start(self.body("p", until_term("main"), lifecycle={"postStart": say("started"), "preStop": say("stops")}))
        self.remove("p")
        self.assertEqual(sorted(self.book()[:2]), ["main begins", "started"])
        self.assertEqual(self.book()[2:], ["stops", "main ends"])

    def test_a_sleeping_hook_holds_the_signal_back(self):
        self.start(self.body("p", until_term("main"), lifecycle={"preStop": {"sleep": {"seconds": 2}}}))
        self.api.delete(self.core + "/pods/p")
        eventually(lambda: "Killing" in self.events("p"), 10, "the stop")
        self.assertEqual(self.book(), ["main begins"])
        eventually(lambda: self.book() == ["main begins", "main ends"], 10, "the signal")

    def test_a_container_whose_start_hook_fails_starts_again(self):
        hook = {"exec": {"command": ["/bin/sh", "-c", "test -e /diary/second || { touch /diary/second; exit 3; }"]}}
        made = self.start(self.body("p", until_term("main"), lifecycle={"postStart": hook}))
        self.assertEqual(made["status"]["containerStatuses"][0]["restartCount"], 1)
        self.assertIn("FailedPostStartHook", self.events("p"))

    def test_a_rule_starts_a_container_again_that_its_policy_would_not(self):
        rule = {"restartPolicy": "Never", "restartPolicyRules": [
            {"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}]}
        count = "echo ran >> /diary/book; test $(wc -l < /diary/book) -ge 2 && exit 7; exit 42"
        ended = self.finish(self.body("p", ["/bin/sh", "-c", count], {"restartPolicy": "Never"}, **rule))
        self.assertEqual(ended["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"], 7)
        self.assertEqual(self.book(), ["ran", "ran"])

    def test_a_rule_starts_the_whole_pod_again_where_it_is(self):
        rule = {"restartPolicy": "Never", "restartPolicyRules": [
            {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [42]}}]}
        once = {**container(["/bin/sh", "-c", "echo init >> /diary/book"]), "name": "init", **self.mount}
        other = {**container(until_term("other")), "name": "other", **self.mount}
        wait = "until test -e /diary/go; do sleep 0.1; done; rm /diary/go; exit 42"
        body = self.body("p", ["/bin/sh", "-c", wait], {"restartPolicy": "Never", "initContainers": [once]}, **rule)
        body["spec"]["containers"].append(other)
        before = self.start(body)["status"]
        open(os.path.join(self.folder, "go"), "w", encoding="ascii").close()
        eventually(lambda: self.book() == ["init", "other begins", "other ends", "init", "other begins"], 40, "the second round")
        eventually(lambda: must_be_ready(self.read("p")), 20, "the pod ready again")
        after = self.read("p")["status"]
        self.assertEqual(after["podIP"], before["podIP"])
        self.assertEqual([each["restartCount"] for each in after["containerStatuses"]], [1, 1])


class Ends(PodsOnSharedCluster):
    def test_messages_come_from_a_file_or_from_the_log(self):
        body = pod("p", ["/bin/sh", "-c", "echo from the file > /tmp/last"], spec={"restartPolicy": "Never"},
                   terminationMessagePath="/tmp/last")
        body["spec"]["containers"].append({**container(["/bin/sh", "-c", "echo from the log; exit 3"]), "name": "fails",
                                           "terminationMessagePolicy": "FallbackToLogsOnError"})
        ended = {each["name"]: each["state"]["terminated"] for each in self.finish(body)["status"]["containerStatuses"]}
        self.assertEqual(ended["main"]["message"], "from the file\n")
        self.assertEqual((ended["fails"]["message"], ended["fails"]["exitCode"], ended["fails"]["reason"]),
                         ("from the log\n", 3, "Error"))

    def test_a_program_that_the_image_lacks_ends_its_pod(self):
        ended = self.finish(pod("p", ["/bin/nope"], spec={"restartPolicy": "Never"}))["status"]["containerStatuses"][0]["state"]
        self.assertEqual((ended["terminated"]["reason"], ended["terminated"]["exitCode"]), ("StartError", 128))
        self.assertIn("/bin/nope", ended["terminated"]["message"])

    def test_a_pod_deleted_before_it_ran_has_failed(self):
        body = pod("p", volumeMounts=[{"name": "v", "mountPath": "/v"}],
                   spec={"volumes": [{"name": "v", "configMap": {"name": "missing"}}]})
        body["metadata"]["finalizers"] = ["example.com/look"]
        self.create(body)
        eventually(lambda: "FailedMount" in self.events("p"), 30, "the pod at its node")
        self.api.delete(self.core + "/pods/p")
        eventually(lambda: self.read("p")["status"]["phase"] == "Failed", 30, "the end")
        ended = self.read("p")["status"]["containerStatuses"][0]["state"]["terminated"]
        self.assertEqual((ended["exitCode"], ended["reason"]), (137, "ContainerStatusUnknown"))
        self.api.patch("merge", self.core + "/pods/p", {"metadata": {"finalizers": None}})
        eventually(lambda: self.api.request("GET", self.core + "/pods/p").status == 404, 20, "the pod gone")

    def test_a_pod_past_its_deadline_fails(self):
        ended = self.finish(pod("p", spec={"activeDeadlineSeconds": 2}))
        self.assertEqual((ended["status"]["phase"], ended["status"]["reason"]), ("Failed", "DeadlineExceeded"))

    def test_who_ignores_the_signal_is_killed_after_the_grace(self):
        self.start(pod("p", ["/bin/sh", "-c", "trap '' TERM; while true; do sleep 0.1; done"],
                       spec={"terminationGracePeriodSeconds": 2, "restartPolicy": "Never"}))
        events = self.api.watch(self.core + "/pods", fieldSelector="metadata.name=p")
        self.api.delete(self.core + "/pods/p")
        codes = {state["terminated"]["exitCode"] for event in until_deleted(events)
                 for each in event["object"]["status"]["containerStatuses"]
                 for state in [each["state"]] if "terminated" in state}
        self.assertEqual(codes, {137})


def until_deleted(events):
    for event in events:
        yield event
        if event["type"] == "DELETED":
            return


class Probes(PodsOnSharedCluster):
    def test_a_startup_probe_holds_the_others_back(self):
        look = {"exec": {"command": ["test", "-e", "/tmp/up"]}, "periodSeconds": 1, "timeoutSeconds": 10}
        probes = {"startupProbe": {**look, "failureThreshold": 60}, "livenessProbe": {**look, "failureThreshold": 1}}
        self.create(pod("p", ["/bin/sh", "-c", "sleep 4; touch /tmp/up; exec /bin/serve"], **probes))
        eventually(lambda: must_be_ready(self.read("p")), 30, "the pod ready")
        status = self.read("p")["status"]["containerStatuses"][0]
        self.assertEqual((status["restartCount"], status["started"]), (0, True))

    def test_http_and_tcp_probes_follow_the_program(self):
        serve = "mkdir -p /tmp/www; touch /tmp/www/well; exec httpd -f -p 80 -h /tmp/www"
        look = {"httpGet": {"port": 80, "path": "/well"}, "periodSeconds": 1, "timeoutSeconds": 10}
        made = self.start(pod("p", ["/bin/sh", "-c", serve], readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 1},
                              startupProbe={**look, "failureThreshold": 60}, livenessProbe={**look, "failureThreshold": 2}))
        self.assertEqual(made["status"]["containerStatuses"][0]["restartCount"], 0)
        self.shell("p", "rm /tmp/www/well")
        again = lambda: self.read("p")["status"]["containerStatuses"][0]["restartCount"] == 1  # noqa: E731
        eventually(again, 30, "the restart")
        self.assertIn("HTTP probe failed with statuscode: 404", self.events("p")["Unhealthy"])

    def test_a_http_probe_follows_redirects_to_the_same_host_alone(self):
        script = "#!/bin/sh\nprintf 'Status: 302 Found\\r\\nLocation: {}\\r\\n\\r\\nmoved'\n"
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "scripts"}, "data": {
            "here": script.format("/well"), "away": script.format("http://192.0.2.1/")}})
        get = lambda path: {"httpGet": {"port": 80, "path": "/cgi-bin/" + path}, "initialDelaySeconds": 1,  # noqa: E731
                            "periodSeconds": 1, "timeoutSeconds": 10}
        self.start(pod("p", ["/bin/sh", "-c", "touch /www/well; exec httpd -f -p 80 -h /www"],
                       readinessProbe=get("here"), livenessProbe=get("away"),
                       volumeMounts=[{"name": "scripts", "mountPath": "/www/cgi-bin"}],
                       spec={"volumes": [{"name": "scripts", "configMap": {"name": "scripts", "defaultMode": 0o755}}]}))
        eventually(lambda: "Probe terminated redirects, Response body: moved" in self.events("p")["ProbeWarning"], 20,
                   "the warning")
        self.shell("p", "rm /www/well")
        eventually(lambda: not is_ready(self.read("p")), 20, "the pod not ready")
        self.assertEqual(self.read("p")["status"]["containerStatuses"][0]["restartCount"], 0)

    @unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
    def test_a_grpc_probe_asks_for_health(self):
        host, well = self.cluster.host, os.path.join(self.cluster.host.folder, "well")
        server = host.start(os.path.join(host.folder, "health.log"), sys.executable, HEALTH, "5051", well)
        self.addCleanup(server.kill)
        self.create(pod("p", spec={"hostNetwork": True}, readinessProbe={"grpc": {"port": 5051}, "periodSeconds": 1}))
        eventually(lambda: "Unhealthy" in self.events("p"), 30, "a failed probe")
        self.assertFalse(is_ready(self.read("p")))
        open(well, "w", encoding="ascii").close()
        eventually(lambda: must_be_ready(self.read("p")), 20, "the pod ready")

    def test_a_readiness_gate_is_somebody_elses_word(self):
        self.create(pod("p", spec={"readinessGates": [{"conditionType": "example.com/gate"}]}))
        ready = lambda: {each["type"]: each["status"] for each in self.read("p")["status"].get("conditions", [])}  # noqa: E731
        eventually(lambda: ready().get("ContainersReady") == "True", 30, "containers ready")
        self.assertEqual(ready()["Ready"], "False")
        self.api.patch("strategic", self.core + "/pods/p/status", {"status": {"conditions": [
            {"type": "example.com/gate", "status": "True"}]}})
        eventually(lambda: ready()["Ready"] == "True", 20, "the pod ready")


class Company(PodsOnSharedCluster):
    """Whom a pod's containers see, and how they are called."""

    def test_names_and_aliases(self):
        spec = {"hostname": "anna", "subdomain": "family", "hostAliases": [{"ip": "10.1.2.3", "hostnames": ["aunt"]}]}
        self.start(pod("p", spec=spec))
        full = f"anna.family.{self.namespace}.svc.cluster.local"
        self.assertEqual(self.shell("p", "hostname; hostname -f; grep aunt /etc/hosts"), f"anna\n{full}\n10.1.2.3\taunt")

    def test_shared_and_separate_processes(self):
        for shared in (True, False):
            name = f"shared-{shared}".lower()
            body = pod(name, spec={"shareProcessNamespace": shared})
            body["spec"]["containers"].append({**container(["sleep", "4711"]), "name": "other"})
            self.start(body)
            self.assertEqual("sleep 4711" in self.shell(name, "ps"), shared)

    def test_the_nodes_network_processes_and_ipc(self):
        made = self.start(pod("p", spec={"hostNetwork": True, "hostPID": True, "hostIPC": True}))
        self.assertEqual(made["status"]["podIP"], self.cluster.host.address)
        self.assertIn("host_init.py", self.shell("p", "ps"))
        own = self.cluster.host.run("readlink", "/proc/self/ns/ipc", "/proc/self/ns/net").stdout.split()
        self.assertEqual(self.shell("p", "for each in ipc net; do readlink /proc/self/ns/$each; done").split(), own)

    def test_a_debug_container_joins_a_running_one(self):
        self.start(pod("p"))
        debugger = {"name": "debugger", "image": TOOLS, "imagePullPolicy": "Never", "targetContainerName": "main",
                    "command": ["/bin/sh", "-c", "ps; sleep 1000"]}
        self.api.patch("strategic", self.core + "/pods/p/ephemeralcontainers", {"spec": {"ephemeralContainers": [debugger]}})
        eventually(lambda: "sleep 100000" in self.log("p", "debugger"), 20, "the target's processes")

    def test_what_a_container_knows_of_itself_and_of_others(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "words"}, "data": {"one": "first", "two": "second"}})
        self.api.create(self.core + "/secrets", {"metadata": {"name": "hidden"}, "stringData": {"key": "s3cret"}})
        field = lambda path: {"valueFrom": {"fieldRef": {"fieldPath": path}}}  # noqa: E731
        env = [{"name": "NAME", **field("metadata.name")}, {"name": "COLOUR", **field("metadata.labels['colour']")},
               {"name": "IP", **field("status.podIP")}, {"name": "NODE", **field("spec.nodeName")},
               {"name": "LIMIT", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
               {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "hidden", "key": "key"}}},
               {"name": "LEFT", "valueFrom": {"fileKeyRef": {"volumeName": "desk", "path": "env", "key": "LEFT"}}},
               {"name": "BOTH", "value": "$(NAME)-$(one) $$(NAME)"}]
        left = {**container(["/bin/sh", "-c", "echo \"LEFT='by the first'\" > /desk/env"]), "name": "first",
                "volumeMounts": [{"name": "desk", "mountPath": "/desk"}]}
        made = self.start(pod("p", labels={"colour": "green"}, env=env, envFrom=[{"configMapRef": {"name": "words"}}],
                              resources={"limits": {"memory": "64Mi"}}, workingDir="/tmp/here",
                              spec={"initContainers": [left], "volumes": [{"name": "desk", "emptyDir": {}}]}))
        self.assertEqual(self.shell("p", 'echo "$NAME $COLOUR $IP $NODE $LIMIT $KEY $LEFT $BOTH $two $KUBERNETES_SERVICE_PORT"; '
                                         "readlink /proc/1/cwd").split("\n"),
                         [f"p green {made['status']['podIP']} {self.cluster.host.name} 64 s3cret by the first "
                          "p-first $(NAME) second 443", "/tmp/here"])
