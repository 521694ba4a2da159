"""mk check: whether a machine can run mk, told before anybody depends on it."""

import os
import pathlib
import sys
import unittest

from lab import fixture
from lab.wait import eventually

HYBRID = "/sys/fs/cgroup/unified/cgroup.controllers"


class Check(unittest.TestCase):
    def setUp(self):
        self.host = fixture.lab.host("check")
        self.addCleanup(self.host.end)
        self.data = os.path.join(self.host.folder, "data")

    def check(self, *words, environment=()):
        done = self.host.run("env", *environment, fixture.lab.mk, "check", "--data-dir", self.data, "--root-cgroup",
                             self.host.cgroup, *words, check=False)
        marks = {line[9:25].strip(): line.split()[0] for line in done.stdout.splitlines() if line[:1].strip()}
        return done, marks

    def test_a_machine_that_has_all_can_run_mk_and_is_left_as_it_was(self):
        rules, links = self.host.run("iptables-save", "-t", "nat").stdout, self.host.run("ip", "-o", "link").stdout
        done, marks = self.check()
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("this machine can run mk\n", done.stdout)
        for subject in ("runc", "firewall rules", "pod network", "containers", "port 6443", "kernel", "seccomp", "nf_tables",
                        "conntrack", "low ports"):
            self.assertEqual(marks[subject], "ok", done.stdout)
        self.assertFalse(os.path.exists(self.data))
        self.assertEqual(self.host.run("ip", "-o", "link").stdout, links)
        self.assertNotIn("mk-check", self.host.run("nft", "list", "tables").stdout)
        self.assertNotIn("MK-", self.host.run("iptables-save").stdout + rules)

    @fixture.for_machines(not os.path.exists("/sys/fs/selinux/enforce"), "SELinux disabled")
    def test_the_selinux_flag_is_not_ignored_silently(self):
        done, marks = self.check(environment=["MK_SELINUX=true"])
        self.assertEqual((done.returncode, marks["SELinux"]), (0, "note"), done.stdout)
        self.assertIn("--selinux has no effect", done.stdout)

    @fixture.for_machines(os.path.exists(HYBRID) and bool(pathlib.Path(HYBRID).read_text()), "hybrid cgroups")
    def test_crun_on_hybrid_cgroups_is_named_with_a_cure(self):
        self.host.hide("runc")
        done, marks = self.check()
        self.assertEqual((done.returncode, marks["containers"]), (1, "MISSING"), done.stdout)
        self.assertRegex(done.stdout, "both cgroup versions: install runc")

    def test_a_network_of_plugins_is_no_concern_of_mk(self):
        done, marks = self.check("--flannel-backend", "none")
        self.assertEqual((done.returncode, marks["pod network"]), (0, "ok"), done.stdout)

    def test_what_is_missing_is_named_with_a_way_out(self):
        listening = "import socket, time; s = socket.socket(); s.bind(('0.0.0.0', 6443)); s.listen(); time.sleep(600)"
        holder = self.host.start(os.path.join(self.host.folder, "holder.log"), sys.executable, "-c", listening)
        self.addCleanup(holder.kill)
        eventually(lambda: ":6443" in self.host.run("ss", "-ltn").stdout, 10, "somebody on port 6443")
        done, marks = self.check()
        self.assertEqual((done.returncode, marks["port 6443"]), (1, "MISSING"), done.stdout)
        self.assertIn("holds it; --https-listen-port selects another", done.stdout)
        self.assertIn("this machine cannot run mk\n", done.stdout)
        self.assertEqual(self.check("--https-listen-port", "7443")[0].returncode, 0)

    def test_a_folder_that_cannot_hold_containers_is_told(self):
        self.data = "/proc/data"
        done, marks = self.check()
        self.assertEqual((done.returncode, marks["containers"]), (1, "MISSING"), done.stdout)
