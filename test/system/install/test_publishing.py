"""packaging/publish.py with a mock of GitHub, the real skopeo and a real registry."""

import base64
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request

from lab import fixture, github, programs
from lab.source import HASHED_TOKEN
from lab.wait import eventually
from oci_image import INDEX_TYPE, MANIFEST_TYPE, Image, Layer, write_tarball
from test_install import ARCHITECTURE, PACKAGING, SCRIPT

ARCHITECTURES = ("amd64", "arm64", "arm")
USER = "workflow"


class Publishing(unittest.TestCase):
    def setUp(self):
        programs.need("skopeo")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.checkout, self.files = self.folder / "checkout", self.folder / "files"
        shutil.copytree(PACKAGING, self.checkout / "packaging")
        shutil.copy(PACKAGING + "/../.gitignore", self.checkout)
        (self.checkout / "include/mk/base").mkdir(parents=True)
        self.git("init")
        self.github = github.GitHub(self, f"{fixture.lab.NETWORK}.1")
        self.host = fixture.lab.host("runner")
        self.addCleanup(self.host.end)
        self.host.run("mount", "-t", "tmpfs", "own", "/var/lib")  # skopeo keeps a cache there
        self.registry = self.host.at(5000)
        settings = self.folder / ".config/containers/registries.conf"
        settings.parent.mkdir(parents=True)
        settings.write_text(f'[[registry]]\nlocation = "{self.registry}"\ninsecure = true\n')
        (self.folder / "users").write_text(f"{USER}:{HASHED_TOKEN}\n")
        (self.folder / "registry.yml").write_text(json.dumps({
            "version": 0.1, "storage": {"filesystem": {"rootdirectory": str(self.folder / "storage")}},
            "auth": {"htpasswd": {"realm": "tests", "path": str(self.folder / "users")}}, "http": {"addr": self.registry}}))
        self.host.start(self.host.folder + "/registry.log", "docker-registry", "serve", str(self.folder / "registry.yml"))
        eventually(lambda: self.manifest("none") is None, 20, "the registry")

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@example.org", *words], cwd=self.checkout, check=True,
                       capture_output=True)

    def build(self, tag):
        """Tags a commit, and lays out small files as packaging/build.sh does."""
        (self.checkout / "include/mk/base/version.h").write_text(f'inline constexpr std::string_view kVersion = "{tag}";\n')
        self.git("add", ".")
        self.git("commit", "-m", tag)
        self.git("tag", tag)
        shutil.rmtree(self.files, ignore_errors=True)
        self.files.mkdir()
        url = self.github.download_url(tag)
        (self.files / "release.json").write_text(json.dumps({"version": tag, "url": url}))
        (self.files / "install.sh").write_text(pathlib.Path(SCRIPT).read_text().replace("@URL@", url))
        for each in ARCHITECTURES:
            for name in (f"mk-linux-{each}", f"crun-linux-{each}", f"iptables-linux-{each}", f"mk_{tag[1:]}_{each}.deb"):
                (self.files / name).write_text(f"{name} of {tag}")
            layer = Layer()
            layer.text("/mk", tag + each)
            write_tarball(str(self.files / f"mk-image-{each}.tar"), [Image("mk:latest", [layer], {}, each)])
        self.write_checksums()

    def write_checksums(self):
        (self.files / "sha256sums").write_text("".join(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n"
                                                       for path in sorted(self.files.glob("[!s]*"))))

    def upload(self, tag, check=True, **variables):
        environment = {"PATH": os.environ["PATH"], "GITHUB_SERVER_URL": self.github.url, "GITHUB_ACTOR": USER,
                       "GITHUB_API_URL": self.github.url + "/api", "GITHUB_REPOSITORY": github.REPOSITORY,
                       "GITHUB_TOKEN": github.TOKEN, "MK_IMAGE_REPOSITORY": self.registry + "/shop/mk",
                       "HOME": str(self.folder), **variables}
        done = self.host.run(str(self.checkout / "packaging/publish.py"), "upload", tag, "--folder", str(self.files),
                             environment=environment, check=check)
        self.assertNotIn(github.TOKEN, done.stdout + done.stderr)
        self.assertEqual(done.returncode, 0 if check else 1, done.stderr)
        return done.stdout + done.stderr

    def release(self, tag, **variables):
        self.build(tag)
        return self.upload(tag, **variables)

    def manifest(self, reference):
        credentials = base64.b64encode(f"{USER}:{github.TOKEN}".encode()).decode()
        return get(f"http://{self.registry}/v2/shop/mk/manifests/{reference}",
                   Accept=f"{INDEX_TYPE}, {MANIFEST_TYPE}", Authorization="Basic " + credentials)

    def stable(self):
        """The version that the channel names. The image's tags must agree."""
        found = get(self.github.releases_url + "/latest/download/release.json")
        version = found and json.loads(found)["version"]
        for tag in ("stable", "latest"):
            self.assertEqual(self.manifest(tag), version and self.manifest(version.replace("+", "-")))
        return version

    def test_a_signed_release_installs_from_the_channel_and_has_one_image(self):
        tag, public = "v1.37.3+mk.2", self.folder / "release.pem"
        key = subprocess.check_output(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout"], text=True)
        subprocess.run(["openssl", "pkey", "-pubout", "-out", public], input=key, text=True, check=True)
        self.release(tag, MK_SIGNING_KEY_PEM=key)
        self.assertEqual(self.stable(), tag)
        self.assertEqual(self.github.latest.files, {path.name: path.read_bytes() for path in self.files.iterdir()})
        script = get(self.github.releases_url + "/latest/download/install.sh")
        self.github.add("v1.37.3+mk.3", {})  # the script stays with its own release
        subprocess.run(["sh", "-"], input=script, capture_output=True, check=True,
                       env={**os.environ, "INSTALL_MK_ROOT": str(self.folder / "root"), "INSTALL_MK_KEY": str(public)})
        self.assertEqual((self.folder / "root/usr/local/bin/mk").read_text(), f"mk-linux-{ARCHITECTURE} of {tag}")
        images = json.loads(self.manifest("v1.37.3-mk.2"))["manifests"]
        self.assertCountEqual([each["platform"]["architecture"] for each in images], ARCHITECTURES)
        for each in images:
            archive = self.files / f"mk-image-{each['platform']['architecture']}.tar"
            self.assertIn(self.manifest(each["digest"]), archive.read_bytes())

    def test_only_the_highest_release_moves_the_channel(self):
        self.assertIn("not signed", self.release("v1.37.3+mk.10"))
        for tag in ("v1.38.0+mk.1-rc.1", "v1.36.9+mk.11", "v1.37.3+mk.9"):
            self.assertIn("stays where it is", self.release(tag))
            self.assertIsNotNone(get(self.github.download_url(tag) + "/sha256sums"))
            self.assertIsNotNone(self.manifest(tag.replace("+", "-")))
        self.assertEqual([each.tag_name for each in self.github.releases if each.prerelease], ["v1.38.0+mk.1-rc.1"])
        self.assertEqual(self.stable(), "v1.37.3+mk.10")
        self.release("v1.37.4+mk.1")
        self.assertEqual(self.stable(), "v1.37.4+mk.1")

    def test_a_failed_upload_shows_nothing_and_can_be_repeated(self):
        tag = "v1.37.3+mk.2"
        self.build(tag)
        self.github.failing_uploads["mk-linux-arm"] = 2  # and the registry refuses the third attempt
        said = self.upload(tag, check=False, GITHUB_ACTOR="stranger")
        self.assertRegex(said, "(?s)attempt 2 of 3 failed: .* 502 .*attempt 3 of 3 failed: .*skopeo.*run this command again")
        self.assertEqual([each.draft for each in self.github.releases], [True])
        self.assertEqual((self.stable(), self.manifest("v1.37.3-mk.2")), (None, None))
        self.upload(tag)
        self.assertEqual(self.stable(), tag)
        [published] = self.github.releases
        before = dict(published.files)
        (self.files / "mk-linux-arm").write_text("built again")
        self.write_checksums()
        self.assertIn("published already", self.upload(tag))
        self.assertEqual((self.github.releases, published.files), ([published], before))

    def test_a_wrong_tag_or_folder_publishes_nothing(self):
        tag = "v1.37.3+mk.2"
        self.build(tag)
        self.assertIn("is not of the form", self.upload("v1.37.3", check=False))
        self.assertIn("is not the version in", self.upload("v1.37.3+mk.3", check=False))
        self.assertIn("401", self.upload(tag, check=False, GITHUB_TOKEN="expired"))
        self.assertIn("was not built as", self.upload(tag, check=False, GITHUB_SERVER_URL=self.github.url + "/other"))
        (self.files / "mk-linux-arm").write_text("damaged")
        self.assertIn("does not have the checksum", self.upload(tag, check=False))
        (self.files / "mk-linux-arm").unlink()
        self.write_checksums()
        self.assertIn("lacks mk-linux-arm", self.upload(tag, check=False))
        (self.checkout / "note").write_text("new")
        self.assertIn("changes that are in no commit", self.upload(tag, check=False))
        self.git("commit", "--allow-empty", "-m", "later")
        self.assertIn("does not name the commit", self.upload(tag, check=False))
        self.assertEqual(self.github.releases, [])


def get(url, **headers):
    """The body, or None after a 404."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, headers=headers), timeout=30) as answer:
            return answer.read()
    except urllib.error.HTTPError as error:
        if error.code != 404:
            raise
        return None
