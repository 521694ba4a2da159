"""Compares what `mk compose convert` reads with what `docker compose config` reads.

MK_COMPOSE_PROJECTS names a directory with further projects, one in each subdirectory.
"""

import json
import os
import pathlib
import random
import re
import subprocess
import tempfile
import unittest

import yaml

from lab import fixture, programs
from lab.compose import write_project
from test_compose import COMPARED, SIMPLE, postgres_project

FORMS = {
    ".env": "\ufeffexport A=1\r\nB: two words # remark\r\nEMPTY=\r\nC=\"${A}\\t\\$A\"\r\nCOMPOSE_PROFILES=on\r\n",
    "base/common.yaml": """
        services:
          base: {image: base, environment: [FROM_BASE=1, KEPT=1], volumes: [./own:/own], ports: ['81:80'], command: old}
    """,
    "docker-compose.yml": """
        name: My_Shop${A}
        x-first: &first {image: first, restart: always}
        x-second: &second {image: second, working_dir: /w}
        services:
          merged:
            restart: on-failure:3
            <<: [*first, *second]
            environment: {OCTAL: 010, HEX: 0x1F, FLOAT: 1.50, YES: yes, BOOL: True, TIME: 22:22, A: , NAME: $COMPOSE_PROJECT_NAME}
            command: a  "b c" d\\ e '$$f' "" > log
            ports: ['22:22', '[::]:23:23', '127.0.0.1:5000-5001:6000-6001/udp', {target: 1, published: '2'}]
            volumes: [first:/a, first:/b/:ro, /anonymous, ~/home:/home]
          extended:
            extends: {file: base/common.yaml, service: base}
            environment: ['KEPT=${B}', 'D=${EMPTY:-${C}}', 'E=${EMPTY-x}${A:+y}']
            env_file: [{path: absent.env, required: false}]
            profiles: ['on']
          inactive: {image: x, profiles: ['off'], unknown_to_mk_but: !reset null, mac_address: '02:00:00:00:00:01'}
        volumes: {first: , second: {name: named}}
    """,
    "docker-compose.override.yml": """
        services:
          merged: {volumes: [second:/a], environment: [HEX=new], ports: ['24:24'], working_dir: !reset null}
          extended: {ports: !override ['82:80'], command: [new], environment: {FROM_BASE: }}
    """}
PIECES = ["$A", "${A}", "$$", "${U:-", "${A:-", "${E:+", "${A+", "${E-", "}", "}", "{", " ", "#", " #", "x", "\\", "\\n",
          "'", '"', "=",
          "é", "$", ":", "\\$", "$U"]


def run_in(directory, *words):
    return subprocess.run(words, cwd=directory, capture_output=True, text=True, timeout=60, check=False,
                          env={"PATH": os.environ["PATH"], "HOME": str(directory), "MK_DATA_DIR": "/nonexistent"})


def read_by_compose(directory):
    """The services in the form of read_by_mk(), or None if Compose refuses the project."""
    done = run_in(directory, programs.need("docker-compose"), "config", "--format", "json")
    if done.returncode != 0:
        return None
    project, out = json.loads(done.stdout.replace("$$", "$")), {}
    for name, service in project["services"].items():
        volumes = {each["target"]: project["volumes"][each["source"]]["name"] for each in service.get("volumes", [])
                   if each["type"] == "volume" and "source" in each}
        out[re.sub("[_.]", "-", name.lower())] = {
            "project": project["name"], "image": service.get("image"), "directory": service.get("working_dir"),
            "environment": {key: value for key, value in service.get("environment", {}).items() if value is not None},
            "words": (service.get("entrypoint") or []) + (service.get("command") or []),
            "test": [each for each in service.get("healthcheck", {}).get("test", [])[1:]],
            "ports": {(each.get("host_ip", "").replace("0.0.0.0", ""), int(each.get("published", 0)),
                       each["target"], each["protocol"])
                      for each in service.get("ports", []) if service.get("network_mode") != "host"},
            "mounts": {os.path.normpath(each["target"]): each.get("read_only", False) for each in service.get("volumes", [])},
            "volumes": volumes}
    return out


def read_by_mk(directory, expected):
    """`expected` only chooses among the mounts, and says what Compose leaves open."""
    done = run_in(directory, fixture.lab.mk, "compose", "convert", "--with-secrets")
    if done.returncode != 0:
        return done.stderr
    objects = {(each["kind"], each["metadata"]["name"]): each for each in yaml.load_all(done.stdout, yaml.CSafeLoader)}

    def secret(name):
        return objects["Secret", name]["stringData"]

    out = {}
    for (kind, name), workload in objects.items():
        if kind not in ("Deployment", "Job"):
            continue
        container, known = workload["spec"]["template"]["spec"]["containers"][0], (expected or {}).get(name, {})
        values = {key: value for each in container.get("envFrom", []) for key, value in secret(each["secretRef"]["name"]).items()}

        def expand(text, values=values):
            return re.sub(r"\$\$|\$\(([^)]*)\)", lambda found: values.get(found[1], found[0]) if found[1] else "$", text)

        for each in container.get("env", []):
            source = each.get("valueFrom", {}).get("secretKeyRef")
            values[each["name"]] = secret(source["name"])[source["key"]] if source else expand(each["value"])
        test = [expand(each) for each in container.get("readinessProbe", {}).get("exec", {}).get("command", [])]
        mounts = {each["mountPath"]: each for each in container["volumeMounts"]}
        has_added_shell = test[:2] == ["/bin/sh", "-c"] != known.get("test", [])[:2]
        out[name] = {
            "project": workload["metadata"]["labels"]["compose.mk.io/project"],
            "image": known.get("image") and container["image"],
            "directory": container.get("workingDir"),
            "environment": {key: value for key, value in values.items() if not key.startswith("mk.io/")},
            "words": [expand(each) for each in container.get("command", []) + container.get("args", [])],
            "test": [] if test == ["mk.io/image-healthcheck"] else test[2:] if has_added_shell else test,
            "ports": {(each.get("hostIP", ""), each["hostPort"] * (each["hostPort"] < 61000),
                       each["containerPort"], each["protocol"].lower())
                      for each in container.get("ports", [])},
            "mounts": {path: mounts[path].get("readOnly", False) and (known["mounts"][path] or "--" not in mounts[path]["name"])
                       for path in known.get("mounts", {}) if path in mounts},
            "volumes": {path: objects.get(("PersistentVolumeClaim", mounts[path]["name"]), {"metadata": {"annotations": {
                "compose.mk.io/source": source}}})["metadata"]["annotations"]["compose.mk.io/source"]
                for path, source in known.get("volumes", {}).items()}}
    return out


@fixture.unprivileged
class Files(unittest.TestCase):
    maxDiff = None

    def compare(self, files):
        """Returns whether both programs have accepted the project."""
        with tempfile.TemporaryDirectory(prefix="a", suffix="-shop") as directory:
            expected = read_by_compose(write_project(pathlib.Path(directory), files))
            found = read_by_mk(directory, expected)
        if expected is None:
            self.assertIsInstance(found, str, files)
        else:
            self.assertEqual(found, expected, files)
        return expected is not None

    def test_the_projects_of_the_tests(self):
        example = pathlib.Path(__file__).parents[3] / "examples/from-compose/compose.yaml"
        database = {name: text for name, text in postgres_project().items() if name != "uploads/photo"}
        for files in (FORMS, COMPARED, SIMPLE, database, {"compose.yaml": example.read_text(), ".env": "DB_PASSWORD=x"}):
            self.assertTrue(self.compare(files))

    def test_generated_values(self):
        accepted = 0
        for seed in range(int(os.environ.get("MK_COMPOSE_SEEDS", "40"))):
            chance = random.Random(seed)
            first, second, third = ("".join(chance.choices(PIECES, k=chance.randint(1, 5))) for _ in range(3))
            quote = chance.choice(["", "'", '"'])
            service = {"image": "x", "env_file": "v.env", "environment": {"W": second},
                       "command": "run " + third.replace("{", "")}
            accepted += self.compare({".env": "A=a b\nE=\n", "v.env": f"V={quote}{first}{quote}\n",
                                      "compose.yaml": json.dumps({"services": {"a": service}})})
        self.assertGreater(accepted, 5)

    @fixture.for_machines("MK_COMPOSE_PROJECTS" in os.environ, "a directory of Compose projects")
    def test_other_projects(self):
        for directory in sorted(pathlib.Path(os.environ["MK_COMPOSE_PROJECTS"]).iterdir()):
            expected = read_by_compose(directory)
            found = read_by_mk(directory, expected)
            with self.subTest(directory.name):
                if not isinstance(found, str):
                    self.assertEqual(found, expected)
