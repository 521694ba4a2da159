"""`mk history`, and what `mk status` and `mk doctor` say of the past."""

import itertools
import json
import pathlib
import unittest
from typing import Any

from lab import fixture
from lab.cluster import Cluster
from lab.laboratory import TOOLS
from lab.laptop import Laptop
from lab.manual import shell
from lab.wait import eventually

HISTORY = "/mk/v1/history"
# The first run fails, and later ones serve. The message is not in the pod's spec.
FAILS_ONCE = "[ -e /state/ran ] && exec serve; touch /state/ran; printf 'ledger is %s\\033[2J\\n' corrupt; exit 3"


class Timeline(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(fixture.lab, "shop")
        self.addCleanup(self.cluster.host.end)
        self.cluster.start().with_node()
        self.record = pathlib.Path(self.cluster.data, "agent/history/record")

    def entries(self, kind: str, words: str = "") -> list[dict[str, Any]]:
        listed = json.loads(shell(self.cluster, f"mk history -o json {words}").stdout)
        return [each for each in listed["items"] if each["kind"] == kind]

    def crash(self, space: str) -> None:
        made = fixture.deployment("till", 1, ["sh", "-c", FAILS_ONCE], {"volumes": [{"name": "state", "emptyDir": {}}]},
                                  volumeMounts=[{"name": "state", "mountPath": "/state"}])
        self.cluster.api.create(f"/apis/apps/v1/namespaces/{space}/deployments", made)
        eventually(lambda: self.entries("ContainerFailed", f"{space}/till"), 30, "the crash")

    def test_a_crash_outlives_its_pod_and_only_those_who_may_read_logs_see_its_lines(self) -> None:
        cluster, laptop = self.cluster, Laptop(fixture.lab)
        self.addCleanup(laptop.host.end)
        mine, other = cluster.namespace(), cluster.namespace()
        for space in (mine, other):
            self.crash(space)
        eventually(lambda: shell(cluster, f"mk status | grep '{mine}/till .*tools.* 1 restart, '"), 40, "the restart")
        shell(cluster, f"""kubectl -n {mine} rollout status deployment till; kubectl -n {mine} set image deployment/till main=none
                           mk status | grep '{mine}/till .*tools'
                           kubectl -n {mine} scale deployment till --replicas 0
                           kubectl -n {mine} delete pods --all""")
        shown = shell(cluster, f"mk history -n {mine} deployment/till --since 1h").stdout
        self.assertRegex(shown, rf"{mine}/till: container main exited with code 3 \(image \S*tools\S*, pod till-\S+, node ")
        self.assertIn("\n    | ledger is corrupt^[[2J\n", shown)
        self.assertNotIn(other, shown)
        self.assertEqual(len(self.entries("ContainerFailed")), 2, "a pod that was told to stop has not failed")
        self.assertEqual(sorted(each["namespace"] for each in self.entries("Rollout")), sorted([mine, mine, other]))
        self.assertRegex(shell(cluster, "mk doctor", check=False).stdout, r"(?s)`mk history`.*ledger is corrupt")
        self.assertNotIn("ledger is corrupt", shell(cluster, "kubectl get events -A -o yaml; cat mk.log").stdout)
        self.assertEqual(self.record.stat().st_mode & 0o777, 0o600)

        shell(cluster, "kubectl create clusterrole lister --verb list --resource pods")
        for name, flags in (("viewer", f"view --namespace {mine}"), ("lister", "lister")):
            (laptop.home / name).write_text(shell(cluster, f"mk kubeconfig --name {name} --role {flags}").stdout)
        shown = laptop.shell("mk history --kubeconfig viewer").stdout
        self.assertIn("ledger is corrupt", shown)
        self.assertNotRegex(shown, f"{other}|mk started")
        self.assertNotIn("exited", laptop.shell(f"mk history --kubeconfig viewer --namespace {other}").stdout)
        done = laptop.shell("mk history --kubeconfig lister -o json")
        self.assertEqual(done.stdout.count("exited with code 3"), 2)
        self.assertNotRegex(done.stdout, "ledger|mk started")
        for name in ("viewer", "lister"):
            for path in ("history", "disk"):
                asked = f"mk kubectl --kubeconfig {name} get --raw /api/v1/nodes/{cluster.host.name}/proxy/{path}"
                self.assertIn("Forbidden", laptop.shell(asked, check=False).stderr)
        self.assertIn(cluster.client(cluster.credentials().nobody()).request("GET", HISTORY).status, (401, 403))
        self.assertEqual(cluster.api.request("GET", HISTORY, headers={"Impersonate-User": "stranger"}).status, 403)
        self.assertEqual(cluster.api.request("DELETE", HISTORY).status, 405)

        shell(cluster, f"kubectl delete namespace {mine}; kubectl create namespace {mine}")
        (laptop.home / "next").write_text(shell(cluster, f"mk kubeconfig --name next --role view --namespace {mine}").stdout)
        self.assertNotIn("till", laptop.shell("mk history --kubeconfig next").stdout)
        self.assertIn("ledger is corrupt", shell(cluster, f"mk history {mine}/till").stdout)

    def test_the_doctor_notes_a_pod_that_is_older_than_its_secret(self) -> None:
        cluster = self.cluster
        shell(cluster, "kubectl create secret generic till --from-literal PASSWORD=made-up")
        cluster.api.create("/apis/apps/v1/namespaces/default/deployments",
                           fixture.deployment("till", envFrom=[{"secretRef": {"name": "till"}}]))
        shell(cluster, "kubectl rollout status deployment till")
        self.assertNotIn("SecretOutdated", [each["reason"] for each in cluster.doctor()])
        numbers = itertools.count()

        def change_and_ask() -> list[dict[str, Any]]:
            """Times have whole seconds, so the first change may be too early."""
            change = {"stringData": {"PASSWORD": str(next(numbers))}}
            cluster.api.patch("merge", "/api/v1/namespaces/default/secrets/till", change)
            return [each for each in cluster.doctor() if each["reason"] == "SecretOutdated"]

        [note] = eventually(change_and_ask)
        shell(cluster, note["command"] + "\nkubectl rollout status deployment till")
        self.assertNotIn("SecretOutdated", [each["reason"] for each in cluster.doctor()])

    def test_starts_reboots_and_power_cuts_are_told_apart_even_with_a_damaged_file(self) -> None:
        cluster = self.cluster
        eventually(lambda: "Started" in self.record.read_text(), 20, "the saved start")
        written = self.record.stat().st_mtime_ns
        shell(cluster, f"kubectl run fine --image {TOOLS} --image-pull-policy Never --restart Never --command -- true\n"
                       "kubectl wait pod fine --for jsonpath={.status.phase}=Succeeded; kubectl delete pod fine")
        self.assertEqual(self.record.stat().st_mtime_ns, written, "nothing has failed")
        self.crash("default")
        eventually(lambda: "exited" in self.record.read_text(), 20, "the saved crash")
        cluster.kill()
        self.record.write_bytes(b"\0\0{\n" + self.record.read_bytes() + b'{"time":')
        cluster.start()
        eventually(lambda: self.entries("Crashed") and "Crashed" in self.record.read_text(), 30, "the start after a kill")
        cluster.host.reboot(fixture.lab)
        cluster.start()
        eventually(lambda: self.entries("PowerCut"), 30, "the power cut")
        cluster.stop()
        cluster.host.reboot(fixture.lab)
        cluster.start()
        eventually(lambda: self.entries("Rebooted") and self.entries("Stopped"), 30, "the reboot")
        self.assertEqual([each["count"] for each in self.entries("ContainerFailed")], [1])

    def test_an_agent_records_an_eviction_and_its_time_without_a_server(self) -> None:
        cluster = self.cluster
        agent = cluster.join()
        self.addCleanup(agent.host.end)
        cluster.api.create("/api/v1/namespaces/default/pods", fixture.pod(
            "hog", ["sh", "-c", "head -c 3000000 /dev/zero > /state/file; exec serve"], None,
            {"nodeName": agent.host.name, "volumes": [{"name": "state", "emptyDir": {"sizeLimit": "1Mi"}}]},
            volumeMounts=[{"name": "state", "mountPath": "/state"}]))
        [eviction] = eventually(lambda: self.entries("Evicted", "hog"), 90, "the eviction")
        self.assertEqual(eviction["node"], agent.host.name)
        cluster.stop()
        record = pathlib.Path(agent.data, "agent/history/record")
        eventually(lambda: "NoServer" in record.read_text(), 90, "the entry on the agent's disk")
        cluster.start()
        eventually(lambda: agent.host.name in [each["node"] for each in self.entries("NoServer")], 60, "the entry")
