"""Device plugins: what they offer is scheduled, given to containers, and kept over restarts of either side."""

import os
import sys
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.wait import eventually

try:
    import grpc
    from plugins.service import call
except ImportError:
    grpc = None

PLUGIN = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins", "device_plugin.py")
UNIT = "test.example.com/unit"


@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class Devices(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "units").start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.folder = os.path.join(cls.cluster.data, "agent", "device-plugins")
        cls.log = os.path.join(cls.cluster.host.folder, "plugin.log")
        cls.plugin = cls.start_plugin()

    @classmethod
    def start_plugin(cls):
        return cls.cluster.host.start(cls.log, sys.executable, PLUGIN, cls.folder, UNIT, "unit0", "unit1", "unit2")

    def setUp(self):
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.addCleanup(self.remove_pods)
        self.until_units("3", "3")

    def remove_pods(self):
        """A terminating pod would keep its units from the next test."""
        self.cluster.api.request("DELETE", self.core)
        eventually(lambda: not self.cluster.api.get(self.core + "/pods")["items"], 60, "the pods gone")

    def until_units(self, capacity, allocatable, seconds=20):
        def condition():
            status = self.cluster.api.get(f"/api/v1/nodes/{self.cluster.host.name}")["status"]
            return status["capacity"].get(UNIT) == capacity and status["allocatable"].get(UNIT) == allocatable

        eventually(condition, seconds, f"{allocatable} of {capacity} units")

    def told(self):
        with open(self.log, encoding="utf-8") as opened:
            return opened.read().splitlines()

    def create(self, name, count, **more):
        self.cluster.api.create(self.core + "/pods", pod(name, resources={"limits": {UNIT: str(count)}}, **more))

    def ready(self, name):
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 40, f"pod {name} ready")

    def shell(self, name, text):
        return self.cluster.exec(self.space, name, "sh", "-c", text, check=False).stdout.split()

    def remove(self, name):
        self.cluster.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.cluster.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, 40, f"pod {name} gone")

    def set_faults(self, *faults):
        with open(os.path.join(self.folder, "unit.faults"), "w", encoding="ascii") as out:
            out.write(" ".join(faults))

    def test_a_failed_allocation_rejects_the_pod_and_frees_its_devices(self):
        self.addCleanup(self.set_faults)
        for fault, cause in (("refuses-allocation", "the unit is on fire"), ("allocates-nothing", "returned an empty response"),
                             ("dies-in-allocation", "Allocate failed")):
            self.set_faults(fault)
            self.create(fault, 3)
            eventually(lambda name=fault: self.cluster.pod(self.space, name)["status"]["phase"] == "Failed", 20, fault)
            status = self.cluster.pod(self.space, fault)["status"]
            self.assertEqual(status["reason"], "UnexpectedAdmissionError")
            self.assertIn(cause, status["message"])
        self.until_units("3", "0")
        self.set_faults()
        type(self).plugin = self.start_plugin()
        self.until_units("3", "3")
        self.create("all", 3)
        self.ready("all")

    def test_a_container_waits_for_a_plugin_that_refuses_its_start_and_gets_only_real_devices(self):
        self.addCleanup(self.set_faults)
        self.set_faults("refuses-start", "prefers-strangers")
        self.create("p", 2)
        eventually(lambda: "the unit is on fire" in str(self.cluster.pod(self.space, "p")["status"]), 20, "the refusal")
        self.set_faults()
        self.ready("p")
        self.assertEqual(self.shell("p", "echo $UNITS"), ["unit1,unit0"])

    def test_a_wrong_registration_is_refused(self):
        for version, resource, cause in (("v1alpha", "a.example/b", "is not supported"), ("v1beta1", "cpu", "is invalid"),
                                         ("v1beta1", "kubernetes.io/b", "is invalid"),
                                         ("v1beta1", "devices.mk.io/b", "is invalid"),
                                         ("v1beta1", "a.example/b\nc", "is invalid")):
            with self.assertRaises(grpc.RpcError) as refused:
                call(os.path.join(self.folder, "kubelet.sock"), "/v1beta1.Registration/Register",
                     {1: version, 2: "b.sock", 3: resource})
            self.assertIn(cause, refused.exception.details())

    def test_a_container_gets_the_devices_the_plugin_prefers_and_all_that_belongs_to_them(self):
        self.create("p", 2)
        self.ready("p")
        self.assertEqual(self.shell("p", "echo $UNITS; ls /dev | grep unit; ls /plugin | grep kubelet.sock"),
                         ["unit2,unit1", "unit1", "unit2", "kubelet.sock"])
        self.assertEqual(self.shell("p", ": <> /dev/unit1 && echo open; mknod /tmp/f c 10 229; : <> /tmp/f && echo open"),
                         ["open", "open"])
        self.assertIn("starts unit2 unit1", self.told())
        self.cluster.api.create(self.core + "/pods", pod("other"))
        self.ready("other")  # has no unit, and cannot make one
        self.assertEqual(self.shell("other", "mknod /tmp/f c 10 229; : <> /tmp/f && echo open"), [])

    def test_what_there_is_no_more_of_waits_for_who_has_it(self):
        self.create("first", 2)
        self.ready("first")
        self.create("second", 2)
        pending = lambda: "Insufficient " + UNIT in str(self.cluster.pod(self.space, "second")["status"])  # noqa: E731
        eventually(pending, 20, "no room")
        self.remove("first")
        self.ready("second")

    def test_a_container_that_starts_again_has_the_same_devices_under_the_next_mk_too(self):
        self.create("p", 1, command=["/bin/sh", "-c", "echo $UNITS >> /dev/termination-log; exec /bin/serve"])
        self.ready("p")
        before = self.shell("p", "echo $UNITS")
        self.cluster.kill()
        self.cluster.start()
        self.until_units("3", "3")  # the plugin has registered again
        eventually(lambda: self.shell("p", "echo here") == ["here"], 20, "a program in the container")
        self.assertEqual(self.shell("p", "kill 1; sleep 5; echo never"), [])

        def again():
            status = self.cluster.pod(self.space, "p")["status"]["containerStatuses"][0]
            return status["restartCount"] == 1 and status["ready"]

        eventually(again, 40, "the container's second start")
        self.assertEqual(self.shell("p", "echo $UNITS"), before)
        self.create("more", 2)
        self.ready("more")
        self.assertNotIn(before[0], self.shell("more", "echo $UNITS")[0].split(","))

    def test_cdi_files_say_what_a_device_is(self):
        named = os.path.join(self.folder, "unit.cdi")
        with open(named, "w", encoding="ascii") as out:
            out.write("test.example.com/unit=all")
        self.addCleanup(os.unlink, named)
        self.create("p", 1)

        def complaint():
            events = self.cluster.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3Dp")["items"]
            return next((each["message"] for each in events if each["reason"] == "Failed"), "")

        self.assertIn("CDI device injection failed: unresolvable CDI devices test.example.com/unit=all",
                      eventually(complaint, 20, "the missing device"))
        edits = "{env: [FROM_CDI=yes], deviceNodes: [{path: /dev/cdi, hostPath: /dev/fuse}], " \
                "mounts: [{hostPath: /run/cdi, containerPath: /cdi, options: [ro, rbind]}], hooks: [{hookName: " \
                "createRuntime, path: /bin/sh, args: [sh, -c, cat > /run/hooked]}], additionalGids: [4711]}"
        self.cluster.host.run("sh", "-c", "mkdir -p /run/cdi && cat > /run/cdi/unit.yaml <<'END'\ncdiVersion: 0.7.0\n"
                              f"kind: test.example.com/unit\ndevices: [{{name: all, containerEdits: {edits}}}]\nEND")
        self.ready("p")
        self.assertEqual(self.shell("p", "echo $FROM_CDI; ls /cdi; : <> /dev/cdi && echo open; id -G | grep -o 4711"),
                         ["yes", "unit.yaml", "open", "4711"])
        self.assertIn('"status"', self.cluster.host.run("cat", "/run/hooked").stdout)

    def test_monitoring_agents_see_who_has_which_device(self):
        socket = os.path.join(self.cluster.data, "agent", "pod-resources", "kubelet.sock")
        self.assertEqual([os.stat(path).st_mode & 0o777 for path in (os.path.dirname(socket), socket)], [0o750, 0o600])
        self.create("p", 2)
        self.ready("p")
        ask = lambda method, fields: call(socket, "/v1.PodResourcesLister/" + method, fields)  # noqa: E731

        def devices(holder, field):
            return [(each.text(1), each.texts(2), [node.number(1) for node in each.message(3).messages(1)])
                    for each in holder.messages(field)]

        listed = {each.text(1): each for each in ask("List", {}).messages(1) if each.text(2) == self.space}
        self.assertEqual(list(listed), ["p"])
        one = ask("Get", {1: "p", 2: self.space}).message(1)
        for found in (listed["p"], one):
            main = found.message(3)
            self.assertEqual(main.text(1), "main")
            self.assertEqual(devices(main, 2), [(UNIT, ["unit2"], [1]), (UNIT, ["unit1"], [1])])
        self.assertEqual(sorted(ids[0] for _, ids, _ in devices(ask("GetAllocatableResources", {}), 1)),
                         ["unit0", "unit1", "unit2"])
        with self.assertRaises(grpc.RpcError) as refused:
            ask("Get", {1: "nobody", 2: self.space})
        self.assertEqual(refused.exception.details(), f"pod nobody in namespace {self.space} not found")

    def test_health_counts_and_a_plugin_that_went_comes_back(self):
        broken = os.path.join(self.folder, "unit.broken")
        with open(broken, "w", encoding="ascii") as out:
            out.write("unit1")
        self.until_units("3", "2")
        os.unlink(broken)
        self.until_units("3", "3")
        self.plugin.kill()
        self.until_units("3", "0")
        type(self).plugin = self.start_plugin()
        self.until_units("3", "3")

    def test_a_pod_that_comes_past_the_scheduler_fails_where_the_devices_are_taken(self):
        self.create("all", 3)
        self.ready("all")
        body = pod("late", resources={"limits": {UNIT: "1"}}, spec={"nodeName": self.cluster.host.name})
        self.cluster.api.create(self.core + "/pods", body)
        failed = lambda: self.cluster.pod(self.space, "late")["status"]["phase"] == "Failed"  # noqa: E731
        eventually(failed, 20, "the pod's end")
        status = self.cluster.pod(self.space, "late")["status"]
        self.assertEqual(status["reason"], "UnexpectedAdmissionError")
        self.assertIn(f"devices unavailable for {UNIT}. Requested: 1, Available: 0", status["message"])


@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class Reboot(unittest.TestCase):
    def test_a_pod_waits_for_its_plugin_and_gets_a_device_that_exists_now(self):
        cluster = Cluster(fixture.lab, "rebooted").start().with_node()
        self.addCleanup(cluster.host.end)
        space = cluster.namespace()
        plugin = [os.path.join(cluster.host.folder, "plugin.log"), sys.executable, PLUGIN,
                  os.path.join(cluster.data, "agent", "device-plugins"), UNIT]
        dongle = "test.example.com/dongle"  # an operator's resource, which has no plugin
        cluster.api.patch("merge", f"/api/v1/nodes/{cluster.host.name}/status", {"status": {"capacity": {dongle: "1"}}})
        cluster.host.start(*plugin, "unit0")
        for name, resource in (("unit", UNIT), ("dongle", dongle)):
            cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod(name, resources={"limits": {resource: "1"}}))

        def container(name):
            return cluster.pod(space, name)["status"]["containerStatuses"][0]

        def until_started(name, restarts):
            eventually(lambda: container(name)["ready"] and container(name)["restartCount"] == restarts, 40, f"pod {name}")

        until_started("unit", 0)
        until_started("dongle", 0)
        cluster.host.reboot(fixture.lab)
        cluster.start()
        until_started("dongle", 1)
        eventually(lambda: container("unit")["state"]["waiting"]["reason"] == "DeviceUnavailable", 20, "the wait")
        self.assertIn("waiting for the device plugin of " + UNIT, cluster.wait_finding("DeviceUnavailable")["what"])
        cluster.host.start(*plugin, "unit7")
        until_started("unit", 1)
        self.assertEqual(cluster.exec(space, "unit", "sh", "-c", "echo $UNITS").stdout, "unit7\n")
