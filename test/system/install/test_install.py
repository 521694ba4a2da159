"""The install script and the Debian package of packaging/, below roots of their own."""

import functools
import glob
import hashlib
import http.server
import os
import platform
import shutil
import subprocess
import tempfile
import threading
import time
import unittest

from lab import fixture
from lab.cluster import Cluster, must_be_ready
from lab.fixture import pod
from lab.redirector import Redirector
from lab.wait import eventually

PACKAGING = os.path.join(os.path.dirname(__file__), "..", "..", "..", "packaging")
SCRIPT = os.path.join(PACKAGING, "install.sh")
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64", "armv7l": "arm"}[platform.machine()]


def programs():
    """crun and iptables as a release has them, or else this machine's."""
    made = os.path.join(PACKAGING, "..", "build", "sysroot-" + {"arm": "armhf"}.get(ARCHITECTURE, ARCHITECTURE), "programs")
    for name in ("crun", "iptables"):
        built = os.path.join(made, name)
        yield name, built if os.path.exists(built) else os.path.realpath(shutil.which(name))


class Release(unittest.TestCase):
    """Files of a release, served by a web server."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.release, self.root = folder.name + "/release", folder.name + "/root"
        os.mkdir(self.release)
        self.name = "mk-linux-" + ARCHITECTURE
        shutil.copy("/bin/true", f"{self.release}/{self.name}")  # most tests never run it, and mk is large
        for name, path in programs():
            shutil.copy(path, f"{self.release}/{name}-linux-{ARCHITECTURE}")
        self.publish()
        handler = functools.partial(Quiet, directory=self.release)
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_address[1]}"

    def publish(self):
        with open(self.release + "/sha256sums", "w", encoding="ascii") as out:
            for path in glob.glob(self.release + "/*-linux-*"):
                with open(path, "rb") as file:
                    out.write(f"{hashlib.sha256(file.read()).hexdigest()}  {os.path.basename(path)}\n")

    def publish_mk(self):
        shutil.copy(fixture.lab.mk, f"{self.release}/{self.name}")
        self.publish()

    def install(self, *words, check=True, **variables):
        # The script saves each variable MK_..., and the test commands set some for themselves.
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("MK_", "K3S_"))}
        env = {**inherited, "INSTALL_MK_URL": self.url, "INSTALL_MK_ROOT": self.root, **variables}
        with open(SCRIPT, encoding="utf-8") as script:
            return subprocess.run(["sh", "-s", "-", *words], stdin=script, env=env, capture_output=True, text=True, check=check)

    def read(self, path):
        with open(self.root + path, encoding="utf-8") as file:
            return file.read()

    def add_earlier_service(self):
        """The service of an earlier script, which keeps its flags and variables for itself."""
        os.makedirs(self.root + "/etc/mk")
        with open(self.root + "/etc/mk/service.args", "w", encoding="ascii") as out:
            out.write("server\n")


class Exemptions(Release):
    """The files only. test/machines runs the real programs."""

    ORIGINAL = {"/etc/dhcpcd.conf": "hostname\ninterface eth0\nstatic ip_address=192.0.2.5/24\n",
                "/etc/connman/main.conf": "[General]\nNetworkInterfaceBlacklist = can,usb\n",
                "/etc/firewalld/zones/public.xml": "<zone/>\n", "/etc/NetworkManager/NetworkManager.conf": "[main]\n"}

    def setUp(self):
        super().setUp()
        wants = self.root + "/etc/systemd/system/multi-user.target.wants"
        os.makedirs(wants)
        for name in ("dhcpcd", "connman", "NetworkManager", "systemd-networkd"):
            os.symlink("/nonexistent", f"{wants}/{name}.service")
        for path, text in self.ORIGINAL.items():
            self.write(path, text)

    def write(self, path, text):
        os.makedirs(os.path.dirname(self.root + path), exist_ok=True)
        with open(self.root + path, "w", encoding="ascii") as out:
            out.write(text)

    def settings(self):
        paths = [path[len(self.root):] for path in glob.glob(self.root + "/etc/**", recursive=True) if os.path.isfile(path)]
        return {path: self.read(path) for path in paths if not path.startswith(("/etc/mk/", "/etc/systemd/system/"))}

    def test_they_are_announced_once_and_removed_without_a_trace(self):
        self.assertEqual(self.install().stdout.count("exempted mk's interfaces in"), 5)
        added = self.settings()
        self.assertRegex(added["/etc/dhcpcd.conf"], r"(?s)denyinterfaces mk0 .*\ninterface eth0")
        self.assertIn("\nNetworkInterfaceBlacklist=can,usb,mk0,", added["/etc/connman/main.conf"])
        self.assertNotIn("<port", "".join(added.values()))
        self.assertNotIn("exempted", self.install().stdout)
        self.assertEqual(self.settings(), added)
        subprocess.run(["sh", self.root + "/usr/local/lib/mk/exempt-interfaces", "remove", self.root], check=True,
                       capture_output=True)
        self.assertEqual(self.settings(), self.ORIGINAL)

    def test_the_choice_to_skip_them_is_kept(self):
        self.install(INSTALL_MK_SKIP="exemptions")
        self.install()
        self.assertEqual(self.settings(), self.ORIGINAL)

    def test_a_zone_that_the_operator_has_chosen_stays(self):
        self.write("/etc/firewalld/zones/trusted.xml", '<zone>\n  <interface name="mk0"/>\n</zone>\n')
        self.assertNotIn("interfaces in firewalld", self.install().stdout)
        self.assertNotIn("firewalld", self.install().stdout)
        self.assertEqual(self.read("/etc/firewalld/zones/trusted.xml"),
                         '<zone>\n  <interface name="vethmk+"/><interface name="mk0"/>\n</zone>\n')


class Install(Release):
    def test_an_installation_runs_what_was_asked_for(self):
        self.add_earlier_service()
        self.publish_mk()
        token = "a token's $(sad) \"end\""
        self.install("agent", "--join", "https://10.0.0.1:6443", "--token", token)
        version = subprocess.run([self.root + "/usr/local/bin/mk", "version"], capture_output=True, text=True, check=True)
        self.assertRegex(version.stdout, r"^mk v\d+\.\d+\.\d+\+mk\.\d+ ")
        self.assertEqual(os.readlink(self.root + "/usr/local/bin/kubectl"), "mk")
        self.assertEqual(os.stat(self.root + "/etc/mk/service.args").st_mode & 0o777, 0o600)
        # The unit's command, as systemd reads it, with something else in mk's place.
        [command] = [line for line in self.read("/etc/systemd/system/mk.service").splitlines() if line.startswith("ExecStart=")]
        program = command.split("'")[1].replace("/usr/local/bin/mk", "printf '%s\\n' \\\"\\$MK_TOKEN\\\"")
        said = subprocess.run(["sh", "-c", program.replace("/etc/mk", self.root + "/etc/mk")], capture_output=True, text=True,
                              check=True)
        self.assertEqual(said.stdout.splitlines(), [token, "agent", "--join", "https://10.0.0.1:6443"])

    def test_secrets_stay_out_of_the_arguments(self):
        self.add_earlier_service()
        variables = self.root + "/etc/mk/service.env"
        self.install("server", "--token=from a flag", "--node-name", "edge", MK_AGENT_TOKEN="from the environment")
        self.assertEqual(os.stat(variables).st_mode & 0o777, 0o600)
        self.assertEqual(self.read("/etc/mk/service.args").split(), ["server", "--node-name", "edge"])
        told = self.variables(variables)
        self.assertEqual((told["MK_TOKEN"], told["MK_AGENT_TOKEN"]), ("from a flag", "from the environment"))
        # What an earlier version of the script wrote.
        os.remove(variables)
        with open(self.root + "/etc/mk/service.args", "w", encoding="ascii") as out:
            out.write("agent --token 'K10::node:old one' --join https://10.0.0.1:6443 ")
        self.install()
        self.assertEqual(self.read("/etc/mk/service.args").split(), ["agent", "--join", "https://10.0.0.1:6443"])
        self.assertEqual(self.variables(variables)["MK_TOKEN"], "K10::node:old one")

    def test_each_receiver_of_alerts_is_kept_as_a_secret(self):
        self.add_earlier_service()
        urls = ["ntfy+https://ntfy.example/topic", "smtp://mail.example?from=a@b&to=c@d"]
        self.install("server", "--alert-receiver", urls[0], "--alert-receiver=" + urls[1])
        self.assertEqual(self.read("/etc/mk/service.args").split(), ["server"])
        self.assertEqual(self.variables(self.root + "/etc/mk/service.env")["MK_ALERT_RECEIVER"], ",".join(urls))

    def variables(self, path):
        said = subprocess.run(["sh", "-c", 'set -a; . "$0"; env -0', path], capture_output=True, text=True, check=True)
        return dict(each.split("=", 1) for each in said.stdout.split("\0") if each)

    def test_the_next_run_brings_it_up_to_date_and_keeps_its_words(self):
        self.add_earlier_service()
        self.install("--disable-agent")
        self.assertIn("up to date", self.install().stdout)
        with open(f"{self.release}/{self.name}.new", "wb") as out:
            out.write(b"#!/bin/sh\necho newer\n")
        os.replace(f"{self.release}/{self.name}.new", f"{self.release}/{self.name}")
        self.publish()
        self.install()
        self.assertIn("newer", self.read("/usr/local/bin/mk"))
        self.assertEqual(self.read("/etc/mk/service.args").split(), ["server", "--disable-agent"])

    def words(self):
        return self.read("/etc/mk/service.args").split()

    def test_a_machine_keeps_its_role_unless_another_is_named(self):
        self.add_earlier_service()
        url = "https://10.0.0.1:6443"
        self.install("agent", "--server=" + url, "--debug")
        self.assertIn("keeps its role, agent", self.install("--node-label", "place=shop").stdout)
        self.assertEqual(self.words(), ["agent", "--node-label", "place=shop", "--join", url])
        self.assertIn("from agent to server", self.install("server", "--witness", "--join", url).stdout)
        self.install("-s", "https://10.0.0.2:6443")
        self.assertEqual(self.words(), ["server", "--witness", "-s", "https://10.0.0.2:6443"])

    def test_the_variables_of_k3s_work_as_in_its_script(self):
        url = "https://10.0.0.1:6443"
        self.assertIn("https://", self.install(check=False, K3S_URL="10.0.0.1").stderr)
        self.assertFalse(os.path.exists(self.root))
        self.add_earlier_service()
        said = self.install("agent", K3S_URL=url, K3S_TOKEN="first", K3S_NODE_NAME="edge", INSTALL_K3S_VERSION="v1").stdout
        self.assertIn("INSTALL_K3S_VERSION has no effect", said)
        self.assertEqual(self.words(), ["agent", "--join", url])
        self.install(K3S_URL=url, K3S_TOKEN="second")
        self.assertEqual(self.words(), ["agent", "--join", url])
        told = self.variables(self.root + "/etc/mk/service.env")
        self.assertEqual((told["MK_TOKEN"], told["K3S_NODE_NAME"]), ("second", "edge"))
        self.install("--debug", K3S_URL=url, INSTALL_K3S_EXEC='server --kubelet-arg "eviction-hard=memory.available<5%"')
        self.assertEqual(self.words(), ["server", "--kubelet-arg", "'eviction-hard=memory.available<5%'", "--debug",
                                        "--join", url])

    def test_a_32_bit_installation_stays_one(self):
        for path in glob.glob(self.release + "/*-linux-*"):
            os.rename(path, path.removesuffix(ARCHITECTURE) + "arm")
        with open(self.release + "/mk-linux-arm", "r+b") as program:
            program.seek(18)
            program.write(bytes([40]))  # ARM
        self.publish()

        def install(machine):
            with open(self.release + "/uname", "w", encoding="ascii") as out:
                out.write(f"#!/bin/sh\necho {machine}\n")
            os.chmod(self.release + "/uname", 0o755)
            return self.install(check=False, PATH=f"{self.release}:{os.environ['PATH']}").stderr

        self.assertEqual(install("riscv64"), "mk: there is no mk for riscv64\n")
        self.assertIn("has no mk-linux-arm64", install("aarch64"))
        self.assertEqual(install("armv8l"), "")
        self.assertEqual(install("aarch64"), "")

    def test_the_units_wait_for_the_disk_of_the_data_directory(self):
        def required(*words, **variables):
            self.install("server", *words, **variables)
            units = [self.read(f"/etc/systemd/system/{name}.service") for name in ("mk", "mk-shutdown")]
            [path] = {line for unit in units for line in unit.splitlines() if line.startswith("RequiresMountsFor=")}
            return path.split("=")[1]

        self.assertEqual(required(), '"/var/lib/mk"')
        with open(self.root + "/etc/mk/config.yaml", "w", encoding="ascii") as out:
            out.write("debug: true\r\ndata-dir: '/mnt/a b'  # the SSD\r\n")
        self.assertEqual(required(), '"/mnt/a b"')
        self.assertEqual(required(MK_DATA_DIR="/mnt/100%"), '"/mnt/100%%"')
        self.assertEqual(required("-d", "/mnt/c", "--debug"), '"/mnt/c"')

    def test_both_units_stop_the_pods_at_shutdown_with_the_variables_of_the_service(self):
        self.add_earlier_service()
        self.install("server", "--debug", MK_DATA_DIR="/mnt/ssd")
        for name, key in (("mk", "ExecStopPost="), ("mk-shutdown", "ExecStop=")):
            [line] = [each for each in self.read(f"/etc/systemd/system/{name}.service").splitlines() if each.startswith(key)]
            program = line.split("'")[1].replace("$$", "$").replace("/etc/mk", self.root + "/etc/mk")
            program = program.replace("/usr/local/bin/mk", 'echo "$MK_DATA_DIR"')
            for state, expected in (("stopping", "/mnt/ssd stop-pods --debug\n"), ("running", "")):
                said = subprocess.run(["sh", "-c", f"systemctl() {{ echo {state}; }}; {program}"], capture_output=True,
                                      text=True, check=True)
                self.assertEqual(said.stdout, expected)

    def test_a_machine_without_runc_and_iptables_runs_pods(self):
        self.publish_mk()
        self.install()
        cluster = Cluster(fixture.lab, "bare")
        self.addCleanup(cluster.host.end)
        cluster.host.hide("runc", "crun", "iptables")
        cluster.host.prepare_for_crun()
        cluster.mk = self.root + "/usr/local/bin/mk"
        cluster.start().with_node()
        space = cluster.namespace()
        cluster.api.create(f"/api/v1/namespaces/{space}/pods", pod("p"))
        eventually(lambda: must_be_ready(cluster.pod(space, "p")), 40, "the pod ready")
        self.assertEqual(cluster.exec(space, "p", "hostname").stdout.strip(), "p")
        with open(cluster.log, encoding="utf-8") as log:
            self.assertRegex(log.read(), "node started.*/usr/local/lib/mk/crun.*/usr/local/lib/mk/xtables/iptables")
        rules = cluster.host.run(self.root + "/usr/local/lib/mk/xtables/iptables-save", "-t", "nat").stdout
        self.assertIn("default/kubernetes", rules)

    def test_a_redirect_from_https_to_http_is_refused(self):
        front = Redirector(self, "127.0.0.1", self.url)
        refused = self.install(check=False, INSTALL_MK_URL=front.url, CURL_CA_BUNDLE=front.certificate)
        self.assertRegex(refused.stderr, 'Protocol "http" (not supported or )?disabled')
        self.assertFalse(os.path.exists(self.root + "/usr/local/bin/mk"))

        # This machine has wget, and no curl.
        tools = self.release + "/tools"
        os.mkdir(tools)
        for path in glob.glob("/usr/bin/*"):
            if path != "/usr/bin/curl":
                os.symlink(path, f"{tools}/{os.path.basename(path)}")
        refused = self.install(check=False, INSTALL_MK_URL=front.url, PATH=tools,
                               WGETRC=self.write_wgetrc(front.certificate))
        self.assertIn("redirects to an address without TLS", refused.stderr)
        self.assertFalse(os.path.exists(self.root + "/usr/local/bin/mk"))
        self.install(PATH=tools)

    def write_wgetrc(self, certificate):
        with open(self.release + "/wgetrc", "w", encoding="ascii") as out:
            out.write(f"ca_certificate = {certificate}\n")
        return out.name

    def test_checksums_are_those_of_who_has_the_key(self):
        key, public = self.root + ".key", self.root + ".pem"
        run = functools.partial(subprocess.run, check=True, capture_output=True)
        run(["openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", key])
        run(["openssl", "pkey", "-in", key, "-pubout", "-out", public])
        self.assertIn("sha256sums.sig", self.install(check=False, INSTALL_MK_KEY=public).stderr)  # which is not there
        sums = self.release + "/sha256sums"
        run(["openssl", "dgst", "-sha256", "-sign", key, "-out", sums + ".sig", sums])
        self.install(INSTALL_MK_KEY=public)
        os.remove(self.root + "/usr/local/bin/mk")
        with open(sums, "a", encoding="ascii") as out:
            out.write("\n")
        refused = self.install(check=False, INSTALL_MK_KEY=public)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("not signed with the key", refused.stderr)
        self.assertFalse(os.path.exists(self.root + "/usr/local/bin/mk"))
        # The key is kept, and only a key that verifies the release replaces it.
        self.assertIn(f"not signed with the key in {self.root}/etc/mk/release.pub", self.install(check=False).stderr)
        self.assertEqual(self.install(check=False, INSTALL_MK_KEY=sums).returncode, 1)
        self.assertEqual(os.stat(self.root + "/etc/mk/release.pub").st_mode & 0o777, 0o644)
        run(["openssl", "dgst", "-sha256", "-sign", key, "-out", sums + ".sig", sums])
        self.install()
        os.remove(sums + ".sig")
        self.assertEqual(self.install(check=False).returncode, 1)
        self.install(INSTALL_MK_SKIP="signature")

    def test_a_damaged_file_replaces_nothing(self):
        self.install()
        before = os.stat(self.root + "/usr/local/bin/mk").st_ino
        with open(self.release + "/sha256sums", "w", encoding="ascii") as out:
            out.write(f"{'0' * 64}  {self.name}\n")
        refused = self.install(check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("checksum", refused.stderr)
        self.assertEqual(os.stat(self.root + "/usr/local/bin/mk").st_ino, before)


class Package(Release):
    """dpkg on an overlay of this machine, with programs that write down how they are called."""

    def setUp(self):
        super().setUp()
        for path in glob.glob(self.release + "/*-linux-*"):
            self.write(path, '#!/bin/sh\necho "mk $*" >> /called\n')
        self.publish()
        subprocess.run([PACKAGING + "/deb.sh", self.release, ARCHITECTURE], check=True)
        self.host = fixture.lab.host("debian")
        self.addCleanup(self.host.end)
        self.host.run("sh", "-c", "mount -t tmpfs layers /mnt && mkdir /mnt/upper /mnt/work /mnt/root && "
                                  "mount -t overlay machine -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root && "
                                  "rm -rf /mnt/root/etc/mk /mnt/root/var/lib/mk")  # of an mk that this machine may have
        self.host.run("rm", "-f", "/mnt/root/var/lib/man-db/auto-update")  # dpkg would index all manual pages
        [package] = glob.glob(self.release + "/mk_*.deb")
        self.host.run("cp", package, "/mnt/root/mk.deb")
        self.inside("printf '#!/bin/sh\\necho \"systemctl $*\" >> /called\\n' > /usr/bin/systemctl; chmod 755 /usr/bin/systemctl")

    def write(self, path, text):
        with open(path, "w", encoding="ascii") as out:
            out.write(text)

    def inside(self, command, check=True):
        return self.host.run("chroot", "/mnt/root", "sh", "-c", "rm -f /called; " + command, check=check).stdout

    def test_settings_stay_until_all_is_purged(self):
        self.assertIn("enable mk", self.inside("dpkg -i /mk.deb; cat /called"))
        unit = self.inside("cat /usr/lib/systemd/system/mk.service")
        self.install(INSTALL_MK_PREFIX="/usr")
        self.assertEqual(unit, self.read("/etc/systemd/system/mk.service"))
        self.inside("echo agent --node-name edge > /etc/mk/service.args; mkdir -p /var/lib/mk/server; dpkg -i /mk.deb")
        self.assertEqual(self.inside("cat /etc/mk/service.args"), "agent --node-name edge\n")
        self.assertIn("mk cleanup --node-name edge\n", self.inside("dpkg -r mk; cat /called"))
        self.assertEqual(self.inside("cat /etc/mk/service.args; ls /var/lib/mk"), "agent --node-name edge\nserver\n")
        self.inside("mount -t proc proc /proc && dpkg -P mk")
        left = self.inside("ls -d /usr/bin/mk /usr/lib/mk /usr/lib/systemd/system/mk* /etc/mk /var/lib/mk "
                           "/var/lib/dpkg/info/mk.*", check=False)
        self.assertEqual(left, "")

    def test_the_script_installs_restic_drbd_and_lego_only_on_request(self):
        self.host.run("cp", "-r", SCRIPT, self.release, "/mnt/root/")
        self.host.run("mount", "--rbind", "/dev", "/mnt/root/dev")
        self.inside("rm -f /usr/bin/restic /usr/bin/apt-get; sed s/systemctl/apt-get/ /usr/bin/systemctl > /usr/bin/apt-get; "
                    "chmod 755 /usr/bin/apt-get")
        install = "INSTALL_MK_URL=/release INSTALL_MK_SKIP='start exemptions' sh /install.sh server {}; cat /called"
        self.inside("rm -f /usr/sbin/drbdsetup")
        self.assertNotIn("apt-get", self.inside(install.format("")))
        self.assertRegex(self.inside(install.format("--backup-destination /mnt/usb")), "apt-get install .* restic")
        agent = install.replace("server {}", "agent --join https://server.test:6443")
        self.assertNotIn("apt-get", self.inside(": > /called; " + agent))
        self.assertRegex(self.inside("INSTALL_MK_RESTIC=true " + agent), "apt-get install .* restic")
        self.assertRegex(self.inside("INSTALL_MK_DRBD=true " + install.format("")), "apt-get install .* drbd-utils")
        self.assertNotIn("lego", self.inside("rm -f /usr/bin/lego; " + install.format("")))
        self.assertRegex(self.inside("INSTALL_MK_LEGO=true " + install.format("")), "apt-get install .* lego")
        manifests = "/var/lib/mk/server/manifests"
        self.inside(f": > /called; mkdir -p {manifests}; echo '  dnsChallenge:' > {manifests}/traefik-config.yaml")
        self.assertRegex(self.inside(install.format("")), "apt-get install .* lego")

    def test_an_upgrade_stops_before_it_cuts_off_traffic(self):
        self.host.run("cp", "-r", SCRIPT, self.release, "/mnt/root/")
        self.host.run("mount", "--rbind", "/dev", "/mnt/root/dev")
        install = "INSTALL_MK_URL=/release INSTALL_MK_SKIP='start exemptions {}' sh /install.sh server 2>&1"
        self.inside(install.format(""))
        self.write(f"{self.release}/{self.name}", '#!/bin/sh\n[ "$*" != "check --upgrade" ] || { echo 1883/tcp; exit 3; }\n')
        self.publish()
        self.host.run("cp", "-r", self.release, "/mnt/root/")
        self.assertRegex(self.inside("! " + install.format("")), "1883/tcp\n.*nothing was changed")
        self.assertNotIn("1883", self.inside("cat /usr/local/bin/mk"))
        self.inside(install.format("port-check"))
        self.assertIn("1883", self.inside("cat /usr/local/bin/mk"))

    def test_the_package_has_the_man_page(self):
        page = self.inside("dpkg-deb --fsys-tarfile /mk.deb | tar -xO ./usr/share/man/man1/mk.1.gz | gzip -d")
        self.assertTrue(page.startswith(".TH MK 1"), page[:80])

    def test_a_purge_keeps_volumes_snapshots_backups_and_mounts(self):
        self.install()
        self.host.run("cp", self.root + "/usr/local/bin/mk-uninstall.sh", "/mnt/root/uninstall.sh")
        kept = sorted("/var/lib/mk/" + each for each in (
            "storage/pvc-1_shop_db/file", "storage/.mk-trash/1/file", "storage/mirrors/pvc-2/data", "backups/site/config",
            "server/snapshots/mk-shop-1799147981", "server.left/1/snapshots/mk-shop-1799147981.zip", "server/usb/site/keys/1",
            "server/usb/volumes/config", "agent/volumes/.mk-trash/spare", "agent/volumes/shop/db/file",
            "server/backup/password-shared"))
        own = ["/var/lib/mk/" + each for each in ("server/token", "server/db/log", "server/backup/password", "server/.hidden",
                                                  "server.left/1/token", "agent/node-password", "agent/pods/2/pvc-3/file")]
        mounts = ("/var/lib/mk/agent/pods/1/data", "/var/lib/mk/server/my 1 disk", "/etc/mk/more", "/var/log/pods/disk")
        self.inside("mount -t proc proc /proc && mkdir /disk && echo kept > /disk/file")
        for each in mounts:  # A bind mount has the device of its parent.
            self.inside(f"mkdir -p '{each}' && mount --bind /disk '{each}'")
        for purge in ("dpkg -i /mk.deb && dpkg -P mk", "sh /uninstall.sh --purge"):
            self.inside(" && ".join(f"install -D /etc/passwd {each}" for each in kept + own))
            self.assertIn("kept /var/lib/mk/server/my 1 disk", self.inside(purge))
            self.assertEqual(self.inside("cat /disk/file; ls -A /etc/mk"), "kept\nmore\n")
            left = self.inside("find /var/lib/mk -type f ! -samefile /disk/file")
            self.assertEqual(sorted(left.splitlines()), kept)

    def test_the_script_ends_with_the_version_and_a_command_that_sudo_finds(self):
        self.write(f"{self.release}/{self.name}", "#!/bin/sh\necho 'mk v1.2.3 (commit 4)'\n")
        self.publish()
        self.host.run("cp", "-r", SCRIPT, self.release, "/mnt/root/")
        self.host.run("mount", "--rbind", "/dev", "/mnt/root/dev")
        install = "INSTALL_MK_URL=/release INSTALL_MK_SKIP='start exemptions' sh /install.sh agent --debug 2>&1"
        self.inside("mkdir -p /run/systemd/system /etc/systemd/system && mount -t tmpfs -o ro none /etc/systemd/system")
        self.assertIn("is read-only", self.inside(f"! {install} && [ ! -e /etc/mk ] && [ ! -e /usr/local/lib/mk ]"))
        self.inside("mount -t proc proc /proc && umount /etc/systemd/system && rm -rf /etc/sudoers.d")
        for path, command in (("/usr/local/bin:/usr/bin", "mk"), ("/sbin:/usr/bin", "/usr/local/bin/mk")):
            said = self.inside(f"echo 'Defaults secure_path = {path}' > /etc/sudoers; PATH=$PATH:/usr/local/bin {install}")
            self.assertIn("installed mk v1.2.3;", said)
            self.assertIn(f"`{command} check`", said.splitlines()[-1])
        self.assertEqual(self.inside("/usr/local/bin/mk-uninstall.sh > /dev/null; cd /etc/mk; "
                                     "cat service.args; tail -n 1 config.yaml.d/install.yaml"), "agent \ndebug: 'true'\n")

    def test_nothing_is_uninstalled_beside_a_running_mk(self):
        self.install()
        self.host.run("sh", "-c", f"cp -r {self.root}/. /mnt/root/")
        self.inside("mkdir -p /var/lib/mk/server; printf '#!/bin/sh\\nexit 3\\n' > /usr/local/bin/mk")
        self.inside("! /usr/local/bin/mk-uninstall.sh --purge && ls /usr/local/bin/mk /var/lib/mk/server")

    def test_a_purge_deletes_only_the_files_of_mk_in_another_data_directory(self):
        self.install(MK_DATA_DIR="/my disk")
        self.host.run("sh", "-c", f"cp -r {self.root}/. /mnt/root/")
        self.inside("mkdir -p '/my disk/server' && touch '/my disk/server/server-id' '/my disk/photos' && "
                    "mount -t proc proc /proc")
        self.assertIn("state stays in /my disk and", self.inside("/usr/local/bin/mk-uninstall.sh"))
        left = self.inside("/usr/local/bin/mk-uninstall.sh --purge > /dev/null && ls '/my disk' && "
                           "find /etc -name mk -o -name 'mk*.service'")
        self.assertEqual(left, "photos\n")

    def test_it_does_not_mix_with_an_installation_by_the_script(self):
        self.inside("mkdir -p /etc/systemd/system; touch /etc/systemd/system/mk.service")
        self.assertIn("refused", self.inside("dpkg -i /mk.deb || echo refused"))


class Reproducible(Release):
    def test_packages_depend_on_no_directory_time_or_setting_of_the_user(self):
        packages = []
        for name, settings in (("first", "umask 022; export TZ=UTC"), ("second/deeper", "umask 077; export TZ=XYZ-13")):
            folder = f"{self.root}/{name}"
            shutil.copytree(self.release, folder)
            subprocess.run(["sh", "-ec", f'{settings}; "$0/deb.sh" "$1" "$2"; "$0/rpm.sh" "$1" "$2"', PACKAGING, folder,
                            ARCHITECTURE], check=True)
            packages.append(subprocess.check_output("sha256sum *.deb *.rpm", shell=True, cwd=folder))
            ended = int(time.time())
            eventually(lambda: int(time.time()) > ended, 2, "another second for the next build")
        self.assertEqual(*packages)


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass
