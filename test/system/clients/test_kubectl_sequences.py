"""kubectl and `mk kubectl` run the same seeded sequences of commands, in which the output of one is the input of the next.

Each client has a namespace. After each step, the exit codes, the objects and the owners of their fields must be equal.
"""

import json
import random
import unittest

from lab import fixture, programs
from lab.cluster import Cluster

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
WRITES = ("apply", "apply", "apply --force", "apply --server-side", "apply --server-side --force-conflicts",
          "apply --server-side --field-manager=other --force-conflicts", "replace", "replace --force", "create",
          "create --save-config", "delete")


def some(pick, values):
    return {key: value for key, value in values.items() if pick.random() < 0.6}


def manifest(pick):
    """No controller acts on a PodTemplate, and it has every kind of list."""
    source = pick.choice([{}, {"emptyDir": {}}, {"configMap": {"name": "c"}}, {"secret": {"secretName": "s"}}])
    variables = [{"name": name, "value": pick.choice("12")} for name in pick.sample("ABC", pick.randint(1, 3))]
    container = {"name": "c", "image": pick.choice(["a:1", "a:2"]),
                 **some(pick, {"env": variables, "args": pick.sample("xyz", 2)})}
    return {"apiVersion": "v1", "kind": "PodTemplate",
            "metadata": {"name": "t", "labels": {"always": "1", **some(pick, {"a": pick.choice("12"), "b": "1"})}},
            "template": {"spec": {"containers": [container], **some(pick, {"volumes": [{"name": "v", **source}]})}}}


def steps(seed, count):
    """Each is a command and its input: a manifest, or the edit of an export."""
    pick = random.Random(seed)
    yield "apply", manifest(pick)
    for _ in range(count):
        yield pick.choice(WRITES), manifest(pick) if pick.random() < 0.7 else pick.choice(["a:1", "a:3"])


class Client:
    def __init__(self, cluster, program, namespace):
        self.cluster, self.program, self.namespace, self.exported = cluster, program, namespace, None
        cluster.api.create("/api/v1/namespaces", {"metadata": {"name": namespace}})

    def run(self, *words, stdin=None):
        return self.cluster.run_tool(self.program, "-n", self.namespace, *words, stdin=stdin, check=False)

    def step(self, command, given):
        if isinstance(given, str):
            # After a deletion, the last export is the input.
            self.exported = self.run("get", "podtemplate", "t", "-o", "json").stdout or self.exported or "{}"
            text = self.exported.replace('"image": "a:2"', f'"image": "{given}"')
        else:
            text = json.dumps(given)
        return self.run(*command.split(), "-f", "-", stdin=text).returncode, self.state()

    def state(self):
        answer = self.cluster.api.request("GET", f"/api/v1/namespaces/{self.namespace}/podtemplates/t")
        if answer.status == 404:
            return None
        metadata = answer.json["metadata"]
        return {"labels": metadata["labels"], "template": answer.json["template"],
                "remembered": LAST_APPLIED in metadata.get("annotations", {}),
                "owners": {f"{each['manager']} {each['operation']}": each["fieldsV1"] for each in metadata["managedFields"]}}


@fixture.unprivileged
class Sequences(unittest.TestCase):
    maxDiff = None

    def compare(self, seeds):
        both = {"theirs": [programs.need("kubectl")], "ours": [fixture.lab.mk, "kubectl"]}
        cluster = Cluster(fixture.lab, "sequences", agent=False)
        self.addCleanup(cluster.host.end)
        cluster.start()
        for seed in seeds:
            with self.subTest(seed=seed):
                theirs, ours = (Client(cluster, program, f"{name}-{seed}") for name, program in both.items())
                history = []
                for step in steps(seed, 8):
                    history.append(json.dumps(step))
                    self.assertEqual(ours.step(*step), theirs.step(*step), "\n".join(history))

    def test_a_few_seeds(self):
        self.compare(range(2))

    @fixture.long
    def test_many_seeds(self):
        self.compare(range(2, 40))
