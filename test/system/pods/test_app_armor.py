"""The default AppArmor profile. On a host without AppArmor, `test/machines/kernel.py app_armor` runs these tests."""

import os
import shutil
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster
from lab.fixture import PodsOnSharedCluster, container, for_machines, pod

HAS_APP_ARMOR = os.path.isdir("/sys/kernel/security/apparmor") and shutil.which("apparmor_parser")
# Prints the profiles of PID 1 and of an exec, then tries a mount, which the profile denies, and a write that it allows.
PROBE = ("cat /proc/1/attr/current /proc/self/attr/current; mount -t tmpfs none /tmp 2>/dev/null && echo mounted; "
         "echo 1000 > /proc/self/oom_score_adj && echo adjusted")
CONFINED = ["mk-default (enforce)", "mk-default (enforce)", "adjusted"]
UNCONFINED = ["unconfined", "unconfined", "mounted", "adjusted"]


@for_machines(HAS_APP_ARMOR, "AppArmor and apparmor_parser")
class DefaultAppArmorProfile(PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "confined", flags=["--runtime-handler", "crun"])
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.host.prepare_for_crun()
        cls.cluster.start().with_node()

    def test_it_confines_every_container_that_does_not_opt_out(self):
        admin = {"capabilities": {"add": ["SYS_ADMIN"]}}
        body = pod("p", securityContext=admin)
        body["spec"]["containers"] += [
            container(name="unconfined", securityContext={**admin, "appArmorProfile": {"type": "Unconfined"}}),
            container(name="privileged", securityContext={"privileged": True})]
        self.start(body)
        self.assertEqual([self.shell("p", PROBE, name).splitlines() for name in ("main", "unconfined", "privileged")],
                         [CONFINED, UNCONFINED, UNCONFINED])
        self.remove("p")

    def test_it_works_with_crun_and_the_restricted_settings(self):
        classes = "/apis/node.k8s.io/v1/runtimeclasses"
        self.api.create(classes, {"metadata": {"name": "with-crun"}, "handler": "crun"})
        restricted = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]},
                      "seccompProfile": {"type": "RuntimeDefault"}}
        self.start(pod("p", securityContext=restricted, spec={"runtimeClassName": "with-crun"}))
        self.assertEqual(self.shell("p", PROBE).splitlines(), CONFINED)
        self.assertEqual(self.shell("p", "sleep 100 & kill $! && echo signalled"), "signalled")
        self.remove("p")

    def test_it_accepts_signals_from_a_confined_crun_but_not_from_other_profiles(self):
        host = self.cluster.host
        self.start(pod("p", ["sleep", "4711"]))
        process = host.run("pgrep", "-xf", "sleep 4711").stdout.strip()
        loaded = Path("/sys/kernel/security/apparmor/profiles").read_text().split()
        for name, exit_code in (("crun", 0), ("mk-test-other", 1)):
            if name not in loaded:
                profile = os.path.join(host.folder, name + ".profile")
                Path(profile).write_text(f"profile {name} {{\n capability,\n file,\n signal,\n}}\n")
                host.run("apparmor_parser", "--skip-cache", "--add", profile)
                self.addCleanup(host.run, "apparmor_parser", "--remove", profile)
            self.assertEqual(host.run("aa-exec", "-p", name, "--", "kill", "-CONT", process, check=False).returncode, exit_code)
        self.remove("p")
