"""The processes that parse untrusted bytes (gateway, DNS, image decoders), as the kernel shows them."""

import bz2
import gzip
import hashlib
import http.client
import io
import json
import lzma
import os
import shutil
import signal
import socket
import tarfile
import tempfile
import time
import unittest

from lab import fixture
from lab.cluster import Cluster, tail
from lab.gateway import GROUP, OnGateways
from lab.wait import eventually

NOBODY, USER = 65534, 1234
SECRET = "marker-of-a-secret-setting"
# Prints the last four bytes of the reply to a query for an A record, which are the address if there is one.
QUERY = """
import socket, sys
name = b"".join(bytes([len(label)]) + label.encode() for label in sys.argv[1].split("."))
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
    client.settimeout(20)
    client.sendto(b"\\0\\1\\1\\0\\0\\1" + bytes(6) + name + b"\\0\\0\\1\\0\\1", ("127.0.0.1", 10053))
    print(socket.inet_ntoa(client.recv(512)[-4:]))
"""
# Answers every query with 192.0.2.7.
UPSTREAM = """
import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.77", 53))
while True:
    query, peer = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    record = b"\\xc0\\x0c\\0\\1\\0\\1" + bytes(4) + b"\\0\\4" + socket.inet_aton("192.0.2.7")
    server.sendto(query[:2] + b"\\x81\\x80\\0\\1\\0\\1" + bytes(4) + question + record, peer)
"""


def read(pid, name):
    with open(f"/proc/{pid}/{name}", encoding="utf-8", errors="replace") as file:
        return file.read()


def status_of(pid):
    return {name: value.split() for name, _, value in (line.partition(":") for line in read(pid, "status").splitlines())}


def has_ended(pid):
    try:
        return status_of(pid)["State"][0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def child_named(parent, name, other_than=None):
    """Waits until a child of any of the parent's threads has that name and a seccomp filter of its own."""
    def find():
        pids = [int(pid) for task in os.listdir(f"/proc/{parent}/task") for pid in read(parent, f"task/{task}/children").split()]
        inherited = status_of(parent)["Seccomp_filters"]
        return next((pid for pid in pids if pid != other_than and status_of(pid)["Name"] == [name]
                     and status_of(pid)["Seccomp_filters"] != inherited), None)

    return eventually(find, 20, "the process " + name)


def limit_of(pid, name):
    return next(line[len(name):].split()[:2] for line in read(pid, "limits").splitlines() if line.startswith(name))


def assert_confined(test, pid, memory, user=NOBODY, group=None):
    status = status_of(pid)
    test.assertEqual((status["Uid"], status["Gid"], status["Groups"]), ([str(user)] * 4, [str(group or user)] * 4, []))
    for name in ("CapInh", "CapPrm", "CapEff", "CapAmb"):
        test.assertEqual(int(status[name][0], 16), 0, name)
    test.assertEqual((status["NoNewPrivs"], status["Seccomp"]), (["1"], ["2"]))
    test.assertEqual(os.stat(f"/proc/{pid}/status").st_uid, 0, "the files of a process that is not dumpable are root's")
    test.assertNotIn(SECRET, read(pid, "environ"))
    test.assertEqual(limit_of(pid, "Max core file size"), ["0", "0"])
    has_shadow_memory = int(status["VmSize"][0]) > 1 << 30  # KiB; only a sanitizer maps that much
    test.assertEqual(limit_of(pid, "Max address space"), ["unlimited" if has_shadow_memory else str(memory)] * 2)


def assert_isolated(test, pid, memory, group=None):
    assert_confined(test, pid, memory, group=group)
    test.assertEqual(int(status_of(pid)["CapBnd"][0], 16), 0)
    test.assertEqual(os.listdir(f"/proc/{pid}/root"), [])
    test.assertEqual([line.split()[1:3] + line.split()[3].split(",")[:1] for line in read(pid, "mounts").splitlines()],
                     [["/", "tmpfs", "ro"]])
    test.assertNotEqual(os.readlink(f"/proc/{pid}/ns/mnt"), os.readlink(f"/proc/{status_of(pid)['PPid'][0]}/ns/mnt"))


class ClusterWithSecret(Cluster):
    def environment(self):
        return dict(super().environment(), MK_AGENT_TOKEN=SECRET, SSL_CERT_FILE=os.path.join(self.host.folder, "roots.pem"))


class SandboxedServers(OnGateways):
    @classmethod
    def setUpClass(cls):
        cls.cluster = ClusterWithSecret(fixture.lab, "confined").with_clock().start()
        cls.addClassCleanup(cls.cluster.host.end)
        cls.cluster.wait_ready(cls.cluster.host.name)

    def child(self, name, other_than=None):
        return child_named(self.cluster.server.find(), name, other_than)

    def resolve(self, name):
        return self.host.run("/usr/bin/python3", "-c", QUERY, name).stdout.strip()

    def test_the_gateway_is_isolated_and_still_trusts_the_cas_of_the_machine(self):
        bundle = eventually(lambda: self.api.get(self.core + "/configmaps/kube-root-ca.crt"), 20, "the cluster's CA")
        self.front()
        self.serve_host("api", 6443)
        self.make("httproutes", "api", {"parentRefs": [{"name": "front"}], "rules": [
            {"backendRefs": [{"name": "api", "port": 6443}]}]})
        assert_isolated(self, self.child("mk-gateway"), 2 << 30, group=65530)
        with open(os.path.join(self.host.folder, "roots.pem"), "w", encoding="ascii") as out:
            out.write(bundle["data"]["ca.crt"])
        validation = {"hostname": "kubernetes.default.svc", "wellKnownCACertificates": "System"}
        self.make("backendtlspolicies", "api", {"targetRefs": [{"group": "", "kind": "Service", "name": "api"}],
                                                "validation": validation})
        eventually(lambda: "gitVersion" in self.ask("api", "/a/../version", "--path-as-is"), 30, "the API server's response")
        os.remove(os.path.join(self.host.folder, "roots.pem"))
        self.cluster.clock.advance(11)
        self.api.patch("merge", f"{GROUP}/namespaces/{self.namespace}/backendtlspolicies/api",
                       {"spec": {"validation": {"hostname": "kubernetes.default"}}})
        eventually(lambda: self.ask("api", "/version", "-o", "/dev/null", "-w", "%{http_code}") == "502", 20, "the refusal")

    def test_dns_is_isolated_and_is_restarted_with_its_records(self):
        service = self.api.create(self.core + "/services", {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}})
        name = f"web.{self.namespace}.svc.cluster.local"
        first = self.child("mk-dns")
        eventually(lambda: self.resolve(name) == service["spec"]["clusterIP"], 20, "the Service's address")
        assert_isolated(self, first, 1 << 30)
        os.kill(first, signal.SIGKILL)
        eventually(lambda: has_ended(first), 10, "the end of mk-dns")
        self.assertEqual(self.resolve(name), service["spec"]["clusterIP"], "a query during the restart waits for its answer")
        assert_isolated(self, self.child("mk-dns", other_than=first), 1 << 30)

    def test_dns_follows_resolv_conf(self):
        upstream = self.host.start(os.path.join(self.host.folder, "upstream.log"), "/usr/bin/python3", "-c", UPSTREAM)
        self.addCleanup(upstream.kill)
        changed = os.path.join(self.host.folder, "resolv.conf")
        with open(changed, "w", encoding="ascii") as out:
            out.write("nameserver 127.0.0.77\n")
        self.child("mk-dns")
        self.host.run("mount", "--bind", changed, fixture.lab.resolv_conf)
        self.cluster.clock.hurry(lambda: self.resolve("outside.example") == "192.0.2.7", 30, "the new server's answer")


class SandboxLifetime(OnGateways):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(fixture.lab, "restarted").start()
        cls.addClassCleanup(cls.cluster.host.end)

    def children(self):
        return [child_named(self.cluster.server.find(), name) for name in ("mk-dns", "mk-gateway")]

    def resolves(self, name):
        reply = self.host.run("/usr/bin/python3", "-c", QUERY, f"{name}.{self.namespace}.svc.cluster.local")
        return reply.stdout.startswith("10.43.")

    def restart(self):
        self.cluster.stop()
        self.api.close()
        self.cluster.start()

    def echo(self, connection=None):
        if connection is None:
            with socket.create_connection((self.host.address, 7001), 20) as fresh:
                return self.echo(fresh)
        connection.sendall(b"x")
        return connection.recv(1) == b"x"

    def assert_serving(self, connection):
        self.assertEqual((self.echo(connection), self.echo(), self.resolves("echo")), (True, True, True))

    def test_dns_and_the_gateway_outlive_a_crash_and_an_upgrade_but_not_cleanup(self):
        self.host.start(os.devnull, "busybox", "nc", "-ll", "-p", "7000", "-e", "/bin/cat")
        for name in ("echo", "old"):
            self.serve_host(name, 7000)
        self.make("gateways", "tcp", {"gatewayClassName": "mk", "listeners": [{"name": "a", "port": 7001, "protocol": "TCP"}]})
        self.make("tcproutes", "echo", {"parentRefs": [{"name": "tcp"}], "rules": [
            {"backendRefs": [{"name": "echo", "port": 7000}]}]})
        eventually(lambda: self.echo() and self.resolves("old"), 30, "the route and the records")
        first = self.children()
        with socket.create_connection((self.host.address, 7001), 20) as held:
            self.cluster.kill()
            self.assert_serving(held)
            modes = self.host.run("sh", "-c", "cd /run/mk; stat -c %a:%u dns-* gateway-* dns-*/*.sock gateway-*/*.sock")
            self.assertEqual(modes.stdout.split(), ["700:0", "700:0", "600:0", "600:0"])
            self.restart()
            self.api.delete(self.core + "/services/old")
            eventually(lambda: not self.resolves("old"), 20, "a change in the adopted process")
            eventually(lambda: "adopted the running mk-gateway" in tail(self.cluster.log, 200), 20, "the adoption")
            self.assert_serving(held)
            self.assertFalse(any(has_ended(pid) for pid in first))

            self.cluster.mk = shutil.copy(fixture.lab.mk, self.host.folder + "/mk")
            self.restart()
            self.assert_serving(held)
            second = self.children()
            eventually(lambda: self.host.run("ss", "-Hltnp", "sport = :7001").stdout.count("mk-gateway") == 1, 20, "the handover")
            eventually(lambda: has_ended(first[0]), 20, "the end of the old mk-dns")
            self.assert_serving(held)
        eventually(lambda: has_ended(first[1]), 20, "the end of the old gateway after its last connection")

        self.cluster.flags += ["--disable", "gateway"]
        self.restart()
        eventually(lambda: has_ended(second[1]), 20, "the end of the disabled gateway")
        self.cluster.stop()
        os.kill(second[0], signal.SIGSTOP)
        self.host.run(fixture.lab.mk, "cleanup", *self.cluster.node_flags(self.host, self.cluster.data))
        self.assertTrue(has_ended(second[0]))
        self.restart()  # the fixture deletes its namespace


class GatewayUpgrades(unittest.TestCase):
    def test_no_request_fails_while_the_gateway_is_replaced(self):
        cluster = Cluster(fixture.lab, "upgraded").start()
        self.addCleanup(cluster.host.end)
        backend = {"service": {"name": "web", "port": {"number": 80}}}
        cluster.api.create("/apis/networking.k8s.io/v1/namespaces/default/ingresses",
                           {"metadata": {"name": "web"}, "spec": {"ingressClassName": "mk", "defaultBackend": backend}})
        kept, fresh = (http.client.HTTPConnection(cluster.host.address, timeout=30) for _ in range(2))

        def status(connection):
            connection.request("GET", "/")
            response = connection.getresponse()
            response.read()
            return response.status

        old = child_named(cluster.server.find(), "mk-gateway")
        eventually(lambda: cluster.host.run("ss", "-Hltn", "sport = :80").stdout, 30, "the gateway's port")
        self.assertEqual(status(kept), 503)  # the route has no pods; a process without routes would answer 404
        cluster.stop()
        cluster.mk = shutil.copy(fixture.lab.mk, cluster.host.folder + "/mk")
        cluster.begin()
        for _ in range(20000):
            self.assertEqual((status(kept), status(fresh)), (503, 503))
            fresh.close()
            if has_ended(old):
                return kept.close()
            time.sleep(0.003)
        self.fail("the old gateway did not end")


def tar_of(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def image_archive(files, compress):
    """As `docker save` writes it, with one layer."""
    layer = tar_of(files)
    config = {"os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]}}
    manifest = [{"Config": "config.json", "RepoTags": ["test/image:1"], "Layers": ["layer"]}]
    return tar_of({"layer": compress(layer), "config.json": json.dumps(config).encode(),
                   "manifest.json": json.dumps(manifest).encode()})


class SandboxedImages(unittest.TestCase):
    def setUp(self):
        self.host = fixture.lab.host("images")
        self.addCleanup(self.host.end)
        self.data, self.archive = (os.path.join(self.host.folder, name) for name in ("data", "archive"))
        os.mkdir(self.data)
        self.words = [fixture.lab.mk, "images", "import", self.archive, "--data-dir", self.data, "--config", "/nonexistent"]

    def run_import(self, archive, *prefix):
        with open(self.archive, "wb") as out:
            out.write(archive)
        return self.host.run(*prefix, *self.words, check=False)

    def test_the_decoders_are_isolated_and_their_end_fails_the_import(self):
        os.mkfifo(self.archive)
        pipe = os.open(self.archive, os.O_RDWR)  # the decoders wait for its bytes
        self.addCleanup(os.close, pipe)
        log = os.path.join(self.host.folder, "import.log")
        importing = self.host.start(log, *self.words, environment=dict(os.environ, MK_AGENT_TOKEN=SECRET))
        pids = [child_named(importing.find(), name) for name in ("mk-decompress", "mk-untar")]
        for pid in pids:
            assert_isolated(self, pid, 1 << 30)
            with open(f"/proc/{pid}/oom_score_adj", encoding="utf-8") as score:
                self.assertEqual(score.read(), "1000\n")
        self.assertEqual([len(os.listdir(f"/proc/{pid}/fd")) for pid in pids], [4, 3])  # the standard three, and the archive
        os.kill(pids[0], signal.SIGKILL)
        self.assertEqual(importing.wait(), 1)
        with open(log, encoding="utf-8") as file:
            self.assertIn("mk-decompress crashed, was killed", file.read())
        self.assertTrue(all(has_ended(pid) for pid in pids))

    def test_every_compression_is_decoded(self):
        def zstd(data):
            """A frame of one raw block (RFC 8878), with a window of 128 KiB."""
            return b"\x28\xb5\x2f\xfd\x00\x38" + (len(data) << 3 | 1).to_bytes(3, "little") + data

        for number, compress in enumerate((bytes, gzip.compress, bz2.compress, lzma.compress, zstd)):
            done = self.run_import(compress(image_archive({"file": f"content {number};".encode()}, compress)))
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertIn(f"content {number};", self.host.run("sh", "-c", f"cat {self.data}/agent/layers/*/diff/file").stdout)

    def test_unpacking_stops_before_the_disk_is_full(self):
        self.host.run("mount", "-t", "tmpfs", "-o", "size=16m,nr_inodes=500", "small", self.data)
        large, many = {"zeros": bytes(32 << 20)}, {f"file-{number}": b"" for number in range(600)}
        for archive, reserve in ((image_archive(large, gzip.compress), "a reserve of 327 KiB"),
                                 (gzip.compress(tar_of(large)), "a reserve of 327 KiB"),
                                 (image_archive(many, gzip.compress), "too few inodes for unpacking")):
            self.assertIn(reserve, self.run_import(archive).stderr)
            self.assertEqual(self.host.run("ls", self.data + "/agent/layers").stdout, "")
        self.assertEqual(self.run_import(image_archive({"fits": bytes(12 << 20)}, gzip.compress)).returncode, 0)

    def test_nothing_is_decoded_without_a_sandbox(self):
        done = self.run_import(image_archive({"file": b""}, gzip.compress), "setpriv", "--bounding-set", "-setuid")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "mk-(decompress|untar) cannot enter its sandbox: change to user 65534")


class SandboxWithoutRoot(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.folder)
        os.chown(self.folder, USER, USER)
        self.mk = shutil.copy(fixture.lab.mk, self.folder + "/mk")
        self.host = fixture.lab.host("user")
        self.addCleanup(self.host.end)
        self.as_user = ["prlimit", "--core=4096", "setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups"]

    def start(self, *words):
        process = self.host.start(os.path.join(self.host.folder, "mk.log"), *self.as_user, self.mk, *words,
                                  "--data-dir", self.folder + "/data", "--config", "/dev/null")
        self.addCleanup(process.kill)  # unlike the host's end, this waits, so nothing writes while the folder is removed
        return process.find()

    def test_a_server_is_not_dumpable_and_keeps_its_core_limit(self):
        kubeconfig = self.folder + "/kubeconfig"
        server = self.start("server", "--disable-agent", "--write-kubeconfig", kubeconfig)
        kubectl = [self.mk, "kubectl", "--kubeconfig", kubeconfig]
        eventually(lambda: self.host.run(*kubectl, "get", "--raw", "/readyz"), 30, "/readyz")
        self.assertEqual(os.stat(f"/proc/{server}/status").st_uid, 0, "the files of a process that is not dumpable are root's")
        self.assertEqual(limit_of(server, "Max core file size"), ["4096", "4096"])  # containers inherit it

    def test_a_decoder_is_confined_as_far_as_the_user_can(self):
        os.mkfifo(self.folder + "/archive", 0o644)
        self.addCleanup(os.close, os.open(self.folder + "/archive", os.O_RDWR))
        parser = child_named(self.start("images", "import", self.folder + "/archive"), "mk-untar")
        assert_confined(self, parser, 1 << 30, USER)
        may_unshare = self.host.run(*self.as_user, "unshare", "--user", "--map-root-user", "--mount", "true", check=False)
        self.assertEqual(os.listdir(f"/proc/{parser}/root") == [], may_unshare.returncode == 0)
