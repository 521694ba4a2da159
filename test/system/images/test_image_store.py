"""`mk images`, the directory agent/images, and registries with TLS."""

import glob
import json
import os
import unittest
from pathlib import Path

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.https import HttpsServer
from lab.laboratory import tools_image, tools_layer
from lab.terminal import interrupt_at
from lab.wait import eventually
from oci_image import Image, architecture, write_tarball
from test_registry import PASSWORDS, Handler, Misbehaviour, basic

# Serves the files of a directory with TLS on the loopback. Arguments: the directory, a certificate and its key.
LOOPBACK_REGISTRY = """
import http.server, os, ssl, sys
os.chdir(sys.argv[1])
server = http.server.ThreadingHTTPServer(("127.0.0.1", 5443), http.server.SimpleHTTPRequestHandler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[2], sys.argv[3])
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"""


class BlobStore(Handler):
    behaviour = Misbehaviour()


class Redirector(Handler):
    target = None

    def do_GET(self):
        self.answer(307, b"", {"Location": self.target + self.path})


class ImageStore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.public, cls.private = (HttpsServer(fixture.lab.NETWORK + ".1", each) for each in (BlobStore, Redirector))
        cls.addClassCleanup(cls.public.close)
        cls.addClassCleanup(cls.private.close)
        Redirector.target = cls.public.url
        cls.cluster = Cluster(fixture.lab, "images")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.environment = lambda: {**os.environ, "SSL_CERT_FILE": cls.public.certificate}
        with open(cls.cluster.registries, "w", encoding="ascii") as out:
            out.write(json.dumps({"configs": {cls.private.endpoint: {"tls": {"ca_file": cls.private.certificate}}}}))
        cls.cluster.start().with_node()
        cls.space = cls.cluster.namespace()
        cls.pods = f"/api/v1/namespaces/{cls.space}/pods"

    def mk(self, *words, check=True):
        return self.cluster.host.run(self.cluster.lab.mk, *words, "--data-dir", self.cluster.data,
                                     "--config", "/nonexistent", check=check)

    def images(self, *words, check=True):
        return self.mk("images", *words, check=check)

    def run_pod(self, name, image, **more):
        self.cluster.api.create(self.pods, pod(name, image=image, imagePullPolicy="IfNotPresent", **more))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, name)), 60, f"pod {name}")

    def import_image(self, name):
        tarball = self.cluster.host.folder + "/image.tar"
        write_tarball(tarball, [tools_image(name, name.encode())])
        self.images("import", tarball)

    def test_an_image_is_imported_from_a_pipe(self):
        cluster, tarball = self.cluster, self.cluster.host.folder + "/piped.tar"
        write_tarball(tarball, [tools_image("example.com/piped:v1", b"piped")])
        words = f"{cluster.lab.mk} images import - --data-dir {cluster.data} --config /nonexistent"
        self.assertEqual(cluster.host.run("sh", "-c", f"head -c 3000 {tarball} | {words}", check=False).returncode, 1)
        self.assertIn("imported example.com/piped:v1", cluster.host.run("sh", "-c", f"gzip -1 < {tarball} | {words}").stdout)
        self.assertIn("example.com/piped:v1", self.images("list").stdout)

    def test_the_images_of_a_list_are_pulled(self):
        name = self.private.endpoint + "/listed:v1"
        with open(self.cluster.data + "/agent/images/list.txt", "w", encoding="utf-16", newline="\r\n") as out:
            out.write(f"# for the tills\n127.0.0.1:1/unreachable:v1\n\n  {name}\n")
        eventually(lambda: name in self.images("list").stdout, 30, "the listed image")
        self.assertIn("unreachable:v1", self.cluster.wait_finding("ImageListNotPulled")["what"])
        os.remove(self.cluster.data + "/agent/images/list.txt")

    def test_files_that_fail_are_findings_until_they_work_or_are_removed(self):
        folder = Path(self.cluster.data, "agent/images")
        (folder / "huge.txt").write_text("#" * 300_000)
        (folder / "cut.tar").write_text("no archive")
        (folder / "later.txt").write_text(self.public.endpoint + "/fails:v1")
        self.assertIn("huge.txt is larger than the limit", self.cluster.wait_finding("ImageListUnreadable")["what"])
        self.assertIn("cut.tar", self.cluster.wait_finding("ImageImportFailed")["what"])
        cure = self.cluster.wait_finding("ImageListNotPulled")["cure"]
        BlobStore.behaviour.mended.add("fails")
        self.cluster.host.run("sh", "-c", cure)
        (folder / "huge.txt").unlink()
        write_tarball(str(folder / "cut.tar"), [tools_image("example.com/whole:v1")])
        eventually(lambda: "agent/images" not in json.dumps(self.cluster.doctor()), 30, "the end of the findings")

    def pull_command(self, name):
        return ["env", "SSL_CERT_FILE=" + self.public.certificate, self.cluster.lab.mk, "images", "pull", "-o", "json",
                f"{self.public.endpoint}/{name}:v1", "--data-dir", self.cluster.data, "--config", "/nonexistent"]

    def test_an_interrupted_pull_is_run_again_and_its_image_runs(self):
        interrupt_at(self.cluster.host, "/hangs:v1 (", *self.pull_command("hangs"))
        BlobStore.behaviour.mended.add("hangs")
        BlobStore.behaviour.release.set()
        [image] = json.loads(self.cluster.host.run(*self.pull_command("hangs")).stdout)["items"]
        self.assertEqual((image["pinned"], image["platform"]), (False, "linux/" + architecture()))
        self.cluster.api.create(self.pods, pod("pulled", image=image["names"][0], imagePullPolicy="Never"))
        eventually(lambda: must_be_ready(self.cluster.pod(self.space, "pulled")), 60, "the pod")

    def test_a_pull_uses_the_credentials_of_the_node(self):
        name, password = next(iter(PASSWORDS.items()))
        self.assertEqual(self.cluster.host.run(*self.pull_command(name), check=False).returncode, 1)
        config = Path(self.cluster.data, "agent/config.json")
        config.write_text(json.dumps({"auths": {self.public.endpoint: {"auth": basic(password).split()[1]}}}))
        self.addCleanup(config.unlink)
        self.cluster.host.run(*self.pull_command(name))

    def test_the_settings_of_an_installed_agent_apply(self):
        folder = Path(self.cluster.host.folder, "installed")
        folder.mkdir()
        (folder / "service.args").write_text("agent --data-dir " + self.cluster.data)
        self.import_image("example.com/installed:v1")
        listed = self.cluster.host.run(self.cluster.lab.mk, "images", "ls", "--config", f"{folder}/config.yaml")
        self.assertIn("example.com/installed:v1", listed.stdout)

    def test_an_import_is_pruned_once_its_last_tag_has_moved(self):
        def build(tag, content):
            tarball = self.cluster.host.folder + "/build.tar"
            write_tarball(tarball, [tools_image("example.com/build:" + tag, content)])
            return json.loads(self.images("import", tarball, "-o", "json").stdout)["items"][0]["id"]

        build("stable", b"1")
        stable, replaced, newest = (build("dev", content) for content in (b"1", b"2", b"3"))
        pruned = {each["id"] for each in json.loads(self.images("prune", "-o", "json").stdout)["items"]}
        self.assertEqual(pruned & {stable, replaced, newest}, {replaced})

    def test_an_image_for_another_architecture_is_reported_and_started(self):
        name, tarball = "example.com/foreign:v1", self.cluster.host.folder + "/foreign.tar"
        write_tarball(tarball, [Image(name, [tools_layer()], {"Cmd": ["/bin/serve"], "Env": ["PATH=/bin"]}, "s390x")])
        wanted = f'image "{name}" is built for linux/s390x, but this node is linux/{architecture()}'
        self.assertIn(wanted, self.images("import", tarball).stderr)
        self.run_pod("foreign", name)
        events = f"/api/v1/namespaces/{self.space}/events?fieldSelector=reason=ImageArchitectureMismatch"
        [event] = eventually(lambda: self.cluster.api.get(events)["items"], 30, "the event")
        self.assertEqual((event["type"], event["involvedObject"]["name"]), ("Warning", "foreign"))
        self.assertIn(wanted, event["message"])

    def test_a_damaged_layer_is_unpacked_again(self):
        cluster = Cluster(fixture.lab, "layers")
        self.addCleanup(cluster.host.end)
        tarball = cluster.data + "/agent/images/app.tar"
        os.makedirs(os.path.dirname(tarball))
        write_tarball(tarball, [tools_image("example.com/app:v1", b"app")])
        cluster.start()
        eventually(lambda: os.path.exists(cluster.data + "/agent/images/imported"), 30, "the import")
        cluster.stop()
        path = max(glob.glob(cluster.data + "/agent/layers/*/diff/bin/*"), key=lambda each: os.lstat(each).st_size)
        os.truncate(path, 0)
        cluster.host.run(cluster.lab.mk, "images", "import", tarball, "--data-dir", cluster.data, "--config", "/nonexistent")
        self.assertGreater(os.path.getsize(path), 0)
        os.remove(path)
        cluster.start()
        eventually(lambda: os.path.exists(path), 30, "the repair from the tarball")

    def test_ca_file_adds_to_the_roots_of_the_system(self):
        self.run_pod("redirected", self.private.endpoint + "/redirected:v1")

    def test_a_registry_on_the_loopback_may_use_tls(self):
        folder, image = self.cluster.host.folder + "/registry", tools_image("local", b"local")
        files = {"manifests/v1": image.blobs[image.digest], **{"blobs/" + key: data for key, data in image.blobs.items()}}
        for path, data in files.items():
            os.makedirs(os.path.dirname(f"{folder}/v2/local/{path}"), exist_ok=True)
            with open(f"{folder}/v2/local/{path}", "wb") as out:
                out.write(data)
        key = os.path.dirname(self.private.certificate) + "/key"
        self.cluster.host.start(folder + "/log", "/usr/bin/python3", "-c", LOOPBACK_REGISTRY, folder,
                                self.private.certificate, key)
        eventually(lambda: ":5443" in self.cluster.host.run("ss", "-ltn").stdout, 30, "the registry")
        self.run_pod("local", "localhost:5443/local:v1")

    def test_only_unused_images_are_removed(self):
        old, used, volume = (f"{self.public.endpoint}/{name}:v1" for name in ("old", "used", "volume"))
        self.run_pod("old", old)
        self.run_pod("used", used, spec={"volumes": [{"name": "v", "image": {"reference": volume}}]},
                     volumeMounts=[{"name": "v", "mountPath": "/v"}])
        self.import_image("example.com/imported:v1")
        self.cluster.api.delete(self.pods + "/old?gracePeriodSeconds=0")
        layers = lambda: len(os.listdir(self.cluster.data + "/agent/layers"))  # noqa: E731
        before = layers()
        eventually(lambda: f"removed {old}" in self.images("prune").stdout, 60, "the prune")
        self.assertLess(layers(), before)
        self.assertNotIn(old, self.images("list").stdout)
        self.assertIn("example.com/imported:v1", self.images("list").stdout)
        self.cluster.host.hide("crictl")
        self.import_image("example.com/other:v1")
        self.assertIn("removed example.com/other:v1", self.mk("crictl", "rmi", "--prune", "--all").stdout)
        self.import_image("example.com/imported:v1")
        self.assertEqual(self.images("remove", "example.com/absent:v1", check=False).returncode, 1)

        def remove_one_of_three():
            for name in (used, volume):
                refused = self.images("remove", name, check=False)
                self.assertEqual((refused.returncode, "is in use" in refused.stderr), (1, True), refused)
            listed = [line.split() for line in self.images("list").stdout.splitlines() if "/imported:" in line]
            self.assertIn("removed example.com/imported:v1", self.images("remove", listed[0][1]).stdout)

        remove_one_of_three()
        self.import_image("example.com/imported:v1")
        self.cluster.kill()  # the containers keep running
        self.addCleanup(self.cluster.start)
        remove_one_of_three()
