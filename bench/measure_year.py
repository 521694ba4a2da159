"""A compressed year on a node with 512 MB: do memory, mounts, descriptors and the store stay level?"""

import os
import pathlib
import time
from typing import Any

import cluster as clusters
import processes
from lab.cluster import Cluster, is_ready
from lab.laboratory import tools_image
from lab.wait import eventually
from oci_image import write_tarball
from small_machine import SmallMachine

JOBS = "/apis/batch/v1/namespaces/default/jobs"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
MEMORY = 512 * 10 ** 6
JOBS_AT_ONCE = 10
FIRST_COMPACTION = 65  # seconds after a start, which compressed time must not skip
SIZES = {"JOBS": (10_000, 20), "UPDATES": (200, 4), "CUTS": (50, 2), "PERIODS": (10, 2)}  # in full, and with --quick
# How far the last period may be above the middle one: a factor, and an amount beside it.
TOLERANCES = {"anonymous memory": (1.2, 4), "mounts": (1, 0), "descriptors": (1, 8), "store": (1.2, 16)}
UNITS = {"anonymous memory": "MiB", "mounts": "mounts", "descriptors": "descriptors", "store": "MiB"}


class Site:
    def __init__(self, bench: Any) -> None:
        self.lab = bench.lab
        # Events must expire in compressed time too.
        self.cluster = Cluster(bench.lab, "year", flags=["--kube-apiserver-arg", "event-ttl=30s"])
        self.boot()
        clusters.import_image(self.cluster, bench.image)
        eventually(lambda: self.cluster.api.get("/api/v1/namespaces/default/serviceaccounts/default"))
        pod = clusters.pod("shop")
        labels = {"app": "shop"}
        self.cluster.api.create(DEPLOYMENTS, {"metadata": {"name": "shop"}, "spec": {
            "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod["spec"]}}})

    def boot(self) -> None:
        cluster = self.cluster
        self.machine = SmallMachine(cluster.host.cgroup, MEMORY)
        cluster.server = cluster.host.start(cluster.log, *self.machine.enter(*cluster.server_words()))
        cluster.wait_started(120).api.close()  # that connection has a short timeout
        self.booted = time.monotonic()
        cluster.wait_ready(cluster.host.name)

    def wait_serving(self) -> None:
        def serves() -> bool:
            [pod] = self.cluster.pods("default", "app=shop")
            return bool(is_ready(pod) and self.cluster.exec("default", pod["metadata"]["name"], "true").returncode == 0)
        eventually(serves, 120)

    def cut_power(self) -> None:
        """All processes die at once. The page cache survives, so no write is lost."""
        self.cluster.host.reboot(self.lab)
        self.boot()
        self.wait_serving()

    def update_image(self, number: int) -> None:
        cluster = self.cluster
        name, archive = f"example.com/shop:{number}", os.path.join(cluster.host.folder, "shop.tar")
        write_tarball(archive, [tools_image(name, str(number).encode())])
        cluster.run_tool([cluster.mk], "images", "push", archive, "--kubeconfig", cluster.kubeconfig)
        container = {"name": "main", "image": name, "imagePullPolicy": "IfNotPresent"}
        cluster.api.patch("strategic", DEPLOYMENTS + "/shop", {"spec": {"template": {"spec": {"containers": [container]}}}})
        cluster.mk_kubectl("rollout", "status", "deployment/shop", timeout=120)
        self.wait_serving()

    def has_ended(self, job: str) -> bool:
        return any(each["type"] in ("Complete", "Failed") for each in self.cluster.api.get(job)["status"]["conditions"])

    def run_jobs(self, numbers: range, keeps: bool) -> None:
        """Every tenth Job fails, so that the history and the Warning events grow too."""
        api = self.cluster.api
        for number in numbers:
            spec = clusters.pod("job")["spec"] | {"restartPolicy": "Never"}
            spec["containers"][0]["command"] = ["sh", "-c", f"echo job {number}; exit {int(number % 10 == 0)}"]
            api.create(JOBS, {"metadata": {"name": f"job-{number}"}, "spec": {"backoffLimit": 0, "template": {"spec": spec}}})
        for path in (f"{JOBS}/job-{number}" for number in numbers):
            eventually(lambda path=path: self.has_ended(path), 120, f"the end of {path}")
            if not keeps:
                api.delete(path, {"propagationPolicy": "Background"})
        if not keeps:
            eventually(lambda: not self.cluster.pods("default", "job-name"), 120, "the removal of the pods")

    def levels(self) -> dict[str, float]:
        pid = self.cluster.server.find()
        store = pathlib.Path(self.cluster.data, "server", "db")
        return {"anonymous memory": processes.private_bytes(pid) / processes.MIB,
                "mounts": len(pathlib.Path(f"/proc/{pid}/mountinfo").read_text().splitlines()),
                "descriptors": len(os.listdir(f"/proc/{pid}/fd")),
                "store": sum(each.stat().st_blocks for each in store.rglob("*")) * 512 / processes.MIB}


def run(bench: Any) -> None:
    jobs, updates, cuts, periods = (int(os.environ.get("MK_YEAR_" + name, sizes[bench.quick])) for name, sizes in SIZES.items())
    keeps = os.environ.get("MK_YEAR_KEEP_JOBS") == "1"
    site = Site(bench)
    site.wait_serving()
    levels = []
    for period in range(periods):
        def part(total: int, period: int = period) -> range:
            return range(total * period // periods, total * (period + 1) // periods)

        # The cuts come first, because a start would hide what the period has leaked.
        for _ in part(cuts):
            site.cut_power()
        began = site.machine.service_seconds()
        for number in part(updates):
            site.update_image(number)
        for first in part(jobs)[::JOBS_AT_ONCE]:
            site.run_jobs(range(first, min(first + JOBS_AT_ONCE, part(jobs).stop)), keeps)
        if not bench.quick:
            time.sleep(max(0, site.booted + FIRST_COMPACTION - time.monotonic()))
        levels.append(site.levels())
        bench.say(f"period {period + 1} of {periods}: {levels[-1]}")
        for name, value in levels[-1].items():
            bench.report.add(f"year, period {period + 1}: {name}", UNITS[name], value)
        bench.report.add(f"year, period {period + 1}: processor time", "s", site.machine.service_seconds() - began)
        if site.machine.oom_kills():
            raise RuntimeError("the kernel has killed a process for lack of memory")
    middle, last = levels[(periods - 1) // 2], levels[-1]
    grown = [f"{name} from {middle[name]:.0f} to {last[name]:.0f}" for name, (factor, amount) in TOLERANCES.items()
             if last[name] > middle[name] * factor + amount and not (keeps and UNITS[name] == "MiB")]
    if grown:
        raise RuntimeError("not level: " + ", ".join(grown))
