"""`mk kubectl` and the real kubectl read the same object from a YAML file, or both refuse it."""

import json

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


class YamlFiles(OnSharedCluster):
    def test_both_clients_agree(self):
        need_kubectl()
        path = f"{self.cluster.host.folder}/{self.namespace}.yaml"

        def read(client):
            done = client("apply", "-n", self.namespace, "--dry-run=client", "--validate=false", "-o", "json", "-f", path,
                          check=False)
            return json.loads(done.stdout) if done.returncode == 0 else "refused"

        for text in [HEAD + tail for tail in TAILS] + [(HEAD.decode() + "data: {a: \u00e9}\r\n").encode("utf-16")]:
            with self.subTest(text), open(path, "wb", buffering=0) as file:
                file.write(text)
                self.assertEqual(read(self.cluster.mk_kubectl), read(self.cluster.real_kubectl))
