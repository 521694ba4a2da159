"""What a pod's security settings give its containers, and what they take away."""

import json
import os

from lab.fixture import PodsOnSharedCluster, container, pod

CAPABILITIES = "grep CapEff /proc/self/status | cut -f2"


def secured(name, settings, pod_settings=None, **more):
    return pod(name, securityContext=settings, spec={"securityContext": pod_settings or {}, **more})


class Security(PodsOnSharedCluster):
    def test_users_and_groups(self):
        groups = {"runAsUser": 1000, "runAsGroup": 3000, "supplementalGroups": [4000], "fsGroup": 5000}
        body = secured("p", {}, groups, volumes=[{"name": "room", "emptyDir": {}}])
        body["spec"]["containers"][0]["volumeMounts"] = [{"name": "room", "mountPath": "/room"}]
        made = self.start(body)
        self.assertEqual(self.shell("p", "id -u; id -g; id -G; touch /room/file; stat -c '%u %g' /room/file"),
                         "1000\n3000\n3000 4000 5000\n1000 5000")
        self.assertEqual(made["status"]["containerStatuses"][0]["user"]["linux"],
                         {"uid": 1000, "gid": 3000, "supplementalGroups": [3000, 4000, 5000]})
        refused = secured("root", {"runAsNonRoot": True})
        self.create(refused)
        self.until_waiting("root", "CreateContainerConfigError", "will run as root")

    def until_waiting(self, name, reason, text):
        from lab.wait import eventually

        def seen():
            waiting = self.read(name)["status"]["containerStatuses"][0]["state"]["waiting"]
            return waiting["reason"] == reason and text in waiting["message"]

        eventually(seen, 30, f"{reason} of {name}")

    def test_no_volume_takes_the_place_of_proc(self):
        for name, path in (("whole", "/proc"), ("part", "/proc/../proc//self")):
            body = secured(name, {}, volumes=[{"name": "room", "emptyDir": {}}])
            body["spec"]["containers"][0]["volumeMounts"] = [{"name": "room", "mountPath": path}]
            self.create(body)
            self.until_waiting(name, "CreateContainerConfigError", "cannot be mounted because it is inside /proc")

    def test_capabilities_and_privileges(self):
        none = {"capabilities": {"drop": ["all", "NO_SUCH"]}, "allowPrivilegeEscalation": False}
        one = {"capabilities": {"drop": ["ALL"], "add": ["NET_ADMIN"]}}
        body = secured("p", none)
        body["spec"]["containers"] += [{**container(), "name": "one", "securityContext": one},
                                       {**container(), "name": "all", "securityContext": {"privileged": True}}]
        self.start(body)
        self.assertEqual(int(self.shell("p", CAPABILITIES), 16), 0)
        self.assertEqual(self.shell("p", "grep NoNewPrivs /proc/self/status | cut -f2"), "1")
        self.assertEqual(int(self.shell("p", CAPABILITIES, "one"), 16), 1 << 12)
        self.assertEqual(self.shell("p", "ip link add made type bridge 2>&1; ip link show made | grep -c made", "one"), "1")
        everything = int(self.shell("p", CAPABILITIES, "all"), 16)
        self.assertTrue(everything & 1 << 21)  # SYS_ADMIN
        self.assertEqual(self.shell("p", "test -b /dev/loop0 && mount -t tmpfs t /tmp && echo may", "all"), "may")

    def test_a_root_that_nobody_writes_and_paths_that_nobody_reads(self):
        self.start(secured("p", {"readOnlyRootFilesystem": True}))
        self.assertEqual(self.shell("p", "touch /file 2>&1 | grep -c Read-only; cat /proc/keys /proc/timer_list 2>/dev/null | wc -c; "
                                         "echo 1 2>/dev/null > /proc/sys/kernel/hostname || echo refused"), "1\n0\nrefused")

    def test_proc_is_unmasked_on_request_in_a_user_namespace(self):
        body = secured("p", {"procMount": "Unmasked"})
        body["spec"]["hostUsers"] = False
        body["spec"]["containers"].append({**container(), "name": "masked"})
        self.start(body)
        masks = "cut -d' ' -f2 /proc/mounts | grep ^/proc/ || true"
        self.assertEqual(self.shell("p", masks), "")
        self.assertIn("/proc/sys", self.shell("p", masks, "masked").split())

    def test_an_app_armor_profile_counts_or_the_pod_is_refused(self):
        body = secured("p", {"appArmorProfile": {"type": "RuntimeDefault"}})
        if os.path.isdir("/sys/kernel/security/apparmor"):
            self.start(body)
            self.assertIn("(enforce)", self.shell("p", "cat /proc/self/attr/current"))
        else:
            status = self.finish(body)["status"]
            self.assertEqual((status["phase"], status["reason"]), ("Failed", "AppArmor"))
            self.assertIn("AppArmor is not enabled on the host", status["message"])

    def test_seccomp_profiles(self):
        folder = os.path.join(self.cluster.data, "agent", "seccomp", "profiles")
        os.makedirs(folder, exist_ok=True)
        rule = {"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}
        with open(os.path.join(folder, "no-folders.json"), "w", encoding="ascii") as out:
            json.dump({"defaultAction": "SCMP_ACT_ALLOW", "architectures": ["SCMP_ARCH_X86_64", "SCMP_ARCH_AARCH64"],
                       "syscalls": [rule]}, out)
        local = {"type": "Localhost", "localhostProfile": "profiles/no-folders.json"}
        body = secured("p", {"seccompProfile": {"type": "RuntimeDefault"}})
        body["spec"]["containers"] += [{**container(), "name": "local", "securityContext": {"seccompProfile": local}},
                                       {**container(), "name": "free"}]
        self.start(body)
        attempt = "unshare -U true 2>/dev/null && echo unshared; mkdir /tmp/folder 2>/dev/null && echo made"
        self.assertEqual([self.shell("p", attempt, name, check=False).split() for name in ("main", "local", "free")],
                         [["made"], ["unshared"], ["unshared", "made"]])

    def test_sysctls_are_the_pods_own(self):
        self.start(secured("p", {}, {"sysctls": [{"name": "kernel.shm_rmid_forced", "value": "1"},
                                                 {"name": "net.ipv4.ip_local_port_range", "value": "2000 3000"}]}))
        self.assertEqual(self.shell("p", "cat /proc/sys/kernel/shm_rmid_forced /proc/sys/net/ipv4/ip_local_port_range"),
                         "1\n2000\t3000")
        refused = self.finish(secured("unsafe", {}, {"sysctls": [{"name": "kernel.msgmax", "value": "9"}]}))
        self.assertEqual(refused["status"]["reason"], "SysctlForbidden")
