"""`mk status --disk` and the percentages of `mk status`, judged by du and df."""

import json
import pathlib
import re
from typing import Any

from lab import fixture
from lab.backups import BackupCase
from lab.cluster import Cluster
from lab.laboratory import tools_image
from lab.manual import shell
from lab.wait import eventually
from oci_image import write_tarball


class DiskStatus(BackupCase):
    def setUp(self) -> None:
        """The file system reserves blocks for root, which df leaves out of its percentage."""
        self.cluster = cluster = Cluster(fixture.lab, "disk")
        self.addCleanup(cluster.host.end)
        cluster.host.run("sh", "-ec", f"cd {cluster.host.folder}; mkfs.ext4 -q -m 20 disk.img 1G; mkdir -p data; "
                                      "mount -o loop disk.img data; fallocate -l 200M data/other")
        cluster.start().with_node()

    def disk(self) -> tuple[dict[str, Any], dict[str, dict[str, Any]]]:
        [node] = json.loads(shell(self.cluster, "mk status --disk -o json").stdout)["items"]
        [disk] = node["disks"]
        return disk, {each["name"]: each for each in disk["parts"]}

    def du(self, paths: str) -> int:
        return int(shell(self.cluster, f"cd data; du -scxB1 {paths} | tail -1").stdout.split()[0])

    def agrees(self) -> bool:
        disk, parts = self.disk()
        *sizes, percent = shell(self.cluster, "df -B1 --output=size,used,avail,pcent data | tail -1").stdout.split()
        self.assertEqual([disk["capacityBytes"], disk["usedBytes"], disk["availableBytes"]], list(map(int, sizes)))
        for command in ("mk status", "mk status --disk"):
            self.assertEqual(re.findall(r"(\d+) % full", shell(self.cluster, command).stdout), [percent.rstrip("%")])
        mounted = "--exclude='agent/pods/*/volumes/*/pvc-*'"
        for name, paths in {"images": "agent/images agent/layers", "pushed images": "server/images", "store": "server/db",
                            "volumes": "storage --exclude=.mk-trash", "trash": "storage/.mk-trash", "logs": "agent/log/pods",
                            "containers": f"agent/containers agent/pods {mounted}"}.items():
            self.assertEqual(parts[name]["bytes"], self.du(paths), name)
        self.assertEqual(sum(each["bytes"] for each in parts.values()), self.du(f". {mounted}"))
        return True

    def test_the_totals_agree_with_du_and_df_and_the_commands_free_what_they_say(self) -> None:
        cluster = self.cluster
        for name in ("kept", "gone"):
            pod = self.run_app(cluster, name)
            cluster.exec("default", pod, "sh", "-c", f"head -c 3000000 /dev/urandom | tee /{name}/file > /file")
        write_tarball(str(pathlib.Path(cluster.host.folder, "spare.tar")), [tools_image("example.com/spare:1", b"spare")])
        shell(cluster, "mk images push spare.tar; kubectl delete deployment/gone pvc/gone\n"
                       "kubectl run job --image example.com/spare:1 --restart Never --command -- seq 9999")
        freeable = {"images", "pushed images", "trash"}
        eventually(lambda: {name for name, each in self.disk()[1].items() if "command" in each} == freeable, 60, "the advice")
        eventually(self.agrees, 40)

        before = self.disk()[1]
        for name in freeable - {"images"}:
            self.assertIn(" --kubeconfig /", before[name]["command"], "the shell's own cluster may be another one")
        shell(cluster, "kubectl delete pod job")
        for name in sorted(freeable):
            shell(cluster, before[name]["command"].replace("NAME", "example.com/spare:1").replace("ID", "default/gone"))
        eventually(lambda: not any("command" in each for each in self.disk()[1].values()), 30, "nothing left to free")
        eventually(lambda: self.disk()[1]["trash"]["bytes"] <= before["trash"]["bytes"] - before["trash"]["freeableBytes"])

    def test_scarce_inodes_are_named(self) -> None:
        cluster = self.cluster
        self.assertNotIn("inodes", shell(cluster, "mk status --disk").stdout)
        shell(cluster, "mkdir data/many; cd data/many; seq $(($(df --output=itotal . | tail -1) * 85 / 100)) | xargs touch")
        percent = shell(cluster, "df --output=ipcent data | tail -1").stdout.strip().rstrip("%")
        for command in ("mk status", "mk status --disk"):
            self.assertIn(f"{percent} % of its inodes", shell(cluster, command, False).stdout)

    def test_an_unused_image_and_the_logs_of_an_ended_pod_go_before_the_trash(self) -> None:
        cluster = self.cluster
        archive = pathlib.Path(cluster.host.folder, "spare.tar")
        write_tarball(str(archive), [tools_image("example.com/spare:1", bytes(30 << 20))])
        shell(cluster, "mk images push spare.tar; kubectl run job --image example.com/spare:1 --restart Never --command -- true\n"
                       "kubectl wait --for=jsonpath={.status.phase}=Succeeded pod/job; kubectl delete pod job")
        noisy = fixture.pod("noisy", ["sh", "-c", "seq 500000; exit 1"], None, {"restartPolicy": "Never"})
        cluster.api.create("/api/v1/namespaces/default/pods", noisy)
        eventually(lambda: self.disk()[1]["logs"]["freeableBytes"] > 10 << 20, 120, "the end of the noisy pod")
        self.assertNotIn("command", self.disk()[1]["logs"], "the deletion of a pod may take a volume along")
        pod = self.run_app(cluster, "ledger")
        cluster.exec("default", pod, "sh", "-c", "head -c 50000000 /dev/zero > /ledger/file")
        shell(cluster, "kubectl delete deployment/ledger pvc/ledger")
        eventually(lambda: "ledger" in shell(cluster, "mk volume list --deleted").stdout, 60)
        self.assertGreater(self.du("agent/layers"), 60 << 20)
        shell(cluster, "set -- $(df -B1 --output=size,avail data | tail -1); fallocate -l $(($2 - $1 / 25)) data/fill")
        eventually(lambda: self.du("agent/layers") < 60 << 20, 60, "the deletion of the image")
        eventually(lambda: self.du("agent/log/pods") < 1 << 20, 60, "the cut of the logs")
        lines = [int(each) for each in shell(cluster, "kubectl logs noisy").stdout.split()]
        self.assertEqual(lines[-1:], [500000])
        self.assertEqual(lines, list(range(lines[0], 500001)))
        shell(cluster, "rm data/fill; mk volume undelete default/ledger")
        self.assertEqual(shell(cluster, f"stat -c %s {self.path(cluster, 'ledger')}/file").stdout, "50000000\n")
