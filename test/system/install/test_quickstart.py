"""scripts/quickstart.sh ends with something that runs in each kind of place, and touches no other cluster."""

import shutil
import unittest
from pathlib import Path

import test_rootless as rootless
from lab import fixture
from lab.cluster import Cluster

ROOT = Path(__file__).resolve().parents[3]
SCRIPT, MK = "/mnt/clone/scripts/quickstart.sh", "/mnt/mk"
OWN_KUBECTL = (MK, "kubectl", "--kubeconfig", "/mnt/clone/build/quickstart/kubeconfig")
UNPRIVILEGED = ("setpriv", "--bounding-set=-sys_admin,-net_admin,-sys_ptrace", "--inh-caps=-all")


def add_clone(host):
    for name in ("scripts", "examples"):
        shutil.copytree(ROOT / name, Path(host.folder, "clone", name))
    host.run("sh", "-ec", f"mkdir /mnt/clone; mount --bind {host.folder}/clone /mnt/clone")


def make_container(host):
    """The script's files land in the host's folder. /var/lib is an overlay, as in a container."""
    host.run("sh", "-ec", f"""
        cd {host.folder}; mkdir /run/empty lib lib.work etc etc.work log
        cp /etc/resolv.conf etc/; mkdir lib/dpkg; [ ! -e /var/lib/dpkg ] || cp /var/lib/dpkg/status lib/dpkg/
        mount -t overlay -o lowerdir=/run/empty,upperdir=lib,workdir=lib.work lib /var/lib
        mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=etc.work etc /etc
        mkdir -p /etc/mk; mount -t tmpfs tmpfs /etc/mk; mount --bind log /var/log
        mount -t tmpfs tmpfs /mnt; touch {MK}; mount --bind {fixture.lab.mk} {MK}""")
    add_clone(host)
    return host


class Quickstart(unittest.TestCase):
    def container(self):
        self.host = make_container(fixture.lab.host("container"))
        self.addCleanup(self.host.end)

    def quickstart(self, *arguments, before=(), check=True):
        done = self.host.run(*before, "env", f"MK={MK}", f"MK_ROOT_CGROUP={self.host.cgroup}", "HOME=/mnt/home",
                             "TMPDIR=/var/lib", SCRIPT, *arguments, timeout=240, check=check)
        return done.stdout + done.stderr

    def answers(self, url):
        return self.host.run("curl", "-sf", "-m", "10", "--noproxy", "*", url + "cgi-bin/entries", check=False).returncode == 0

    def test_root_gets_real_pods_on_an_overlay_while_the_ports_are_taken(self):
        self.container()
        for port in (5000, 6443, 10250, 30080):
            self.host.run("busybox", "httpd", "-p", str(port), "-h", "/run/empty")
        url = f"http://{self.host.address}:30081/"
        self.assertIn("The guestbook answers on " + url, self.quickstart())
        self.assertIn("mk is running already", self.quickstart())
        self.assertTrue(self.answers(url))
        self.assertIn("all is gone", self.quickstart("--down"))
        self.assertFalse(self.answers(url))
        self.assertNotEqual(self.host.run("mountpoint", "/var/lib/mk", check=False).returncode, 0)

    def test_without_privileges_the_nodes_are_simulated_and_mk_check_names_the_same_cause(self):
        self.container()
        cause = "this process lacks the capability CAP_SYS_ADMIN or CAP_NET_ADMIN; a container needs --privileged"
        said = self.quickstart(before=UNPRIVILEGED).splitlines()
        self.assertIn("no container will run, because " + cause, said[0])
        self.assertIn("front", self.host.run(*OWN_KUBECTL, "get", "deployments").stdout)
        self.host.run(*UNPRIVILEGED, "sh", "-c", said[-1].partition(":")[2])  # mk doctor finds nothing
        report = " ".join(self.host.run(*UNPRIVILEGED, MK, "check", check=False).stdout.split())
        self.assertIn(cause, report)
        self.assertNotIn("kernel", report)
        self.quickstart("--down", before=UNPRIVILEGED)
        self.assertEqual(self.host.run("ls", "/var/lib").stdout, "dpkg\n")  # mk has removed its files from the overlay
        self.assertEqual(self.host.run("ss", "-Hltn").stdout, "")

    def test_a_user_gets_a_rootless_cluster(self):
        laptop = rootless.Laptop()
        self.host = laptop.host
        self.addCleanup(self.host.end)
        add_clone(self.host)
        self.host.run("chown", "-R", str(rootless.USER), "/mnt/clone")
        said = self.host.run(*laptop.delegated(f"MK={MK}", SCRIPT), timeout=240).stdout
        self.assertIn("The guestbook answers on http://127.0.0.1:30080/", said)
        self.assertTrue(self.answers("http://127.0.0.1:30080/"))
        self.host.run(*laptop.words(SCRIPT, "--down"))
        self.assertEqual(self.host.run("ss", "-Hltn").stdout, "")

    def test_a_running_cluster_is_not_touched(self):
        cluster = Cluster(fixture.lab, "other").start().with_node()
        self.addCleanup(cluster.host.end)
        self.host = make_container(cluster.host)
        self.assertIn("no pods were removed", self.quickstart("--down", check=False))
        self.assertIn("runs here, and this script did not start it", self.quickstart())
        self.quickstart("--down")
        self.assertEqual(cluster.api.get("/apis/apps/v1/deployments")["items"], [])
        self.assertIn("MK-", self.host.run("iptables-save").stdout)

    def test_a_stopped_cluster_is_not_touched(self):
        self.container()
        self.host.run("mkdir", "-p", "/var/lib/mk/server")
        self.assertIn("/var/lib/mk holds a cluster", self.quickstart())
        self.quickstart("--down")
        self.assertEqual(self.host.run("find", "/var/lib/mk", "-mindepth", "1").stdout, "/var/lib/mk/server\n")
