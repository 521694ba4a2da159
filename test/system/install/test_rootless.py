"""`mk server --rootless` with the real newuidmap, slirp4netns, pasta and runc.

The test delegates a cgroup by hand, because its hosts have no systemd. test/machines/laptop.py covers systemd's scope and limits.
"""

import io
import json
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import unittest
from pathlib import Path

from lab import fixture
from lab.laboratory import tools_layer
from lab.wait import BUSY, eventually
from lab.web import Backend
from oci_image import Image, Layer, write_tarball

USER, STRANGER = 65534, 65533
MK, HOME = "/mnt/mk", "/mnt/home"
DATA = HOME + "/.local/share/mk"
GUESTBOOK = Path(__file__).resolve().parents[3] / "examples" / "guestbook"
CGROUPS = next((each for each in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified") if Path(each, "cgroup.controllers").exists()), "")
LAYERED = "registry.example/test/layered:v1"

# Answers every query with the address in its second argument.
NAME_SERVER = """
import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((sys.argv[1], 53))
while True:
    query, client = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    known = question[-3] == 1 and question.startswith(b"\\7outside\\4test\\0")
    record = b"\\xc0\\x0c\\0\\1\\0\\1\\0\\0\\0\\1\\0\\4" + socket.inet_aton(sys.argv[2]) if known else b""
    server.sendto(query[:2] + b"\\x81\\x80\\0\\1\\0" + bytes([known]) + bytes(4) + question + record, client)
"""
HOST_STATE = ("ip -br address; iptables-save; nft list tables; cat /proc/sys/net/ipv4/ip_forward /proc/self/mountinfo; "
              "find /run /mnt/tmp; find /etc/mk /var/lib/mk /var/log/pods -user 65534 2> /dev/null || true")


def service(name, kind, *ports, **spec):
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"type": kind, "selector": {"app": name}, "ports": list(ports), **spec}}


class Laptop:
    """A host on which the user has subordinate IDs, and a home directory on a disk that is mounted nosuid and nodev."""

    def __init__(self, helper="slirp4netns", name_server="127.0.0.53"):
        for program in ("newuidmap", helper):
            if not shutil.which(program):
                raise unittest.SkipTest(f"{program} is not installed")
        if not CGROUPS:
            raise unittest.SkipTest("cgroup v2 is not mounted")
        self.host = host = fixture.lab.host("laptop")
        self.log = Path(host.folder, "mk.log")
        self.server, self._cgroups = None, 0
        host.run("sh", "-ec", f"""
            mount -t tmpfs -o mode=755 tmpfs /mnt; cd /mnt; touch {MK}; mount --bind {fixture.lab.mk} {MK}; mkdir -m 1777 tmp
            install -d -m 700 -o {USER} -g {USER} {host.folder}/home; mkdir {HOME}
            mount --bind -o nosuid,nodev {host.folder}/home {HOME}
            mknod -m 666 tun c 10 200; mount --bind tun /dev/net/tun
            echo {USER}:100000:65536 > subids; mount --bind subids /etc/subuid; mount --bind subids /etc/subgid
            echo nameserver {name_server or host.address} > resolv.conf; mount --bind resolv.conf /etc/resolv.conf
            cp -r {GUESTBOOK} guestbook; chmod -R a+rX /mnt/guestbook /mnt/subids /mnt/resolv.conf""")
        host.start(self.log, sys.executable, "-c", NAME_SERVER, name_server or host.address, fixture.lab.NETWORK + ".1")
        if helper == "pasta":
            host.hide("slirp4netns")

    def words(self, *words, user=USER):
        return ("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "env", "-i", "-C", "/mnt", f"HOME={HOME}",
                "TMPDIR=/mnt/tmp", "PATH=/usr/bin:/bin", *words)

    def delegated(self, *words):
        self._cgroups += 1
        group = f"{CGROUPS}{self.host.cgroup}/{self._cgroups}"
        return ("sh", "-ec", f'mkdir -p {group}; chown -R {USER} {group}; echo $$ > {group}/cgroup.procs; exec "$@"', "-",
                *self.words(*words))

    def mk(self, *words, stdin=None, check=True):
        done = subprocess.run(self.host.enter(*self.words(MK, *words)), input=stdin, capture_output=True, timeout=60 * BUSY)
        assert done.returncode == 0 or not check, f"mk {' '.join(words)}: {done.stdout.decode()}{done.stderr.decode()}"
        return done.stdout.decode()

    def check(self, *flags):
        """What `mk check --rootless` misses, by subject."""
        done = self.host.run(*self.delegated(MK, "check", "--rootless", "-o", "json", *flags), check=False)
        missing = {each["about"]: each["what"] + " | " + each["cure"] for each in json.loads(done.stdout)["items"]
                   if each["status"] == "missing"}
        assert done.returncode == bool(missing), done
        return missing

    def start(self, *flags):
        self.server = self.host.start(self.log, *self.delegated(MK, "server", "--rootless", *flags))
        eventually(lambda: not self.server.running() or " Ready " in self.mk("kubectl", "get", "nodes"), 60, "the node")
        assert self.server.running(), self.log.read_text()

    def start_with_images(self, *flags):
        self.start(*flags)
        self.mk("images", "import", "-", stdin=Path(fixture.lab.images(redis=True)).read_bytes())

    def apply(self, *objects):
        eventually(lambda: self.mk("kubectl", "apply", "-f-", stdin="\n---\n".join(map(json.dumps, objects)).encode()))

    def run_pod(self, pod):
        self.apply(pod)
        self.mk("kubectl", "wait", "--for=condition=Ready", "--timeout=50s", "pod/" + pod["metadata"]["name"])

    def shell(self, pod, text):
        return self.mk("kubectl", "exec", pod, "--", "sh", "-ec", text).strip()

    def curl(self, *words):
        return self.host.run("curl", "-fsS", "--noproxy", "*", "-m", "10", *words).stdout

    def processes(self):
        """The names of the processes of the user and of the subordinate IDs."""
        rows = [line.split(None, 2) for line in self.host.run("ps", "-eo", "uid=,stat=,comm=").stdout.splitlines()]
        return sorted(name for uid, state, name in rows if uid != "0" and not state.startswith("Z"))


def is_open(address, port):
    with socket.socket() as client:
        client.settimeout(10)
        return client.connect_ex((address, port)) == 0


class WithOutside(unittest.TestCase):
    def assert_reaches_the_outside_but_not_the_hosts_loopback(self, laptop):
        outside = Backend("outside", fixture.lab.NETWORK + ".1")
        self.addCleanup(outside.end)
        listener = laptop.host.start(laptop.log, "busybox", "httpd", "-f", "-p", "127.0.0.1:8099", "-h", "/mnt")
        self.addCleanup(listener.kill)
        eventually(lambda: laptop.curl("http://127.0.0.1:8099/subids"))
        laptop.run_pod(fixture.pod("client", spec={"hostNetwork": True}))
        laptop.run_pod(fixture.pod("inner"))
        fetch = f"timeout 5 wget -qO- http://outside.test.:{outside.port}/"
        eventually(lambda: all("outside" in laptop.shell(pod, fetch) for pod in ("client", "inner")))
        tries = "for a in 127.0.0.1 10.41.0.2 10.41.0.3; do timeout 1 wget -qO- http://$a:8099/subids & done; wait"
        self.assertEqual(laptop.shell("client", tries), "")


class Running(WithOutside):
    @classmethod
    def setUpClass(cls):
        cls.laptop = Laptop()
        cls.addClassCleanup(cls.laptop.host.end)
        cls.host_before = cls.laptop.host.run("sh", "-c", HOST_STATE).stdout
        cls.laptop.start_with_images()

    def test_the_guestbook_answers_at_its_node_port_and_through_an_ingress(self):
        laptop = self.laptop
        laptop.mk("kubectl", "apply", "-f", "/mnt/guestbook")
        laptop.mk("kubectl", "create", "ingress", "front", "--rule", "book.test/*=front:80")
        eventually(lambda: laptop.curl("http://127.0.0.1:30080/cgi-bin/ready"), 60, "the node port")
        eventually(lambda: laptop.curl("-H", "Host: book.test", "http://127.0.0.1:10080/cgi-bin/ready"), 30, "the Ingress")
        laptop.curl("-k", "--resolve", "book.test:10443:127.0.0.1", "https://book.test:10443/cgi-bin/ready")
        gateway = {"apiVersion": "gateway.networking.k8s.io/v1", "metadata": {"name": "own"}}
        laptop.apply({**gateway, "kind": "Gateway",
                      "spec": {"gatewayClassName": "mk", "listeners": [{"name": "own", "port": 8088, "protocol": "HTTP"}]}},
                     {**gateway, "kind": "HTTPRoute",
                      "spec": {"parentRefs": [{"name": "own"}], "rules": [{"backendRefs": [{"name": "front", "port": 80}]}]}})
        laptop.mk("kubectl", "-n", "kube-system", "patch", "service", "mk-gateway", "-p",
                  json.dumps({"spec": {"ports": [{"name": "own", "port": 8088}]}}))
        eventually(lambda: laptop.curl("http://127.0.0.1:8088/cgi-bin/ready"), 10, "the Gateway")
        for port in (6443, 10080, 30080, 10250):
            self.assertFalse(is_open(laptop.host.address, port), port)
        self.assertEqual(laptop.host.run("sh", "-c", HOST_STATE).stdout, self.host_before)

    def test_pods_reach_the_outside(self):
        self.assert_reaches_the_outside_but_not_the_hosts_loopback(self.laptop)
        self.laptop.host.run("pkill", "-KILL", "-x", "slirp4netns")
        eventually(lambda: self.laptop.shell("inner", "timeout 2 nslookup -type=a outside.test. 10.41.0.3"), 30, "a new helper")

    def test_a_load_balancer_follows_its_service_and_waits_for_a_taken_port(self):
        laptop = self.laptop
        other = laptop.host.start(laptop.log, "busybox", "httpd", "-f", "-p", "127.0.0.1:8098", "-h", "/mnt")
        eventually(lambda: laptop.curl("http://127.0.0.1:8098/subids"))
        laptop.run_pod(fixture.pod("count", ["nc", "-ll", "-p", "80", "-e", "wc", "-c"]))
        laptop.host.start(laptop.log, sys.executable, "-c", NAME_SERVER, laptop.host.address, "192.0.2.7")
        udp = {"port": 53, "protocol": "UDP"}
        endpoints = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4", "ports": [udp],
                     "metadata": {"name": "names", "labels": {"kubernetes.io/service-name": "names"}},
                     "endpoints": [{"addresses": [laptop.host.address]}]}
        laptop.apply(service("count", "LoadBalancer", {"port": 8098, "targetPort": 80}),
                     service("names", "LoadBalancer", udp, selector=None), endpoints)
        taken = "port 8098/TCP of Service default/count is not published on the host"
        eventually(lambda: taken in laptop.mk("doctor", check=False), 30, "the finding")
        eventually(lambda: taken in laptop.mk("kubectl", "describe", "service", "count"), 30, "the event")
        other.kill()
        # wc answers only after the client has closed its direction.
        ask = ("import socket; s = socket.create_connection(('127.0.0.1', 8098), 10); s.sendall(bytes(3000000)); s.shutdown(1); "
               "print(int(s.recv(99)))")
        eventually(lambda: laptop.host.run(sys.executable, "-c", ask).stdout == "3000000\n", 30, "the TCP port")
        look_up = ("busybox", "nslookup", "-type=a", "outside.test", "127.0.0.1:10053")
        eventually(lambda: "192.0.2.7" in laptop.host.run(*look_up).stdout, 30, "the UDP port")
        eventually(lambda: taken not in laptop.mk("doctor", check=False), 30, "the end of the finding")
        laptop.mk("kubectl", "delete", "service", "count")
        eventually(lambda: ":8098" not in laptop.host.run("ss", "-Hltn").stdout, 30, "the closed port")

    def test_pods_have_their_users_volumes_and_privileges(self):
        laptop = self.laptop
        laptop.mk("kubectl", "create", "secret", "generic", "word", "--from-literal", "a=b")
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
                 "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}
        laptop.apply(claim)
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
                   {"name": "word", "secret": {"secretName": "word"}},
                   {"name": "memory", "emptyDir": {"medium": "Memory"}}, {"name": "host", "hostPath": {"path": "/"}}]
        mounts = [{"name": "data", "mountPath": "/data"},
                  {"name": "data", "mountPath": "/sub", "subPath": "sub", "readOnly": True},
                  {"name": "word", "mountPath": "/word"}, {"name": "memory", "mountPath": "/memory"},
                  {"name": "host", "mountPath": "/host", "readOnly": True}]
        guaranteed = {"limits": {"cpu": "500m", "memory": "64Mi"}}
        laptop.run_pod(fixture.pod("user", volumeMounts=mounts, resources=guaranteed,
                                   securityContext={"readOnlyRootFilesystem": True},
                                   spec={"volumes": volumes, "securityContext": {"runAsUser": 1000, "fsGroup": 2000}}))
        self.assertEqual(laptop.shell("user", "touch /data/a /memory/a; ! touch /sub/a && ! touch /a && cat /word/a"), "b")
        self.assertEqual(laptop.host.run("find", DATA + "/storage", "-name", "a", "-printf", "%U").stdout, "100999")
        laptop.run_pod(fixture.pod("root", securityContext={"privileged": True}, volumeMounts=mounts[-1:],
                                   spec={"hostPID": True, "hostIPC": True, "volumes": volumes[-1:]}))
        self.assertIn("Permission denied", laptop.shell("root", "mount -t tmpfs a /tmp; ! cat /host/etc/shadow 2>&1"))

    def test_logs_terminals_port_forwarding_and_network_policies_work(self):
        laptop = self.laptop
        web = fixture.pod("web", ["sh", "-c", "tty; exec httpd -f -p 80 -h /etc"], tty=True, stdin=True)
        laptop.run_pod(web)
        laptop.run_pod(fixture.pod("asker", spec={"securityContext": {"runAsUser": 1000}}))
        eventually(lambda: laptop.mk("kubectl", "logs", "web").strip() == "/dev/pts/0")
        forwarding = laptop.host.start(laptop.log, *laptop.words(MK, "kubectl", "port-forward", "web", "8097:80"))
        self.addCleanup(forwarding.kill)
        eventually(lambda: laptop.curl("http://127.0.0.1:8097/hostname").strip() == "web")
        address = laptop.mk("kubectl", "get", "pod", "web", "-o", "jsonpath={.status.podIP}")
        fetch = f"timeout 2 wget -qO- http://{address}/hostname || echo refused"
        eventually(lambda: laptop.shell("asker", fetch) == "web")
        laptop.apply({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"},
                      "spec": {"podSelector": {"matchLabels": {"app": "web"}}}})
        eventually(lambda: laptop.shell("asker", fetch) == "refused")

    def test_a_pod_with_a_user_namespace_of_its_own_is_refused(self):
        self.laptop.apply(fixture.pod("nested", spec={"hostUsers": False}))
        refusal = "a rootless node cannot run pods with hostUsers: false"
        eventually(lambda: refusal in self.laptop.mk("kubectl", "describe", "pod", "nested"))
        self.laptop.mk("kubectl", "delete", "pod", "nested")

    def test_layers_hide_files_and_cannot_set_the_attributes_of_overlayfs(self):
        base, upper = tools_layer(), Layer()
        for name in ("opaque/old", "kept/old", "removed"):
            base.text(name, "")
        for name in ("opaque/.wh..wh..opq", "opaque/new", ".wh.removed"):
            upper.text(name, "")
        tar = io.BytesIO(upper.tar())
        with tarfile.open(fileobj=tar, mode="a", format=tarfile.PAX_FORMAT) as archive:
            kept, device = tarfile.TarInfo("kept"), tarfile.TarInfo("device")
            kept.type, kept.pax_headers = tarfile.DIRTYPE, {"SCHILY.xattr.user.overlay.opaque": "y"}
            device.type, device.devmajor, device.devminor = tarfile.CHRTYPE, 1, 3
            archive.addfile(kept)
            archive.addfile(device)
        upper.tar = tar.getvalue
        path = Path(self.laptop.host.folder, "layered.tar")
        write_tarball(str(path), [Image(LAYERED, [base, upper], {"Cmd": ["/bin/serve"]})])
        self.laptop.mk("images", "import", "-", stdin=path.read_bytes())
        self.laptop.run_pod(fixture.pod("layered", image=LAYERED))
        listed = self.laptop.shell("layered", "find /opaque /kept /removed /device ! -type d 2> /dev/null || true")
        self.assertEqual(listed.split(), ["/opaque/new", "/kept/old"])
        self.assertNotIn("removed", self.laptop.mk("images", "remove", LAYERED, check=False))
        self.laptop.mk("kubectl", "delete", "pod", "layered")
        eventually(lambda: "removed" in self.laptop.mk("images", "remove", LAYERED))

    def test_another_user_gets_neither_the_files_nor_the_api(self):
        self.laptop.host.run("chmod", "755", HOME)
        self.addCleanup(self.laptop.host.run, "chmod", "700", HOME)
        stranger = self.laptop.words("sh", "-c", f"find {HOME} -readable -type f -exec grep -l -e PRIVATE -e key-data {{}} +; "
                                     f"find {HOME} -type s; curl -ks -o /dev/null -w %{{http_code}} https://127.0.0.1:6443/api",
                                     user=STRANGER)
        self.assertEqual(self.laptop.host.run(*stranger, check=False).stdout, "403")


class Lifetime(WithOutside):
    def test_pods_end_with_mk_and_start_again_with_their_data(self):
        laptop = Laptop()
        self.addCleanup(laptop.host.end)
        laptop.start_with_images()
        script = "echo start >> /data/log; trap 'echo term >> /data/log; exit' TERM; echo > /tmp/ready; sleep 9999 & wait"
        laptop.run_pod(fixture.pod("keeper", ["sh", "-c", script], volumeMounts=[{"name": "data", "mountPath": "/data"}],
                                   spec={"volumes": [{"name": "data", "emptyDir": {}}]}))
        log = "cat /tmp/ready /data/log"
        eventually(lambda: laptop.shell("keeper", log))
        second = laptop.host.run(*laptop.delegated(MK, "server", "--rootless", "--https-listen-port=7443"), check=False)
        self.assertIn("another mk already uses " + DATA, second.stderr)
        self.assertEqual(laptop.shell("keeper", log), "start")
        laptop.server.signal(signal.SIGINT)
        self.assertEqual(laptop.server.wait(60), 0)
        self.assertEqual(laptop.processes(), [])
        self.assertIn("mk is not running", laptop.mk("doctor", check=False))
        laptop.start()
        eventually(lambda: laptop.shell("keeper", log).split() == ["start", "term", "start"], 60, "the pod's second start")
        laptop.server.kill()
        eventually(lambda: laptop.processes() == [], 30, "the end of all processes")
        laptop.start()
        eventually(lambda: laptop.shell("keeper", log).split() == ["start", "term", "start", "start"], 60, "the third start")
        laptop.server.stop(60)
        laptop.host.run(*laptop.words("unshare", "--map-auto", "--map-root-user", "rm", "-r", DATA))

    def test_pasta_and_an_address_for_other_machines(self):
        laptop = Laptop("pasta", name_server=None)  # the pasta of Debian 12 does not forward to a loopback address
        self.addCleanup(laptop.host.end)
        address = laptop.host.address
        laptop.start_with_images("--bind-address", address)
        self.assert_reaches_the_outside_but_not_the_hosts_loopback(laptop)
        laptop.mk("kubectl", "--server", f"https://{address}:6443", "get", "nodes")
        laptop.apply(service("a-guarded", "LoadBalancer", {"port": 8001}, loadBalancerSourceRanges=["10.0.0.0/8"]),
                     service("b-open", "LoadBalancer", {"port": 8002}))
        eventually(lambda: is_open(address, 8002) and "127.0.0.1:8001" in laptop.host.run("ss", "-Hltn").stdout, 30, "the ports")
        self.assertFalse(is_open(address, 8001))
        laptop.server.kill()
        eventually(lambda: laptop.processes() == [], 30, "the end of all processes")


class Check(unittest.TestCase):
    def setUp(self):
        self.laptop = Laptop()
        self.addCleanup(self.laptop.host.end)

    def test_a_complete_machine_passes_and_keeps_no_file(self):
        self.assertEqual(self.laptop.check(), {})
        self.assertEqual(self.laptop.host.run("find", HOME, "!", "-type", "d").stdout, "")

    def test_it_names_everything_that_is_missing_and_so_does_a_start(self):
        laptop = self.laptop
        laptop.host.hide("slirp4netns", "pasta", "newgidmap")
        laptop.host.run("sh", "-ec", "chmod 600 /mnt/tun; printf 'other:100000:70000\\nnobody:300000:1000\\n' > /mnt/subids")
        missing = laptop.check()
        self.assertEqual(set(missing), {"newuidmap", "subuid", "subgid", "network helper", "/dev/net/tun"})
        self.assertIn("gives nobody 1000 subordinate IDs, and pods need 65536 | sudo usermod --add-subuids 301000-366535 nobody",
                      missing["subuid"])
        done = laptop.host.run(*laptop.delegated(MK, "server", "--rootless"), check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("neither slirp4netns nor pasta is installed", done.stderr)

    def test_it_quotes_a_network_helper_that_fails(self):
        self.laptop.host.run("sh", "-ec", "mknod -m 666 /mnt/null c 1 3; mount --bind /mnt/null /dev/net/tun")
        self.assertRegex(self.laptop.check()["rootless"], "slirp4netns has exited: .*TUNSETIFF")

    def test_a_start_needs_a_cgroup_the_api_port_and_no_other_cluster(self):
        laptop = self.laptop
        laptop.host.start(laptop.log, "busybox", "httpd", "-f", "-p", "127.0.0.1:6443", "-h", "/mnt")
        eventually(lambda: laptop.curl("http://127.0.0.1:6443/subids"))
        self.assertIn("another process holds it", laptop.check()["port 6443"])
        server = (MK, "server", "--rootless")
        cases = [(laptop.words(*server), 1, "mk has no cgroup of its own"),
                 (laptop.delegated(*server), 1, "--https-listen-port selects another port"),
                 (laptop.delegated(*server, "--https-listen-port=443"), 1, "--https-listen-port 443 needs root"),
                 (laptop.delegated(*server, "--join=https://10.99.0.1:6443"), 2, "cannot be combined with --join")]
        for words, code, message in cases:
            done = laptop.host.run(*words, check=False)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(message, done.stderr)
        self.assertEqual(laptop.processes(), [])
