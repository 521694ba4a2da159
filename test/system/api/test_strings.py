"""No string that a tenant or a node may write changes the host or disturbs a neighbour (strings/README.md)."""

import collections
import os
import random
import re
import tempfile
import traceback
import unittest

from lab import fixture
from lab.host import DisposableHost
from strings.cluster import TenantCluster
from strings.judge import Judge
from strings.places import places_of, subjects
from strings.trials import Generator, chunks
from strings.values import mark_of

SEED, CASES = os.environ.get("MK_STRINGS_SEED", "1"), os.environ.get("MK_STRINGS", "")
TRIALS_AT_ONCE, FAILURES_MAX = 40, 6
# The sample has one composed value in each place of a pod, the imitations of a Node, and a part of all other cases.
ALWAYS, SAMPLED = re.compile("^tenant creates Pod .* up-NUL$| Node imitation"), 0.01


def describe(trials, failure):
    """Names the cases whose mark is in the failure, or else all."""
    marked = [str(edit) for trial in trials for edit in trial if mark_of(str(edit.place)) in failure]
    names = marked or [re.sub(r"\[.*\]", "[*]", str(edit)) for trial in trials for edit in trial]
    return failure + "among the cases:\n" + "".join(f"  {name}\n" for name in dict.fromkeys(names))


class Strings(unittest.TestCase):
    def new_cluster(self):
        cluster = TenantCluster(fixture.lab, "strings")
        self.addCleanup(cluster.host.end)
        return cluster.prepare()

    def generate(self, cluster, is_wanted):
        generator, seen, trials, invalid = Generator(cluster, SEED), set(), collections.defaultdict(list), []
        for subject in subjects():
            answer = cluster.dry_run(subject, subject.body)
            if subject.role == "tenant" and "cannot create resource" in answer.text:
                continue
            self.assertLess(answer.status, 300, f"{subject}: {answer}")
            places = list(places_of(subject, seen))
            cluster.counts["places"] += len(places)
            for place in {each.way[:-1]: each for each in places}.values():
                if refusal := generator.refusal_without_value(place):
                    invalid.append(f"{place}: {refusal}")
            trials[subject.role] += generator.trials(places, is_wanted)
        self.assertFalse(bool(invalid), "strings/objects.yaml lacks valid values:\n" + "\n".join(invalid))
        return [batch for of_role in trials.values() for batch in chunks(of_role, TRIALS_AT_ONCE)]

    def check(self, is_wanted):
        cluster, failures = self.new_cluster(), []
        counts = cluster.counts
        for trials in self.generate(cluster, is_wanted):
            try:
                cluster.run_trials(trials)
            except (AssertionError, OSError):
                failures.append(describe(trials, traceback.format_exc(limit=0)))
                if len(failures) == FAILURES_MAX:
                    break
                cluster.host.end()
                cluster = self.new_cluster()
                cluster.counts = counts
        print("strings:", ", ".join(f"{count} {name}" for name, count in counts.items()), flush=True)
        if failures:
            self.fail("\n".join(failures))
        self.assertGreater(counts["values"], 10 * counts["values refused after their dry run"])
        return counts

    def test_a_sample_of_the_cases(self):
        counts = self.check(lambda case: ALWAYS.search(case) or random.Random(f"{SEED} {case}").random() < SAMPLED)
        self.assertGreater(counts["pods that ran"], max(10, counts["pods without an outcome"]))

    @fixture.long
    def test_every_case(self):
        self.check(re.compile(CASES).search)


class Rig(unittest.TestCase):
    def setUp(self):
        self.host = fixture.lab.host("disposable", DisposableHost)
        self.addCleanup(self.host.end)

    def test_no_path_leads_out_of_the_disposable_root(self):
        with tempfile.TemporaryDirectory(dir=fixture.lab.folder) as outside:
            os.mknod(outside + "/kept")
            for start in ("", "/proc/1/root", "/proc/1/cwd", self.host.folder + "/.." * 20, "/usr/../.."):
                self.host.run("sh", "-ec", 'mkdir -p "$0"; rm -f "$0/kept"; touch "$0/new"; chmod 777 "$0"', start + outside)
            self.assertEqual((os.listdir(outside), os.stat(outside).st_mode & 0o777), (["kept"], 0o700))
        for path in ("/usr/bin", fixture.lab.mk, fixture.lab.resolv_conf, "/proc/sys/vm/swappiness", "/sys/kernel"):
            self.assertIn("ro", self.host.run("findmnt", "-no", "VFS-OPTIONS", "-T", path).stdout.strip().split(","), path)

    def test_the_judge_sees_each_kind_of_change(self):
        for command in ("touch /etc/new", "echo a > /etc/new", "chmod 700 /var", "chown 1 /var", "rm /etc/new",
                        "mount --bind /root /tmp", "iptables -A INPUT -j ACCEPT", "nft add table ip other",
                        "sysctl net.ipv4.ip_default_ttl=9", "ip link add other type bridge", "ip route del default"):
            judge = Judge(self.host)
            self.assertEqual(judge.changes(allow_own=False), [])
            self.host.run("sh", "-c", command)
            self.assertNotEqual(judge.changes(allow_own=True), [], command)
