"""`mk kubectl` and the real kubectl read the same object from a YAML file, or both refuse it."""

import json

from lab import fixture
from lab.fixture import OnSharedCluster, need_kubectl

HEAD = b"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n"
TAILS = [
    b"  annotations:\n    description:\n", b"data:\n  a: |\n    x", b"data:\n  a: >+\n    x\n\n", b"data:\n  a: >+\n    x",
    b"data:\n  a: |-\n    x", b"data:\n  a: |\r\n    x\r\n    y\r\n", b"data:\n  a: |2\n      x\n    \ty\n",
    b"data:\n  a: b\n  c:d", b"data:\n  a: b\n  -a", b"data:\n  a: !!binary YQ==\n", b"data:\n  a: !!binary YWL/\n",
    b"data:\n  a: !!int b\n", b"data:\n  a: !own b\n", b"data:\n  a: !!str 1\n", b"data:\n  a: *none\n",
    b"  labels: &a {k: merged}\ndata:\n  k: own\n  <<: *a\n", b"  labels: &a {k: merged}\ndata:\n  <<: *a\n  k: own\n",
    b"data:\n  <<: [{k: first}, {k: second}]\n", b'data:\n  a: "\\_\\N\\e\\x41"\n', b'data:\n  a: "\\q"\n',
    b"data:\n  a: caf\xe9 # caf\xe9\n", b"data:\n  a: \x1b[0m\n", b'data:\n  a: "open\n  b: c\n', b"data:\n\ta: b\n",
    b"data: {a: fd00::, b: 'c:,'}\n", b"data:\n  a: one\n    two\n\n    three\n", b"data:\n  1: a\n  0x10: b\n",
    b"data:\n  a: \"it\\'s\"\n  b: it\\'s\n",
]

YAML = HEAD.decode() + "data:\n  a: \u00e9 <&>\n"
OBJECT = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": "\u00e9 } \" \U0001f600 /"}}
JSON, PRETTY = json.dumps(OBJECT), json.dumps(OBJECT, indent="\t", ensure_ascii=False)
LIST = {"apiVersion": "v1", "kind": "List", "items": [OBJECT, OBJECT | {"metadata": {"name": "b"}}]}
TWO = YAML + "---\n" + YAML.replace("name: a", "name: b")
SAVED = [text.encode() for text in (
    "\ufeff" + YAML, "\ufeff---\n" + YAML, "\ufeff" + PRETTY, TWO.replace("\n", "\r\n"), YAML.replace("\n", "\r"),
    YAML.replace(": ", ":\t"), YAML.replace("\n", " \t\n"), YAML.replace("  ", "\u00a0\u00a0"), YAML + "\n\n\n", YAML + "...\n",
    "---\n---\n# nothing\n---\n" + TWO + "---\n\n---\n", TWO.replace("---", "--- # next"), YAML + "---\nnull\n",
    "".join("  " + line for line in YAML.splitlines(True)), "", "# nothing\n", "---\n", YAML + "---\ntext\n",
    PRETTY, PRETTY.replace("\n", "\r\n"), JSON.replace("/", "\\/"), JSON + JSON, f"{PRETTY}\n{PRETTY}\n",
    f"{JSON}\n---\n{JSON}\n", JSON[:-1] + ",}", JSON[:-1], f"[{JSON}]", json.dumps(LIST), json.dumps(LIST | {"items": []}),
    json.dumps(LIST | {"kind": "ConfigMapList"}), json.dumps(LIST) + "\n" + JSON,
    json.dumps(LIST | {"kind": "ConfigMapList", "items": [{"metadata": {"name": "a"}}]}),
)] + [("\ufeff" + text).encode(encoding) for text in (TWO.replace("\n", "\r\n"), PRETTY, f"{JSON}\r\n{JSON}\r\n")
      for encoding in ("utf-16-le", "utf-16-be")]


@fixture.unprivileged
class YamlFiles(OnSharedCluster):
    def test_both_clients_agree(self):
        self.compare([HEAD + tail for tail in TAILS] + [(HEAD.decode() + "data: {a: \u00e9}\r\n").encode("utf-16")])

    def test_files_as_editors_and_other_tools_save_them(self):
        self.compare(SAVED)

    def compare(self, texts):
        need_kubectl()
        path = f"{self.cluster.host.folder}/{self.namespace}.yaml"

        def read(client):
            done = client("apply", "-n", self.namespace, "--dry-run=client", "--validate=false", "-o", "json", "-f", path,
                          check=False)
            return json.loads(done.stdout) if done.returncode == 0 else "refused"

        for text in texts:
            with self.subTest(text), open(path, "wb", buffering=0) as file:
                file.write(text)
                self.assertEqual(read(self.cluster.mk_kubectl), read(self.cluster.real_kubectl))
