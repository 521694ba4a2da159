"""Dynamic resources with a driver that works as vendors' do: from its ResourceSlice and a template to what a container
sees of a device, and back."""

import os
import sys
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import container, pod
from lab.wait import eventually

try:
    import grpc
    from plugins.service import call
except ImportError:
    grpc = None

PLUGINS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "plugins")
DRIVER = "gpu.example.com"
RESOURCES = "/apis/resource.k8s.io/v1"
SMALL = f"device.attributes['{DRIVER}'].model == 'small'"


@unittest.skipIf(grpc is None, "needs the package python3-grpcio, which this machine does not have")
class ResourceClaims(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "claims").with_clock().start().with_node()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.log = os.path.join(cls.cluster.host.folder, "driver.log")
        cls.folder = os.path.join(cls.cluster.data, "agent", "plugins", DRIVER)
        cls.cluster.api.create(RESOURCES + "/deviceclasses", {"metadata": {"name": DRIVER}, "spec": {
            "extendedResourceName": "example.com/gpu", "selectors": [{"cel": {"expression": f"device.driver == '{DRIVER}'"}}]}})
        cls.driver = cls.start_driver()

    @classmethod
    def start_driver(cls):
        host = cls.cluster.host
        return host.start(cls.log, sys.executable, os.path.join(PLUGINS, "dra_driver.py"),
                          os.path.join(cls.cluster.data, "agent"), DRIVER, host.name, host.address, cls.cluster.kubeconfig)

    def setUp(self):
        self.api = self.cluster.api
        self.space = self.cluster.namespace()
        self.core = f"/api/v1/namespaces/{self.space}"
        self.claims = f"{RESOURCES}/namespaces/{self.space}/resourceclaims"
        self.addCleanup(lambda: self.cluster.api.request("DELETE", self.core))
        eventually(self.slices, 20, "the driver's ResourceSlice")

    def slices(self):
        return self.cluster.api.get(RESOURCES + "/resourceslices")["items"]

    def told(self):
        with open(self.log, encoding="utf-8") as opened:
            return opened.read().splitlines()

    def template(self, name, *selectors, count=1):
        exactly = {"deviceClassName": DRIVER, "count": count,
                   "selectors": [{"cel": {"expression": each}} for each in selectors]}
        self.api.create(f"{RESOURCES}/namespaces/{self.space}/resourceclaimtemplates", {
            "metadata": {"name": name}, "spec": {"spec": {"devices": {"requests": [{"name": "card", "exactly": exactly}]}}}})

    def create(self, name, template, command=None, **spec):
        """Its first container has the device, the second has not."""
        made = pod(name, command, resources={"claims": [{"name": "gpu"}]},
                   spec={"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": template}], **spec})
        made["spec"]["containers"].append({**container(), "name": "other"})
        self.api.create(self.core + "/pods", made)

    def ready(self, name, seconds=40):
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), seconds, f"pod {name} ready")

    def shell(self, name, text, where="main"):
        return self.cluster.exec(self.space, name, "sh", "-c", text, container=where, check=False).stdout.split()

    def claim_of(self, name):
        return self.cluster.pod(self.space, name)["status"]["resourceClaimStatuses"][0]["resourceClaimName"]

    def remove(self, name):
        self.cluster.api.delete(f"{self.core}/pods/{name}")
        gone = lambda: self.cluster.api.request("GET", f"{self.core}/pods/{name}").status == 404  # noqa: E731
        eventually(gone, 60, f"pod {name} gone")

    def event(self, name, reason):
        found = self.cluster.api.get(f"{self.core}/events?fieldSelector=involvedObject.name%3D{name}")["items"]
        return next((each["message"] for each in found if each["reason"] == reason), None)

    def health(self, name):
        statuses = self.cluster.pod(self.space, name)["status"]["containerStatuses"]
        main = next(each for each in statuses if each["name"] == "main")
        return [(each["name"], device["health"], device.get("message"))
                for each in main["allocatedResourcesStatus"] for device in each["resources"]]

    def no_claims(self):
        return not self.cluster.api.get(self.claims)["items"]

    def test_a_container_has_what_its_claim_got_until_the_pod_ends(self):
        self.template("small", SMALL)
        self.create("p", "small")
        self.ready("p")
        self.assertEqual(self.shell("p", "echo $GPU_CARD; cat /gpu-0"), ["gpu-0", "gpu-0"])
        self.assertEqual(self.shell("p", "echo $GPU_CARD; cat /gpu-0", "other"), [])
        claim = self.claim_of("p")
        self.assertTrue(claim.startswith("p-gpu-"), claim)
        status = self.api.get(f"{self.claims}/{claim}")["status"]
        self.assertEqual([each["name"] for each in status["reservedFor"]], ["p"])
        socket = os.path.join(self.cluster.data, "agent", "pod-resources", "kubelet.sock")
        seen = call(socket, "/v1.PodResourcesLister/Get", {1: "p", 2: self.space}).message(1).messages(3)
        self.assertEqual([[each.text(2) for each in where.messages(5)] for where in seen], [[claim], []])
        device = seen[0].message(5).message(4)
        self.assertEqual([device.text(number) for number in (2, 3, 4)], [DRIVER, self.cluster.host.name, "gpu-0"])
        self.assertEqual(self.health("p"), [("claim:gpu", "Healthy", None)])
        with open(os.path.join(self.folder, "sick"), "w", encoding="ascii") as out:
            out.write("gpu-0")
        eventually(lambda: self.health("p") == [("claim:gpu", "Unhealthy", "too hot")], 20, "the device's health")
        os.unlink(os.path.join(self.folder, "sick"))
        self.create("late", "small")
        eventually(lambda: self.event("late", "FailedScheduling"), 20, "a pod that waits for the device")
        self.remove("p")
        self.assertIn("unprepare " + claim, self.told())
        self.ready("late")
        self.remove("late")
        eventually(self.no_claims, 20, "the end of the claims")
        self.assertEqual(self.cluster.host.run("ls", "/var/run/cdi").stdout, "")

    def test_a_pod_that_knows_nothing_of_claims_asks_for_a_resource(self):
        self.api.create(self.core + "/pods", pod("p", resources={"limits": {"example.com/gpu": "1"}}))
        self.ready("p")
        self.assertEqual(len(self.shell("p", "env | grep ^GPU_; ls / | grep ^gpu-")), 2)
        self.remove("p")
        eventually(self.no_claims, 20, "the end of the claim")

    def test_another_mk_knows_what_was_prepared(self):
        self.template("both", count=2)
        self.create("p", "both", ["/bin/sh", "-c", "echo $GPU_CARD >> /dev/termination-log; exec /bin/serve"])
        self.ready("p")
        claim = self.claim_of("p")
        before = self.told().count("registered: 1 ")
        self.cluster.kill()
        self.cluster.start()
        type(self).api = self.api = self.cluster.api
        eventually(lambda: self.told().count("registered: 1 ") > before, 20, "the driver with the new mk")
        eventually(lambda: self.shell("p", "echo here") == ["here"], 20, "a program in the container")
        self.shell("p", "kill 1; sleep 5")

        def again():
            statuses = self.cluster.pod(self.space, "p")["status"]["containerStatuses"]
            return all(each["ready"] for each in statuses) and max(each["restartCount"] for each in statuses) == 1

        eventually(again, 60, "the container's second start")
        self.assertEqual(self.shell("p", "ls / | grep gpu"), ["gpu-0", "gpu-1"])
        self.assertNotIn("unprepare " + claim, self.told())
        self.remove("p")
        self.assertEqual(self.told().count("unprepare " + claim), 1)

    def test_a_pod_waits_for_a_driver_that_refuses(self):
        self.template("any")
        refuse = os.path.join(self.folder, "refuse")
        with open(refuse, "wb"):
            pass
        self.create("p", "any")
        message = eventually(lambda: self.event("p", "FailedPrepareDynamicResources"), 40, "the refusal")
        self.assertEqual(message, "Failed to prepare dynamic resources: prepare dynamic resources: NodePrepareResources failed "
                         f"for ResourceClaim {self.claim_of('p')}: the devices are on strike")
        os.unlink(refuse)
        self.ready("p")
        self.remove("p")

    def test_a_pod_leaves_a_device_that_breaks(self):
        self.template("any")
        self.create("p", "any")
        self.ready("p")
        broken = os.path.join(self.folder, "broken")
        with open(broken, "w", encoding="ascii") as out:
            out.write("gpu-0")
        gone = lambda: self.cluster.api.request("GET", f"{self.core}/pods/p").status == 404  # noqa: E731
        eventually(gone, 40, "the pod's end")
        self.create("next", "any")
        self.ready("next")
        self.assertEqual(self.shell("next", "echo $GPU_CARD"), ["gpu-1"])
        os.unlink(broken)
        self.remove("next")

    def test_devices_of_a_driver_that_is_gone_are_offered_no_more(self):
        eventually(lambda: any(line.startswith("registered: 1") for line in self.told()), 20, "the driver's registration")
        self.driver.kill()
        self.cluster.clock.hurry(lambda: not self.slices(), 60, "the end of its ResourceSlices")
        type(self).driver = self.start_driver()
        eventually(self.slices, 20, "the driver's ResourceSlice")
        self.template("any")
        self.create("p", "any")
        self.ready("p")
        self.remove("p")
