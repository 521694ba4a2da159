"""What the kernel enforces for pods: QoS weights, reservations, exclusive CPUs, swap and OOM kills.

`test/machines/kernel.py node_resources` runs these tests with cgroup v2.
"""

import os
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import PodsOnSharedCluster, for_machines, pod
from lab.wait import eventually

V2 = os.path.exists("/sys/fs/cgroup/cgroup.controllers")
RESERVED = 256 << 20
CAP_SYS_RESOURCE = 1 << 24
CAPABILITIES = int(Path("/proc/self/status").read_text().split("CapBnd:")[1].split()[0], 16)


def limits(**amounts):
    return {"resources": {"limits": amounts}}


class NodeResources(PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        arguments = [f"system-reserved=memory={RESERVED}", "reserved-cpus=0", "cpu-manager-policy=static",
                     "memory-swap-behavior=LimitedSwap"]
        cls.cluster = Cluster(fixture.lab, "resources", flags=[f"--kubelet-arg={each}" for each in arguments])
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.start().with_node()

    def setting(self, controller, group, name):
        tree = "/sys/fs/cgroup" if V2 else f"/sys/fs/cgroup/{controller}"
        return int(Path(f"{tree}{self.cluster.host.cgroup}/{group}/{name}").read_text().split()[0])

    def assert_shares(self, group, shares):
        name, wanted = ("cpu.weight", 1 + (shares - 2) * 9999 // 262142) if V2 else ("cpu.shares", shares)
        eventually(lambda: self.setting("cpu", group, name) == wanted, 30, f"{name} of {group} at {wanted}")

    def allowed_cpus(self, name):
        return self.shell(name, "grep Cpus_allowed_list /proc/1/status").split()[-1]

    def test_classes_have_weights_and_all_pods_a_memory_limit(self):
        self.start(pod("burstable", resources={"requests": {"cpu": "500m"}}))
        self.assert_shares("kubepods/besteffort", 2)
        self.assert_shares("kubepods/burstable", 512)
        self.assert_shares("kubepods", 1024 * (os.cpu_count() - 1) or 2)
        total = int(Path("/proc/meminfo").read_text().split()[1]) * 1024
        limit = self.setting("memory", "kubepods", "memory.max" if V2 else "memory.limit_in_bytes")
        self.assertAlmostEqual(limit, total - RESERVED, delta=os.sysconf("SC_PAGE_SIZE"))
        self.remove("burstable")
        self.assert_shares("kubepods/burstable", 2)

    @for_machines(os.cpu_count() > 1, "two CPUs or more")
    def test_a_guaranteed_pod_has_its_cpus_for_itself(self):
        self.start(pod("shared"))
        everything = self.allowed_cpus("shared")
        self.start(pod("pinned", **limits(cpu=os.cpu_count() - 1, memory="32Mi")))
        own = self.allowed_cpus("pinned")
        self.assertTrue(own.startswith("1"), own)
        eventually(lambda: self.allowed_cpus("shared") == "0", 30, "the other pod on the reserved CPU")
        self.assertEqual(self.cluster.stop(), 0)
        self.cluster.start()
        self.api.close()
        self.start(pod("later"))
        self.assertEqual([self.allowed_cpus(name) for name in ("pinned", "shared", "later")], [own, "0", "0"])
        self.remove("pinned")
        eventually(lambda: self.allowed_cpus("shared") == everything, 30, "the other pod on all CPUs")
        self.remove("shared")
        self.remove("later")

    def test_a_resize_that_restarts_a_container_lowers_the_cpu_limit_of_its_pod(self):
        self.start(pod("p", resizePolicy=[{"resourceName": "cpu", "restartPolicy": "RestartContainer"}],
                       resources={"requests": {"cpu": "100m"}, "limits": {"cpu": "800m"}}))
        self.api.patch("strategic", self.core + "/pods/p/resize",
                       {"spec": {"containers": [{"name": "main", **limits(cpu="400m")}]}})
        ended = eventually(lambda: {"ResizeCompleted", "ResizeError"} & set(self.events("p")), 30, "the end of the resize")
        self.assertEqual(ended, {"ResizeCompleted"})
        group = "kubepods/burstable/pod" + self.read("p")["metadata"]["uid"]
        self.assertEqual(self.setting("cpu", group, "cpu.max" if V2 else "cpu.cfs_quota_us"), 40000)
        self.remove("p")

    @for_machines(CAPABILITIES & CAP_SYS_RESOURCE, "CAP_SYS_RESOURCE")
    def test_the_oom_killer_takes_guaranteed_pods_last(self):
        for resources, score in (({}, "1000"), (limits(cpu="500m", memory="32Mi"), "-997")):
            self.start(pod("p", **resources))
            self.assertEqual(self.shell("p", "cat /proc/1/oom_score_adj"), score)
            for program in ("mk server", "mk-supervisor"):
                process = self.cluster.host.run("pgrep", "-nf", program).stdout.strip()
                self.assertEqual(self.cluster.host.run("cat", f"/proc/{process}/oom_score_adj").stdout, "-999\n")
            self.remove("p")

    @for_machines(V2, "cgroup v2")
    def test_an_oom_kill_ends_the_whole_container(self):
        ended = self.finish(pod("greedy", ["sh", "-c", "dd if=/dev/zero of=/dev/null bs=200M count=1; sleep 1000"],
                                spec={"restartPolicy": "Never"},
                                resources={"requests": {"memory": "32Mi"}, "limits": {"memory": "32Mi"}}))
        self.assertEqual(ended["status"]["containerStatuses"][0]["state"]["terminated"]["reason"], "OOMKilled")

    @for_machines(V2, "cgroup v2")
    def test_only_burstable_containers_may_swap(self):
        sizes = {line.split(":")[0]: int(line.split()[1]) * 1024 for line in Path("/proc/meminfo").read_text().splitlines()}
        self.start(pod("plain"))
        self.start(pod("burstable", resources={"requests": {"memory": "128Mi"}}))
        self.assertEqual(self.shell("plain", "cat /sys/fs/cgroup/memory.swap.max"), "0")
        self.assertAlmostEqual(int(self.shell("burstable", "cat /sys/fs/cgroup/memory.swap.max")),
                               (128 << 20) * sizes["SwapTotal"] // sizes["MemTotal"], delta=os.sysconf("SC_PAGE_SIZE"))
        reclaim = Path(f"/sys/fs/cgroup{self.cluster.host.cgroup}/kubepods/memory.reclaim")  # since Linux 5.19
        if sizes["SwapTotal"] and reclaim.exists():
            with self.assertRaises(BlockingIOError):  # the pods have less than that
                reclaim.write_text("1G")
            self.assertEqual(self.shell("plain", "cat /sys/fs/cgroup/memory.swap.current"), "0")
            self.assertNotEqual(self.shell("burstable", "cat /sys/fs/cgroup/memory.swap.current"), "0")
        self.remove("plain")
        self.remove("burstable")
