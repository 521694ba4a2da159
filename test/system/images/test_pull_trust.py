"""Which CAs image pulls trust, and what they say of a certificate that fails."""

import os
import pathlib
import shutil

from lab import fixture
from lab.cluster import Cluster
from lab.connect_proxy import ConnectProxy
from lab.fixture import pod
from lab.https import HttpsServer
from lab.wait import eventually
from test_registry import Handler, Misbehaviour

MALFORMED = "-----BEGIN CERTIFICATE-----\nbm90IG9uZQ==\n-----END CERTIFICATE-----\n"
DAY = 86400


class Registry(Handler):
    behaviour = Misbehaviour()


class PullTrust(fixture.PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.registries = {name: HttpsServer(fixture.lab.NETWORK + ".1", Registry) for name in ("file", "directory", "system")}
        for registry in cls.registries.values():
            cls.addClassCleanup(registry.close)
        cls.cluster = Cluster(fixture.lab, "trust")
        cls.addClassCleanup(cls.cluster.host.end)
        cls.directories = {name: pathlib.Path(cls.cluster.host.folder, name) for name in ("directory", "system")}
        for name, directory in cls.directories.items():
            directory.mkdir()
            shutil.copy(cls.registries[name].certificate, directory / "company.crt")
            (directory / "damaged.crt").write_text(MALFORMED)
        cls.cluster.host.run("mount", "--bind", str(cls.directories["system"]), "/etc/ssl/certs")

    def setUp(self):
        """Each test starts the server itself."""

    def start_with(self, **variables):
        others = {name: value for name, value in os.environ.items() if not name.startswith("SSL_CERT_")}
        self.cluster.environment = lambda: {**others, **variables}
        self.cluster.start().wait_ready(self.cluster.host.name)
        self.addCleanup(self.cluster.stop)
        super().setUp()

    def pod_of(self, registry, name):
        return pod(name, image=f"{self.registries[registry].endpoint}/{name}:v1", imagePullPolicy="Always")

    def refusal(self, registry):
        self.create(self.pod_of(registry, "refused"))
        return eventually(lambda: "TLS" in (said := self.events("refused").get("Failed", "")) and said, 20, "the failure")

    def test_ssl_cert_file_leaves_the_directory_of_the_system(self):
        self.start_with(SSL_CERT_FILE=self.registries["file"].certificate)
        self.start(self.pod_of("file", "by-file"))
        self.start(self.pod_of("system", "by-system"))
        self.assertRegex(self.refusal("directory"), "is not trusted .*self.signed certificate.*set tls.ca_file")

    def test_ssl_cert_dir_replaces_the_directory_of_the_system(self):
        self.start_with(SSL_CERT_DIR=f"/nonexistent:{self.directories['directory']}")
        self.start(self.pod_of("directory", "by-directory"))
        self.assertIn("is not trusted", self.refusal("system"))

    def test_a_changed_root_applies_without_a_restart(self):
        self.start_with()
        added = self.directories["system"] / "added.crt"
        shutil.copy(self.registries["file"].certificate, added)
        self.addCleanup(added.unlink, missing_ok=True)
        self.start(self.pod_of("file", "by-added"))
        added.unlink()
        self.assertIn("is not trusted", self.refusal("file"))

    def test_a_proxy_for_images_is_used_and_other_variables_of_k3s_are_reported(self):
        host, port = self.registries["system"].endpoint.split(":")
        with ConnectProxy(host, int(port), address=host) as proxy:
            self.start_with(CONTAINERD_HTTPS_PROXY=proxy.url, NO_PROXY="*", CONTAINERD_NO_PROXY="", K3S_DATA_DIR="/srv/k3s")
            self.start(self.pod_of("system", "by-proxy"))
            self.assertGreater(proxy.tunnels, 0)
        self.assertIn("MK_DATA_DIR", self.cluster.wait_finding("K3sInputIgnored")["what"])


class WrongClock(fixture.PodsOnSharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.registry = HttpsServer(fixture.lab.NETWORK + ".1", Registry)
        cls.addClassCleanup(cls.registry.close)
        cls.cluster = Cluster(fixture.lab, "behind").with_clock(-2 * DAY)
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.environment = lambda: {**cls.cluster.clock.environment(), "SSL_CERT_FILE": cls.registry.certificate}
        cls.cluster.start().wait_ready(cls.cluster.host.name)

    def test_a_certificate_that_is_not_yet_valid_points_to_the_clock(self):
        self.create(pod("early", image=self.registry.endpoint + "/early:v1", imagePullPolicy="Always"))
        said = eventually(lambda: "TLS" in (text := self.events("early").get("Failed", "")) and text, 20, "the failure")
        self.assertIn("is not yet valid; this machine's clock says", said)
        self.assertNotIn("insecure_skip_verify", said)
