"""Manifests that lie in a folder of the server."""

import os
import pathlib
import stat
import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.manual import shell
from lab.wait import eventually

NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n---\n"
CONFIG = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: shop}\n---\n"


@fixture.unprivileged
class Manifests(unittest.TestCase):
    def test_a_cluster_is_set_up_by_files(self):
        cluster = Cluster(fixture.lab, "files", agent=False).with_clock()
        self.addCleanup(cluster.host.end)
        folder = os.path.join(cluster.data, "server", "manifests")
        os.makedirs(folder, mode=0o700)
        path = os.path.join(folder, "shop.YAML")

        def write(text):
            with open(path, "w", encoding="utf-8") as out:
                out.write(text)

        def there():
            return {each["metadata"]["name"] for each in cluster.api.get("/api/v1/namespaces/shop/configmaps")["items"]}

        write(CONFIG % "one" + CONFIG % "two" + NAMESPACE)
        cluster.start()
        eventually(lambda: there() >= {"one", "two"}, 20, "what the file has")
        write(NAMESPACE + CONFIG % "one" + CONFIG % "three")
        cluster.clock.hurry(lambda: "three" in there() and "two" not in there(), 30, "what it has now")
        write("```yaml\n" + NAMESPACE)
        record = "/api/v1/namespaces/kube-system/configmaps/mk-manifests"
        cluster.clock.hurry(lambda: "line 1: a code fence" in cluster.api.get(record)["data"]["shop.YAML"], 30, "the cause")

    def test_an_object_that_moves_to_a_file_with_a_typo_stays(self):
        cluster = Cluster(fixture.lab, "typo", agent=False).with_clock()
        self.addCleanup(cluster.host.end)
        folder = pathlib.Path(cluster.data, "server", "manifests")
        folder.mkdir(mode=0o700, parents=True)
        (folder / "old.yaml").write_text(NAMESPACE + CONFIG % "moved" + CONFIG % "removed")
        cluster.start()

        def record():
            return cluster.api.request("GET", "/api/v1/namespaces/kube-system/configmaps/mk-manifests").text

        def exists(name):
            return cluster.api.request("GET", "/api/v1/namespaces/shop/configmaps/" + name).status == 200

        cluster.clock.hurry(lambda: "shop/removed" in record(), 30, "the record of the objects")
        (folder / "new.yaml").write_text(CONFIG % "moved" + "a: [")
        (folder / "old.yaml").write_text(NAMESPACE)
        cluster.clock.hurry(lambda: "error" in record(), 30, "the cause")
        self.assertTrue(exists("moved"))
        (folder / "new.yaml").write_text(CONFIG % "moved")
        cluster.clock.hurry(lambda: not exists("removed"), 30, "the deletion")
        self.assertTrue(exists("moved"))

    def test_a_checkout_is_checked_as_a_whole_and_completed_at_each_start(self):
        cluster = Cluster(fixture.lab, "checkout", agent=False).with_clock()
        self.addCleanup(cluster.host.end)
        folder, values = pathlib.Path(cluster.data, "server", "manifests"), pathlib.Path(cluster.host.folder, "site.env")
        cluster.flags += ["--site-values-file", str(values)]
        values.write_text("TOWN=Hunter Two\n")
        values.chmod(0o600)
        (folder / ".github").mkdir(mode=0o700, parents=True)
        (folder / ".github" / "test.yaml").write_text(CONFIG % "Hidden")
        (folder / "compose.yaml").write_text("services: {web: {image: nginx}}\n")
        (folder / "a.yaml").write_text(CONFIG % "deleted" + (CONFIG % "edited").replace("---", "data: {a: $(mk.site.TOWN)}"))
        (folder / "z.yaml").write_text(NAMESPACE)

        def line():
            return next((each for each in shell(cluster, "mk status").stdout.splitlines() if "Manifests" in each), "")

        (folder / "bad.yaml").write_text(CONFIG % "$(mk.site.TOWN)")
        cluster.start()
        for text, said in ((CONFIG % "$(mk.site.TOWN)", "Invalid value"),
                           ((CONFIG % "a").replace("---", "dat: {}"), "field not declared"),
                           ((CONFIG % "a").replace("shop", "shpo"), "not found")):
            (folder / "bad.yaml").write_text(text)
            cluster.clock.hurry(lambda: "NOT applied: bad.yaml" in (seen := line()) and said in seen, 30, said)
            self.assertEqual(cluster.api.request("GET", "/api/v1/namespaces/shop").status, 404)
        self.assertNotIn("Hunter", pathlib.Path(cluster.log).read_text())
        (folder / "bad.yaml").unlink()
        cluster.clock.hurry(lambda: "applied, healthy" in line(), 30, "the set")
        self.assertRegex(line(), r"directory +[0-9a-f]{12} .*no manifests: 1")
        self.assertEqual(cluster.client(cluster.credentials().nobody()).request("GET", "/mk/v1/manifests").status, 403)

        maps = "/api/v1/namespaces/shop/configmaps/"
        cluster.api.expect(200, "DELETE", maps + "deleted")
        cluster.api.patch("merge", maps + "edited", {"data": {"a": "by hand"}})
        cluster.stop()
        cluster.start()
        eventually(lambda: "applied, healthy" in line() and cluster.api.get(maps + "deleted"))
        self.assertEqual(cluster.api.get(maps + "edited")["data"], {"a": "by hand"})

    def test_the_error_of_a_secret_quotes_none_of_its_data(self):
        cluster = Cluster(fixture.lab, "quiet", agent=False)
        self.addCleanup(cluster.host.end)
        folder = pathlib.Path(cluster.data, "server", "manifests")
        folder.mkdir(mode=0o700, parents=True)
        (folder / "login.yaml").write_text("{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {hunter2 x: y}}")
        record = "/api/v1/namespaces/kube-system/configmaps/mk-manifests"
        cluster.start()
        said = eventually(lambda: cluster.api.get(record)["data"]["login.yaml"], 30, "the error")
        self.assertIn("the API refuses it", said)
        self.assertNotIn("hunter2", said + pathlib.Path(cluster.log).read_text())

    def test_only_root_may_write_there(self):
        cluster = fixture.shared_cluster()
        folder = os.stat(os.path.join(cluster.data, "server", "manifests"))
        self.assertEqual((folder.st_uid, stat.S_IMODE(folder.st_mode)), (os.geteuid(), 0o700))

    def test_k3s_verbs_are_understood(self):
        cluster = fixture.shared_cluster()
        for words in (("etcd-snapshot", "list"), ("ctr", "images", "ls"), ("ctr", "-n", "k8s.io", "--address=/a", "i", "ls")):
            done = cluster.host.run(fixture.lab.mk, *words, "--data-dir", cluster.data, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
        refused = cluster.host.run(fixture.lab.mk, "ctr", "containers", "ls", check=False)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("`mk crictl ps`", refused.stderr)
