"""Runs the ```sh blocks of the tutorial and of the air-gapped installation, and checks the command reference.

The laboratory has no service manager and no Docker Hub, so the tests start mk themselves, with the flags that a page gives it,
and import their own busybox.
"""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest

from lab import fixture
from lab.backups import debian_restic
from lab.cluster import PORT, Agent, Cluster, must_be_ready
from lab.laboratory import tools_image
from lab.manual import command, follow, open_console, page_blocks, section_blocks, shell
from lab.wait import eventually
from oci_image import write_tarball

ROOT = pathlib.Path(__file__).resolve().parents[3]
BUSYBOX = "docker.io/library/busybox:1.37"


@fixture.unprivileged
class CommandReference(unittest.TestCase):
    def test_the_page_has_the_current_help(self):
        words = [sys.executable, ROOT / "scripts" / "command_reference.py", "--check", "--mk", fixture.lab.mk]
        result = subprocess.run(words, capture_output=True, text=True)
        self.assertEqual(result.returncode, 0, result.stderr)


class Manual(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "manual")
        self.addCleanup(self.cluster.host.end)
        self.folder = pathlib.Path(self.cluster.host.folder)
        (self.folder / "bin").mkdir()
        for name in ("mk", "kubectl"):
            (self.folder / "bin" / name).symlink_to(os.path.abspath(fixture.lab.mk))
        self.images = str(self.folder / "images.tar")
        write_tarball(self.images, [tools_image(BUSYBOX)])

    def shell(self, script, *variables):
        """Returns the output of a script that runs on the server's host and stops at its first failure."""
        return self.cluster.host.run(
            "env", "-i", "-C", str(self.folder), f"PATH={self.folder}/bin:{os.environ['PATH']}", f"HOME={self.folder}",
            f"KUBECONFIG={self.cluster.kubeconfig}.local", f"MK_DATA_DIR={self.cluster.data}",
            f"MK_CONFIG={self.folder}/config.yaml", *variables, "sh", "-ec", script).stdout

    def import_busybox(self, host, data):
        host.run(fixture.lab.mk, "images", "import", self.images, "--data-dir", data, "--config", "/nonexistent")

    def test_tutorial(self):
        """images/test_from_laptop.py runs the commands of the laptop. At the end both machines are lost, and a new one follows
        the recovery guide."""
        (nodes, deploy, publish, status, typo, doctor, console, delete, _, _, _, _, token, join, scale, claim, turn_on,
         save, restore) = page_blocks("tutorial.md")
        debian_restic()
        disk = pathlib.Path(fixture.lab.folder, "tutorial-disk")
        disk.mkdir()
        (disk / ".mk-backup").touch()
        cluster = self.cluster.start()
        cluster.wait_ready(cluster.host.name)
        self.import_busybox(cluster.host, cluster.data)
        self.assertIn(cluster.host.name, follow(cluster, nodes))
        self.shell(deploy)
        [pod] = cluster.pods("default")
        self.assertEqual(self.shell(publish).splitlines()[-1], pod["metadata"]["name"])

        self.assertRegex(self.shell(status), r"default/web +Ready +1/1 +busybox:1.37 +https://web.example")
        self.shell(typo)
        eventually(lambda: "has no program htpd" in shell(cluster, doctor, check=False).stdout, 60, "the finding")
        self.assertIn("<html", open_console(cluster, console))
        self.shell(delete)

        join = join.replace("=TOKEN", "=" + self.shell(token).strip()).replace("SERVER:6443", cluster.host.at(PORT))
        variables, flags = command(join.replace("build/dev/", ""), "agent")
        agent = Agent(cluster, fixture.lab.host("agent"), [])
        self.addCleanup(agent.host.end)
        agent.host.keep("4")
        agent.host.start(agent.log, cluster.mk, "agent", *flags, *cluster.node_flags(agent.host, agent.data),
                         environment={**os.environ, **variables})
        cluster.wait_ready(agent.host.name)
        self.import_busybox(agent.host, agent.data)
        self.assertEqual(len(re.findall(r"(?m)^web-.* Running ", self.shell(scale))), 4)

        cluster.mk_kubectl("cordon", cluster.host.name)  # The volume must be the agent's.
        self.shell(claim)
        cluster.mk_kubectl("uncordon", cluster.host.name)
        cluster.flags = ["--backup-schedule-cron="]
        follow(cluster, turn_on.replace("/mnt/usb", str(disk)))
        self.assertIn("saved claim default/diary", self.shell(save))
        self.assertEqual(self.shell(restore).splitlines()[-1], "irreplaceable")

        for host in (cluster.host, agent.host):
            host.end()
        for data in (cluster.data, agent.data):
            shutil.rmtree(data)
        password = (self.folder / "password").read_text()
        self.setUp()
        (self.folder / "password").write_text(password)
        restore_site, restore_agent = section_blocks("recovery.md", "Restoring a site from a backup")
        self.shell(restore_site.replace(" --start", "").replace("DESTINATION", str(disk)))
        self.cluster.with_clock().start().wait_ready(self.cluster.host.name)
        self.shell(restore_agent, f"NODE={agent.host.name}")
        self.cluster.clock.hurry(lambda: self.shell(restore.splitlines()[-1]) == "irreplaceable\n", 60)

    def test_air_gapped_installation(self):
        install, list_images = section_blocks("installation.md", "Air-gapped installation")
        release = self.folder / "mk"
        release.mkdir()
        shutil.copy(ROOT / "packaging" / "install.sh", release)
        # The script only copies and verifies the executables; test_install.py runs an installed one.
        names = [f"{program}-linux-amd64" for program in ("mk", "crun", "iptables")]
        for name in names:
            (release / name).write_text(name)
        (release / "sha256sums").write_text("".join(f"{hashlib.sha256(name.encode()).hexdigest()}  {name}\n" for name in names))

        cluster = self.cluster
        cluster.host.run("ip", "route", "delete", "default")
        cluster.flags += ["--flannel-iface", "eth0"]
        self.shell(install.replace("/media/usb", str(self.folder)).replace("/var/lib/mk", cluster.data),
                   f"INSTALL_MK_ROOT={self.folder}/root", "INSTALL_MK_ARCHITECTURE=amd64")
        self.assertEqual((self.folder / "root/usr/local/bin/mk").read_text(), "mk-linux-amd64")
        cluster.start().wait_ready(cluster.host.name)
        eventually(lambda: BUSYBOX in self.shell(list_images), 30, "the import of the archive")
        namespace = cluster.namespace()
        self.shell(f"kubectl -n {namespace} run offline --image busybox:1.37")
        eventually(lambda: must_be_ready(cluster.pod(namespace, "offline")), 40, "a pod of the imported image")
